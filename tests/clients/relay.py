"""Stands between a client and a node, and loses the first answer to every write by closing the connection.

The key of a write can ask for more: "mute" loses all answers, "forgotten" refuses the retry as too old, and "stale" refuses
the first operation id as too old without passing it on. The key "refused" loses its first refusal too.
The first request for the lock "late" is passed on after its unlock.
"""

import contextlib
import socket
import socketserver
import threading

import kahuna
from kahuna._protocol import Code, Frame, Kind, make_frame, take_frame
from kahuna._schema import Hello, Request, Response


def frames(connection):
    received = bytearray()
    while data := connection.recv(1 << 16):
        received += data
        while frame := take_frame(received):
            yield frame


class Line(socketserver.BaseRequestHandler):
    def handle(self):
        with contextlib.suppress(OSError, StopIteration), socket.create_connection(self.server.node) as node:
            answers = frames(node)
            for kind, payload in frames(self.request):
                request = Request.decode(payload) if kind == Frame.REQUEST else Request()
                operation = request.client, request.sequence, request.birth
                if request.key.endswith(b"lock:late") and self.delay(request, payload, node, answers):
                    return
                if request.client and self.is_too_old(request.key, operation):
                    answer = Frame.RESPONSE, Response(id=request.id, error=Code.TOO_OLD).encode()
                else:
                    node.sendall(make_frame(kind, payload))
                    answer = next(answers)
                if request.client and (request.key == b"refused" or not Response.decode(answer[1]).error):
                    if operation not in self.server.lost or request.key == b"mute":
                        return self.server.lost.add(operation)
                self.request.sendall(make_frame(*answer))

    def delay(self, request, payload, node, answers):
        if request.kind == Kind.LOCK and self.server.delays.acquire(blocking=False):
            self.server.is_unlocked.wait()
            node.sendall(make_frame(Frame.REQUEST, payload))
            next(answers)
            with kahuna.Client("%s:%d" % self.server.node, timeout=60) as db:
                db.put("late-request-has-arrived", "")
            return True
        if request.kind == Kind.UNLOCK and (request.client, request.sequence, request.birth) in self.server.lost:
            self.server.is_unlocked.set()
        return False

    def is_too_old(self, key, operation):
        if key == b"stale":
            self.server.stale = self.server.stale or operation
        return operation == self.server.stale or (key == b"forgotten" and operation in self.server.lost)


class Relay(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self, port):
        super().__init__(("127.0.0.1", 0), Line)
        self.node, self.lost, self.stale = ("127.0.0.1", port), set(), None
        self.delays, self.is_unlocked = threading.Lock(), threading.Event()
        threading.Thread(target=self.serve_forever, daemon=True).start()


class OldHandshake(socketserver.BaseRequestHandler):
    def handle(self):
        with contextlib.suppress(OSError):
            for kind, payload in frames(self.request):
                if kind == Frame.HELLO:
                    self.server.levels.add(Hello.decode(payload).level)
                    answer = Hello(protocol=1, cluster=Hello.decode(payload).cluster or 1, level=11)
                    self.request.sendall(make_frame(Frame.HELLO, answer.encode()))
                elif kind == Frame.REQUEST:
                    self.server.requests += 1


class OldNode(socketserver.ThreadingTCPServer):
    """Answers each handshake as a node of 0.4.0 does. It notes the clients' levels, and counts their requests."""

    daemon_threads = True

    def __init__(self):
        super().__init__(("127.0.0.1", 0), OldHandshake)
        self.levels, self.requests = set(), 0
        threading.Thread(target=self.serve_forever, daemon=True).start()
