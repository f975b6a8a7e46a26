"""Threads and locks of an application. Events, conditions, queues and thread pools build on them."""

import threading
from _thread import allocate_lock
from typing import Any

from ._failures import Unwind
from ._kernel import Thread, local, notify

__tracebackhide__ = True
_start, _join, _is_alive = threading.Thread.start, threading.Thread.join, threading.Thread.is_alive
_real_reentrant_lock = threading.RLock


class _Lock:
    """It may outlive its run, and is then an ordinary lock."""

    def __init__(self) -> None:
        self._real = allocate_lock()
        self._waiters: list[Thread] = []

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        if not local.thread or not blocking:
            return self._real.acquire(blocking, timeout)
        return local.thread.wait(
            lambda: self._real.acquire(False), self._waiters, None if timeout < 0 else timeout
        )

    def release(self) -> None:
        self._real.release()
        notify(self._waiters)

    def locked(self) -> bool:
        return self._real.locked()

    def _at_fork_reinit(self) -> None:
        self._real = allocate_lock()

    __enter__ = acquire

    def __exit__(self, *_: object) -> None:
        self.release()


def new_lock() -> Any:
    return _Lock() if local.thread else allocate_lock()


def new_reentrant_lock() -> Any:
    return vars(threading)["_PyRLock"]() if local.thread else _real_reentrant_lock()


def start(self: threading.Thread) -> None:
    parent, run = local.thread, self.run
    if not parent:
        return _start(self)
    kernel = parent.kernel
    if kernel.is_over:
        kernel.unwind(parent)

    def body() -> None:
        try:
            run()
        except (Unwind, SystemExit):
            pass
        except BaseException as error:  # noqa: BLE001
            kernel.on_uncaught(error)

    vars(self)["_simulated"] = kernel.start(parent.machine, self, body)


def join(self: threading.Thread, timeout: float | None = None) -> None:
    simulated: Thread | None = vars(self).get("_simulated")
    if not simulated or not local.thread:
        return _join(self, timeout)
    local.thread.wait(lambda: not is_alive(self), simulated.joiners, timeout)


def is_alive(self: threading.Thread) -> bool:
    simulated: Thread | None = vars(self).get("_simulated")
    return not simulated.has_ended if simulated else _is_alive(self)
