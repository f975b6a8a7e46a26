"""A real Redis to compare with."""

import contextlib
import tempfile
from collections.abc import Iterator
from pathlib import Path

from .ports import HOST, accepts, reserve_port
from .process import Process


@contextlib.contextmanager
def redis_server(
    *flags: object, program: Path | str = "redis-server", parent: Path | str | None = None
) -> Iterator[tuple[Process, int]]:
    """Yields the process and its port. The data lies in a temporary directory below `parent`."""
    port = reserve_port()
    with (
        tempfile.TemporaryDirectory(prefix="kahuna-redis-", dir=parent) as data,
        Process(
            program, "--bind", HOST, "--port", port, "--dir", data, "--save", "", *flags, environment={"LC_ALL": "C"}
        ) as server,
    ):  # SORT ALPHA follows the locale
        server.until("Redis listens", lambda: accepts(port))
        yield server, port
