"""The cost of many partitions that nobody uses, and the latency of the first writes to them.

The measurement begins when no server has used a twentieth of a core for ten seconds. The bytes are all that pass the
loopback device, so other traffic counts too, and relayed traffic counts twice.
"""

import time
from argparse import ArgumentParser

from .. import machine, options
from ..bench import Bench
from ..loads import kahuna_bench
from ..servers import Kahuna

WRITES_PER_S = 10


def declare(parser: ArgumentParser) -> None:
    options.add_program(parser)
    parser.add_argument("--partitions", type=options.count, default=10_000, help="(%(default)s)")
    parser.add_argument("--seconds", type=options.duration, default=60, help="of rest that are measured (%(default)s)")
    parser.add_argument(
        "--writes", type=options.count, default=100, help="puts afterwards, to random partitions (%(default)s)"
    )
    options.add_servers(parser)
    options.keep_results(parser, "idle")


def measure(bench: Bench) -> None:
    given, began = bench.options, time.monotonic()
    kahuna = Kahuna(bench, "Kahuna", "--partitions", given.partitions)
    kahuna.run("scan", "hello")  # after a write, its node would request timestamps for ten minutes
    took = time.monotonic() - began
    bench.results.say("start", f"all partitions have leaders after {took:.1f} s", seconds=took)
    if not kahuna.settle(600, window_s=10):
        raise options.Failure("the servers were not at rest within ten minutes")
    bench.results.check_length(given.seconds)
    before, sent = {pid: machine.cpu_seconds(pid) for pid in kahuna.pids()}, machine.loopback_bytes()
    time.sleep(given.seconds)
    cores = max(machine.cpu_seconds(pid) - before[pid] for pid in kahuna.pids()) / given.seconds
    traffic, memory = (
        (machine.loopback_bytes() - sent) / given.seconds,
        max(node.memory_mib() for node in kahuna.servers),
    )
    bench.results.say(
        "at rest",
        f"the busiest server used {cores:.2%} of a core, at most {memory:.0f} MiB; {traffic:.0f} bytes a second in all",
        cores=cores,
        memory_mib=memory,
        bytes_per_second=traffic,
    )
    puts = kahuna_bench(given, kahuna, "put", "--rate", WRITES_PER_S, "--connections", 4, keys=10**9)
    bench.results.latencies("first writes", puts.drive(given.writes / WRITES_PER_S, 0))
