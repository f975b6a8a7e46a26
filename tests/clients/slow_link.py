#!/usr/bin/env python3
"""slow_link.py KAHUNA: the clients for Python, TypeScript and Go put and get 1 MB over a link of 200 kB/s.

Each transfer takes longer than a ping may stay unanswered. The link buffers without a limit, so a sender sees no progress.
"""

import contextlib
import os
import pathlib
import queue
import socket
import socketserver
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from behaviours import Driver, driver_builders, usable
from harness import Cluster

BYTES_PER_SECOND, PIECE_BYTES = 200_000, 4096


def carry(source: socket.socket, sink: socket.socket) -> None:
    pieces: queue.SimpleQueue[bytes] = queue.SimpleQueue()

    def deliver() -> None:
        with contextlib.suppress(OSError):
            while piece := pieces.get():
                time.sleep(len(piece) / BYTES_PER_SECOND)
                sink.sendall(piece)

    sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    threading.Thread(target=deliver, daemon=True).start()
    with contextlib.suppress(OSError):
        while piece := source.recv(PIECE_BYTES):
            pieces.put(piece)
    pieces.put(b"")
    with contextlib.suppress(OSError):
        sink.shutdown(socket.SHUT_RDWR)  # the buffered bytes are lost, as after a reset


class _Line(socketserver.BaseRequestHandler):
    server: "SlowLink"

    def handle(self) -> None:
        with socket.create_connection(("127.0.0.1", self.server.port)) as node:
            threading.Thread(target=carry, args=(node, self.request), daemon=True).start()
            carry(self.request, node)


class SlowLink(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self, port: int) -> None:
        super().__init__(("127.0.0.1", 0), _Line)
        self.port, self.endpoint = port, f"127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, daemon=True).start()


def puts_and_gets(do: Driver) -> None:
    value = "x" * 1_000_000
    assert (revision := do("put", "~large", value)) == "0", f"{do.name}: {revision}"
    assert (found := do("get", "~large")) == value, f"{do.name}: {found[:200]}"


def main(program: str) -> None:
    builders = driver_builders()
    commands = {name: builders[name]() for name in usable(builders)}
    with (
        Cluster(program, 1, protocols=["http"]) as cluster,
        ThreadPoolExecutor(len(commands)) as pool,
        contextlib.ExitStack() as stack,
    ):
        links = {name: SlowLink(cluster.ports("http" if name == "go" else "native")[0]) for name in commands}
        drivers = [Driver(name, [*commands[name], links[name].endpoint]) for name in commands]
        for do in drivers:
            stack.callback(do.end)
        list(pool.map(puts_and_gets, drivers))


if __name__ == "__main__":
    server = os.path.abspath(sys.argv[1])
    with tempfile.TemporaryDirectory(prefix="kahuna-slow-link-") as place, contextlib.chdir(place):
        main(server)
