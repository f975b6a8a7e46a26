"""Each process has its own pool of connections, although the library's object exists once.

A shared pool would make a process wait for a paused one, and lose a slot with each crash. The
sockets and workers of a pool that is missing here still serve each process from its own machine.
"""

import asyncio
import queue
from collections.abc import Callable
from types import ModuleType
from typing import Any

from .._kernel import local
from .patching import adapts

__tracebackhide__ = True
_OWN = "_kahuna_own"
_REDIS_MODULES = [
    f"{each}{kind}.connection" for each in ("redis", "valkey") for kind in ("", ".asyncio")
]


def _emptied(_: object, value: Any) -> Any:
    """A queue of a pool begins with a None for each connection that may be opened."""
    if isinstance(value, queue.Queue):
        slots = type(value)(value.maxsize)
        for _ in range(value.maxsize):
            slots.put_nowait(None)
        return slots
    return type(value)() if isinstance(value, (list, set, dict, int, asyncio.Condition)) else value


class PerProcess:
    """An attribute. A process that has not set it gets `make(object, the first value)`."""

    def __init__(
        self, name: str, make: Callable[[Any, Any], Any] = _emptied, is_optional: bool = False
    ) -> None:
        self._name, self._make, self._is_optional = name, make, is_optional

    def __get__(self, pool: object, _: type | None = None) -> Any:
        if pool is None:
            return self
        members = vars(pool)
        if self._name not in members:
            if self._is_optional:
                return None
            raise AttributeError(self._name)
        if not local.thread:
            return members[self._name]
        own, key = members.setdefault(_OWN, {}), (local.thread.machine.serial, self._name)
        if key not in own:
            own[key] = self._make(pool, members[self._name])
        return own[key]

    def __set__(self, pool: object, value: object) -> None:
        members = vars(pool)
        if local.thread:
            members.setdefault(_OWN, {})[local.thread.machine.serial, self._name] = value
        if not local.thread or self._name not in members:
            members[self._name] = value


def _separate(kind: type, *names: str) -> None:
    for name in names if kind.__dictoffset__ else ():  # the values need a dictionary
        setattr(kind, name, PerProcess(name))


@adapts(*_REDIS_MODULES)
def _redis(module: ModuleType) -> None:
    names = "_available_connections", "_in_use_connections", "_created_connections"
    _separate(module.ConnectionPool, *names)
    _separate(module.BlockingConnectionPool, "pool", "_connections", "_condition")


@adapts("urllib3.connectionpool")
def _urllib3(module: ModuleType) -> None:
    _separate(module.HTTPConnectionPool, "pool")


@adapts("httpcore", "httpcore2")
def _httpcore(module: ModuleType) -> None:
    for kind in module.ConnectionPool, module.AsyncConnectionPool:
        _separate(kind, "_connections", "_requests")


@adapts("trio._core._thread_cache")
def _trio(module: ModuleType) -> None:
    kind = type("ThreadCache", (module.ThreadCache,), {})
    _separate(kind, "_idle_workers")
    # It would pass a simulated thread's number to the C library as an address.
    vars(module).update(THREAD_CACHE=kind(), set_os_thread_name=None)


@adapts("kombu.resource")
def _kombu(module: ModuleType) -> None:
    def filled(pool: Any, idle: Any) -> Any:
        pool._resource = type(idle)()
        pool.setup()
        return pool._resource

    module.Resource._resource = PerProcess("_resource", filled)
    _separate(module.Resource, "_dirty")


@adapts("django.test.client")
def _django_client(module: ModuleType) -> None:
    """A global signal hands the error of one request to every client that waits for a response."""
    _separate(module.ClientMixin, "exc_info")


@adapts("starlette.testclient")
def _starlette_client(module: ModuleType) -> None:
    """After `with TestClient(app)`, the requests of all processes would run on one event loop."""
    module.TestClient.portal = PerProcess("portal", lambda *_: None, is_optional=True)
