#!/usr/bin/env python3
"""redis_failures.py KAHUNA [-k NAME]: Redis clients of three real nodes, which are killed, exported and restored."""

import pathlib
import select
import sys
import time
import unittest
from collections.abc import Sequence
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import TIMEOUT_S, Cluster, until
from harness.resp import Argument, Client, ErrorReply, encode
from redis_loads import Channel, Limiter, Queue

PROGRAM = sys.argv.pop(1)
DATABASES = (0, 2, 15)
READS: dict[str, list[Argument]] = {
    "string": ["GET"],
    "list": ["LRANGE", 0, -1],
    "set": ["SMEMBERS"],
    "hash": ["HGETALL"],
    "zset": ["ZRANGE", 0, -1, "WITHSCORES"],
    "stream": ["XINFO", "FULL", "COUNT", 0],
}


def fill(client: Client, command: str, key: Argument, words: Sequence[Argument]) -> None:
    for start in range(0, len(words), 2000):
        client(command, key, *words[start : start + 2000])


def fill_all_types(client: Client, prefix: bytes, size: int) -> None:
    elements: list[bytes] = [b"", b"\x00\xff\r\n", b'=a,"b"', "\u0101".encode(), *(b"\xfe%d" % i for i in range(size))]
    scores: list[Argument] = ["-inf", "inf", "0.1", "1e-300", *(str(i / 7) for i in range(size))]
    fill(client, "RPUSH", prefix + b"list", elements)
    fill(client, "SADD", prefix + b"set", elements)
    fill(client, "HSET", prefix + b"hash", [word for pair in zip(elements, reversed(elements)) for word in pair])
    fill(client, "ZADD", prefix + b"zset", [word for pair in zip(scores, elements) for word in pair])
    client("SET", prefix + b"string", b"".join(elements))
    client("XGROUP", "CREATE", prefix + b"stream", prefix, 0, "MKSTREAM")
    for start in range(0, size, 1000):
        client("XADD", prefix + b"stream", "*", prefix, "\u0101" * start)
    client("XREADGROUP", "GROUP", prefix, "ann", "COUNT", 2, "STREAMS", prefix + b"stream", ">")


class Nodes(unittest.TestCase):
    """The tests of a class share a cluster."""

    cluster: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster(PROGRAM, protocols=["redis"]))

    def tearDown(self) -> None:
        self.cluster.check()

    def connect(self, node: int, database: int = 0) -> Client:
        client = self.enterContext(Client(self.cluster.ports("redis")[node]))
        client("SELECT", database)
        return client

    def cli(self, *arguments: str) -> bytes:
        return bytes(self.cluster.run(*arguments, "--timeout", 60, input=b"").stdout)

    def contents(self) -> dict[tuple[int, bytes], tuple[str, Any, int]]:
        """Each key's type, value, and hours to live."""
        found = {}
        for database in DATABASES:
            client = self.connect(database % 3, database)
            for key in client("KEYS", "*"):
                kind = client("TYPE", key)
                value = client(READS[kind][0], *(["STREAM"] if kind == "stream" else []), key, *READS[kind][1:])
                value = set(value) if kind == "set" else dict(zip(value[::2], value[1::2])) if kind == "hash" else value
                found[database, key] = kind, value, round(client("TTL", key) / 3600)
        return found

    def assert_contents(self, want: dict[tuple[int, bytes], tuple[str, Any, int]]) -> None:
        got = self.contents()
        self.assertEqual([key for key in sorted({*want, *got}) if want.get(key) != got.get(key)], [])


class Failures(Nodes):
    def test_each_node_is_killed_in_turn(self) -> None:
        ports = self.cluster.ports("redis")
        loads = [Limiter(ports), Queue(ports), Channel(ports)]
        for load in loads:
            self.addCleanup(load.stopped.set)

        def await_progress(alive: list[int]) -> None:
            for load in loads:
                load.await_progress(alive)

        await_progress(ports)
        for node in range(3):
            self.cluster.nodes[node].kill()
            await_progress(ports[:node] + ports[node + 1 :])
            self.cluster.nodes[node].start()
            await_progress(ports)
        for load in loads:
            with self.subTest(type(load).__name__):
                load.finish()


class Restores(Nodes):
    def test_a_backup_keeps_large_collections(self) -> None:
        fill_all_types(self.connect(0), b"large ", 5000)
        fill_all_types(self.connect(1, 2), b"other ", 500)
        before, backups = self.contents(), f"{self.cluster.directory}/backups"
        self.cli("backup", backups)
        self.cluster.restore(backups)
        self.assert_contents(before)
        self.assertEqual(self.connect(2)("RPUSH", "large list", "more"), len(before[0, b"large list"][1]) + 1)


class AcrossNodes(Nodes):
    def setUp(self) -> None:
        self.clients = [self.connect(node) for node in range(3)]
        self.empty()

    def empty(self) -> None:
        self.clients[0]("FLUSHALL")
        self.clients[0]("DEL", "native", "recreated")
        self.assertEqual(self.clients[0]("KEYS", "*"), [])

    def await_blocked(self, node: int, count: int) -> None:
        until(
            f"{count} blocked clients", lambda: b"blocked_clients:%d\r" % count in self.clients[node]("INFO", "clients")
        )

    def block(self, node: int, key: str, count: int) -> Client:
        """Returns the node's `count`th blocked client."""
        client = self.connect(node)
        client.send("BLPOP", key, 0)
        self.await_blocked(node, count)
        time.sleep(0.2)  # No command shows whether the key's leader has received it.
        return client

    def test_a_cursor_continues_on_other_nodes(self) -> None:
        keys = [b"scan:%d" % i for i in range(300)]
        self.clients[0]("MSET", *(word for key in keys for word in (key, b"1")))
        cursor, found, pages = b"0", [], 0
        while cursor != b"0" or pages == 0:
            cursor, page = self.clients[pages % 3]("SCAN", cursor, "COUNT", 20)
            found += page
            pages += 1
        self.assertGreater(pages, 3)
        self.assertEqual(set(found), set(keys))

    def test_blocked_clients_are_served_in_order(self) -> None:
        waiting = [self.block(turn % 3, "turns", turn // 3 + 1) for turn in range(6)]
        self.clients[1]("RPUSH", "turns", 0)
        self.clients[2]("RPUSH", "turns", *range(1, 6))
        self.assertEqual([int(client.reply()[1]) for client in waiting], list(range(6)))

    def test_a_client_that_has_gone_is_not_served(self) -> None:
        for node in range(3):
            self.block(node, "jobs", 1).close()
            self.await_blocked(node, 0)
        long_waiter = self.block(0, "jobs", 1)
        self.clients[1]("RPUSH", "jobs", "first", "second")
        self.assertEqual(long_waiter.reply(), [b"jobs", b"first"])
        self.assertEqual(self.clients[2]("LRANGE", "jobs", 0, -1), [b"second"])

    def test_notifications_of_deleted_and_expired_keys(self) -> None:
        self.clients[0]("CONFIG", "SET", "notify-keyspace-events", "Egx")
        self.addCleanup(self.clients[0], "CONFIG", "SET", "notify-keyspace-events", "")
        for database in 0, 2:
            subscriber, writer = self.connect(1), self.connect(2, database)
            deleted, expired = (b"__keyevent@%d__:%s" % (database, event) for event in (b"del", b"expired"))
            subscriber("SUBSCRIBE", deleted)
            subscriber("SUBSCRIBE", expired)
            writer("SET", "deleted", 1)
            writer("DEL", "deleted")
            self.assertEqual(subscriber.reply(), [b"message", deleted, b"deleted"])
            writer("SET", "expired", 1, "PX", 50)
            self.assertEqual(subscriber.reply(), [b"message", expired, b"expired"])

    def test_flushdb_leaves_native_keys(self) -> None:
        self.cli("put", "native", "stays")
        fill_all_types(self.clients[0], b"cached ", 500)
        self.cli("put", "recreated", "goes")
        self.clients[0]("SET", "edited", "goes")
        self.cli("put", "edited", "goes too")
        self.clients[0]("APPEND", "native", "!")
        self.clients[0]("EVAL", "redis.call('del', KEYS[1]) return redis.call('set', KEYS[1], 1)", 1, "recreated")
        self.clients[1]("FLUSHDB")
        self.assertEqual(self.clients[2]("KEYS", "*"), [b"native"])
        self.assertEqual(self.cli("get", "native").strip(), b"stays!")

    def test_an_undo_restores_the_creator_of_a_key(self) -> None:
        self.cli("put", "native", "stays")
        self.clients[0]("SET", "recreated", "goes")
        before = self.cluster.json("backup", f"{self.cluster.directory}/creators")["version"]
        self.clients[0]("DEL", "native", "recreated")
        self.clients[0]("SET", "native", "wrong")
        self.cli("put", "recreated", "wrong")
        for prefix in "native", "recreated":
            self.cli("undo", prefix, "--as-of", str(before))
        self.clients[1]("FLUSHDB")
        self.assertEqual(self.clients[2]("MGET", "native", "recreated"), [b"stays", None])

    def test_a_script_that_lists_keys_is_atomic(self) -> None:
        script = "if #redis.call('keys', ARGV[1]) > 0 then return 0 end redis.call('set', KEYS[1], 1) return 1"
        for room in range(10):
            for seat, client in enumerate(self.clients):
                client.send("EVAL", script, 1, f"room{room}:{seat}", f"room{room}:*")
            self.assertEqual(sorted(client.reply() for client in self.clients), [0, 0, 1])

    def test_watch_notices_changes_that_cancel_out(self) -> None:
        watcher, other, _ = self.clients
        other("SET", "lasting", 1)
        for key, calls in {
            "string": "redis.call('set', KEYS[1], 1) redis.call('del', KEYS[1])",
            "list": "redis.call('rpush', KEYS[1], 1) redis.call('lpop', KEYS[1])",
            "lasting": "redis.call('expire', KEYS[1], 100) redis.call('persist', KEYS[1])",
        }.items():
            watcher("WATCH", key)
            other("EVAL", calls, 1, key)
            watcher("MULTI")
            watcher("SET", "result", 1)
            self.assertIsNone(watcher("EXEC"), key)

    def test_a_script_counts_the_receivers_of_its_messages(self) -> None:
        self.clients[1]("SUBSCRIBE", "news:1")
        self.clients[2]("PSUBSCRIBE", "news:1*")
        script = "local all = {} for i = 1, 12 do all[i] = redis.call('publish', 'news:' .. i, '') end return all"
        self.assertEqual(self.clients[0]("EVAL", script, 0), [2, *[0] * 8, 1, 1, 1])

    def test_a_message_leaves_before_the_later_writes_of_its_pipeline(self) -> None:
        client, subscriber, reader = self.clients
        subscriber("SUBSCRIBE", "news")
        for turn in range(40):
            message: tuple[Argument, ...] = ("PUBLISH", "news", turn)
            if turn % 2:
                message = ("EVAL", "redis.call('publish', 'news', 1)", 0)
            writes = [("HSET", f"state{number}", "turn", turn) for number in range(6)]
            client.socket.sendall(b"".join(encode(*command) for command in (message, *writes)))
            while reader("HGET", "state0", "turn") != b"%d" % turn:
                pass
            self.assertEqual([subscriber("PING")[0], subscriber.reply()[0]], [b"message", b"pong"])
            for _ in range(1 + len(writes)):
                client.reply()

    def test_info_counts_the_keys_that_expire(self) -> None:
        client = self.connect(0, 2)
        client("MSET", "a", 1, "b", 1, "c", 1)
        for key, seconds in ("a", 100_000), ("b", 300_000):
            client("EXPIRE", key, seconds)
        self.assertRegex(client("INFO", "keyspace"), rb"db2:keys=3,expires=2,avg_ttl=(1999|2000)\d{5}\r")
        script = "redis.call('persist', 'a') redis.call('set', 'd', 1) return redis.call('info', 'keyspace')"
        self.assertRegex(client("EVAL", script, 0), rb"db2:keys=4,expires=1,avg_ttl=(2999|3000)\d{5}\r")

    def test_a_key_is_never_read_after_its_end(self) -> None:
        for turn in range(30):
            writer, reader, key = self.clients[turn % 3], self.clients[turn // 3 % 3], f"brief:{turn}"
            if turn % 2:
                writer("SET", key, 1, "PX", 20)
            else:
                fill(writer, "RPUSH", key, range(500))
                writer("PEXPIRE", key, 20)
            time.sleep(0.022)
            self.assertFalse(reader("GET", key) if turn % 2 else reader("LRANGE", key, 0, 0), key)
            self.assertEqual(reader("EXISTS", key), 0, key)

    def test_an_endless_script_ends_and_delays_no_client(self) -> None:
        endless, answered = self.connect(0), 0
        endless.send("EVAL", "while true do end", 0)
        deadline = time.monotonic() + TIMEOUT_S
        while not select.select([endless.socket], [], [], 0)[0] and time.monotonic() < deadline:
            answered = self.clients[0]("INCR", "meanwhile")
        with self.assertRaisesRegex(ErrorReply, "script"):
            endless.reply()
        self.assertGreater(answered, 3)
        self.assertEqual(endless("EVAL", "return 1", 0), 1)

    def test_a_command_reads_many_keys_that_it_does_not_name(self) -> None:
        client, numbers = self.clients[0], range(9000)
        for part in (numbers[:3000], numbers[3000:6000], numbers[6000:]):
            client("MSET", *(word for number in part for word in (f"weight:{number}", -number)))
        client("RPUSH", "numbers", *numbers)
        client("RPUSH", "few", 1, 2)
        self.assertEqual(client("SORT_RO", "few", "GET", "weight:*"), [b"-1", b"-2"])
        self.assertEqual(client("SORT", "numbers", "BY", "weight:*", "LIMIT", 0, 2), [b"8999", b"8998"])

    def test_commands_and_values_beyond_one_log_entry(self) -> None:
        first, second, third = self.clients
        keys, value = [b"page:%0100d" % i for i in range(25_000)], bytes(range(251)) * 20_000
        first("MSET", *(word for key in keys for word in (key, key[-5:])))
        self.assertTrue(second("MGET", *keys) == [key[-5:] for key in keys])
        self.assertEqual(third("SADD", "pages", *keys), len(keys))
        first("RENAME", "pages", "stale")
        script = """local all, n = redis.call('smembers', 'stale'), 0
            for i = 1, #all, 1000 do n = n + redis.call('del', unpack(all, i, i + 999)) end return n"""
        self.assertEqual(second("EVAL", script, 1, "stale"), len(keys))
        first("SET", "large", value)
        second("RPUSH", "jobs", value)
        self.assertTrue(third("GET", "large") == third("BLPOP", "jobs", 0)[1] == value)

    def test_scripts_draw_different_random_numbers(self) -> None:
        self.assertGreater(len({self.clients[0]("EVAL", "return math.random(1e9)", 0) for _ in range(5)}), 1)

    def test_a_long_list_is_read_through_every_node(self) -> None:
        elements = [b"element %d" % i for i in range(300_000)]
        fill(self.clients[0], "RPUSH", "long", elements)
        for client in self.clients:
            self.assertTrue(client("LRANGE", "long", 0, -1) == elements)

    def test_an_import_restores_an_export(self) -> None:
        for database in DATABASES:
            client = self.connect(0, database)
            for prefix, size in (b"small ", database), (b"large\xff", 2500 + database):
                fill_all_types(client, prefix, size)
                fill_all_types(client, prefix + b"mortal ", size)
                for hours, kind in enumerate(READS, 1):
                    client("EXPIRE", prefix + b"mortal " + kind.encode(), hours * 3600)
        before = self.contents()
        self.assertEqual(len(before), len(DATABASES) * len(READS) * 4)
        files = {form: pathlib.Path(self.cluster.directory, f"export.{form}") for form in ("jsonl", "csv")}
        for form, file in files.items():
            file.write_bytes(self.cli("export", "", "--format", form))
        for form, file in files.items():
            with self.subTest(form):
                self.empty()
                self.assert_contents({})
                self.cli("import", str(file))
                self.assert_contents(before)


if __name__ == "__main__":
    unittest.main(warnings="ignore")
