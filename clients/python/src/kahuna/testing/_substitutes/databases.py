"""The module sqlite3, on the databases of the run (`_sql`)."""

import gc
import os
import sqlite3
import weakref
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass, field
from functools import partial
from importlib import import_module
from itertools import islice
from operator import methodcaller
from typing import Any

from .._kernel import Machine, Thread
from .._sql import earlier, files, native, statements
from .._sql.functions import plain
from .._sql.handles import Handle, Shared
from .._sql.statements import Result
from .patching import drop_references, prepares, replace_attribute, replaces

__tracebackhide__ = True
_Connection, _Cursor = sqlite3.Connection, sqlite3.Cursor
_PARAMETERS = (
    *("database", "timeout", "detect_types", "isolation_level"),
    *("check_same_thread", "factory", "cached_statements", "uri"),
)
_SETTINGS = (
    *("create_function", "create_aggregate", "create_window_function", "create_collation"),
    *("set_authorizer", "set_progress_handler", "set_trace_callback", "setconfig", "setlimit"),
    *("enable_load_extension", "load_extension"),
)
_shared: weakref.WeakValueDictionary[int, Shared] = weakref.WeakValueDictionary()  # by id
_of_earlier: list[Shared] = []
prepares(earlier.find)


def shared_of(connection: sqlite3.Connection) -> Shared:
    if id(connection) not in _shared:
        earlier.commit_earlier_transactions()
        _of_earlier.append(_shared.setdefault(id(connection), earlier.take_over(connection)))
    return _shared[id(connection)]


def _handle(thread: Thread, connection: sqlite3.Connection) -> Handle:
    return shared_of(connection).handle(thread.machine)


@replaces(_Connection, "__init__")
def _connect(thread: Thread, original: Any, self: Any, /, *args: Any, **kwargs: Any) -> None:
    given = dict(zip(_PARAMETERS, args)) | kwargs
    name = os.fsdecode(given.get("database", ...))
    original(self, **given | {"database": ":memory:", "check_same_thread": False})
    earlier.commit_earlier_transactions()
    shared = Shared(files.target_of(name), given.get("timeout", 5), given.get("detect_types", 0))
    shared.attributes = {"isolation_level": given.get("isolation_level", "")}
    shared.attributes |= {key: given[key] for key in ["autocommit"] if key in given}
    native.Connection.create_function(self, "owner", 0, shared)
    _shared[id(self)] = shared
    # The cache of statements refers to its connection, and a run has no garbage collector.
    for part in gc.get_referents(self):
        if hasattr(part, "cache_clear"):
            drop_references(part)


@replaces(_Connection, *_SETTINGS)
def _configure(thread: Thread, original: Any, self: Any, /, *args: Any, **kwargs: Any) -> Any:
    setting = original.__name__, *(each for each in args[:2] if isinstance(each, (str, int)))
    apply = methodcaller(original.__name__, *args, **kwargs)
    return shared_of(self).configure(thread.machine, setting, apply)


@replaces(_Connection, "blobopen", "getconfig", "getlimit", "interrupt")
def _use(thread: Thread, original: Any, self: Any, /, *args: Any, **kwargs: Any) -> Any:
    return original(_handle(thread, self), *args, **kwargs)


@replaces(_Connection, "backup")
def _backup(thread: Thread, original: Any, self: Any, /, target: Any, **kwargs: Any) -> None:
    original(_handle(thread, self), _handle(thread, target), **kwargs)


@replaces(_Connection, "serialize")
def _serialize(thread: Thread, original: Any, self: Any, /, **kwargs: Any) -> bytes:
    """Two bytes of the header would ask for a write-ahead log, which memory cannot have."""
    data: bytes = original(_handle(thread, self), **kwargs)
    return data[:18] + b"\x01\x01" + data[20:]


@replaces(_Connection, "deserialize")
def _deserialize(thread: Thread, original: Any, self: Any, data: Any, /) -> None:
    with closing(native.connect()) as source:
        original(source, data)
        source.backup(_handle(thread, self))


@replaces(_Connection, "iterdump")
def _dump(_: Thread, __: Any, self: Any, /, **kwargs: Any) -> Any:
    return import_module("sqlite3.dump")._iterdump(self, **kwargs)


@replaces(_Connection, "commit", "rollback")
def _end_transaction(thread: Thread, original: Any, self: Any) -> None:
    statements.end_transaction(thread, shared_of(self), original.__name__)


@replaces(_Connection, "__enter__")
def _enter(thread: Thread, original: Any, self: Any) -> Any:
    original(_handle(thread, self))
    return self


@replaces(_Connection, "__exit__")
def _leave(thread: Thread, _: Any, self: Any, kind: Any, *__: Any) -> bool:
    try:
        statements.end_transaction(thread, shared_of(self), "rollback" if kind else "commit")
    except sqlite3.IntegrityError:  # of a deferred constraint
        statements.end_transaction(thread, shared_of(self), "rollback")
        raise
    return False


@replaces(_Connection, "close")
def _close(thread: Thread, _: Any, self: Any) -> None:
    _handle(thread, self).abort()


def _get_of_connection(name: str, thread: Thread, connection: Any) -> Any:
    return getattr(_handle(thread, connection), name)


def _set_of_connection(name: str, thread: Thread, connection: Any, value: Any) -> None:
    is_legacy = getattr(_handle(thread, connection), "autocommit", -1) == -1
    if name == "isolation_level" and value is None and is_legacy:
        statements.end_transaction(thread, shared_of(connection), "commit")
    setattr(_handle(thread, connection), name, value)
    shared_of(connection).attributes[name] = value


for _name in "isolation_level", "autocommit", "in_transaction", "total_changes":
    replace_attribute(
        _Connection, _name, partial(_get_of_connection, _name), partial(_set_of_connection, _name)
    )


@dataclass
class _CursorState:
    connection: sqlite3.Connection
    results: dict[Machine, Result] = field(default_factory=dict)

    def result(self, thread: Thread) -> Result:
        if thread.machine not in self.results:
            self.results[thread.machine] = Result(native.Cursor(_handle(thread, self.connection)))
        return self.results[thread.machine]


_cursors: weakref.WeakKeyDictionary[sqlite3.Cursor, _CursorState] = weakref.WeakKeyDictionary()


def _state_of(cursor: sqlite3.Cursor) -> _CursorState:
    if cursor not in _cursors:  # it is from before the test
        _cursors[cursor] = _CursorState(vars(native.Cursor)["connection"].__get__(cursor))
    return _cursors[cursor]


@replaces(_Cursor, "__init__")
def _new_cursor(thread: Thread, original: Any, self: Any, connection: Any, /) -> None:
    original(self, plain() if isinstance(connection, _Connection) else connection)
    _cursors[self] = _CursorState(connection)


@replaces(_Connection, "cursor")
def _cursor(thread: Thread, _: Any, self: Any, factory: Any = _Cursor) -> Any:
    cursor = factory(self)
    _state_of(cursor).result(thread)  # a closed connection raises its usual error
    if self.row_factory is not None:
        cursor.row_factory = self.row_factory
    return cursor


@replaces(_Connection, "execute", "executemany", "executescript")
def _execute_once(thread: Thread, original: Any, self: Any, /, *args: Any) -> Any:
    return getattr(_cursor(thread, original, self), original.__name__)(*args)


@replaces(_Cursor, "execute", "executemany", "executescript")
def _execute(thread: Thread, original: Any, self: Any, sql: str, parameters: Any = (), /) -> Any:
    state = _state_of(self)
    shared = shared_of(state.connection)
    shared.handle(thread.machine).text_factory = state.connection.text_factory
    last = state.result(thread)
    if last.is_closed:
        last.cursor.fetchone()  # it raises the usual error
    last.cursor.close()  # it ends the last statement, and fails if the connection is closed
    del state.results[thread.machine]
    if original.__name__ == "executescript":
        result = statements.execute_script(thread, shared, sql)
    else:
        result = statements.execute(thread, shared, sql, parameters, original.__name__ != "execute")
    state.results[thread.machine] = result
    return self


def _rows(thread: Thread, cursor: Any) -> Iterator[Any]:
    result, factory = _state_of(cursor).result(thread), cursor.row_factory
    while (row := result.rows.popleft() if result.rows else result.cursor.fetchone()) is not None:
        # Row reads the description of the native cursor.
        is_native = isinstance(factory, type) and issubclass(factory, sqlite3.Row)
        yield factory(result.cursor if is_native else cursor, row) if factory else row


@replaces(_Cursor, "__next__")
def _next(thread: Thread, _: Any, self: Any) -> Any:
    return next(_rows(thread, self))


@replaces(_Cursor, "fetchone")
def _fetch_one(thread: Thread, _: Any, self: Any) -> Any:
    return next(_rows(thread, self), None)


@replaces(_Cursor, "fetchmany")
def _fetch_many(thread: Thread, _: Any, self: Any, size: int | None = None) -> list[Any]:
    size = self.arraysize if size is None else size
    return list(islice(_rows(thread, self), size if size > 0 else None))


@replaces(_Cursor, "fetchall")
def _fetch_all(thread: Thread, _: Any, self: Any) -> list[Any]:
    return list(_rows(thread, self))


@replaces(_Cursor, "close")
def _close_cursor(thread: Thread, _: Any, self: Any) -> None:
    result = _state_of(self).result(thread)
    result.rows.clear()
    result.cursor.close()
    result.is_closed = True


def _get_of_cursor(name: str, thread: Thread, cursor: Any) -> Any:
    return getattr(_state_of(cursor).result(thread).cursor, name)


for _name in "description", "lastrowid", "rowcount":
    replace_attribute(_Cursor, _name, partial(_get_of_cursor, _name))
replace_attribute(_Cursor, "connection", lambda _, cursor: _state_of(cursor).connection)


def _copy_at(path: Any, options: dict[str, Any]) -> str | None:
    """The real path of a database that the run has opened."""
    is_path = isinstance(path, (str, os.PathLike)) and options.get("dir_fd") is None
    if not files.by_path or not is_path:
        return None
    folder, name = os.path.split(os.path.abspath(os.fsdecode(path)))
    return next(
        (
            each
            for each in files.by_path
            if os.path.basename(each) == name and os.path.dirname(each) == os.path.realpath(folder)
        ),
        None,
    )


@replaces(os, "stat")
def _stat(_: Thread, original: Any, path: Any, **options: Any) -> Any:
    known = _copy_at(path, options)
    return original(files.by_path[known].path if known else path, **options)


@replaces(os, "remove", "unlink")
def _remove(_: Thread, original: Any, path: Any, **options: Any) -> None:
    """The next connection finds an empty database."""
    known = _copy_at(path, options)
    if known:
        del files.by_path[known]
    if not known or os.path.lexists(path):
        original(path, **options)
