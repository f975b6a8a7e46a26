#!/usr/bin/env python3
"""Large but ordinary requests under a small memory budget: they are slowed, paged, or refused with the cause.

large.py KAHUNA
"""

import base64
import contextlib
import json
import pathlib
import sys
import time
import unittest
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from clients import BATCH, MIB, Http2, SingleNode, b64, batch_get, connect, grpc_get, read_exactly
from harness import until
from harness.http2 import field, message
from harness.resp import Client, ErrorReply, Refused, encode

KEYS, VALUE = 140, bytes(1_000_000)
SET, ABORTED, INVALID_INPUT = 0, 102, 100


class Large(unittest.TestCase):
    node: SingleNode

    @classmethod
    def setUpClass(cls) -> None:
        cls.node = cls.enterClassContext(SingleNode(sys.argv[1], "--request-memory-mib", "128", has_users=True))
        for i in range(KEYS):
            assert cls.node.ask("PUT", f"/v1/keys/big/{i:03}", VALUE)[0] == 200

    def setUp(self) -> None:
        until("earlier clients have left the budget", lambda: self.node.metric("kahuna_request_memory_bytes") < MIB)

    def http2(self, port: int) -> Http2:
        return Http2(self.enterContext(connect(port)), self.node.token)

    def test_large_reads_on_one_stream_are_all_answered(self) -> None:
        http2 = self.http2(self.node.http)
        http2.send(http2.open(BATCH), b"".join(message(batch_get(i + 1, b"big/000")) for i in range(400)))
        http2.read_all()
        self.assertEqual(http2.received[1] // len(VALUE), 400)

    def test_large_reads_on_many_streams_are_all_answered(self) -> None:
        http2 = self.http2(self.node.http)
        for _ in range(200):
            http2.send(http2.open("/KeyValuer/TryGetKeyValue"), message(grpc_get(b"big/000")))
        http2.read_all()
        self.assertGreater(min(http2.received.values()), len(VALUE))

    def test_large_writes_on_many_streams_are_all_stored(self) -> None:
        http2 = self.http2(self.node.etcd)
        for i in range(60):
            http2.send(http2.open("/etcdserverpb.KV/Put"), message(field(1, b"w/%d" % i) + field(2, VALUE)))
        http2.read_all()
        keys = {"key": b64(b"w/"), "range_end": b64(b"w0")}
        counted = self.node.ask("POST", "/v3/kv/range", keys | {"count_only": True}, self.node.etcd)[1]
        self.assertEqual(json.loads(counted)["count"], "60")
        self.check_long_ranges(keys)

    def post(self, path: str, body: object, port: int = 0) -> Any:
        return json.loads(self.node.ask("POST", path, body, port)[1])

    def check_long_ranges(self, keys: dict[str, str]) -> None:
        names = [b64(name) for name in sorted(b"w/%d" % i for i in range(60))]
        http2 = self.http2(self.node.etcd)
        for method in "Range", "RangeStream":
            http2.send(http2.open("/etcdserverpb.KV/" + method), message(field(1, b"w/") + field(2, b"w0")))
        http2.read_all()
        self.assertEqual([size // len(VALUE) for size in http2.received.values()], [60, 60])
        cases: list[tuple[dict[str, Any], list[str]]] = [
            ({"limit": 12, "serializable": True}, names[:12]),
            ({"limit": 12, "sort_order": "DESCEND"}, names[:-13:-1]),
            ({"limit": 3, "sort_target": "VALUE", "keys_only": True}, names[:3]),
        ]
        for options, expected in cases:
            found = self.post("/v3/kv/range", keys | options, self.node.etcd)
            self.assertEqual(
                ([each["key"] for each in found["kvs"]], found["count"], found["more"]), (expected, "60", True)
            )
        deleted = self.post("/v3/kv/deleterange", keys | {"prev_kv": True}, self.node.etcd)
        self.assertEqual(([each["key"] for each in deleted["prev_kvs"]], deleted["deleted"]), (names, "60"))
        self.assertTrue({each["value"] for each in deleted["prev_kvs"]} == {b64(VALUE)})

    def test_a_large_session_reads_its_pages_and_commits(self) -> None:
        self.post(
            "/v1/kv/try-execute-tx-script",
            {"script": b64(b"for i in 1000..5999 do set ('page/' + to_string(i)) 1 end")},
        )
        within = {
            "transactionId": self.post("/v1/kv/start-tx-session", {"coordinatorKey": "c", "timeout": 60_000})[
                "transactionId"
            ]
        }
        self.post(
            "/v1/kv/try-delete-many",
            {"items": [{"key": f"page/{i}", "durability": 1} | within for i in range(1001, 5990)]},
        )
        for i in range(3):
            self.post("/v1/kv/try-set", {"key": f"page/7{i}", "value": b64(VALUE)} | within)
        page = self.post("/v1/kv/get-by-range", {"prefix": "page", "limit": 3} | within)
        self.assertEqual([each["key"] for each in page["items"]], ["page/1000", "page/5990", "page/5991"])
        self.post("/v1/kv/commit-tx-session", within | {"coordinatorKey": "c"})
        self.assertEqual(len(json.loads(self.node.ask("GET", "/v1/keys?prefix=page/")[1])["keys"]), 14)

    def test_a_redis_pipeline_of_large_reads_is_answered(self) -> None:
        connection = self.enterContext(connect(self.node.redis))
        connection.sendall(encode(b"AUTH", self.node.token.encode()) + encode(b"GET", b"big/000") * 400)
        self.assertEqual(read_exactly(connection, 5), b"+OK\r\n")
        reply = b"$1000000\r\n" + VALUE + b"\r\n"
        for _ in range(400):
            self.assertEqual(read_exactly(connection, len(reply))[:100], reply[:100])

    def test_a_redis_transaction_beyond_the_budget_names_the_setting(self) -> None:
        redis = self.enterContext(Client(self.node.redis))
        redis("AUTH", self.node.token)
        for values in 6, 12:
            redis("MULTI")
            for i in range(values):
                redis("SET", f"multi/{i}", bytes(5 * MIB))
            self.assertRaisesRegex(ErrorReply, "ERR .* --request-memory-mib", redis, "EXEC")
            self.assertEqual(redis("EXISTS", "multi/0"), 0)

    def test_a_redis_command_beyond_the_budget_is_not_retryable(self) -> None:
        redis = self.enterContext(Client(self.node.redis))
        redis("AUTH", self.node.token)
        for count in 45, 70:
            words = [word for i in range(count) for word in (f"many/{i}", VALUE)]
            self.assertRaisesRegex(ErrorReply, "^ERR .* --request-memory-mib", redis, "MSET", *words)

    def test_a_json_transaction_beyond_the_budget_is_not_retryable(self) -> None:
        for count in 36, 60:  # the commit finds no room; the translation finds none
            steps = [{"put": {"key": f"many/{i}", "value": "A" * MIB}} for i in range(count)]
            status, answer = self.node.ask("POST", "/kahuna.v1.Transactions/Run", {"then": steps})
            self.assertIn(status, range(400, 500), answer)
            self.assertIn(b"--request-memory-mib", answer)

    def test_redis_readers_of_one_key_do_not_share_a_limit(self) -> None:
        readers = [self.enterContext(Client(self.node.redis)) for _ in range(60)]
        for reader in readers:
            reader("AUTH", self.node.token)
        readers[0]("HSET", "hash", "field", VALUE)
        for reader in readers:
            reader.send("HGETALL", "hash")
        for reader in readers:
            with contextlib.suppress(Refused):  # the unread replies of the others may fill the budget
                self.assertEqual(reader.reply(), [b"field", VALUE])

    def test_a_listing_may_be_larger_than_the_budget(self) -> None:
        for query, count in (("", KEYS), ("&limit=33", 33)):
            status, body = self.node.ask("GET", "/v1/keys?prefix=big/" + query)
            self.assertEqual(status, 200)
            keys = json.loads(body)["keys"]
            self.assertEqual([each["key"] for each in keys], [f"big/{i:03}" for i in range(count)])
            self.assertTrue(all(base64.b64decode(each["value"]) == VALUE for each in keys))

    def test_too_much_for_one_answer_is_refused_with_advice(self) -> None:
        for path, body in (
            ("try-get-many", {"items": [{"key": "big/000"}] * 1500}),
            ("get-by-bucket", {"prefixKey": "big"}),
            ("scan-all-by-prefix", {"prefixKey": "big"}),
            ("get-by-range", {"prefix": "big"}),
        ):
            status, answer = self.node.ask("POST", "/v1/kv/" + path, body)
            self.assertEqual(status, 413, path)
            self.assertIn(b"read fewer at a time", answer)
        status, answer = self.node.ask("POST", "/v1/kv/try-exists-many", {"items": [{"key": "big/000"}] * 200})
        self.assertEqual({each["type"] for each in json.loads(answer)["items"]}, {10})

    def test_a_request_that_can_never_fit_is_not_retryable(self) -> None:
        for count in (70_000, 300_000, 700_000):
            status, answer = self.node.ask("POST", "/v1/kv/try-get-many", {"items": [{"key": "none/0000"}] * count})
            self.assertEqual(status, 413, count)
            self.assertIn(b"--request-memory-mib", answer)

    def test_clients_that_do_not_read_make_room_for_one_that_does(self) -> None:
        for _ in range(40):
            connection = self.enterContext(connect(self.node.redis))
            connection.sendall(encode(b"AUTH", self.node.token.encode()) + encode(b"GET", b"big/000") * 200)
            time.sleep(0.05)
        answer = until("there is room", lambda: (got := self.node.ask("GET", "/v1/keys/big/001"))[0] != 503 and got)
        self.assertEqual(answer, (200, VALUE))

    def test_a_session_refuses_writes_beyond_the_commit_limit(self) -> None:
        for sizes in ([2 * MIB], [MIB - 100, 2 * MIB]):
            begun = self.node.ask("POST", "/v1/kv/start-tx-session", {"coordinatorKey": "c", "timeout": 60_000})[1]
            within = {"transactionId": json.loads(begun)["transactionId"]}
            types = [
                json.loads(
                    self.node.ask("POST", "/v1/kv/try-set", {"key": f"s/{i}", "value": b64(bytes(size))} | within)[1]
                )["type"]
                for i, size in enumerate(sizes)
            ]
            self.assertEqual(types, [SET] * (len(sizes) - 1) + [INVALID_INPUT])
            ended = self.node.ask("POST", "/v1/kv/commit-tx-session", within | {"coordinatorKey": "c"})[1]
            self.assertEqual(json.loads(ended)["type"], ABORTED)
            self.assertEqual(self.node.ask("GET", "/v1/keys/s/0")[0], 404)

    def test_the_first_request_with_a_password_may_be_large(self) -> None:
        self.node.run("put", "first", "x" * 100_000)
        for password, status in ((b"root-password", b"200"), (b"wrong", b"401")):
            connection = self.enterContext(connect(self.node.http))
            connection.sendall(
                b"PUT /v1/keys/first HTTP/1.1\r\nhost: 127.0.0.1\r\ncontent-length: 1000000\r\n"
                b"authorization: Basic " + base64.b64encode(b"root:" + password) + b"\r\n\r\n" + VALUE
            )
            self.assertEqual(read_exactly(connection, 12)[9:], status)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[2:])
