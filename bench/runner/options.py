"""The options that benchmarks share, and the types of their values."""

import math
import os
import shutil
from argparse import ArgumentParser, ArgumentTypeError
from collections.abc import Callable, Collection
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BUILD = ROOT / os.environ.get("KAHUNA_BUILD", "build/release")
ROUND_S = 5.0  # shorter rounds miss flushes, and give no figures


class Failure(Exception):
    """The benchmark cannot go on."""


def count(text: str) -> int:
    if int(text) < 1:
        raise ArgumentTypeError("must be 1 or more")
    return int(text)


def number(text: str) -> float:
    if not 0 <= float(text) < math.inf:
        raise ArgumentTypeError("must be 0 or more, and finite")
    return float(text)


def duration(text: str) -> float:
    if not 0.01 <= float(text) < math.inf:
        raise ArgumentTypeError("must be 0.01 or more, and finite")
    return float(text)


def program(text: str) -> Path:
    if not (path := shutil.which(text)):
        raise ArgumentTypeError(f"{text} is no program: build it (./dev build), install it, or correct the path")
    return Path(path).absolute()


def some_of(choices: Collection[str]) -> Callable[[str], list[str]]:
    def names(text: str) -> list[str]:
        if not set(text.split(",")) <= set(choices):
            raise ArgumentTypeError(f"takes some of {','.join(choices)}")
        return list(dict.fromkeys(text.split(",")))

    return names


def require(path: Path | str, remedy: str) -> None:
    if not shutil.which(path):
        raise Failure(f"{path} is missing: {remedy}")


def add_program(parser: ArgumentParser) -> None:
    parser.add_argument(
        "program",
        nargs="?",
        type=program,
        default=str(BUILD / "bin/kahuna"),
        metavar="KAHUNA",
        help="the binary (bin/kahuna in $KAHUNA_BUILD, or in build/release)",
    )


def add_servers(parser: ArgumentParser, loops: int = 1) -> None:
    add = parser.add_argument_group("servers").add_argument
    add(
        "--loops",
        type=int,
        default=os.environ.get("KAHUNA_LOOPS", loops),
        help="of each node; 0: the default (%(default)s)",
    )
    add("--flag", action="append", default=[], help="an argument for Kahuna's servers, as in --flag=--reads=lease")
    add("--delay-ms", type=number, default=0, help="between nodes, in each direction; clients have no delay (0)")
    add(
        "--warm-limit",
        type=number,
        metavar="S",
        help="seconds of puts until the first flushes, at most (60; less for short rounds)",
    )
    add("--dir", type=Path, help="parent of the data directories ($TMPDIR; build/NAME for compare, idle and stream)")
    add("--base-port", type=count, help="the first of the clusters' ports (free ports)")
    add("--verbose", action="store_true", help="prints the logs of Kahuna's servers when they stop")


def add_rounds(parser: ArgumentParser, rounds: int, warmup: float = 0) -> None:
    add = parser.add_argument_group("rounds").add_argument
    add("--rounds", type=count, default=rounds, help="an even number cancels a steady drift (%(default)s)")
    add("--seconds", type=duration, default=ROUND_S, help="of each load in each round (%(default)s)")
    add("--warmup", type=number, default=warmup, help="unmeasured seconds before each of these (%(default)s)")
    add(
        "--counts",
        action="store_true",
        help="the tables also list context switches, packets and disk writes for an operation",
    )
    add("--each", action="store_true", help="the tables also list the rate of each round")


def add_keys(parser: ArgumentParser) -> None:
    parser.add_argument("--keys", type=count, default=10_000, help="all are written before the rounds (%(default)s)")
    parser.add_argument("--value-size", type=int, default=128, help="bytes (%(default)s)")


def add_etcd(parser: ArgumentParser) -> None:
    parser.add_argument(
        "--etcd", type=program, help="another etcd than the current one, which is built from its Go module"
    )
    parser.add_argument("--load", type=program, help="etcd_load, if it is not in the build directory of KAHUNA")


def keep_results(parser: ArgumentParser, name: str) -> None:
    """The benchmark works in build/NAME unless --dir is given, and leaves results.json there unless --out is given."""
    parser.set_defaults(dir=ROOT / "build" / name, always_writes_json=True)
