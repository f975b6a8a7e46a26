"""Carries the lines that a run has executed to the coverage.py of the test's process.

A run ends without the handlers that save them, and its own file would need `coverage combine`.
"""

import sys
from typing import Any

Data = dict[str, dict[str, Any]]
_TABLES = "data", "file_tracers"  # of the collector, by file: its lines or arcs, and its plugin


def _collector() -> Any:
    kind = getattr(sys.modules.get("coverage"), "Coverage", None)
    return getattr(kind and kind.current(), "_collector", None)


def collect() -> Data:
    collector = _collector()
    return {name: dict(getattr(collector, name, {})) for name in _TABLES} if collector else {}


def merge(data: Data) -> None:
    if data and (collector := _collector()):
        for path, executed in data["data"].items():
            collector.data.setdefault(path, type(executed)()).update(executed)
        collector.file_tracers.update(data["file_tracers"])
