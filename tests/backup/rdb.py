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
import unittest
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, until
from harness.redis_server import redis_server
from harness.resp import Client, ErrorReply
from operations.servers import PROGRAM

CORPUS = pathlib.Path(__file__).resolve().parents[2] / "fuzz/corpus/rdb"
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
    groups = [(group[:8], [(each[:2], each[3]) for each in client("XPENDING", key, group[1], "-", "+", 9999)])
              for group in client("XINFO", "GROUPS", key)]
    return client("XRANGE", key, "-", "+"), pairs(client("XINFO", "STREAM", key))[b"last-generated-id"], groups


def state(client: Client) -> dict[tuple[int, bytes], Any]:
    found = {}
    for database in 15, 0:
        client("SELECT", database)
        found |= {(database, key): (content(client, key), client("TTL", key) > 0)
                  for key in client("KEYS", "*") if not key.startswith(b"new-")}
    return found


class Rdb(unittest.TestCase):
    cluster: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster(PROGRAM, 1, protocols=["redis"], flags=["--partitions", 4]))

    def setUp(self) -> None:
        _, port = self.enterContext(redis_server("--databases", 17, program=os.environ.get("REDIS_SERVER", "redis-server")))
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
        done = subprocess.run([PROGRAM, "import", path, *flags, "--timeout=60", "--endpoints", self.cluster.endpoints()],
                              input=piped, capture_output=True, check=False)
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
        hashes = {"new-hash", "new-wide-hash"}
        left_out = {"redis-6.2": set(), "redis-7.2": set(), "redis-8.8": hashes | {"new-vectors", "new-array"}, "valkey-9.1": hashes}
        for name, keys in left_out.items():
            with self.subTest(name):
                self.node("FLUSHALL")
                said = self.load(CORPUS / f"{name}.rdb", status=1 if keys else 0)
                self.assertEqual(set(re.findall('left out key "(.*)"', said)), keys)
                self.assertEqual('library "mine"' in said, name != "redis-6.2")
                self.expect_same_data()
                self.assertAlmostEqual(self.node("PEXPIRETIME", "text"), FAR_MS, delta=600_000)
                self.assertEqual(self.node("XAUTOCLAIM", "new-stream", "g", "bob", 0, 0, "JUSTID")[1], [b"1-1"])
                self.load(CORPUS / f"{name}.rdb", "--persist-fields", status=1 if keys - hashes else 0)
                self.assertEqual(self.node("HGET", "new-wide-hash", "a"), LONG.encode() if keys else None)

    def test_large_values_through_a_pipe(self) -> None:
        self.redis("SET", "large", os.urandom(4096) * 4096)
        self.redis("HSET", "hash", "large", b"v" * (2 * MIB))
        self.redis("EVAL", """for i = 1, 20000 do
            redis.call('zadd', 'zset', i % 77, i) redis.call('xadd', 'stream', '*', 'n', i) redis.call('rpush', 'l' .. i % 100, i) end""", 0)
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
        for damaged in file[:-1], file[:300], file.replace(b"aloha", b"Aloha"), gzip.compress(file)[:-1], file + b"*1\r\n":
            self.assertIn("nothing was imported", self.load(damaged, status=2))
        self.load(file, "--keyspace=k", status=2)
        lines = self.load(file, "--dry-run")
        self.assertEqual(state(self.node), {})
        self.load(lines.encode())
        self.expect_same_data()
        self.load(file)  # so that FLUSHALL deletes the strings

    def test_cut_headers_and_other_compressions_are_refused(self) -> None:
        file = self.save()
        for name, start in ("a.rdb", b""), ("a.rdb", b"REDIS"), ("a.rdb.gz", b""), ("a.rdb.gz", gzip.compress(b"RED")):
            file.with_name(name).write_bytes(start)
            self.assertIn("cut off", self.load(file.with_name(name), status=2))
        for packed in bz2.compress(b"x"), lzma.compress(b"x"), b"\x04\x22\x4d\x18", b"7z\xbc\xaf\x27\x1c":
            self.assertIn("unpack it first", self.load(packed, status=2))

    def test_each_part_of_an_append_only_directory_is_refused(self) -> None:
        folder = self.save().parent
        self.redis("CONFIG", "SET", "appendonly", "yes", "appendfsync", "always", "aof-timestamp-enabled", "yes")
        until("the rewrite ends", lambda: b"aof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0" in self.redis("INFO"))
        base, changes, manifest = sorted(folder.glob("appendonlydir/*"))
        refusals = [self.load(path, status=2) for path in (folder, base.parent, base, changes, manifest)]
        self.redis("SET", "later", 1)
        for piped in gzip.compress(base.read_bytes()), changes.read_bytes(), b"*1\r\n$5\r\nMULTI\r\n", manifest.read_bytes():
            refusals.append(self.load(piped, status=2))
        for refusal in refusals:
            self.assertRegex(refusal, "append-only.*redis-cli --rdb")
        self.assertEqual(state(self.node), {})
        self.load(self.save())
        self.expect_same_data()

    def test_get_warns_of_a_header(self) -> None:
        for size in 1, 2 * MIB:
            self.node("SET", "text", b"v" * size)
            done = subprocess.run([PROGRAM, "get", "text", "--endpoints", self.cluster.endpoints()], capture_output=True, check=True)
            self.assertEqual(b"only the header" in done.stderr, size > MIB)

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
