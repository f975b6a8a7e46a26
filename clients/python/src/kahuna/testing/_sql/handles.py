"""The application's connections, and the native connection of each process behind them."""

import sqlite3
import weakref
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from .._kernel import Machine, Thread, notify
from . import functions, native
from .files import Database, Target

__tracebackhide__ = True


class _Locks:
    """The waiters for the write locks of all databases."""

    def __init__(self) -> None:
        self.releases = 0
        self.waiters: list[Thread] = []

    def on_release(self) -> None:
        self.releases += 1
        notify(self.waiters)


locks = _Locks()


class Handle(native.Connection):
    def __init__(self, machine: Machine, shared: Shared) -> None:
        self._machine = machine
        path = shared.target.database.path
        super().__init__(
            path,
            timeout=0,
            detect_types=shared.detect_types,
            isolation_level=None,
            check_same_thread=False,
        )
        self.timeout = shared.timeout
        self.cursors: weakref.WeakValueDictionary[int, Any] = weakref.WeakValueDictionary()
        self.is_closed = False
        self.on_transaction_end()
        functions.add_to(self)
        native.query(self, "PRAGMA synchronous = OFF")
        for apply in shared.setup.values():
            apply(self)
        if shared.target.is_read_only:
            native.query(self, "PRAGMA query_only = ON")
        for name, value in shared.attributes.items():
            setattr(self, name, value)
        machine.on_death[id(self)] = self.abort

    def on_transaction_end(self) -> None:
        self.has_snapshot = self.has_write_lock = False
        self.reads_after_insert: int | None = None  # None unless an INSERT has taken the lock
        self.openers = ["BEGIN"]  # these have begun the transaction and its savepoints
        locks.on_release()

    def drop_snapshot(self) -> None:
        """A transaction that has only read sees the latest commits from now on."""
        if self.has_snapshot and not self.has_write_lock:
            for sql in "ROLLBACK", *self.openers:
                native.query(self, sql)
            self.has_snapshot = False

    def abort(self) -> None:
        """An unfinished statement would keep its locks after close()."""
        if self.is_closed:
            return
        for cursor in list(self.cursors.values()):
            cursor.close()
        with suppress(sqlite3.Error):
            native.query(self, "ROLLBACK")
        self.close()
        self.is_closed = True
        self._machine.on_death.pop(id(self), None)
        locks.on_release()


class Shared:
    """The state of a connection that all processes have in common."""

    def __init__(self, target: Target, timeout: float, detect_types: int) -> None:
        self.target, self.timeout, self.detect_types = target, timeout, detect_types
        self.attributes: dict[str, Any] = {}
        self.setup: dict[object, Callable[[Handle], object]] = {}  # by the setting
        self.attached: list[Database] = []
        self._handles: dict[Machine, Handle] = {}

    def handle(self, machine: Machine) -> Handle:
        if machine not in self._handles:
            self._handles[machine] = Handle(machine, self)
        return self._handles[machine]

    def configure(self, machine: Machine, setting: object, apply: Callable[[Handle], Any]) -> Any:
        """Also for the processes that use the connection later."""
        result = apply(self.handle(machine))
        self.setup[setting] = apply
        return result

    def __call__(self) -> None:
        """The application's connection owns this object as one of its functions."""

    def __del__(self) -> None:
        for handle in self._handles.values():
            handle.abort()
