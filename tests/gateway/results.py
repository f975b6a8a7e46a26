#!/usr/bin/env python3
"""A version names one write, and a retry gets its first result or an error: through kahuna.v1 on a real cluster."""

import base64
import http.client
import json
import pathlib
import sys
import unittest
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster
from harness.resp import Client

import kahuna

PROGRAM = sys.argv.pop(1)


class Failure(Exception):
    pass


def encoded(value: object) -> str:
    return base64.b64encode(str(value).encode()).decode()


def is_usable(version: str) -> bool:
    return int(version) % 128 != 124


class Results(unittest.TestCase):
    cluster: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster(PROGRAM, protocols=["http", "redis"], flags=["--partitions", 4]))

    def call(self, method: str, node: int = 0, **fields: object) -> Any:
        with closing(http.client.HTTPConnection(self.cluster.addresses("http")[node % 3], timeout=60)) as line:
            line.request("POST", f"/kahuna.v1.{method}", json.dumps(fields), {"content-type": "application/json"})
            response = line.getresponse()
            body = json.load(response)
        if response.status != 200:
            raise Failure(f"{response.headers['kahuna-outcome']}: {body['message']}")
        return body

    def holds(self, key: str, version: object, **fields: object) -> bool:
        reply = self.call(
            "Transactions/Run", conditions=[{"key": key, "version": version}], then=[{"delete": key}], **fields
        )
        return bool(reply.get("succeeded"))

    def test_the_version_of_a_reply_notices_the_next_write(self) -> None:
        for n in range(20):
            key, store = f"orders/{n}", {"ephemeral": n % 2 == 1}
            first, second = (
                self.call("Keys/Put", node, key=key, value=encoded(node), **store)["version"] for node in (0, 1)
            )
            self.assertFalse(self.holds(key, first, **store))
            self.assertTrue(self.holds(key, second, **store))

    def test_unlike_writers_of_one_key_never_share_a_usable_version(self) -> None:
        start = self.call("Keys/List", prefix="hot")["version"]

        def write(n: int) -> Any:
            if n % 4 == 0:
                return self.call("Keys/Put", n, key="hot", value=encoded(n))["version"]
            if n % 4 == 1:
                return self.call("Scripts/Run", n, script=f"let old = get hot\nset hot '{n}'").get("version")
            steps = [{"put": {"key": key, "value": encoded(n)}} for key in ("hot", *(f"beside{i}" for i in range(6)))]
            return self.call("Transactions/Run", n, then=steps)["version"]

        with ThreadPoolExecutor(16) as pool:
            replies = {encoded(n): version for n, version in enumerate(pool.map(write, range(300)))}
        entries, token = [], ""
        while len(entries) < len(replies):
            polled = self.call("Keys/Poll", key="hot", afterVersion=start, token=token, waitMs=10_000)
            entries, token = entries + [event["entry"] for event in polled["events"]], polled["token"]
        usable = [int(entry["version"]) for entry in entries if is_usable(entry["version"])]
        self.assertEqual(usable, sorted(set(usable)))
        self.assertTrue(is_usable(entries[-1]["version"]))
        for entry in entries:
            self.assertIn(replies[entry["value"]], (entry["version"], None))
            if is_usable(entry["version"]):
                self.assertEqual(
                    self.call("Keys/Get", key="hot", version=entry["version"])["entry"]["value"], entry["value"]
                )
                continue
            self.assertRaisesRegex(
                Failure, "not-applied.*is unusable", self.call, "Keys/Get", key="hot", version=entry["version"]
            )
            self.assertRaisesRegex(Failure, "not-applied.*is unusable", self.holds, "hot", entry["version"])

    def test_no_later_write_enters_the_version_of_now(self) -> None:
        self.cluster.run("move-leader", 0, self.cluster.nodes[0].name)
        for partition in range(1, 5):
            self.cluster.run("move-leader", partition, self.cluster.nodes[1].name)
        with kahuna.Client(self.cluster.addresses()[0], timeout=60) as db:
            for n in range(20):
                moment = db.now()
                self.assertGreater(int(self.call("Keys/Put", 1, key=f"price{n}")["version"]), moment)

    def test_a_plan_that_has_met_a_list_never_runs_under_its_id(self) -> None:
        redis = self.enterContext(Client(self.cluster.ports("redis")[0]))
        for count in 0, 6:  # the keys lie in one partition, or in several
            redis("RPUSH", "was-a-list", "job")
            written = ["was-a-list", *(f"beside-list{i}" for i in range(count))]
            steps = [{"get": "was-a-list"}, *({"put": {"key": key, "value": "MQ=="}} for key in written)]
            request = {"then": steps, "requestId": f"{self.call('Keys/Put', key='any')['watermark']}:{uuid.uuid4()}"}
            for node in range(3):
                with self.assertRaisesRegex(Failure, "not-applied.*'was-a-list' "):
                    self.call("Transactions/Run", node, **request)
                redis("DEL", "was-a-list")
            self.assertEqual(redis("EXISTS", *written), 0)

    def test_a_retry_gets_the_popped_job_or_an_error(self) -> None:
        others = [f"count{i}" for i in range(6)]  # they lie in several partitions
        pop, steps = "let job = get queue\ndelete queue\n", [{"get": "queue"}, {"delete": "queue"}]
        requests: list[tuple[str, bool, dict[str, Any]]] = [
            ("Scripts/Run", False, {"script": pop + "return job"}),
            ("Scripts/Run", False, {"script": pop + "".join(f"set {key} 1\n" for key in others) + "return job"}),
            ("Scripts/Run", True, {"script": "let job = eget queue\nedelete queue\nreturn job"}),
            ("Scripts/Run", True, {"script": "sleep 1\nlet job = eget queue\nedelete queue\nreturn job"}),
            ("Transactions/Run", False, {"then": steps}),
            ("Transactions/Run", False, {"then": steps + [{"delete": key} for key in others]}),
            ("Transactions/Run", True, {"then": steps, "ephemeral": True}),
        ]
        for method, ephemeral, fields in requests:
            for size in (10, 100_000, 200_000):
                with self.subTest(fields=fields, size=size):
                    job = encoded("j" * size)
                    watermark = self.call("Keys/Put", key="queue", value=job, ephemeral=ephemeral)["watermark"]
                    request = fields | {"requestId": f"{watermark}:{uuid.uuid4()}"}
                    self.assertTrue(job in str(self.call(method, **request)))
                    if size <= 128 << 10:
                        self.assertTrue(job in str(self.call(method, 1, **request)))
                    else:
                        self.assertRaisesRegex(
                            Failure, "result-lost.*has taken effect", self.call, method, 1, **request
                        )


if __name__ == "__main__":
    unittest.main()
