#!/usr/bin/env python3
"""redis_ports.py KAHUNA: the roles of real nodes, their Sentinel ports, and the counters and limits that tools read."""

import base64
import os
import pathlib
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, until
from harness.resp import Client, ErrorReply, Unanswered, encode

import kahuna

PROGRAM = sys.argv.pop(1)


def info(client: Client, *sections: str) -> dict[str, str]:
    return dict(line.split(":", 1) for line in client("INFO", *sections).decode().splitlines() if ":" in line)


def ports_in(listing: list[list[bytes]]) -> set[int]:
    return {int(fields[fields.index(b"port") + 1]) for fields in listing}


class Roles(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = self.enterContext(
            Cluster(PROGRAM, protocols=["redis", "redis-sentinel"], flags=["--partitions", 2])
        )
        self.ports = self.cluster.ports("redis")

    def connect(self, port: int) -> Client:
        return self.enterContext(Client(port))

    def test_only_listed_nodes_call_themselves_replicas(self) -> None:
        nodes = [self.connect(port) for port in self.ports]
        self.assertEqual([node("ROLE")[0] for node in nodes], [b"master"] * 3)
        until("two replicas are listed", lambda: len(nodes[0]("SENTINEL", "REPLICAS", "mymaster")) == 2)
        replicas = ports_in(nodes[0]("SENTINEL", "REPLICAS", "mymaster"))
        for port, node in zip(self.ports, nodes, strict=True):
            self.assertEqual(node("ROLE")[0], b"slave" if port in replicas else b"master")
            self.assertEqual((info(node)["role"], node("INCRBY", port, 1)), ("master", 1))

    def test_the_sentinel_port_is_only_a_sentinel(self) -> None:
        first, *others = self.cluster.ports("redis-sentinel")
        sentinel = self.connect(first)
        until(
            "the other Sentinel ports are listed",
            lambda: ports_in(sentinel("SENTINEL", "SENTINELS", "mymaster")) == set(others),
        )
        self.assertIn(int(sentinel("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")[1]), self.ports)
        self.assertEqual((info(sentinel)["redis_mode"], sentinel("ROLE")), ("sentinel", [b"sentinel", [b"mymaster"]]))
        self.assertRaises(ErrorReply, sentinel, "GET", "a")
        self.assertEqual(sentinel("PSUBSCRIBE", "*"), [b"psubscribe", b"*", 1])
        node = self.connect(self.ports[0])
        self.assertEqual(ports_in(node("SENTINEL", "SENTINELS", "mymaster")), set(others))
        self.assertEqual(info(node)["redis_mode"], "standalone")

    def test_a_node_without_a_majority_sends_its_clients_away(self) -> None:
        def is_closed(client: Client) -> bool:
            try:
                return client("PING") != "PONG"
            except (Unanswered, OSError):
                return True

        before = self.connect(self.ports[0])
        for node in self.cluster.nodes[1:]:
            node.pause()
        until("the node closes its connections", lambda: is_closed(before))
        during = self.connect(self.ports[0])
        self.assertEqual((info(during, "replication")["role"], during("ROLE")[0]), ("slave", b"slave"))
        for node in self.cluster.nodes[1:]:
            node.resume()
        until("it closes those that took it for a replica", lambda: is_closed(during))
        self.assertEqual(info(self.connect(self.ports[0]))["role"], "master")


class OneNode(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = self.enterContext(Cluster(PROGRAM, 1, protocols=["redis"], flags=["--partitions", 2]))
        self.node = self.enterContext(Client(self.cluster.ports("redis")[0]))

    def test_counters_of_info(self) -> None:
        self.node("SET", "kept", "v" * 5000)
        self.node("SET", "brief", 1, "PX", 1)
        before = info(self.node)
        for key in "kept", "kept", "absent":
            self.node("GET", key)
        after = info(self.node)
        self.assertEqual(
            [int(after[name]) - int(before[name]) for name in ("keyspace_hits", "keyspace_misses")], [2, 1]
        )
        self.assertGreater(int(after["total_net_output_bytes"]), int(before["total_net_output_bytes"]) + 10_000)
        self.assertGreater(int(after["total_net_input_bytes"]), 5000)
        self.assertGreaterEqual(int(after["used_memory_peak"]), int(after["used_memory"]))
        until("the expiry is counted", lambda: info(self.node, "stats")["expired_keys"] == "1")

    def test_a_pipeline_stores_a_script_again_only_after_a_flush(self) -> None:
        def pipeline(commands: list[tuple[str | bytes, ...]]) -> list[object]:
            self.node.socket.sendall(b"".join(encode(*each) for each in commands))
            return [self.node.reply() for _ in commands]

        text = "return 1"
        load, sha = ("SCRIPT", "LOAD", text), self.node("SCRIPT", "LOAD", text)
        key = f"__kahuna:~redis:script:{sha.decode()}"
        self.assertEqual(pipeline([load, ("EVALSHA", sha, "0")] * 50), [sha, 1] * 50)
        self.assertLess(self.cluster.json("get", key)["revision"], 10)
        # EVAL brings the text back into the node's cache, but the cluster keeps that for an hour only.
        pipeline([load, ("SCRIPT", "FLUSH"), ("EVAL", text, "0"), load])
        self.assertFalse(self.cluster.json("get", key).get("ttl_ms"))

    def test_a_full_database_answers_oom(self) -> None:
        self.node("SET", "large", "v" * 300_000)
        self.node("CONFIG", "SET", "maxmemory", "100kb")
        until("a write is refused", lambda: str(self.node.record("SET", "a", 1)).startswith("-OOM "))
        self.assertRaisesRegex(ErrorReply, "^OOM ", self.node, "RPUSH", "list", 1)
        self.assertEqual(self.node("DEL", "large"), 1)

    def test_a_bit_rewrites_one_page_and_other_clients_read_the_whole(self) -> None:
        def written() -> int:
            return int(pathlib.Path(f"/proc/{self.cluster.nodes[0].pid}/io").read_text().split("wchar:")[1].split()[0])

        bitmap = bytearray(os.urandom(625_000))
        self.node("SET", "bits", bytes(bitmap))
        self.node("SETBIT", "bits", 0, 1)
        before = written()
        for byte in range(0, len(bitmap), 6250):
            self.node("SETBIT", "bits", 8 * byte, 1)
            bitmap[byte] |= 0x80
        self.assertLess(written() - before, 100 * len(bitmap) // 5)
        self.assertEqual(self.node("GET", "bits"), bitmap)
        self.assertEqual(base64.b64decode(self.cluster.json("get", "bits")["value_base64"]), bitmap)

    def test_scripts_and_transactions_have_the_bytes_of_a_string_in_pages(self) -> None:
        self.node("SET", "a/log", text := "x" * 100_000)
        self.node("APPEND", "a/log", "y")
        self.cluster.run("run", "-", input="let log = get `a/log` set `a/copy` log")
        self.assertEqual(self.node("GET", "a/copy"), self.node("GET", "a/log"))
        result = self.cluster.json("txn", input=f'value("a/log") = "{text}y"\n\nget a/log\n')
        self.assertEqual([each["value"] for each in result["results"]], [text + "y"])

    def test_keepttl_keeps_the_time_of_the_key_and_not_of_a_field(self) -> None:
        for before, after in ([], []), (["MULTI"], ["EXEC"]):
            for key, seconds in ("for-ever", -1), ("timed", 9000):
                self.node("DEL", key)
                self.node("HSETEX", key, "EX", 100, "FIELDS", 1, "a", 1)
                if seconds > 0:
                    self.node("EXPIRE", key, seconds)
                for command in filter(None, [before, ["SET", key, "x", "KEEPTTL"], after]):
                    self.node(*command)
                self.assertAlmostEqual(self.node("TTL", key), seconds, delta=max(seconds / 10, 0))

    def test_commands_on_the_deadlines_of_fields_notify(self) -> None:
        self.node("CONFIG", "SET", "notify-keyspace-events", "Kh")
        with Client(self.cluster.ports("redis")[0]) as subscriber:
            subscriber("SUBSCRIBE", "__keyspace@0__:h")
            for command in (
                "HSETEX h EX 100 FIELDS 2 a 1 b 2",
                "HPERSIST h FIELDS 1 a",
                "HEXPIRE h 100 FIELDS 1 a",
                "HGETEX h PXAT 1 FIELDS 1 a",
            ):
                self.node(*command.split())
            self.assertEqual(
                [subscriber.reply()[2] for _ in range(5)], [b"hset", b"hexpire", b"hpersist", b"hexpire", b"hdel"]
            )

    def test_random_fields_have_not_expired(self) -> None:
        self.node("HSET", "h", *range(400))
        self.node("HPEXPIRE", "h", 100, "FIELDS", 50, *range(0, 100, 2))
        until("the fields expire", lambda: self.node("HLEN", "h") == 150)
        for count in 20, -20, 140:
            fields = list(map(int, self.node("HRANDFIELD", "h", count)))
            self.assertEqual((min(fields) >= 100, len(set(fields) if count > 0 else fields)), (True, abs(count)))

    def test_a_watch_has_the_bytes_of_a_string_in_pages(self) -> None:
        text = "x" * 100_000
        with kahuna.Client(self.cluster.addresses()) as client, client.watch("log") as events:
            for piece in text, "a", "b":
                self.node("APPEND", "log", piece)
            self.assertEqual([next(events).value for _ in range(3)], [(text + end).encode() for end in ("", "a", "ab")])

    def test_fields_expire_across_a_restart_and_an_export(self) -> None:
        self.node("HSET", "h", "kept", 1, "long", 2, "brief", 3)
        self.node("HEXPIRE", "h", 5000, "FIELDS", 1, "long")
        self.node("HPEXPIRE", "h", 200, "FIELDS", 1, "brief")
        self.node("HSETEX", "gone", "PX", 200, "FIELDS", 1, "a", 1)
        self.cluster.nodes[0].restart()
        self.cluster.await_ready()
        node = self.enterContext(Client(self.cluster.ports("redis")[0]))
        until("the last field takes its key along", lambda: node("KEYS", "*") == [b"h"])
        (export := self.cluster.directory / "export").write_text(self.cluster.run("export").stdout)
        node("FLUSHDB")
        self.cluster.run("import", export)
        kept, long, brief = node("HTTL", "h", "FIELDS", 3, "kept", "long", "brief")
        self.assertEqual((kept, round(long, -3), brief, node("TTL", "h")), (-1, 5000, -2, -1))


if __name__ == "__main__":
    unittest.main()
