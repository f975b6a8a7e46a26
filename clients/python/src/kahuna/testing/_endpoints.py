"""The descriptor of a socket leads to the cluster, another socket, or nothing."""

import errno
import os
import re
from _socket import MSG_PEEK, MSG_WAITALL
from collections import deque
from collections.abc import Callable
from select import POLLHUP, POLLIN, POLLOUT
from typing import Any, TypeVar

from ._kernel import Machine, Thread, current, notify

__tracebackhide__ = True
E = TypeVar("E", bound="Endpoint")
_REDIS_PORT = 6379
_SESSION_COMMAND = re.compile(rb"(?i)(\*\d+\r\n\$\d+\r\n)?(HELLO|AUTH|SELECT)\s")
_HANDSHAKE_END = b"kahuna-handshake\r\n"
_LEASE_LOST = b"etcdserver: requested lease not found"
_endpoints: dict[tuple[int, int], "Endpoint"] = {}


def _identity(descriptor: int) -> tuple[int, int]:
    """Copies of a descriptor have the same, and a reused number has another."""
    try:
        status = os.fstat(descriptor)
    except OSError:
        return 0, 0
    return status.st_dev, status.st_ino


def endpoint_of(descriptor: int) -> "Endpoint | None":
    return _endpoints.get(_identity(descriptor))


def attach(descriptor: int, endpoint: E) -> E:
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

    def accept(self, thread: Thread, timeout: float | None) -> "Endpoint":
        raise OSError(errno.EINVAL, os.strerror(errno.EINVAL))

    def end_writes(self) -> None:
        """The simulator has no half-closed connections."""

    def close(self) -> None:
        self._input.end()

    def _input_of(self, machine: Machine) -> Input:
        return self._input


class _Connection(Input):
    """From one machine to a node."""

    def __init__(self, thread: Thread, address: str, waiters: list[Thread]) -> None:
        super().__init__(waiters)
        self.is_connected = False
        self.session_commands = 0  # that it has sent
        self._machine, self._id = thread.machine, thread.kernel.new_id()
        self._unsent: list[bytes] = []
        self._handshake_replies: bytearray | None = None
        self._machine.sockets[self._id] = self._on_event
        self._machine.on_death[id(self)] = self.end
        self._machine.command("connect", self._id, 0, address)

    def send(self, data: bytes) -> None:
        if self.is_connected:
            self._machine.command("send", self._id, 0, data)
        else:
            self._unsent.append(data)

    def shake_hands(self, commands: list[bytes]) -> None:
        """The application does not see the replies."""
        self._handshake_replies = bytearray()
        self.send(b"".join(commands) + b"ECHO " + _HANDSHAKE_END)

    def close(self) -> None:
        self.end()
        self._machine.on_death.pop(id(self), None)
        if self._machine.sockets.pop(self._id, None):
            self._machine.command("close", self._id)

    def _on_event(self, verb: str, payload: bytes) -> None:
        if verb == "connected":
            self.is_connected = True
            while self._unsent:
                self.send(self._unsent.pop(0))
        elif verb == "data":
            self._on_data(payload)
        else:
            self._machine.has_seen_outage = True
            is_orderly = b"closed" in payload
            self.end(
                errno.ECONNREFUSED if verb == "refused" else 0 if is_orderly else errno.ECONNRESET
            )
        notify(self.waiters)

    def _on_data(self, data: bytes) -> None:
        if data.startswith(b"HTTP/1.1 "):
            self._machine.has_seen_outage = data.startswith(b"5", 9)
        self._machine.has_seen_outage |= _LEASE_LOST in data
        if self._handshake_replies is None:
            self.data += data
            return
        self._handshake_replies += data
        _, is_done, rest = self._handshake_replies.partition(_HANDSHAKE_END)
        if is_done:
            self._handshake_replies = None
            self.data += rest


class ClusterEndpoint(Endpoint):
    """Processes share the pools at module level. Each sends on a connection from its own machine.

    That connection repeats the socket's HELLO, AUTH and SELECT. A process that has sent nothing
    reads the connection that was used last.
    """

    def __init__(self, thread: Thread, target: str, port: int, own: Any, peer: Any) -> None:
        super().__init__(own, peer)
        self._target, self._port, self._is_closed = target, port, False
        self._connections: dict[Machine, _Connection] = {}
        self._session: list[bytes] = []
        self._connection_of(thread)

    def send(self, thread: Thread, data: bytes) -> int:
        if self._is_closed or (connection := self._connection_of(thread)).has_ended:
            return super().send(thread, data)
        if missing := self._session[connection.session_commands :]:
            connection.shake_hands(missing)
        if self._port == _REDIS_PORT:
            self._session += _leading_session_commands(data)
        connection.session_commands = len(self._session)
        if data:
            connection.send(data)
        return len(data)

    def close(self) -> None:
        self._is_closed = True
        for connection in self._connections.values():
            connection.close()

    def _connection_of(self, thread: Thread) -> _Connection:
        machine = thread.machine
        if machine not in self._connections:
            node = thread.kernel.hosts.node_for(self._target, machine.number)
            self._connections[machine] = _Connection(thread, f"{node}:{self._port}", self.waiters)
        self._input = self._connections[machine]
        return self._connections[machine]

    def _input_of(self, machine: Machine) -> Input:
        return self._connections.get(machine, self._input)


def _leading_session_commands(data: bytes) -> list[bytes]:
    commands = []
    while _SESSION_COMMAND.match(data):
        lines = 1 + 2 * int(data[1 : data.index(b"\r")]) if data.startswith(b"*") else 1
        *command, data = data.split(b"\n", lines)
        if len(command) < lines:
            break
        commands.append(b"\n".join([*command, b""]))
    return commands


class LocalEndpoint(Endpoint):
    """One end of a connection inside the application. It has no delay and no faults."""

    _other: Input

    @classmethod
    def pair(cls, first: Any, second: Any) -> "tuple[LocalEndpoint, LocalEndpoint]":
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


class Listener(Endpoint):
    """A server of the application. Every process reaches it at localhost."""

    def __init__(self, own: Any) -> None:
        super().__init__(own)
        self._backlog: deque[LocalEndpoint] = deque()

    def events(self, machine: Machine) -> int:
        return POLLIN if self._backlog or self._input.has_ended else 0

    def connect(self, own: Any, peer: Any) -> Endpoint:
        if self._input.has_ended:
            raise OSError(errno.ECONNREFUSED, os.strerror(errno.ECONNREFUSED))
        client, server = LocalEndpoint.pair(own, peer)
        self._backlog.append(server)
        notify(self.waiters)
        current().machine.on_death[id(client)] = client.close
        return client

    def accept(self, thread: Thread, timeout: float | None) -> Endpoint:
        self.wait(thread, lambda: self.events(thread.machine), timeout)
        if not self._backlog:
            return super().accept(thread, timeout)
        server = self._backlog.popleft()
        thread.machine.on_death[id(server)] = server.close
        return server

    def close(self) -> None:
        self._input.end()
        while self._backlog:
            self._backlog.pop().close()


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
