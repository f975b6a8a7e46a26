"""The fixture of the tests with a mock of S3. The first argument of a test is the program."""

import os
import unittest
import unittest.mock

from backup.mock_s3 import KEY_ID, SECRET, Bucket, Server
from harness import Cluster
from operations.servers import PROGRAM

TARGET = "s3://a.bucket/p"


def start_node() -> Cluster:
    cluster = Cluster(PROGRAM, 1, flags=["--partitions", 1])
    unittest.addModuleCleanup(cluster.close)
    cluster.start()
    return cluster


class WithBucket(unittest.TestCase):
    """The tests of a class share a node. Each has its own bucket and environment."""

    cluster: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = start_node()

    def setUp(self) -> None:
        self.bucket = Bucket()
        self.server = self.enterContext(Server(self.bucket))
        others = {
            name: value
            for name, value in os.environ.items()
            if not name.startswith(("AWS_", "KAHUNA_S3_")) and not name.lower().endswith("_proxy")
        }
        self.enterContext(
            unittest.mock.patch.dict(
                os.environ,
                others,
                clear=True,
                AWS_ENDPOINT_URL=self.server.url,
                AWS_ACCESS_KEY_ID=KEY_ID,
                AWS_SECRET_ACCESS_KEY=SECRET,
            )
        )

    def backup(self, *words: str, target: str = TARGET) -> str:
        return str(self.cluster.run("backup", *words, target, "--timeout=60").stdout)

    def refused(self, reason: str, *words: str, target: str = TARGET) -> None:
        ran = self.cluster.run("backup", *words, target, "--timeout=60", check=False)
        self.assertIn(ran.returncode, (1, 2), ran)
        self.assertRegex(ran.stdout + ran.stderr, reason)
        self.assertNotIn("secret", ran.stdout + ran.stderr)  # all secrets of the tests have this word

    def assert_holds(self, count: int, target: str = TARGET) -> None:
        self.assertEqual(self.backup("check", target=target).count(" ok"), count)
