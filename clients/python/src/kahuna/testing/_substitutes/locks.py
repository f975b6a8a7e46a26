"""Locks, whenever they were created. Events, conditions and queues build on them.

A process that dies releases its locks, since no other real process would wait for them.
"""

import _thread
import sys
import threading
from collections.abc import Callable
from functools import partial
from typing import Any

from .._failures import place_of
from .._kernel import Thread, local, notify
from .._origins import is_library
from .patching import caller, prepares, replaces

__tracebackhide__ = True
_Lock, _RLock = _thread.LockType, vars(_thread)["RLock"]
_ACQUIRE = {_Lock: _Lock.acquire, _RLock: _RLock.acquire}
_release_lock, _release_rlock = _Lock.release, _RLock.release
_waiters: dict[object, list[Thread]] = {}  # of a lock or a queue
_holders: dict[object, Thread] = {}


def wait_on(thread: Thread, on: object, holds: Callable[[], object], timeout: float | None) -> bool:
    waiters = _waiters.setdefault(on, [])
    try:
        return thread.wait(holds, waiters, timeout)
    finally:
        if not waiters:
            _waiters.pop(on, None)


def notify_of(on: object) -> None:
    notify(_waiters.get(on, []))


def _warn_of_sharing(thread: Thread, frame: Any) -> None:
    if frame.f_code is threading.Condition.__enter__.__code__:
        frame = frame.f_back
    if not is_library(frame.f_code.co_filename):
        thread.kernel.warn(
            f"processes exclude each other by the threading lock at {place_of(frame)}, "
            "which real processes would not share; sim.load() gives each its own"
        )


def _free(lock: Any) -> None:
    lock._at_fork_reinit()
    _on_release(lock)


def _on_release(lock: Any) -> None:
    if holder := _holders.pop(lock, None):
        holder.holds.pop(lock, None)
    notify_of(lock)


@replaces(_Lock, "acquire", "acquire_lock", "__enter__", always=True)
@replaces(_RLock, "acquire", "__enter__", always=True)
def _acquire(lock: Any, blocking: bool = True, timeout: float = -1) -> Any:
    acquire = _ACQUIRE.get(type(lock)) or _ACQUIRE[_RLock]
    if not (thread := local.thread):
        return acquire(lock, blocking, timeout)
    if not acquire(lock, False):
        if _holders.get(lock, thread).machine is not thread.machine:
            _warn_of_sharing(thread, sys._getframe(1))
        seconds = None if timeout < 0 else timeout
        if not blocking or not wait_on(thread, lock, partial(acquire, lock, False), seconds):
            return False
    _holders[lock], thread.holds[lock] = thread, _free
    return True


@replaces(_Lock, "release", "release_lock", "__exit__", always=True)
def _release(lock: Any, *_: object) -> None:
    _release_lock(lock)
    _on_release(lock)


@replaces(_RLock, "release", "__exit__", "_release_save")
def _release_reentrant(_: Thread, original: Any, lock: Any, *args: Any) -> Any:
    result = original(lock, *args)
    if not lock._is_owned():
        _on_release(lock)
    return result


@replaces(_RLock, "_acquire_restore")
def _restore(_: Thread, original: Any, lock: Any, state: Any) -> None:
    _acquire(lock)
    _release_rlock(lock)
    original(lock, state)


@replaces(threading.Semaphore, "__enter__")
def _enter_semaphore(thread: Thread, original: Any, semaphore: Any) -> Any:
    if not semaphore._value and _holders.get(semaphore, thread).machine is not thread.machine:
        _warn_of_sharing(thread, caller())
    result = original(semaphore)
    _holders[semaphore] = thread
    thread.holds[semaphore] = type(semaphore).release
    return result


@replaces(threading.Semaphore, "__exit__")
def _leave_semaphore(thread: Thread, original: Any, semaphore: Any, *args: Any) -> None:
    thread.holds.pop(semaphore, None)
    original(semaphore, *args)


@prepares
def _forget_waiters(objects: list[Any]) -> None:
    """Their threads have not survived the fork."""
    for each in objects:
        if type(each) is threading.Condition:
            vars(each).get("_waiters", []).clear()
