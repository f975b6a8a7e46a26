"""Keeps the locks of one attempt while its body runs, from a thread or task of its own.

1. The first renewal follows the first lock after RENEWAL_S, so a quick body sends none.
2. One renewal is in flight at a time, and none begins after the transaction's timeout.
3. Claims and the reservation are left out while a write of the body may be waiting for them
   (_outside_writes.py).
"""

import sys
from collections.abc import Mapping
from contextlib import suppress

from ._claims import Claims, Range, fitting
from ._deadline import Deadline
from ._dispatcher import Dispatcher
from ._runtime import Signal

RENEWAL_S = 0.1


class Renewal:
    def __init__(self, dispatcher: Dispatcher, deadline: Deadline, claims: Claims) -> None:
        self._dispatcher, self._deadline, self._claims = dispatcher, deadline, claims
        self.outside_writes: list[float] | None = None  # set with the claims
        self._claimed: list[tuple[Range, bool]] = []  # True: exclusive
        self._explicit: list[tuple[Range, bool]] = []
        self._stopped: Signal | None = None
        self._has_ended = self._has_reservation = False

    def add_claims(self, claims: Mapping[Range, bool]) -> None:
        self._claimed, self.outside_writes = list(claims.items()), []
        self._start()

    def add_reservation(self) -> None:
        self._has_reservation = True
        self.add_claims({})

    def add_lock(self, span: Range, exclusive: bool) -> None:
        self._explicit.append((span, exclusive))
        self._start()

    def _start(self) -> None:
        # A program that exits can start no thread. The commit validates the reads in any case.
        if self._stopped or self._has_ended or sys.is_finalizing():
            return
        stopped = self._stopped = self._dispatcher.runtime.signal()
        with suppress(RuntimeError):
            self._dispatcher.runtime.spawn(lambda: self._run(stopped), "kahuna: renews locks")

    def stop(self) -> None:
        self._has_ended = True
        if self._stopped:
            self._stopped.set()

    async def _run(self, stopped: Signal) -> None:
        runtime, first = self._dispatcher.runtime, 0
        due = runtime.now() + RENEWAL_S
        while not await runtime.wait(stopped, max(0, due - runtime.now())):
            if runtime.now() >= self._deadline.end:
                return
            due = runtime.now() + RENEWAL_S
            oldest = min((self.outside_writes or []).copy(), default=runtime.now())
            is_blocked = runtime.now() - oldest >= RENEWAL_S
            if self._has_reservation and not is_blocked and not await self._claims.renew({}):
                return
            locks = self._explicit + ([] if is_blocked else self._claimed)
            if not locks:
                continue
            # More locks than one request takes are renewed in turns.
            part = list(fitting(locks[first:] + locks[:first]))
            first = (first + len(part)) % len(locks)
            if not await self._claims.renew(dict(part)):
                return
