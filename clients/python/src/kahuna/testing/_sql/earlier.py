"""Takes over a connection from before the test, such as that of a module or of Django's test runner."""

import ctypes
import sqlite3
import threading
from collections.abc import Callable
from functools import cache, partial
from operator import methodcaller
from typing import Any

from .._kernel import outside
from . import files, native
from .functions import plain
from .handles import Shared

_PRAGMAS = ("foreign_keys", "recursive_triggers", "query_only", "legacy_alter_table")
_DETERMINISTIC = 0x800
_PROBE = "KAHUNA_PROBE"
connections: list[sqlite3.Connection] = []  # closing one would change its real file


def _words(connection: sqlite3.Connection) -> Any:
    return (ctypes.c_size_t * (sqlite3.Connection.__basicsize__ // 8)).from_address(id(connection))


@cache
def _index_of_thread() -> int:
    probe = native.connect()
    return list(_words(probe)).index(threading.get_ident())


def _query(connection: sqlite3.Connection, sql: str, *parameters: Any) -> list[Any]:
    """Without check_same_thread=False, sqlite3 serves only the thread that has connected."""
    with outside():
        _words(connection)[_index_of_thread()] = threading.get_ident()
    return native.query(connection, sql, parameters)


def _text(value: str | bytes) -> str:
    """The connection's text_factory may make bytes."""
    return value.decode() if isinstance(value, bytes) else value


def _databases_of(connection: Any) -> dict[str, files.Database]:
    """An open transaction, such as that of Django's TestCase, counts as committed."""
    rows = _query(connection, "PRAGMA database_list")
    paths = {_text(schema): _text(path) for _, schema, path in rows if _text(schema) != "temp"}
    is_open = vars(native.Connection)["in_transaction"].__get__(connection)
    if is_open and not any(paths.values()):
        _query(connection, "PRAGMA defer_foreign_keys = OFF")
        _query(connection, "COMMIT")
    serialize = native.Connection.serialize if is_open else None
    return {
        schema: files.of_file(path, content=serialize and serialize(connection, name=schema))
        if path
        else files.of_memory(connection, schema)
        for schema, path in paths.items()
    }


def commit_earlier_transactions() -> None:
    """A new connection to their databases must find their writes too."""
    while _unseen:
        connection = _unseen.pop()
        try:
            if vars(native.Connection)["in_transaction"].__get__(connection):
                _databases_of(connection)
        except sqlite3.ProgrammingError:  # it is closed
            pass


_unseen: list[sqlite3.Connection] = []


def find(objects: list[Any]) -> None:
    connections.extend(each for each in objects if issubclass(type(each), sqlite3.Connection))
    _unseen.extend(connections)


def take_over(connection: sqlite3.Connection) -> Shared:
    databases = _databases_of(connection)
    [(timeout_ms,)] = _query(connection, "PRAGMA busy_timeout")
    shared = Shared(files.Target(databases.pop("main")), timeout_ms / 1000, 0)
    for name in "isolation_level", "autocommit":
        if name in vars(native.Connection):
            shared.attributes[name] = vars(native.Connection)[name].__get__(connection)
    statements = [f"ATTACH '{each.path}' AS \"{schema}\"" for schema, each in databases.items()]
    statements += [f"PRAGMA {n} = {_query(connection, f'PRAGMA {n}')[0][0]}" for n in _PRAGMAS]
    shared.setup = {sql: partial(native.query, sql=sql) for sql in statements}
    shared.setup |= dict(enumerate(_proxies(connection)))
    shared.detect_types = _detect_types(connection)
    return shared


def _detect_types(connection: sqlite3.Connection) -> int:
    """The connection has no attribute for them, so a converter shows which apply."""
    sqlite3.register_converter(_PROBE, lambda _: True)
    _query(connection, "PRAGMA query_only = OFF")
    _query(connection, f"CREATE TEMP TABLE {_PROBE} (n {_PROBE})")
    _query(connection, f"INSERT INTO {_PROBE} VALUES (0)")
    [(declared, named)] = _query(connection, f'SELECT n, 0 AS "n [{_PROBE}]" FROM {_PROBE}')
    return int(declared * sqlite3.PARSE_DECLTYPES | named * sqlite3.PARSE_COLNAMES)


def _proxies(connection: sqlite3.Connection) -> list[Callable[[Any], Any]]:
    """Python cannot read the application's functions back, so a handle calls them through SQL."""
    proxies: list[Callable[[Any], Any]] = []
    usual = native.query(plain(), "PRAGMA function_list")
    for row in _query(connection, "PRAGMA function_list"):
        name, is_built_in, kind, _, count, flags = row = tuple(map(_text, row))
        if is_built_in or row in usual:
            continue
        if kind == "s":
            function, is_pure = partial(_call, connection, name), bool(int(flags) & _DETERMINISTIC)
            proxies.append(
                methodcaller("create_function", name, count, function, deterministic=is_pure)
            )
        else:
            aggregate = partial(_Aggregate, connection, name, int(count))
            proxies.append(methodcaller("create_aggregate", name, count, aggregate))
    usual = [name for _, name in native.query(plain(), "PRAGMA collation_list")]
    for _, name in _query(connection, "PRAGMA collation_list"):
        if (name := _text(name)) not in usual:
            proxies.append(
                methodcaller("create_collation", name, partial(_compare, connection, name))
            )
    return proxies


def _call(connection: sqlite3.Connection, name: str, *args: Any) -> Any:
    return _query(connection, f'SELECT "{name}"({", ".join("?" * len(args))})', *args)[0][0]


def _compare(connection: sqlite3.Connection, name: str, one: str, other: str) -> Any:
    sql = f'SELECT (? > ? COLLATE "{name}") - (? < ? COLLATE "{name}")'
    return _query(connection, sql, one, other, one, other)[0][0]


class _Aggregate:
    def __init__(self, connection: sqlite3.Connection, name: str, count: int) -> None:
        self._connection, self._name, self._count = connection, name, count
        self._rows: list[tuple[Any, ...]] = []

    def step(self, *args: Any) -> None:
        self._rows.append(args)
        self._count = len(args)

    def finalize(self) -> Any:
        columns = ", ".join(f"column{n + 1}" for n in range(self._count))
        rows = ", ".join([f"({', '.join('?' * self._count) or 0})"] * len(self._rows))
        values = [value for row in self._rows for value in row]
        return _query(
            self._connection, f'SELECT "{self._name}"({columns}) FROM (VALUES {rows})', *values
        )[0][0]
