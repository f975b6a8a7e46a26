"""Starts servers for tests and benchmarks. README.md has examples."""

import sys
from pathlib import Path

from .cluster import Cluster
from .local import Local
from .node import Node
from .polling import TIMEOUT_S, until
from .ports import accepts, address, release_ports, reserve_port, reserve_range
from .process import Process, ProcessError, run, spawn
from .redis_server import redis_server

__all__ = [
    "TIMEOUT_S",
    "Cluster",
    "Local",
    "Node",
    "Process",
    "ProcessError",
    "accepts",
    "address",
    "redis_server",
    "release_ports",
    "reserve_port",
    "reserve_range",
    "run",
    "spawn",
    "until",
]

# `import kahuna` finds the Python client of this tree.
sys.path.insert(1, str(Path(__file__).resolve().parents[2] / "clients/python/src"))
