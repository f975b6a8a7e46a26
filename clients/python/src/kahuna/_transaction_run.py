"""The attempts of one transaction, as in kahuna/client/transactions.cc."""

from contextlib import suppress

from ._claims import Claims
from ._deadline import Deadline
from ._dispatcher import Dispatcher
from ._errors import Closed, Conflict, InvalidRequest, KahunaError, Unavailable, UnknownOutcome
from ._outside_writes import OUTSIDE_WRITES
from ._protocol import FRESH, Outcome
from ._transactions import ATTEMPT_S_MAX, Options, Overtaken, Restart, Transaction
from ._values import check_flags

IMMEDIATE_RETRIES_MAX = 8  # locks do not help against a condition that never holds
_TRANSIENT = Closed, Conflict, Unavailable  # they say nothing about the keys


class Run:
    """The caller runs the body between the attempts:

    try:
        while True:
            attempt = await run.begin()
            with run:
                result = body(attempt)
            if await run.commit():
                run.raise_error()
                return result
    finally:
        await run.close()
    """

    def __init__(self, dispatcher: Dispatcher, options: Options, timeout: float | None) -> None:
        _check(options, dispatcher.ephemeral)
        self._dispatcher, self._options = dispatcher, options
        self._deadline, self._restart = Deadline(dispatcher, timeout), Restart()
        self._claims, self._retries = Claims(dispatcher, self._deadline), 0
        self._error: Exception | None = None  # of a body whose reads may not fit together
        self._attempts: list[Transaction] = []  # the last one, if there is any
        dispatcher.register(self._claims)

    async def begin(self) -> Transaction:
        # A reader whose confirmation has failed gets a certain snapshot, and needs no locks.
        if self._restart.failures or self._restart.is_reserved or not await self._claim():
            await self._pause()
        self._deadline.check()
        attempt = Transaction(
            self._dispatcher, self._options, self._deadline, self._restart, self._claims
        )
        self._attempts = [attempt]
        return attempt

    def __enter__(self) -> None:
        [attempt] = self._attempts
        self._outer_writes = OUTSIDE_WRITES.get()
        if attempt._renewal.outside_writes is not None:
            OUTSIDE_WRITES.set(attempt._renewal.outside_writes)

    def __exit__(self, kind: object, error: object, traceback: object) -> bool:
        [attempt] = self._attempts
        attempt._end_body()
        if attempt._renewal.outside_writes is not None:
            OUTSIDE_WRITES.set(self._outer_writes)
        if not isinstance(error, Exception):
            return False
        if attempt._is_in_doubt() and not isinstance(error, _TRANSIENT):
            self._error = error
            return True
        return attempt._is_overtaken

    async def commit(self) -> bool:
        """False: the body must run again. True: call raise_error()."""
        [attempt], error = self._attempts, self._error
        restart: Restart | None = Restart()
        if not attempt._is_overtaken and error is not None:
            restart = await self._validate(attempt, error)
        elif self._dispatcher.runtime.now() - attempt._began > ATTEMPT_S_MAX:
            raise Conflict(f"the transaction took more than {ATTEMPT_S_MAX} s; do it in parts")
        elif not attempt._is_overtaken:
            with suppress(Overtaken):
                restart = await attempt._commit()
        if restart is None:
            return True
        self._restart, self._error = restart, None
        self._deadline.conflict = self._deadline.conflict or b""
        self._claims.is_reserved |= restart.is_reserved
        await attempt._explicit.release()
        if not restart.is_reserved:
            attempt._want_locks()
        return False

    def raise_error(self) -> None:
        """Raises the body's error, if any. A coroutine could not raise StopIteration."""
        if (error := self._error) is not None:
            self._error = None
            raise error

    async def close(self) -> None:
        has_locks = any(each._explicit.session for each in self._attempts)
        if has_locks or self._claims.needs_release:
            await self._dispatcher.runtime.shield(self._release())
        else:
            await self._release()

    async def _release(self) -> None:
        for attempt in self._attempts:
            await attempt._explicit.release()
        await self._claims.close()

    async def _validate(self, attempt: Transaction, error: Exception) -> Restart | None:
        """Returns None if the reads that have led to the body's error held at one instant."""
        try:
            return await attempt._confirm()
        except KahunaError as failure:
            if not attempt._has_several_times:  # it has read one snapshot
                return None
            if isinstance(failure, UnknownOutcome):
                raise Unavailable("the reads of the transaction could not be checked") from error
            raise failure from error

    async def _claim(self) -> bool:
        """Waits for the locks of the earlier attempts' keys. False: the attempt runs without."""
        while self._claims.wanted:
            self._retries += 1
            if self._retries > IMMEDIATE_RETRIES_MAX:
                await self._pause()
            elif not self._deadline.next_at_once():
                raise self._deadline.error()
            response = await self._claims.take()
            if response is None:
                self._retries = 0  # the caller pauses
                break
            if response.outcome == Outcome.DONE:
                at = FRESH if self._dispatcher.ephemeral else response.version or FRESH
                self._restart = Restart(at=at, has_claimed=True)
                return True
        return False

    async def _pause(self) -> None:
        """The first pause takes no time."""
        await self._claims.release()
        if not await self._deadline.next():
            raise self._deadline.error()


def _check(options: Options, is_ephemeral: bool) -> None:
    isolation, locks, read_only = options
    check_flags(locks=locks, read_only=read_only)
    if isolation not in ("serializable", "snapshot"):
        raise InvalidRequest(f"isolation is {isolation!r}; pass 'serializable' or 'snapshot'")
    if locks and read_only:
        raise InvalidRequest("locks and read_only exclude each other")
    if locks and is_ephemeral:
        raise InvalidRequest("ephemeral keys take only automatic locks; leave out `locks`")
