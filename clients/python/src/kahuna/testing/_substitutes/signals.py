"""Each process has its own handlers. SIGALRM interrupts the thread that set it, and no other comes."""

import importlib
import math
import signal
import sys
from typing import Any

from .._kernel import Thread, nanoseconds
from .patching import replaces

__tracebackhide__ = True
_NATIVE = importlib.import_module("_signal")


def _handlers(thread: Thread) -> dict[int, Any]:
    handlers: dict[int, Any] = thread.machine.copy_of(signal, lambda _: {})
    return handlers


@replaces(_NATIVE, "getsignal")
def _get_handler(thread: Thread, _: Any, number: int) -> Any:
    return _handlers(thread).get(number, signal.SIG_DFL)


@replaces(_NATIVE, "signal")
def _set_handler(thread: Thread, original: Any, number: int, handler: Any) -> Any:
    earlier, _handlers(thread)[number] = _get_handler(thread, original, number), handler
    return earlier


@replaces(_NATIVE, "set_wakeup_fd", "siginterrupt")
def _ignore(*_: Any, **__: Any) -> int:
    return -1


@replaces(_NATIVE, "raise_signal")
def _deliver(thread: Thread, original: Any, number: int) -> None:
    handler = _get_handler(thread, original, number)
    if callable(handler):
        handler(number, sys._getframe())
    elif handler == signal.SIG_DFL:
        thread.machine.exit(SystemExit(signal.Signals(number).name))


@replaces(_NATIVE, "setitimer")
def _set_timer(
    thread: Thread, original: Any, which: int, seconds: float, interval: float = 0
) -> tuple[float, float]:
    def ring() -> None:
        _set_timer(thread, original, which, interval, interval)
        _deliver(thread, original, signal.SIGALRM)

    if which != signal.ITIMER_REAL:
        _refuse(thread, original)
    now_ns, earlier = thread.machine.monotonic_ns, thread.alarm
    thread.alarm = (now_ns + nanoseconds(seconds), ring) if seconds > 0 else None
    return max(earlier[0] - now_ns, 0) / 1e9 if earlier else 0.0, 0.0


@replaces(_NATIVE, "alarm")
def _alarm(thread: Thread, original: Any, seconds: int) -> int:
    return math.ceil(_set_timer(thread, original, signal.ITIMER_REAL, seconds)[0])


@replaces(_NATIVE, "pause", "sigwait", "sigtimedwait", "sigwaitinfo")
def _refuse(thread: Thread, original: Any, *_: Any) -> None:
    advice = "Only the handlers of SIGALRM are simulated"
    raise thread.kernel.refuse(f"calls signal.{original.__name__}()", advice)
