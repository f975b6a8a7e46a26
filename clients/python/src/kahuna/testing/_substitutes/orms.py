"""Django and SQLAlchemy use SQLite as they would a database server."""

import sqlite3
import sys
from types import ModuleType
from typing import Any

from .._kernel import local
from .._sql import files
from .databases import shared_of
from .patching import adapts, prepares
from .pools import PerProcess

__tracebackhide__ = True
_SHARES_MEMORY = "_kahuna_shares_memory"
_earlier_connections: dict[object, Any] = {}  # by the dialect of their engine


@adapts("django.db.backends.sqlite3.features")
def _django_locks_rows(module: ModuleType) -> None:
    """Both libraries leave FOR UPDATE out for SQLite, so code that locks its rows would fail."""
    for kind in "update", "update_nowait", "update_skip_locked", "update_of", "no_key_update":
        setattr(module.DatabaseFeatures, f"has_select_for_{kind}", True)


@adapts("sqlalchemy.dialects.sqlite.base")
def _sqlalchemy_locks_rows(module: ModuleType) -> None:
    def clause(_: object, select: Any, **__: Any) -> str:
        return " FOR UPDATE NOWAIT" if select._for_update_arg.nowait else " FOR UPDATE"

    module.SQLiteCompiler.for_update_clause = clause


@adapts("sqlalchemy.engine.base")
def _separate_pools(module: ModuleType) -> None:
    connect = module.Engine.raw_connection

    def raw_connection(engine: Any, *args: Any, **kwargs: Any) -> Any:
        if local.thread and engine.dialect.name == "sqlite":
            _share_memory(engine.dialect)
        return connect(engine, *args, **kwargs)

    module.Engine.raw_connection = raw_connection
    module.Engine.pool = PerProcess("pool", lambda _, pool: pool.recreate())


def _share_memory(dialect: Any) -> None:
    """All connections of an engine for `sqlite://` reach one database."""
    if _SHARES_MEMORY in vars(dialect):
        return
    original = dialect.connect
    databases: list[files.Database] = []

    def connect(name: Any = None, *args: Any, **kwargs: Any) -> Any:
        if name not in ("", ":memory:"):
            return original(name, *args, **kwargs)
        if not databases:
            earlier = _earlier_connections.get(dialect)
            target = shared_of(earlier).target if earlier else files.target_of(name)
            databases.append(files.by_path.setdefault(target.database.path, target.database))
        return original(databases[0].path, *args, **kwargs)

    vars(dialect).update({"connect": connect, _SHARES_MEMORY: True})


@prepares
def _find_engines(objects: list[Any]) -> None:
    modules = sys.modules
    if "sqlalchemy.dialects.sqlite.base" not in modules:
        return
    for each in objects:
        if issubclass(type(each), modules["sqlalchemy.engine.base"].Engine):
            each.clear_compiled_cache()  # its statements lack FOR UPDATE
        elif issubclass(type(each), modules["sqlalchemy.pool.base"]._ConnectionRecord):
            connection = getattr(each, "driver_connection", None)
            connection = getattr(connection, "_connection", connection)  # of aiosqlite
            if isinstance(connection, sqlite3.Connection):
                _earlier_connections[each._ConnectionRecord__pool._dialect] = connection
