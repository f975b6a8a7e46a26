"""The blocking client's socket on a simulated machine, in place of that of _threads.py."""

import ssl
from typing import Any

from ._kernel import Socket, Thread, current, notify

__tracebackhide__ = True


class BlockingSocket:
    def __init__(self, host: str, port: int, tls: ssl.SSLContext | None, timeout: float) -> None:
        socket = self._socket = Socket(current(), host, port, has_tls=tls is not None)
        self._waiters: list[Thread] = []
        socket.on_event = lambda: notify(self._waiters)
        current().wait(lambda: socket.is_connected or socket.error, self._waiters, timeout)
        if not socket.is_connected:
            error = socket.error or TimeoutError("timed out")
            socket.close()
            raise error

    async def send(self, data: bytearray, timeout: float) -> None:
        if self._socket.error:
            raise self._socket.error
        self._socket.send(bytes(data))

    async def receive(self, timeout: float) -> bytes:
        socket = self._socket
        if not current().wait(lambda: socket.received or socket.error, self._waiters, timeout):
            raise TimeoutError("timed out")
        return socket.take()

    def receive_now(self) -> bytes | None:
        return None if self._socket.error else self._socket.take()

    def certificate(self) -> dict[str, Any]:
        return {}

    def close(self) -> None:
        self._socket.close()
