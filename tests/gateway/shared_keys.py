#!/usr/bin/env python3
"""shared_keys.py KAHUNA: one key through several protocols, when it has expired, has a lease, or is a value of Redis."""

import base64
import http.client
import json
import pathlib
import subprocess
import sys
import tempfile
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, until
from harness.resp import Client, ErrorReply

import kahuna

PROGRAM = sys.argv.pop(1)
MARK = b"\xff\0kahuna"


class Node(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(Cluster(PROGRAM, 1, protocols=["redis", "http"], flags=["--partitions", 4]))
        cls.redis = cls.enterClassContext(Client(cls.cluster.ports("redis")[0]))
        cls.db = cls.enterClassContext(kahuna.Client(cls.cluster.endpoints().split(","), timeout=60))

    def http(self, method: str, path: str, body: bytes = b"", **headers: str) -> tuple[int, bytes, str]:
        line = http.client.HTTPConnection("127.0.0.1", self.cluster.ports("http")[0], timeout=60)
        self.addCleanup(line.close)
        line.request(method, path, body, {name.replace("_", "-"): value for name, value in headers.items()})
        response = line.getresponse()
        return response.status, response.read(), response.getheader("etag", "")

    def post(self, path: str, **fields: object) -> dict:
        return json.loads(self.http("POST", path, json.dumps(fields).encode(), content_type="application/json")[1])

    def cli(self, *words: str, text: str = "") -> subprocess.CompletedProcess[bytes]:
        command = [PROGRAM, *words, "--endpoints", self.cluster.endpoints()]
        return subprocess.run(command, input=text.encode(), capture_output=True, check=False)

    def session(self, name: str) -> dict:
        begun = self.post("/v1/kv/start-tx-session", coordinatorKey=name, timeout=60_000)
        return {"transactionId": begun["transactionId"], "coordinatorKey": name, "durability": 1}

    def test_no_revision_matches_an_expired_key(self) -> None:
        etag = self.http("PUT", "/v1/keys/gone/k?ttl=1ms", b"old")[2]
        self.cli("put", "gone/k", "old", "--ttl", "1ms", "--ephemeral")
        until("both expire", lambda: not self.db.get("gone/k") and self.cli("get", "gone/k", "--ephemeral").returncode)
        self.assertRaises(kahuna.ConditionFailed, self.db.put, "gone/k", "new", if_revision=0)
        self.assertRaises(kahuna.ConditionFailed, self.db.put, "gone/k", "new", if_value="")
        self.assertEqual(self.post("/kahuna.v1.Keys/Put", key="gone/k", ifValue="")["code"], "failed_precondition")
        self.assertEqual(self.cli("put", "gone/k", "new", "--if-value", "").returncode, 1)
        for tag in etag, '"0"', '"0", "1"':
            self.assertEqual(self.http("PUT", "/v1/keys/gone/k", b"new", if_match=tag)[::2], (412, ""))
        self.assertEqual(self.post("/kahuna.v1.Keys/Put", key="gone/k", ifRevision=0)["code"], "failed_precondition")
        for command in "set", "eset":
            swap = f"{command} `gone/k` 'new' cmprev 0"
            for script in swap, f"{swap}\n{command} `gone/j` 1", f"sleep 1\n{swap}\n{command} `other/j` 1":
                said = self.cli("run", "-", text=script).stderr
                self.assertEqual(b"not written" in said, script == swap, (script, said))
        compared = {"key": "gone/k", "value": "", "flags": 32, "compareRevision": 0, "durability": 1}
        session = self.session("gone")
        for within in {}, session | {"operationIdLow": 1}:
            self.assertEqual(self.post("/v1/kv/try-set", **compared | within)["type"], 1)
        self.post("/v1/kv/commit-tx-session", **session)
        self.assertEqual((self.db.get("gone/k"), self.cli("get", "gone/k", "--ephemeral").returncode), (None, 1))
        self.assertEqual(self.db.put("gone/k", "new", if_absent=True), 1)

    def test_an_etag_names_the_value_beside_the_revision(self) -> None:
        own, other = (self.http("PUT", f"/v1/keys/tag/{name}", name.encode())[2] for name in "ab")
        self.assertEqual(self.http("GET", "/v1/keys/tag/a"), (200, b"a", own))
        statuses = [self.http("GET", "/v1/keys/tag/a", if_none_match=tag)[0] for tag in (own, other, '"0"')]
        self.assertEqual(statuses, [304, 200, 304])
        for method in "PUT", "DELETE":
            for stale in other, '"0-deleted"', '"1"':
                self.assertEqual(self.http(method, "/v1/keys/tag/a", if_match=stale)[::2], (412, own))
        written = self.http("PUT", "/v1/keys/tag/a", b"c", if_match=own)[2]
        deleted = self.http("DELETE", "/v1/keys/tag/a", if_match=written)[2]
        self.assertEqual(self.http("PUT", "/v1/keys/tag/a", if_match=written)[::2], (412, deleted))
        self.assertEqual(self.http("PUT", "/v1/keys/tag/a", if_match=deleted)[0], 200)

    def test_no_read_shows_the_stored_form_of_redis(self) -> None:
        before = self.db.now()
        self.redis("SET", "text/k", "x" * 2_000_000)
        self.redis("HSET", "small/k", "a", 1)
        self.redis("RPUSH", "large/k", *["y" * 100] * 100)
        for bucket in "text", "small", "large":
            with self.subTest(bucket):
                self.check_refusals(bucket, f"{bucket}/k")
                with self.db.watch(f"{bucket}/k", after=before) as watch:
                    for change in next(watch), next(iter(self.db.history(f"{bucket}/k"))):
                        self.assertEqual((change.value, change.value_omitted), (b"", True))
                self.assertEqual(self.cli("run", "-", text=f"exists `{bucket}/k`\ndelete `{bucket}/k`").returncode, 0)
                self.assertEqual(self.redis("EXISTS", f"{bucket}/k"), 0)

    def check_refusals(self, bucket: str, key: str) -> None:
        for read in (
            lambda: self.db.get(key),
            lambda: self.db.get_many([key, "other"]),
            lambda: list(self.db.scan(bucket)),
            lambda: self.db.transaction(lambda txn: txn.put("copy", txn.get(key).value)),
            lambda: self.db.transaction(lambda txn: txn.scan(bucket)),
        ):
            with self.assertRaises(kahuna.InvalidRequest) as failure:
                read()
            self.assertEqual(failure.exception.reason, "wrong-type")
        for words, text in (
            (["get", key], ""),
            (["scan", bucket], ""),
            (["txn"], f"\nput {bucket}/copy 1\nget {key}\n"),
            (["txn"], f"\nput copy 1\nput a/copy 1\nput b/copy 1\nget {key}\n"),
            (["run", "-"], f"get `{key}`"),
            (["run", "-"], f"let v = get `{key}` set copy v"),
            (["run", "-"], f"get by bucket `{bucket}`"),
        ):
            done = self.cli(*words, text=text)
            self.assertIn(b"read it with a Redis client", done.stderr, (words, text))
        self.assertEqual(self.db.get_many(["copy", f"{bucket}/copy"]), [None, None])
        for path in f"/v1/keys/{key}", f"/v1/keys?prefix={key}":
            status, body, _ = self.http("GET", path)
            self.assertEqual((status, json.loads(body)["reason"]), (409, "wrong-type"))
        for method, fields in ("Get", {"key": key}), ("List", {"prefix": key}):
            self.assertEqual(self.post(f"/kahuna.v1.Keys/{method}", **fields)["code"], "failed_precondition")
        stored = self.post("/kahuna.v1.Keys/Get", key=key, storedForm=True)["entry"]["value"]
        self.assertTrue(base64.b64decode(stored).startswith(MARK))
        for within in {"durability": 1}, self.session(bucket):
            for number, (route, kind) in enumerate([("try-get", 100), ("try-exists", 10)], 1):
                reply = self.post(f"/v1/kv/{route}", key=key, revision=-1, operationIdLow=number, **within)
                self.assertEqual(reply["type"], kind)
        self.post("/v1/kv/rollback-tx-session", **within)

    def test_a_retry_gets_its_result_although_a_key_has_become_a_list(self) -> None:
        for name, buckets in ("near", ["retried"]), ("far", [f"retried{each}" for each in range(8)]):
            key = f"{buckets[0]}/{name}"
            steps = [{"get": key}, *({"put": {"key": f"{each}/copy", "value": "MQ=="}} for each in buckets)]
            script = f"let v = get `{key}` " + " ".join(f"set `{each}/ran` 1" for each in buckets)
            request_id = f"{self.post('/kahuna.v1.Cluster/Status').get('watermark', 0)}:{name}"
            calls = {"Transactions/Run": {"then": steps}, "Scripts/Run": {"script": script}}
            results = []
            for _ in range(2):
                replies = [self.post(f"/kahuna.v1.{rpc}", requestId=request_id, **each) for rpc, each in calls.items()]
                self.assertTrue(all(reply.get("succeeded") for reply in replies), replies)
                results.append([reply | {"watermark": None} for reply in replies])
                self.redis("RPUSH", key, "x")
            self.assertEqual(results[0], results[1])

    def test_a_leased_key_never_becomes_permanent(self) -> None:
        with self.db.lease(600) as lease:
            for name in "put", "txn", "redis", "multi", "renamed", "exported":
                self.db.put(f"leased/{name}", "old", lease=lease)
            self.cli("put", "leased/put", "new", "--keep-ttl")
            self.db.transaction(lambda txn: txn.put("leased/txn", "new", keep_ttl=True))
            self.redis("SET", "leased/redis", "new", "KEEPTTL")
            for command in ["MULTI"], ["MSETEX", 1, "leased/multi", "new", "KEEPTTL"], ["EXEC"]:
                self.redis(*command)
            for command in ["RENAME", "leased/new"], ["COPY", "leased/new"], ["MOVE", 1]:
                with self.assertRaisesRegex(ErrorReply, "belongs to a lease"):
                    self.redis(command[0], "leased/renamed", command[1])
            self.assertEqual({each.lease for each in self.db.scan("leased")}, {lease.id})
            with tempfile.NamedTemporaryFile(suffix=".jsonl", buffering=0) as file:
                file.write(self.cli("export", "leased/exported").stdout)
                self.cluster.run("import", file.name)
        until("the lease's keys end", lambda: list(self.db.keys("leased/")) == ["leased/exported"])
        self.assertTrue(0 < self.db.get("leased/exported").ttl <= 600)


if __name__ == "__main__":
    unittest.main()
