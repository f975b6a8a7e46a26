"""A running system under test, as the runner observes it."""

import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from harness import Process
from harness.delay import Delay

from . import machine

# A server is idle when it stays below these rates for a window. A throttled compaction shows only in the bytes.
IDLE_WINDOW_S, IDLE_CORES, IDLE_BYTES_PER_S = 0.25, 0.05, 1 << 20
SETTLE_S = 60


class Flushes:
    """Counts the files that flushes leave in each node's directory, including files that were deleted since."""

    def __init__(self, directories: Sequence[Path], suffixes: Sequence[str], bytes_min: int = 0) -> None:
        self.seen: dict[Path, set[Path]] = {directory: set() for directory in directories}
        self.suffixes, self.bytes_min = suffixes, bytes_min

    def counts(self) -> list[int]:
        for directory, seen in self.seen.items():
            seen.update(
                path
                for path, size in machine.file_sizes(directory).items()
                if path.suffix in self.suffixes and size >= self.bytes_min
            )
        return list(map(len, self.seen.values()))


@dataclass(eq=False)
class System:
    name: str
    servers: Sequence[Process]  # empty for a server that the runner did not start
    endpoints: dict[str, str]  # by protocol
    delay: Delay | None = None
    client_flags: Sequence[object] = ()
    flushes: Flushes = field(default_factory=lambda: Flushes([], []))
    write: Callable[[float], object] | None = None  # sends puts for some seconds; None: no warm-up is due
    idle_cores: list[float] = field(default_factory=list)  # the cost of heartbeats, at the end of each `settle`

    def pids(self) -> list[int]:
        """Raises ProcessError if a server has ended by itself."""
        for server in self.servers:
            server.check()
        return [server.pid for server in self.servers if server.should_run]

    def cpu_seconds(self) -> float:
        return sum(map(machine.cpu_seconds, self.pids()))

    def relay_seconds(self) -> float:
        return machine.cpu_seconds(self.delay.process.pid) if self.delay else 0

    def settle(self, timeout_s: float = SETTLE_S, window_s: float = IDLE_WINDOW_S) -> bool:
        """Waits for the end of flushes and compactions. False: a server is still busy."""
        end = time.monotonic() + timeout_s
        while True:
            before = [(pid, machine.cpu_seconds(pid), machine.written_bytes(pid)) for pid in self.pids()]
            time.sleep(window_s)
            cores = [(machine.cpu_seconds(pid) - cpu) / window_s for pid, cpu, _ in before]
            writes = any(
                machine.written_bytes(pid) - written > IDLE_BYTES_PER_S * window_s for pid, _, written in before
            )
            if max(cores, default=0) < IDLE_CORES and not writes:
                self.idle_cores.append(sum(cores))
                return True
            if time.monotonic() > end:
                return False
