"""The identity of a process, and its exit."""

import os
from typing import Any

from ... import _asyncio, _threads
from .. import _calls
from .._kernel import Thread
from .patching import caller, prepares, replaces

__tracebackhide__ = True
_PID_MIN = 1 << 22  # above every real one
# A new pid makes these drop their connections, which the simulated processes share.
_ONE_PID = ("kahuna", "redis", "valkey", "asyncio", "multiprocessing", "tempfile", "asgiref")


@replaces(os, "getpid")
def _getpid(thread: Thread, _: Any) -> int:
    package = str(caller().f_globals.get("__name__")).partition(".")[0]
    return _PID_MIN + (0 if package in _ONE_PID else thread.machine.serial)


@replaces(os, "getppid")
def _getppid(*_: Any) -> int:
    return 1


@replaces(os, "_exit")
def _exit(thread: Thread, _: Any, status: int) -> None:
    thread.machine.exit(SystemExit(status))


@replaces(os, "abort")
def _abort(thread: Thread, _: Any) -> None:
    thread.machine.exit(SystemExit("os.abort()"))


@replaces(_threads.Threads, "process_name")
@replaces(_asyncio.EventLoop, "process_name")
def _process_name(thread: Thread, *_: Any) -> str:
    return thread.machine.name


@replaces(_threads.Threads, "scope")
def _scope(thread: Thread, *_: Any) -> object:
    """A client of Kahuna that several processes share connects from the machine of each."""
    return thread.machine


@prepares
def _record_calls(_: list[Any]) -> None:
    for change in list(_calls.recorders()):
        setattr(*change)
