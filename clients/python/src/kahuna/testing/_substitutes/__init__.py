"""The clocks, random numbers, threads and sockets of Python on a simulated machine.

Each module registers its substitutes. Only the process that forks the runs installs them, so pytest
and its other tests see an unchanged Python.
"""

from contextlib import suppress

from . import (
    clocks,
    drivers,
    entropy,
    event_loops,
    facts,
    guard,
    imports,
    locks,
    names,
    polling,
    pools,
    queues,
    sets,
    signals,
    sockets,
    system,
    threads,
    workers,
)
from .patching import install

with suppress(ModuleNotFoundError):  # Python can be built without SQLite
    from . import databases, orms  # noqa: F401

__all__ = [
    "clocks",
    "drivers",
    "entropy",
    "event_loops",
    "facts",
    "guard",
    "imports",
    "install",
    "locks",
    "names",
    "polling",
    "pools",
    "queues",
    "sets",
    "signals",
    "sockets",
    "system",
    "threads",
    "workers",
]
