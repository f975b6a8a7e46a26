"""Measures the rows of bench/size/README.md."""

import contextlib
import functools
import itertools
import math
import shutil
import statistics
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from ... import servers
from ...bench import Bench
from ...loads import Child, Load, Report, etcd_load, kahuna_bench, report_of
from ...options import Failure
from ...results import note
from ...rounds import alternate, column
from ...system import System
from .goals import Goals, Pairs
from .server import REDIS_ERRORS, Server, key

RELEASE = "ec29909"
MEMORY_MIB = 512
OPEN_LOOP_RATE = 2000  # requests a second
SPACE_VALUES, SPACE_VALUE_BYTES = 4096, 1 << 16
POLL_S = 0.1


def elapsed_ms(request: Callable[[], object]) -> float:
    began = time.perf_counter()
    request()
    return (time.perf_counter() - began) * 1000


def latency_ms(report: Report, percentile: str) -> float:
    """Infinite if requests failed or were still waiting, since the percentiles leave those out."""
    if not report["operations"] or report["failed"] or report["unknown"]:
        return math.inf
    if report["operations"] < 0.9 * report["rate"] * report["seconds"]:
        return math.inf
    return float(report["latency_us"][percentile]) / 1000


class Size:
    """Has a method `row_NAME` for each row."""

    def __init__(self, bench: Bench) -> None:
        self.bench, self.options, self.table = bench, bench.options, Goals(bench.results)
        self.seconds: float = self.options.seconds
        self.million, self.many = self.scaled(10**6), self.scaled(10**7)
        self.few = min(10**4, self.million // 10)  # the baseline shrinks only when it must
        self.options.keys = self.few  # the warm-up adds no keys to the baseline
        self.loaded: Path = (self.options.keep or bench.directory()) / f"loaded-{self.many}"

    def scaled(self, keys: int) -> int:
        return int(keys * self.options.scale)

    def alternate(self, baseline: Callable[[], float], value: Callable[[], float]) -> Pairs:
        baselines, values = alternate(self.options.rounds, [baseline, value])
        return list(zip(baselines, values))

    @contextlib.contextmanager
    def empty_node(self, *flags: str, program: Path | None = None) -> Iterator[Server]:
        with self.bench.scope():
            yield Server(self.bench, *flags, program=program)

    @contextlib.contextmanager
    def small_node(self) -> Iterator[Server]:
        with self.empty_node() as node:
            node.load("user:", range(self.few))
            yield node

    @contextlib.contextmanager
    def big_node(self, *flags: str) -> Iterator[Server]:
        """A node on a copy of the loaded directory, so that no row changes another's data."""
        if not self.loaded.exists():
            self.load_directory()
        with self.bench.scope():
            node = Server(self.bench, *flags, source=self.loaded)
            self.bench.settle(node)
            yield node

    def open_loop(
        self, node: Server, workload: str, keys: int, seconds: float = 3600
    ) -> contextlib.AbstractContextManager[Child]:
        """The slots suffice for a stall of a second, so one slow partition delays no other."""
        flags = "--connections=2", f"--pipeline={OPEN_LOOP_RATE // 2}", f"--rate={OPEN_LOOP_RATE}"
        return kahuna_bench(self.options, node, workload, *flags, keys=keys, prefix="user:").start(seconds, 0.5)

    def seconds_until(self, done: Callable[[], bool]) -> float:
        began = time.monotonic()
        while not done():
            if time.monotonic() > began + self.options.wait:
                return math.inf
            time.sleep(POLL_S)
        return time.monotonic() - began

    def row_rate(self) -> None:
        self.rates(
            "Kahuna",
            lambda name: servers.Kahuna(self.bench, name, protocols=["etcd"]),
            {"native": kahuna_bench, "by etcd's protocol": etcd_load},
            least=0.8,
        )
        self.rates("etcd", lambda name: servers.etcd(self.bench, name), {"on etcd itself": etcd_load})

    def rates(
        self, name: str, start: Callable[[str], System], protocols: dict[str, Callable[..., Load]], least: float = 0
    ) -> None:
        with self.bench.scope():
            systems = {keys: start(f"{name} with {keys:,} keys") for keys in (self.few, self.million)}
            for (keys, system), load in itertools.product(systems.items(), protocols.values()):
                self.bench.fill(load(self.options, system, "get", keys=keys))
            for workload, (protocol, load) in itertools.product(("get", "put"), protocols.items()):
                title = f"{workload} {protocol}"
                loads = {
                    f"{keys:,} keys": load(self.options, system, workload, keys=keys)
                    for keys, system in systems.items()
                }
                few, many = (column(samples, "rate") for samples in self.bench.compare(title, loads).values())
                self.table.ratio(
                    f"rate: {title}, {self.million:,} keys / {self.few:,}", list(zip(few, many)), "/s", least=least
                )

    def key_cost_us(self, node: Server, present: int, begin: int, end: int) -> float:
        """Loads up to `end` keys. Returns the processor time of each from `begin` on."""
        present, begin, end = map(self.scaled, (present, begin, end))
        node.load("user:", range(present, begin))
        before = node.cpu_seconds()
        node.load("user:", range(begin, end))
        cost = (node.cpu_seconds() - before) / (end - begin) * 1e6
        note(f"keys {begin:,} to {end:,}: {cost:.1f} us each")
        return cost

    def early_cost_us(self) -> float:
        with self.empty_node() as node:
            return self.key_cost_us(node, 0, 50_000, 150_000)

    def load_directory(self) -> tuple[float, float]:
        """Returns the cost of a key near 2 million, and near 10 million."""
        note(f"loading {self.many:,} keys")
        with self.empty_node() as node:
            middle = self.key_cost_us(node, 0, 1_500_000, 2_000_000)
            late = self.key_cost_us(node, 2_000_000, 9_000_000, 10_000_000)
            self.bench.settle(node)
            node.process.stop()
            shutil.rmtree(self.loaded, ignore_errors=True)
            node.process.data.rename(self.loaded)
        return middle, late

    def row_load(self) -> None:
        early = statistics.median(self.early_cost_us() for _ in range(self.options.rounds))
        middle, late = self.load_directory()
        name = f"load: CPU of a new key at {self.many:,} keys"
        self.table.ratio(f"{name} / {self.scaled(10**5):,}", [(early, late)], "us", 1.5)
        note(f"loading {RELEASE}")
        with self.empty_node(program=self.options.old) as node:
            before = self.key_cost_us(node, 0, 1_500_000, 2_000_000)
        at = f"{self.scaled(2_000_000):,}"
        self.table.ratio(f"{name} / {RELEASE} at {at}", [(before, late)], "us", 1 / 3)
        name = f"load: CPU of a new key at {at} keys / {RELEASE}"
        self.table.ratio(name, [(before, middle)], "us", 1 / 3)

    def row_cold(self) -> None:
        cold_p99: list[float] = []

        def hot_p99() -> float:
            with self.open_loop(node, "get", 1, self.seconds) as hot:
                while hot.poll() is None:
                    node.evict()
                    time.sleep(POLL_S)
                return latency_ms(report_of(hot), "p99")

        def beside_cold_reads() -> float:
            with self.open_loop(node, "get", self.many) as cold:
                p99 = hot_p99()
                cold_p99.append(latency_ms(report_of(cold, stop=True), "p99"))
                return p99

        with self.big_node(f"--memory-mib={MEMORY_MIB}") as node:
            pairs = self.alternate(hot_p99, beside_cold_reads)
        self.table.ratio("cold: p99 of a hot key's get, with cold reads / without", pairs, "ms", 2)
        self.table.value("cold: p99 of the cold reads", statistics.median(cold_p99), "ms")

    def listing_ms(self, what: str, node: Server, keys: int, split: bool = False) -> float:
        """The median time of a request; with `split`, the longest time just after a split."""
        seconds = self.seconds / 6
        if what not in ("DBSIZE", "SCAN"):
            if split:
                node.split()
            load = kahuna_bench(self.options, node, "list", "--connections=1", keys=keys, prefix=what.split()[1])
            return latency_ms(load.drive(seconds, 0), "max" if split else "p50")
        cursor = b"0"

        def request() -> None:
            nonlocal cursor
            if what == "SCAN":
                cursor = redis("SCAN", cursor, "COUNT", 100)[0]
            else:
                redis("DBSIZE")

        with node.redis() as redis:
            if split:
                node.split()
            end = time.monotonic() + seconds
            times: list[float] = []
            try:
                while not times or time.monotonic() < end:
                    times.append(elapsed_ms(request))
            except REDIS_ERRORS as error:
                note(f"{what}: {error}")
                return math.inf
        return max(times) if split else statistics.median(times)

    def listings(self, small: Server, big: Server, split: bool = False) -> dict[str, Pairs]:
        return {
            what: self.alternate(
                functools.partial(self.listing_ms, what, small, self.few, split),
                functools.partial(self.listing_ms, what, big, self.many, split),
            )
            for what in ("DBSIZE", "SCAN", "list user:")
        }

    def show_listings(self, when: str, figures: dict[str, Pairs]) -> None:
        for what, pairs in figures.items():
            name = f"listing: {what}{when}, {self.many:,} keys / {self.few:,}"
            self.table.ratio(name, pairs, "ms", 3)

    def row_listing(self) -> None:
        with self.big_node() as big, self.small_node() as small:
            self.show_listings("", self.listings(small, big))
            self.show_listings(" after a split", self.listings(small, big, split=True))
        self.show_listings(" after expiry", self.expiry[2])

    def load_sessions(self, node: Server) -> float:
        """Returns the Unix time at which they begin to expire. A trial predicts the load's end."""
        trial = range(self.million // 10)
        trial_ms = elapsed_ms(lambda: node.load("sess:", trial, expiry=time.time() + 3600))
        expiry = time.time() + 1.8 * 10 * trial_ms / 1000 + 2 * self.seconds + 1
        note(f"loading {self.million:,} keys that expire in {expiry - time.time():.0f} s")
        node.load("sess:", range(self.million), expiry=expiry)
        if time.time() > expiry - 1:
            raise Failure("the keys began to expire before all were loaded")
        return expiry

    def puts_until_gone(self, node: Server, begin: float) -> tuple[float, float]:
        """Returns the seconds from `begin` until DBSIZE counts no session, and the p99 of puts."""
        time.sleep(max(begin - 0.5 - time.time(), 0))
        with self.open_loop(node, "put", self.many) as puts, node.redis() as redis:
            time.sleep(0.5)
            try:
                gone = self.seconds_until(lambda: int(redis("DBSIZE")) == self.many)
            except REDIS_ERRORS as error:
                note(f"DBSIZE: {error}")
                gone = math.inf
            time.sleep(max(self.seconds - gone, 0))
            return gone, latency_ms(report_of(puts, stop=True), "p99")

    @functools.cached_property
    def expiry(self) -> tuple[float, Pairs, dict[str, Pairs]]:
        """One mass expiry serves two rows: its seconds, the p99 of puts, and the listings after."""
        with self.big_node() as big:
            calm = [self.puts_until_gone(big, 0)[1] for _ in range(self.options.rounds)]
            gone, p99 = self.puts_until_gone(big, self.load_sessions(big))
            figures = {}
            if "listing" in self.options.rows:
                with self.small_node() as small:
                    figures = self.listings(small, big)
                    figures["list sess:"] = self.alternate(
                        lambda: self.listing_ms("list user:", small, self.few),
                        lambda: self.listing_ms("list sess:", big, 1),
                    )
        return gone, [(statistics.median(calm), p99)], figures

    def row_expiry(self) -> None:
        gone, pairs, _ = self.expiry
        self.table.value(f"expiry: until {self.million:,} keys are gone", gone, "s", 60)
        self.table.ratio("expiry: p99 of other puts, meanwhile / before", pairs, "ms", 2)

    def row_split(self) -> None:
        def longest_wait(split: bool) -> float:
            self.bench.settle(node)
            with self.open_loop(node, "mixed", self.many, self.seconds) as bench:
                if split:
                    time.sleep(0.5 + self.seconds / 6)
                    node.split()
                    if bench.poll() is not None:
                        return math.inf
                return latency_ms(report_of(bench), "max")

        with self.big_node() as node:
            pairs = self.alternate(lambda: longest_wait(False), lambda: longest_wait(True))
        self.table.ratio("split: longest put or get, with a split / without", pairs, "ms", 2)

    def row_restart(self) -> None:
        times = []
        with self.big_node() as node:
            puts = kahuna_bench(
                self.options, node, "put", "--connections=4", "--pipeline=256", keys=self.many, prefix="user:"
            )
            for _ in range(self.options.rounds):
                with puts.start(3600, 0):
                    time.sleep(2 * self.seconds)
                    node.process.child.kill()
                began = time.monotonic()
                node.process.restart()
                node.await_reads()
                with node.redis() as redis:
                    redis("SET", "restarted", "yes")
                    times.append(time.monotonic() - began)
                    if redis("GET", key("user:", self.many - 1)) is None:
                        raise Failure("a key is missing after the restart")
        name = f"restart: from kill -9 under load until {self.many:,} keys are served"
        self.table.value(name, statistics.median(times), "s", 5)

    def row_memory(self) -> None:
        with self.big_node(f"--memory-mib={MEMORY_MIB}") as node:
            report = kahuna_bench(self.options, node, "mixed", "--pipeline=4", keys=self.many, prefix="user:").drive(
                10 * self.seconds, 1
            )
            if math.isinf(latency_ms(report, "max")):
                raise Failure(f"requests have failed: {report}")
            name = f"memory: peak RSS under {report['ops_per_second']:,.0f} puts and gets a second"
            self.table.value(name, node.process.memory_mib("VmHWM"), "MiB", MEMORY_MIB)

    def row_space(self) -> None:
        with self.empty_node("--retention-s=10", f"--memory-mib={MEMORY_MIB}") as node:
            node.load("large:", range(SPACE_VALUES), SPACE_VALUE_BYTES)
            self.bench.settle(node)
            before = node.engine_mib()
            node.run("delete", "--prefix", "large:")
            seconds = self.seconds_until(lambda: node.engine_mib() < before / 5)
            pairs = [(before, node.engine_mib())]
        self.table.ratio("space: engine's files, after deleting / before", pairs, "MiB", 0.2)
        self.table.value("space: until they are below a fifth", seconds, "s")
