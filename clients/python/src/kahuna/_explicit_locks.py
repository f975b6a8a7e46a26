"""The explicit locks of one attempt, which form a session of schemas/txn.fbs.

1. A lock only makes others wait. An older transaction or a new leader ends it silently, so the
   commit still validates all reads.
2. A range is noted before its request is sent, so release() covers each lock that may exist.
   A request that ends after release() sends another release.
"""

from collections.abc import Iterable, Mapping
from contextlib import suppress

from ._claims import Claims, Range
from ._deadline import Deadline
from ._dispatcher import ATTEMPT_S, Dispatcher
from ._errors import Conflict, KahunaError, Unavailable, UnknownOutcome
from ._positions import bucket_start
from ._protocol import Kind, Outcome
from ._refusals import QUEUE_TIMEOUT
from ._schema import Request, Response, TxnLock
from ._values import to_text

LASTS_MS = 2000  # without a renewal
WAIT_S_MIN = 0.05


class ExplicitLocks:
    def __init__(self, dispatcher: Dispatcher, deadline: Deadline, claims: Claims) -> None:
        self.session = 0  # until the first lock
        self._dispatcher, self._deadline, self._claims = dispatcher, deadline, claims
        self._keys: dict[bytes, bool] = {}  # the granted locks by position; True: exclusive
        self._ranges: dict[Range, bool] = {}
        self._requested: dict[Range, bytes] = {}  # with a key of the range's bucket
        self._has_ended = False

    def covers(self, span: Range, exclusive: bool = False) -> bool:
        start, end = span
        if not end and start in self._keys and self._keys[start] >= exclusive:
            return True
        return any(
            mode >= exclusive and low <= start < high and end <= high
            for (low, high), mode in self._ranges.items()
        )

    async def take(self, key: bytes, span: Range, exclusive: bool) -> bool:
        """Waits for older holders. False: the leader has refused the lock, or the attempt ended."""
        if not self._claims.age:  # the oldest transaction wins
            self._claims.set_age((await self._deadline.call(Request(kind=Kind.TIMESTAMP))).version)
        self._deadline.check()
        if self._has_ended:
            return False
        if not self.session:
            self.session = self._dispatcher.runtime.random.getrandbits(64) | 1
            self._dispatcher.register(self)
        self._requested[span] = key
        lock = TxnLock(self.session, self._claims.age, *span, exclusive, lasts_ms=LASTS_MS)
        if not await self._wait(key, lock):
            return False
        if span[1]:
            self._ranges[span] = exclusive or self._ranges.get(span, False)
        else:
            self._keys[span[0]] = exclusive or self._keys.get(span[0], False)
        return True

    def on_commit(self, written: Iterable[Range]) -> None:
        """The commit has released the locks of its writes."""
        for span in written:
            self._requested.pop(span, None)

    async def release(self) -> None:
        self._has_ended = True
        if self.session:
            await self._unlock(self._requested.copy(), self._deadline.end_of_release())
            self._requested.clear()
            self._dispatcher.unregister(self)

    def _on_close(self) -> None:
        pass

    async def _free(self, timeout: float) -> None:
        await self._unlock(self._requested.copy(), self._dispatcher.runtime.now() + timeout)

    async def _wait(self, key: bytes, lock: TxnLock) -> bool:
        """A leader cannot drop a waiter, so each request is short. The age keeps its place."""
        runtime, is_held = self._dispatcher.runtime, False
        end = self._deadline.until() or runtime.now() + self._dispatcher.timeout
        while not self._has_ended:
            result = await runtime.shield(self._ask(key, lock, min(end, runtime.now() + ATTEMPT_S)))
            if isinstance(result, Response):
                return result.outcome == Outcome.DONE and not self._has_ended
            if type(result) not in (Unavailable, UnknownOutcome):
                raise result
            is_held |= result.reason == QUEUE_TIMEOUT
            if end - runtime.now() > WAIT_S_MIN:
                continue
            if is_held:
                text = f"another transaction held the lock on {to_text(key)!r} until the timeout"
                raise Conflict(f"{text}; nothing was written", reason=QUEUE_TIMEOUT)
            if self._deadline.conflict is not None and not self._deadline.next_at_once():
                raise self._deadline.error() from result
            text = f"no node served the lock on {to_text(key)!r} in time; nothing was written"
            raise Unavailable(text, reason=result.reason)
        return False

    async def _ask(self, key: bytes, lock: TxnLock, until: float) -> Response | KahunaError:
        """It outlives a cancelled caller, so it returns its error."""
        request = Request(kind=Kind.TXN_LOCK, key=key, body=lock.encode())
        result: Response | KahunaError
        try:
            result = await self._dispatcher.call(request, is_urgent=True, until=until)
        except KahunaError as error:
            result = error
        if self._has_ended:
            await self._unlock({(lock.from_, lock.to): key}, self._dispatcher.runtime.now() + 1)
        return result

    async def _unlock(self, spans: Mapping[Range, bytes], until: float) -> None:
        """A request covers one bucket, and frees all locks of the session in its partitions."""
        buckets: dict[bytes, tuple[bytes, bytes, bytes]] = {}
        for (start, end), key in spans.items():
            bucket, end = start[: len(bucket_start(b""))], end or start + b"\0"
            _, low, high = buckets.get(bucket, (key, start, end))
            buckets[bucket] = key, min(low, start), max(high, end)
        for key, low, high in buckets.values():
            body = TxnLock(self.session, self._claims.age, low, high).encode()
            request = Request(kind=Kind.TXN_UNLOCK, key=key, body=body)
            with suppress(KahunaError):  # the locks expire
                await self._dispatcher.call(request, is_urgent=True, is_release=True, until=until)
