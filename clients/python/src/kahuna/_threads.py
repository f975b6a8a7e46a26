"""The runtime of the blocking client: threads and blocking sockets."""

import os
import selectors
import socket
import ssl
import sys
import threading
import time
from collections import deque
from collections.abc import Coroutine
from contextlib import suppress
from random import Random, SystemRandom
from typing import Any, cast
from weakref import WeakSet

from ._runtime import MAIN_THREAD, Signal, Socket, Waker, Work, shuffled_hosts

_SOCKETS: WeakSet[_Socket] = WeakSet()
_Selector = getattr(selectors, "PollSelector", selectors.SelectSelector)  # these take no descriptor
_STALL_S = 3.0  # a send ends if the socket takes no byte for so long
_NOT_READY = (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError)


def _close_inherited() -> None:
    """A forked child's copy of a socket would keep a dead parent in the queue of a lock."""
    for each in list(_SOCKETS):
        each.close_in_child()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_close_inherited)


def finish[T](work: Coroutine[Any, Any, T]) -> T:
    """Runs a coroutine that never suspends."""
    try:
        work.send(None)
    except StopIteration as end:
        return cast(T, end.value)
    work.close()
    raise RuntimeError("a blocking call has awaited another runtime")


class _Waker:
    def __init__(self) -> None:
        self._asleep = threading.Lock()
        self._asleep.acquire()

    def wake(self) -> None:
        with suppress(RuntimeError):  # it is awake
            self._asleep.release()

    async def wait(self, timeout: float) -> None:
        self._asleep.acquire(timeout=min(timeout, threading.TIMEOUT_MAX))


class _Socket:
    """OpenSSL allows one thread at a time, so calls hold a mutex and wait outside of it."""

    def __init__(self, connected: socket.socket, host: str, tls: ssl.SSLContext | None) -> None:
        self._socket = connected
        _SOCKETS.add(self)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self._socket = tls.wrap_socket(self._socket, server_hostname=host)
        self._socket.setblocking(False)
        self._mutex, self._sender = threading.Lock(), threading.Lock()
        self._unsent: deque[bytearray] = deque()
        self._readable, self._writable = _Selector(), _Selector()
        self._readable.register(self._socket.fileno(), selectors.EVENT_READ)
        self._writable.register(self._socket.fileno(), selectors.EVENT_WRITE)

    async def send(self, data: bytearray, timeout: float) -> None:
        """A thread that is sending already takes the data along."""
        self._unsent.append(data)
        while self._unsent and self._sender.acquire(blocking=False):
            try:
                frames = [self._unsent.popleft() for _ in range(len(self._unsent))]
                self._write(memoryview(b"".join(frames)), time.monotonic() + timeout)
            finally:
                self._sender.release()

    def _write(self, rest: memoryview, deadline: float) -> None:
        moved_at = time.monotonic()
        while rest:
            try:
                with self._mutex:
                    rest = rest[self._socket.send(rest) :]
                moved_at = time.monotonic()
            except _NOT_READY:
                left = min(deadline, moved_at + _STALL_S) - time.monotonic()
                if left <= 0:
                    raise TimeoutError("the node takes no data") from None
                self._writable.select(min(left, 0.1))  # a close by another thread does not end it

    async def receive(self, timeout: float) -> bytes:
        deadline = time.monotonic() + timeout
        while self._readable.select(deadline - time.monotonic()):
            if (data := self._read()) is not None:
                return data
        raise TimeoutError("no answer in time")

    def receive_now(self) -> bytes | None:
        try:
            data = self._read()
        except OSError:
            return None
        return b"" if data is None else data or None

    def _read(self) -> bytes | None:
        try:
            with self._mutex:
                return self._socket.recv(1 << 16)  # a whole record of TLS fits
        except _NOT_READY:
            return None

    def certificate(self) -> dict[str, Any]:
        return cast(ssl.SSLSocket, self._socket).getpeercert() or {}

    def close(self) -> None:
        with self._mutex:
            self._socket.close()

    def close_in_child(self) -> None:
        """A thread of the parent may have held the mutex."""
        self._mutex = threading.Lock()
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

    def scope(self) -> object:
        return MAIN_THREAD if threading.get_ident() == threading.main_thread().ident else None

    def has_ended(self, scope: object) -> bool:
        return False

    def waker(self) -> Waker:
        return _Waker()

    def signal(self) -> Signal:
        return threading.Event()

    async def wait(self, signal: Signal, timeout: float) -> bool:
        return cast(threading.Event, signal).wait(timeout)

    def spawn(self, work: Work, name: str) -> None:
        threading.Thread(target=lambda: finish(work()), name=name, daemon=True).start()

    def spawn_short(self, work: Work, name: str) -> None:
        if not sys.is_finalizing():  # the start of a thread would then wait forever
            with suppress(RuntimeError):  # the interpreter may refuse new threads as it exits
                self.spawn(work, name)
                return
        finish(work())

    async def shield[T](self, work: Coroutine[Any, Any, T]) -> T:
        return await work

    async def connect(
        self, host: str, port: int, tls: ssl.SSLContext | None, timeout: float
    ) -> Socket:
        *others, last = shuffled_hosts(socket.getaddrinfo(host, port), self.random)
        for address in others:
            with suppress(OSError):
                connected = socket.create_connection((address, port), timeout)
                break
        else:
            connected = socket.create_connection((last, port), timeout)
        return _Socket(connected, host, tls)
