"""The runtime of the blocking client: threads and blocking sockets."""

import os
import socket
import ssl
import threading
import time
from collections.abc import Coroutine
from random import Random, SystemRandom
from typing import Any, TypeVar, cast
from weakref import WeakSet

from ._runtime import Signal, Socket

T = TypeVar("T")
_SOCKETS: "WeakSet[_Socket]" = WeakSet()


def _close_inherited() -> None:
    """A forked child's copy of a socket would keep a dead parent in the queue of a lock."""
    for each in list(_SOCKETS):
        each.close()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_close_inherited)


def finish(work: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that never suspends."""
    try:
        work.send(None)
    except StopIteration as end:
        return cast(T, end.value)
    work.close()
    raise RuntimeError("a blocking call has awaited another runtime")


class _Socket:
    def __init__(self, host: str, port: int, tls: ssl.SSLContext | None, timeout: float) -> None:
        self._socket = socket.create_connection((host, port), timeout)
        _SOCKETS.add(self)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self._socket = tls.wrap_socket(self._socket, server_hostname=host)

    async def send(self, data: bytearray, timeout: float) -> None:
        self._socket.settimeout(timeout)
        self._socket.sendall(data)

    async def receive(self, timeout: float) -> bytes:
        self._socket.settimeout(timeout)
        return self._socket.recv(1 << 16)

    def receive_now(self) -> bytes | None:
        try:
            self._socket.setblocking(False)
            return self._socket.recv(4096) or None
        except (BlockingIOError, ssl.SSLWantReadError):
            return b""
        except OSError:
            return None

    def certificate(self) -> dict[str, Any]:
        return cast(ssl.SSLSocket, self._socket).getpeercert() or {}

    def close(self) -> None:
        self._socket.close()


class Threads:
    # The program's own seed must not make two client ids equal.
    random: Random = SystemRandom()

    def now(self) -> float:
        return time.monotonic()

    def process_name(self) -> str:
        return f"{socket.gethostname()}:{os.getpid()}"

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    def signal(self) -> Signal:
        return threading.Event()

    async def wait(self, signal: Signal, timeout: float) -> bool:
        return cast(threading.Event, signal).wait(timeout)

    def spawn(self, work: Coroutine[Any, Any, None], name: str) -> None:
        threading.Thread(target=finish, args=(work,), name=name, daemon=True).start()

    async def shield(self, work: Coroutine[Any, Any, T]) -> T:
        return await work

    async def connect(
        self, host: str, port: int, tls: ssl.SSLContext | None, timeout: float
    ) -> Socket:
        return _Socket(host, port, tls, timeout)
