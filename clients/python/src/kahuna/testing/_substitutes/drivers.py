"""Database drivers other than SQLite's are refused, with the way to switch."""

import sys
from types import ModuleType
from typing import Any

from .._callers import current_caller
from .._hosts import Hosts
from .._kernel import local
from .patching import adapts

__tracebackhide__ = True
USE_SQLITE = (
    "The only simulated database is SQLite, so switch the test to it: in Django's settings, "
    "DATABASES = {'default': {'ENGINE': 'django.db.backends.sqlite3', 'NAME': 'test.db'}}; in "
    "SQLAlchemy, create_engine('sqlite:///test.db'); or else sqlite3.connect('test.db'). With "
    "@simulate(sql='read committed') it has the default isolation level of PostgreSQL"
)
_PORTS = (1433, 1521, 3306, 5432, 6432, 26257)


def is_database_port(port: object) -> bool:
    return port in _PORTS


def advice_for(hosts: Hosts, name: str, port: int) -> str:
    """For a refused address. Each driver of PEP 249 has the attribute `apilevel`."""
    modules = map(sys.modules.get, current_caller().packages)
    is_driver = any("apilevel" in vars(each) for each in modules if each)
    return USE_SQLITE if is_driver or is_database_port(port) else hosts.advice(name, port)


def _refuse(owner: Any, name: str, driver: str) -> None:
    """The guard of native code ends a run without a timeline, and lets Unix sockets pass."""
    original = getattr(owner, name)

    def connect(*args: Any, **kwargs: Any) -> Any:
        if thread := local.thread:
            raise thread.kernel.refuse(f"connects to a real database with {driver}", USE_SQLITE)
        return original(*args, **kwargs)

    setattr(owner, name, connect)


@adapts("psycopg")
def _psycopg(module: ModuleType) -> None:
    for kind in module.Connection, module.AsyncConnection:
        _refuse(kind, "_get_connection_params", "psycopg")


@adapts("psycopg2")
def _psycopg2(module: ModuleType) -> None:
    _refuse(module, "_connect", "psycopg2")


@adapts("MySQLdb.connections")
def _mysqlclient(module: ModuleType) -> None:
    _refuse(module.Connection, "__init__", "mysqlclient")
