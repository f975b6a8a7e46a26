"""Puts and deletes of one key, with their conditions."""

from . import _schema
from ._dispatcher import Dispatcher
from ._errors import ConditionFailed
from ._protocol import Keeps, Kind, Outcome
from ._schema import Request, Response, Write
from ._transaction_run import Run
from ._transactions import Fence, Options
from ._values import to_bytes, to_text

_IF_EXISTS, _IF_ABSENT, _IF_VALUE, _IF_REVISION = 1, 2, 4, 8


def set_conditions(
    request: Request, exists: bool, absent: bool, value: str | bytes | None, revision: int | None
) -> None:
    request.flags = (_IF_EXISTS if exists else 0) | (_IF_ABSENT if absent else 0)
    if value is not None:
        request.flags |= _IF_VALUE
        request.compare_value = to_bytes(value)
    if revision is not None:
        request.flags |= _IF_REVISION
        request.compare_revision = revision


def checked(request: Request, response: Response) -> Response:
    if request.flags and response.outcome != Outcome.DONE:
        raise ConditionFailed(f"the condition on {to_text(request.key)!r} does not hold")
    return response


def _holds(request: Request, found: Response) -> bool:
    exists = found.outcome == Outcome.FOUND
    conditions = {
        _IF_EXISTS: exists,
        _IF_ABSENT: not exists,
        _IF_VALUE: exists and found.value == request.compare_value,
        _IF_REVISION: found.revision == request.compare_revision,
    }
    return all(holds for flag, holds in conditions.items() if request.flags & flag)


async def write_fenced(dispatcher: Dispatcher, request: Request, lock: Fence) -> Response:
    """Runs the write as a transaction, since the lock may lie in another partition."""
    request.encode()  # refuses a revision that is no integer
    expiry = _schema.Put.decode(request.body) if request.body else _schema.Put()
    deletes, keeps = request.kind == Kind.DELETE, Keeps.EXPIRY if expiry.keep_ttl else 0
    run = Run(dispatcher, Options(), None)
    try:
        while True:
            attempt = await run.begin()
            with run:
                await attempt.require(lock)
                found = await attempt._look(request.key)
                if not _holds(request, found) or (deletes and found.outcome != Outcome.FOUND):
                    return Response()
                write = Write(request.key, request.value, deletes, expiry.ttl_ms, keeps=keeps)
                attempt._writes[request.key] = write
            if await run.commit():
                run.raise_error()
                return Response(outcome=Outcome.DONE, revision=found.revision + 1)
    finally:
        await run.close()
