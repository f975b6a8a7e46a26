"""Reads statements, and writes them and their results for the timeline."""

import datetime
import decimal
import itertools
import re
import sqlite3
import uuid
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from typing import Any

from .._calls import show

_COMMENT = r"--[^\n]*|/\*.*?\*/"
_LITERAL = r"'[^']*'"
_QUOTED = rf'{_LITERAL}|"[^"]*"|{_COMMENT}'
_VERB = re.compile(rf"(?s)(?:\s|{_COMMENT})*(\w*)")
_WRITE = re.compile(rf"(?is){_QUOTED}|\b(INSERT|UPDATE|DELETE|REPLACE(?=\s+INTO))\b")
_LOCK = re.compile(
    rf"(?is){_QUOTED}|(\s+FOR\s+(?:NO\s+KEY\s+UPDATE|UPDATE|KEY\s+SHARE|SHARE)\b"
    r'(?:\s+OF\s+[\w."]+(?:\s*,\s*[\w."]+)*)?(\s+NOWAIT|\s+SKIP\s+LOCKED)?)'
)
_PARAMETER = re.compile(rf"(?s){_QUOTED}|\?(\d*)|[:@$](\w+)")
_NAME_IN_QUOTES = re.compile(rf'{_LITERAL}|"(\w+)"')
_QUALIFIER = re.compile(rf"{_LITERAL}|\b([A-Za-z_]\w*)\.(?=[A-Za-z_])")
_MANY_COLUMNS = re.compile(r"(?i)^SELECT (?:(?! FROM ).){70,}? FROM ")
_BOUNDS = ("BEGIN", "COMMIT", "END", "ROLLBACK", "SAVEPOINT", "RELEASE")
_SHOWN_MAX, _ITEMS_MAX = 4000, 5


@dataclass(frozen=True)
class Statement:
    sql: str  # for SQLite, which has no FOR UPDATE
    verb: str
    reads: bool  # and changes nothing
    locks: bool  # it had FOR UPDATE
    waits: bool  # it had no NOWAIT
    shown: str
    has_table: bool  # a query without one, such as a pool's ping, is no step

    @property
    def is_bound(self) -> bool:
        """It begins or ends a transaction or a savepoint."""
        return self.verb in _BOUNDS


@lru_cache(1024)
def parse(sql: str) -> Statement:
    clauses = [each for each in _LOCK.finditer(sql) if each[1]]
    plain = _LOCK.sub(lambda each: "" if each[1] else each[0], sql) if clauses else sql
    verb = _VERB.findall(sql)[0].upper()
    reads = verb in ("SELECT", "VALUES", "EXPLAIN") or (
        verb == "WITH" and not any(_WRITE.findall(plain))
    )
    waits = not any("NOWAIT" in (each[2] or "").upper() for each in clauses)
    has_table = not reads or "FROM" in plain.upper()
    shown = _shortened(sql[:_SHOWN_MAX])
    return Statement(plain, verb, reads, bool(clauses), waits, shown, has_table)


def _shortened(sql: str) -> str:
    """Leaves out the quotes and the only table's name, which an ORM puts around each column."""
    sql = _NAME_IN_QUOTES.sub(lambda each: each[1] or each[0], " ".join(sql.split()))
    if len({each for each in _QUALIFIER.findall(sql) if each}) == 1:
        sql = _QUALIFIER.sub(lambda each: "" if each[1] else each[0], sql)
    return sql


def split_script(script: str) -> Iterator[str]:
    start = 0
    for found in re.finditer(rf"(?s){_QUOTED}|;", script):
        if found[0] == ";" and sqlite3.complete_statement(script[start : found.end()]):
            yield script[start : found.end()]
            start = found.end()
    yield script[start:]


def _value(value: object) -> str:
    if isinstance(value, (datetime.date, datetime.time, decimal.Decimal, uuid.UUID)):
        return repr(str(value))
    return "NULL" if value is None else show(value)


def with_values(statement: Statement, parameters: Any) -> str:
    places = itertools.count()

    def fill(found: re.Match[str]) -> str:
        if found[1] is None and found[2] is None:
            return found[0]
        index = int(found[1]) - 1 if found[1] else next(places)
        if isinstance(parameters, Mapping):
            return _value(parameters.get(found[2]))
        is_given = isinstance(parameters, Sequence) and 0 <= index < len(parameters)
        return _value(parameters[index]) if is_given else found[0]

    return _MANY_COLUMNS.sub("SELECT ... FROM ", _PARAMETER.sub(fill, statement.shown))


def of_rows(rows: Sequence[Any]) -> str:
    shown = [f"({', '.join(map(_value, row))})" for row in itertools.islice(rows, _ITEMS_MAX)]
    return ", ".join(shown + ["..."] * (len(rows) > _ITEMS_MAX)) or "no rows"


def of_count(count: int) -> str:
    return "" if count < 0 else "1 row" if count == 1 else f"{count} rows"
