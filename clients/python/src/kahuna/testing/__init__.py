"""Tests an application against a simulated cluster under faults, and replays each failure."""

from . import _generators  # noqa: F401
from ._decorator import simulate
from ._failures import SimulationError
from ._real_server import Server
from ._simulation import Process, Simulation

__all__ = ["Process", "Server", "Simulation", "SimulationError", "simulate"]
