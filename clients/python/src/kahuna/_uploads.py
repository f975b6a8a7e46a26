"""Sends a commit. A large one goes in pieces, as in kahuna/txn/upload.h."""

from collections.abc import Iterator
from dataclasses import replace

from ._deadline import GRACE_S, Deadline
from ._dispatcher import Dispatcher
from ._errors import InvalidRequest, Unavailable, UnknownOutcome
from ._protocol import Kind, Outcome
from ._schema import Request, Response, Transaction, TxnRead, Write

KEYS_MAX, BYTES_MAX = 100_000, 80 << 20
ENTRY_KEYS_MAX, ENTRY_BYTES_MAX = 4096, 2 << 20
PIECE_ITEMS_MAX, PIECE_BYTES_MAX = 1024, 256 << 10
ITEM_BYTES = 96  # of the encoding


def too_large(verb: str, limit: str) -> InvalidRequest:
    return InvalidRequest(f"the transaction {verb} more than {limit}; do it in parts")


def extra_time(items: int, size: int) -> float:
    """The seconds that a large transaction adds to its timeout, as in kahuna/txn/limits.h."""
    return (items // 4 + size // 4096) / 1000


def _size_of(item: TxnRead | Write) -> int:
    if isinstance(item, Write):
        return ITEM_BYTES + 2 * len(item.key) + len(item.value)
    return ITEM_BYTES + len(item.from_) + len(item.to)


class Commit:
    def __init__(self, reads: tuple[TxnRead, ...], writes: tuple[Write, ...]) -> None:
        if len(writes) > KEYS_MAX:
            raise too_large("writes", f"{KEYS_MAX} keys")
        if sum(len(each.key) + len(each.value) for each in writes) > BYTES_MAX:
            raise too_large("writes", f"{BYTES_MAX} bytes")
        self._reads, self._writes = reads, writes
        self._items: tuple[TxnRead | Write, ...] = reads + writes
        self._bytes = sum(map(_size_of, self._items))
        self.is_large = len(self._items) > ENTRY_KEYS_MAX or self._bytes > ENTRY_BYTES_MAX
        self.has_writes = bool(writes)
        self.extra_s = extra_time(len(self._items), self._bytes) if self.is_large else 0

    async def send(
        self,
        dispatcher: Dispatcher,
        deadline: Deadline,
        anchor: bytes,
        header: Transaction,
        is_urgent: bool,
    ) -> Response:
        """`header` has the fields that are no lists."""
        deadline.extend(self.extra_s)
        body = replace(header, reads=self._reads, writes=self._writes)
        if self.is_large and not dispatcher.ephemeral:
            body = replace(header, upload=await self._upload(dispatcher, deadline, anchor))
        request = Request(kind=Kind.COMMIT, key=anchor, body=body.encode())
        try:
            return await deadline.call(
                request, waits=self.extra_s, grace=GRACE_S, is_urgent=is_urgent
            )
        except UnknownOutcome as error:
            if self.has_writes:
                raise
            raise Unavailable("no node validated the reads in time", reason=error.reason) from None

    def _pieces(self) -> Iterator[tuple[TxnRead | Write, ...]]:
        first = size = 0
        for end, its in enumerate(map(_size_of, self._items)):
            if end - first == PIECE_ITEMS_MAX or (size + its > PIECE_BYTES_MAX and end > first):
                yield self._items[first:end]
                first, size = end, 0
            size += its
        yield self._items[first:]

    async def _upload(
        self, dispatcher: Dispatcher, deadline: Deadline, anchor: bytes
    ) -> tuple[int, ...]:
        """Returns the Upload of schemas/txn.fbs. The commit of lost pieces is a conflict."""
        name, number, digest = dispatcher.runtime.random.getrandbits(64) | 1, 0, 0
        totals = len(self._writes), self._bytes
        for items in self._pieces():
            piece = Transaction(upload=(name, number, digest, *totals))
            piece.reads = tuple(each for each in items if isinstance(each, TxnRead))
            piece.writes = tuple(each for each in items if isinstance(each, Write))
            request = Request(kind=Kind.STAGE, key=anchor, body=piece.encode())
            # The leader drops the pieces if the next one waits for long.
            staged = await deadline.call(request, extra=self.extra_s, is_urgent=True)
            if staged.outcome != Outcome.FOUND:
                return 0, number, digest, *totals
            number, digest = number + 1, int(staged.value)
        return name, number, digest, *totals
