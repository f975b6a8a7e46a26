"""The latency of puts while a whole partition is streamed to a new node, and before.

Three nodes hold one partition that never splits. `during` lasts from the start of a fourth node until it is a member.
The puts are an open loop, so a stall counts for every put that it delays.
"""

import re
import time
from argparse import ArgumentParser

from harness import run

from .. import options
from ..bench import Bench
from ..loads import kahuna_bench, report_of
from ..rounds import quotient
from ..servers import Kahuna

JOIN_S = 1800


def declare(parser: ArgumentParser) -> None:
    options.add_program(parser)
    parser.add_argument("--mib", type=options.count, default=1024, help="size of the partition (%(default)s)")
    parser.add_argument("--rate", type=options.count, default=1000, help="puts a second (%(default)s)")
    parser.add_argument(
        "--before", type=options.duration, default=30, help="seconds that are measured before (%(default)s)"
    )
    options.add_servers(parser)
    options.keep_results(parser, "stream")


def measure(bench: Bench) -> None:
    given = bench.options
    kahuna = Kahuna(
        bench, "Kahuna", "--partitions", 1, "--replicas", 0, "--split-mib", 0, "--split-requests-per-second", 0, spare=1
    )
    bench.fill(kahuna_bench(given, kahuna, "get", keys=4 * given.mib, value_size=256 << 10, prefix="fill-"))
    bench.warm(kahuna)
    bench.settle(kahuna, 180, window_s=3)
    puts = kahuna_bench(given, kahuna, "put", "--rate", given.rate, "--clients", 16, prefix="put-")
    bench.results.check_length(given.before)
    before = puts.drive(given.before, 1)
    with puts.start(JOIN_S, 1) as load:
        time.sleep(2)
        began, new = time.monotonic(), kahuna.spares[0].start()
        while not re.search(f'"name":"{new.name}"[^}}]*"member"', kahuna.run("members", "list", "--json")):
            new.check()
            if load.poll() is not None:
                raise options.Failure("the load has ended before the new node became a member")
            time.sleep(0.2)
        took, during = time.monotonic() - began, report_of(load, stop=True)
    bench.results.latencies("before", before)
    bench.results.latencies("during", during)
    stored = int(run("du", "-sm", new.data, check=False).stdout.split()[0])
    p99 = quotient(during["latency_us"]["p99"], before["latency_us"]["p99"])
    bench.results.say(
        "stream",
        f"{took:.1f} s, {given.mib / took:.0f} MiB a second; the new replica takes {stored} MiB; "
        f"p99 during / before {p99:.2f}",
        seconds=took,
        stored_mib=stored,
        p99_ratio=p99,
    )
