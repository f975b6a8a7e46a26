#!/usr/bin/env python3
"""`kahuna import`, DUMP and RESTORE beside a real Redis, and the import of files that other versions wrote.

REDIS_SERVER names another server program. With RECORD=NAME, its sample replaces fuzz/corpus/rdb/NAME.rdb.
"""

import bz2
import contextlib
import gzip
import lzma
import os
import pathlib
import re
import subprocess
import sys
import time
import unittest
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, until
from harness.redis_server import redis_server
from harness.resp import Client, ErrorReply
from operations.servers import PROGRAM

CORPUS = pathlib.Path(__file__).resolve().parents[2] / "fuzz/corpus/rdb"
SERVER = os.environ.get("REDIS_SERVER", "redis-server")
MIB = 1 << 20
FAR_MS = 4_000_000_000_000
LONG = "long" * 20
NUMBERS = "0 12 -1 200 -4000 30000 -8000000 2000000000 -9000000000000"
SAMPLE = f"""
MSET text aloha byte -7 short 300 word 70000 packed {LONG}; PEXPIREAT text {FAR_MS}
RPUSH list a {LONG} {NUMBERS} {"x" * 9000}; SADD intset {NUMBERS}; SADD set a 1; SADD wide-set a {LONG}
HSET hash a 1 b c; HSET wide-hash a {LONG}; ZADD zset 1.5 a -inf b 3 c; ZADD wide-zset 1e300 {LONG} inf b
XADD stream 1-5 a 1; XADD stream 2-1 a 2; XADD stream 3-0 b {LONG} c -5; XADD stream 999-0 a 4
XGROUP CREATE stream g 0; XREADGROUP GROUP g ann COUNT 2 STREAMS stream >; XREADGROUP GROUP g bob COUNT 1 STREAMS stream >
XDEL stream 2-1; XGROUP CREATE stream late $; XGROUP CREATE empty g $ MKSTREAM; SELECT 15; SET text other; SELECT 0"""
# For servers that know them.
NEWER = f"""
HSETEX new-hash PXAT {FAR_MS} FIELDS 1 a 1; HSETEX new-wide-hash PXAT {FAR_MS} FIELDS 1 a {LONG}
VADD new-vectors VALUES 2 1 0 a; ARSET new-array 0 a 1 2.5 {LONG}; ARINSERT new-array b
XADD new-stream 1-1 a 1; XGROUP CREATE new-stream g 0; XREADGROUP GROUP g ann STREAMS new-stream >
XNACK new-stream g FAIL IDS 1 1-1; XADD new-stream IDMP producer id * a 2"""


def commands_in(text: str) -> list[list[str]]:
    return [each.split() for each in re.split("[;\n]", text.strip())]


def pairs(items: list[Any]) -> dict[Any, Any]:
    return dict(zip(items[::2], items[1::2], strict=True))


def content(client: Client, key: bytes) -> Any:
    match client("TYPE", key):
        case "string":
            return client("GET", key)
        case "list":
            return client("LRANGE", key, 0, -1)
        case "set":
            return set(client("SMEMBERS", key))
        case "hash":
            return pairs(client("HGETALL", key))
        case "zset":
            return [(name, float(score)) for name, score in pairs(client("ZRANGE", key, 0, -1, "WITHSCORES")).items()]
    groups = [
        (group[:8], [(each[:2], each[3]) for each in client("XPENDING", key, group[1], "-", "+", 9999)])
        for group in client("XINFO", "GROUPS", key)
    ]
    return client("XRANGE", key, "-", "+"), pairs(client("XINFO", "STREAM", key))[b"last-generated-id"], groups


def state(client: Client) -> dict[tuple[int, bytes], Any]:
    found = {}
    for database in 15, 0:
        client("SELECT", database)
        found |= {
            (database, key): (content(client, key), client("TTL", key) > 0)
            for key in client("KEYS", "*")
            if not key.startswith(b"new-")
        }
    return found


class Rdb(unittest.TestCase):
    cluster: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster(PROGRAM, 1, protocols=["redis"], flags=["--partitions", 4]))

    def setUp(self) -> None:
        _, port = self.enterContext(redis_server("--databases", 17, program=SERVER))
        self.redis = self.enterContext(Client(port))
        self.node = self.enterContext(Client(self.cluster.ports("redis")[0]))
        self.node("FLUSHALL")
        self.assertEqual(self.node("DBSIZE"), 0)
        for command in commands_in(SAMPLE):
            self.redis(*command)

    def save(self) -> pathlib.Path:
        self.redis("SAVE")
        return pathlib.Path(self.redis("CONFIG", "GET", "dir")[1].decode()) / "dump.rdb"

    def load(self, file: pathlib.Path | bytes, *flags: str, status: int = 0) -> str:
        path, piped = ("-", file) if isinstance(file, bytes) else (str(file), b"")
        done = subprocess.run(
            [PROGRAM, "import", path, *flags, "--timeout=60", "--endpoints", self.cluster.endpoints()],
            input=piped,
            capture_output=True,
            check=False,
        )
        self.assertEqual(done.returncode, status, done.stderr)
        return (done.stdout + done.stderr).decode()

    def expect_same_data(self) -> None:
        ours, theirs = state(self.node), state(self.redis)
        self.assertEqual([key for key in ours | theirs if ours.get(key) != theirs.get(key)], [])

    def record(self, name: str) -> None:
        library = "#!lua name=mine\nredis.register_function('f', function() return 1 end)"
        for command in [*commands_in(NEWER), ["FUNCTION", "LOAD", library]]:
            with contextlib.suppress(ErrorReply):
                self.redis(*command)
        (CORPUS / f"{name}.rdb").write_bytes(self.save().read_bytes())

    def test_files_of_other_versions(self) -> None:
        if name := os.environ.get("RECORD"):
            self.record(name)
        left_out = {
            "redis-6.2": set(),
            "redis-7.2": set(),
            "redis-8.8": {"new-vectors", "new-array"},
            "valkey-9.1": set(),
        }
        for name, keys in left_out.items():
            with self.subTest(name):
                self.node("FLUSHALL")
                said = self.load(CORPUS / f"{name}.rdb", status=1 if keys else 0)
                self.assertEqual(set(re.findall('left out key "(.*)"', said)), keys)
                self.assertEqual('library "mine"' in said, name != "redis-6.2")
                self.expect_same_data()
                self.assertAlmostEqual(self.node("PEXPIRETIME", "text"), FAR_MS, delta=600_000)
                self.assertEqual(self.node("XAUTOCLAIM", "new-stream", "g", "bob", 0, 0, "JUSTID")[1], [b"1-1"])
                has_fields = name in ("redis-8.8", "valkey-9.1")
                self.assertEqual(
                    self.node("HPEXPIRETIME", "new-hash", "FIELDS", 1, "a"), [FAR_MS if has_fields else -2]
                )
                self.load(CORPUS / f"{name}.rdb", "--persist-fields", status=1 if keys else 0)
                self.assertEqual(self.node("HGET", "new-wide-hash", "a"), LONG.encode() if has_fields else None)
                self.assertEqual(self.node("HTTL", "new-hash", "FIELDS", 1, "a"), [-1 if has_fields else -2])

    def test_large_values_through_a_pipe(self) -> None:
        self.redis("SET", "large", os.urandom(4096) * 4096)
        self.redis("HSET", "hash", "large", b"v" * (2 * MIB))
        self.redis(
            "EVAL",
            """for i = 1, 20000 do
            redis.call('zadd', 'zset', i % 77, i) redis.call('xadd', 'stream', '*', 'n', i) redis.call('rpush', 'l' .. i % 100, i) end""",
            0,
        )
        self.load(gzip.compress(self.save().read_bytes(), 1))
        self.expect_same_data()
        self.node("MSET", "zset", "mine", "l1", "mine")
        self.node("DEL", "stream", "l2")
        self.assertRegex(self.load(self.save(), "--nx"), "^2 written")
        self.assertEqual(self.node("MGET", "zset", "l1"), [b"mine"] * 2)

    def test_keys_beyond_the_limits_are_named(self) -> None:
        whole = state(self.redis)
        self.redis("MSET", "", 1, "k" * 9000, 1, "__kahuna:~db15:text", 1, b"\xfe", b"\xff\0kahuna list 1\0")
        self.redis("SETRANGE", "too-long", 16 * MIB, "x")
        self.redis("RPUSH", "partly", "a", b"x" * (16 * MIB + 1), "b")
        self.redis("SELECT", 16)
        self.redis("SET", "far", 1)
        said = self.load(self.save(), status=1)
        for text in "7 left out", '"partly"', '"too-long"', "key 0xfe ", '"far" of database 16':
            self.assertIn(text, said)
        self.assertEqual(state(self.node), whole)

    def test_damage_and_a_dry_run_write_nothing(self) -> None:
        file = self.save().read_bytes()
        for damaged in (
            file[:-1],
            file[:300],
            file.replace(b"aloha", b"Aloha"),
            gzip.compress(file)[:-1],
            file + b"*1\r\n",
        ):
            self.assertIn("nothing was imported", self.load(damaged, status=2))
        self.load(file, "--keyspace=k", status=2)
        lines = self.load(file, "--dry-run")
        self.assertEqual(state(self.node), {})
        self.load(lines.encode())
        self.expect_same_data()

    def test_cut_headers_and_other_compressions_are_refused(self) -> None:
        file = self.save()
        for name, start in ("a.rdb", b""), ("a.rdb", b"REDIS"), ("a.rdb.gz", b""), ("a.rdb.gz", gzip.compress(b"RED")):
            file.with_name(name).write_bytes(start)
            self.assertIn("cut off", self.load(file.with_name(name), status=2))
        for packed in bz2.compress(b"x"), lzma.compress(b"x"), b"\x04\x22\x4d\x18", b"7z\xbc\xaf\x27\x1c":
            self.assertIn("unpack it first", self.load(packed, status=2))

    def append_only(self, has_preamble: str = "yes") -> pathlib.Path:
        self.redis(
            "CONFIG",
            "SET",
            "aof-use-rdb-preamble",
            has_preamble,
            "appendonly",
            "yes",
            "appendfsync",
            "always",
            "aof-timestamp-enabled",
            "yes",
        )
        until("the rewrite ends", lambda: b"aof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0" in self.redis("INFO"))
        return self.save().parent

    def test_each_part_of_an_append_only_directory_is_refused(self) -> None:
        base, changes, manifest = sorted(self.append_only().glob("appendonlydir/*"))
        refusals = [self.load(path, status=2) for path in (base, changes)]
        self.redis("SET", "later", 1)
        for piped in (
            gzip.compress(base.read_bytes()),
            changes.read_bytes(),
            b"*1\r\n$5\r\nMULTI\r\n",
            manifest.read_bytes(),
        ):
            refusals.append(self.load(piped, status=2))
        for refusal in refusals:
            self.assertRegex(refusal, "append-only.*name the directory")
        self.assertEqual(state(self.node), {})

    def test_append_only_files_are_replayed(self) -> None:
        folder = self.append_only()
        for command in commands_in(
            "SET renewed 1 PX 300; PEXPIRE renewed 900000; SET ended 1 PX 1; MULTI; INCR byte; DEL set; EXEC"
        ):
            self.redis(*command)
        time.sleep(0.4)
        base, changes, manifest = sorted(folder.glob("appendonlydir/*"))
        single = folder / "single/appendonly.aof"
        single.parent.mkdir()
        single.write_bytes(
            base.read_bytes() + changes.read_bytes() + b"*1\r\n$5\r\nMULTI\r\n*2\r\n$3\r\nDEL\r\n$4\r\nlist\r\n*1\r"
        )
        for path in folder, base.parent, manifest, single:
            self.node("FLUSHALL")
            self.assertEqual("is dropped" in self.load(path), path == single)
            self.expect_same_data()
        self.node("FLUSHALL")
        single.write_bytes(base.read_bytes() + b"damage\n" + changes.read_bytes())
        self.assertIn("nothing was imported", self.load(single, status=2))
        base.unlink()
        self.assertIn(base.name, self.load(folder, status=2))
        self.assertEqual(state(self.node), {})

    def test_a_base_of_commands_is_replayed(self) -> None:
        self.redis("XGROUP", "DELCONSUMER", "stream", "g", "ann")  # Redis replays no pending entry that is deleted
        self.load(self.append_only(has_preamble="no"))
        self.expect_same_data()

    def test_exports_of_managed_services(self) -> None:
        file = self.save().read_bytes()
        self.load(file + bytes(-len(file) % 512 + 512))
        self.expect_same_data()
        for opcode in b"\x6b\x40\x50", b"\x79\x5d\xcd":
            self.assertIn(
                '"key":"k"', self.load(b"REDIS0012\xfe\x00" + opcode + b"\x00\x01k\x01v\xff" + bytes(8), "--dry-run")
            )

    def test_redis_loads_an_export(self) -> None:
        self.redis(
            "EVAL",
            """for i = 1, 3000 do redis.call('zadd', 'zset', i % 77, i) redis.call('set', i, i) redis.call('pfadd', 'log', i)
            redis.call('xadd', 'stream', '*', 'n', i) end redis.call('setrange', 'large', 3000000, 'x')""",
            0,
        )
        self.load(self.save())
        self.assertIn(" 0 different", self.load(self.save(), "--verify"))
        self.node("HPEXPIREAT", "hash", FAR_MS, "FIELDS", 1, "a")
        self.assertIn('the element "a" differs', self.load(self.save(), "--verify", status=1))
        info = self.redis("INFO", "server")
        keeps_fields = b"valkey_version:9" in info or b"redis_version:8" in info
        file = self.cluster.directory / "back.rdb"
        file.write_bytes(
            self.cluster.run(
                "export",
                "--format",
                "valkey" if b"valkey_version:9" in info else "rdb",
                *([] if keeps_fields else ["--persist-fields"]),
                input=b"",
            ).stdout
        )
        with (
            redis_server("--dir", file.parent, "--dbfilename", file.name, program=SERVER) as (_, port),
            Client(port) as loaded,
        ):
            until("Redis has loaded the file", lambda: loaded.record("PING") == "+PONG")
            self.assertEqual(state(loaded), state(self.redis))
            if keeps_fields:
                self.assertEqual(loaded("HPEXPIRETIME", "hash", "FIELDS", 2, "a", "b"), [FAR_MS, -1])

    def test_the_expiry_of_fields_survives_each_export(self) -> None:
        self.node("HSETEX", "h", "PXAT", FAR_MS, "FIELDS", 2, "a", 1, "b", 2)
        self.node("HSETEX", "h", "PX", 1, "FIELDS", 1, "gone", 1)
        time.sleep(0.1)
        dump = self.node("DUMP", "h")
        files = [
            self.cluster.run("export", "--format", name, input=b"").stdout for name in ("jsonl", "csv", "rdb", "valkey")
        ]
        for file in [*files, None]:
            self.node("DEL", "h")
            self.load(file) if file else self.node("RESTORE", "h", 0, dump)
            self.assertEqual(
                (self.node("HPEXPIRETIME", "h", "FIELDS", 3, "a", "b", "gone"), self.node("TTL", "h")),
                ([FAR_MS, FAR_MS, -2], -1),
            )

    def test_dumps_go_both_ways(self) -> None:
        for number in range(250):
            self.redis("XADD", "stream", "*", "n", "x" * number)
        whole = state(self.redis)
        reads_streams = b"redis_version:6" not in self.redis("INFO", "server")
        for key in self.redis("KEYS", "*"):
            self.node("RESTORE", key, 0, self.redis("DUMP", key))
            self.assertEqual(content(self.node, key), whole[0, key][0])
            if reads_streams:
                self.redis("CONFIG", "SET", "sanitize-dump-payload", "yes")
                self.redis("RESTORE", key, 0, self.node("DUMP", key), "REPLACE")
                self.assertEqual(content(self.redis, key), whole[0, key][0])


if __name__ == "__main__":
    unittest.main()
