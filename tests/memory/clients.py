"""One node with all its ports, and raw clients that can misbehave in each of its protocols."""

import base64
import http.client
import json
import pathlib
import re
import socket
import struct

from harness import Cluster, Node, address, spawn
from harness.http2 import DATA, HEADERS, MAGIC, PING, RESET, SETTINGS, WINDOW_UPDATE, field, frame, head

MIB = 1 << 20
BATCH = "/KeyValuer/BatchClientKeyValueRequests"


def b64(data: bytes) -> str:
    return base64.b64encode(data).decode()


class SingleNode(Cluster):
    """With `has_users`, `token` is that of a user who may write everything."""

    def __init__(self, program: str, *flags: str, has_users: bool = False) -> None:
        super().__init__(
            program,
            1,
            protocols=["http", "redis", "etcd"],
            client_flags=["--timeout", 60],
            flags=["--partitions", 2, "--audit-log", "/dev/null", *flags],
        )
        self.native, self.http, self.redis, self.etcd = self.nodes[0].ports.values()
        self.has_users, self.token = has_users, ""
        if has_users:
            password = self.directory / "password"
            password.write_text("root-password", encoding="ascii")
            self.nodes[0].flags += ["--root-password-file", password]
            self.client_flags += ["--user", "root", "--password-file", password]

    def start(self) -> None:
        super().start()
        if self.has_users:
            for command in ("role add all", "user add ada --no-password", "user grant ada all"):
                self.run(*command.split())
            self.run("role", "grant", "all", "admin", "")
            self.token = self.run("user", "add-token", "ada", "test").stdout.strip()

    def serves(self, node: Node) -> bool:
        try:
            return self.ask("GET", "/readyz")[0] == 200
        except OSError:
            return False

    def ask(self, method: str, path: str, body: object = None, port: int = 0) -> tuple[int, bytes]:
        connection = http.client.HTTPConnection("127.0.0.1", port or self.http, timeout=120)
        try:
            connection.request(
                method,
                path,
                body if body is None or isinstance(body, bytes) else json.dumps(body),
                ({"authorization": f"Bearer {self.token}"} if self.token else {})
                | ({"content-type": "application/json"} if path.startswith("/kahuna.v1.") else {}),
            )
            response = connection.getresponse()
            return response.status, response.read()
        finally:
            connection.close()

    def metric(self, name: str) -> int:
        found = re.search(rf"^{name} (\S+)$", self.ask("GET", "/metrics")[1].decode(), re.MULTILINE)
        assert found, name
        return int(float(found[1]))

    def memory(self, field: str) -> int:
        """In bytes. VmRSS: now. VmHWM: the most since reset_peak()."""
        return int(self.nodes[0].memory_mib(field) * MIB)

    def reset_peak(self) -> int:
        pathlib.Path(f"/proc/{self.nodes[0].pid}/clear_refs").write_text("5", encoding="ascii")
        return self.memory("VmRSS")

    def record_native(self, token: str, *words: str) -> list[bytes]:
        """The frames that `kahuna WORDS` sends, up to its first request: a relay records them."""
        frames: list[bytes] = []
        with socket.create_server(("127.0.0.1", 0)) as relay, connect(self.native) as node:
            command = [self.program, *words, "--endpoints", address(relay.getsockname()[1])]
            with spawn(command, env={"KAHUNA_TOKEN": token} if token else {}) as program:
                with relay.accept()[0] as client:
                    frames.append(read_frame(client))
                    node.sendall(frames[0])
                    client.sendall(read_frame(node))
                    frames.append(read_frame(client))
                    program.kill()
        return frames


def connect(port: int, timeout: float = 120) -> socket.socket:
    connection = socket.create_connection(("127.0.0.1", port), timeout)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection


def read_exactly(connection: socket.socket, size: int) -> bytes:
    data = bytearray()
    while len(data) < size:
        part = connection.recv(min(size - len(data), MIB))
        if not part:
            raise ConnectionResetError
        data += part
    return bytes(data)


def read_frame(connection: socket.socket) -> bytes:
    """Of the native protocol."""
    header = read_exactly(connection, 16)
    return header + read_exactly(connection, (int.from_bytes(header[:4], "little") + 7) & ~7)


def grpc_get(key: bytes) -> bytes:
    return field(4, key) + field(5, -1) + field(6, 1)


def batch_get(number: int, key: bytes) -> bytes:
    return field(1, 5) + field(2, number) + field(5, grpc_get(key))


class Http2:
    """Keeps to flow control. With `window` 0 it takes no answer's body. Headers of answers are not decoded."""

    def __init__(self, connection: socket.socket, token: str = "", window: int = 2**31 - 1) -> None:
        self.connection, self.token, self.last = connection, token, -1
        self.credit, self.first_credit = {0: 65535}, 0
        self.received: dict[int, int] = {}  # bytes of each answer's body
        self.ended: set[int] = set()
        connection.sendall(MAGIC)
        self.send_frame(SETTINGS, 0, 0, struct.pack(">HI", 4, window))
        self.send_frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", 2**31 - 65536))
        while not self.first_credit:
            self.read()

    def send_frame(self, kind: int, flags: int, stream: int, payload: bytes = b"") -> None:
        self.connection.sendall(frame(kind, flags, stream, payload))

    def read(self) -> None:
        header = read_exactly(self.connection, 9)
        kind, flags, stream = struct.unpack(">BBI", header[3:])
        payload = read_exactly(self.connection, int.from_bytes(header[:3], "big"))
        if kind == SETTINGS and not flags:
            self.first_credit = dict(struct.iter_unpack(">HI", payload))[4]
        if kind in (SETTINGS, PING) and not flags:
            self.send_frame(kind, 1, 0, payload if kind == PING else b"")
        if kind == WINDOW_UPDATE:
            self.credit[stream] += int.from_bytes(payload, "big")
        if kind == DATA:
            self.received[stream] += len(payload)
        if kind == RESET or (kind in (DATA, HEADERS) and flags & 1):
            self.ended.add(stream)

    def open(self, path: str, content_type: str = "application/grpc", method: str = "POST") -> int:
        self.last += 2
        self.credit[self.last], self.received[self.last] = self.first_credit, 0
        login = {"authorization": f"Bearer {self.token}"} if self.token else {}
        self.connection.sendall(head(self.last, method, path, content_type=content_type, **login))
        return self.last

    def send(self, stream: int, data: bytes, ends: bool = True) -> None:
        at = 0
        while at < len(data) and stream not in self.ended:
            size = min(len(data) - at, 16384, self.credit[0], self.credit[stream])
            if size == 0:
                self.read()
                continue
            self.send_frame(DATA, 0, stream, data[at : at + size])
            self.credit[0] -= size
            self.credit[stream] -= size
            at += size
        if ends and stream not in self.ended:
            self.send_frame(DATA, 1, stream)

    def read_all(self) -> None:
        while len(self.ended) < len(self.received):
            self.read()
