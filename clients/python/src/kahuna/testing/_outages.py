"""Decides whether an uncaught error only ends its process.

The decision rests on the requests of the process and their replies. It knows the classes of Python
and of Kahuna's client, and those of no other library.
"""

import asyncio
import enum
import re
import sys
import traceback
from dataclasses import dataclass

from .. import _errors
from ._callers import Caller, caller_of
from ._origins import is_library

_OUTAGES = (
    ConnectionError,
    TimeoutError,
    asyncio.IncompleteReadError,
    _errors.Compacted,
    _errors.Conflict,
    _errors.LeaseLost,
    _errors.LockBusy,
    _errors.LockLost,
    _errors.Unavailable,
    _errors.UnknownOutcome,
)
_MARK, _EXCHANGE = "_kahuna_is_outage", "_kahuna_exchange"
_UNAVAILABLE = re.compile(
    rb"(?:^|\n)-(?:TRYAGAIN|CLUSTERDOWN|LOADING|ERR outcome unknown)"
    rb"|^HTTP/1\.1 5|etcdserver: requested lease not found"
)
_REJECTED = re.compile(rb"(?:^|\n)-[A-Z]{3}|^HTTP/1\.1 4")
# The arguments of a Redis command that can be keys: no numbers, and no words such as SET or PX.
_KEY = re.compile(rb"\$\d+\r\n(?![A-Z]+\r|[\d.-]+\r)([^\r]{1,300})(?=\r)")
_NIL = (b"$-1\r\n", b"_\r\n")
_SEARCHED_BYTES_MAX = 4096
_EXPIRY_NS_MIN = 10_000_000  # no lock has a shorter time to live or timeout
_CAUSES_MAX = 20


class _Reply(enum.IntEnum):
    """A greater one replaces a lesser one."""

    NONE = 0
    PLAIN = 1
    LATE = 2  # a lock can have expired or be busy, so a library may report that
    REJECTED = 3  # the request was wrong
    OUTAGE = 4


@dataclass
class Exchange:
    """One request and its reply."""

    since_ns: int  # when the process first used one of the request's keys
    is_conditional: bool
    owner: str | None  # the library that has sent it from a thread or task of its own
    is_retry: bool = False  # an earlier request of the same call may have taken effect
    reply: _Reply = _Reply.NONE

    def on_node_data(self, data: bytes, now_ns: int) -> None:
        data = data[:_SEARCHED_BYTES_MAX]
        is_late = now_ns - self.since_ns >= _EXPIRY_NS_MIN or (self.is_conditional and data in _NIL)
        reply = _Reply.LATE if is_late or self.is_retry else _Reply.PLAIN
        if _UNAVAILABLE.search(data):
            reply = _Reply.OUTAGE
        elif _REJECTED.search(data):
            reply = _Reply.REJECTED
        self.reply = max(self.reply, reply)

    def on_other_data(self) -> None:
        self.reply = max(self.reply, _Reply.PLAIN)

    def on_end(self, is_orderly: bool) -> None:
        if self.reply == _Reply.NONE or not is_orderly:
            self.reply = _Reply.OUTAGE


class Exchanges:
    """Those of one process."""

    def __init__(self) -> None:
        self._latest: dict[str, Exchange] = {}  # by library
        self._first_uses: dict[bytes, int] = {}  # of keys

    def begin(self, caller: Caller, request: bytes, now_ns: int) -> Exchange:
        request = request[:_SEARCHED_BYTES_MAX]
        uses = [self._first_uses.setdefault(key, now_ns) for key in _KEY.findall(request)]
        owner = caller.packages[-1] if caller.packages and not caller.place else None
        exchange = Exchange(min(uses, default=now_ns), b"\nNX\r" in request, owner)
        self._latest.update(dict.fromkeys(caller.packages, exchange))
        if caller.entry:  # a traceback has this frame if the same call raises the error
            earlier = caller.entry.f_locals.get(_EXCHANGE)
            exchange.is_retry = bool(
                earlier and (earlier.is_retry or earlier.reply == _Reply.OUTAGE)
            )
            caller.entry.f_locals[_EXCHANGE] = exchange
        return exchange

    def explain(self, error: BaseException, by_own_call: bool = False) -> bool:
        """Whether the library that has raised the error had a cause outside of the application."""
        frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
        caller = caller_of(reversed(frames))
        own = caller.entry.f_locals.get(_EXCHANGE) if caller.entry else None
        if own and own.reply >= _Reply.LATE:
            return bool(own.reply != _Reply.REJECTED)
        return not by_own_call and any(
            latest.reply == _Reply.OUTAGE or (latest.reply == _Reply.LATE and latest.owner == name)
            for name in caller.packages
            if (latest := self._latest.get(name))
        )


def mark_as_outage(error: BaseException) -> None:
    vars(error)[_MARK] = True


def is_outage(error: BaseException, exchanges: Exchanges, depth: int = 0) -> bool:
    """Whether faults or other processes explain the error."""
    if isinstance(error, AssertionError) or depth > _CAUSES_MAX:
        return False
    if isinstance(group := getattr(error, "exceptions", None), tuple) and group:
        return all(is_outage(each, exchanges, depth + 1) for each in group)
    if isinstance(error, _OUTAGES) or _MARK in vars(error):
        return True
    if type(error) in (Exception, RuntimeError):  # a small library has no class of its own
        return exchanges.explain(error, by_own_call=True)
    path = getattr(sys.modules.get(type(error).__module__), "__file__", None)
    if not (path and is_library(path)) and type(error) is not OSError:
        return False
    cause = error.__cause__ or _wrapped_context(error)
    return bool(cause and is_outage(cause, exchanges, depth + 1)) or exchanges.explain(error)


def _wrapped_context(error: BaseException) -> BaseException | None:
    """None if a library has made a new error of a call in the application's `except` block."""
    context = error.__context__
    if not context or not context.__traceback__:
        return context
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    is_raised_by_library = bool(frames) and is_library(frames[-1].f_code.co_filename)
    is_caught_by_library = is_library(context.__traceback__.tb_frame.f_code.co_filename)
    return context if is_caught_by_library or not is_raised_by_library else None
