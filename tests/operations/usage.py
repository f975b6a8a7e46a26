#!/usr/bin/env python3
"""An operator finds out who uses what, and sets quotas.

    usage.py KAHUNA [--keys N]

With --keys, it only measures how soon `top` names one hot key among N, and how long `du` takes.
"""

import base64
import json
import pathlib
import re
import subprocess
import sys
import time
import unittest
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Process, until
from harness.resp import Client, ErrorReply, encode
from operations.servers import PROGRAM, WithNodes, fetch

GOAL_KEYS = int(sys.argv[2]) if sys.argv[1:2] == ["--keys"] else 0
KILOBYTE = "x" * 1000


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class WithClients(WithNodes):
    def running(self, *words: str) -> Process:
        return Process(PROGRAM, *words, "--endpoints", self.founders[0].address())

    def load(self, prefix: str, keys: int, *flags: str) -> Process:
        return self.running(
            "bench",
            "--prefix",
            prefix,
            "--keys",
            str(keys),
            "--duration",
            "5m",
            "--connections",
            "2",
            "--timeout=60",
            *flags,
        )

    def first(self, table: str, *words: str) -> Any:
        return (self.json("top", *words)[table] or [{"name": ""}])[0]

    def sizes(self, *words: str) -> dict[str, tuple[int, int]]:
        rows = self.json("du", *words)["rows"]
        return {
            row.get("name", "") if row["kind"] == "prefix" else f"({row['kind']}){row.get('name', '')}": (
                row["keys"],
                row["bytes"],
            )
            for row in rows
        }

    def redis(self, database: int = 0, node: int = 0) -> Client:
        client = self.enterContext(Client(self.founders[node].ports["redis"]))
        client("SELECT", database)
        return client


class Reports(WithClients):
    def test_top_names_the_hot_key_its_prefix_and_waits_for_locks(self) -> None:
        self.start_cluster()
        with (
            self.load("cold/", 1000, "--workload=put", "--rate=100"),
            self.load("hot/", 1, "--workload=get", "--rate=300"),
        ):
            until("the hot key is first", lambda: self.first("keys")["name"].startswith("hot/"))
            until("its prefix is first", lambda: self.first("prefixes")["name"] == "hot/")
            until(
                "it counts reads",
                lambda: self.first("keys")["reads_per_second"] > self.first("keys")["writes_per_second"],
            )
            until("a prefix narrows it", lambda: self.first("keys", "cold/")["name"].startswith("cold/"))
            self.assertRegex(
                self.done("top", "--limit=1"), r"READS/S +WRITES/S +KEY\n.*\n\nREADS/S +WRITES/S +PREFIX\n"
            )
        redis = self.redis(3)
        until(
            "it sees Redis",
            lambda: redis("HINCRBY", "hits", "a", 1) and self.first("keys", "hits").get("database") == 3,
        )

        self.done("lock", "door", "--owner=ada", "--ttl=1h")
        with self.running("lock", "door", "--owner=bob", "--ttl=1h"):
            until("bob waits", lambda: self.first("lock_waits").get("waited_ms", 0) > 0)
            self.assertRegex(self.done("top"), r"waiting +bob +door\n")
            self.done("unlock", "door", "--owner=ada")
            until("bob has the lock", lambda: self.first("lock_waits").get("state") == "granted")
        self.founders[2].kill()
        until("it names the silent node", lambda: "did not answer: 1" in self.kahuna("top").stdout)

    def test_top_and_the_metrics_show_contention(self) -> None:
        def total(name: str) -> float:
            lines = [line for node in self.founders for line in fetch(node.ports["http"], "/metrics")[1].splitlines()]
            return sum(float(line.split()[1]) for line in lines if line.startswith(f"kahuna_{name}_total "))

        self.start_cluster()
        self.assertEqual(self.json("top")["contended_keys"], [])
        self.assertEqual(total("transaction_conflicts"), 0)
        with self.load("bank/", 2, "--workload=transfer"):
            until("an account is first", lambda: self.first("contended_keys")["name"].startswith("bank/"))
            until("it has conflicts", lambda: self.first("contended_keys").get("conflicts_per_second", 0) > 0)
            until("it has waits", lambda: self.first("contended_keys").get("waits_per_second", 0) > 0)
            until(
                "the text has the table",
                lambda: re.search(r"CONFLICTS/S +WAITS/S +CONTENDED KEY\n.* bank/", self.done("top")),
            )
            self.assertEqual(self.json("top", "other/")["contended_keys"], [])
        for name in "attempts", "conflicts", "waits", "wait_seconds":
            self.assertGreater(total(f"transaction_{name}"), 0, name)
        with self.load("scripts/", 1, "--workload=script"):
            until("scripts share commits", lambda: total("transactions_batched") > 0)

    def test_top_names_users_and_needs_rights(self) -> None:
        password = self.place / "password"
        password.write_text("a long secret")
        root, ada = ((f"--user={name}", f"--password-file={password}") for name in ("root", "ada"))
        self.start_single(f"--root-password-file={password}")
        until("root is known", lambda: self.kahuna("role", "list", *root).returncode == 0)
        self.done("role", "add", "team", *root)
        self.done("role", "grant", "team", "write", "team/", *root)
        self.done("user", "add", "ada", f"--new-password-file={password}", *root)
        self.done("user", "grant", "ada", "team", *root)
        with self.load("team/", 10, "--workload=put", "--rate=100", *ada) as load:
            load.until("ada is first", lambda: self.first("users", *root)["name"] == "ada")
        for words in (
            ("top",),
            ("du",),
            ("lease", "list"),
            ("quota", "list"),
            ("quota", "set", "1", "--db=1"),
            ("backup", "schedule", "off"),
        ):
            self.assertEqual(self.kahuna(*words, *ada).returncode, 6, words)

    def test_du_is_exact_and_leases_are_listed(self) -> None:
        self.start_cluster()
        self.done("delete", "ready")
        self.assertEqual(
            self.json("du"),
            {
                "keys": 0,
                "bytes": 0,
                "history_bytes": 1,
                "rows": [{"kind": "keys", "keys": 0, "bytes": 0, "history_bytes": 1}],
            },
        )
        # A partition needs several pages for these.
        keys = {f"a/{i % 2}/{i}": "v" * (i % 5) for i in range(20_000)} | {
            "a/1/more": "1",
            "b:1": "22",
            "b:é": "",
            "loose": "1",
            "/c/d": "4",
        }
        self.write(keys | {"a/gone": "1"})
        self.done("delete", "a/gone")
        self.done("split", "a/1/5")
        self.write({"/e/1": "one", "/e/2": "two", "/f/1": ""}, "--keyspace=team")
        self.redis(2)("MSET", "s:1", "abc", "s:2", "de", "t", "")

        def size(prefix: str) -> tuple[int, int]:
            below = [key + value for key, value in keys.items() if key.startswith(prefix)]
            return len(below), len("".join(below).encode())

        whole = self.sizes()
        self.assertEqual(whole.pop("(keyspace)team")[0], 3)
        whole.pop("(keyspace)default", None)
        self.assertEqual(
            whole,
            {"a/": size("a/"), "b:": size("b:"), "/c/": size("/c/"), "(keys)": size("loose"), "(database)2": (3, 12)},
        )
        deleted = {"(keys)": (0, 0)}  # this row has only the history of a/gone
        self.assertEqual(self.sizes("a/"), {"a/0/": size("a/0/"), "a/1/": size("a/1/")} | deleted)
        self.assertEqual(self.sizes("a/", "--limit=1"), {"a/1/": size("a/1/"), "(other_prefixes)": size("a/0/")})
        self.assertGreater(self.json("du", "a/gone")["history_bytes"], 0)
        self.assertEqual(self.sizes("a/1/7"), {"(keys)": size("a/1/7")})
        self.assertEqual(self.sizes("--db=2"), {"s:": (2, 11), "(keys)": (1, 1)})
        self.assertEqual(self.sizes("--keyspace=team"), {"/e/": (2, 14), "/f/": (1, 4)})
        self.assertRegex(self.done("du", "b:"), r"BYTES +KEYS +HISTORY +NAME\n.*\n9 B +2 +0 B +total\n")
        self.assertFalse([row for row in self.json("du", "--db=0")["rows"] if row["kind"] not in ("prefix", "keys")])
        self.refused(1, "nobody", "du", "--keyspace=nobody")

        self.assertEqual(self.json("lease", "list"), {"leases": []})
        used, idle, revoked = (self.json("lease", "grant", ttl)["lease"] for ttl in ("1h", "2h", "3h"))
        self.done("put", "leased", "1", "--lease", used)
        self.done("put", "gone", "1", "--lease", used)
        self.done("delete", "gone")
        self.done("lease", "revoke", revoked)
        leases = self.json("lease", "list")["leases"]
        self.assertEqual(
            {each["lease"]: (each["ttl_ms"], each["keys"]) for each in leases},
            {used: (3_600_000, 1), idle: (7_200_000, 0)},
        )
        self.assertTrue(all(0 < each["left_ms"] <= each["ttl_ms"] for each in leases), leases)

    def test_bad_input_is_refused_before_any_request(self) -> None:
        for line, reason in {
            "top --limit 101": "--limit",
            "top --every 1ms": "100ms or more",
            "du --db 16": "--db",
            "du --db 1 --keyspace a": "not both",
            "du --keyspace a/b": "--keyspace",
            "quota set --db 1": "set SIZE SCOPE",
            "quota set 1MB": "SCOPE is",
            "quota raise": "list",
            "quota set 0 --db 1": "not a size",
            "quota set 1XB --db 1": "not a size",
            "quota set nan --db 1": "not a size",
            "quota set 1 --prefix __kahuna:a": "__kahuna:",
            "quota set 1 --db 1 --keyspace a": "SCOPE is",
            "quota set --db 1 --retention 10ms": "1s or more",
            "quota set --db 1 --revisions 0": "1 or more",
            "quota set --keyspace a --retention 5s": "--history",
            "quota list --revisions 2": "SCOPE is",
            "du __kahuna:": "reserved",
            "lease list 1": "list",
        }.items():
            with self.subTest(line):
                self.refused(2, reason, *line.split())


class Quotas(WithClients):
    def await_all_nodes(self, key: str, status: int) -> None:
        for node in self.founders:
            until(
                f"a put at {node.name} ends with {status}",
                lambda node=node: self.kahuna("put", key, "", at=node).returncode == status,
            )

    def test_a_full_prefix_refuses_writes_until_keys_are_deleted(self) -> None:
        self.start_cluster()
        self.done("quota", "set", "3kB", "--prefix=team/")
        self.write({f"team/{i}": KILOBYTE for i in range(3)})
        self.await_all_nodes("team/new", 2)
        reason = "the quota of .* for the prefix 'team/' is used up; delete keys"
        for words in ("put", "team/new", "1"), ("add", "team/count", "1"):
            self.refused(2, reason, *words)
        self.refused(2, reason, "run", "-", feed='SET `team/new` "1"')
        self.refused(2, reason, "txn", feed="\nput other 1\nput team/new 1\n")
        self.refused(2, reason, "import", "-", feed='{"key": "team/new", "value": "1"}')
        self.assertEqual(self.kahuna("get", "other", "--timeout=60").returncode, 1)
        status, body = fetch(self.founders[1].ports["http"], "/v1/keys/team/new", "1", "PUT")
        self.assertRegex(f"{status} {body}", f"^400 .*{reason}")
        status, body = fetch(
            self.founders[1].ports["http"], "/v1/kv/try-set", {"key": "team/new", "value": "", "durability": 1}
        )
        self.assertEqual(json.loads(body)["type"], 100)
        port = self.founders[1].ports["http"]
        request_id = json.loads(fetch(port, "/kahuna.v1.Cluster/Status", {})[1])["watermark"] + ":1234567"
        self.assertRegex(fetch(port, "/kahuna.v1.Keys/Put", {"key": "team/new", "requestId": request_id})[1], reason)
        redis = self.redis(node=2)
        for command in (
            ("SET", "team/new", 1),
            ("MSET", "a", 1, "team/new", 1),
            ("APPEND", "team/0", 1),
            ("RPUSH", "team/list", 1),
        ):
            self.assertRaisesRegex(ErrorReply, reason, redis, *command)
        self.assertEqual(redis("GET", "team/0"), KILOBYTE.encode())
        self.assertEqual(self.done("get", "team/0"), KILOBYTE + "\n")
        self.done("extend", "team/0", "1h")
        self.done("put", "teams", "1")
        self.assertEqual(self.redis(1)("SET", "team/new", 1), "OK")
        self.assertIn("kahuna_quotas_full 1\n", fetch(self.founders[0].ports["http"], "/metrics")[1])

        for node in self.founders:
            node.kill()
        self.start_cluster()
        self.refused(2, reason, "put", "team/new", "1")
        self.assertRegex(self.done("quota", "list"), r"full +team/\n")
        self.done("delete", "team/0")
        self.await_all_nodes("team/new", 0)
        (quota,) = self.json("quota", "list")["quotas"]
        self.assertEqual(
            quota | {"history_bytes": 0},
            {"name": "team/", "quota_bytes": 3000, "bytes": 2020, "keys": 3, "history_bytes": 0, "full": False},
        )
        self.assertRegex(self.done("quota", "set", "1KiB", "--prefix=team/"), "full")
        self.await_all_nodes("team/new", 2)
        self.done("quota", "remove", "--prefix=team/")
        self.await_all_nodes("team/new", 0)
        self.refused(1, "has no quota", "quota", "remove", "--prefix=team/")

    def test_a_database_becomes_a_cache(self) -> None:
        self.start_cluster()
        redis = self.redis(5)
        redis("CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
        self.assertRegex(self.done("quota", "list"), "none .* allkeys-lru")
        redis("CONFIG", "SET", "maxmemory", "1mb")
        self.assertIn("1048576", str(redis("CONFIG", "GET", "maxmemory")))
        self.assertIn("noeviction", str(self.redis(4)("CONFIG", "GET", "maxmemory-policy")))
        self.assertRegex(self.done("quota", "set", "10500", "--db=5"), "allkeys-lru")
        for i in range(30):
            redis("SET", f"page:{i}", "v" * 1000)
        until("the cache has its size", lambda: redis("DBSIZE") == 10)
        until("INFO counts the evictions", lambda: "evicted_keys:20" in str(redis("INFO", "stats")))
        for setting in ("maxmemory", "-1"), ("maxmemory", "1tb"), ("maxmemory-policy", "allkeys-lfu"):
            self.assertRaisesRegex(ErrorReply, "CONFIG SET failed", redis, "CONFIG", "SET", *setting)
        self.refused(2, "allkeys-lru", "quota", "set", "1MB", "--db=5", "--evict=lru")
        self.refused(2, "--prefix or --db", "quota", "set", "1MB", "--keyspace=a", "--evict=allkeys-lru")
        redis("CONFIG", "SET", "maxmemory", "0", "maxmemory-policy", "noeviction")
        until("the quota is gone", lambda: not self.json("quota", "list")["quotas"])

    def test_a_full_database_lets_clients_remove_elements(self) -> None:
        self.start_cluster()
        redis = self.redis(5)
        for name, count in ("small", 9), ("paged", 2000):
            members = [f"{i:040}" for i in range(count)]
            pairs = [word for member in members for word in ("1", member)]
            for command, words in ("RPUSH", members), ("SADD", members), ("ZADD", pairs), ("HSET", pairs[::-1]):
                redis(command, f"{name}:{command}", *words)
        redis("MSET", "text", "1", "other", "2")
        quota = self.json("quota", "set", "100", "--db=5")["quotas"][0]
        self.assertEqual((quota["keys"], quota["bytes"]), self.sizes()["(database)5"])

        def is_refused(*words: str) -> bool:
            try:
                redis(*words)
            except ErrorReply as error:
                self.assertRegex(str(error), "quota of 100 B for database 5 is used up")
                return True
            return False

        until("the database is full", lambda: is_refused("SET", "text", "1"))
        member = f"{4:040}"
        for line in (
            "RPUSH %:RPUSH a",
            "SADD %:SADD a",
            "ZADD %:ZADD 1 a",
            "HSET %:HSET a b",
            f"HSET %:HSET {member} longer",
            "COPY %:SADD copy",
            "INCR text",
        ):
            for name in "small", "paged":
                with self.subTest(line, name=name):
                    self.assertTrue(is_refused(*line.replace("%", name).split()))
        self.assertTrue(is_refused("EVAL", "return redis.call('SET', KEYS[1], 1)", "1", "text"))
        for line in (
            "LPOP %:RPUSH",
            "BRPOP %:RPUSH 1",
            f"LREM %:RPUSH 1 {member}",
            "LTRIM %:RPUSH 1 -1",
            "SPOP %:SADD",
            "BLMOVE %:RPUSH %:taken LEFT RIGHT 1",
            "ZPOPMIN %:ZADD",
            f"ZREM %:ZADD {member}",
            f"HDEL %:HSET {member}",
            "EXPIRE %:HSET 1000",
            "HLEN %:HSET",
        ):
            for name in "small", "paged":
                with self.subTest(line, name=name):
                    self.assertTrue(redis(*line.replace("%", name).split()))
        for line in "GETEX text EX 1000", "GETDEL text", "DEL other":
            with self.subTest(line):
                self.assertTrue(redis(*line.split()))
        # A push does not pass with the pop beside it, and the pop does not fail with the push.
        redis.socket.sendall((encode("LPOP", "paged:RPUSH") + encode("RPUSH", "paged:RPUSH", "a")) * 4)
        self.assertEqual([redis.frame()[0] for _ in range(8)], ["$", "-"] * 4)
        self.assertEqual(self.redis()("SET", "text", 1), "OK")
        redis("FLUSHDB")
        until("writes return", lambda: not is_refused("SET", "text", "1"))

    def test_a_full_keyspace_refuses_puts_until_it_is_compacted(self) -> None:
        self.start_cluster()

        def etcd(path: str, **fields: object) -> tuple[int, str]:
            return fetch(self.founders[0].ports["etcd"], f"/v3/kv/{path}", fields)

        def put() -> tuple[int, str]:
            return etcd("put", key=encoded("a"), value=encoded(KILOBYTE))

        until("the keyspace serves", lambda: put()[0] == 200)
        self.done("quota", "set", "5kB", "--keyspace=default")
        until("puts are refused", lambda: "database space exceeded" in put()[1])
        self.assertRegex(self.done("quota", "list"), r"full +\(keyspace default\)")
        port = self.founders[0].ports["http"]
        until("a ready node shows it", lambda: (got := fetch(port, "/readyz"))[0] == 200 and "1 quota full" in got[1])
        self.assertEqual(self.kahuna("doctor", "cluster").stdout.count("1 quota full"), 1)
        self.done("put", "default", "1")  # the keyspace's name is no prefix
        self.refused(2, "quota", "import", "-", "--keyspace=default", feed='{"key": "b", "value": "1"}')
        self.assertIn(encoded(KILOBYTE), etcd("range", key=encoded("a"))[1])
        self.done("put", "a", "1")
        deleted = json.loads(etcd("deleterange", key=encoded("a"))[1])
        self.assertEqual(deleted["deleted"], "1")
        self.assertEqual(etcd("compaction", revision=deleted["header"]["revision"])[0], 200)
        until("puts return", lambda: put()[0] == 200)


class Goal(WithClients):
    def measure(self) -> None:
        self.start_cluster()
        fill = ["bench", "--fill=only", "--prefix=k/", f"--keys={GOAL_KEYS}", "--value-size=16", "--pipeline=16"]
        subprocess.run([PROGRAM, *fill, "--endpoints", self.founders[0].address()], check=True)
        with self.load("k/", GOAL_KEYS, "--workload=get", "--fill=never", "--rate=5000"):
            until("the load runs", lambda: self.json("top")["reads_per_second"] > 2000)
            began = time.monotonic()
            with self.load("k/hot", 1, "--workload=put", "--rate=50"):
                until("the hot key is first", lambda: self.first("keys")["name"].startswith("k/hot"))
                print(f"top named a key with 1% of the requests after {time.monotonic() - began:.2f} s")
        for words in ("du", "k/"), ("quota", "set", "1TB", "--prefix=k/"):
            began = time.monotonic()
            report = self.json(*words)
            print(f"{words[0]} took {time.monotonic() - began:.2f} s")
            self.assertEqual(report.get("quotas", [report])[0]["keys"], GOAL_KEYS + 1)


if __name__ == "__main__":
    unittest.main(argv=[sys.argv[0], "Goal.measure"] if GOAL_KEYS else None)
