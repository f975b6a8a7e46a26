"""The attempts of one transaction, as in kahuna/client/transactions.cc."""

from contextlib import suppress

from ._claims import Claims
from ._dispatcher import Attempts, Dispatcher
from ._errors import Conflict, InvalidRequest
from ._protocol import FRESH, Outcome
from ._transactions import ATTEMPT_S_MAX, Isolation, Overtaken, Restart, Transaction
from ._values import to_text

IMMEDIATE_RETRIES_MAX = 8  # locks do not help against a condition that never holds


class Run:
    """The caller runs the body between the attempts:

    try:
        while True:
            attempt = await run.begin()
            with run:
                result = body(attempt)
            if await run.commit():
                return result
    finally:
        await run.close()
    """

    def __init__(self, dispatcher: Dispatcher, isolation: Isolation, timeout: float) -> None:
        if isolation not in ("serializable", "snapshot"):
            raise InvalidRequest(f"isolation is {isolation!r}; pass 'serializable' or 'snapshot'")
        self._dispatcher, self._isolation, self._timeout = dispatcher, isolation, timeout
        self._attempts, self._restart = Attempts(dispatcher.runtime, timeout), Restart()
        self._claims, self._retries = Claims(dispatcher), 0
        dispatcher.register(self._claims)

    async def begin(self) -> Transaction:
        # A reader whose confirmation has failed gets a certain snapshot, and needs no locks.
        if self._restart.failures or self._restart.is_reserved or not await self._claim():
            await self._pause()
        is_serializable = self._isolation == "serializable"
        self._attempt = Transaction(self._dispatcher, is_serializable, self._restart, self._claims)
        return self._attempt

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: object, error: object, traceback: object) -> bool:
        self._attempt._has_ended = True
        return self._attempt._is_overtaken and isinstance(error, Exception)

    async def commit(self) -> bool:
        if self._dispatcher.runtime.now() - self._attempt._began > ATTEMPT_S_MAX:
            raise Conflict(f"the transaction took more than {ATTEMPT_S_MAX} s; do it in parts")
        restart: Restart | None = Restart()
        if not self._attempt._is_overtaken:
            with suppress(Overtaken):
                restart = await self._attempt._commit()
        if restart is None:
            return True
        self._restart = restart
        self._claims.is_reserved |= restart.is_reserved
        self._attempts.extend(restart.extra_s)
        if not restart.is_reserved:
            self._attempt._want_locks()
        return False

    async def close(self) -> None:
        await self._claims.close()

    async def _claim(self) -> bool:
        """Waits for the locks of the earlier attempts' keys. False: the attempt runs without."""
        while self._claims.wanted:
            self._retries += 1
            if self._retries > IMMEDIATE_RETRIES_MAX:
                await self._pause()
            elif not self._attempts.next_at_once():
                raise self._timed_out()
            response = await self._claims.take(self._attempts.left)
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
        if not await self._attempts.next():
            raise self._timed_out()

    def _timed_out(self) -> Conflict:
        key = to_text(self._claims.conflict)
        place = f", last on the key {key!r}" if key else ""
        return Conflict(
            f"other writers overtook the transaction for {self._timeout} s{place}; "
            "nothing was written"
        )
