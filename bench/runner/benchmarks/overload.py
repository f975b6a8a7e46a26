"""Puts at three times the cluster's peak rate: their successes, a lock that is held meanwhile, and the latency afterwards.

The load is an open loop. Its puts fail after --timeout-seconds, and so new ones keep arriving.
"""

import statistics
import subprocess
from argparse import ArgumentParser

from .. import options
from ..bench import Bench
from ..loads import Generator, background, kahuna_bench
from ..results import print_rows
from ..rounds import quotient
from ..servers import Kahuna

# The bytes of a value, the keys, and the puts in flight at the peak.
SIZES = {"small": (128, 10_000, 2048), "large": (500_000, 200, 16)}
FACTOR, CONNECTIONS, RECOVERY_S = 3, 16, 2
PIPELINE_MAX = 10_000  # of kahuna bench


def declare(parser: ArgumentParser) -> None:
    options.add_program(parser)
    parser.add_argument("--sizes", type=options.some_of(SIZES), default=",".join(SIZES), help="(%(default)s)")
    parser.add_argument("--timeout-seconds", type=options.number, default=1, help="of each put (%(default)s)")
    options.add_rounds(parser, 3)
    options.add_servers(parser)


def puts(bench: Bench, system: Kahuna, size: str, in_flight: int, *flags: object) -> Generator:
    value_size, keys, _ = SIZES[size]
    pipeline = min(max(in_flight // CONNECTIONS, 1), PIPELINE_MAX)
    load = kahuna_bench(
        bench.options,
        system,
        "put",
        "--connections",
        CONNECTIONS,
        "--pipeline",
        pipeline,
        *flags,
        keys=keys,
        value_size=value_size,
        prefix=f"{size}-",
    )
    command = list(load.command)
    command[command.index("--timeout") + 1] = bench.options.timeout_seconds
    load.command = command
    return load


def turn(bench: Bench, system: Kahuna, size: str) -> dict[str, float]:
    given = bench.options
    probe = kahuna_bench(given, system, "put", "--connections", 1, prefix="probe-")
    ramp = min(2 * given.timeout_seconds, given.seconds)
    bench.settle(system, given.seconds)
    before = probe.drive(min(1, given.seconds), 0)
    peak = puts(bench, system, size, SIZES[size][2]).drive(given.seconds, ramp)["ops_per_second"]
    rate = max(int(FACTOR * peak), 1)
    # The holder ends with its input, or when it loses the lock.
    with background(
        given.program,
        "lock",
        "held",
        "--ttl",
        "3s",
        "--endpoints",
        system.endpoints["native"],
        "--",
        "cat",
        stdin=subprocess.PIPE,
    ) as holder:
        flood = puts(bench, system, size, int(rate * given.timeout_seconds), "--rate", rate).drive(given.seconds, ramp)
        holder.communicate()
    after = probe.drive(min(1, given.seconds), min(RECOVERY_S, given.seconds))
    return {
        "peak, /s": peak,
        "successes, /s": flood["ops_per_second"],
        "ratio": quotient(flood["ops_per_second"], peak),
        "refused, /s": flood["failed"] / given.seconds,
        "unknown, /s": flood["unknown"] / given.seconds,
        "generator, cores": flood["client_cpu_seconds"] / given.seconds,
        "lost locks": holder.returncode != 0,
        "latency after, times": quotient(after["latency_us"]["p50"], before["latency_us"]["p50"]),
    }


def measure(bench: Bench) -> None:
    system = Kahuna(bench, "Kahuna")
    system.place_leaders()
    bench.warm(system)
    bench.results.check_length(bench.options.seconds)
    for size in bench.options.sizes:
        rounds = [turn(bench, system, size) for _ in range(bench.options.rounds)]
        typical = {title: statistics.median(each[title] for each in rounds) for title in rounds[0]}
        typical["lost locks"] = sum(each["lost locks"] for each in rounds)
        print_rows([["", *typical], [size, *(f"{value:,.2f}" for value in typical.values())]])
        bench.results.figures[size] = rounds
