"""The automatic locks of a transaction, as in kahuna/txn/attempt_claims.cc.

They only save attempts, and they expire. So a failed request for them is no error.
"""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress

from . import _schema
from ._deadline import Deadline
from ._dispatcher import Dispatcher
from ._errors import KahunaError, Unavailable
from ._positions import key_of
from ._protocol import Kind, Outcome
from ._schema import Claim, Request, Response

Range = tuple[bytes, bytes]  # positions; without an end, one key
QUEUED_READS_MAX = 16  # an attempt with more reads queues no more
CLAIMS_MAX, CLAIM_BYTES_MAX = 4096 - QUEUED_READS_MAX - 1, 1 << 20
REQUEST_S_MIN = 1.0


def fitting(locks: Iterable[tuple[Range, bool]]) -> Iterator[tuple[Range, bool]]:
    """Yields the first locks, as many as one request takes."""
    size = 0
    for count, lock in enumerate(locks):
        size += sum(map(len, lock[0]))
        if count == CLAIMS_MAX or size > CLAIM_BYTES_MAX:
            return
        yield lock


class Claims:
    """All attempts of a transaction share it. Another thread may call renew()."""

    def __init__(self, dispatcher: Dispatcher, deadline: Deadline) -> None:
        self.age = 0  # names the owner of the locks; an older transaction has priority
        self.wanted: dict[Range, bool] = {}  # True: exclusive
        self.held: set[Range] = set()
        # Long claims need an earlier attempt that has written, or keys without snapshots.
        self.are_long = dispatcher.ephemeral
        self.is_reserved = False  # the leaders may keep the keys of a large attempt
        self.is_closed = False  # the transaction has ended
        self._dispatcher, self._deadline = dispatcher, deadline

    @property
    def needs_release(self) -> bool:
        return bool(self.held or self.is_reserved)

    def set_age(self, now: int) -> None:
        """Many transactions begin at one moment, but their ages must differ."""
        tie = self._dispatcher.runtime.random.getrandbits(16)
        self.age = self.age or now & ~0xFFFF | tie

    def want(self, ranges: Iterable[Range], exclusive: bool) -> None:
        size = sum(len(start) + len(end) for start, end in self.wanted)
        for each in ranges:
            if each not in self.wanted:
                size += len(each[0]) + len(each[1])
                if size > CLAIM_BYTES_MAX or len(self.wanted) >= CLAIMS_MAX:
                    continue
            self.wanted[each] = exclusive or self.wanted.get(each, False)

    async def on_queued(self, position: bytes, response: Response) -> None:
        """A read has locked its key, or may have."""
        self.age = self.age or response.age
        self.wanted[position, b""] = True
        self.held.add((position, b""))
        if self.is_closed:
            await self.release()

    async def take(self) -> Response | None:
        """Waits for the wanted locks. None: the request has failed."""
        if self._dispatcher.is_saturated():  # the request may wait behind waiters for these locks
            await self.release()
        claims = (Claim(*each, mode, each in self.held) for each, mode in self.wanted.items())
        body = _schema.Claims(snapshot=not self._dispatcher.ephemeral)
        body.has_no_writes = not self.are_long
        request = self._request(body, claims)
        self.held = set(self.wanted)  # a cancelled wait may have got them
        timeout, until = max(self._deadline.left, REQUEST_S_MIN), self._deadline.until()
        try:
            response = await self._dispatcher.call(request, timeout, until=until)
        except KahunaError:
            self.held.clear()
            return None
        self.age = self.age or response.age
        if response.outcome != Outcome.DONE:
            self._deadline.conflict = response.value or self._deadline.conflict
            self.held.clear()
        return response

    async def renew(self, locks: Mapping[Range, bool]) -> bool:
        """Renews explicit locks too, or without locks the reservation. False: no later one can."""
        claims = (Claim(*each, mode) for each, mode in locks.items())
        request = self._request(_schema.Claims(renews=True), claims)
        try:
            await self._dispatcher.call(request, REQUEST_S_MIN, is_urgent=True)
        except KahunaError as error:
            return isinstance(error, Unavailable)
        return True

    async def release(self) -> None:
        locks = {each: self.wanted[each] for each in sorted(self.held)}
        self.held.clear()
        if locks:
            await self._send_release(locks)

    async def close(self) -> None:
        self.is_closed = True
        try:
            await self.release()
            await self._end_reservation()
        finally:
            self._dispatcher.unregister(self)

    def _on_close(self) -> None:
        self.is_closed = True

    async def _free(self, timeout: float) -> None:
        """The transaction's thread may change `held` meanwhile, so it releases all wanted locks."""
        if locks := self.wanted.copy():
            await self._send_release(locks)
        await self._end_reservation()

    async def _end_reservation(self) -> None:
        if self.is_reserved:  # a release without claims ends the reservation
            await self._send_release({})

    async def _send_release(self, locks: Mapping[Range, bool]) -> None:
        body = _schema.Claims(snapshot=not self._dispatcher.ephemeral, releases=True)
        claims = (Claim(*each, mode, held=True) for each, mode in fitting(locks.items()))
        request, until = self._request(body, claims), self._deadline.end_of_release()
        with suppress(KahunaError):
            await self._dispatcher.call(request, is_urgent=True, is_release=True, until=until)

    def _request(self, body: _schema.Claims, claims: Iterable[Claim]) -> Request:
        body.age = self.age
        body.claims = tuple(sorted(claims, key=lambda each: (each.from_, each.to)))
        # The key only chooses the node that sends the claims to their partitions.
        key = next((key_of(each.from_) for each in body.claims if not each.to), b"/")
        return Request(kind=Kind.CLAIM, key=key, body=body.encode())
