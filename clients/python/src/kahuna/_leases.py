"""Leases: keys that are deleted together when their holder stops renewing."""

import os
import re
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Protocol

from . import _schema
from ._dispatcher import Call, Dispatcher
from ._errors import InvalidRequest, LeaseLost, Unavailable, UnknownOutcome
from ._holds import SAFE_SHARE, Hold
from ._protocol import Kind, Outcome
from ._schema import Request, Response
from ._values import seconds, to_text, ttl_ms

ATTACHMENTS_MAX = 4


class HasId(Protocol):
    @property
    def id(self) -> str: ...


class Lease(Hold[LeaseLost]):
    """A lease, from Client.lease(). Its release deletes its keys."""

    id: str
    """Other processes, and the command line, name the lease by this."""
    _LOSS, _TAKEN = LeaseLost, "it expired or was revoked"

    def __init__(
        self, dispatcher: Dispatcher, ttl: float, on_lost: Callable[[LeaseLost], object] | None
    ) -> None:
        super().__init__(dispatcher, "the lease", seconds("ttl", ttl, least=1), on_lost)
        self._draw_id()

    def _draw_id(self) -> None:
        self.id, self._id_pid = f"{self._runtime.random.randrange(1, 2**64):016x}", os.getpid()
        self._title = f"the lease {self.id}"

    async def _begin(self) -> None:
        if self._id_pid != os.getpid():  # the release of one forked child would end all its copies
            self._draw_id()
        sent = self._runtime.now()
        await self._call(Kind.LEASE_GRANT, ttl_ms(self._ttl), self._dispatcher.timeout)
        while self._runtime.now() - sent > self._ttl / 2:  # too little of it is certain
            sent = self._runtime.now()
            if not await self._extend(self._ttl / 2):
                raise LeaseLost(f"{self._title} expired before its grant arrived; raise the ttl")
        self._safe_until = sent + self._ttl * SAFE_SHARE

    async def _extend(self, timeout: float) -> bool:
        return await self._call(Kind.LEASE_RENEW, 0, timeout)

    async def _end(self, timeout: float) -> bool:
        return await self._call(Kind.LEASE_REVOKE, 0, timeout)

    async def _call(self, kind: Kind, new_ttl_ms: int, timeout: float) -> bool:
        request = Request(kind=kind, key=self.id.encode(), body=_schema.Grant(new_ttl_ms).encode())
        response = await self._dispatcher.call(
            request, timeout, is_urgent=True, is_release=kind == Kind.LEASE_REVOKE
        )
        return response.outcome == Outcome.DONE


@dataclass(frozen=True)
class LeaseInfo:
    granted: float
    ttl: float
    """The seconds that are left unless it is renewed."""
    keys: tuple[str, ...]
    """The keys that belong to it now."""


def key_of_lease(lease: HasId | str) -> bytes:
    name = getattr(lease, "id", lease)
    if not isinstance(name, str) or not re.fullmatch("[0-9a-fA-F]{1,16}", name.strip()):
        raise InvalidRequest(f"lease is {lease!r}; pass a Lease or its id")
    return b"%016x" % int(name, 16)


async def show_lease(dispatcher: Dispatcher, lease: HasId | str) -> LeaseInfo | None:
    keys: list[str] = []
    page = _schema.Shown()
    while True:
        body = _schema.Show(page.next).encode()
        response = await dispatcher.call(
            Request(kind=Kind.LEASE_SHOW, key=key_of_lease(lease), body=body)
        )
        if response.outcome not in (Outcome.DONE, Outcome.FOUND):
            return None
        page = _schema.Shown.decode(response.body)
        keys += (to_text(key.bytes) for key in page.keys)
        if page.ended:
            return None
        if not page.next:
            return LeaseInfo(page.ttl_ms / 1000, page.left_ms / 1000, tuple(keys))


async def revoke_lease(dispatcher: Dispatcher, lease: HasId | str) -> bool:
    body = _schema.Grant().encode()
    request = Request(kind=Kind.LEASE_REVOKE, key=key_of_lease(lease), body=body)
    return (await dispatcher.call(request)).outcome == Outcome.DONE


async def attach(call: Call, name: bytes, key: bytes) -> _schema.Attached:
    """The lease lists the key before its write. The write carries the returned proof of that."""
    request = Request(kind=Kind.LEASE_ATTACH, key=name, body=_schema.Attach(key).encode())
    try:
        response = await call(request)
    except UnknownOutcome:
        raise Unavailable("the lease did not answer in time; the key was not written") from None
    if response.outcome != Outcome.DONE:
        raise _ended(name)
    return _schema.Attached.decode(response.body)


def _ended(name: bytes) -> LeaseLost:
    return LeaseLost(f"the lease {name.decode()} has ended, or was never acquired")


async def put_under(dispatcher: Dispatcher, lease: HasId | str, put: Request) -> Response:
    name = key_of_lease(lease)
    for _ in range(ATTACHMENTS_MAX):
        proof = await attach(dispatcher.call, name, put.key)
        body = _schema.Put(lease=int(name, 16), place=proof.place, attached=proof.stamp).encode()
        try:
            return await dispatcher.call(replace(put, kind=Kind.PUT, body=body))
        except InvalidRequest as error:
            # After a merge, the key's partition refuses earlier attachments of a living lease too.
            if error.reason != "lease-ended":
                raise
    # Only a failed attachment shows that the lease has ended.
    raise Unavailable(
        "the key's attachment to its lease was too old at each attempt; the key was not written"
    )
