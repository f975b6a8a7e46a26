"""Reads and writes many keys with few requests. Each batch is one transaction."""

from collections.abc import Iterable, Iterator
from typing import Self

from . import _schema
from ._dispatcher import Attempts, Dispatcher
from ._errors import Conflict, InvalidRequest, KahunaError, Unavailable, UnknownOutcome
from ._positions import bucket_of
from ._protocol import Kind, Outcome
from ._refusals import unknown_outcome
from ._schema import Request, Response, Step
from ._values import Entry, make_entry, to_bytes

GET, PUT, DELETE = 0, 1, 2  # kahuna/partition/state/steps.h
BATCH_KEYS, BATCH_BYTES = 1000, 1 << 20


def names_of(keys: Iterable[str]) -> list[bytes]:
    if isinstance(keys, (str, bytes)) or not isinstance(keys, Iterable):
        raise InvalidRequest(f"keys is {keys!r}; pass a list of keys")
    return list(map(to_bytes, keys))


def _batches(dispatcher: Dispatcher, steps: Iterable[Step]) -> Iterator[list[Step]]:
    """The ephemeral keys of a transaction lie in one bucket."""
    groups: dict[bytes, list[Step]] = {}
    for step in steps:
        groups.setdefault(bucket_of(step.key) if dispatcher.ephemeral else b"", []).append(step)
    for group in groups.values():
        first = size = 0
        for end, step in enumerate(group):
            size += len(step.key) + len(step.value)
            if end - first == BATCH_KEYS or (size > BATCH_BYTES and end > first):
                yield group[first:end]
                first, size = end, len(step.key) + len(step.value)
        yield group[first:]


async def _commit(dispatcher: Dispatcher, steps: list[Step]) -> Response:
    body = _schema.Transaction(then=tuple(steps)).encode()
    attempts = Attempts(dispatcher.runtime, dispatcher.timeout)
    while await attempts.next():
        response = await dispatcher.call(Request(kind=Kind.COMMIT, key=steps[0].key, body=body))
        # A replayed reply lacks the values.
        if response.outcome == Outcome.DONE and not (response.replayed and steps[0].what == GET):
            return response
    raise Conflict(f"other writers overtook a batch for {dispatcher.timeout} s", reason="conflict")


async def _read(dispatcher: Dispatcher, steps: list[Step]) -> list[_schema.Found]:
    try:
        return list(_schema.Results.decode((await _commit(dispatcher, steps)).body).results)
    except UnknownOutcome:
        raise Unavailable("no node served the reads in time") from None
    except InvalidRequest:  # the values exceed one reply, or a key is wrong
        if len(steps) == 1:
            raise
    half = len(steps) // 2
    return await _read(dispatcher, steps[:half]) + await _read(dispatcher, steps[half:])


async def read_many(dispatcher: Dispatcher, keys: list[bytes]) -> list[Entry | None]:
    entries: dict[bytes, Entry] = {}
    for steps in _batches(dispatcher, (Step(GET, key) for key in dict.fromkeys(keys))):
        for step, found in zip(steps, await _read(dispatcher, steps)):
            if found.done:
                entries[step.key] = make_entry(
                    step.key, found.value, found.revision, found.version, found.ttl_ms, found.lease
                )
    return list(map(entries.get, keys))


class Writer:
    """Writes batches for one call. After the first batch, each error is an UnknownOutcome."""

    def __init__(self, dispatcher: Dispatcher) -> None:
        self._dispatcher, self.written = dispatcher, 0

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, error: object, traceback: object) -> None:
        if self.written and isinstance(error, KahunaError):
            raise unknown_outcome(error, f"{self.written} keys were changed before") from error

    async def write(self, steps: Iterable[Step]) -> None:
        for batch in _batches(self._dispatcher, {step.key: step for step in steps}.values()):
            await _commit(self._dispatcher, batch)
            self.written += len(batch)
