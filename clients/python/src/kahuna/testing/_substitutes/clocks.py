"""The modules time and datetime."""

import datetime
import os
import time
from typing import Any

from .._kernel import Thread
from .patching import replaces

__tracebackhide__ = True
# A year, so that a real reading from the time of an import lies in the past.
_UPTIME_NS = 365 * 86_400 * 10**9
_WALL_CLOCKS = (0, 5, 11)  # of Linux: CLOCK_REALTIME, its coarse form, and CLOCK_TAI
_MONOTONIC = ("monotonic", "perf_counter", "process_time", "thread_time")


@replaces(time, "time_ns")
def _wall_ns(thread: Thread, _: Any) -> int:
    return thread.machine.wall_ns


@replaces(time, "time")
def _wall(thread: Thread, _: Any) -> float:
    return thread.machine.wall_ns / 1e9


@replaces(time, *(f"{name}_ns" for name in _MONOTONIC))
def _monotonic_ns(thread: Thread, _: Any) -> int:
    return thread.machine.monotonic_ns + _UPTIME_NS


@replaces(time, *_MONOTONIC)
def _monotonic(thread: Thread, _: Any) -> float:
    return (thread.machine.monotonic_ns + _UPTIME_NS) / 1e9


@replaces(time, "clock_gettime_ns")
def _clock_ns(thread: Thread, original: Any, clock: int) -> int:
    return (_wall_ns if clock in _WALL_CLOCKS else _monotonic_ns)(thread, original)


@replaces(time, "clock_gettime")
def _clock(thread: Thread, original: Any, clock: int) -> float:
    return _clock_ns(thread, original, clock) / 1e9


@replaces(os, "times")
def _times(thread: Thread, original: Any) -> os.times_result:
    return os.times_result((0.0, 0.0, 0.0, 0.0, _monotonic(thread, original)))


@replaces(time, "gmtime", "localtime", "ctime")
def _convert(thread: Thread, original: Any, seconds: float | None = None) -> Any:
    return original(_wall(thread, original) if seconds is None else seconds)


@replaces(time, "asctime")
def _asctime(_: Thread, original: Any, moment: Any = None) -> Any:
    return original(moment or time.localtime())


@replaces(time, "strftime")
def _strftime(_: Thread, original: Any, pattern: str, moment: Any = None) -> Any:
    return original(pattern, moment or time.localtime())


@replaces(time, "sleep")
def _sleep(thread: Thread, _: Any, seconds: float) -> None:
    if seconds < 0:
        raise ValueError("sleep length must be non-negative")
    thread.sleep(seconds)


@replaces(datetime.date, "today")
def _today(thread: Thread, original: Any, cls: Any) -> Any:
    return cls.fromtimestamp(_wall(thread, original))


@replaces(datetime.datetime, "now")
def _now(thread: Thread, original: Any, cls: Any, tz: datetime.tzinfo | None = None) -> Any:
    return cls.fromtimestamp(_wall(thread, original), tz)


@replaces(datetime.datetime, "utcnow")
def _utcnow(thread: Thread, original: Any, cls: Any) -> Any:
    return _now(thread, original, cls, datetime.UTC).replace(tzinfo=None)
