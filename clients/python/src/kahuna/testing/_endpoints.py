"""The descriptor of a socket leads to the cluster, another socket, or nothing."""

import errno
import os
from _socket import MSG_PEEK, MSG_WAITALL
from collections.abc import Callable
from select import POLLHUP, POLLIN, POLLOUT
from typing import Any

from ._kernel import Machine, Thread, notify

__tracebackhide__ = True
_endpoints: dict[tuple[int, int], Endpoint] = {}


def _identity(descriptor: int) -> tuple[int, int]:
    """Copies of a descriptor have the same, and a reused number has another."""
    try:
        status = os.fstat(descriptor)
    except OSError:
        return 0, 0
    return status.st_dev, status.st_ino


def endpoint_of(descriptor: int) -> Endpoint | None:
    return _endpoints.get(_identity(descriptor))


def attach[E: Endpoint](descriptor: int, endpoint: E) -> E:
    os.fstat(descriptor)  # a closed socket raises its usual error
    _endpoints[_identity(descriptor)] = endpoint
    return endpoint


def release(descriptor: int) -> None:
    if endpoint := endpoint_of(descriptor):
        endpoint.descriptors -= 1
        if not endpoint.descriptors:
            _endpoints.pop(_identity(descriptor)).close()


class Input:
    """The bytes that have arrived. A socket never has to wait before it sends."""

    def __init__(self, waiters: list[Thread]) -> None:
        self.data, self.waiters = bytearray(), waiters
        self.is_connected, self.has_ended, self.error = True, False, 0

    def end(self, error: int = 0) -> None:
        if not self.has_ended:
            self.has_ended, self.error = True, error
            notify(self.waiters)


class Endpoint:
    def __init__(self, own: Any = None, peer: Any = None) -> None:
        self.own, self.peer, self.descriptors = own, peer, 1
        self.waiters: list[Thread] = []
        self._input = Input(self.waiters)

    def events(self, machine: Machine) -> int:
        arrived = self._input_of(machine)
        if arrived.has_ended:
            return POLLIN | POLLOUT | (POLLHUP if arrived.error else 0)
        return (POLLIN if arrived.data else 0) | (POLLOUT if arrived.is_connected else 0)

    def connect_error(self) -> int:
        return 0 if self._input.is_connected else self._input.error

    def wait(self, thread: Thread, holds: Callable[[], object], timeout: float | None) -> None:
        thread.spin()
        if not thread.wait(holds, self.waiters, timeout):
            if timeout == 0:
                raise OSError(errno.EAGAIN, os.strerror(errno.EAGAIN))
            raise TimeoutError("timed out")

    def receive(self, thread: Thread, size: int, flags: int, timeout: float | None) -> bytes:
        arrived = self._input_of(thread.machine)
        least = size if flags & MSG_WAITALL else min(size, 1)
        if len(arrived.data) < least:
            self.wait(thread, lambda: len(arrived.data) >= least or arrived.has_ended, timeout)
        if arrived.error and not arrived.data:
            raise OSError(arrived.error, os.strerror(arrived.error))
        data = bytes(arrived.data[:size])
        if not flags & MSG_PEEK:
            del arrived.data[:size]
        return data

    def send(self, thread: Thread, data: bytes) -> int:
        raise OSError(errno.EPIPE, os.strerror(errno.EPIPE))

    def accept(self, thread: Thread, timeout: float | None) -> Endpoint:
        raise OSError(errno.EINVAL, os.strerror(errno.EINVAL))

    def end_writes(self) -> None:
        """The simulator has no half-closed connections."""

    def close(self) -> None:
        self._input.end()

    def _input_of(self, machine: Machine) -> Input:
        return self._input


class LocalEndpoint(Endpoint):
    """One end of a connection inside one machine. It has no delay and no faults."""

    _other: Input

    @classmethod
    def pair(cls, first: Any, second: Any) -> tuple[LocalEndpoint, LocalEndpoint]:
        one, other = cls(first, second), cls(second, first)
        one._other, other._other = other._input, one._input
        return one, other

    def send(self, thread: Thread, data: bytes) -> int:
        if self._other.has_ended:
            return super().send(thread, data)
        self._other.data += data
        notify(self._other.waiters)
        return len(data)

    def end_writes(self) -> None:
        self._other.end()

    def close(self) -> None:
        self._input.end()
        self._other.end()


class EarlierEndpoint(Endpoint):
    """A real socket from before the test."""

    def __init__(self, address: Any) -> None:
        super().__init__(address, address)
        self._input.end()
        shown = "{}:{}".format(*address) if isinstance(address, tuple) else os.fsdecode(address)
        self.refusal = (
            f"uses a real socket of {shown} that was opened before the test",
            "Nothing was sent. Open it, or import its module, inside the test",
        )

    def send(self, thread: Thread, data: bytes) -> int:
        raise thread.kernel.refuse(*self.refusal)

    def accept(self, thread: Thread, timeout: float | None) -> Endpoint:
        raise thread.kernel.refuse(*self.refusal)
