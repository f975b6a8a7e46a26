"""The interface through which the client gets its clock, sockets, tasks and random numbers.

The client's logic consists of coroutines that await only this interface. Those of _asyncio.py
suspend. Those of _threads.py block instead, so a blocking call runs its coroutine in one step.
"""

import ssl
from collections.abc import Coroutine
from random import Random
from typing import Any, Protocol, TypeVar

T = TypeVar("T")


class Signal(Protocol):
    """A threading.Event or an asyncio.Event."""

    def set(self) -> None: ...

    def is_set(self) -> bool: ...

    def wait(self) -> Any: ...


class Socket(Protocol):
    """A connected stream. Failures are OSError, and TimeoutError when `timeout` is over."""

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

    def signal(self) -> Signal: ...

    async def wait(self, signal: Signal, timeout: float) -> bool:
        """Returns whether the signal is set."""

    def spawn(self, work: Coroutine[Any, Any, None], name: str) -> None:
        """Runs `work` in the background. It does not keep the program alive."""

    async def shield(self, work: Coroutine[Any, Any, T]) -> T:
        """Runs `work` to its end, even if the caller is cancelled."""

    async def connect(
        self, host: str, port: int, tls: ssl.SSLContext | None, timeout: float
    ) -> Socket: ...
