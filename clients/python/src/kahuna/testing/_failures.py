"""Which errors fail a test, and what makes two failures the same."""

import os
import sys
import sysconfig
import traceback
from contextlib import suppress

from .._errors import (
    Compacted,
    Conflict,
    LeaseLost,
    LockBusy,
    LockLost,
    Unavailable,
    UnknownOutcome,
)

_OUTAGES = (Compacted, Conflict, LeaseLost, LockBusy, LockLost, Unavailable, UnknownOutcome)
# Libraries such as redis-py have classes of their own with these names.
_OUTAGE_NAMES = {
    "ClusterDownError",
    "ConnectionError",
    "IncompleteReadError",
    "LockNotOwnedError",
    "TimeoutError",
    "TryAgainError",
}
_LIBRARIES = (
    os.path.dirname(os.path.dirname(__file__)) + os.sep,
    sysconfig.get_path("stdlib") + os.sep,
    "<",
)


class SimulationError(Exception):
    """The test cannot be simulated as it is written, or it shows nothing."""


class Unwind(BaseException):
    """Ends a simulated thread after its run."""


def is_outage(error: BaseException) -> bool:
    """Whether faults alone explain the error, so that it only ends its process."""
    if isinstance(error, AssertionError):
        return False
    if group := getattr(error, "exceptions", None):
        return all(map(is_outage, group))
    names = {each.__name__ for each in type(error).__mro__}
    is_unknown = "ResponseError" in names and "outcome unknown" in str(error)
    return isinstance(error, _OUTAGES) or is_unknown or bool(names & _OUTAGE_NAMES)


def is_library(path: str) -> bool:
    return path.startswith(_LIBRARIES) or "-packages" + os.sep in path


def describe(error: BaseException) -> str:
    """The text before the first colon is the minimiser's class: the type and the user's line."""
    if error.__traceback__:
        frames = list(traceback.walk_tb(error.__traceback__))
    else:
        frames = list(traceback.walk_stack(sys._getframe()))[::-1]
    own = [each for each in frames if not is_library(each[0].f_code.co_filename)]
    frame, line = (own or frames)[-1]
    place = os.path.basename(frame.f_code.co_filename).replace(":", "")
    text = ""
    with suppress(Exception):  # from the application's __str__
        text = str(error).partition("\n")[0][:300]
    return f"{type(error).__name__} at {place} line {line}: {text}"
