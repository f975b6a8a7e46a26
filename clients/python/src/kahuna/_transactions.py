"""Optimistic transactions.

All reads see one snapshot. The commit is one request, which writes only if every key that was read
still has its revision. A transaction that only reads ends without a request, unless a read was
uncertain (kahuna/node/transactions/read_confirmation.h).
"""

from collections.abc import Callable
from time import monotonic
from typing import NamedTuple, TypeVar

from . import _schema
from ._dispatcher import Dispatcher, attempts
from ._errors import Conflict, InvalidRequest
from ._protocol import FRESH, Kind, Outcome
from ._schema import Condition, Request, Step
from ._values import Entry, to_bytes, ttl_ms

T = TypeVar("T")
_OF_REVISION, _PUT, _DELETE = 4, 1, 2  # kahuna/partition/steps.h
# A deleted key's revisions start again after a day. No attempt may come near that age.
ATTEMPT_S_MAX = 300


class Restart(NamedTuple):
    """The start of the attempt after one that was not confirmed."""

    failures: int = 0
    at: int = FRESH
    certain: frozenset[bytes] = frozenset()  # keys that need no confirmation at `at`


class Transaction:
    """One attempt of Client.transaction(), for one thread. Reads see its own writes."""

    def __init__(self, dispatcher: Dispatcher, restart: Restart) -> None:
        self._dispatcher = dispatcher
        self._restart, self._next = restart, Restart()
        self._at = restart.at
        self._uncertain = False
        self._reads: dict[bytes, Entry | None] = {}
        self._writes: dict[bytes, Step] = {}
        self._ended = False

    def get(self, key: str) -> Entry | None:
        """Returns None if there is no such key."""
        name = self._name(key)
        if own := self._writes.get(name):
            return Entry(key, own.value, -1) if own.what == _PUT else None
        if name not in self._reads:
            request = Request(kind=Kind.READ, key=name, at=self._at, body=_schema.Read().encode())
            response = self._dispatcher.ask(request)
            self._at = response.at
            self._uncertain |= response.uncertain and name not in self._restart.certain
            found = response.outcome == Outcome.FOUND
            self._reads[name] = Entry(key, response.value, response.revision) if found else None
        return self._reads[name]

    def put(self, key: str, value: str | bytes, *, ttl: float | None = None) -> None:
        """Writes the key at the commit. It expires `ttl` seconds later."""
        name = self._name(key)
        self._writes[name] = Step(_PUT, name, to_bytes(value), ttl_ms(ttl))

    def delete(self, key: str) -> None:
        """Deletes the key at the commit."""
        name = self._name(key)
        self._writes[name] = Step(_DELETE, name)

    def _name(self, key: str) -> bytes:
        if self._ended:
            raise InvalidRequest("the transaction has ended; use it only inside its function")
        return to_bytes(key)

    def _confirm(self) -> bool:
        failures, keys = self._restart.failures + 1, tuple(map(_schema.Key, self._reads))
        body = _schema.Confirm(at=self._at, keys=keys, attempt=failures).encode()
        response = self._dispatcher.ask(Request(kind=Kind.CONFIRM, key=keys[0].bytes, body=body))
        self._next = Restart(failures)
        if response.version:
            self._next = Restart(failures, response.version, frozenset(self._reads))
        return response.outcome == Outcome.DONE

    def _commit(self) -> bool:
        if not self._writes:
            return not self._uncertain or len(self._reads) == 1 or self._confirm()
        if not self._reads:  # a timestamp orders it after all transactions that have ended
            self._dispatcher.ask(Request(kind=Kind.TIMESTAMP))
        conditions = tuple(
            Condition(key, of=_OF_REVISION, number=entry.revision if entry else -1)
            for key, entry in self._reads.items()
        )
        body = _schema.Transaction(conditions=conditions, then=tuple(self._writes.values()))
        request = Request(kind=Kind.COMMIT, key=body.then[0].key, body=body.encode())
        response = self._dispatcher.ask(request)
        return response.outcome == Outcome.DONE and _schema.Results.decode(response.body).held


def run_transaction(dispatcher: Dispatcher, body: Callable[[Transaction], T], timeout: float) -> T:
    restart = Restart()
    for _ in attempts(timeout):
        began, transaction = monotonic(), Transaction(dispatcher, restart)
        try:
            result = body(transaction)
        finally:
            transaction._ended = True
        if monotonic() - began > ATTEMPT_S_MAX:
            raise Conflict(f"the transaction took more than {ATTEMPT_S_MAX} s; do it in parts")
        if transaction._commit():
            return result
        restart = transaction._next
    raise Conflict(f"other writers overtook the transaction for {timeout} s; nothing was written")
