"""A TCP load balancer that takes its nodes in turn, and checks no health."""

import contextlib
import itertools
import socket
import socketserver
import threading


class _Line(socketserver.BaseRequestHandler):
    server: "Balancer"

    def handle(self) -> None:
        self.epoch = self.server.epoch
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", next(self.server.ports))) as node:
            threading.Thread(target=self.carry, args=(node, self.request), daemon=True).start()
            self.carry(self.request, node)

    def carry(self, source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                if sink is not self.request or self.epoch == self.server.epoch:
                    sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)


class Balancer(socketserver.ThreadingTCPServer):
    daemon_threads, request_queue_size = True, 1024

    def __init__(self, ports: list[int]) -> None:
        super().__init__(("127.0.0.1", 0), _Line)
        self.ports, self.epoch = itertools.cycle(ports), 0
        self.endpoint = f"127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def drop_answers(self) -> None:
        """The open connections still carry requests, and lose all answers from now on."""
        self.epoch += 1
