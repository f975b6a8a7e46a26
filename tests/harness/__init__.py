"""Starts servers for tests and benchmarks. README.md has examples."""

from . import python_client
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

python_client.make_importable()
