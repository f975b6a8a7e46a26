"""Bounds the requests in flight, so that their timeouts do not run in a queue."""

import threading
from collections import OrderedDict

from ._errors import Unavailable
from ._runtime import Runtime, Signal

SLOTS = 64


class Slots:
    def __init__(self, runtime: Runtime) -> None:
        self._runtime, self._mutex = runtime, threading.Lock()
        self._free, self._served = SLOTS, 0
        self._waiters: OrderedDict[Signal, None] = OrderedDict()

    def are_taken(self) -> bool:
        return not self._free

    async def take(self, timeout: float, until: float | None) -> None:
        """Raises Unavailable at `until`, or else if no request is served for `timeout` seconds."""
        with self._mutex:
            if self._free:
                self._free -= 1
                return
            turn = self._runtime.signal()
            self._waiters[turn] = None
        try:
            served = self._served
            timeout = timeout if until is None else max(0, until - self._runtime.now())
            while not await self._runtime.wait(turn, timeout):
                if served == self._served or until is not None:
                    raise Unavailable("no node served the earlier requests in time")
                served = self._served
        except BaseException:
            with self._mutex:
                self._waiters.pop(turn, None)
            if turn.is_set():
                self.give_back(was_served=False)
            raise

    def give_back(self, was_served: bool) -> None:
        with self._mutex:
            self._served += was_served
            if self._waiters:
                self._waiters.popitem(last=False)[0].set()
            else:
                self._free += 1
