#!/usr/bin/env python3
"""protocols.py KAHUNA [-k NAME]: half-closed connections on every port, the frames of gRPC's errors, and health."""

import base64
import contextlib
import http.client
import json
import pathlib
import socket
import ssl
import sys
import unittest
from collections.abc import Iterator

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, until
from harness.http2 import DATA, END_HEADERS, END_STREAM, HEADERS, MAGIC, SETTINGS, field, frame, head, message
from kahuna._protocol import LEVEL, PROTOCOL, Frame, Kind, Outcome, make_frame, take_frame
from kahuna._schema import Acquire, Hello, Request, Response
from security.secured import PROGRAM, certificate_of, context, issue

PREFACE = MAGIC + frame(SETTINGS, 0, 0)
SERVING, NOT_SERVING = b"\0\0\0\0\2\x08\1", b"\0\0\0\0\2\x08\2"


class Peer:
    """A client's connection. With TLS it can end its data by close_notify, or by TCP alone."""

    def __init__(self, port: int, tls: bool = False, notifies: bool = False) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), 120)
        self.incoming, self.outgoing, self.notifies = ssl.MemoryBIO(), ssl.MemoryBIO(), notifies
        self.tls = context().wrap_bio(self.incoming, self.outgoing, server_hostname="127.0.0.1") if tls else None
        while self.tls:
            try:
                self.tls.do_handshake()
                break
            except ssl.SSLWantReadError:
                self.socket.sendall(self.outgoing.read())
                self.incoming.write(self.socket.recv(1 << 16))

    def send(self, data: bytes) -> None:
        if self.tls:
            self.tls.write(data)
        self.socket.sendall(self.outgoing.read() if self.tls else data)

    def half_close(self) -> None:
        if self.tls and self.notifies:
            with contextlib.suppress(ssl.SSLWantReadError):
                self.tls.unwrap()
            self.socket.sendall(self.outgoing.read())
        else:
            self.socket.shutdown(socket.SHUT_WR)

    def read_all(self) -> bytes:
        """Reads until the node closes. A node with TLS must send its close_notify first."""
        with self.socket:
            data = b"".join(iter(lambda: self.socket.recv(1 << 20), b""))
        if not self.tls:
            return data
        self.incoming.write(data)
        parts = []
        with contextlib.suppress(ssl.SSLZeroReturnError):
            while part := self.tls.read(1 << 16):
                parts.append(part)
        return b"".join(parts)


def http1(method: str, path: str, body: bytes = b"") -> bytes:
    return f"{method} {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body


def rpc(stream: int, path: str, request: bytes, flags: int = END_STREAM) -> bytes:
    return head(stream, "POST", path, content_type="application/grpc", te="trailers") + frame(
        DATA, flags, stream, message(request)
    )


def h2_frames(parts: Iterator[bytes]) -> Iterator[tuple[int, int, bytes]]:
    """Kind, flags and payload of the frames that belong to requests."""
    data = b""
    for part in parts:
        data += part
        while len(data) >= 9 and len(data) >= (end := 9 + int.from_bytes(data[:3], "big")):
            if data[3] in (DATA, HEADERS):
                yield data[3], data[4], data[9:end]
            data = data[end:]


def b64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class Nodes(unittest.TestCase):
    """Its tests speak with the first node."""

    tls = notifies = False
    io, size = "uring", 1

    @classmethod
    def setUpClass(cls) -> None:
        trust = ["--tls-ca", "trusted.pem"] if cls.tls else []
        cls.cluster = Cluster(
            PROGRAM,
            cls.size,
            protocols=["http", "redis", "etcd"],
            client_flags=trust,
            flags=["--partitions", 2, "--io", cls.io, *trust, *certificate_of("n1" if cls.tls else None)],
        )
        cls.addClassCleanup(cls.cluster.close)
        cls.addClassCleanup(cls.cluster.check)
        cls.enterClassContext(contextlib.chdir(cls.cluster.directory))
        if cls.tls:
            issue("trusted", "/CN=ca", None)
            issue("n1", "/OU=kahuna-node/CN=n1", "trusted")
        cls.native, cls.http, cls.redis, cls.etcd = cls.cluster.nodes[0].start().ports.values()

    @classmethod
    def request(cls, port: int, method: str, path: str, body: bytes | None = None) -> tuple[int, bytes]:
        connection = (
            http.client.HTTPSConnection("127.0.0.1", port, timeout=120, context=context())
            if cls.tls
            else http.client.HTTPConnection("127.0.0.1", port, timeout=120)
        )
        try:
            connection.request(method, path, body)
            response = connection.getresponse()
            return response.status, response.read()
        except ConnectionRefusedError:
            return 0, b""
        finally:
            connection.close()

    def connect(self, port: int) -> Peer:
        peer = Peer(port, self.tls, self.notifies)
        self.addCleanup(peer.socket.close)
        return peer


class HalfClose(Nodes):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.cluster.await_ready()
        until("the node serves", lambda: cls.request(cls.etcd, "POST", "/v3/kv/range", b'{"key":"eA=="}')[0] == 200)

    def talk(self, port: int, data: bytes) -> bytes:
        peer = self.connect(port)
        peer.send(data)
        peer.half_close()
        return peer.read_all()

    def stored(self, prefix: str) -> int:
        return len(json.loads(self.request(self.http, "GET", f"/v1/keys?prefix={prefix}")[1])["keys"])

    def etcd_call(self, path: str, **request: object) -> dict[str, str]:
        reply: dict[str, str] = json.loads(
            self.request(self.etcd, "POST", f"/v3/{path}", json.dumps(request).encode())[1]
        )
        return reply

    def native_frames(self, *requests: Request) -> bytes:
        for number, request in enumerate(requests, 1):
            request.id, request.client, request.sequence = number, hash((self.id(), request.body)) % 2**62 + 1, number
            request.timeout_us = 280_000_000
        return b"".join(
            [
                make_frame(Frame.HELLO, Hello(protocol=PROTOCOL, level=LEVEL).encode()),
                *(make_frame(Frame.REQUEST, request.encode()) for request in requests),
            ]
        )

    def native_talk(self, *requests: Request) -> list[Response]:
        data = bytearray(self.talk(self.native, self.native_frames(*requests)))
        return [
            Response.decode(payload) for kind, payload in iter(lambda: take_frame(data), None) if kind == Frame.RESPONSE
        ]

    def test_redis_executes_whole_commands_and_drops_half_a_command(self) -> None:
        commands = b"".join(b"SET r/%d v\r\n" % number for number in range(3000))
        self.assertEqual(
            self.talk(self.redis, commands + b"*3\r\n$3\r\nSET\r\n$3\r\nr/x\r\n$5\r\nab"), b"+OK\r\n" * 3000
        )
        self.assertEqual(self.talk(self.redis, b"MULTI\r\nSET r/y v\r\n"), b"+OK\r\n+QUEUED\r\n")
        self.assertEqual(self.stored("r/"), 3000)

    def test_long_answers_arrive_whole(self) -> None:
        value = b"v" * 1_000_000
        self.request(self.http, "PUT", "/v1/keys/long", value)
        self.assertEqual(self.talk(self.redis, b"GET long\r\n" * 12).count(value), 12)
        self.assertEqual(self.talk(self.http, http1("GET", "/v1/keys/long") * 12).count(value), 12)
        self.assertEqual(
            [len(each.value) for each in self.native_talk(Request(kind=Kind.GET, key=b"long"))], [len(value)]
        )

    def test_http1_executes_whole_requests_and_refuses_half_a_request(self) -> None:
        requests = b"".join(http1("PUT", f"/v1/keys/h/{number}", b"v") for number in range(50))
        answers = self.talk(self.http, requests + http1("PUT", "/v1/keys/h/x", b"cut off")[:-1])
        self.assertEqual(
            (answers.count(b"HTTP/1.1 200"), answers.count(b"HTTP/1.1 400"), self.stored("h/")), (50, 1, 50)
        )
        self.assertIn(b"revision", self.talk(self.etcd, http1("POST", "/v3/kv/put", b'{"key":"aA=="}')))

    def test_http2_answers_whole_requests(self) -> None:
        puts = b"".join(rpc(2 * number + 1, "/etcdserverpb.KV/Put", field(1, b"g%d" % number)) for number in range(50))
        frames = list(h2_frames(iter([self.talk(self.etcd, PREFACE + puts)])))
        self.assertEqual(sum(kind == DATA and payload != b"" for kind, _, payload in frames), 50)
        uploads = b"".join(
            head(stream, "PUT", f"/v1/keys/u/{stream}") + frame(DATA, flags, stream, b"v")
            for stream, flags in ((1, END_STREAM), (3, 0))
        )
        self.assertIn(b"revision", self.talk(self.http, PREFACE + uploads))
        self.assertEqual(self.stored("u/"), 1)

    def test_native_answers_each_request(self) -> None:
        responses = self.native_talk(*(Request(kind=Kind.SET, key=b"n/%d" % number) for number in range(200)))
        self.assertEqual(([each.outcome for each in responses], self.stored("n/")), ([Outcome.DONE] * 200, 200))

    def test_watches_begin_and_end(self) -> None:
        self.assertIn(b"\nid: w", self.talk(self.http, http1("GET", "/v1/keys?prefix=w&watch")))
        self.assertIn(
            b'"frame":6', self.talk(self.http, http1("POST", "/v1/kv/watch", b'{"scopeKind":1,"scopeValue":"w"}'))
        )
        self.assertIn(
            b'"created":true', self.talk(self.etcd, http1("POST", "/v3/watch", b'{"create_request":{"key":"dw=="}}'))
        )
        self.talk(self.etcd, http1("POST", "/v3/election/observe", b'{"name":"dw=="}'))
        watch = rpc(1, "/etcdserverpb.Watch/Watch", field(1, field(1, b"w")), flags=0)
        self.assertIn(DATA, [kind for kind, _, _ in h2_frames(iter([self.talk(self.etcd, PREFACE + watch)]))])
        self.assertIn(SERVING, self.talk(self.http, PREFACE + rpc(1, "/grpc.health.v1.Health/Watch", b"")))

    def test_a_free_lock_of_etcd_is_granted_and_a_wait_ends(self) -> None:
        def lock() -> bytes:
            body = json.dumps({"name": b64("l"), "lease": self.etcd_call("lease/grant", TTL=600)["ID"]})
            return self.talk(self.etcd, http1("POST", "/v3/lock/lock", body.encode()))

        self.assertEqual([lock()[:12], lock()[:12]], [b"HTTP/1.1 200", b"HTTP/1.1 408"])
        until(
            "the waiter's key is gone",
            lambda: self.etcd_call("kv/range", key=b64("l/"), range_end=b64("l0"))["count"] == "1",
        )

    def test_a_free_native_lock_is_granted_and_a_wait_ends(self) -> None:
        def lock(owner: bytes) -> Request:
            return Request(
                kind=Kind.LOCK,
                key=b"__kahuna:~lock:l",
                body=Acquire(owner=owner, ttl_ms=600_000, wait_ms=240_000).encode(),
            )

        def waiting() -> int:
            return int(self.cluster.run("locks", "--json", "--timeout", 60).stdout.split('"waiting":')[1].split(",")[0])

        self.assertEqual(
            [(each.outcome, each.text) for each in self.native_talk(lock(b"first"))], [(Outcome.DONE, b"")]
        )
        self.assertIn(b"has closed", self.native_talk(lock(b"second"))[0].text)
        gone = self.connect(self.native)
        gone.send(self.native_frames(lock(b"third")))
        until("it waits", lambda: waiting() == 1)
        gone.socket.close()
        until("it has left the queue", lambda: waiting() == 0)


class HalfCloseWithEpoll(HalfClose):
    io = "epoll"


class HalfCloseUnderTls(HalfClose):
    tls = True


class CloseNotify(HalfClose):
    tls = notifies = True


class Health(Nodes):
    size = 2

    def frames(self, port: int, request: bytes) -> Iterator[tuple[int, int, bytes]]:
        peer = self.connect(port)
        peer.send(PREFACE + request)
        return h2_frames(iter(lambda: peer.socket.recv(1 << 16), b""))

    def health(self, port: int, method: str, service: bytes = b"") -> Iterator[bytes]:
        frames = self.frames(port, rpc(1, f"/grpc.health.v1.Health/{method}", field(1, service)))
        return (payload for kind, _, payload in frames if kind == DATA)

    def assert_probes(self, is_ready: bool) -> None:
        for port, service in (self.http, b"KeyValuer"), (self.etcd, b"etcdserverpb.KV"):
            for name in b"", b"readiness", service:
                self.assertEqual(next(self.health(port, "Check", name)), SERVING if is_ready else NOT_SERVING, name)
            self.assertEqual(next(self.health(port, "Check", b"liveness")), SERVING)
            for path in (
                "/livez",
                "/livez?exclude=NOSPACE&verbose",
                "/livez/serializable_read",
                "/readyz/data_corruption",
            ):
                self.assertEqual([self.request(port, method, path)[0] for method in ("GET", "HEAD")], [200, 200], path)
            for path in "/readyz", "/readyz?exclude=NOSPACE", "/readyz/linearizable_read":
                self.assertEqual(self.request(port, "GET", path)[0], 200 if is_ready else 503, path)
            self.assertIn(
                b"[+]linearizable_read" if is_ready else b"[-]linearizable_read",
                self.request(port, "GET", "/readyz?verbose")[1],
            )
            self.assertEqual(self.request(port, "GET", "/readyz?exclude=linearizable_read&exclude=non_learner")[0], 200)
            self.assertEqual(self.request(port, "GET", "/readyz/other")[0], 404)
        self.assertEqual(self.request(self.http, "GET", "/v1/cluster/health")[0], 200 if is_ready else 503)
        for query in "serializable=true&exclude=NOSPACE", "exclude=NOSPACE&serializable=true":
            self.assertEqual(
                self.request(self.etcd, "GET", f"/health?{query}"), (200, b'{"health":"true","reason":""}')
            )
        self.assertEqual(self.request(self.etcd, "GET", "/health?serializable=false")[0], 200 if is_ready else 503)

    def test_readiness_follows_the_majority_and_liveness_does_not(self) -> None:
        until(
            "the node answers",
            lambda: all(self.request(port, "GET", "/livez")[0] == 200 for port in (self.http, self.etcd)),
        )
        watch = self.health(self.http, "Watch")
        self.assertEqual(next(watch), NOT_SERVING)
        self.assert_probes(False)
        second = self.cluster.nodes[1].start()
        self.assertEqual(next(watch), SERVING)
        until("the keyspace serves", lambda: self.request(self.etcd, "GET", "/health")[0] == 200)
        self.assert_probes(True)
        second.kill()
        self.assertEqual(next(watch), NOT_SERVING)
        self.assert_probes(False)

        # An error before any message is one frame, so that a client's retry policy applies.
        for port, path in (
            (self.etcd, "/etcdserverpb.KV/Range"),
            (self.etcd, "/etcdserverpb.Auth/AuthEnable"),
            (self.http, "/KeyValuer/None"),
            (self.http, "/grpc.health.v1.Health/Check"),
        ):
            self.assertEqual(
                next(self.frames(port, rpc(1, path, field(1, b"k"))))[:2], (HEADERS, END_STREAM | END_HEADERS), path
            )
        # The client sends its body only after the interim answer.
        interim = next(self.frames(self.http, head(1, "PUT", "/v1/keys/k", expect="100-Continue")))
        self.assertEqual(interim[:2], (HEADERS, END_HEADERS))


if __name__ == "__main__":
    unittest.main()
