"""Listings of keys, which read all their pages from one snapshot, and the history of a key."""

from contextlib import suppress
from dataclasses import dataclass, field

from . import _schema
from ._dispatcher import Dispatcher
from ._errors import AccessDenied, Closed, KahunaError
from ._pages import Pages
from ._protocol import FRESH, Kind
from ._schema import Request
from ._values import Entry, make_entry, to_text

PAGE_KEYS = 1000
# As in kahuna/client/snapshot_hold.h.
HOLD_MS, RENEWAL_S, RETRY_S = 600_000, 60.0, 1.0


def entry_of(item: _schema.Item) -> Entry:
    return make_entry(item.key, item.value, item.revision, item.version, item.ttl_ms, item.lease)


class _SnapshotHold:
    """Keeps a snapshot readable from begin() until `ended` is set.

    A failure is not raised: the next page reports a snapshot that is gone.
    """

    def __init__(self, dispatcher: Dispatcher, at: int) -> None:
        self._dispatcher, self._at, self._runtime = dispatcher, at, dispatcher.runtime
        self._name = b"reader-%016x" % self._runtime.random.getrandbits(64)
        self.ended, self._released = self._runtime.signal(), self._runtime.signal()

    async def begin(self) -> None:
        pause = RETRY_S
        self._dispatcher.register(self)
        try:
            pause = await self._hold(HOLD_MS)
        finally:
            self._runtime.spawn(lambda: self._renew(pause), "kahuna snapshot")

    async def release(self) -> None:
        """Waits for the release, which a program that ends next would otherwise cut off."""
        self.ended.set()
        await self._runtime.wait(self._released, 2 * RETRY_S)

    async def _renew(self, pause: float) -> None:
        with suppress(Closed):
            while not await self._runtime.wait(self.ended, pause):
                pause = await self._hold(HOLD_MS)
            await self._hold(0)
        self._dispatcher.unregister(self)
        self._released.set()

    def _on_close(self) -> None:
        with suppress(RuntimeError):  # the event loop of its task is closed
            self.ended.set()

    async def _free(self, timeout: float) -> None:
        with suppress(Closed):
            await self._hold(0)

    async def _hold(self, ttl_ms: int) -> float:
        """Returns the seconds until the next renewal. Raises Closed."""
        request = Request(kind=Kind.HOLD, key=self._name)
        request.body = _schema.Hold(self._at, ttl_ms).encode()
        try:
            await self._dispatcher.call(request, RETRY_S, is_urgent=True, is_release=not ttl_ms)
        except Closed:
            raise
        except KahunaError as error:
            return RENEWAL_S if isinstance(error, AccessDenied) else RETRY_S
        return RENEWAL_S


class _Snapshot[T](Pages[T]):
    """With `at` 0 each page is read at the present."""

    def __init__(self, dispatcher: Dispatcher, at: int) -> None:
        super().__init__()
        self._dispatcher, self._at = dispatcher, at
        self._hold: _SnapshotHold | None = None

    def close(self) -> None:
        super().close()
        if self._hold:
            self._hold.ended.set()

    async def _on_page(self, is_last: bool) -> None:
        if is_last and self._hold:
            await self._hold.release()
        elif not is_last and self._at and not self._hold:
            self._hold = _SnapshotHold(self._dispatcher, self._at)
            await self._hold.begin()
        self._has_ended |= is_last


class Names(_Snapshot[str]):
    def __init__(self, dispatcher: Dispatcher, prefix: bytes, at: int) -> None:
        super().__init__(dispatcher, at)
        self._list = _schema.List(prefix)

    async def _fetch(self) -> list[str]:
        at = 0 if self._at == FRESH else self._at  # the node's snapshot follows due expiries
        request = Request(kind=Kind.LIST, limit=PAGE_KEYS, at=at, body=self._list.encode())
        response = await self._dispatcher.call(request)
        if self._at == FRESH:
            self._at = response.version
        listing = _schema.Listing.decode(response.body)
        await self._on_page(is_last=not listing.next)
        self._list.from_ = listing.next
        return [to_text(item.key) for item in listing.items]


class Entries(_Snapshot[Entry]):
    """With FRESH the node picks the snapshot, and the first page is strictly serializable."""

    def __init__(
        self, dispatcher: Dispatcher, bucket: bytes, bounds: _schema.Range, at: int
    ) -> None:
        super().__init__(dispatcher, at)
        self._bucket, self._bounds, self._cursor = bucket, bounds, b""

    async def _fetch(self) -> list[Entry]:
        request = Request(kind=Kind.RANGE, key=self._bucket, cursor=self._cursor, limit=PAGE_KEYS)
        request.at, request.body = self._at, self._bounds.encode()
        page = await self._dispatcher.call(request)
        # "a/" means "a", unless it has keys such as "a//1".
        if self._bucket.endswith(b"/") and not (self._cursor or page.cursor or page.items):
            self._bucket = self._bucket[:-1]
            return []
        self._at = self._at and page.at
        await self._on_page(is_last=not page.cursor)
        self._cursor = page.cursor
        return list(map(entry_of, page.items))


@dataclass(frozen=True)
class Change:
    """A write in the history of a key. `value` is None if the key was deleted or has expired."""

    value: bytes | None
    revision: int
    version: int
    value_omitted: bool = field(default=False, repr=False)
    """The key was a collection or a large string of Redis, so `value` is empty."""


class History(Pages[Change]):
    def __init__(self, dispatcher: Dispatcher, key: bytes) -> None:
        super().__init__()
        self._dispatcher, self._key, self._from = dispatcher, key, -1

    async def _fetch(self) -> list[Change]:
        request = Request(kind=Kind.HISTORY, key=self._key)
        request.body = _schema.History(self._from).encode()
        found = _schema.Versions.decode((await self._dispatcher.call(request)).body).versions
        self._from = found[-1].revision - 1 if found else -1
        self._has_ended |= self._from < 0
        return [
            Change(v.value if v.alive else None, v.revision, v.version, v.value_omitted)
            for v in found
        ]
