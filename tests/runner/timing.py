"""Wall and processor time by phase, by label and by test."""

import collections
import contextlib
import os
import time
from collections.abc import Iterable, Iterator

from ctest import Result

Row = tuple[str, float, float]  # a name, wall seconds, processor seconds
TESTS_SHOWN = 10


def print_table(title: str, rows: Iterable[Row]) -> None:
    print(f"\n{'wall':>10} {'processor':>10}  {title}")
    for name, wall_s, processor_s in rows:
        print(f"{wall_s:8.1f} s {processor_s:8.1f} s  {name}")


def total(name: str, rows: list[Row]) -> Row:
    return name, sum(row[1] for row in rows), sum(row[2] for row in rows)


def print_test_times(results: list[Result]) -> None:
    by_label = collections.defaultdict(list)
    for result in results:
        by_label[result.test.suite.labels[0]].append((result.test.name, result.wall_s, result.processor_s))
    tests = [row for rows in by_label.values() for row in rows]
    labels = [total(f"{label} ({len(rows)})", rows) for label, rows in by_label.items()]
    print_table("the most expensive tests", sorted(tests, key=lambda row: -row[2])[:TESTS_SHOWN])
    print_table("label (tests); their wall times overlap", sorted(labels, key=lambda row: -row[2]))


class Phases:
    def __init__(self) -> None:
        self.rows: dict[str, list[Row]] = collections.defaultdict(list)

    @contextlib.contextmanager
    def measure(self, name: str) -> Iterator[None]:
        wall_s, processor_s = time.monotonic(), sum(os.times()[:4])
        try:
            yield
        finally:
            self.rows[name].append((name, time.monotonic() - wall_s, sum(os.times()[:4]) - processor_s))

    def print(self) -> None:
        rows = [total(name, rows) for name, rows in self.rows.items()]
        print_table("phase", [*rows, total("in all", rows)])
