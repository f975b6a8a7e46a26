"""Locks, sequences and ephemeral keys beside puts and gets, and beside a Redis server that runs already.

The latency of `hand-over` is the time from one holder to the next, while eight clients want the lock.
"""

from argparse import ArgumentParser
from functools import partial

from .. import options
from ..bench import Bench
from ..loads import kahuna_bench
from ..servers import Kahuna
from ..system import System


def declare(parser: ArgumentParser) -> None:
    options.add_program(parser)
    parser.add_argument(
        "--redis", metavar="HOST:PORT", help="takes turns with the ephemeral keys; its keys bench-* are overwritten"
    )
    options.add_keys(parser)
    options.add_rounds(parser, 6)
    options.add_servers(parser)


def measure(bench: Bench) -> None:
    given = bench.options
    load = partial(kahuna_bench, given, Kahuna(bench))
    bench.compare("locks", {"put": load("put"), "lock and unlock": load("lock")})
    bench.compare(
        "a contended lock",
        {
            "put, 1 connection": load("put", "--connections", 1),
            "hand-over": load("hand-over", "--connections", 8, prefix="contended"),
            "semaphore": load("semaphore", "--connections", 8, prefix="permits"),
        },
    )
    bench.compare("sequences", {"get": load("get"), "seq next": load("seq")})
    bench.compare("numbered inserts", {"insert": load("insert"), "invoice": load("invoice")})
    redis = System("Redis", [], {"redis": given.redis})
    for workload in "put", "get":
        baseline = {"Redis": kahuna_bench(given, redis, workload)} if given.redis else {}
        bench.compare(f"ephemeral {workload}", baseline | {"Kahuna": load(workload, ephemeral=True)})
