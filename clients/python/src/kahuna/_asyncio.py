"""The runtime of kahuna.aio: the running event loop."""

import asyncio
import os
import socket
import ssl
import sys
import time
import weakref
from collections.abc import Callable, Coroutine
from contextlib import closing, suppress
from random import Random, SystemRandom
from typing import Any, cast

from ._runtime import Signal, Socket, Waker, Work, shuffled_hosts

_TASKS: dict[asyncio.Task[Any], None] = {}  # the event loop holds only weak references


def _start[T](work: Coroutine[Any, Any, T], name: str | None = None) -> asyncio.Task[T]:
    task = asyncio.create_task(work, name=name)
    _TASKS[task] = None
    task.add_done_callback(_TASKS.pop)
    return task


def _run_on_new_loop(work: Coroutine[Any, Any, None]) -> None:
    """Unlike asyncio.run(), it leaves the thread's current event loop in place."""
    with closing(asyncio.new_event_loop()) as loop:
        loop.run_until_complete(work)
        while tasks := [each for each in _TASKS.copy() if each.get_loop() is loop]:
            for each in tasks:
                each.cancel()
            loop.run_until_complete(asyncio.wait(tasks))


class _Waker:
    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._woken: asyncio.Future[None] = self._loop.create_future()

    def wake(self) -> None:
        if not self._woken.done() and not self._loop.is_closed():
            self._woken.set_result(None)

    async def wait(self, timeout: float) -> None:
        timer = self._loop.call_later(timeout, self.wake)
        try:
            await self._woken
        finally:
            timer.cancel()
            self._woken = self._loop.create_future()


class _Socket(asyncio.Protocol):
    """It needs no flow control, since each sender waits for its answer."""

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._chunks: list[bytes] = []
        self._is_lost = False
        self._reader: asyncio.Future[None] | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)

    def data_received(self, data: bytes) -> None:
        self._chunks.append(data)
        self._wake()

    def connection_lost(self, error: Exception | None) -> None:
        self._is_lost = True
        self._wake()

    async def send(self, data: bytearray, timeout: float) -> None:
        if self._transport.is_closing():
            raise ConnectionResetError("the node closed the connection")
        self._transport.write(data)

    async def receive(self, timeout: float) -> bytes:
        if not self._chunks and not self._is_lost:
            self._reader = self._loop.create_future()
            timer = self._loop.call_later(timeout, self._wake)
            try:
                await self._reader
            finally:
                timer.cancel()
        if not self._chunks and not self._is_lost:
            raise TimeoutError("no answer in time")
        return self._take()

    def receive_now(self) -> bytes | None:
        return None if self._is_lost else self._take()

    def certificate(self) -> dict[str, Any]:
        return self._transport.get_extra_info("peercert") or {}

    def close(self) -> None:
        with suppress(RuntimeError):  # its event loop is closed
            self._transport.abort()

    def _take(self) -> bytes:
        chunks, self._chunks = self._chunks, []
        return b"".join(chunks)

    def _wake(self) -> None:
        if self._reader and not self._reader.done():
            self._reader.set_result(None)


class _OwnedSocket:
    """Closes its socket when it is dropped. The event loop keeps the _Socket itself alive."""

    def __init__(self, inner: _Socket) -> None:
        self._inner = inner
        weakref.finalize(self, _close_dropped, weakref.ref(inner), os.getpid())

    def __getattr__(self, name: str) -> Any:
        method = vars(self)[name] = getattr(self._inner, name)
        return method


def _close_dropped(dropped: weakref.ref[_Socket], pid: int) -> None:
    """Any thread may collect garbage. A forked child shares the selector of its parent's loop."""
    if (inner := dropped()) and not inner._is_lost and pid == os.getpid():
        with suppress(RuntimeError):  # its event loop is closed
            inner._loop.call_soon_threadsafe(inner.close)


def _close_late(connecting: asyncio.Task[tuple[asyncio.Transport, _Socket]]) -> None:
    if not connecting.cancelled() and not connecting.exception():
        connecting.result()[1].close()


class EventLoop:
    # The program's own seed must not make two client ids equal.
    random: Random = SystemRandom()

    def now(self) -> float:
        return time.monotonic()

    def process_name(self) -> str:
        return f"{socket.gethostname()}:{os.getpid()}"

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    def scope(self) -> object:
        return asyncio.get_running_loop()

    def has_ended(self, scope: object) -> bool:
        return cast(asyncio.AbstractEventLoop, scope).is_closed()

    def waker(self) -> Waker:
        return _Waker()

    def signal(self) -> Signal:
        return asyncio.Event()

    async def wait(self, signal: Signal, timeout: float) -> bool:
        if not signal.is_set():
            with suppress(TimeoutError):
                await asyncio.wait_for(signal.wait(), timeout)
        return signal.is_set()

    def spawn(self, work: Work, name: str) -> None:
        _start(work(), name)

    spawn_short = spawn

    def clean_up(self, work: Work, end: Callable[[], None]) -> None:
        """Runs `work`, which must be bounded and repeatable, and then `end`.

        It also works as the last statement under asyncio.run(), and outside of an event loop.
        """

        async def run() -> None:
            try:
                await work()
            except asyncio.CancelledError:  # asyncio.run() cancels all tasks, and waits for them
                await work()
                raise
            finally:
                end()

        if asyncio._get_running_loop():
            _start(run(), "kahuna: closes")
        elif sys.is_finalizing():
            end()
        else:
            _run_on_new_loop(run())

    async def shield[T](self, work: Coroutine[Any, Any, T]) -> T:
        return await asyncio.shield(_start(work))

    async def connect(
        self, host: str, port: int, tls: ssl.SSLContext | None, timeout: float
    ) -> Socket:
        try:  # an address needs no thread of the loop's executor
            found = socket.getaddrinfo(host, port, flags=socket.AI_NUMERICHOST)
        except socket.gaierror:
            found = await asyncio.get_running_loop().getaddrinfo(host, port)
        *others, last = shuffled_hosts(found, self.random)
        for address in others:
            with suppress(OSError):
                return await self._connect_to((address, port), host, tls, timeout)
        return await self._connect_to((last, port), host, tls, timeout)

    async def _connect_to(
        self, address: tuple[str, int], host: str, tls: ssl.SSLContext | None, timeout: float
    ) -> Socket:
        loop, name = asyncio.get_running_loop(), host if tls else None
        connecting = _start(
            loop.create_connection(_Socket, *address, ssl=tls, server_hostname=name)
        )
        try:
            if not (await asyncio.wait([connecting], timeout=timeout))[0]:
                raise TimeoutError("no connection in time")
        except BaseException:
            connecting.cancel()
            connecting.add_done_callback(_close_late)
            raise
        return _OwnedSocket(connecting.result()[1])
