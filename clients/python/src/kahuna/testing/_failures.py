"""The place of a failure, and what makes two failures the same."""

import os
import sys
import traceback
from contextlib import suppress
from types import FrameType

from ._origins import OWN, is_library


class SimulationError(Exception):
    """The test cannot be simulated as it is written, or it shows nothing."""


class Unwind(BaseException):
    """Ends the test's function after its run."""


def _place(frames: list[tuple[FrameType, int]]) -> str:
    """The innermost line of the application, or else of a library. It comes last in `frames`."""
    places = [(frame.f_code.co_filename, line) for frame, line in frames]
    own = [each for each in places if not is_library(each[0])]
    installed = [each for each in places if not each[0].startswith((OWN, "<"))]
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
