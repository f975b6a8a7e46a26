"""Transactions, by the protocol of kahuna/txn/attempt.h.

All reads see one snapshot, which an explicit lock moves to the present. The commit writes only
if the reads still hold. A transaction that only reads ends without a request, unless it has several
snapshots or an uncertain read (kahuna/node/transactions/read_confirmation.h). Ephemeral keys have
no snapshots, so each of their reads checks the earlier ones. Contended keys are locked
(docs/internals/transactions.md). A read that shows a due key is repeated at a later timestamp
(kahuna/node/expiry/README.md).
"""

from collections.abc import Awaitable, Callable, Coroutine, Iterator
from functools import partial
from typing import Any, Literal, NamedTuple, Protocol

from . import _schema, _sequences
from ._claims import QUEUED_READS_MAX, Claims, Range
from ._deadline import Deadline
from ._dispatcher import Dispatcher
from ._due_keys import DUE_ROUNDS_MAX, Pass
from ._errors import Conflict, InvalidRequest, LockLost, Unavailable, UnknownOutcome
from ._explicit_locks import ExplicitLocks
from ._leases import HasId
from ._listings import PAGE_KEYS, entry_of
from ._locks import PREFIX, show_lock
from ._positions import position_in, position_of
from ._protocol import FRESH, LATEST, Keeps, Kind, Outcome, Queued
from ._renewal import Renewal
from ._runtime import Signal
from ._schema import Request, Response, TxnRead
from ._uploads import ENTRY_KEYS_MAX, KEYS_MAX, Commit, extra_time, too_large
from ._values import Entry, bounds_of, check_flags, make_entry, to_bytes
from ._write_set import WriteSet, entry_after

Isolation = Literal["serializable", "snapshot"]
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


class Options(NamedTuple):
    """Those of Client.transaction()."""

    isolation: Isolation = "serializable"
    locks: bool = False
    read_only: bool = False


class Restart(NamedTuple):
    """The start of the next attempt."""

    failures: int = 0  # of confirmations
    at: int = FRESH
    certain: frozenset[Range] = frozenset()  # reads that need no confirmation at `at`
    has_claimed: bool = False
    is_reserved: bool = False  # the leaders keep the keys of a large attempt, so it needs no claims


class _Part(NamedTuple):
    """The keys of a bucket from `low` and below `high`."""

    bucket: bytes
    bounds: _schema.Range
    low: bytes
    high: bytes

    @property
    def span(self) -> Range:
        return position_in(self.bucket, self.low), position_in(self.bucket, self.high)


def _parts_of(bucket: bytes, start: str, end: str) -> Iterator[_Part]:
    """The bucket "a/" means "a", unless it has keys such as "a//1". So it yields both."""
    bucket, bounds = bounds_of(bucket, start, end)
    bounds.in_transaction = True
    while True:
        yield _Part(bucket, bounds, bounds.from_ or bucket + b"/", bounds.to or bucket + b"0")
        if start or end or not bucket.endswith(b"/"):
            return
        bucket = bucket[:-1]


def identity_of(found: Response) -> int:
    """As in kahuna/partition/format/identity.h."""
    if found.outcome != Outcome.FOUND:
        return found.revision + 2
    details = _schema.Checked.decode(found.body) if found.body else _schema.Checked()
    return details.identity if details.ttl_ms else found.version


class Transaction:
    """One attempt of Client.transaction(). Reads see its own writes."""

    def __init__(
        self,
        dispatcher: Dispatcher,
        options: Options,
        deadline: Deadline,
        restart: Restart,
        claims: Claims,
    ) -> None:
        self._dispatcher, self._options, self._deadline = dispatcher, options, deadline
        self._restart, self._claims, self._at = restart, claims, restart.at
        self._began = dispatcher.runtime.now()
        self._reads_begun = self._reads_open = self._locks_taken = 0
        self._first_read: Signal | None = None  # while it gets the timestamp
        self._anchor = b""
        self._reads: dict[Range, TxnRead] = {}  # each with the time of its first read
        self._locked_reads: set[Range] = set()  # that an explicit lock has covered from the start
        self._fences: dict[tuple[str, int], TxnRead] = {}
        self._unchecked: dict[tuple[str, int], None] = {}  # required holds, in order
        self._found: dict[bytes, tuple[int, Response]] = {}  # with `_locks_taken` at the read
        self._writes = WriteSet()
        self._is_uncertain = self._is_overtaken = self._has_ended = self._has_several_times = False
        self._has_later_reads = False  # they follow an expiry, and the snapshot moves no more
        self._explicit = ExplicitLocks(dispatcher, deadline, claims)
        self._renewal = Renewal(dispatcher, deadline, claims)
        if restart.has_claimed and claims.are_long:
            self._renewal.add_claims(claims.wanted)
        elif restart.is_reserved:
            self._renewal.add_reservation()

    async def get(self, key: str) -> Entry | None:
        """Returns None if there is no such key."""
        name = self._name(key)
        if not (own := self._writes.get(name)):
            return await self._stored(name)
        stored = await self._stored(name) if own.keeps == Keeps.EXPIRY else None
        return None if own.deletes else entry_after(own, stored)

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
        for part in _parts_of(self._name(bucket), start, end):
            if (
                self._options.locks
                and part.low < part.high
                and not self._explicit.covers(part.span)
            ):
                await self._lock(part.low, part.span, exclusive=True)
            if entries := await self._run_read(partial(self._scan, part, limit)):
                return entries
        return []

    def put(
        self,
        key: str,
        value: str | bytes,
        *,
        ttl: float | None = None,
        keep_ttl: bool = False,
        lease: HasId | str | None = None,
    ) -> None:
        """Writes the key at the commit. The options are those of Client.put().

        If the lease has ended, the transaction raises LeaseLost and writes nothing.
        """
        if lease is not None and self._dispatcher.ephemeral:
            raise InvalidRequest("ephemeral keys take no lease; pass a ttl")
        self._writes.put(self._name_to("write", key), value, ttl, keep_ttl, lease)

    def delete(self, key: str) -> None:
        """Deletes the key at the commit."""
        self._writes.delete(self._name_to("write", key))

    async def add(self, key: str, amount: int = 1) -> int:
        """Adds to the key's integer, or to 0, and returns the sum. The key keeps its expiry."""
        if type(amount) is not int:
            raise InvalidRequest(f"amount is {amount!r}; pass an integer")
        name = self._name_to("write", key)
        stored = None if name in self._writes else await self._stored(name)
        return self._writes.add(name, stored, amount)

    async def next(self, sequence: str) -> int:
        """Takes a number. That of a gapless sequence commits or aborts with the transaction."""
        key = _sequences.PREFIX + self._name_to("take a number of", sequence)
        if key not in self._writes and (position_of(key), b"") not in self._claims.held:
            body = _schema.Next(count=1, unless_gapless=True).encode()
            try:
                response = await self._call(Request(kind=Kind.SEQUENCE_NEXT, key=key, body=body))
            except UnknownOutcome as error:  # the transaction itself has changed nothing
                raise Unavailable(f"the sequence {sequence!r} gave no number in time") from error
            if response.outcome == Outcome.DONE:
                return _schema.Values.decode(response.body).first
            if response.body != _sequences.GAPLESS:
                raise _sequences.no_sequence(sequence)
        record = await self._look(key)
        if record.outcome != Outcome.FOUND:
            raise _sequences.no_sequence(sequence)
        return self._writes.take_number(key, record.value)

    async def lock(self, key: str, shared: bool = False) -> None:
        """Makes other writers of the key wait until the transaction ends.

        An exclusive lock makes other locks wait too. Later reads are as new as the lock. An older
        transaction takes the lock of a younger one, which then runs again, so none deadlocks.
        """
        check_flags(shared=shared)
        name = self._name_to("lock", key)
        await self._lock(name, (position_of(name), b""), not shared)

    async def lock_bucket(
        self, bucket: str, *, start: str = "", end: str = "", shared: bool = False
    ) -> None:
        """Locks the range that scan() reads, as lock() does. That includes its absent keys."""
        check_flags(shared=shared)
        for part in _parts_of(self._name_to("lock", bucket), start, end):
            if part.low < part.high:
                await self._lock(part.low, part.span, not shared)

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
        info, revision = await show_lock(self._call, name, names_waiters=False)
        if all(holder.token != token for holder in info.holders):
            raise LockLost(f"the lock {name!r} is not held with the token {token}")
        position = position_of(PREFIX + to_bytes(name))
        # As in kahuna/partition/format/fence.h.
        fence = TxnRead(position, at=LATEST, revision=revision, identity=token + 1)
        self._fences[name, token] = fence
        self._unchecked.pop((name, token), None)

    def _name(self, key: str) -> bytes:
        if self._has_ended:
            raise InvalidRequest("the transaction has ended; use it only inside its function")
        return to_bytes(key)

    def _name_to(self, verb: str, key: str) -> bytes:
        name = self._name(key)
        if self._options.read_only:
            text = f"a read-only transaction cannot {verb} {key!r}; leave out read_only"
            raise InvalidRequest(text, reason="read-only")
        return name

    def _end_body(self) -> None:
        self._has_ended = True
        self._renewal.stop()
        self._deadline.on_body_ended()

    @property
    def _has_locks(self) -> bool:
        return bool(self._claims.held or self._explicit.session)

    @property
    def _validates_reads(self) -> bool:
        is_snapshot = self._options.isolation == "snapshot" and not self._explicit.session
        return not is_snapshot or self._dispatcher.ephemeral

    async def _call(self, request: Request) -> Response:
        # The waiters for its locks may fill all of this client's connections.
        is_urgent = self._has_locks and self._reads_open <= URGENT_READS_MAX
        return await self._deadline.call(request, is_urgent=is_urgent)

    async def _lock(self, key: bytes, span: Range, exclusive: bool) -> None:
        if self._dispatcher.ephemeral:
            raise InvalidRequest("ephemeral keys take only automatic locks; read the key instead")
        if self._explicit.covers(span, exclusive):
            return
        if not await self._explicit.take(key, span, exclusive):
            raise self._overtaken(key)
        self._renewal.add_lock(span, exclusive)
        self._at, self._restart = FRESH, self._restart._replace(certain=frozenset())
        self._locks_taken += 1

    async def _run_read[T](self, read: Callable[[], Awaitable[T]]) -> T:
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
        at = request.at = request.at or self._at
        begun, locks = self._reads_begun, self._locks_taken
        # With an age it aborts younger transactions, which may be waiting for its keys.
        held = self._claims.held
        holds_others = bool(held) and (position_of(request.key), b"") not in held
        if self._restart.is_reserved or self._explicit.session or holds_others:
            request.age = self._claims.age
        response = await self._call_queued(request)
        if at == FRESH:
            self._claims.set_age(response.at)
            # The time may be older than a lock that was granted meanwhile.
            if self._at == FRESH and locks == self._locks_taken:
                self._at = response.at
        elif response.queued and response.at != at:
            # The leader has not validated the later reads.
            if begun != self._reads_begun or locks != self._locks_taken:
                raise self._overtaken(request.key)
            self._at = response.at
            for read in self._reads.values():
                read.at = self._at
        else:
            response.at = at
        return response

    def _shows_due_key(self, response: Response, first_snapshot: int) -> bool:
        # Keys that keep falling due must not starve a reader, so its first attempt counts.
        if self._options.read_only:
            first_snapshot = min(first_snapshot, self._claims.age | 0xFFFF)
        return not response.queued and 0 < response.age < first_snapshot

    def _queue_for(self, key: bytes) -> bytes:
        """The value of the key's read request. Empty: the read does not queue."""
        claims = self._claims
        if (
            self._reads_open > 1
            or len(self._reads) > QUEUED_READS_MAX
            or self._restart.certain
            or self._restart.is_reserved
            or self._options.read_only
            or self._explicit.session
            or self._has_later_reads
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
        self._is_overtaken, self._deadline.conflict = True, key
        text = "another writer has changed a key that the transaction has read"
        return Overtaken(text, reason="conflict")

    def _note(self, key: bytes, read: TxnRead, is_uncertain: bool) -> None:
        span = read.from_, read.to
        if len(self._reads) >= KEYS_MAX and span not in self._reads:
            raise too_large("reads", f"{KEYS_MAX} keys and ranges")
        if len(self._reads) >= ENTRY_KEYS_MAX:
            self._deadline.extend(extra_time(len(self._reads), 0))
        if self._explicit.session and span not in self._reads and self._explicit.covers(span):
            self._locked_reads.add(span)
        self._anchor = self._anchor or key
        self._reads.setdefault(span, read)
        if self._has_later_reads or read.at != next(iter(self._reads.values())).at:
            self._has_several_times |= self._validates_reads
        self._is_uncertain |= is_uncertain and span not in self._restart.certain

    async def _stored(self, key: bytes) -> Entry | None:
        found = await self._look(key)
        if found.outcome != Outcome.FOUND:
            return None
        table: type[_schema.Checked | _schema.Details]
        table = _schema.Checked if self._dispatcher.ephemeral else _schema.Details
        its = table.decode(found.body) if found.body else table()
        return make_entry(key, found.value, found.revision, found.version, its.ttl_ms, its.lease)

    def _known(self, key: bytes) -> Response | None:
        """The earlier read of the key, unless a lock has followed it."""
        locks, found = self._found.get(key, (0, None))
        return found if locks == self._locks_taken else None

    async def _look(self, key: bytes) -> Response:
        if self._options.locks and not self._explicit.covers(span := (position_of(key), b"")):
            await self._lock(key, span, exclusive=True)
        if known := self._known(key):
            return known
        return await self._run_read(partial(self._read_key, key))

    async def _read_key(self, key: bytes) -> Response:
        if known := self._known(key):  # by a concurrent read
            return known
        locks = self._locks_taken
        if self._dispatcher.ephemeral:
            found = await self._read_ephemeral(key)
            revision = found.revision if found.outcome == Outcome.FOUND else -1
            read = TxnRead(position_of(key), at=LATEST, revision=revision)
            read.identity = identity_of(found)
        else:
            request = Request(kind=Kind.READ, key=key, body=_schema.Read().encode())
            request.value = self._queue_for(key)
            found = await self._read(request)
            if self._shows_due_key(found, found.at):
                found = await self._read_after_expiry(key, found)
            read = TxnRead(position_of(key), at=found.at)
        self._note(key, read, found.uncertain)
        first = self._found[key][1] if key in self._found else found
        if (first.outcome, first.revision) != (found.outcome, found.revision):
            raise self._overtaken(key)
        self._found[key] = locks, first
        return first

    async def _read_after_expiry(self, key: bytes, due: Response) -> Response:
        """The node commits the expiry before it answers at a new timestamp."""
        position = position_of(key)
        if any(r.from_ <= position < r.to and r.at <= due.at for r in self._reads.values()):
            raise self._overtaken(key)  # a scan has shown the key
        self._has_later_reads = True
        request = Request(kind=Kind.READ, key=key, body=_schema.Read().encode(), at=FRESH)
        later = await self._read(request)
        if later.outcome == Outcome.FOUND and later.version != due.version:
            raise self._overtaken(key)  # a new value does not fit the other reads
        return later

    async def _read_ephemeral(self, key: bytes, checks_only: bool = False) -> Response:
        body = _schema.LocalRead(tuple(self._reads.values()), checks_only).encode()
        request = Request(kind=Kind.TXN_READ, key=key, body=body, limit=int(checks_only))
        request.value = b"" if checks_only else self._queue_for(key)
        response = await self._call_queued(request)
        self._claims.age = self._claims.age or response.age
        if response.body and not (checked := _schema.Checked.decode(response.body)).holds:
            raise self._overtaken(checked.conflict)
        return response

    async def _read_pages(self, part: _Part, wanted: int | None, first: Pass | None) -> Pass:
        """Reads the snapshot, or at a new timestamp if it repeats the pass `first`."""
        scan, body = Pass(at=FRESH if first else self._at), part.bounds.encode()
        while True:
            count = min(wanted - len(scan.found), PAGE_KEYS) if wanted else PAGE_KEYS
            request = partial(
                Request, kind=Kind.RANGE, key=part.bucket, body=body, cursor=scan.cursor
            )
            page = await self._read(request(limit=count, at=scan.at))
            if self._shows_due_key(page, first.at if first else page.at):
                scan.has_due_keys = True
                await self._call(request(limit=count))  # the newest state follows their expiry
            scan.found.update((item.key, entry_of(item)) for item in page.items)
            scan.cursor, scan.at = page.cursor, page.at
            scan.is_uncertain |= page.uncertain
            if len(scan.found) > ENTRY_KEYS_MAX:
                self._deadline.extend(extra_time(len(scan.found), 0))
            if not scan.cursor or len(scan.found) == wanted:
                return scan

    async def _read_range(self, part: _Part, wanted: int | None) -> Pass:
        first = scan = await self._read_pages(part, wanted, None)
        for _ in range(1, DUE_ROUNDS_MAX):
            if scan.has_due_keys:
                scan = await self._read_pages(part, wanted, first)
        if scan is first:
            return scan
        if self._reads_begun == 1 and self._first_read and not self._locks_taken:
            self._at = scan.at  # no other read depends on the snapshot
            return scan
        self._has_later_reads = True
        if not scan.differs_by_expiry_alone(first):
            raise self._overtaken(part.bucket + b"/")
        return scan

    async def _scan(self, part: _Part, limit: int | None) -> list[Entry]:
        own = self._writes.within(part.bucket, part.low, part.high)
        wanted = limit + len(own) if limit else None  # own deletions take their place in a page
        scan = await self._read_range(part, wanted)
        found, cursor = scan.found, scan.cursor
        start, end = part.span
        if cursor:  # the keys behind the last one do not matter to the transaction
            end = position_in(part.bucket, cursor) + b"\0\2"
        if part.low < part.high:
            self._note(part.bucket + b"/", TxnRead(start, end, scan.at), scan.is_uncertain)
        for write in own:
            stored = found.pop(write.key, None)
            if not write.deletes and (not cursor or write.key <= cursor):
                found[write.key] = entry_after(write, stored)
        return [found[key] for key in sorted(found)[:limit]]

    def _is_in_doubt(self) -> bool:
        """Whether its reads may not have held at one instant."""
        return self._has_several_times or (self._is_uncertain and self._validates_reads)

    async def _confirm(self) -> Restart | None:
        """Ends a transaction that has only read. One key alone is linearizable anyway."""
        reads = tuple(self._reads.values())
        is_one_key = len(reads) == 1 and not reads[0].to
        is_in_doubt = self._is_uncertain and self._validates_reads
        if self._dispatcher.ephemeral and reads:
            await self._read_ephemeral(self._anchor, checks_only=True)
        elif self._has_several_times:
            return await self._send(Commit(reads, ()))
        elif self._restart.is_reserved or (is_in_doubt and not is_one_key):
            # One request confirms only so many reads, and ends no reservation.
            commit = Commit(reads if self._validates_reads else (), ())
            if commit.is_large:
                return await self._send(commit)
            if not is_in_doubt:
                return None
            failures = self._restart.failures + 1
            body = _schema.Confirm(reads[0].at, reads, attempt=failures).encode()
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
        if not self._writes and not self._fences:
            return await self._confirm()
        reads = *(self._reads.values() if self._validates_reads else ()), *self._fences.values()
        commit = Commit(reads, tuple(self._writes.values()))
        self._deadline.extend(commit.extra_s)
        if self._at == FRESH and not self._reads and not self._dispatcher.ephemeral:
            # A timestamp orders it after all transactions that have ended.
            await self._call(Request(kind=Kind.TIMESTAMP))
        await self._writes.attach_leases(self._call)
        if self._reads:
            self._date_writes()
        return await self._send(commit)

    def _date_writes(self) -> None:
        """A write depends on the first read of its key, perhaps in a range."""
        earlier = [read for read in self._reads.values() if read.to and read.at != self._at]
        for key, write in self._writes.items():
            position = position_of(key)
            if read := self._reads.get((position, b"")):
                write.at, write.revision = read.at, read.revision
            else:
                write.at = self._at
            times = (read.at for read in earlier if read.from_ <= position < read.to)
            write.at = min((write.at, *times))
            if write.at == FRESH:
                write.at = 0

    async def _send(self, commit: Commit) -> Restart | None:
        # The key only chooses the partition that decides.
        anchor = next(iter(self._writes), self._anchor or b"/")
        claims, session = self._claims, self._explicit.session
        # A large attempt gets its reservation only if it restarts.
        restarts = not session or commit.is_large
        header = _schema.Transaction(claims.age, session=session, restarts=restarts)
        response = await commit.send(
            self._dispatcher, self._deadline, anchor, header, self._has_locks
        )
        if response.outcome == Outcome.DONE:
            if commit.has_writes and self._has_locks:  # it has released the locks of its writes
                claims.held.difference_update(self._writes.ranges())
                self._explicit.on_commit(self._writes.ranges())
            return None
        if response.body.startswith(_CONFLICT):
            self._deadline.conflict = response.body.removeprefix(_CONFLICT)
        claims.age = claims.age or response.age
        return Restart(is_reserved=commit.is_large and bool(response.age))

    def _want_locks(self) -> None:
        """Names the keys that the next attempt claims. The body takes its explicit locks again."""
        if self._options.read_only and not self._dispatcher.ephemeral:
            return
        self._claims.are_long |= bool(self._writes)
        written = (each for each in self._writes.ranges() if each not in self._locked_reads)
        self._claims.want(written, exclusive=True)
        if self._validates_reads or self._is_overtaken:
            read = (each for each in self._reads if each not in self._locked_reads)
            self._claims.want(read, exclusive=False)
