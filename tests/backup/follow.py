#!/usr/bin/env python3
"""`kahuna import --follow` beside a real Redis, with --verify and --cut-over. REDIS_SERVER names another server program."""

import contextlib
import json
import os
import pathlib
import signal
import socket
import sys
import threading
import time
import unittest
import urllib.request
from collections.abc import Iterator
from typing import Any

sys.path += [
    str(pathlib.Path(__file__).resolve().parents[1]),
    str(pathlib.Path(__file__).resolve().parents[1] / "gateway"),
]
from harness import Cluster, Process, reserve_port, until
from harness.certificates import FOR_LOOPBACK, make_certificate
from harness.redis_server import redis_server
from harness.resp import Client, ErrorReply
from operations.servers import PROGRAM, fetch
from rdb import MIB, SAMPLE, commands_in, state
from redis_patterns import Draws

SERVER = os.environ.get("REDIS_SERVER", "redis-server")
QUICK = "--repl-diskless-sync-delay", 0, "--repl-backlog-size", "64mb"


class Follow(unittest.TestCase):
    def setUp(self) -> None:
        size = 3 if "kills" in self.id() else 1
        protocols = ["redis", "http"]
        self.cluster = self.enterContext(Cluster(PROGRAM, size, protocols=protocols, flags=["--partitions", 4]))
        self.server, self.port = self.enterContext(redis_server(*QUICK, "--databases", 17, program=SERVER))
        self.url = f"redis://127.0.0.1:{self.port}"
        self.redis = self.enterContext(Client(self.port))
        self.node = self.enterContext(Client(self.cluster.ports("redis")[0]))
        for command in commands_in(SAMPLE):
            self.redis(*command)

    def follow(self, *flags: object) -> Process:
        importer = self.enterContext(
            Process(*self.cluster.command("import", "--follow", self.url, *flags), name="importer")
        )
        importer.await_log("following:")
        return importer

    def kahuna_import(self, *flags: object, status: int = 0) -> str:
        done = self.cluster.run("import", self.url, *flags, check=False)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return str(done.stdout + done.stderr)

    def catch_up(self) -> None:
        self.redis("SET", "mark", mark := str(time.monotonic()))
        until("the mark arrives", lambda: self.node("GET", "mark") == mark.encode())

    def full_syncs(self) -> int:
        return int(self.redis("INFO", "stats").split(b"sync_full:")[1].split()[0])

    @contextlib.contextmanager
    def transfers(self) -> Iterator[None]:
        """Writes that a repetition or a gap would show."""
        stop = threading.Event()

        def write() -> None:
            with Client(self.port) as client:
                while not stop.wait(0.002):
                    for command in commands_in(
                        "MULTI; INCR sent; DECR owed; RPUSH log x; EXEC; XADD events MAXLEN ~ 50 * a 1"
                    ):
                        client(*command)

        writer = threading.Thread(target=write)
        writer.start()
        try:
            yield
        finally:
            stop.set()
            writer.join()

    def test_random_commands_arrive(self) -> None:
        importer = self.follow()
        version = tuple(map(int, self.redis("INFO", "server").split(b"redis_version:")[1].split(b".")[:2]))
        draws = Draws(int(os.environ.get("SEED", "1")), version)
        for _ in range(3):
            for _ in range(1500):
                command = draws.command()
                # Elements of equal weight have no order, and Kahuna has 16 databases.
                if "16" not in command and not {"SORT", "STORE"} <= set(command):
                    self.redis.send(*[word.encode("latin1") for word in command])
                    self.redis.frame()
            self.assertRegex(self.kahuna_import("--verify"), r"^\d+ keys compared, 0 different")
        self.assertNotIn("left out", importer.log())

    def test_kills_repeat_no_write_and_tear_no_transaction(self) -> None:
        with self.transfers():
            importer = self.follow()
            for node in self.cluster.nodes[1:]:
                importer.restart()
                self.catch_up()
                node.kill()
                for _ in range(50):
                    with contextlib.suppress(ErrorReply):
                        self.assertEqual(sum(map(int, self.node("MGET", "sent", "owed"))), 0)
                self.redis("CLIENT", "KILL", "TYPE", "replica")
                node.start()
                self.cluster.await_ready()
                self.catch_up()
            self.assertEqual(self.full_syncs(), 1)
            self.assertIn(" 0 different", self.kahuna_import("--verify"))
            self.assertIn("clients still write", self.kahuna_import("--cut-over", "--wait", 1, status=3))
        self.assertIn("start the writers", self.kahuna_import("--cut-over"))
        self.assertEqual(importer.wait(), 0)
        self.assertEqual(state(self.node), state(self.redis))
        self.assertIn("--resync", self.kahuna_import("--follow", status=2))

    def test_keys_outlive_a_stopped_importer_and_expire_after_the_cut_over(self) -> None:
        importer = self.follow()
        self.redis("SET", "renewed", 1, "PX", 2000)
        self.redis("SET", "ended", 1, "PX", 2000)
        self.catch_up()
        importer.pause()
        self.redis("PEXPIRE", "renewed", 600_000)
        until("the source expires the other key", lambda: not self.redis("EXISTS", "ended"))
        time.sleep(0.5)
        self.assertEqual(self.node("MGET", "renewed", "ended"), [b"1", b"1"])
        importer.resume()
        self.redis("SET", "soon", 1, "PX", 4000)
        self.catch_up()
        self.assertEqual(self.node("MGET", "renewed", "ended"), [b"1", None])
        self.assertEqual((self.node("TTL", "list"), round(self.node("TTL", "renewed"), -2)), (-1, 600))
        self.kahuna_import("--cut-over")
        until("the key expires", lambda: not self.node("EXISTS", "soon"))
        exported = {each["key"]: each for each in map(json.loads, self.cluster.run("export").stdout.splitlines())}
        self.assertNotIn("ttl_ms", exported["list"])
        self.assertLess(self.cluster.json("get", "renewed")["ttl_ms"], 630_000)

    def test_no_client_writes_a_followed_key_before_the_cut_over(self) -> None:
        self.follow()
        self.redis("SET", "text", "a")
        self.catch_up()
        before = state(self.node)
        for command in commands_in(
            "SET text b; DEL text; INCR short; APPEND text b; EXPIRE text 9; LPOP list; HSET hash a 2; RENAME text b;"
            " MSET text b a/1 b b/1 b c/1 b; FLUSHDB"
        ):
            with self.subTest(command), self.assertRaisesRegex(ErrorReply, "^READONLY"):
                self.node(*command)
        for words in ("put", "text", "b"), ("delete", "text"), ("put", "text", "b", "c/1", "b"):
            self.assertIn("the key follows a Redis", self.cluster.run(*words, check=False).stderr, words)
        self.assertIn("the key follows a Redis", fetch(self.cluster.ports("http")[0], "/v1/keys/text", "b", "PUT")[1])
        self.node("DEL", "c/1")
        self.assertEqual(state(self.node), before)
        self.kahuna_import("--cut-over")
        self.assertEqual(self.node("APPEND", "text", "b"), 2)

    def test_a_command_that_replaces_the_key_of_a_client_is_a_loss(self) -> None:
        importer = self.follow()
        self.node("RPUSH", "queue", "early")
        self.redis("RPUSH", "queue", "late")
        importer.await_log('"queue" in database 0: a client of Kahuna had written it')
        self.kahuna_import("--cut-over", status=2)

    def test_a_second_move_names_the_keys_that_redis_has_deleted(self) -> None:
        rehearsal = self.follow()
        self.kahuna_import("--cut-over")
        rehearsal.wait()
        self.redis("DEL", "list")
        self.cluster.run("put", "native", 1)
        importer = self.follow("--resync")
        self.assertIn('"list" of database 0: Redis lacks it', self.kahuna_import("--verify", status=1))
        self.assertRegex(self.kahuna_import("--cut-over", status=2), '1 keys or commands.*\n.*"list"')
        importer.stop()
        self.follow("--resync", "--keep-other-keys")
        self.kahuna_import("--cut-over")

    def test_a_sort_with_equal_weights_is_a_loss_and_a_function_is_none(self) -> None:
        importer = self.follow()
        self.redis("FUNCTION", "LOAD", "#!lua name=one\nredis.register_function('one', function() return 1 end)")
        self.redis("SORT", "list", "ALPHA", "STORE", "plain")
        self.redis("RPUSH", "jobs", "c", "a", "b")
        self.redis("SORT", "jobs", "BY", "rank:*", "ALPHA", "STORE", "sorted")
        self.catch_up()
        self.assertIn("Kahuna has no functions", importer.log())
        self.assertRegex(self.kahuna_import("--cut-over", status=2), '1 keys or commands.*\n.*"SORT" "jobs"')

    def test_the_importer_counts_as_no_complete_replica(self) -> None:
        self.follow()
        self.catch_up()

        def bytes_behind() -> int:
            _, offset, [(_, _, acknowledged)] = self.redis("ROLE")
            return int(offset) - int(acknowledged)

        until("the importer has acknowledged the mark", lambda: bytes_behind() <= 1)
        self.assertGreaterEqual(bytes_behind(), 1)

    def test_the_importer_goes_on_after_redis_has_freed_its_backlog(self) -> None:
        self.redis("CONFIG", "SET", "repl-backlog-ttl", 1)
        importer = self.follow()
        importer.kill()
        until("the backlog is freed", lambda: b"repl_backlog_active:0" in self.redis("INFO", "replication"))
        importer.start()
        self.catch_up()

    def test_a_cache_evicts_no_followed_key(self) -> None:
        self.redis("EVAL", "for i = 1, 300 do redis.call('set', i, string.rep('v', 1000)) end", 0)
        self.follow()
        self.node("CONFIG", "SET", "maxmemory", "100kb", "maxmemory-policy", "allkeys-lru")

        def is_full() -> bool:
            return str(self.node.record("SET", "own", 1)).startswith("-OOM")

        until("the cache finds nothing to evict", is_full)
        self.assertEqual(self.node("EXISTS", *range(1, 301)), 300)
        self.kahuna_import("--cut-over", "--force")
        until("the cache evicts", lambda: self.node("EXISTS", *range(1, 301)) < 150)

    def test_a_new_snapshot_and_a_flush_remove_only_followed_keys(self) -> None:
        self.node("SET", "own", 1)
        importer = self.follow()
        self.assertEqual(importer.stop(signal.SIGINT), 0)
        self.redis("DEL", "list")
        self.redis("CONFIG", "SET", "repl-backlog-size", "16kb")
        self.redis("SET", "text", "x" * MIB)
        self.redis("SET", "text", "y" * MIB)
        importer.start()
        self.catch_up()
        self.assertIn("new snapshot", importer.log())
        self.assertEqual([self.node("EXISTS", key) for key in ("own", "list", "set")], [1, 0, 1])
        for command in commands_in("MULTI; SET a 1; SELECT 15; SET b 1; SELECT 0; FLUSHDB; SET c 1; EXEC"):
            self.redis(*command)
        self.catch_up()
        self.assertEqual(sorted(self.node("KEYS", "*")), [b"c", b"mark", b"own"])
        self.assertIn("4 keys compared, 0 different", self.kahuna_import("--verify"))

    def test_what_does_not_arrive_is_named_and_forbids_the_cut_over(self) -> None:
        self.redis("SET", "", 1)
        importer = self.follow()
        self.redis("SET", "large", os.urandom(9 * MIB))
        self.redis("SETRANGE", "too-long", 16 * MIB, "x")
        self.redis("SWAPDB", 3, 4)
        self.catch_up()
        self.assertEqual(self.node("GET", "large"), self.redis("GET", "large"))
        importer.await_log("NOT safe: 3 keys or commands")
        importer.restart()
        importer.await_log("following:")
        refusal = self.kahuna_import("--cut-over", status=2)
        for name in 'key "" of database 0', '"SETRANGE" "too-long"', '"SWAPDB"':
            self.assertIn(name, importer.log())
            self.assertIn(name, refusal)
        self.kahuna_import("--cut-over", "--accept-losses")

    def test_verify_names_each_kind_of_difference(self) -> None:
        self.follow()
        changes = {
            "list": "LSET list 1 z",
            "set": "SREM set a",
            "hash": "HSET hash a 2",
            "zset": "ZINCRBY zset 1 a",
            "word": "DEL word",
            "stream": "XACK stream g 1-5",
            "byte": "EXPIRE byte 1000",
            "short": "SET short 301",
            "packed": "APPEND packed z",
        }
        self.kahuna_import("--cut-over", "--force")
        for command in changes.values():
            self.node(*command.split())
        found = self.kahuna_import("--verify", status=1)
        self.assertEqual({line.split('"')[1] for line in found.splitlines()[:-1]}, set(changes))
        self.node("SET", "further", 1)
        self.cluster.run("put", "native", 1)
        found = self.kahuna_import("--verify", status=1)
        self.assertIn('"further" of database 0: Redis lacks it', found)
        self.assertNotIn("native", found)

    def test_an_undo_to_the_time_of_the_move_holds_no_key(self) -> None:
        self.redis("SET", "timed", 1, "EX", 5000)
        self.follow()
        version = self.cluster.json("put", "native", 1)["version"]
        self.kahuna_import("--cut-over")
        self.node("DEL", "timed", "list")
        self.cluster.run("undo", "--db", 0, "--as-of", version)
        self.assertLess(self.cluster.json("get", "timed")["ttl_ms"], 5_100_000)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://{self.cluster.nodes[0].address('http')}/v1/keys/list?stored_form") as stored:
            self.assertNotIn("x-kahuna-expires-ms", stored.headers)

    def test_a_flush_of_one_database_removes_its_followed_keys(self) -> None:
        with Client(self.port) as source, Client(self.cluster.ports("redis")[0]) as node:
            for client in source, node:
                client("SELECT", 9)
            source("EVAL", "for i = 1, 2500 do redis.call('set', i, i) end", 0)
            node("SET", "own", 1)
            self.follow()
            source("FLUSHDB")
            self.catch_up()
            self.assertEqual(node("KEYS", "*"), [b"own"])
        self.assertIn(" 0 different", self.kahuna_import("--verify"))

    def test_a_source_that_returns_empty_removes_no_key(self) -> None:
        importer, count = self.follow(), self.redis("DBSIZE")
        self.server.restart()
        self.assertEqual(importer.wait(), 2)
        self.assertIn("--cut-over --force", importer.log())
        self.kahuna_import("--cut-over", "--force")
        self.assertEqual(self.node("DBSIZE"), count)
        self.url = "redis://127.0.0.1:1"
        self.assertIn("the last import was from", self.kahuna_import("--cut-over", status=2))

    def test_keys_expire_after_an_interrupted_cut_over(self) -> None:
        self.redis("EVAL", "for i = 1, 30000 do redis.call('set', i, 1, 'ex', 5000) end", 0)
        importer = self.follow()
        self.redis("SET", "soon", 1, "EX", 5)
        with Process(*self.cluster.command("import", self.url, "--cut-over"), name="cut-over") as cut_over:
            cut_over.await_log("start the writers")
        until("the key expires", lambda: not self.node("EXISTS", "soon"))
        self.kahuna_import("--cut-over")
        self.assertEqual(importer.wait(), 0)

    def test_a_second_importer_ends_the_first(self) -> None:
        with self.transfers():
            first, _ = self.follow(), self.follow()
            self.assertEqual(first.wait(), 1)
        self.assertIn("taken over", first.log())
        self.assertIn(" 0 different", self.kahuna_import("--verify"))

    def test_tls_and_a_password(self) -> None:
        folder, port = self.cluster.directory, reserve_port()
        make_certificate(folder / "pem", folder / "key", "/CN=redis", *FOR_LOOPBACK)
        for name, value in {
            "cert-file": folder / "pem",
            "key-file": folder / "key",
            "ca-cert-file": folder / "pem",
            "port": port,
        }.items():
            self.redis("CONFIG", "SET", f"tls-{name}", str(value))
        self.redis("ACL", "SETUSER", "mover", "on", ">p@ss/word", "+psync", "+replconf", "+ping", "+info")
        (folder / "password").write_text("p@ss/word\r\n")
        tls: list[Any] = [
            "--source-tls-ca",
            folder / "pem",
            "--source-tls-cert",
            folder / "pem",
            "--source-tls-key",
            folder / "key",
        ]
        self.url = f"rediss://mover:secret@127.0.0.1:{port}"
        self.assertIn("--source-tls-ca", self.kahuna_import("--follow", status=2))
        self.assertNotIn("secret", self.kahuna_import("--follow", *tls, status=6))
        self.url = f"rediss://mover@127.0.0.1:{port}"
        self.follow(*tls, "--source-password-file", folder / "password")
        self.url = f"rediss://mover:p%40ss%2Fword@127.0.0.1:{port}/0"
        self.kahuna_import("--cut-over", *tls)
        self.assertEqual(state(self.node), state(self.redis))

    def test_unusable_sources_say_what_to_do(self) -> None:
        with redis_server("--rename-command", "PSYNC", "", program=SERVER) as (_, managed), socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            for url, status, advice in (
                (f"redis://127.0.0.1:{managed}", 2, "export an RDB file"),
                (self.url + "/3", 2, "all databases"),
                (f"redis://127.0.0.1:{closed.getsockname()[1]}", 3, "cannot be reached"),
            ):
                self.url = url
                self.assertIn(advice, self.kahuna_import("--follow", status=status))
        self.assertIn("--follow' first", self.kahuna_import("--cut-over", status=2))
        self.assertEqual(self.node("DBSIZE"), 0)


if __name__ == "__main__":
    unittest.main()
