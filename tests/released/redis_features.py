#!/usr/bin/env python3
"""redis_features.py KAHUNA: the stored forms of level 12 wait for the last node of 0.4.0, and then take over its values."""

import pathlib
import sys
import tempfile
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, until
from harness.redis_server import redis_server
from harness.resp import Client, ErrorReply
from released.programs import released_program

PROGRAM = sys.argv.pop(1)


class BesideAnOlderNode(unittest.TestCase):
    def test_new_forms_wait_for_the_upgrade(self) -> None:
        old_program = released_program("c04ad0b", pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())))
        if not old_program:
            self.skipTest("release 0.4.0 is missing")
        cluster = Cluster(PROGRAM, protocols=["redis"], flags=["--partitions", 2])
        cluster.nodes[0].program = old_program
        self.enterContext(cluster)
        old, new = (self.enterContext(Client(port)) for port in cluster.ports("redis")[:2])
        until("the level is that of 0.4.0", lambda: "level 11" in cluster.run("level").stdout)
        old("HSET", "small", "a", 1)
        old("HSET", "paged", "a", 1, *range(1000))
        old("SET", "text", text := "x" * 100_000)

        self.assertRaisesRegex(
            ErrorReply, "does not know the expiry of fields", new, "HEXPIRE", "small", 1000, "FIELDS", 1, "a"
        )
        _, port = self.enterContext(redis_server())
        self.assertIn("level 12", cluster.run("import", "--follow", f"redis://127.0.0.1:{port}", check=False).stderr)
        new("APPEND", "text", "a")
        self.assertEqual(cluster.run("get", "text", at=cluster.nodes[0]).stdout.strip(), text + "a")
        self.assertEqual((new("PFADD", "count", "a"), old("GET", "count")[:4]), (1, b"HYLL"))

        cluster.nodes[0].program = PROGRAM
        cluster.nodes[0].restart()
        cluster.await_ready()
        for key, size in ("small", 1), ("paged", 501):
            until("a field may expire", lambda key=key: new.record("HEXPIRE", key, 1000, "FIELDS", 1, "a") == [1])
            self.assertEqual((new("HLEN", key), new("HGET", key, "a")), (size, b"1"))
        new("APPEND", "text", "b")
        self.assertEqual(cluster.run("get", "text").stdout.strip(), text + "ab")


if __name__ == "__main__":
    unittest.main()
