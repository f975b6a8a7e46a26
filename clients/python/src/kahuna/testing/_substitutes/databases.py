"""SQLite waits for its locks in simulated time, and a process that dies rolls back."""

from contextlib import suppress
from functools import partial
from typing import Any

from .._kernel import Thread
from .patching import prepares, replaces

__tracebackhide__ = True
_TIMEOUT_S, _RETRY_S = 5, 0.01  # the first is the default of sqlite3
_of_the_test: list[Any] = []  # connections


def _roll_back(connection: Any) -> None:
    with suppress(sqlite3.Error):
        connection.rollback()


def _is_in_transaction(connection: Any) -> bool:
    with suppress(sqlite3.Error):
        return bool(connection.in_transaction)
    return False


def _connect(thread: Thread, original: Any, *args: Any, **kwargs: Any) -> Any:
    connection = original(*args, **kwargs | ({"check_same_thread": False} if len(args) < 5 else {}))
    sqlite3.Connection.execute(connection, "PRAGMA busy_timeout = 0")
    thread.machine.on_death[id(connection)] = partial(_roll_back, connection)
    return connection


def _execute(thread: Thread, original: Any, *args: Any) -> Any:
    for _ in range(round(_TIMEOUT_S / _RETRY_S)):
        try:
            return original(*args)
        except sqlite3.OperationalError as error:
            if "is locked" not in str(error):
                raise
        thread.sleep(_RETRY_S)
    if any(map(_is_in_transaction, _of_the_test)):
        raise thread.kernel.refuse(
            "waits for a transaction of SQLite that the test keeps open",
            "With Django, use django_db(transaction=True) or TransactionTestCase",
        )
    return original(*args)


def _find_connections(objects: list[Any]) -> None:
    _of_the_test.extend(each for each in objects if issubclass(type(each), sqlite3.Connection))


with suppress(ImportError):  # Python can be built without it
    import sqlite3

    replaces(sqlite3, "connect")(_connect)
    replaces(sqlite3.Cursor, "execute")(_execute)
    replaces(sqlite3.Connection, "execute", "commit")(_execute)
    prepares(_find_connections)
