"""Locks that a background thread renews.

A hold counts from the moment when its request left, so it ends here before it ends in the cluster.
"""

import math
import os
import secrets
import socket
import threading
from collections.abc import Callable
from contextlib import suppress
from time import monotonic

from ._dispatcher import Dispatcher
from ._errors import InvalidRequest, KahunaError, LockBusy, LockLost, Unavailable, UnknownOutcome
from ._protocol import Kind, Outcome
from ._schema import Acquire, Granted, Owner, Request
from ._values import seconds, to_bytes, ttl_ms

SAFE_SHARE = 0.9  # of the ttl; the rest allows for clocks that run at different rates
WAIT_S_MAX = 30.0  # of one request; the next request keeps its place in the queue
WITHDRAW_S = 1.0
_TOO_LATE = "the cluster did not confirm it in time"
_TAKEN = "it expired or was unlocked by force"


class Lock:
    """One hold of a lock, from Client.lock(). It is neither reentrant nor reusable.

    It belongs to the process that acquired it. A forked child neither holds nor releases it.
    """

    name: str
    token: int
    """The fencing token, once acquired. Each new holder gets a higher one."""
    lost: threading.Event
    """Set when the hold ends before its release."""

    def __init__(
        self,
        dispatcher: Dispatcher,
        name: str,
        *,
        ttl: float,
        wait: float | None,
        shared: bool,
        on_lost: Callable[[LockLost], object] | None,
    ) -> None:
        self.name, self.token, self.lost = name, -1, threading.Event()
        self._dispatcher, self._shared, self._on_lost = dispatcher, shared, on_lost
        self._ttl = seconds("ttl", ttl, least=0.1, most=86400)
        self._wait = math.inf if wait is None else seconds("wait", wait, least=0)
        self._key = b"__kahuna:~lock:" + to_bytes(name)
        self._owner = b""
        self._safe_until = -math.inf
        self._holder_pid: int | None = None
        self._released = threading.Event()
        self._mutex = threading.Lock()
        self._loss: LockLost | None = None

    def __enter__(self) -> "Lock":
        self.acquire()
        return self

    def __exit__(self, kind: object, error: object, traceback: object) -> None:
        try:
            self.release()
        except LockLost:
            if error is None:
                raise

    @property
    def held(self) -> bool:
        """Whether the hold lasts, by this machine's clock and the latest renewal."""
        return self._holder_pid == os.getpid() and self._lasts()

    def check(self) -> None:
        """Raises LockLost unless the lock is held."""
        if self._holder_pid not in (None, os.getpid()):
            raise LockLost(f"the lock {self.name!r} belongs to the process that forked this one")
        if not self.held:
            raise self._loss or LockLost(f"the lock {self.name!r} is not held")

    def acquire(self) -> None:
        """Waits for the lock and starts to renew it. Raises LockBusy after `wait`."""
        with self._mutex:
            if self._owner:
                raise InvalidRequest("a Lock serves for one hold; call Client.lock() again")
            self._owner = secrets.token_hex(16).encode()
        deadline = monotonic() + self._wait
        try:
            while not self._take(max(0, min(deadline - monotonic(), WAIT_S_MAX))):
                if monotonic() >= deadline:
                    raise LockBusy(f"the lock {self.name!r} was not free within {self._wait} s")
        except BaseException as error:
            if self.token >= 0 or not isinstance(error, LockBusy):  # it may have been granted
                with suppress(KahunaError):
                    self._ask(Kind.UNLOCK, WITHDRAW_S)
            raise
        self._holder_pid = os.getpid()
        threading.Thread(target=self._keep, name=f"kahuna lock {self.name}", daemon=True).start()

    def release(self) -> None:
        """Ends the hold. Raises LockLost if it had ended before.

        If the cluster cannot be reached, the lock expires after its ttl, and nothing is raised.
        """
        if self._holder_pid != os.getpid():
            return
        with self._mutex:
            if self._released.is_set():
                return
            reason = None if self.held else _TOO_LATE
            self._released.set()
        with suppress(KahunaError):
            timeout = WITHDRAW_S if reason else min(self._ttl, self._dispatcher.timeout)
            # An unlock that arrives after the expiry says nothing about the time of the hold.
            if not self._ask(Kind.UNLOCK, timeout) and monotonic() < self._safe_until:
                reason = _TAKEN
        if reason:
            self._lose(reason)
        if self._loss:
            raise self._loss

    def _take(self, wait: float) -> bool:
        body = Acquire(
            owner=self._owner,
            ttl_ms=ttl_ms(self._ttl),
            shared=self._shared,
            about=to_bytes(f"{socket.gethostname()}:{os.getpid()}"),
            wait_ms=math.ceil(wait * 1000),
        )
        sent = monotonic()
        request = Request(kind=Kind.LOCK, key=self._key, body=body.encode())
        response = self._dispatcher.ask(request, waits=wait)
        if response.outcome != Outcome.DONE:
            return False
        self.token = response.revision
        lasts = min(self._ttl, Granted.decode(response.body).left_ms / 1000)
        if monotonic() - sent > lasts / 10:  # the time of the grant is too uncertain
            sent, lasts = monotonic(), self._ttl
            if not self._ask(Kind.RENEW, self._dispatcher.timeout):
                return False
        self._safe_until = sent + lasts * SAFE_SHARE
        return self._lasts()

    def _lasts(self) -> bool:
        return not (self._loss or self._released.is_set()) and monotonic() < self._safe_until

    def _ask(self, kind: Kind, timeout: float) -> bool:
        body = Owner(owner=self._owner, ttl_ms=ttl_ms(self._ttl) if kind == Kind.RENEW else 0)
        request = Request(kind=kind, key=self._key, body=body.encode())
        return self._dispatcher.ask(request, timeout).outcome == Outcome.DONE

    def _keep(self) -> None:
        while not self._released.wait((self._safe_until - monotonic()) / 3):
            reason = self._renew()
            if reason and not self._released.is_set():
                self._lose(reason)
                return

    def _renew(self) -> str | None:
        """Returns the reason if the hold is lost."""
        sent = monotonic()
        try:
            if not self._ask(Kind.RENEW, self._safe_until - sent):
                return _TAKEN
        except (Unavailable, UnknownOutcome):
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
            self._loss = LockLost(f"the lock {self.name!r} was lost: {reason}")
        self.lost.set()
        if self._on_lost:
            self._on_lost(self._loss)
