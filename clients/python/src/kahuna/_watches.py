"""Watches. Each request names a position in every partition's log, so any node can continue."""

import math
import re
from collections import deque
from collections.abc import Generator
from dataclasses import dataclass, field
from typing import Any, Literal, Self

from . import _schema
from ._dispatcher import Dispatcher
from ._errors import Closed, Compacted, InvalidRequest, Unavailable, WrongCluster
from ._protocol import Kind
from ._values import Entry, seconds, to_bytes, to_text

WAIT_S_MAX = 15.0  # of one request
_EventType = Literal["put", "delete", "expire"]
_TYPES: tuple[_EventType, ...] = ("put", "delete", "expire")
_HEX = "[0-9a-f]{1,16}"


@dataclass(frozen=True)
class Event(Entry):
    """A change of a key. A new watch with `after=token` continues behind it."""

    type: _EventType
    token: str
    value_omitted: bool = field(default=False, repr=False, kw_only=True)
    """The put wrote a collection or a large string of Redis, so `value` is empty."""


def _parse_start(after: str | int | None) -> tuple[int, dict[int, int]]:
    if after is None:
        return 0, {}
    if isinstance(after, int) and after > 1:
        return after - after % 2, {}  # later writes can share an odd version
    if not isinstance(after, str) or not re.fullmatch(rf"w{_HEX}(\.{_HEX}-{_HEX})*", after):
        raise InvalidRequest(f"after is {after!r}; pass an event's token or a version from now()")
    version, *numbers = (int(part, 16) for part in re.findall(_HEX, after))
    return version - version % 2, dict(zip(numbers[::2], numbers[1::2]))


class Watch:
    """An iterator of events, from Client.watch(). It has one reader; anybody may close it."""

    def __init__(
        self, dispatcher: Dispatcher, key: str, prefix: bool, after: str | int | None
    ) -> None:
        self._dispatcher, self._key, self._prefix = dispatcher, to_bytes(key), prefix
        self._version, self._positions = _parse_start(after)
        self._events: deque[Event] = deque()
        self._closed, self._has_begun = dispatcher.runtime.signal(), False

    async def begin(self) -> Self:
        """Reports changes from now on. `await` and `async with` call this."""
        if not self._has_begun:
            await self._fetch(0)
            self._has_begun = True
        return self

    def __await__(self) -> Generator[Any, None, Watch]:
        return self.begin().__await__()

    async def __aenter__(self) -> Self:
        return await self.begin()

    async def __aexit__(self, *_: object) -> None:
        self.close()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Event:
        event = await self.poll(None)
        if event is None:
            raise StopAsyncIteration
        return event

    def close(self) -> None:
        """Ends the iteration. A waiting reader notices within a second."""
        self._closed.set()

    async def poll(self, timeout: float | None) -> Event | None:
        """Returns the next event, or None after `timeout` seconds or a close.

        Raises Compacted or WrongCluster when the watch is over.
        """
        now = self._dispatcher.runtime.now
        await self.begin()
        deadline = now() + (math.inf if timeout is None else seconds("timeout", timeout, 0))
        while not self._events:
            try:
                await self._fetch(max(0, min(deadline - now(), WAIT_S_MAX)))
            except Closed:
                return None
            except WrongCluster:
                raise
            except Unavailable:
                pass  # a watch outlasts an outage
            if now() >= deadline:
                break
        return self._events.popleft() if self._events and not self._closed.is_set() else None

    async def _fetch(self, wait: float) -> None:
        positions = tuple(sorted(self._positions.items()))
        body = _schema.Watch(self._prefix, positions, self._version, math.ceil(wait * 1000))
        request = _schema.Request(kind=Kind.WATCH, key=self._key, body=body.encode())
        response = await self._dispatcher.call(
            request, waits=wait, stop=self._closed, is_urgent=wait > 0
        )
        answer = _schema.Events.decode(response.body)
        if answer.compacted:
            why = "the events are gone"
            if answer.other_cluster:
                why = "the watch began in another cluster, or before this one was restored"
            raise Compacted(f"{why}; read the keys at now(), and watch after that")
        self._version = answer.from_
        # The position of partition 0 names the cluster, and belongs in every token.
        self._positions.update(pair for pair in answer.positions if pair[0] == 0)
        last = {(each.partition, each.index): each for each in answer.events}
        for each in answer.events:
            if each.index:  # only the last event of a log entry moves past that entry
                ends = last[each.partition, each.index] is each
                self._positions[each.partition] = each.index - (0 if ends else 1)
            key, kind = to_text(each.key), _TYPES[each.what]
            self._events.append(
                Event(
                    key,
                    each.value,
                    each.revision,
                    kind,
                    self._token(),
                    version=each.version,
                    value_omitted=each.value_omitted,
                )
            )
        self._positions.update(pair for pair in answer.positions if pair[1])

    def _token(self) -> str:
        places = (f".{partition:x}-{index:x}" for partition, index in self._positions.items())
        return f"w{self._version:x}" + "".join(places)
