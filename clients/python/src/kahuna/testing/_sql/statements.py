"""Runs a statement as one step of its process."""

import re
import sqlite3
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from .._callers import current_caller
from .._kernel import Thread
from .._outages import mark_as_outage
from . import files, native, text
from .functions import chance
from .handles import Handle, Shared, locks
from .text import Statement

__tracebackhide__ = True
_OK, _FAILED, _WRITE, _READ = 1, 2, 1, 2
_LATENCY_S_MIN, _LATENCY_FACTOR_MAX = 50e-6, 40
_SERVER_TIMEOUT_S = 100  # above every pause; a server waits for a lock without a limit
_ROWS_MAX = 1000  # further rows stay in the native cursor
_SETTING = re.compile(r"(?is)\s*PRAGMA\s+(?:\S+\.)?(\w+)\s*[=(]\s*([^\s);]+)")
_ATTACH = re.compile(r"""(?is)\s*ATTACH\s+(?:DATABASE\s+)?(?:'([^']*)'|"([^"]*)"|\?)(\s+AS\s.*)""")
# The other pragmas read, or change the database itself.
_OF_CONNECTION = re.compile(
    "case_sensitive_like|foreign_keys|ignore_check_constraints|legacy_alter_table|query_only"
    "|recursive_triggers|reverse_unordered_selects|trusted_schema"
)
_LOCKS_AT_ONCE = re.compile(r"(?i)\b(IMMEDIATE|EXCLUSIVE)\b")


@dataclass
class Result:
    cursor: sqlite3.Cursor
    rows: deque[Any] = field(default_factory=deque)
    is_closed: bool = False


@contextmanager
def _step(thread: Thread, verb: str, call: Callable[[], str], effect: int) -> Iterator[list[str]]:
    """The caller appends the result's text. The test's own function and imports take no time."""
    kernel, machine, caller = thread.kernel, thread.machine, current_caller()
    machine.exchanges.begin(caller, b"", kernel.now_ns).on_other_data()
    result: list[str] = []
    if thread.number == 0 or thread.imports or machine.hidden_calls is not None:
        yield result
        return
    place, number, outcome = machine.place_for(caller), kernel.new_id(), _OK
    del caller  # its frames would keep the application's objects alive
    machine.command("step", 0, 0, f"its {verb}")
    thread.sleep(_LATENCY_S_MIN * _LATENCY_FACTOR_MAX ** chance().random())
    kernel.locate(machine, place)
    machine.command("call", number, effect, call())
    try:
        yield result
    except Exception as error:
        outcome, result = _FAILED, [f"{type(error).__name__}: {error}"]
        raise
    finally:
        machine.command("return", number, outcome, "".join(result))


def _when_unlocked(thread: Thread, handle: Handle, timeout: float, work: Callable[[], Any]) -> None:
    """As in SQLite, a transaction that has read does not wait, since its snapshot would be stale."""
    deadline_ns = thread.machine.monotonic_ns + timeout * 1e9
    while True:
        try:
            work()
            return
        except sqlite3.OperationalError as error:
            if not _is_busy(error):
                raise
            left = (deadline_ns - thread.machine.monotonic_ns) / 1e9
            if left <= 0 or handle.has_snapshot:
                mark_as_outage(error)
                raise
        thread.wait(partial(_has_changed, locks.releases), locks.waiters, left)


def _has_changed(releases: int) -> bool:
    return locks.releases != releases


def _is_busy(error: BaseException) -> bool:
    return isinstance(error, sqlite3.OperationalError) and str(error) == "database is locked"


def _take_write_lock(handle: Handle) -> None:
    """FOR UPDATE locks the whole database. Outside of a transaction its lock ends at once."""
    if handle.in_transaction:
        native.query(handle, "PRAGMA incremental_vacuum")  # a write that changes nothing
    elif handle.isolation_level is not None and handle.autocommit is not True:
        native.query(handle, "BEGIN IMMEDIATE")
    handle.has_write_lock = handle.in_transaction


def _track(handle: Handle, statement: Statement, was_open: bool) -> None:
    if not handle.in_transaction:
        if was_open or not statement.reads:
            handle.on_transaction_end()
    elif statement.is_bound:
        handle.openers = [*(handle.openers if was_open else []), statement.sql]
        handle.has_write_lock |= statement.verb == "BEGIN" and bool(
            _LOCKS_AT_ONCE.search(statement.sql)
        )
    elif statement.reads:
        handle.has_snapshot = True
    else:
        handle.has_write_lock = True


def execute(
    thread: Thread, shared: Shared, sql: str, parameters: Any, is_many: bool = False
) -> Result:
    handle = shared.handle(thread.machine)
    result = Result(native.Cursor(handle))
    statement = text.parse(sql) if isinstance(sql, str) else None
    is_step = statement and statement.has_table and statement.verb not in ("", "PRAGMA", "ATTACH")
    if not statement or not is_step:
        _configure(thread, shared, result.cursor, statement.sql if statement else sql, parameters)
        result.rows += result.cursor.fetchall()
        return result
    if is_many:
        parameters = list(parameters)

    def call() -> str:
        if not is_many:
            return text.with_values(statement, parameters)
        return f"{text.with_values(statement, next(iter(parameters), ()))} [first of {len(parameters)}]"

    effect = _READ if statement.reads or statement.is_bound else _WRITE
    with _step(thread, statement.verb, call, effect) as shown:
        _run(thread, handle, statement, result, parameters, is_many)
        cursor = result.cursor
        shown.append(
            text.of_rows(result.rows) if cursor.description else text.of_count(cursor.rowcount)
        )
    return result


def _warn_of_hidden_race(thread: Thread, handle: Handle, statement: Statement) -> None:
    """After an INSERT, a server would let others change the rows that the transaction reads."""
    if statement.verb == "INSERT" and not handle.has_write_lock:
        handle.reads_after_insert = 0
    elif statement.locks:
        handle.reads_after_insert = None
    elif statement.reads and handle.reads_after_insert is not None:
        handle.reads_after_insert += 1
    elif statement.verb == "UPDATE" and handle.reads_after_insert and thread.number:
        place = thread.machine.place_for(current_caller())
        thread.kernel.warn(
            f"the UPDATE at {place} follows an INSERT and a read without FOR UPDATE. SQLite lets "
            "no other writer in after the INSERT, so a lost update stays hidden there"
        )


def _run(
    thread: Thread,
    handle: Handle,
    statement: Statement,
    result: Result,
    parameters: Any,
    is_many: bool,
) -> None:
    cursor, timeout = result.cursor, handle.timeout if statement.waits else 0
    if thread.kernel.options.reads_committed:
        _warn_of_hidden_race(thread, handle, statement)
        timeout = timeout and max(timeout, _SERVER_TIMEOUT_S)
    if statement.locks or thread.kernel.options.reads_committed:
        handle.drop_snapshot()
    if statement.locks:
        _when_unlocked(thread, handle, timeout, partial(_take_write_lock, handle))
    was_open = handle.in_transaction
    try:
        run: Any = cursor.executemany if is_many else cursor.execute
        _when_unlocked(thread, handle, timeout, partial(run, statement.sql, parameters))
        result.rows += cursor.fetchmany(_ROWS_MAX) if statement.reads else cursor.fetchall()
    except Exception as error:
        with suppress(sqlite3.ProgrammingError):  # another thread has closed the connection
            if not _is_busy(error) and not statement.is_bound:
                _track(handle, statement, was_open)
        raise
    _track(handle, statement, was_open)
    if len(result.rows) == _ROWS_MAX:
        handle.cursors[id(cursor)] = cursor


def _configure(thread: Thread, shared: Shared, cursor: Any, sql: Any, parameters: Any) -> None:
    """These statements are no steps."""
    handle, words = shared.handle(thread.machine), sql if isinstance(sql, str) else ""
    setting = _SETTING.match(words)
    name = setting[1].lower() if setting else ""
    if found := _ATTACH.match(words):
        path = (
            parameters[0] if found[1] is None and found[2] is None else found[1] or found[2] or ""
        )
        shared.attached.append(database := files.target_of(path).database)
        attach = partial(native.query, sql=f"ATTACH ?{found[3]}", parameters=[database.path])
        shared.configure(thread.machine, found[3], attach)
    elif setting and name == "busy_timeout" and setting[2].isdigit():
        handle.timeout = shared.timeout = int(setting[2]) / 1000
        cursor.execute(f"SELECT {setting[2]} AS timeout")
    elif name in ("journal_mode", "synchronous", "locking_mode"):
        cursor.execute(f"PRAGMA {name}")
    elif _OF_CONNECTION.fullmatch(name):
        shared.configure(thread.machine, name, partial(native.query, sql=sql))
    else:
        _when_unlocked(thread, handle, handle.timeout, partial(cursor.execute, sql, parameters))
        # A pragma with a value may have written, which dropping the snapshot would undo.
        handle.has_write_lock |= bool(setting) and "=" in words and handle.in_transaction


def execute_script(thread: Thread, shared: Shared, script: str) -> Result:
    handle = shared.handle(thread.machine)
    level = handle.isolation_level
    if getattr(handle, "autocommit", -1) == -1:  # sqlite3's legacy control of transactions
        end_transaction(thread, shared, "commit")
    handle.isolation_level = None
    try:
        for sql in text.split_script(script):
            execute(thread, shared, sql, ())
    finally:
        if level is not None and not handle.is_closed:
            handle.isolation_level = level
    return Result(native.Cursor(handle))


def end_transaction(thread: Thread, shared: Shared, method: str) -> None:
    handle = shared.handle(thread.machine)
    if not handle.in_transaction or handle.autocommit is True:
        getattr(handle, method)()
        return
    with _step(thread, method.upper(), method.upper, _READ):
        getattr(handle, method)()
        handle.on_transaction_end()
