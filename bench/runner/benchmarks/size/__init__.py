"""Figures with up to ten million keys, each beside its goal.

bench/size/README.md describes the rows. The exit status is 1 if a goal is missed or a row fails.
"""

import os
from argparse import ArgumentParser
from pathlib import Path

from harness import ProcessError, run

from ... import options
from ...bench import Bench
from ...loads import etcd_load_program
from .rows import RELEASE, Size
from .server import REDIS_ERRORS

# The row `load` comes before the others of one node, since it makes their directory.
ROWS = "rate", "load", "cold", "listing", "expiry", "split", "restart", "memory", "space"
ROW_ERRORS = options.Failure, ProcessError, *REDIS_ERRORS


def declare(parser: ArgumentParser) -> None:
    add = parser.add_argument
    options.add_program(parser)
    add("--rows", type=options.some_of(ROWS), default=",".join(ROWS), help="(%(default)s)")
    add("--scale", type=float, default=1, help="factor for the numbers of keys (1)")
    add("--wait", type=options.duration, default=120, help="seconds for keys and files to go, at most (120)")
    add("--keep", type=Path, metavar="DIR", help="works in DIR, and keeps the loaded keys there")
    add(
        "--old",
        type=options.program,
        help=f"the binary of {RELEASE} (from $KAHUNA_RELEASED, or built from the history)",
    )
    options.add_etcd(parser)
    options.add_rounds(parser, 3)
    options.add_servers(parser)


def released_program(bench: Bench) -> Path:
    cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
    program = Path(os.environ.get("KAHUNA_RELEASED") or cache / "kahuna/released").absolute() / RELEASE / "kahuna"
    if program.exists():
        return program
    if (packed := program.with_suffix(".zst")).exists():
        options.require("zstd", "apt install zstd")
        program = bench.directory() / RELEASE
        run("zstd", "-d", packed, "-o", program)
        program.chmod(0o755)
    else:
        print(f"building {RELEASE}, which takes some minutes; --old names an existing binary", flush=True)
        run(options.ROOT / "tests/released/build", RELEASE, timeout_s=None)
    return program


def measure(bench: Bench) -> None:
    given = bench.options
    if given.seconds < 0.5 or not 0.001 <= given.scale <= 10:
        raise options.Failure("--seconds must be 0.5 or more, and --scale 0.001 to 10")
    options.require("redis-cli", "apt install redis-tools")
    if given.keep:  # hard links need the copies on the file system of the loaded directory
        given.keep.mkdir(parents=True, exist_ok=True)
        given.dir = given.keep
    if "rate" in given.rows:
        etcd_load_program(given)
    if "load" in given.rows:
        given.old = given.old or released_program(bench)
    bench.results.check_length(given.seconds)
    size = Size(bench)
    for row in sorted(given.rows, key=ROWS.index):
        try:
            getattr(size, f"row_{row}")()
        except ROW_ERRORS as error:
            bench.results.failed = True
            bench.results.warn(f"the row {row} has failed: {error}")
    size.table.print()
