"""The automatic locks of a transaction, as in kahuna/txn/attempt_claims.cc.

They only save attempts, and they expire. So a failed request for them is no error.
"""

from collections.abc import Iterable
from contextlib import suppress

from . import _schema
from ._dispatcher import Dispatcher
from ._errors import KahunaError
from ._positions import key_of
from ._protocol import Kind, Outcome
from ._schema import Request, Response

Range = tuple[bytes, bytes]  # positions; without an end, one key
QUEUED_READS_MAX = 16  # an attempt with more reads queues no more
CLAIMS_MAX, CLAIM_BYTES_MAX = 4096 - QUEUED_READS_MAX - 1, 1 << 20
REQUEST_S_MIN = 1.0


class Claims:
    """All attempts of a transaction share it."""

    def __init__(self, dispatcher: Dispatcher) -> None:
        self.age = 0  # names the owner of the locks; an older transaction has priority
        self.conflict = b""  # the key of the last conflict, if it is known
        self.wanted: dict[Range, bool] = {}  # True: exclusive
        self.held: set[Range] = set()
        self.is_reserved = False  # the leaders may keep the keys of a large attempt
        self.is_closed = False  # the transaction has ended
        self._dispatcher = dispatcher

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

    async def take(self, timeout: float) -> Response | None:
        """Waits for the wanted locks. None: the request has failed, as on an older cluster."""
        if self._dispatcher.is_saturated():  # the request may wait behind waiters for these locks
            await self.release()
        request = self._request(self.wanted, releases=False)
        self.held = set(self.wanted)  # a cancelled wait may have got them
        try:
            response = await self._dispatcher.call(request, max(timeout, REQUEST_S_MIN))
        except KahunaError:
            self.held.clear()
            return None
        self.age = self.age or response.age
        if response.outcome != Outcome.DONE:
            self.conflict = response.value or self.conflict
            self.held.clear()
        return response

    async def release(self) -> None:
        if not self.held:
            return
        request = self._request(self.held, releases=True)
        self.held.clear()
        await self._send_release(request)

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
        if wanted := self.wanted.copy():
            await self._send_release(self._request(wanted, releases=True))
        await self._end_reservation()

    async def _end_reservation(self) -> None:
        if self.is_reserved:  # a release without claims ends the reservation
            await self._send_release(self._request((), releases=True))

    async def _send_release(self, request: Request) -> None:
        with suppress(KahunaError):
            await self._dispatcher.call(request, REQUEST_S_MIN, is_urgent=True, is_release=True)

    def _request(self, ranges: Iterable[Range], releases: bool) -> Request:
        claims = tuple(
            _schema.Claim(*each, self.wanted[each], releases or each in self.held)
            for each in sorted(ranges)
        )
        body = _schema.Claims(self.age, claims, not self._dispatcher.ephemeral, releases)
        # The key only chooses the node that sends the claims to their partitions.
        key = next((key_of(each.from_) for each in claims if not each.to), b"/")
        return Request(kind=Kind.CLAIM, key=key, body=body.encode())
