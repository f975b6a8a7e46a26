"""Transactions, by the protocol of kahuna/txn/attempt.h.

All reads see one snapshot. The commit writes only if the reads still hold. A
transaction that only reads ends without a request, unless a read was uncertain
(kahuna/node/transactions/read_confirmation.h). Ephemeral keys have no snapshots, so each of their
reads checks the earlier ones. Contended keys are locked (kahuna/node/transactions/README.md).
"""

from collections.abc import Awaitable, Callable, Coroutine
from functools import partial
from typing import Any, Literal, NamedTuple, Protocol, TypeVar

from . import _schema
from ._claims import QUEUED_READS_MAX, Claims, Range
from ._dispatcher import Dispatcher
from ._errors import Conflict, InvalidRequest, LockLost
from ._listings import PAGE_KEYS, entry_of
from ._locks import PREFIX, show_lock
from ._positions import bucket_of, position_in, position_of
from ._protocol import FRESH, LATEST, Kind, Outcome, Queued
from ._runtime import Signal
from ._schema import Request, Response, TxnRead, Write
from ._uploads import KEYS_MAX, Commit, too_large
from ._values import Entry, bounds_of, make_entry, to_bytes, ttl_ms

Isolation = Literal["serializable", "snapshot"]
T = TypeVar("T")
ATTEMPT_S_MAX = 300
URGENT_READS_MAX = 1024
_CONFLICT = b"\4"  # partition::Verdict; the key follows


class HasToken(Protocol):
    @property
    def name(self) -> str: ...

    @property
    def token(self) -> int: ...


Fence = HasToken | tuple[str, int]


class Overtaken(Conflict):
    """A read has found that the attempt cannot commit."""


class Restart(NamedTuple):
    """The start of the next attempt."""

    failures: int = 0  # of confirmations
    at: int = FRESH
    certain: frozenset[Range] = frozenset()  # reads that need no confirmation at `at`
    has_claimed: bool = False
    is_reserved: bool = False  # the leaders keep the keys of a large attempt, so it needs no claims
    extra_s: float = 0  # that the earlier attempt adds to the timeout


def identity_of(found: Response) -> int:
    """As in kahuna/partition/format/identity.h."""
    if found.outcome != Outcome.FOUND:
        return found.revision + 2
    details = _schema.Checked.decode(found.body) if found.body else _schema.Checked()
    return details.identity if details.ttl_ms else found.version


class Transaction:
    """One attempt of Client.transaction(). Reads see its own writes."""

    def __init__(
        self, dispatcher: Dispatcher, is_serializable: bool, restart: Restart, claims: Claims
    ) -> None:
        self._dispatcher, self._is_serializable, self._restart = (
            dispatcher,
            is_serializable,
            restart,
        )
        self._began = dispatcher.runtime.now()
        self._claims, self._at = claims, restart.at
        self._reads_begun = self._reads_open = 0
        self._first_read: Signal | None = None  # while it gets the timestamp
        self._anchor = b""
        self._reads: dict[Range, TxnRead] = {}
        self._locks: dict[tuple[str, int], TxnRead] = {}
        self._unchecked: dict[tuple[str, int], None] = {}  # required holds, in order
        self._found: dict[bytes, Response] = {}
        self._writes: dict[bytes, Write] = {}
        self._is_uncertain = self._is_overtaken = self._has_ended = False

    async def get(self, key: str) -> Entry | None:
        """Returns None if there is no such key."""
        name = self._name(key)
        if own := self._writes.get(name):
            return None if own.deletes else make_entry(name, own.value, -1, 0, own.ttl_ms)
        found = await self._look(name)
        if found.outcome != Outcome.FOUND:
            return None
        details: type[_schema.Checked | _schema.Details]
        details = _schema.Checked if self._dispatcher.ephemeral else _schema.Details
        left_ms = details.decode(found.body).ttl_ms if found.body else 0
        return make_entry(name, found.value, found.revision, found.version, left_ms)

    async def scan(
        self, bucket: str, *, start: str = "", end: str = "", limit: int | None = None
    ) -> list[Entry]:
        """Returns the first `limit` entries of a bucket, as Client.scan() yields them.

        A key that another writer adds to the range makes a serializable transaction run again.
        """
        if limit is not None and (not isinstance(limit, int) or limit < 1):
            raise InvalidRequest(f"limit is {limit!r}; pass 1 or more, or None for all")
        if self._dispatcher.ephemeral:
            raise InvalidRequest("ephemeral keys have no snapshots; read their bucket in a script")
        name, bounds = bounds_of(self._name(bucket), start, end)
        bounds.in_transaction = True
        entries = await self._run_read(partial(self._scan, name, bounds, limit))
        while not entries and name.endswith(b"/") and not (start or end):
            name = name[:-1]  # "a/" means "a", unless it has keys such as "a//1"
            entries = await self._run_read(partial(self._scan, name, bounds, limit))
        return entries

    def put(self, key: str, value: str | bytes, *, ttl: float | None = None) -> None:
        """Writes the key at the commit. It expires `ttl` seconds later."""
        name = self._name(key)
        self._writes[name] = Write(name, to_bytes(value), ttl_ms=ttl_ms(ttl))

    def delete(self, key: str) -> None:
        """Deletes the key at the commit."""
        name = self._name(key)
        self._writes[name] = Write(name, deletes=True)

    def require(self, lock: Fence) -> Coroutine[Any, Any, None]:
        """Commits only while that hold lasts: a Lock, or a lock's name and a token.

        Raises LockLost if it has ended, and the commit then does so too.
        """
        name, token = getattr(lock, "name", None), getattr(lock, "token", None)
        if isinstance(lock, tuple) and len(lock) == 2:
            name, token = lock
        if not isinstance(name, str) or not isinstance(token, int):
            raise InvalidRequest(f"the lock is {lock!r}; pass a Lock, or its name and token")
        if self._dispatcher.ephemeral or getattr(lock, "ephemeral", False):
            raise InvalidRequest("only durable locks can guard writes, and only durable keys")
        if token < 0:
            raise LockLost(f"the lock {name!r} was never acquired")
        self._name(name)
        self._unchecked[name, token] = None
        return self._check(name, token)

    async def _check(self, name: str, token: int) -> None:
        info, revision = await show_lock(self._dispatcher, name, bool(self._claims.held))
        if all(holder.token != token for holder in info.holders):
            raise LockLost(f"the lock {name!r} is not held with the token {token}")
        position = position_of(PREFIX + to_bytes(name))
        # As in kahuna/partition/format/fence.h.
        fence = TxnRead(position, at=LATEST, revision=revision, identity=token + 1)
        self._locks[name, token] = fence
        self._unchecked.pop((name, token), None)

    def _name(self, key: str) -> bytes:
        if self._has_ended:
            raise InvalidRequest("the transaction has ended; use it only inside its function")
        return to_bytes(key)

    async def _call(self, request: Request) -> Response:
        # The waiters for its locks may fill all of this client's connections.
        is_urgent = bool(self._claims.held) and self._reads_open <= URGENT_READS_MAX
        return await self._dispatcher.call(request, is_urgent=is_urgent)

    async def _run_read(self, read: Callable[[], Awaitable[T]]) -> T:
        """Runs a get or a scan. Without a snapshot, concurrent ones wait for it."""
        runtime = self._dispatcher.runtime
        while self._first_read:
            await runtime.wait(self._first_read, ATTEMPT_S_MAX)
        answered = self._first_read = runtime.signal() if self._at == FRESH else None
        self._reads_begun += 1
        self._reads_open += 1
        try:
            return await read()
        finally:
            self._reads_open -= 1
            if answered:
                self._first_read = None
                answered.set()

    async def _read(self, request: Request) -> Response:
        """Reads the snapshot. The first read gets its timestamp, and a queued read may move it."""
        request.at, begun = self._at, self._reads_begun
        if self._restart.is_reserved:
            request.age = self._claims.age
        response = await self._call_queued(request)
        if self._at == FRESH:
            self._at = response.at
            # Many transactions begin at one moment, but their ages must differ.
            tie = self._dispatcher.runtime.random.getrandbits(16)
            self._claims.age = self._claims.age or self._at & ~0xFFFF | tie
        elif response.queued and response.at != self._at:
            if begun != self._reads_begun:  # the leader has not validated the later reads
                raise self._overtaken(request.key)
            self._at = response.at
            for read in self._reads.values():
                read.at = self._at
        return response

    def _queue_for(self, key: bytes) -> bytes:
        """The value of the key's read request. Empty: the read does not queue."""
        claims = self._claims
        if (
            self._reads_open > 1
            or len(self._reads) > QUEUED_READS_MAX
            or self._restart.certain
            or self._restart.is_reserved
            or self._is_overtaken
            or self._has_ended
            or (position_of(key), b"") in claims.held
        ):
            return b""
        earlier = () if self._dispatcher.ephemeral else tuple(self._reads.values())
        queue = _schema.Queue(claims.age, earlier, len(claims.held), self._restart.has_claimed)
        return queue.encode()

    async def _call_queued(self, request: Request) -> Response:
        response = await self._call(request)
        if response.queued:
            await self._claims.on_queued(position_of(request.key), response)
            if response.queued != Queued.LOCKED:
                raise self._overtaken(response.value)
        return response

    def _overtaken(self, key: bytes) -> Overtaken:
        self._is_overtaken, self._claims.conflict = True, key
        return Overtaken("another writer has changed a key that the transaction has read")

    def _note(self, key: bytes, read: TxnRead, is_uncertain: bool) -> None:
        if len(self._reads) >= KEYS_MAX and (read.from_, read.to) not in self._reads:
            raise too_large("reads", f"{KEYS_MAX} keys and ranges")
        self._anchor = self._anchor or key
        self._reads.setdefault((read.from_, read.to), read)
        self._is_uncertain |= is_uncertain and (read.from_, read.to) not in self._restart.certain

    async def _look(self, key: bytes) -> Response:
        if key in self._found:
            return self._found[key]
        return await self._run_read(partial(self._read_key, key))

    async def _read_key(self, key: bytes) -> Response:
        if key in self._found:  # by a concurrent read
            return self._found[key]
        if self._dispatcher.ephemeral:
            found = await self._read_ephemeral(key)
            revision = found.revision if found.outcome == Outcome.FOUND else -1
            read = TxnRead(position_of(key), at=LATEST, revision=revision)
            read.identity = identity_of(found)
        else:
            request = Request(kind=Kind.READ, key=key, body=_schema.Read().encode())
            request.value = self._queue_for(key)
            found = await self._read(request)
            read = TxnRead(position_of(key), at=self._at)
        self._note(key, read, found.uncertain)
        return self._found.setdefault(key, found)

    async def _read_ephemeral(self, key: bytes, checks_only: bool = False) -> Response:
        body = _schema.LocalRead(tuple(self._reads.values()), checks_only).encode()
        request = Request(kind=Kind.TXN_READ, key=key, body=body, limit=int(checks_only))
        request.value = b"" if checks_only else self._queue_for(key)
        response = await self._call_queued(request)
        if response.body and not (checked := _schema.Checked.decode(response.body)).holds:
            raise self._overtaken(checked.conflict)
        return response

    async def _scan(self, bucket: bytes, bounds: _schema.Range, limit: int | None) -> list[Entry]:
        low, high = bounds.from_ or bucket + b"/", bounds.to or bucket + b"0"
        own = {k: w for k, w in self._writes.items() if low <= k < high and bucket_of(k) == bucket}
        wanted = limit + len(own) if limit else None  # own deletions take their place in a page
        found: dict[bytes, Entry] = {}
        cursor, is_uncertain = b"", False
        while True:
            count = min(wanted - len(found), PAGE_KEYS) if wanted else PAGE_KEYS
            request = Request(kind=Kind.RANGE, key=bucket, cursor=cursor, limit=count)
            request.body = bounds.encode()
            page = await self._read(request)
            found.update((item.key, entry_of(item)) for item in page.items)
            cursor, is_uncertain = page.cursor, is_uncertain or page.uncertain
            if not cursor or len(found) == wanted:
                break
        # The keys behind the last one do not matter to the transaction.
        end = position_in(bucket, cursor) + b"\0\2" if cursor else position_in(bucket, high)
        if low < high:
            self._note(
                bucket + b"/", TxnRead(position_in(bucket, low), end, self._at), is_uncertain
            )
        for key, write in own.items():
            found.pop(key, None)
            if not write.deletes and (not cursor or key <= cursor):
                found[key] = make_entry(key, write.value, -1, 0, write.ttl_ms)
        return [found[key] for key in sorted(found)[:limit]]

    async def _confirm(self) -> Restart | None:
        """Ends a transaction that has only read. One key alone is linearizable anyway."""
        is_one_key = len(self._reads) == len(self._found) == 1
        if self._dispatcher.ephemeral and self._reads:
            await self._read_ephemeral(self._anchor, checks_only=True)
        elif self._restart.is_reserved or (
            self._is_uncertain and self._is_serializable and not is_one_key
        ):
            # One request confirms only so many reads, and ends no reservation.
            commit = Commit(tuple(self._reads.values()) if self._is_serializable else (), ())
            if commit.is_large:
                return await self._send(commit)
            if not self._is_uncertain or not self._is_serializable:
                return None
            failures = self._restart.failures + 1
            body = _schema.Confirm(self._at, tuple(self._reads.values()), attempt=failures).encode()
            request = Request(kind=Kind.CONFIRM, key=self._anchor, body=body, age=self._claims.age)
            response = await self._call(request)
            if response.outcome != Outcome.DONE:
                certain = frozenset(self._reads if response.version else ())
                return Restart(failures, response.version or FRESH, certain)
        return None

    async def _commit(self) -> Restart | None:
        """Returns None if it has committed."""
        for name, token in list(self._unchecked):
            await self._check(name, token)
        if not self._writes and not self._locks:
            return await self._confirm()
        if self._at == FRESH and not self._dispatcher.ephemeral:
            # A timestamp orders it after all transactions that have ended.
            await self._call(Request(kind=Kind.TIMESTAMP))
        for key, write in self._writes.items():
            if self._reads and (read := self._reads.get((position_of(key), b""))):
                write.at, write.revision = read.at, read.revision
            elif self._reads and self._at != FRESH:
                write.at = self._at
        validated = self._reads if self._is_serializable or self._dispatcher.ephemeral else {}
        reads = *validated.values(), *self._locks.values()
        return await self._send(Commit(reads, tuple(self._writes.values())))

    async def _send(self, commit: Commit) -> Restart | None:
        # The key only chooses the partition that decides.
        anchor = next(iter(self._writes), self._anchor or b"/")
        claims = self._claims
        response = await commit.send(self._dispatcher, anchor, claims.age, bool(claims.held))
        if response.outcome == Outcome.DONE:
            if self._claims.held:  # the commit has released the locks of its writes
                self._claims.held.difference_update(self._written())
            return None
        if response.body.startswith(_CONFLICT):
            self._claims.conflict = response.body.removeprefix(_CONFLICT)
        claims.age = claims.age or response.age
        return Restart(is_reserved=commit.is_large and bool(response.age), extra_s=commit.extra_s)

    def _written(self) -> list[Range]:
        return [(position_of(key), b"") for key in self._writes]

    def _want_locks(self) -> None:
        """Names the keys that the next attempt locks before it begins."""
        self._claims.want(self._written(), exclusive=True)
        if self._is_serializable or self._dispatcher.ephemeral or self._is_overtaken:
            self._claims.want(self._reads, exclusive=False)
