"""A load whose live data stays constant while its names change, for real and simulated nodes."""

import base64
import http.client
import json
import random
import socket
import time
from collections.abc import Callable, Mapping
from contextlib import ExitStack, closing
from functools import cached_property
from typing import Any

from harness import resp

TIMEOUT_S = 30
ERRORS = OSError, http.client.HTTPException, resp.ErrorReply, resp.Unanswered


def new_name(size: int = 16) -> str:
    return random.randbytes(size).hex()


def etcd_name() -> str:
    return base64.b64encode(new_name().encode()).decode()


class Session(ExitStack):
    """Connections to one node, which open at their first use."""

    def __init__(self, host: str, ports: Mapping[str, int]) -> None:
        super().__init__()
        self.host, self.ports = host, ports
        self.lines = {
            name: self.enter_context(closing(http.client.HTTPConnection(host, ports[name], timeout=TIMEOUT_S)))
            for name in ("http", "etcd")
        }

    @cached_property
    def redis(self) -> resp.Client:
        return self.enter_context(resp.Client(f"{self.host}:{self.ports['redis']}", timeout_s=TIMEOUT_S))

    def pipeline(self, *commands: tuple[resp.Argument, ...]) -> None:
        self.redis.socket.sendall(b"".join(resp.encode(*each) for each in commands))
        for _ in commands:
            self.redis.reply()

    def fetch(self, protocol: str, path: str, body: object = None) -> str:
        line = self.lines[protocol]
        line.request(
            "POST" if body else "GET",
            path,
            json.dumps(body).encode() if body else None,
            {"Content-Type": "application/json"},
        )
        response = line.getresponse()
        text = response.read().decode()
        if response.status != 200:
            raise http.client.HTTPException(text)
        return text

    def call(self, path: str, **fields: object) -> Any:
        return json.loads(self.fetch("etcd" if path.startswith("/v3/") else "http", path, fields))

    def metrics(self) -> dict[str, float]:
        lines = [line.rsplit(" ", 1) for line in self.fetch("http", "/metrics").splitlines() if line and line[0] != "#"]
        return {name: float(value) for name, value in lines}


def expiring_keys(session: Session) -> None:
    session.pipeline(*[("SET", f"session:{new_name()}", new_name(100), "EX", 5) for _ in range(100)])


def lock(session: Session) -> None:
    name = f"order-{new_name()}"
    owner = session.call("/kahuna.v1.Locks/Acquire", name=name, ttlMs=2000)["owner"]
    if random.random() < 0.8:
        session.call("/kahuna.v1.Locks/Release", name=name, owner=owner)


def leases(session: Session) -> None:
    session.call(
        "/kahuna.v1.Keys/Put",
        key=f"workers/{new_name()}",
        lease=session.call("/kahuna.v1.Leases/Grant", ttlMs=4000)["lease"],
    )
    session.call("/v3/kv/put", key=etcd_name(), value=etcd_name(), lease=session.call("/v3/lease/grant", TTL=4)["ID"])


def queue(session: Session) -> None:
    if (length := session.redis("RPUSH", "jobs", *[new_name(100) for _ in range(20)])) > 1000:
        session.pipeline(
            ("LPOP", "jobs", length - 1000), ("BLMOVE", "jobs", "busy", "LEFT", "LEFT", 1), ("DEL", "busy")
        )


def expiring_sorted_set(session: Session) -> None:
    key, members = new_name(), [word for score in range(100) for word in (str(score), new_name())]
    session.pipeline(("MULTI",), ("ZADD", key, *members), ("EXPIRE", key, 3), ("EXEC",))


def abandoned_connections(session: Session) -> None:
    watch = json.dumps({"create_request": {"key": etcd_name()}})
    requests = [
        ("redis", f"BLPOP {new_name()} 0\r\n"),
        ("redis", f"SUBSCRIBE {new_name()}\r\n"),
        ("redis", f"WATCH {new_name()}\r\nMULTI\r\nSET x 1\r\n"),
        ("http", f"GET /v1/keys?prefix={new_name()}&watch HTTP/1.1\r\nHost: localhost\r\n\r\n"),
        ("etcd", f"POST /v3/watch HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(watch)}\r\n\r\n{watch}"),
    ]
    with ExitStack() as stack:
        for protocol, text in requests:
            stack.enter_context(socket.create_connection((session.host, session.ports[protocol]), TIMEOUT_S)).sendall(
                text.encode()
            )
        time.sleep(0.1)


Step = Callable[[Session], None]
STEPS_PER_S: dict[Step, int] = {
    expiring_keys: 2,
    lock: 15,
    leases: 3,
    queue: 4,
    expiring_sorted_set: 2,
    abandoned_connections: 3,
}
