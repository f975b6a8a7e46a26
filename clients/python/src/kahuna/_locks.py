"""Locks and their holders."""

import math
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, replace

from . import _schema
from ._dispatcher import Call, Dispatcher
from ._errors import InvalidRequest, KahunaError, LockBusy, LockLost
from ._holds import SAFE_SHARE, WITHDRAW_S, Hold
from ._listings import Names
from ._pages import Pages
from ._protocol import Kind, Outcome
from ._schema import Request
from ._values import check_flags, seconds, to_bytes, to_text, ttl_ms

PREFIX = b"__kahuna:~lock:"
WAIT_S_MAX = 30.0  # of one request; the next request keeps its place in the queue
ABOUT_BYTES_MAX = 256
HOLDERS_MAX = 1000


class Lock(Hold[LockLost]):
    """One hold of a lock, from Client.lock() or Election.campaign()."""

    name: str
    token: int
    """The fencing token, once acquired. Each new holder gets a higher one."""
    _LOSS, _TAKEN = LockLost, "it expired or was unlocked by force"

    def __init__(
        self,
        dispatcher: Dispatcher,
        name: str,
        *,
        ttl: float,
        wait: float | None,
        shared: bool,
        about: str | None,
        on_lost: Callable[[LockLost], object] | None,
        limit: int | None = None,
    ) -> None:
        check_flags(shared=shared)
        if limit is not None and (type(limit) is not int or not 1 <= limit <= HOLDERS_MAX):
            raise InvalidRequest(f"limit is {limit!r}; pass 1 to {HOLDERS_MAX} holders")
        if not isinstance(about, (str, type(None))):
            raise InvalidRequest(f"about is {about!r}; pass a text that describes the holder")
        ttl = seconds("ttl", ttl, least=0.1, most=86400)
        super().__init__(dispatcher, f"the lock {name!r}", ttl, on_lost)
        self.name, self.token, self.ephemeral = name, -1, dispatcher.ephemeral
        self._wait = math.inf if wait is None else seconds("wait", wait, least=0)
        self._key = PREFIX + to_bytes(name)
        self._acquire = _schema.Acquire(ttl_ms=ttl_ms(ttl), shared=shared and not limit)
        self._acquire.limit, self._holders = limit or 0, ""
        self._acquire.about = to_bytes(self._runtime.process_name() if about is None else about)
        if len(self._acquire.about) > ABOUT_BYTES_MAX:
            raise InvalidRequest(f"a holder's description has at most {ABOUT_BYTES_MAX} bytes")
        self._unanswered: Request | None = None

    async def _begin(self) -> None:
        self._acquire.owner = b"%032x" % self._runtime.random.getrandbits(128)
        deadline = self._runtime.now() + self._wait
        while not await self._take(max(0, min(deadline - self._runtime.now(), WAIT_S_MAX))):
            if self._runtime.now() >= deadline:
                holders = self._holders and f"; it is {self._holders}"
                raise LockBusy(f"{self._title} was not free within {self._wait} s{holders}")

    async def _give_up(self) -> None:
        async def withdraw() -> None:
            await self._withdraw(min(self._ttl, self._dispatcher.timeout))
            self._dispatcher.unregister(self)
            withdrawn.set()

        if self.token >= 0 or (self._unanswered and self._unanswered.again):
            withdrawn = self._runtime.signal()
            self._runtime.spawn(withdraw, f"kahuna: {self._title}")
            await self._runtime.wait(withdrawn, WITHDRAW_S)
        else:
            await super()._give_up()

    async def _take(self, wait: float) -> bool:
        body = replace(self._acquire, wait_ms=math.ceil(wait * 1000)).encode()
        sent, self._unanswered = (
            self._runtime.now(),
            Request(kind=Kind.LOCK, key=self._key, body=body),
        )
        response = await self._dispatcher.call(self._unanswered, waits=wait, is_urgent=wait > 0)
        if response.outcome != Outcome.DONE:
            self._unanswered, self._holders = None, response.body.decode(errors="replace")
            return False
        self.token, self._unanswered = response.revision, None  # a close must see one of the two
        lasts = min(self._ttl, _schema.Granted.decode(response.body).left_ms / 1000)
        if self._runtime.now() - sent > lasts / 10:  # the time of the grant is too uncertain
            sent, lasts = self._runtime.now(), self._ttl
            if not await self._extend(self._dispatcher.timeout):
                return False
        self._safe_until = sent + lasts * SAFE_SHARE
        return self._lasts()

    async def _withdraw(self, timeout: float) -> None:
        request = self._unanswered
        if request and request.client:
            # The request could arrive after the unlock. A copy that does not wait fixes its outcome.
            with suppress(KahunaError):
                copy = replace(request, body=self._acquire.encode(), again=True)
                await self._dispatcher.call(copy, timeout, is_urgent=True, is_release=True)
        elif self.token < 0:
            return
        await super()._withdraw(timeout)

    async def _extend(self, timeout: float) -> bool:
        return await self._call(Kind.RENEW, self._acquire.ttl_ms, timeout)

    async def _end(self, timeout: float) -> bool:
        return await self._call(Kind.UNLOCK, 0, timeout)

    async def _call(self, kind: Kind, new_ttl_ms: int, timeout: float) -> bool:
        body = _schema.Owner(self._acquire.owner, new_ttl_ms).encode()
        request = Request(kind=kind, key=self._key, body=body)
        response = await self._dispatcher.call(
            request, timeout, is_urgent=True, is_release=kind == Kind.UNLOCK
        )
        return response.outcome == Outcome.DONE


@dataclass(frozen=True)
class Holder:
    """A holder of a lock, or the leader of an election."""

    about: str
    token: int
    shared: bool
    ttl: float
    """The seconds that are left unless it renews."""
    limit: int | None = None
    """Of a semaphore."""


@dataclass(frozen=True)
class LockInfo:
    name: str
    holders: tuple[Holder, ...]
    """Empty if the lock is free."""
    waiting: int
    waiters: tuple[str, ...] = ()
    """The description of each, the next one first."""


async def show_lock(call: Call, name: str, names_waiters: bool = True) -> tuple[LockInfo, int]:
    """Also returns the revision of the lock's record."""
    body = _schema.LockQuery(names_waiters).encode()
    response = await call(Request(kind=Kind.LOCK_SHOW, key=PREFIX + to_bytes(name), body=body))
    held = _schema.Held.decode(response.body)
    holders = tuple(
        Holder(to_text(h.about), h.token, h.shared, h.left_ms / 1000, h.limit or None)
        for h in held.holders
    )
    waiters = tuple(to_text(each.about) for each in held.waiters)
    return LockInfo(name, holders, held.waiting, waiters), response.revision


class HeldLocks(Pages[LockInfo]):
    def __init__(self, dispatcher: Dispatcher, prefix: bytes) -> None:
        super().__init__()
        self._dispatcher, self._names = dispatcher, Names(dispatcher, PREFIX + prefix, 0)

    async def _fetch(self) -> list[LockInfo]:
        async for key in self._names:
            info, _ = await show_lock(self._dispatcher.call, key[len(PREFIX) :])
            if info.holders:
                return [info]
        self._has_ended = True
        return []
