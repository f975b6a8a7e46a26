"""The clocks, random numbers, threads and sockets of Python on a simulated machine.

Each module registers its substitutes. Only the process that forks the runs installs them, so pytest
and its other tests see an unchanged Python.
"""

from . import (
    clocks,
    databases,
    entropy,
    event_loops,
    guard,
    imports,
    locks,
    names,
    polling,
    sets,
    signals,
    sockets,
    system,
    threads,
)
from .patching import install

__all__ = [
    "clocks",
    "databases",
    "entropy",
    "event_loops",
    "guard",
    "imports",
    "install",
    "locks",
    "names",
    "polling",
    "sets",
    "signals",
    "sockets",
    "system",
    "threads",
]
