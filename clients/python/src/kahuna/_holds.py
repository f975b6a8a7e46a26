"""The base of locks and leases: a hold that a background task renews.

A hold counts from the moment when its request left, so it ends here before it ends in the cluster.
"""

import inspect
import math
import os
import threading
from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING, Self, cast

from ._dispatcher import Dispatcher
from ._errors import Closed, InvalidRequest, KahunaError, Unavailable, UnknownOutcome

if TYPE_CHECKING:
    import asyncio

SAFE_SHARE = 0.9  # of the ttl; the rest allows for clocks that run at different rates
WITHDRAW_S = 1.0
_TOO_LATE = "the cluster did not confirm it in time"


class Hold[E: KahunaError]:
    """It is neither reentrant nor reusable.

    It belongs to the process that acquired it. A forked child neither holds nor releases it.
    """

    lost: asyncio.Event
    """An event that is set when the hold ends before its release."""
    _LOSS: Callable[[str], E]
    _TAKEN: str  # the reason when the cluster refuses a renewal

    def __init__(
        self, dispatcher: Dispatcher, title: str, ttl: float, on_lost: Callable[[E], object] | None
    ) -> None:
        if inspect.iscoroutinefunction(on_lost):
            raise InvalidRequest("on_lost would never run: pass a function without async")
        self._dispatcher, self._runtime = dispatcher, dispatcher.runtime
        self._title, self._ttl, self._on_lost = title, ttl, on_lost
        self.lost = cast("asyncio.Event", self._runtime.signal())  # _blocking.py casts it back
        self._released = self._runtime.signal()
        self._safe_until = -math.inf
        self._holder_pid: int | None = None
        self._is_used = False
        self._mutex = threading.Lock()
        self._loss: E | None = None
        self._unreported: list[E] = []  # the loss by a close, until on_lost has got it

    async def __aenter__(self) -> Self:
        await self.acquire()
        return self

    async def __aexit__(self, kind: object, error: object, traceback: object) -> None:
        try:
            await self.release()
        except KahunaError:
            if error is None:
                raise

    @property
    def held(self) -> bool:
        """Whether the hold lasts, by this machine's clock and the latest renewal."""
        return self._holder_pid == os.getpid() and self._lasts()

    def check(self) -> None:
        """Raises LockLost or LeaseLost unless the hold lasts."""
        if self._holder_pid not in (None, os.getpid()):
            raise self._LOSS(f"{self._title} belongs to the process that forked this one")
        if not self.held:
            raise self._loss or self._LOSS(f"{self._title} is not held")

    async def acquire(self) -> None:
        """Begins the hold, and starts to renew it. A lock raises LockBusy after its `wait`."""
        with self._mutex:
            if self._is_used:
                raise InvalidRequest(
                    f"{self._title} serves for one hold; get another from the client"
                )
            self._is_used = True
        self._dispatcher.register(self)
        try:
            await self._begin()
        except BaseException as error:
            if not self._dispatcher.is_closed:
                await self._give_up()
                raise
            if not isinstance(error, KahunaError):
                raise
        self._holder_pid = os.getpid()
        if self._dispatcher.is_closed:
            self._holder_pid = None
            raise Closed(f"the client was closed while it acquired {self._title}")
        self._runtime.spawn(self._keep, f"kahuna: {self._title}")

    async def release(self) -> None:
        """Ends the hold. Raises LockLost or LeaseLost if it had ended before.

        If the cluster cannot be reached, the hold expires after its ttl, and nothing is raised.
        It does nothing if the client's close() has released the hold.
        """
        if self._holder_pid != os.getpid():
            return
        with self._mutex:
            if self._released.is_set():
                return
            was_held = not self._loss and self._runtime.now() < self._safe_until
            self._released.set()
        await self._runtime.shield(self._finish(was_held))
        if self._loss:
            raise self._loss

    def _on_close(self) -> None:
        if not self.held:  # release() or the renewing task reports an earlier loss
            return
        with suppress(RuntimeError):  # the event loop of a waiter is closed
            self._released.set()
        self._loss = self._LOSS(f"{self._title} was lost: the client was closed")
        self._unreported.append(self._loss)
        with suppress(RuntimeError):
            self.lost.set()

    async def _free(self, timeout: float) -> None:
        """The holder is notified before another can get the lock."""
        try:
            if self._unreported and self._on_lost:
                self._on_lost(self._unreported.pop())
        finally:
            await self._withdraw(timeout)

    async def _withdraw(self, timeout: float) -> None:
        """Ends a hold that the cluster may have granted."""
        with suppress(KahunaError):
            await self._end(timeout)

    async def _give_up(self) -> None:
        """_begin() has failed."""
        self._dispatcher.unregister(self)

    async def _begin(self) -> None:
        """Sets `_safe_until`."""
        raise NotImplementedError

    async def _extend(self, timeout: float) -> bool:
        raise NotImplementedError

    async def _end(self, timeout: float) -> bool:
        raise NotImplementedError

    async def _finish(self, was_held: bool) -> None:
        reason = None if was_held else _TOO_LATE
        with suppress(KahunaError):
            timeout = min(self._ttl, self._dispatcher.timeout) if was_held else WITHDRAW_S
            # A request that arrives after the expiry says nothing about the time of the hold.
            if not await self._end(timeout) and self._runtime.now() < self._safe_until:
                reason = reason if self._dispatcher.is_closed else self._TAKEN
        self._dispatcher.unregister(self)
        if reason:
            self._lose(reason)

    def _lasts(self) -> bool:
        has_ended = self._loss or self._released.is_set()
        return not has_ended and self._runtime.now() < self._safe_until

    async def _keep(self) -> None:
        runtime = self._runtime
        while not await runtime.wait(self._released, (self._safe_until - runtime.now()) / 3):
            reason = await self._renew()
            if reason and not self._released.is_set():
                self._dispatcher.unregister(self)
                self._lose(reason)
                return

    async def _renew(self) -> str | None:
        """Returns the reason if the hold is lost."""
        sent = self._runtime.now()
        try:
            if not await self._extend(self._safe_until - sent):
                return self._TAKEN
        except Unavailable, UnknownOutcome:
            return None if self.held else _TOO_LATE
        except KahunaError as error:
            return str(error)
        if not self.held:
            return _TOO_LATE
        self._safe_until = sent + self._ttl * SAFE_SHARE
        return None

    def _lose(self, reason: str) -> None:
        with self._mutex:
            if self._loss:
                return
            self._loss = self._LOSS(f"{self._title} was lost: {reason}")
        self.lost.set()
        if self._on_lost:
            self._on_lost(self._loss)
