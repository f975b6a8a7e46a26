"""The databases of a run. They use a write-ahead log, so that readers never wait."""

import itertools
import os
import shutil
import sqlite3
from contextlib import closing, suppress
from dataclasses import dataclass
from urllib.parse import parse_qsl, unquote, urlsplit

from .._kernel import current, outside
from . import native

_MARK_MIN = 1 << 30  # as a cache_size, which the connections of a shared cache have in common
_numbers = itertools.count(1)
by_path: dict[str, Database] = {}  # the path of the real file, or of the copy itself
_by_memory: dict[int, Database] = {}  # by mark
_shared_caches: dict[str, sqlite3.Connection] = {}  # by name


class Database:
    _keeper: sqlite3.Connection | None = None

    def __init__(self) -> None:
        self.path = os.path.join(current().kernel.options.folder, f"{next(_numbers)}.db")

    def open(self) -> Database:
        """The log stays open, so that no connection has to recover or remove it."""
        self._keeper = native.connect(self.path)
        native.query(self._keeper, "PRAGMA synchronous = OFF")
        native.query(self._keeper, "PRAGMA journal_mode = WAL")
        return self

    def __del__(self) -> None:
        if self._keeper:
            self._keeper.close()
        with outside():
            for suffix in "", "-wal", "-shm":
                with suppress(OSError):
                    os.unlink(self.path + suffix)


@dataclass
class Target:
    database: Database
    is_read_only: bool = False


def target_of(name: str) -> Target:
    """`name` is a path or a URI, as for sqlite3.connect()."""
    path, options = name, {}
    if name.startswith("file:"):
        path, options = unquote(urlsplit(name).path), dict(parse_qsl(urlsplit(name).query))
    is_memdb = options.get("vfs") == "memdb"
    if path not in ("", ":memory:") and options.get("mode") != "memory" and not is_memdb:
        must_exist = options.get("mode") in ("ro", "rw")
        return Target(of_file(path, must_exist), options.get("mode") == "ro")
    if options.get("cache") != "shared" and not (is_memdb and path.startswith("/")):
        return Target(Database().open())
    if path not in _shared_caches:
        _shared_caches[path] = native.connect(name)
    return Target(of_memory(_shared_caches[path]))


def of_file(path: str, must_exist: bool = False, content: bytes | None = None) -> Database:
    """`content` stands for that of the real file."""
    if known := by_path.get(path := os.path.realpath(path)):
        return known
    exists = os.path.isfile(path)
    if not exists and (
        must_exist or os.path.isdir(path) or not os.path.isdir(os.path.dirname(path))
    ):
        raise sqlite3.OperationalError("unable to open database file")
    database = Database()
    if content is not None:
        with open(database.path, "wb") as file:
            file.write(content)
    elif exists:
        for suffix in "", "-wal", "-journal":
            with suppress(FileNotFoundError):
                shutil.copyfile(path + suffix, database.path + suffix)
    by_path[path] = by_path[database.path] = database.open()
    return database


def of_memory(connection: sqlite3.Connection, schema: str = "main") -> Database:
    """The copy of a real database in memory. This process is a fork, so it may change that."""
    [(mark,)] = native.query(connection, f'PRAGMA "{schema}".cache_size')
    if mark not in _by_memory:
        database, mark = Database(), _MARK_MIN + len(_by_memory)
        with closing(native.connect(database.path)) as copy:
            native.query(copy, "PRAGMA synchronous = OFF")
            native.Connection.backup(connection, copy, name=schema)
        native.query(connection, f'PRAGMA "{schema}".cache_size = {mark}')
        _by_memory[mark] = by_path[database.path] = database.open()
    return _by_memory[mark]
