"""One connection to each endpoint, and the search for a spare when one falls silent.

clients/README.md has the rules. A thread takes the pool's mutex before that of a connection.
"""

import math
import threading
from collections import deque
from collections.abc import Callable

from ._connection import Connection, Overtaken
from ._runtime import Runtime

SPARES_MAX = 5  # of one silence
MOVES_MAX, MOVES_PERIOD_S = 3, 10.0
REDIAL_S = 1.0
Dial = Callable[[str], Connection]


class Pool:
    def __init__(self, runtime: Runtime, endpoints: list[str]) -> None:
        self._runtime, self._endpoints, self._mutex = runtime, endpoints, threading.Lock()
        self._connections: dict[str, Connection] = {}
        self._moves = deque([-math.inf] * MOVES_MAX, MOVES_MAX)  # their times, ascending

    def get(self, endpoint: str, dial: Dial) -> Connection:
        connection = self._connections.get(endpoint)
        if connection and connection.is_usable():
            return connection
        with self._mutex:
            connection = self._connections.get(endpoint)
            if not connection or connection.failure:
                connection = self._connections[endpoint] = dial(endpoint)
            return connection

    def on_refusal(self, connection: Connection) -> None:
        """A single endpoint may be a load balancer, which gives a new connection another node."""
        if len(self._endpoints) == 1 and self._runtime.now() - connection.opened_at >= REDIAL_S:
            with self._mutex:
                if self._connections.get(connection.endpoint) is connection:
                    self._connections.pop(connection.endpoint).retire()

    def close(self) -> None:
        with self._mutex:
            while self._connections:
                self._connections.popitem()[1].retire()

    def search(self, silent: Connection, dial: Dial, on_move: Callable[[str], None]) -> None:
        with self._mutex, silent.mutex:
            may_move = not silent.hello or self._runtime.now() - self._moves[0] >= MOVES_PERIOD_S
            if silent.failure or not may_move:
                return
            if spare := next((s for s in silent.spares if s.hello and not s.failure), None):
                on_move(spare.endpoint)
                self._move(silent, spare)
            elif len(silent.spares) < SPARES_MAX:
                listed = self._endpoints
                first = listed.index(silent.endpoint) + 1 if silent.endpoint in listed else 0
                silent.spares.append(dial(listed[(first + len(silent.spares)) % len(listed)]))

    def _move(self, silent: Connection, spare: Connection) -> None:
        if silent.hello:
            self._moves.append(self._runtime.now())
        present = self._connections.get(spare.endpoint)
        if not present or present.failure or present is silent:
            silent.spares.remove(spare)
            self._connections[spare.endpoint] = spare
        if silent.hello or present is silent:
            silent.close(Overtaken())
        else:  # a distant node may be the only one that serves, so its handshake goes on
            silent.release(Overtaken())
