"""Waits for a condition."""

import time
from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")
TIMEOUT_S = 120.0  # only a hang reaches it, also on a loaded machine


def until(
    what: str,
    condition: Callable[[], T | None],
    *,
    timeout_s: float = TIMEOUT_S,
    ignoring: tuple[type[Exception], ...] = (),
    interval_s_max: float = 0.25,
) -> T:
    """Returns the first true result of `condition`, or raises AssertionError after the timeout.

    An exception in `ignoring` counts as a false result. The pauses grow from 10 ms to `interval_s_max`.
    """
    deadline, interval_s = time.monotonic() + timeout_s, 0.01
    while True:
        failure = None
        try:
            if result := condition():
                return result
        except ignoring as error:
            failure = error
        if time.monotonic() > deadline:
            raise AssertionError(f"did not happen within {timeout_s:g} s: {what}") from failure
        time.sleep(min(interval_s, interval_s_max))
        interval_s *= 1.5
