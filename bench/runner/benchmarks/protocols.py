"""The protocols beside each other, with 64 connections each; or two binaries by each protocol.

`redis` is Kahuna's port for Redis clients. `redis-server` is a Redis that syncs each write, if one is installed.
"""

import shutil
from argparse import ArgumentParser

from .. import options, servers
from ..bench import Bench
from ..loads import kahuna_bench

LOADS = "native", "http", "grpc", "v1", "redis", "redis-server"
PORTS = "http", "redis"


def declare(parser: ArgumentParser) -> None:
    options.add_program(parser)
    parser.add_argument("new", nargs="?", type=options.program, metavar="NEW", help="a binary to compare with KAHUNA")
    parser.add_argument("--workload", default="put", help="(%(default)s)")
    parser.add_argument("--loads", type=options.some_of(LOADS), default=",".join(LOADS), help="(%(default)s)")
    options.add_keys(parser)
    options.add_rounds(parser, 6)
    options.add_servers(parser)


def measure(bench: Bench) -> None:
    given = bench.options
    names = [name for name in given.loads if name != "redis-server" or (not given.new and shutil.which(name))]
    if not names:
        raise options.Failure("the load redis-server needs an installed Redis, and only one binary")
    kahuna = servers.Kahuna(bench, "old" if given.new else "Kahuna", protocols=PORTS)
    servers.choose_client(bench, given.new or given.program, given.program)
    if given.new:
        both = kahuna, servers.Kahuna(bench, "new", program=given.new, protocols=PORTS)
        for name in names:
            bench.compare(
                f"{given.workload} by {name}",
                {each.name: kahuna_bench(given, each, given.workload, protocol=name) for each in both},
            )
    else:
        systems = {
            name: servers.redis(bench, name, *servers.REDIS_SYNCS) if name == "redis-server" else kahuna
            for name in names
        }
        bench.compare(
            given.workload,
            {
                name: kahuna_bench(given, system, given.workload, protocol=name.removesuffix("-server"))
                for name, system in systems.items()
            },
        )
