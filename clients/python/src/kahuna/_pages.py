"""The base of iterators that fetch their items page by page."""

from collections import deque
from typing import Self


class Pages[T]:
    """An asynchronous iterator for one reader. It ends when it is closed or dropped."""

    def __init__(self) -> None:
        self._items: deque[T] = deque()
        self._has_ended = False

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> T:
        while not self._items:
            page = await self.next_page()
            if page is None:
                raise StopAsyncIteration
            self._items.extend(page)
        return self._items.popleft()

    def __del__(self) -> None:
        self.close()

    def close(self) -> None:
        """The garbage collector may run this inside of a request, so it sends none."""
        self._has_ended = True

    async def next_page(self) -> list[T] | None:
        """Returns None at the end. A page may be empty."""
        return None if self._has_ended else await self._fetch()

    async def _fetch(self) -> list[T]:
        """Sets `_has_ended` with the last page."""
        raise NotImplementedError
