"""Puts that expire or have a lease beside plain ones, and a listing among few keys and among many.

The listing reads 100 of 1,000 keys, before and after --others more keys are written.
"""

from argparse import ArgumentParser

from .. import options
from ..bench import Bench
from ..loads import kahuna_bench
from ..servers import Kahuna


def declare(parser: ArgumentParser) -> None:
    options.add_program(parser)
    parser.add_argument("--others", type=options.count, default=1_000_000, help="(%(default)s)")
    options.add_keys(parser)
    options.add_rounds(parser, 6)
    options.add_servers(parser)


def measure(bench: Bench) -> None:
    given, kahuna = bench.options, Kahuna(bench)
    half = max(given.rounds // 2, 1)
    for other, rounds in ("ttl", given.rounds), ("lease", half):
        bench.show(
            other, bench.sample(other, {name: kahuna_bench(given, kahuna, name) for name in ("put", other)}, rounds)
        )
    listing = kahuna_bench(given, kahuna, "list", "--connections", 1, keys=1000, prefix="few/")
    before = bench.sample("list", {"before": listing}, half)
    bench.fill(kahuna_bench(given, kahuna, "get", keys=given.others, value_size=16, prefix="others/"))
    bench.show("list", before | bench.sample("list", {f"among {given.others:,} more": listing}, half))
