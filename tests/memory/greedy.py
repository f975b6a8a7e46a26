#!/usr/bin/env python3
"""Many greedy, slow and half-finished clients on every port of a node with a small memory budget.

  greedy.py KAHUNA [SEED [BEHAVIOUR…]]

The node's memory stays within the budget and the overhead that docs/reference/limits.md states, a client with small requests is
served meanwhile, and the count returns to zero. The seed draws the behaviours and their sizes.
"""

import contextlib
import http.client
import json
import pathlib
import random
import socket
import struct
import sys
import threading
import time
from collections.abc import Callable

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from clients import BATCH, MIB, Http2, SingleNode, b64, batch_get, connect, grpc_get, read_frame
from harness import until
from harness.http2 import field, message
from harness.resp import encode

BUDGET = 64 * MIB
THREADS, ROUNDS, KEYS = 24, 8, 24
CONNECTIONS_MAX = 8  # of a thread
OVERHEAD = BUDGET + THREADS * CONNECTIONS_MAX * (256 << 10)


class Client:
    """One thread. Its connections stay open until it has too many, or all threads have ended."""

    def __init__(self, node: SingleNode, seed: str, recorded: dict[str, list[bytes]]) -> None:
        self.node, self.random, self.recorded = node, random.Random(seed), recorded
        self.connections: list[socket.socket] = []
        self.token = ""

    def connect(self, port: int) -> socket.socket:
        if len(self.connections) == CONNECTIONS_MAX:
            self.connections.pop(0).close()
        self.connections.append(connect(port, timeout=1))
        return self.connections[-1]

    def http2(self, port: int) -> Http2:
        return Http2(self.connect(port), self.token, self.random.choice([0, 0, 2**31 - 1]))

    def redis(self) -> socket.socket:
        connection = self.connect(self.node.redis)
        connection.sendall(encode(b"AUTH", self.token.encode()) if self.token else b"")
        return connection

    def post(self, path: str, body: bytes, port: int = 0, missing: int = 0) -> socket.socket:
        connection = self.connect(port or self.node.http)
        connection.sendall(self.head("POST", path, len(body) + missing) + body)
        return connection

    def head(self, method: str, path: str, length: int = 0) -> bytes:
        authorization = f"authorization: Bearer {self.token}\r\n" if self.token else ""
        return (
            f"{method} {path} HTTP/1.1\r\nhost: 127.0.0.1\r\n{authorization}content-length: {length}\r\n\r\n".encode()
        )

    def size(self, most: int) -> int:
        return most >> self.random.randrange(4)


def http1_half_body(client: Client) -> None:
    client.post("/v1/kv/try-set-many", b" " * client.size(15 * MIB), missing=1)


def http1_unread_values(client: Client) -> None:
    client.connect(client.node.http).sendall(client.head("GET", "/v1/keys/big/0") * 200)


def http1_unread_listing(client: Client) -> None:
    client.connect(client.node.http).sendall(client.head("GET", "/v1/keys?prefix=big/"))


def rest_one_value_many_times(client: Client) -> None:
    client.post("/v1/kv/try-get-many", json.dumps({"items": [{"key": "big/0"}] * client.size(100)}).encode())


def rest_bucket(client: Client) -> None:
    client.post("/v1/kv/get-by-bucket", b'{"prefixKey":"big"}')


def rest_many_short_values(client: Client) -> None:
    item = client.random.choice([b"{},", b"0,", b"[],", b'{"key":"none"},'])
    client.post("/v1/kv/try-get-many", b'{"items":[' + item * client.size(100_000) + b"{}]}")


def rest_open_session(client: Client) -> None:
    def call(path: str, body: dict[str, object]) -> dict[str, object]:
        response = http.client.HTTPResponse(client.post(path, json.dumps(body).encode()))
        response.begin()
        return dict(json.loads(response.read()))

    session = call("/v1/kv/start-tx-session", {"coordinatorKey": "c", "timeout": 1000, "lockingType": 1})
    within = {"transactionId": session.get("transactionId") or {"n": 1, "l": 1, "c": 1}}
    for i in range(KEYS):
        call("/v1/kv/try-get", {"key": f"big/{i}"} | within)
        call("/v1/kv/try-set", {"key": f"own/{i}", "value": b64(bytes(MIB)), "durability": 0} | within)


def http2_uploads_filled_later(client: Client) -> None:
    http2 = client.http2(client.node.http)
    for stream in [http2.open("/v1/kv/try-set-many", "application/json") for _ in range(20)]:
        http2.send(stream, b" " * client.size(4 * MIB), ends=False)


def http2_many_streams(client: Client) -> None:
    http2 = client.http2(client.node.http)
    for _ in range(client.size(1000)):
        http2.send(http2.open("/KeyValuer/TryGetKeyValue"), message(grpc_get(b"big/0")))


def grpc_frame_of_many(client: Client) -> None:
    http2 = client.http2(client.node.http)
    items = field(1, field(1, 5)) * client.size(500_000)
    http2.send(http2.open(BATCH), message(field(1, 15) + field(17, items)), ends=False)


def grpc_batch_of_large_reads(client: Client) -> None:
    http2 = client.http2(client.node.http)
    http2.send(http2.open(BATCH), b"".join(message(batch_get(i + 1, b"big/0")) for i in range(client.size(400))))


def grpc_many_short_items(client: Client) -> None:
    http2 = client.http2(client.node.http)
    http2.send(http2.open("/KeyValuer/TryGetManyValues"), message(field(4, b"") * client.size(100_000)))


def grpc_unread_echoes(client: Client) -> None:
    http2 = client.http2(client.node.http)
    for _ in range(16):
        http2.send(
            http2.open("/grpc.reflection.v1.ServerReflection/ServerReflectionInfo"),
            message(field(1, bytes(client.size(MIB))) + field(7, b"*")),
        )


def etcd_large_ranges(client: Client) -> None:
    http2 = client.http2(client.node.etcd)
    for _ in range(client.size(32)):
        http2.send(http2.open("/etcdserverpb.KV/Range"), message(field(1, b"big/") + field(2, b"big0")))


def etcd_half_messages(client: Client) -> None:
    http2 = client.http2(client.node.etcd)
    for _ in range(32):
        http2.send(http2.open("/etcdserverpb.KV/Put"), message(field(2, bytes(MIB)))[:-1], ends=False)


def etcd_unread_history(client: Client) -> None:
    http2 = client.http2(client.node.etcd)
    create = field(1, field(1, b"big/") + field(2, b"big0") + field(3, 1))
    for _ in range(client.size(32)):
        http2.send(http2.open("/etcdserverpb.Watch/Watch"), message(create), ends=False)


def etcd_json_range(client: Client) -> None:
    client.post("/v3/kv/range", json.dumps({"key": b64(b"big/"), "range_end": b64(b"big0")}).encode(), client.node.etcd)


def redis_half_command(client: Client) -> None:
    words = client.random.choice([[bytes(MIB)] * 3, [b""] * 90_000])
    client.redis().sendall(encode(b"MGET", *words)[:-3])


def redis_unread_values(client: Client) -> None:
    client.redis().sendall(encode(b"GET", b"big/0") * client.size(1000))


def redis_many_keys(client: Client) -> None:
    large = [b"big/%d" % i for i in range(KEYS)]
    keys = client.random.choice([large, large[:1] * 1000, [b"none/%d" % i for i in range(10_000)]])
    client.redis().sendall(encode(b"MGET", *keys) * 4)


def redis_small_commands_with_large_results(client: Client) -> None:
    commands = client.random.choice(
        [
            [encode(b"HMGET", b"hash", *[b"field"] * 1000)],
            [encode(b"MULTI"), encode(b"GET", b"big/0") * 1000, encode(b"EXEC")],
            [encode(b"MULTI"), *(encode(b"APPEND", b"big/%d" % (i % KEYS), b"x") for i in range(100)), encode(b"EXEC")],
        ]
    )
    client.redis().sendall(b"".join(commands))


def api_large_reads(client: Client) -> None:
    method, request = client.random.choice(
        [
            ("Keys/List", {"prefix": "big/"}),
            ("Keys/Get", {"key": "big/0"}),
            ("Transactions/Read", {"keys": ["big/0"] * 1000}),
            ("Transactions/Run", {"then": [{"get": "none"}] * client.size(100_000)}),
        ]
    )
    body = json.dumps(request).encode()
    head = client.head("POST", f"/kahuna.v1.{method}", len(body)).replace(
        b"host:", b"content-type: application/json\r\nhost:"
    )
    client.connect(client.node.http).sendall((head + body) * (20 if len(body) < 100 else 1))


def script_with_large_values(client: Client) -> None:
    script = "".join(f'LET v{i} = GET "big/{i}"\n' for i in range(KEYS)) + "SLEEP 500\nRETURN v0"
    client.post("/v1/kv/try-execute-tx-script", json.dumps({"script": b64(script.encode())}).encode())


def script_with_many_keys(client: Client) -> None:
    for _ in range(4):
        client.post(
            "/v1/kv/try-execute-tx-script",
            json.dumps({"script": b64(b"LET all = GET BY BUCKET 'many' RETURN count(all)")}).encode(),
        )


def redis_open_transaction(client: Client) -> None:
    watch = encode(b"WATCH", *(b"%8000d" % i for i in range(client.size(400))))
    client.redis().sendall(watch + encode(b"MULTI") + encode(b"SET", b"k", bytes(MIB - 100)) * 4)


def native_half_frame(client: Client) -> None:
    connection = client.connect(client.node.native)
    connection.sendall(client.recorded[client.token][0] if client.random.random() < 0.7 else b"")
    connection.sendall(struct.pack("<IIHH4s", 8 * MIB, 0, 2, 0, b"KHN1") + bytes(client.size(8 * MIB) - 8))


def native_unread_values(client: Client) -> None:
    hello, get = client.recorded[client.token]
    client.connect(client.node.native).sendall(hello + get * client.size(20_000))


BEHAVIOURS: list[Callable[[Client], None]] = [
    http1_half_body,
    http1_unread_values,
    http1_unread_listing,
    rest_one_value_many_times,
    rest_bucket,
    rest_many_short_values,
    rest_open_session,
    http2_uploads_filled_later,
    http2_many_streams,
    grpc_frame_of_many,
    grpc_batch_of_large_reads,
    grpc_many_short_items,
    grpc_unread_echoes,
    etcd_large_ranges,
    etcd_half_messages,
    etcd_unread_history,
    etcd_json_range,
    redis_half_command,
    redis_unread_values,
    redis_many_keys,
    redis_small_commands_with_large_results,
    redis_open_transaction,
    script_with_large_values,
    script_with_many_keys,
    native_half_frame,
    native_unread_values,
    api_large_reads,
]


def misbehave(client: Client, behaviours: list[Callable[[Client], None]]) -> None:
    for behaviour in behaviours:
        client.token = client.random.choice(["", client.node.token, client.node.token])
        with contextlib.suppress(OSError, http.client.HTTPException):  # the node may refuse, close, or make it wait
            behaviour(client)
        time.sleep(client.random.random() / 2)


def behave(node: SingleNode, small_get: list[bytes], number: int) -> None:
    """Small requests on every port, each of which must succeed."""
    value = b"value-%d" % number
    assert node.ask("GET", "/livez")[0] == node.ask("GET", "/readyz")[0] == 200
    assert node.ask("PUT", "/v1/keys/small", value)[0] == 200
    assert node.ask("GET", "/v1/keys/small") == (200, value)
    answer = node.ask("POST", "/v3/kv/put", {"key": b64(b"small"), "value": b64(value)}, node.etcd)
    assert answer[0] == 200, answer
    with connect(node.http) as connection:
        http2 = Http2(connection)
        http2.send(http2.open("/grpc.health.v1.Health/Check"), message(b""))
        http2.read_all()
        assert http2.received == {1: len(message(field(1, 1)))}
    with connect(node.redis) as connection, connection.makefile("rb") as replies:
        connection.sendall(
            (encode(b"AUTH", node.token.encode()) if node.token else encode(b"PING")) + encode(b"INCR", b"n")
        )
        assert replies.readline().startswith(b"+") and replies.readline() == b":%d\r\n" % number
    with connect(node.native) as connection:
        connection.sendall(b"".join(small_get))
        read_frame(connection)
        assert value in (frame := read_frame(connection)), frame


def run(program: str, seed: str, behaviours: list[Callable[[Client], None]], has_users: bool) -> None:
    with SingleNode(program, "--loops=2", "--request-memory-mib", str(BUDGET // MIB), has_users=has_users) as node:
        for i in range(KEYS):
            assert node.ask("PUT", f"/v1/keys/big/{i}", bytes(1_000_000))[0] == 200
            pair = {"key": b64(b"big/%d" % i), "value": b64(bytes(500_000))}
            assert node.ask("POST", "/v3/kv/put", pair, node.etcd)[0] == 200
        for first in range(0, 20_000, 1000):
            items = [{"key": f"many/{i}", "value": ""} for i in range(first, first + 1000)]
            assert node.ask("POST", "/v1/kv/try-set-many", {"items": items})[0] == 200
        with connect(node.redis) as connection:
            connection.sendall(
                encode(b"AUTH", node.token.encode()) + encode(b"HSET", b"hash", b"field", bytes(1_000_000))
            )
            while not connection.recv(1000).endswith(b":1\r\n"):
                pass
        recorded = {token: node.record_native(token, "get", "big/0") for token in ("", node.token)}
        small_get = node.record_native(node.token, "get", "small")
        behave(node, small_get, 1)
        count_when_idle, memory_when_idle = node.metric("kahuna_request_memory_bytes"), node.reset_peak()

        turns = (behaviours * THREADS * ROUNDS)[: THREADS * ROUNDS]
        random.Random(seed).shuffle(turns)
        clients = [Client(node, f"{seed}/{i}", recorded) for i in range(THREADS)]
        threads = [
            threading.Thread(target=misbehave, args=(client, turns[i::THREADS]), daemon=True)
            for i, client in enumerate(clients)
        ]
        for thread in threads:
            thread.start()
        served = 1
        while served < 5 or any(thread.is_alive() for thread in threads):
            served += 1
            behave(node, small_get, served)
            time.sleep(0.1)
        refusals = node.metric("kahuna_request_memory_refusals_total")
        for client in clients:
            for connection in client.connections:
                connection.close()

        until(
            "no bytes stay charged",
            lambda: node.metric("kahuna_request_memory_bytes") <= count_when_idle,
            timeout_s=200,
            interval_s_max=1,
        )  # sessions end 20 s after their timeout
        grown = node.memory("VmHWM") - memory_when_idle
        print(
            f"seed {seed}, {'with' if has_users else 'without'} users: memory grew by {grown // MIB} MiB under a "
            f"budget of {BUDGET // MIB}; {refusals} refusals; {served} rounds of small requests",
            flush=True,
        )
        assert refusals > 0, "the clients did not reach the budget"
        assert grown <= BUDGET + OVERHEAD


def main() -> None:
    seed = sys.argv[2] if len(sys.argv) > 2 else "1"
    behaviours = [each for each in BEHAVIOURS if each.__name__ in sys.argv[3:]] or BEHAVIOURS
    for has_users in (False, True):
        run(sys.argv[1], seed, behaviours, has_users)


if __name__ == "__main__":
    main()
