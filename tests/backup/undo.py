#!/usr/bin/env python3
"""`kahuna undo` on real servers. UNDO_KEYS sets the size of the large test, whose prefix has a tenth of all keys."""

import concurrent.futures
import datetime
import json
import os
import pathlib
import sys
import tempfile
import threading
import time
import unittest
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, reserve_range, run, spawn, until
from harness.resp import Client
from operations.servers import PROGRAM

import kahuna


class Undo(unittest.TestCase):
    def start(self, size: int = 1) -> None:
        self.cluster = self.enterContext(
            Cluster(
                PROGRAM,
                size,
                protocols=["redis", "etcd"],
                flags=["--partitions", 4, "--loops", 2],
                client_flags=["--timeout=60"],
            )
        )
        self.backups = self.enterContext(tempfile.TemporaryDirectory())

    def sources(self) -> list[list[str]]:
        """Two names of the present state."""
        return [["--as-of", self.cluster.json("backup", self.backups)["version"]], ["--from", self.backups]]

    def export(self, *words: object) -> dict[str, Any]:
        entries = map(json.loads, self.cluster.run("export", *words).stdout.splitlines())
        return {entry["key"]: entry for entry in entries if "key" in entry}

    def undo(self, *words: object) -> dict[str, int]:
        """The counts above zero."""
        return {
            name: count for name, count in self.cluster.json("undo", *words).items() if count and isinstance(count, int)
        }

    def test_a_time_of_day_has_no_write_that_began_after_it(self) -> None:
        self.start()
        self.cluster.run("put", "a/0", "right")
        self.cluster.run("backup", self.backups, "--keep-history=1h")
        with kahuna.Client(self.cluster.endpoints(), timeout=60) as db:
            db.put("a/1", "right")
            time.sleep(0.25)
            moment = datetime.datetime.now(datetime.timezone.utc).isoformat(timespec="milliseconds")
            db.put("a/0", "wrong")
        self.cluster.run("backup", self.backups)
        self.assertEqual(self.export("a/", "--as-of", moment)["a/0"]["value"], "right")
        for source in [], ["--from", self.backups]:
            self.assertEqual(self.undo("a/0", "--as-of", moment, *source), {"changed": 1, "writes": 1})
            self.assertEqual(self.export("a/")["a/0"]["value"], "right")
            self.cluster.run("put", "a/0", "wrong")

    def test_a_prefix_comes_back_and_a_watcher_follows(self) -> None:
        self.start()
        for key in "a/gone", "a/b/changed", "a/same", "other":
            self.cluster.run("put", key, "old")
        before = self.export("a/")
        for source in self.sources():
            self.cluster.run("delete", "a/gone")
            for key in "a/b/changed", "a/new\n", "other":
                self.cluster.run("put", key, "new")
            plan = self.cluster.run("undo", "a/", *source, "--dry-run", "--delete-new").stdout.splitlines()
            self.assertCountEqual(plan[:3], ['create "a/gone"', 'replace "a/b/changed"', r'delete "a/new\n"'])
            with kahuna.Client(self.cluster.endpoints(), timeout=60) as db, db.watch("a/", prefix=True) as watch:
                self.assertEqual(
                    self.undo("a/", *source), {"missing": 1, "changed": 1, "new": 1, "equal": 1, "writes": 2}
                )
                self.assertCountEqual([watch.poll(60).key for _ in range(2)], ["a/gone", "a/b/changed"])
            self.assertEqual(self.undo("a/", *source, "--delete-new"), {"new": 1, "equal": 3, "writes": 1})
            self.assertEqual(self.export("a/"), before)
            self.assertEqual(self.cluster.run("get", "other").stdout, "new\n")

    def test_a_key_comes_back_with_its_lease_or_not_at_all(self) -> None:
        self.start()
        leases = [self.cluster.run("lease", "grant", "1h").stdout.strip() for _ in range(2)]
        for number, lease in enumerate(leases):
            self.cluster.run("put", f"l/{number}", "v", "--lease", lease)
        sources = self.sources()
        self.cluster.run("lease", "revoke", leases[0])
        for source in sources:
            self.cluster.run("delete", "l/", "--prefix")
            self.assertEqual(self.undo("l/", *source), {"missing": 1, "expired": 1, "writes": 1})
        self.cluster.run("lease", "revoke", leases[1])
        until("the key ends with its lease", lambda: not self.export("l/"))

    def test_a_flushed_redis_database_comes_back(self) -> None:
        self.start()
        redis = self.enterContext(Client(self.cluster.ports("redis")[0]))
        for database in 0, 3:
            redis("SELECT", database)
            redis("SET", b"bytes\0\xff", "v")
            redis("SADD", "small", "a", "b")
            for start in range(0, 6000, 500):
                redis("HSET", "hash", *(each for i in range(start, start + 500) for each in (i, f"{i:0100}")))
                redis("ZADD", "zset", *(each for i in range(start, start + 500) for each in (i, f"m{i}")))
            before = self.cluster.run("export").stdout
            for source in self.sources():
                redis("FLUSHDB")
                self.assertEqual(self.undo("--db", database, *source), {"missing": 4, "writes": 4})
                redis("HSET", "hash", 77, "x" * 100)
                self.assertEqual(self.undo("--db", database, *source), {"changed": 1, "equal": 3, "writes": 1})
                self.assertEqual(self.cluster.run("export").stdout, before)

    def test_a_keyspace_comes_back_after_its_compaction_and_its_deletion(self) -> None:
        self.start()

        def etcdctl(*words: object) -> str:
            return str(
                run(
                    "etcdctl",
                    "--endpoints",
                    self.cluster.endpoints("etcd"),
                    "--command-timeout=60s",
                    "--dial-timeout=60s",
                    *words,
                ).stdout
            )

        def revision() -> int:
            return int(json.loads(etcdctl("get", "x", "-w", "json"))["header"]["revision"])

        lines = "".join(json.dumps({"key": f"/k/{i}", "value": "v" * i}) + "\n" for i in range(300))
        for name in "default", "pg":
            self.cluster.run(
                "import", "-", "--keyspace", name, input=lines + '{"key":"/k/leased","value":"v","ttl_ms":3600000}'
            )
        self.cluster.run("keyspace", "alter", "pg", "--port", port := reserve_range(1)[0])
        etcdctl("put", "/k/7", "second")
        before = {name: self.export("--keyspace", name) for name in ("default", "pg")}
        for source in self.sources():
            etcdctl("del", "--prefix", "/k/")
            etcdctl("put", "/k/7", "wrong")
            etcdctl("put", "/k/new", "v")
            etcdctl("compact", revision())
            self.assertEqual(
                self.undo("/k/", "--keyspace", "default", "--delete-new", *source),
                {"missing": 300, "changed": 1, "new": 1, "writes": 302},
            )
            self.cluster.run("keyspace", "delete", "pg")
            self.assertEqual(
                self.undo("--keyspace", "pg", *source), {"missing": 301, "writes": 301, "creates_keyspace": True}
            )
            self.assertEqual(self.undo("--keyspace", "pg", *source), {"equal": 301})
            self.assertEqual({name: self.export("--keyspace", name) for name in before}, before)
            self.assertIn(str(port), self.cluster.run("keyspace", "list").stdout)
        self.cluster.run("keyspace", "delete", "pg")
        self.cluster.run("keyspace", "create", "other", "--port", port)
        self.assertIn(
            f"{port} belongs to the keyspace 'other'", self.cluster.run("undo", "--keyspace", "pg", *source).stderr
        )

    def test_bad_input_is_refused_with_its_cause(self) -> None:
        self.start()
        self.cluster.run("put", "a/k", "v")
        self.sources()
        self.cluster.run("delete", "a/k")
        file = next(pathlib.Path(self.backups).iterdir())
        damaged = bytearray(file.read_bytes())
        damaged[-150] ^= 1
        file.write_bytes(damaged)
        for words, cause in [
            (["a/"], "--as-of"),
            (["--as-of=1s"], "name a prefix"),
            (["", "--as-of=1s"], "empty"),
            (["a/", "--as-of=0s", "--delete-new"], "delete them all"),
            (["a/", "--as-of=2200-01-01"], "future"),
            (["--db=16", "--as-of=1s"], "--db"),
            (["--keyspace=none", "--as-of=0s"], "did not exist"),
            (["a/", "--from", self.backups], file.name),
        ]:
            done = self.cluster.run("undo", *words, check=False)
            self.assertNotEqual(done.returncode, 0, words)
            self.assertIn(cause, done.stderr)
        self.assertEqual(self.export("a/"), {})

    def write_others(self, ends: threading.Event) -> None:
        with kahuna.Client(self.cluster.endpoints(), timeout=60) as db:
            count = 0
            while not ends.wait(0.005):
                count += 1
                self.assertEqual(db.add("rest/count", 1), count)

    def test_a_large_prefix_comes_back_while_a_node_and_the_command_are_killed(self) -> None:
        self.start(3)
        count = int(os.environ.get("UNDO_KEYS", "3000"))
        entries = (
            {"key": f"{'lost' if i < count else 'rest'}/{i % 97}/{i}", "value": f"{i:0100}"}
            | ({"ttl_ms": i * 3600_000} if i < count and i % 2 else {})
            for i in range(10 * count)
        )
        lines = "".join(json.dumps(each) + "\n" for each in entries)
        self.cluster.run("import", "-", input=lines, timeout_s=None)
        began, before = time.monotonic(), self.export("lost/")
        pool, ends = self.enterContext(concurrent.futures.ThreadPoolExecutor()), threading.Event()
        self.addCleanup(ends.set)
        writer = pool.submit(self.write_others, ends)
        for source, node in zip(self.sources(), self.cluster.nodes, strict=False):
            self.cluster.run("delete", "lost/", "--prefix")
            with kahuna.Client(self.cluster.endpoints(), timeout=60) as db, db.watch("lost/", prefix=True) as watch:
                started, first = time.monotonic(), spawn(self.cluster.command("undo", "lost/", *source))
                self.assertTrue(watch.poll(120))
            first.kill()
            first.wait()
            self.cluster.run(
                "delete", "lost/1", "--prefix", check=False
            )  # a small undo may have ended before the signal
            second = pool.submit(self.undo, "lost/", *source)
            time.sleep(0.1)
            node.kill()
            print(source[0], second.result(), f"in {time.monotonic() - started:.1f} s")
            after = self.export("lost/")
            passed_ms = (time.monotonic() - began) * 1000
            self.assertEqual(len(after), count)
            for key, entry in before.items():
                self.assertEqual(after[key]["value"], entry["value"])
                self.assertAlmostEqual(after[key].get("ttl_ms", 0), entry.get("ttl_ms", 0), delta=passed_ms + 10_000)
            self.cluster.start()
        ends.set()
        writer.result()


if __name__ == "__main__":
    unittest.main()
