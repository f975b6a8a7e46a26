"""The application's own servers. Other machines reach them over the simulated network."""

import errno
import os
from collections import deque
from select import POLLIN
from typing import Any

from ._callers import current_caller
from ._connections import Connection
from ._endpoints import Endpoint, LocalEndpoint
from ._kernel import Kernel, Machine, Thread, notify

__tracebackhide__ = True


class _LinkEndpoint(Endpoint):
    _input: Connection

    def send(self, thread: Thread, data: bytes) -> int:
        if self._input.is_broken:
            return super().send(thread, data)
        if data:
            self._input.send(data)
        return len(data)

    def end_writes(self) -> None:
        self._input.end_writes()

    def close(self) -> None:
        self._input.close()


class _ServerEnd(Connection):
    def __init__(self, kernel: Kernel, listener: Listener, endpoint: _LinkEndpoint) -> None:
        super().__init__(kernel, listener.host, endpoint.waiters)
        self._waiting = [(listener, endpoint)]  # until the connection is established

    def _begin(self, request: bytes) -> str:
        return ""

    def _on_connected(self) -> None:
        super()._on_connected()
        listener, endpoint = self._waiting.pop()
        listener.enqueue(endpoint)


class _ClientEnd(Connection):
    server: _ServerEnd

    def close(self) -> None:
        super().close()
        if not self.is_connected and not self.server.is_connected:
            self.server.close()

    def _begin(self, request: bytes) -> str:
        return super()._begin(b"") or self.machine.place_for(current_caller())


class Listener(Endpoint):
    """Every process reaches it at localhost."""

    def __init__(self, machine: Machine, own: Any) -> None:
        super().__init__(own)
        self._backlog: deque[Endpoint] = deque()
        self._owner = self._acceptor = machine

    @property
    def host(self) -> Machine:
        """A test may open the server, and leave its loop to a process."""
        return self._acceptor if self._acceptor.is_alive else self._owner

    def events(self, machine: Machine) -> int:
        self._acceptor = machine
        return POLLIN if self._backlog or self._input.has_ended else 0

    def connect(self, thread: Thread, name: str, own: Any, peer: Any) -> Endpoint:
        """The timeline shows the server as `name`."""
        kernel, machine = thread.kernel, thread.machine
        if self._input.has_ended or not self.host.is_alive:
            raise OSError(errno.ECONNREFUSED, os.strerror(errno.ECONNREFUSED))
        if self.host is machine:
            client, server = LocalEndpoint.pair(own, peer)
            self.enqueue(server)
            machine.on_death[id(client)] = client.close
            return client
        near, far = _LinkEndpoint(own, peer), _LinkEndpoint(peer, own)
        near._input = end = _ClientEnd(kernel, machine, near.waiters)
        far._input = end.server = _ServerEnd(kernel, self, far)  # it has the next id
        end.dial("link", self.host.number, name)
        return near

    def enqueue(self, server: Endpoint) -> None:
        if self._input.has_ended:
            return server.close()
        self._backlog.append(server)
        notify(self.waiters)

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
