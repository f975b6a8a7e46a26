"""Adds the ends of the servers' logs to the report of a failed test."""

import sys
import unittest
from collections.abc import Callable
from typing import Any

_tails: list[Callable[[], str]] = []  # of the processes that are not closed


def register(tail: Callable[[], str]) -> None:
    _tails.append(tail)


def unregister(tail: Callable[[], str]) -> None:
    """If an exception is ending the process, the exception keeps the log."""
    if tail in _tails:
        _tails.remove(tail)
        if error := sys.exception():
            attach(error, tail)


def attach(error: BaseException, *tails: Callable[[], str]) -> None:
    for tail in tails:
        if (text := tail()) and text not in getattr(error, "__notes__", []):
            error.add_note(text)


class _Result(unittest.TextTestResult):
    """unittest reports a failure before it runs the cleanups, which see no exception."""

    def addError(self, test: unittest.TestCase, err: Any) -> None:
        attach(err[1], *_tails)
        super().addError(test, err)

    def addFailure(self, test: unittest.TestCase, err: Any) -> None:
        attach(err[1], *_tails)
        super().addFailure(test, err)

    def addSubTest(self, test: unittest.TestCase, subtest: unittest.TestCase, err: Any) -> None:
        if err and self.wasSuccessful():  # many subtests may fail for one cause
            attach(err[1], *_tails)
        super().addSubTest(test, subtest, err)


unittest.TextTestRunner.resultclass = _Result  # type: ignore[assignment]  # the stubs disagree about the stream
