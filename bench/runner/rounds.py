"""The order of turns, and the statistics of their samples."""

import math
import statistics
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any, TypeVar

T = TypeVar("T")


def alternate(rounds: int, turns: Sequence[Callable[[], T]]) -> list[list[T]]:
    """Calls the turns in the order AB BA AB …, so that a steady drift hits all alike. Returns the results of each."""
    results: list[list[T]] = [[] for _ in turns]
    for number in range(rounds):
        for index in sorted(range(len(turns)), reverse=number % 2 == 1):
            results[index].append(turns[index]())
    return results


def quotient(value: float, baseline: float) -> float:
    return value / baseline if 0 < baseline < math.inf else math.inf


@dataclass(frozen=True)
class Spread:
    median: float
    least: float
    most: float

    @classmethod
    def of(cls, values: Iterable[float]) -> "Spread":
        ordered = sorted(values)
        return cls(statistics.median(ordered), ordered[0], ordered[-1])

    def __format__(self, style: str) -> str:
        return f"{self.median:{style}} ({self.least:{style}} to {self.most:{style}})"


def ratio(values: Iterable[float], baselines: Iterable[float]) -> Spread:
    """Divides round by round, since neighbouring turns share the state of the machine."""
    return Spread.of(quotient(value, baseline) for value, baseline in zip(values, baselines, strict=True))


@dataclass
class Sample:
    """One turn of one load."""

    report: dict[str, Any]  # of the generator
    server_seconds: float  # processor time during the load
    deferred_seconds: float = 0  # ... and after it, above the idle cost
    disk_writes: int = 0
    disk_bytes: int = 0
    switches: int = 0  # context switches
    packets: int = 0  # on loopback
    busiest_thread: float = 0  # its share of its node's processor time, on the node where that is highest
    foreign_cores: float = 0  # the use by other programs
    relay_cores: float = 0

    def figures(self) -> dict[str, float]:
        operations, latency = self.report["operations"], self.report["latency_us"]
        return {
            "rate": quotient(operations, self.report["seconds"]),
            "p50_us": latency["p50"],
            "p99_us": latency["p99"],
            "cpu_us": mean_cpu_us([self]),
            "writes": quotient(self.disk_writes, operations),
            "disk_kb": quotient(self.disk_bytes / 1000, operations),
            "switches": quotient(self.switches, operations),
            "packets": quotient(self.packets, operations),
            "busiest_thread": self.busiest_thread,
            "relay_cores": self.relay_cores,
        }


def column(samples: Sequence[Sample], figure: str) -> list[float]:
    return [sample.figures()[figure] for sample in samples]


def mean_cpu_us(samples: Sequence[Sample]) -> float:
    """Counts a rare compaction, which a median leaves out."""
    seconds = sum(each.server_seconds + each.deferred_seconds for each in samples)
    return quotient(seconds * 1e6, sum(each.report["operations"] for each in samples))
