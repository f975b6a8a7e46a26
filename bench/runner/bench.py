"""One run of a benchmark: it owns the systems, warms them up, and compares loads."""

import contextlib
import math
import tempfile
import time
from argparse import Namespace
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Self

from harness import run

from . import machine
from .loads import Load
from .meter import Meter
from .options import ROUND_S, Failure
from .results import COUNT_COLUMNS, FOREIGN_CORES_MAX, Results, note
from .rounds import Sample, alternate, column
from .system import SETTLE_S, System

WARM_FLUSHES = 2
WARM_STEP_S = 2.0


class Bench:
    def __init__(self, options: Namespace) -> None:
        self.options, self.results, self.stack = options, Results(), contextlib.ExitStack()
        self.systems: list[System] = []  # all that run
        self.fills: set[tuple[System, tuple[object, ...]]] = set()
        self.next_port: int | None = options.base_port
        if options.dir:
            options.dir.mkdir(parents=True, exist_ok=True)
        self.out = (
            Path(options.out) if options.out else options.dir / "results.json" if options.always_writes_json else None
        )
        if self.out and (self.out.is_dir() or not self.out.parent.is_dir()):
            raise Failure(f"--out {self.out}: name a file in a directory that exists")
        self.began, self.foreign = time.monotonic(), machine.foreign_seconds([])

    def __enter__(self) -> Self:
        if self.options.production:
            print("production: the servers have their default settings, and place their own leaders")
        if self.options.delay_ms:
            print(f"delay between nodes: {self.options.delay_ms:g} ms in each direction")
        return self

    def __exit__(self, error: object, *_: object) -> None:
        self.stack.close()
        self.results.failed |= error is not None
        if not self.results.figures:
            return
        seconds = time.monotonic() - self.began
        if (cores := (machine.foreign_seconds([]) - self.foreign) / seconds) > FOREIGN_CORES_MAX:
            self.results.warnings.append(f"other programs or virtual machines used {cores:.1f} cores on average")
        print(f"\ntook {seconds:.0f} s", *(f"WARNING: {text}" for text in self.results.warnings), sep="\n")
        if self.out:
            self.results.write(self.out, machine=machine.description(), settings=vars(self.options))
            print(f"all results: {self.out}")

    @contextlib.contextmanager
    def scope(self) -> Iterator[None]:
        """The systems and directories that the block makes end with it."""
        outer = self.stack
        try:
            with contextlib.ExitStack() as self.stack:
                yield
        finally:
            self.stack = outer

    def directory(self) -> Path:
        path = Path(self.stack.enter_context(tempfile.TemporaryDirectory(prefix="kahuna-bench-", dir=self.options.dir)))
        if machine.file_system(path) == "tmpfs":
            self.results.warn("the data lies in memory, where a sync costs nothing: name a disk with --dir")
        return path.absolute()

    def first_port(self, count: int) -> int | None:
        """Takes consecutive ports from --base-port on. None: that option is not given."""
        first = self.next_port
        self.next_port = first and first + count
        return first

    def add(self, system: System) -> None:
        self.systems.append(system)
        self.stack.callback(self.systems.remove, system)

    def fill(self, load: Load) -> None:
        if load.fill and (load.system, load.fill) not in self.fills:
            note(f"{load.system.name}: writing the keys")
            run(*load.fill, timeout_s=None)
            self.fills.add((load.system, load.fill))

    def settle(self, system: System, timeout_s: float = SETTLE_S, window_s: float = 1) -> None:
        if not system.settle(timeout_s, window_s):
            self.results.warn(f"{system.name} was still busy after {timeout_s:g} s without load")

    def warm(self, *systems: System) -> None:
        """Sends puts until each node has flushed. All systems get the same time, so that equal ones reach equal states."""
        cold = {system: system.write for system in systems if system.write}
        limit, spent = self.options.warm_limit, 0.0
        if limit is None:
            limit = 12 * min(getattr(self.options, "seconds", ROUND_S), ROUND_S)
        steps = math.ceil(limit / WARM_STEP_S)
        for _ in range(steps):
            if (
                min((count for system in cold for count in system.flushes.counts()), default=WARM_FLUSHES)
                >= WARM_FLUSHES
            ):
                break
            for write in cold.values():
                write(limit / steps)
            spent += limit / steps
        for system in cold:
            system.write, counts = None, system.flushes.counts()
            self.results.say(
                f"warm-up of {system.name}",
                f"{spent:g} s, flushes of each node: {counts}",
                seconds=spent,
                flushes=counts,
            )
            if min(counts) < WARM_FLUSHES:
                self.results.warn(
                    f"{system.name} is not warm: each node needs {WARM_FLUSHES} flushes; raise --warm-limit"
                )

    def sample(self, title: str, loads: Mapping[str, Load], rounds: int = 0) -> dict[str, list[Sample]]:
        """Fills and warms the systems, and then runs the rounds."""
        options, systems = self.options, dict.fromkeys(load.system for load in loads.values())
        meter = Meter(self.systems, options.dir or Path(tempfile.gettempdir()), self.results)
        for load in loads.values():
            self.fill(load)
        self.warm(*systems)
        if options.seconds >= ROUND_S:
            for load in loads.values():
                load.drive(1, 0)  # the first use of a code path or a cache is slower
        for system in systems:
            meter.settle(system, options.seconds)

        def turn(name: str) -> Sample:
            sample = meter.take(loads[name], options.seconds, options.warmup)
            note(
                "{}, {}: {rate:,.0f} /s, p50 {p50_us:,.0f} us, p99 {p99_us:,.0f} us".format(
                    title, name, **sample.figures()
                )
            )
            return sample

        series = alternate(rounds or options.rounds, [partial(turn, name) for name in loads])
        for system in systems:
            meter.close(system)
        return dict(zip(loads, series))

    def show(
        self,
        title: str,
        series: Mapping[str, list[Sample]],
        pairs: Sequence[tuple[str, str]] = (),
        extra: Sequence[str] = (),
    ) -> None:
        """Each pair names a load and its baseline. By default the first load is the baseline of the others."""
        first, *others = series
        if self.options.counts:
            extra = list(dict.fromkeys([*extra, *COUNT_COLUMNS]))
        self.results.table(title, series, [*extra, *(["relay_cores"] if self.options.delay_ms else [])])
        for name in series if self.options.each else ():
            print(f"  {name}:", *(f"{rate:.0f}" for rate in column(series[name], "rate")))
        self.results.ratios(title, series, pairs or [(name, first) for name in others])

    def compare(
        self, title: str, loads: Mapping[str, Load], pairs: Sequence[tuple[str, str]] = (), extra: Sequence[str] = ()
    ) -> dict[str, list[Sample]]:
        series = self.sample(title, loads)
        self.show(title, series, pairs, extra)
        return series
