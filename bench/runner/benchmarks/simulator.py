"""The simulator's operations in a second of processor time, for each workload and two binaries.

Both binaries run three nodes under a steady load, with no faults but delays. Under the default faults a seed means
another run in another version, and most of its time goes to recoveries.
"""

import re
import statistics
from argparse import ArgumentParser
from functools import partial
from pathlib import Path

from harness import run

from .. import options
from ..bench import Bench
from ..rounds import Spread, alternate, quotient, ratio

WORKLOADS = [
    "register",
    "expiry",
    "listings",
    "leases",
    "locks",
    "sequences",
    "watches",
    "bank",
    "append",
    "scripts",
    "etcd",
]
STEADY = [
    "--faults",
    "delay",
    "--spec",
    (
        "rate=1000,time=10s,nodes=3,groups=4,keys=100,clients=8,loops=1,engine=memory,"
        "protocol=native,secure=off,bursts=off,lulls=off"
    ),
]


def declare(parser: ArgumentParser) -> None:
    parser.add_argument("old", type=options.program, metavar="OLD")
    parser.add_argument("new", type=options.program, metavar="NEW")
    parser.add_argument("--workloads", nargs="+", default=WORKLOADS)
    parser.add_argument("--seeds", type=options.count, default=8, help="(%(default)s)")
    parser.add_argument("--rounds", type=options.count, default=1, help="(%(default)s)")


def rate_of(program: Path, workload: str, seeds: int) -> float:
    done = run(program, "sim", "--workload", workload, "--seeds", f"1..{seeds}", *STEADY, check=False, timeout_s=None)
    summary = re.search(r"^\w+ seeds=.* cpu=([\d.]+)s .*\bops=(\d+)", done.stdout, re.MULTILINE)
    if not summary:
        raise options.Failure(f"{program}, {workload}: {done.stderr}")
    return quotient(int(summary[2]), float(summary[1]))


def measure(bench: Bench) -> None:
    given, ratios = bench.options, []
    for workload in given.workloads:
        old, new = alternate(
            given.rounds, [partial(rate_of, each, workload, given.seeds) for each in (given.old, given.new)]
        )
        ratios.append(ratio(new, old).median)
        bench.results.say(
            workload,
            f"old {statistics.median(old):,.0f}, new {statistics.median(new):,.0f}, new / old {ratio(new, old):.2f}",
            old=old,
            new=new,
        )
    bench.results.say("median of the workloads", f"{Spread.of(ratios):.2f}", ratio=Spread.of(ratios))
