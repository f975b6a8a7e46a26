"""SQLite's functions of time and chance. All processes see one clock, as on a database server."""

import datetime
import sqlite3
from functools import cache, partial
from random import Random
from typing import Any

from .._kernel import current
from . import native

# The index of each function's first argument that is a time.
_TIMES = {"date": 0, "time": 0, "datetime": 0, "julianday": 0, "unixepoch": 0, "strftime": 1}
_KEYWORDS = {"current_date": "date", "current_time": "time", "current_timestamp": "datetime"}
_EPOCH = datetime.datetime(1970, 1, 1)
plain = cache(native.connect)


@cache
def chance() -> Random:
    return Random(f"{current().kernel.seed}/sql")


def _at_simulated_time(name: str, *args: Any) -> Any:
    kernel = current().kernel
    now = _EPOCH + datetime.timedelta(microseconds=(kernel.epoch_ns + kernel.now_ns) // 1000)
    values = [*args, "now"] if len(args) == _TIMES.get(name) else args
    text = now.isoformat(" ", "milliseconds")
    values = [text if isinstance(each, str) and each.lower() == "now" else each for each in values]
    return native.query(plain(), f"SELECT {name}({', '.join('?' * len(values))})", values)[0][0]


def add_to(connection: sqlite3.Connection) -> None:
    for name in *_TIMES, "timediff":
        connection.create_function(name, -1, partial(_at_simulated_time, name), deterministic=True)
    for keyword, name in _KEYWORDS.items():
        connection.create_function(keyword, 0, partial(_at_simulated_time, name))
    connection.create_function("random", 0, lambda: chance().getrandbits(64) - (1 << 63))
    connection.create_function("randomblob", 1, lambda size: chance().randbytes(max(int(size), 1)))
