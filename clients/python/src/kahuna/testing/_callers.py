"""The line of the application, and the libraries, from which a call comes."""

import os
import sys
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from functools import cache
from types import FrameType

from ._origins import is_library

# Every library runs on these, so they identify none.
_RUNTIME = ("_pyio", "asyncio", "concurrent", "contextlib", "kahuna", "socket", "threading")
# They run the work of other lines, so the frames outside of them say nothing about it.
_SCHEDULERS = ("asyncio.events", "asgiref.current_thread_executor")


@dataclass
class Caller:
    place: str = ""  # the application's innermost line; empty on a library's own thread or task
    packages: list[str] = field(default_factory=list)  # below that line, the innermost first
    entry: FrameType | None = None  # the outermost frame of those packages


def caller_of(frames: Iterable[FrameType]) -> Caller:
    """`frames` begin with the innermost one."""
    caller = Caller()
    for frame in frames:
        if not is_library(frame.f_code.co_filename):
            caller.place = short_place(f"{frame.f_code.co_filename}:{frame.f_lineno}")
            break
        module = str(frame.f_globals.get("__name__"))
        if module in _SCHEDULERS:
            break
        if (package := module.partition(".")[0]) not in _RUNTIME:
            caller.entry = frame
            caller.packages += [] if package in caller.packages else [package]
    return caller


def current_caller() -> Caller:
    return caller_of(_outwards(sys._getframe(1)))


def _outwards(frame: FrameType | None) -> Iterator[FrameType]:
    while frame:
        yield frame
        frame = frame.f_back


@cache
def short_place(place: str) -> str:
    """PATH:LINE, relative to the working directory if the file is below it."""
    relative = os.path.relpath(place)
    return os.path.basename(place) if relative.startswith(os.pardir) else relative
