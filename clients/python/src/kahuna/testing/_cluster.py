"""Sockets that lead to the nodes of the cluster."""

import re
from typing import Any

from ._connections import Connection
from ._endpoints import Endpoint, Input
from ._kernel import Machine, Thread

__tracebackhide__ = True
_REDIS_PORT = 6379
_SESSION_COMMAND = re.compile(rb"(?i)(\*\d+\r\n\$\d+\r\n)?(HELLO|AUTH|SELECT)\s")
_HANDSHAKE_END = b"kahuna-handshake\r\n"


class _NodeConnection(Connection):
    def __init__(self, thread: Thread, node: str, port: int, waiters: list[Thread]) -> None:
        super().__init__(thread.kernel, thread.machine, waiters)
        self.session_commands = 0  # that it has sent
        self._port = port
        self._handshake_replies: bytearray | None = None
        self.machine.on_death[id(self)] = self.end
        self.dial("connect", 0, f"{node}:{port}")

    def shake_hands(self, commands: list[bytes]) -> None:
        """The application does not see the replies."""
        self._handshake_replies = bytearray()
        self.send(b"".join(commands) + b"ECHO " + _HANDSHAKE_END)

    def _on_data(self, data: bytes) -> None:
        if self._handshake_replies is not None:
            self._handshake_replies += data
            _, is_done, rest = self._handshake_replies.partition(_HANDSHAKE_END)
            if not is_done:
                return
            self._handshake_replies, data = None, bytes(rest)
        if self._exchange and data:
            self._exchange.on_node_data(data, self._kernel.now_ns)
        self.data += data

    def _on_close(self) -> None:
        self._break(is_orderly=self._port != _REDIS_PORT)  # HTTP may end a response that way


class ClusterEndpoint(Endpoint):
    """Processes may share a socket at module level. Each sends on a connection from its own machine.

    That connection repeats the socket's HELLO, AUTH and SELECT. A process that has sent nothing
    reads the connection that was used last.
    """

    def __init__(self, thread: Thread, target: str, port: int, own: Any, peer: Any) -> None:
        super().__init__(own, peer)
        self._target, self._port, self._is_closed = target, port, False
        self._connections: dict[Machine, _NodeConnection] = {}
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

    def _connection_of(self, thread: Thread) -> _NodeConnection:
        machine = thread.machine
        if machine not in self._connections:
            node = thread.kernel.hosts.node_for(self._target, machine.number)
            self._connections[machine] = _NodeConnection(thread, node, self._port, self.waiters)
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
