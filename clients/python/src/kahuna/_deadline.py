"""The time of one transaction or script.

1. A timeout that the caller passes bounds the call. No request begins after it, and only a commit
   or a release gets GRACE_S more.
2. Otherwise each request has the client's timeout, and no attempt begins after that time. So a slow
   first attempt still commits.
"""

from ._dispatcher import Attempts, Dispatcher
from ._errors import Conflict, Unavailable
from ._refusals import QUEUE_TIMEOUT
from ._schema import Request, Response
from ._values import to_text

GRACE_S = 1.0


class Deadline(Attempts):
    def __init__(self, dispatcher: Dispatcher, timeout: float | None) -> None:
        self._dispatcher, self._bounds_call = dispatcher, timeout is not None
        self._timeout = dispatcher.timeout if timeout is None else timeout
        super().__init__(dispatcher.runtime, self._timeout)
        self.conflict: bytes | None = None  # the key of the last one; empty if it is not known
        self._body_ended = dispatcher.runtime.now()

    def until(self, grace: float = 0) -> float | None:
        """The argument of Dispatcher.call()."""
        return self.end + grace if self._bounds_call else None

    def on_body_ended(self) -> None:
        self._body_ended = self._runtime.now()

    def end_of_release(self) -> float:
        """A body that has overrun the timeout still gets its locks released."""
        end = self._runtime.now() + GRACE_S
        return min(end, max(self.end, self._body_ended) + GRACE_S) if self._bounds_call else end

    def check(self) -> None:
        if self._bounds_call and self._runtime.now() >= self.end:
            raise self.error()

    def error(self) -> Conflict:
        if self.conflict is None:
            return Conflict(
                f"the transaction took more than {self._timeout} s; nothing was written"
            )
        place = f", last on the key {to_text(self.conflict)!r}" if self.conflict else ""
        return Conflict(
            f"other writers overtook the transaction for {self._timeout} s{place}; "
            "nothing was written",
            reason="conflict",
        )

    async def call(
        self,
        request: Request,
        *,
        extra: float = 0,
        waits: float = 0,
        grace: float = 0,
        is_urgent: bool = False,
    ) -> Response:
        """Sends a request of a transaction. Raises Conflict if others have used up its time.

        `extra` is added to the client's timeout, and `grace` to that of the caller.
        """
        self.check()
        is_short = self._bounds_call and self.end - self._runtime.now() < GRACE_S
        timeout = self._dispatcher.timeout + extra
        try:
            return await self._dispatcher.call(
                request, timeout, waits, is_urgent=is_urgent, until=self.until(grace)
            )
        except Unavailable as error:
            if error.reason == QUEUE_TIMEOUT:
                raise Conflict(str(error), reason=QUEUE_TIMEOUT) from None
            if is_short and self.conflict is not None and not error.reason:
                raise self.error() from error
            raise
