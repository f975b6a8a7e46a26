"""Replaces the clocks, random numbers, threads and sockets of Python during a test.

Each substitute calls the original unless a simulated thread calls it. So pytest is unaffected, and
so is a module that imports a substitute during the test and keeps it.
"""

import asyncio
import datetime
import functools
import os
import queue
import random
import sys
import threading
import time
import types
import uuid
from _thread import allocate_lock
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from .. import _asyncio, _threads
from . import _calls, _threading
from ._failures import is_library
from ._kernel import Thread, local
from ._loop import Loop
from ._sockets import BlockingSocket

__tracebackhide__ = True
_UNTOUCHED = ("_thread", "_queue", "_pytest")
_SOCKET = (
    "opens a real socket. Only Kahuna's clients and libraries for asyncio, such as redis.asyncio, "
    "reach the simulated cluster; replace other services by plain objects"
)
_PROCESS = "starts a real process; use sim.spawn()"
_FORBIDDEN = {
    **dict.fromkeys(("socket.connect", "socket.sendto", "socket.getaddrinfo"), _SOCKET),
    **dict.fromkeys(("subprocess.Popen", "os.fork", "os.system", "os.posix_spawn"), _PROCESS),
}


def _simulated(original: Any, substitute: Callable[..., Any]) -> tuple[Any, Any]:
    """`substitute` gets the simulated thread as its first argument."""

    def call(*args: Any, **kwargs: Any) -> Any:
        if local.thread:
            return substitute(local.thread, *args, **kwargs)
        return original(*args, **kwargs)

    return original, call


def _sleep(thread: Thread, seconds: float) -> None:
    if seconds < 0:
        raise ValueError("sleep length must be non-negative")
    thread.sleep(seconds)


def _seed(thread: Thread, self: random.Random, a: Any = None, version: int = 2) -> None:
    _real_seed(self, thread.machine.entropy.getrandbits(256) if a is None else a, version)


class _LikeDatetime(type):
    def __instancecheck__(cls, instance: object) -> bool:
        return isinstance(instance, datetime.datetime)


class _Datetime(datetime.datetime, metaclass=_LikeDatetime):
    """The original reads the clock in C. All instances are those of the original."""

    def __new__(cls, *args: Any, **kwargs: Any) -> Any:
        return datetime.datetime(*args, **kwargs)

    @classmethod
    def now(cls, tz: datetime.tzinfo | None = None) -> Any:
        return datetime.datetime.fromtimestamp(time.time(), tz)

    @classmethod
    def utcnow(cls) -> Any:
        return cls.now(datetime.timezone.utc).replace(tzinfo=None)


_real_seed = random.Random.seed
_FUNCTIONS: list[tuple[Any, Any]] = [
    _simulated(time.time, lambda thread: thread.machine.wall_ns / 1e9),
    _simulated(time.time_ns, lambda thread: thread.machine.wall_ns),
    _simulated(time.monotonic, lambda thread: thread.machine.monotonic_ns / 1e9),
    _simulated(time.monotonic_ns, lambda thread: thread.machine.monotonic_ns),
    _simulated(time.perf_counter, lambda thread: thread.machine.monotonic_ns / 1e9),
    _simulated(time.perf_counter_ns, lambda thread: thread.machine.monotonic_ns),
    _simulated(time.sleep, _sleep),
    _simulated(os.urandom, lambda thread, count: thread.machine.entropy.randbytes(count)),
    _simulated(uuid.uuid1, lambda *_, **__: uuid.UUID(bytes=os.urandom(16), version=1)),
    _simulated(asyncio.new_event_loop, lambda _: Loop()),
    _simulated(_threads._Socket, lambda _, *args: BlockingSocket(*args)),
    (allocate_lock, _threading.new_lock),
    (threading.Lock, _threading.new_lock),
    (threading.RLock, _threading.new_reentrant_lock),
    (queue.SimpleQueue, vars(queue)["_PySimpleQueue"]),
]
_METHODS: list[tuple[type, str, Any]] = [
    (random.Random, "seed", _simulated(_real_seed, _seed)[1]),
    (threading.Thread, "start", _threading.start),
    (threading.Thread, "join", _threading.join),
    (threading.Thread, "is_alive", _threading.is_alive),
    *(
        (
            each,
            "process_name",
            _simulated(vars(each)["process_name"], lambda t, _: t.machine.name)[1],
        )
        for each in (_threads.Threads, _asyncio.EventLoop)
    ),
    # A client that several processes share connects from the machine of each.
    (_threads.Threads, "scope", _simulated(_threads.Threads.scope, lambda t, _: t.machine)[1]),
    *_calls.recorders(),
]


def _changes() -> Iterator[tuple[Any, str, Any]]:
    """Also finds the names that `from time import sleep` has made."""
    yield from _METHODS
    everywhere = {id(original): substitute for original, substitute in _FUNCTIONS}
    # Libraries compare the class datetime by identity, so only the application gets another.
    module_datetime = types.SimpleNamespace(**vars(datetime) | {"datetime": _Datetime})
    own = everywhere | {id(datetime): module_datetime, id(datetime.datetime): _Datetime}
    for name, module in list(sys.modules.items()):
        if not isinstance(module, types.ModuleType) or name.partition(".")[0] in _UNTOUCHED:
            continue
        if name.startswith("kahuna.testing"):
            continue
        members = dict(object.__getattribute__(module, "__dict__"))  # a lazy module stays unloaded
        table = everywhere if is_library(members.get("__file__") or "<") else own
        for key, value in members.items():
            if id(value) in table:
                yield module, key, table[id(value)]


@functools.cache
def _install_guard() -> None:
    def guard(event: str, arguments: tuple[Any, ...]) -> None:
        if event in _FORBIDDEN and local.thread:
            raise local.thread.kernel.refuse(f"the application {_FORBIDDEN[event]}")

    sys.addaudithook(guard)


@contextmanager
def substitutes() -> Iterator[None]:
    _install_guard()
    changes = list(_changes())
    originals = [(owner, key, vars(owner)[key]) for owner, key, _ in changes]
    state = random.getstate()
    for change in changes:
        setattr(*change)
    try:
        yield
    finally:
        for original in originals:
            setattr(*original)
        random.setstate(state)
