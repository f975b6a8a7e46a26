"""The switch --production: a round trip of 2 ms between nodes, and servers with their default settings."""

import os
import re
from argparse import SUPPRESS, ArgumentParser, Namespace
from pathlib import Path

from harness import run

from .options import Failure

DEFAULTS = {"delay_ms": 1, "loops": 0}  # of the options; 0 loops is the servers' own default
REFUSED = {
    "cores": "it sets the number of event loops",
    "idle": "it sets the number of partitions",
    "limit": "it sets the number of partitions, and its baselines have one thread",
    "loops": "it sets the number of event loops",
    "silence": "it turns the balancer off",
    "simulator": "it starts no servers",
    "size": "most of its rows use one node with settings of their own",
    "soak": "it limits the nodes' memory and history",
    "stream": "it needs one partition that never splits",
    "week": "it simulates a week with settings of its own",
}


def declare(parser: ArgumentParser, benchmark: str) -> None:
    """Each benchmark parses the switch, so that a refusal can give its reason."""
    text = "a round trip of 2 ms between nodes unless --delay-ms is given, and servers with their default settings"
    parser.add_argument("--production", action="store_true", help=SUPPRESS if benchmark in REFUSED else text)


def check(parser: ArgumentParser, options: Namespace) -> None:
    """Exits if the benchmark or an option contradicts the switch. `options` were parsed with DEFAULTS."""
    if reason := REFUSED.get(options.benchmark):
        parser.error(f"argument --production: does not apply to {options.benchmark}, because {reason}")
    for name in "loops", "flag", "engine":
        if getattr(options, name, None):
            parser.error(f"argument --production: the servers keep their defaults, so leave out --{name}")


def check_environment(program: Path) -> None:
    """Raises Failure if the servers would inherit a setting."""
    settings = re.findall(r"Env:(\w+)", run(program, "server", "--help").stdout)
    if inherited := sorted(os.environ.keys() & settings):
        raise Failure(f"--production: the servers keep their defaults, so unset {', '.join(inherited)}")
