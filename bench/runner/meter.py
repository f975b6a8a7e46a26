"""Takes samples, and charges each system's processor time to the load that caused it."""

import statistics
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

from . import machine
from .loads import Load
from .results import Results
from .rounds import Sample
from .system import IDLE_WINDOW_S, SETTLE_S, System

READING_S = 0.1


class Meter:
    """A sample stays open until its system's next turn or `close`, so it includes a flush that a timer starts later."""

    def __init__(self, systems: Sequence[System], directory: Path, results: Results) -> None:
        self.systems, self.directory, self.results = systems, directory, results
        self.open: dict[
            System, tuple[Sample, float, float]
        ] = {}  # with the time and processor time up to which it is charged

    def foreign_seconds(self) -> float:
        relays = [system.delay.process.pid for system in self.systems if system.delay]
        return machine.foreign_seconds([*relays, *(pid for system in self.systems for pid in system.pids())])

    def settle(self, system: System, round_s: float) -> None:
        timeout_s = min(12 * round_s, SETTLE_S)
        if not system.settle(timeout_s, min(round_s, IDLE_WINDOW_S)):
            self.results.warn(f"{system.name} was still busy {timeout_s:g} s after a load, which slowed the next turn")

    def read(self, system: System) -> tuple[float, float, dict[str, int], list[dict[str, float]]]:
        """The time, the processor time, the kernel's counts, and the processor time of each node's threads."""
        threads = list(map(machine.thread_seconds, system.pids()))
        return time.monotonic(), system.cpu_seconds(), machine.kernel_counts(self.directory), threads

    def take(self, load: Load, seconds: float, warmup: float) -> Sample:
        system, warmup = load.system, max(warmup, load.warmup_s)
        self.close(system)
        began, foreign, relay = time.monotonic(), self.foreign_seconds(), system.relay_seconds()
        readings = [self.read(system)]
        with ThreadPoolExecutor(1) as pool:
            turn = pool.submit(load.drive, seconds, warmup)
            while warmup and wait([turn], READING_S).not_done:
                readings.append(self.read(system))
        report, (ended, cpu, _, threads) = turn.result(), self.read(system)
        # A generator's start takes an unknown time, so the end of its warm-up is counted back from its exit.
        _, cpu_before, counts, threads_before = min(readings, key=lambda reading: abs(ended - seconds - reading[0]))
        nodes = [
            [used - earlier.get(thread, 0) for thread, used in later.items()]
            for earlier, later in zip(threads_before, threads)
        ]
        sample = Sample(
            report,
            cpu - cpu_before,
            busiest_thread=max((max(node) / sum(node) for node in nodes if sum(node)), default=0),
            foreign_cores=(self.foreign_seconds() - foreign) / (ended - began),
            relay_cores=(system.relay_seconds() - relay) / (ended - began),
        )
        self.open[system] = sample, ended, cpu
        self.settle(system, seconds)
        self.close(system)  # in two parts, so that an error of the idle cost over a long pause cannot cancel this work
        self.open[system] = sample, time.monotonic(), system.cpu_seconds()
        for name, count in machine.kernel_counts(self.directory).items():
            setattr(sample, name, count - counts[name])
        return sample

    def close(self, system: System) -> None:
        if system in self.open:
            sample, ended, cpu = self.open.pop(system)
            idle = statistics.median(system.idle_cores or [0]) * (time.monotonic() - ended)
            sample.deferred_seconds += max(system.cpu_seconds() - cpu - idle, 0)
