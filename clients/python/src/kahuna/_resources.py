"""The resources that a client has in the cluster, and their release when it closes.

1. A resource is added before its first request, and a closed client sends only releases.
   So the close finds each resource that the cluster may have granted.
2. The close begins without a mutex, since a signal handler may call it in the middle of a request.
"""

from collections.abc import Callable, Generator
from contextvars import ContextVar
from functools import partial
from typing import Any, Protocol

from ._runtime import Runtime, Signal, Work

CLOSE_S_MAX = 3.0  # outlasts a usual failover
_IS_RELEASING = ContextVar("kahuna_is_releasing", default=False)


class Resource(Protocol):
    def _on_close(self) -> None:
        """Ends its use in this process. It sends nothing."""

    async def _free(self, timeout: float) -> None:
        """Releases it in the cluster. It may run twice, and raises no KahunaError."""


class Resources:
    """Those of one process. `await` waits for the end of close()."""

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self._open: dict[Resource, None] = {}  # a set would have the order of addresses
        self._first_close = [True]  # pop() is atomic
        self._closed = runtime.signal()

    def add(self, resource: Resource) -> None:
        self._open[resource] = None

    def discard(self, resource: Resource) -> None:
        self._open.pop(resource, None)

    def close(self, timeout: float, disconnect: Callable[[], None]) -> None:
        """Calls `disconnect` after the releases. With a timeout of 0 it releases nothing."""
        try:
            self._first_close.pop()
        except IndexError:
            return
        resources = list(self._open.copy()) if timeout else []
        self._open.clear()
        deadline = self._runtime.now() + min(timeout, CLOSE_S_MAX)

        def end() -> None:
            disconnect()
            self._closed.set()

        for each in resources:
            each._on_close()
        if resources:
            clean_up = getattr(self._runtime, "clean_up", self._clean_up)
            clean_up(partial(self._free_all, resources, deadline), end)
        else:
            end()

    async def wait(self) -> None:
        if not _IS_RELEASING.get():  # an on_lost that closes the client would wait for itself
            await self._runtime.wait(self._closed, CLOSE_S_MAX + 0.5)

    def __await__(self) -> Generator[Any]:
        return self.wait().__await__()

    def _clean_up(self, work: Work, end: Callable[[], None]) -> None:
        """For a runtime without a clean_up() of its own."""

        async def run() -> None:
            try:
                await work()
            finally:
                end()

        self._runtime.spawn_short(run, "kahuna: closes")

    async def _free_all(self, resources: list[Resource], deadline: float) -> None:
        signals = [self._runtime.signal() for _ in resources]
        for each, done in zip(resources, signals):
            self._runtime.spawn_short(partial(self._free, each, deadline, done), "kahuna: closes")
        for done in signals:
            if not await self._runtime.wait(done, max(0, deadline - self._runtime.now())):
                return

    async def _free(self, resource: Resource, deadline: float, done: Signal) -> None:
        before = _IS_RELEASING.get()
        _IS_RELEASING.set(True)
        try:
            await resource._free(deadline - self._runtime.now())
        finally:
            _IS_RELEASING.set(before)
            done.set()
