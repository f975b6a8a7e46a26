#!/usr/bin/env python3
"""Clients of several protocols and nodes change one key at once. The argument is the program."""

import base64
import http.client
import itertools
import json
import pathlib
import sys
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster
from harness.resp import Client

PROGRAM = pathlib.Path(sys.argv.pop(1)).resolve()
ROUNDS = 20
SET, LOCKED, COMMITTED, ERRORED, ABORTED = 0, 5, 8, 99, 102


def encoded(number: int) -> str:
    return base64.b64encode(str(number).encode()).decode()


def number_in(entry: Any) -> int:
    return int(base64.b64decode(entry["value"]))


class Session:
    """A session of Kahuna for .NET."""

    def __init__(self, port: int, **options: object) -> None:
        self.port, self.operations = port, itertools.count(1)
        self.names: dict[str, object] = {"coordinatorKey": "c"}
        self.names["transactionId"] = self.post("start-tx-session", timeout=60_000, **options)["transactionId"]

    def post(self, route: str, **body: object) -> Any:
        body |= self.names | {"durability": 1, "operationIdHigh": 1, "operationIdLow": next(self.operations)}
        with closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=120)) as connection:
            connection.request("POST", f"/v1/kv/{route}", json.dumps(body), {"content-type": "application/json"})
            return json.load(connection.getresponse())

    def type_of(self, route: str, **body: object) -> int:
        return int(self.post(route, **body)["type"])


class Conflicts(unittest.TestCase):
    cluster: Cluster
    single: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        flags = ["--partitions", 4, "--loops", 2]
        cls.cluster = cls.enterClassContext(Cluster(PROGRAM, protocols=["http", "redis"], flags=flags))
        # Ephemeral keys are lost with their leader, and a single node never loses its leadership.
        cls.single = cls.enterClassContext(Cluster(PROGRAM, 1, protocols=["http"]))

    def call(self, node: int, method: str, **body: object) -> Any:
        port = self.single.ports("http")[0] if body.get("ephemeral") else self.cluster.ports("http")[node % 3]
        with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=120)) as connection:
            headers = {"content-type": "application/json", "connect-timeout-ms": "60000"}
            connection.request("POST", f"/kahuna.v1.{method}", json.dumps(body), headers)
            response = connection.getresponse()
            reply = json.load(response)
        self.assertEqual(response.status, 200, reply)
        return reply

    def read(self, node: int, how: str, key: str, ephemeral: bool = False) -> Any:
        if how == "get":
            return self.call(node, "Keys/Get", key=key, ephemeral=ephemeral)["entry"]
        if how == "list":
            return self.call(node, "Keys/List", prefix=key.removesuffix("k"), ephemeral=ephemeral)["entries"][0]
        plan = {"conditions": [{"key": key, "exists": False}], "then": [{"delete": key}], "otherwise": [{"get": key}]}
        return self.call(node, "Transactions/Run", **plan, ephemeral=ephemeral)["results"][0]["entry"]

    def swaps(self, node: int, key: str, entry: Any, ephemeral: bool = False) -> bool:
        conditions = [{"key": key, "version": entry["version"]}]
        then = [{"put": {"key": key, "value": encoded(number_in(entry) + 1)}}]
        return bool(
            self.call(node, "Transactions/Run", conditions=conditions, then=then, ephemeral=ephemeral)["succeeded"]
        )

    def test_a_condition_on_a_version_fails_only_after_a_write(self) -> None:
        for how, ephemeral, i in itertools.product(("get", "list", "plan"), (False, True), range(6)):
            with self.subTest(how=how, ephemeral=ephemeral):
                key = f"{how}{i}/k"
                self.call(i, "Keys/Add", key=key, ephemeral=ephemeral)
                entry = self.read(i, how, key, ephemeral)
                self.call(i + 1, "Keys/Add", key=key, ephemeral=ephemeral)
                self.assertFalse(self.swaps(i, key, entry, ephemeral))
                self.assertTrue(self.swaps(i, key, self.read(i, how, key, ephemeral), ephemeral))

    def test_a_swap_by_version_loses_no_concurrent_increment(self) -> None:
        def increments(client: int) -> int:
            if client < 2:
                return sum("value" in self.call(client, "Keys/Add", key="hot") for _ in range(5 * ROUNDS))
            how = "get" if client % 2 else "plan"
            return sum(self.swaps(client, "hot", self.read(client, how, "hot")) for _ in range(3 * ROUNDS))

        self.call(0, "Keys/Put", key="hot", value=encoded(0))
        with ThreadPoolExecutor(8) as pool:
            done = sum(pool.map(increments, range(8)))
        self.assertEqual(number_in(self.read(0, "get", "hot")), done)

    def test_a_yielding_session_is_aborted_once_its_lock_was_taken(self) -> None:
        port = self.single.ports("http")[0]

        def lock_and_roll_back(key: str) -> None:
            other = Session(port)
            self.assertEqual(other.type_of("try-acquire-exclusive-lock", key=key, expiresMs=60_000), LOCKED)
            other.post("rollback-tx-session")

        def write(key: str) -> None:
            with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=120)) as connection:
                connection.request("PUT", f"/v1/keys/{key}", "2")
                self.assertEqual(connection.getresponse().status, 200)

        for number, (meet, outcome) in enumerate([(len, COMMITTED), (write, ABORTED), (lock_and_roll_back, ABORTED)]):
            session = Session(port, conflictPolicy=1)
            self.assertEqual(
                session.type_of("try-acquire-exclusive-lock", key=f"yields{number}", expiresMs=60_000), LOCKED
            )
            self.assertEqual(session.type_of("try-set", key=f"other{number}", value=encoded(1)), SET)
            self.assertEqual(session.type_of("try-acquire-prefix-lock", key="bucket", expiresMs=60_000), ERRORED)
            meet(f"yields{number}")
            self.assertEqual(session.type_of("commit-tx-session"), outcome)

    def test_an_optimistic_session_commits_beside_scripts(self) -> None:
        stop = threading.Event()

        def run_scripts(node: int) -> None:
            while not stop.is_set():
                self.call(node, "Scripts/Run", script="let n = get starved set starved to_int(n) + 1")

        def commits() -> bool:
            session = Session(self.cluster.ports("http")[0], lockingType=1)
            session.post("try-set", key="starved", value=encoded(0))
            for other in range(10):  # scripts commit meanwhile
                session.post("try-get", key=f"other/{other}")
            return session.type_of("commit-tx-session") == COMMITTED

        self.call(0, "Keys/Put", key="starved", value=encoded(0))
        with ThreadPoolExecutor(4) as pool:
            scripts = [pool.submit(run_scripts, node) for node in range(4)]
            try:
                self.assertGreaterEqual(sum(commits() for _ in range(12)), 3)
            finally:
                stop.set()
            for each in scripts:
                each.result()

    def test_two_changes_of_a_time_to_live_have_one_order(self) -> None:
        a, b = (self.enterContext(Client(port)) for port in self.cluster.ports("redis")[:2])

        def race(one: str, other: str) -> tuple[Any, Any]:
            a.send(*one.split())
            b.send(*other.split())
            return a.reply(), b.reply()

        for i in range(ROUNDS):
            a("SET", f"k{i}", 1)
            self.assertEqual(sum(race(f"EXPIRE k{i} 1000 NX", f"EXPIRE k{i} 2000 NX")), 1)
            race(f"EXPIRE k{i} 9000 GT", f"EXPIRE k{i} 3000 GT")
            self.assertGreater(a("TTL", f"k{i}"), 3000)
            for client in a, b:
                for command in f"WATCH k{i}", "MULTI", f"EXPIRE k{i} 1000":
                    client(*command.split())
            self.assertCountEqual(race("EXEC", "EXEC"), [[1], None])
            extended, _ = race(f"EXPIRE k{i} 9000", f"RENAME k{i} renamed{i}")
            self.assertEqual(a("TTL", f"renamed{i}") > 1000, extended == 1)


if __name__ == "__main__":
    unittest.main()
