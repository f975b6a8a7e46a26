"""Sequences of 64-bit numbers."""

from . import _schema
from ._dispatcher import Dispatcher
from ._errors import InvalidRequest, NotFound
from ._protocol import Kind, Outcome
from ._values import check_flags, to_bytes

PREFIX = b"__kahuna:~seq:"
GAPLESS = b"gapless"  # the reply to `unless_gapless`


def no_sequence(name: str) -> NotFound:
    return NotFound(f"there is no sequence {name!r}; call create() first")


def number_after(record: bytes, taken: int) -> int:
    """The number that a sequence gives once so many others were taken."""
    its = _schema.Sequence.decode(record)
    first, end = (its.min, its.max) if its.increment > 0 else (its.max, its.min)
    left = 0 if its.exhausted else (end - its.next) // its.increment + 1
    if taken < left:
        return its.next + taken * its.increment
    if not its.cycle:
        raise InvalidRequest("the sequence has no more values", reason="sequence-exhausted")
    return first + (taken - left) % ((end - first) // its.increment + 1) * its.increment


class Sequence:
    """Gives out each number once. It comes from Client.sequence()."""

    def __init__(self, dispatcher: Dispatcher, name: str) -> None:
        self.name = name
        self._dispatcher = dispatcher

    async def create(
        self,
        *,
        start: int = 1,
        increment: int = 1,
        min: int | None = None,
        max: int | None = None,
        cycle: bool = False,
        gapless: bool = False,
    ) -> bool:
        """Returns False if it exists. Unless it is `gapless`, a failover may skip numbers."""
        check_flags(cycle=cycle, gapless=gapless)
        if min is None:
            min = start if increment > 0 else -(2**63)
        if max is None:
            max = 2**63 - 1 if increment > 0 else start
        body = _schema.Sequence(increment, min, max, cycle, gapless, next=start)
        return (await self._call(Kind.SEQUENCE_CREATE, body.encode())).outcome == Outcome.DONE

    async def alter(
        self,
        *,
        next: int | None = None,
        increment: int | None = None,
        min: int | None = None,
        max: int | None = None,
        cycle: bool | None = None,
        gapless: bool | None = None,
    ) -> None:
        """Changes the given settings. Raises NotFound."""
        check_flags(cycle=cycle, gapless=gapless)
        body = _schema.Alter(increment, min, max, cycle, gapless, next)
        await self._use(Kind.SEQUENCE_ALTER, body.encode())

    async def next(self, *, idempotency_key: str = "") -> int:
        """Takes a number. A key that is repeated within ten minutes gets the same number."""
        return (await self.reserve(1, idempotency_key=idempotency_key))[0]

    async def reserve(self, count: int, *, idempotency_key: str = "") -> range:
        """Takes `count` consecutive numbers. Raises NotFound."""
        body = _schema.Next(count=count, idempotency=to_bytes(idempotency_key))
        taken = _schema.Values.decode(await self._use(Kind.SEQUENCE_NEXT, body.encode()))
        step = (taken.last - taken.first) // (taken.count - 1) if taken.count > 1 else 1
        return range(taken.first, taken.last + step, step)

    async def delete(self) -> bool:
        """Returns False if it did not exist."""
        return (await self._call(Kind.SEQUENCE_DELETE, b"")).outcome == Outcome.DONE

    async def _use(self, kind: Kind, body: bytes) -> bytes:
        response = await self._call(kind, body)
        if response.outcome != Outcome.DONE:
            raise no_sequence(self.name)
        return response.body

    async def _call(self, kind: Kind, body: bytes) -> _schema.Response:
        key = PREFIX + to_bytes(self.name)
        return await self._dispatcher.call(_schema.Request(kind=kind, key=key, body=body))
