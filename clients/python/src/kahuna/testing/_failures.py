"""Which errors fail a test, and what makes two failures the same."""

import os
import re
import sys
import sysconfig
import traceback
from contextlib import suppress
from types import FrameType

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
    "NotAcquired",
    "TimeoutError",
    "TryAgainError",
}
_STANDARD = (sysconfig.get_path("stdlib") + os.sep, "<frozen")
_LIBRARIES = (os.path.dirname(os.path.dirname(__file__)) + os.sep, *_STANDARD, "<")
_HTTP_ERRORS = re.compile(
    r"HTTP\w*Error|ClientResponseError|ServerError|Etcd3Exception|Disconnected|ProtocolError"
)


class SimulationError(Exception):
    """The test cannot be simulated as it is written, or it shows nothing."""


class Unwind(BaseException):
    """Ends the test's function after its run."""


def _is_write_after_reset(error: BaseException) -> bool:
    """In Python 3.13.5, asyncio's writelines() reports a lost connection with a TypeError."""
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    return (
        isinstance(error, TypeError)
        and bool(frames)
        and frames[-1].f_globals.get("__name__") == "asyncio.selector_events"
        and frames[-1].f_code.co_name == "writelines"
        and frames[-1].f_locals["self"].is_closing()
    )


def is_outage(error: BaseException, has_seen_outage: bool) -> bool:
    """Whether faults alone explain the error, so that it only ends its process.

    `has_seen_outage`: a connection of the process broke, or its last HTTP reply reported an outage.
    """
    if isinstance(error, AssertionError):
        return False
    if group := getattr(error, "exceptions", None):
        return all(is_outage(each, has_seen_outage) for each in group)
    names = {each.__name__ for each in type(error).__mro__}
    is_unknown = "ResponseError" in names and "outcome unknown" in str(error)
    is_busy = "OperationalError" in names and "is locked" in str(error)  # a timeout of SQLite
    if isinstance(error, _OUTAGES) or is_unknown or is_busy or names & _OUTAGE_NAMES:
        return True
    if _is_write_after_reset(error):
        return True
    # Libraries wrap an outage in classes of their own.
    path = getattr(sys.modules.get(type(error).__module__), "__file__", None)
    if not (path and is_library(path)) and type(error) is not OSError:
        return False
    if has_seen_outage and any(map(_HTTP_ERRORS.search, names)):
        return True
    cause = error.__cause__ or error.__context__
    return cause is not None and cause is not error and is_outage(cause, has_seen_outage)


def is_library(path: str) -> bool:
    return path.startswith(_LIBRARIES) or "-packages" + os.sep in path


def is_standard(path: str) -> bool:
    return path.startswith(_STANDARD) and "-packages" + os.sep not in path


def _place(frames: list[tuple[FrameType, int]]) -> str:
    """The innermost line of the application, or else of a library. It comes last in `frames`."""
    places = [(frame.f_code.co_filename, line) for frame, line in frames]
    own = [each for each in places if not is_library(each[0])]
    installed = [each for each in places if not each[0].startswith((_LIBRARIES[0], "<"))]
    return "{}:{}".format(*(own or installed or places)[-1])


def place_of(frame: FrameType) -> str:
    return _place(list(traceback.walk_stack(frame))[::-1])


def place_of_error(error: BaseException) -> str:
    frames = list(traceback.walk_tb(error.__traceback__))
    return _place(frames) if frames else place_of(sys._getframe())


def text_of(error: BaseException) -> str:
    with suppress(Exception):  # from the application's __str__
        return str(error)
    return ""


def describe(error: BaseException) -> str:
    """The text before the first colon is the minimiser's class: the type and the user's line."""
    place = os.path.basename(place_of_error(error)).replace(":", " line ")
    text = text_of(error).partition("\n")[0][:300]
    return f"{type(error).__name__} at {place}: {text}"
