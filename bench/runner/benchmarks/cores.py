"""Two binaries on many loops and on an ordinary disk: the cost of loops, a light load, and large values.

loops: puts with several loops, beside one loop of OLD and of NEW.
threads: the processor time of a put by kind of thread, with 4 loops and 1,024 requests in flight.
empty: the directory of a new node with 16 loops.
light: puts at a fixed rate, beside a bare durable write.
large: puts of 16 KiB and of 256 KiB.
"""

import collections
import statistics
import time
from argparse import ArgumentParser

from .. import machine, options, servers
from ..bench import Bench
from ..loads import kahuna_bench
from ..results import COUNT_COLUMNS, print_rows
from ..servers import Kahuna

LARGE_VALUES = {16 << 10: 10_000, 256 << 10: 1000}  # and their numbers of keys
SPARE_SEGMENT_S = 3  # a new node prepares its journal's next file in the background


def declare(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("old", type=options.program, metavar="OLD")
    add("new", type=options.program, metavar="NEW")
    add("--rows", type=options.some_of(ROWS), default=",".join(ROWS), help="(%(default)s)")
    add("--many", nargs="+", type=options.count, default=[4, 16], metavar="LOOPS", help="for the row loops (4 16)")
    add("--rate", type=options.count, default=3000, help="puts a second of the light load (%(default)s)")
    options.add_keys(parser)
    options.add_rounds(parser, 4)
    options.add_servers(parser)


def both(bench: Bench, loops: int = 0, size: int = 3) -> list[Kahuna]:
    suffix = f", {loops} loop{'s' if loops > 1 else ''}" if loops else ""
    return [
        Kahuna(bench, name + suffix, program=getattr(bench.options, name), loops=loops, size=size)
        for name in ("old", "new")
    ]


def loops_row(bench: Bench) -> None:
    one = both(bench, 1)
    for loops in bench.options.many:
        with bench.scope():
            systems = [*one, *both(bench, loops)]
            loads = {each.name: kahuna_bench(bench.options, each, "put", "--connections", 64) for each in systems}
            bench.compare(f"put, {loops} loops", loads, extra=list(COUNT_COLUMNS))


def thread_us(bench: Bench, system: Kahuna) -> dict[str, float]:
    """Runs one turn. Returns the microseconds of a put on an average node."""
    load = kahuna_bench(bench.options, system, "put", "--connections", 64, "--pipeline", 16)
    before = {pid: machine.thread_seconds(pid) for pid in system.pids()}
    report = load.drive(bench.options.seconds * bench.options.rounds, 0)
    puts = bench.results.check_requests(system.name, [report]) + report["operations"]
    used: dict[str, list[float]] = collections.defaultdict(list)
    for pid, earlier in before.items():
        names = machine.thread_names(pid)
        for thread, seconds in machine.thread_seconds(pid).items():
            kind = names.get(thread, "").rstrip("-0123456789").partition(":")[0]
            used[kind].append((seconds - earlier.get(thread, 0)) * 1e6 / puts)
    nodes = len(before)
    return {
        "main loop": sum(used["main"]) / nodes,
        "another loop": statistics.mean(used["kahuna-loop"]),
        "all writers of the engine": sum(used["kahuna-offload"]) / nodes,
        "flushes and compactions": sum(used["rocksdb"]) / nodes,
    }


def threads_row(bench: Bench) -> None:
    systems = both(bench, 4)
    bench.warm(*systems)
    figures = {}
    for system in systems:
        for each in systems:
            bench.settle(each)
        figures[system.name] = thread_us(bench, system)
    kinds = list(figures[systems[0].name])
    print_rows(
        [["us of a put", *kinds], *([name, *(f"{its[kind]:.2f}" for kind in kinds)] for name, its in figures.items())]
    )
    bench.results.figures["threads"] = figures


def empty_row(bench: Bench) -> None:
    for system in both(bench, 16, size=1):
        time.sleep(SPARE_SEGMENT_S)
        bench.settle(system)
        mib = sum(machine.file_sizes(system.cluster.founders[0].data).values()) / (1 << 20)
        bench.results.say(f"an empty node, {system.name}", f"{mib:.0f} MiB", mib=mib)


def light_row(bench: Bench) -> None:
    given = bench.options
    loads = {each.name: kahuna_bench(given, each, "put", "--rate", given.rate) for each in both(bench)}
    bench.compare(f"put, {given.rate} a second", loads, extra=["writes", "disk_kb"])
    times = machine.synced_write_us(bench.directory(), given.rate, given.seconds)
    p50, p99 = (times[len(times) * percent // 100] for percent in (50, 99))
    bench.results.say("a bare durable write", f"p50 {p50:.0f} us, p99 {p99:.0f} us", p50_us=p50, p99_us=p99)


def large_row(bench: Bench) -> None:
    systems = both(bench)
    for size, keys in LARGE_VALUES.items():
        loads = {
            each.name: kahuna_bench(
                bench.options,
                each,
                "put",
                "--connections",
                64,
                value_size=size,
                keys=min(keys, bench.options.keys),
                prefix=f"large{size}-",
            )
            for each in systems
        }
        bench.compare(f"put of {size >> 10} KiB", loads, extra=["disk_kb"])


ROWS = {"loops": loops_row, "threads": threads_row, "empty": empty_row, "light": light_row, "large": large_row}


def measure(bench: Bench) -> None:
    servers.choose_client(bench, bench.options.new, bench.options.old)
    for row in bench.options.rows:
        with bench.scope():
            ROWS[row](bench)
