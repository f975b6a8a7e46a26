"""Threads and thread pools."""

import _thread
import copy
import itertools
import queue
import sys
import threading
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import partial
from types import FrameType
from typing import Any, cast

from .._failures import place_of
from .._kernel import Thread, current, local, outside
from .._origins import is_library, is_standard
from .patching import caller, prepares, replaces

__tracebackhide__ = True
_QUEUE_GET = queue.Queue.get.__code__


@replaces(threading.Thread, "start")
def _start(parent: Thread, _: Any, self: threading.Thread) -> None:
    kernel, run = parent.kernel, _function_of(self)
    kernel.check_running()
    if "_simulated" in vars(self):
        raise RuntimeError("threads can only be started once")

    def body() -> None:
        try:
            run()
        except SystemExit:
            pass
        except BaseException as error:  # noqa: BLE001
            kernel.on_uncaught(error)

    kernel.start(parent.machine, self, body).body = body


def _function_of(real: Any) -> Callable[[], Any]:
    """It can run again in another thread, which then counts as `real` for current_thread()."""
    is_plain = getattr(real.run, "__func__", None) is threading.Thread.run and real._target
    # Thread.run() forgets its target.
    function = partial(real._target, *real._args, **real._kwargs) if is_plain else real.run

    def run() -> None:
        with outside():
            vars(threading)["_active"][threading.get_ident()] = real
        function()

    return run


@replaces(_thread, "start_new_thread")
def _start_bare(_: Thread, __: Any, function: Any, args: Any, kwargs: Any = None) -> Any:
    started = threading.Thread(target=function, args=args, kwargs=kwargs)
    started.start()
    return started.ident


@replaces(threading.Thread, "join")
def _join(thread: Thread, original: Any, self: Any, timeout: float | None = None) -> None:
    other: Thread = vars(self).get("_simulated", thread)
    if other is not thread:
        thread.wait(lambda: other.has_ended, other.joiners, timeout)
    else:
        original(self, timeout)


@replaces(threading.Thread, "is_alive")
def _is_alive(_: Thread, original: Any, self: Any) -> Any:
    other: Thread | None = vars(self).get("_simulated")
    return not other.has_ended if other else original(self)


@replaces(_thread, "get_ident", "get_native_id")
def _ident(thread: Thread, original: Any) -> Any:
    """The real one is an address. Python's own modules compare it with those of native code."""
    is_real = not thread.number or is_standard(caller().f_code.co_filename)
    return original() if is_real else thread.number


def _ident_of(self: Any) -> Any:
    other: Thread | None = vars(self).get("_simulated")
    is_real = not local.thread or is_standard(sys._getframe(1).f_code.co_filename)
    return other.number if other and not is_real else self._ident


@prepares
def _prepare(_: list[Any]) -> None:
    cast(Any, threading.Thread).ident = property(_ident_of)
    vars(threading)["_counter"] = itertools.count(1).__next__
    ThreadPoolExecutor._counter = itertools.count().__next__  # type: ignore[attr-defined]


@replaces(ThreadPoolExecutor, "__init__")
def _new_pool(thread: Thread, original: Any, pool: Any, *args: Any, **kwargs: Any) -> None:
    original(pool, *args, **kwargs)
    pool._machine = thread.machine


@replaces(ThreadPoolExecutor, "submit", "shutdown")
def _use_pool(thread: Thread, original: Any, pool: Any, /, *args: Any, **kwargs: Any) -> Any:
    """Each process has its own threads in a pool that it did not create."""
    if vars(pool).get("_machine") is not thread.machine:
        pool = thread.machine.copy_of(pool, _without_threads)
    return original(pool, *args, **kwargs)


def _without_threads(shared: Any) -> Any:
    pool = copy.copy(shared)
    pool._threads, pool._work_queue = set(), queue.SimpleQueue()
    pool._idle_semaphore, pool._shutdown_lock = threading.Semaphore(0), threading.Lock()
    return pool


def _has_queue(frame: FrameType) -> bool:
    """SimpleQueue.get() has no frame of its own. A ThreadPoolExecutor gets new threads anyway."""
    if frame.f_globals.get("__name__") == ThreadPoolExecutor.__module__:
        return False
    values = [
        *frame.f_locals.values(),
        *getattr(frame.f_locals.get("self"), "__dict__", {}).values(),
    ]
    return any(type(each) is queue.SimpleQueue for each in values)


@dataclass
class EarlierThreads:
    """The threads from before the test. A fork copies none of them."""

    workers: list[Callable[[], None]] = field(default_factory=list)  # they wait for a queue
    others: list[str] = field(default_factory=list)  # their places

    @classmethod
    def find(cls) -> EarlierThreads:
        found, frames = cls(), sys._current_frames()
        for real in threading.enumerate():
            if real is threading.current_thread() or real.ident not in frames:
                continue
            codes = [frame.f_code for frame, _ in traceback.walk_stack(frames[real.ident])]
            is_of_library = all(is_library(code.co_filename) for code in codes)
            waits = _QUEUE_GET in codes or (is_of_library and _has_queue(frames[real.ident]))
            if waits and real is not threading.main_thread():
                found.workers.append(_function_of(real))
            elif not is_of_library:
                found.others.append(place_of(frames[real.ident]))
        return found

    def start(self) -> None:
        for run in self.workers:
            threading.Thread(target=run, daemon=True).start()
        for place in self.others:
            current().kernel.warn(
                f"the thread at {place} began before the test, and does not run in it; "
                "import its module inside the test"
            )
