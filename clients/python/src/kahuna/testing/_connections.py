"""One machine's end of a connection on the simulated network."""

import errno

from ._callers import current_caller
from ._endpoints import Input
from ._kernel import Kernel, Machine, Thread, notify
from ._outages import Exchange

__tracebackhide__ = True


class Connection(Input):
    def __init__(self, kernel: Kernel, machine: Machine, waiters: list[Thread]) -> None:
        super().__init__(waiters)
        self.is_connected = self.is_broken = False
        self.machine, self.id, self._kernel = machine, kernel.new_id(), kernel
        self._exchange: Exchange | None = None  # the latest
        self._unsent: list[tuple[str, str, bytes]] = []
        machine.sockets[self.id] = self._on_event
        machine.on_death[id(self)] = self.close

    def dial(self, verb: str, number: int, address: str) -> None:
        self._kernel.locate(self.machine, self._begin(b""))
        self.machine.command(verb, self.id, number, address)

    def send(self, data: bytes) -> None:
        self._command("send", self._begin(data), data)

    def end_writes(self) -> None:
        self._command("shutdown")

    def close(self) -> None:
        self._break(is_orderly=True)
        self.machine.on_death.pop(id(self), None)
        if self.machine.sockets.pop(self.id, None) and not self.machine.has_crashed:
            self.machine.command("close", self.id)
            self._kernel.give_turn(self.machine)

    def _begin(self, request: bytes) -> str:
        """Returns the line of the application."""
        caller = current_caller()
        self._exchange = self.machine.exchanges.begin(caller, request, self._kernel.now_ns)
        return caller.place

    def _command(self, verb: str, place: str = "", data: bytes = b"") -> None:
        if not self.is_connected:
            self._unsent.append((verb, place, data))
        elif not self.is_broken:
            self._kernel.locate(self.machine, place)
            self.machine.command(verb, self.id, 0, data)
            self._kernel.give_turn(self.machine)

    def _break(self, is_orderly: bool, error: int = 0) -> None:
        if self._exchange and not self.has_ended:
            self._exchange.on_end(is_orderly)
        self.is_broken = True
        self.end(error)

    def _on_event(self, verb: str, payload: bytes) -> None:
        if verb in ("connected", "accepted"):
            self._on_connected()
        elif verb == "data":
            self._on_data(payload)
        elif verb == "ended":
            self._break(is_orderly=True)
            self.is_broken = False  # the peer still reads
        elif verb == "closed" and b"closed" in payload:
            self._on_close()
        else:
            self._break(False, errno.ECONNREFUSED if verb == "refused" else errno.ECONNRESET)
        notify(self.waiters)

    def _on_connected(self) -> None:
        self.is_connected = True
        if self._exchange and not self._unsent:
            self._exchange.on_other_data()
        while self._unsent:
            self._command(*self._unsent.pop(0))

    def _on_data(self, data: bytes) -> None:
        if self._exchange:
            self._exchange.on_other_data()
        self.data += data

    def _on_close(self) -> None:
        self._break(is_orderly=True)
