"""Finds the benchmarks, and runs the one that the command line names."""

import argparse
import importlib
import pkgutil
import resource
import signal
import subprocess
import sys

from harness import ProcessError
from harness.packages import Missing

from . import benchmarks, production
from .bench import Bench
from .options import Failure

BENCHMARKS = [module.name for module in pkgutil.iter_modules(benchmarks.__path__)]


def parse(arguments: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="bench/run", description="Runs a benchmark. NAME --help lists its options.")
    parser.set_defaults(dir=None, base_port=None, delay_ms=0, always_writes_json=False)
    names = parser.add_subparsers(dest="benchmark", required=True, metavar="NAME")
    for name in BENCHMARKS:
        module = importlib.import_module(f"{benchmarks.__name__}.{name}")
        its = names.add_parser(
            name,
            help=str(module.__doc__).partition("\n")[0],
            description=module.__doc__,
            formatter_class=argparse.RawDescriptionHelpFormatter,
        )
        its.set_defaults(measure=module.measure)
        module.declare(its)
        production.declare(its, name)
        its.add_argument("--out", metavar="FILE", help="writes all rounds, figures and warnings as JSON")
    # argparse would take the value in `--flag --loops=2` for an option.
    rest = iter(arguments)
    arguments = [f"--flag={next(rest, '')}" if each == "--flag" else each for each in rest]
    options = parser.parse_args(arguments)
    if options.production:
        its = names.choices[options.benchmark]
        its.set_defaults(**production.DEFAULTS)
        options = parser.parse_args(arguments)
        production.check(its, options)
    return options


def main(arguments: list[str]) -> int:
    options = parse(arguments)
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        with Bench(options) as bench:
            vars(options).pop("measure")(bench)
    except (Failure, Missing, ProcessError, OSError, subprocess.SubprocessError) as error:
        print(f"bench/run {options.benchmark}: {error}", file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    return int(bench.results.failed)
