"""Listings of keys, which read all their pages from one snapshot."""

import contextlib
import os
import threading
from collections.abc import Iterator

from . import _schema
from ._dispatcher import Dispatcher
from ._errors import AccessDenied, Closed, KahunaError
from ._protocol import Kind
from ._schema import Request
from ._values import Entry, to_text

PAGE_KEYS = 1000
# As in kahuna/client/snapshot_hold.h.
HOLD_MS, RENEWAL_S, RETRY_S = 600_000, 60.0, 1.0


class _SnapshotHold:
    """Keeps a snapshot readable from keep() to the end of its `with` block.

    A failure is not raised: the next page reports a snapshot that is gone.
    """

    def __init__(self, dispatcher: Dispatcher) -> None:
        self._dispatcher, self._at = dispatcher, 0
        self._name = b"reader-" + os.urandom(8).hex().encode()
        self._ended = threading.Event()
        self._thread: threading.Thread | None = None

    def __enter__(self) -> "_SnapshotHold":
        return self

    def __exit__(self, *_: object) -> None:
        # The garbage collector may run this inside of a request, so only the thread sends requests.
        self._ended.set()

    def keep(self, at: int) -> None:
        if not self._at:
            self._at = at
            pause = self._hold(HOLD_MS)
            self._thread = threading.Thread(target=self._renew, args=(pause,), daemon=True)
            self._thread.start()

    def release(self) -> None:
        """Waits for the release, which a program that ends next would otherwise cut off."""
        self._ended.set()
        if self._thread:
            self._thread.join()

    def _renew(self, pause: float) -> None:
        with contextlib.suppress(Closed):
            while not self._ended.wait(pause):
                pause = self._hold(HOLD_MS)
            self._hold(0)

    def _hold(self, ttl_ms: int) -> float:
        """Returns the seconds until the next renewal. Raises Closed."""
        body = _schema.Hold(self._at, ttl_ms).encode()
        try:
            self._dispatcher.ask(Request(kind=Kind.HOLD, key=self._name, body=body), RETRY_S)
        except Closed:
            raise
        except KahunaError as error:
            return RENEWAL_S if isinstance(error, AccessDenied) else RETRY_S
        return RENEWAL_S


def list_keys(dispatcher: Dispatcher, prefix: bytes, at: int) -> Iterator[str]:
    page = _schema.List(prefix)
    with _SnapshotHold(dispatcher) as hold:
        while True:
            request = Request(kind=Kind.LIST, limit=PAGE_KEYS, at=at, body=page.encode())
            listing = _schema.Listing.decode(dispatcher.ask(request).body)
            if listing.next:
                hold.keep(at)
            else:
                hold.release()
            yield from (to_text(item.key) for item in listing.items)
            if not listing.next:
                return
            page.from_ = listing.next


def scan_bucket(dispatcher: Dispatcher, bucket: bytes, at: int) -> Iterator[Entry]:
    """With FRESH the node picks the snapshot, and the first page is strictly serializable."""
    body, cursor = _schema.Range().encode(), b""
    with _SnapshotHold(dispatcher) as hold:
        while True:
            request = Request(kind=Kind.RANGE, key=bucket, cursor=cursor, limit=PAGE_KEYS, at=at)
            request.body = body
            page = dispatcher.ask(request)
            # "a/" means "a", unless it has keys such as "a//1".
            if bucket.endswith(b"/") and not (cursor or page.cursor or page.items):
                bucket = bucket[:-1]
                continue
            at = page.at
            if page.cursor:
                hold.keep(at)
            else:
                hold.release()
            yield from (Entry(to_text(item.key), item.value, item.revision) for item in page.items)
            if not page.cursor:
                return
            cursor = page.cursor
