"""The classes of sqlite3 with their own methods, which the substitutes do not replace."""

import sqlite3
from types import GetSetDescriptorType, MemberDescriptorType, MethodDescriptorType
from typing import TYPE_CHECKING, Any

_DESCRIPTORS = (GetSetDescriptorType, MemberDescriptorType, MethodDescriptorType)


def _unpatched(base: type) -> type:
    members = {
        name: member
        for name, member in vars(base).items()
        if isinstance(member, _DESCRIPTORS) or name in ("__init__", "__next__")
    }
    return type(base.__name__, (base,), members)


if TYPE_CHECKING:
    Connection = sqlite3.Connection
    Cursor = sqlite3.Cursor
else:
    Connection, Cursor = _unpatched(sqlite3.Connection), _unpatched(sqlite3.Cursor)


def connect(name: str = ":memory:") -> sqlite3.Connection:
    return Connection(name, timeout=0, isolation_level=None, check_same_thread=False, uri=True)


def query(connection: sqlite3.Connection, sql: str, parameters: Any = ()) -> list[Any]:
    return Cursor(connection).execute(sql, parameters).fetchall()
