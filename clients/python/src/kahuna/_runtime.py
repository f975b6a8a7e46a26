"""The interface through which the client gets its clock, sockets, tasks and random numbers.

The client's logic consists of coroutines that await only this interface. Those of _asyncio.py
suspend. Those of _threads.py block instead, so a blocking call runs its coroutine in one step.
"""

import ssl
from collections.abc import Callable, Coroutine, Iterable
from random import Random
from typing import Any, Protocol

# A function, since Python warns of a coroutine whose thread never runs.
type Work = Callable[[], Coroutine[Any, Any, None]]
MAIN_THREAD = object()  # the scope in which a signal handler can interrupt a call


def shuffled_hosts(found: Iterable[tuple[Any, ...]], random: Random) -> list[str]:
    """Takes the result of getaddrinfo().

    A frozen node still accepts connections, so no address of a name may always come first.
    """
    hosts = list(dict.fromkeys(str(each[4][0]) for each in found))
    random.shuffle(hosts)
    return hosts


class Signal(Protocol):
    """A threading.Event or an asyncio.Event."""

    def set(self) -> None: ...

    def is_set(self) -> bool: ...

    def wait(self) -> Any: ...


class Waker(Protocol):
    """Wakes one caller, at less cost than a Signal. A wake-up before the wait is kept."""

    def wake(self) -> None: ...

    async def wait(self, timeout: float) -> None: ...


class Socket(Protocol):
    """A connected stream. Failures are OSError, and TimeoutError when `timeout` is over.

    Many callers may send while one receives.
    """

    async def send(self, data: bytearray, timeout: float) -> None: ...

    async def receive(self, timeout: float) -> bytes:
        """Returns some bytes, or none at the end of the stream."""

    def receive_now(self) -> bytes | None:
        """Returns what has arrived, or None if the socket is of no further use."""

    def certificate(self) -> dict[str, Any]:
        """The peer's, as `ssl` decodes it."""

    def close(self) -> None: ...


class Runtime(Protocol):
    random: Random

    def now(self) -> float:
        """Monotonic seconds."""

    def process_name(self) -> str: ...

    async def sleep(self, seconds: float) -> None: ...

    def scope(self) -> object:
        """Callers in the same scope can share a connection."""

    def has_ended(self, scope: object) -> bool: ...

    def waker(self) -> Waker: ...

    def signal(self) -> Signal: ...

    async def wait(self, signal: Signal, timeout: float) -> bool:
        """Returns whether the signal is set."""

    def spawn(self, work: Work, name: str) -> None:
        """Runs `work` in the background. It does not keep the program alive."""

    def spawn_short(self, work: Work, name: str) -> None:
        """As spawn(), and it also works while the program exits."""

    async def shield[T](self, work: Coroutine[Any, Any, T]) -> T:
        """Runs `work` to its end, even if the caller is cancelled."""

    async def connect(
        self, host: str, port: int, tls: ssl.SSLContext | None, timeout: float
    ) -> Socket:
        """`timeout` is for each address of the host, and excludes the lookup."""
