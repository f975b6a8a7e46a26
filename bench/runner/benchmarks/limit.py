"""Three durable nodes beside the least that such a system must do, and beside one Redis server.

The limit is three processes of bench/limit/limit.cc. They receive a put, send it to each other, write and sync it, and
answer. `kahuna bench` drives all systems. The disk writes of an operation include flushes, and those of other programs.
"""

from argparse import ArgumentParser
from collections.abc import Callable
from functools import cache, partial
from pathlib import Path

from harness import Process, accepts, address, reserve_port, run

from .. import options, servers
from ..bench import Bench
from ..loads import kahuna_bench
from ..system import System

# The loads of each figure: a name, a system, and the arguments of `kahuna bench` from the workload on.
FIGURES = {
    "put": [
        ("Kahuna", "kahuna", "put"),
        ("Kahuna, one client", "kahuna", "put --clients 1"),
        ("limit", "limit", "put"),
        ("Redis, appendfsync always", "redis-always", "put"),
        ("other build", "other", "put"),
    ],
    "get": [
        ("Kahuna", "kahuna", "get"),
        ("Kahuna, one client", "kahuna", "get --clients 1"),
        ("limit", "limit", "get"),
        ("Redis in memory", "redis", "get"),
        ("other build", "other", "get"),
    ],
    "one": [
        ("Kahuna", "kahuna", "put --connections 1"),
        ("limit", "limit", "put --connections 1"),
        ("a sync and a round trip", "alone", "put --connections 1"),
        ("a round trip", "alone", "get --connections 1"),
        ("other build", "other", "put --connections 1"),
    ],
    "txn": [
        ("reads, then commits", "kahuna", "txn"),
        ("in one request", "kahuna", "txn-once"),
        ("put", "kahuna", "put"),
        ("other build", "other", "txn"),
    ],
    "spread": [
        ("over two partitions", "kahuna", "txn-spread"),
        ("put", "kahuna", "put"),
        ("other build", "other", "txn-spread"),
    ],
    "partitions": [("put, 256 partitions", "256", "put"), ("put, 3 partitions", "3", "put")],
}


def declare(parser: ArgumentParser) -> None:
    parser.add_argument("build", nargs="?", type=Path, default=options.BUILD, metavar="BUILD", help="(build/release)")
    parser.add_argument("--figures", nargs="+", choices=[*FIGURES, "stages"], default=[*FIGURES, "stages"])
    parser.add_argument("--other", type=options.program, help="another kahuna binary, whose servers take turns too")
    parser.add_argument("--no-redis", action="store_true")
    options.add_keys(parser)
    options.add_rounds(parser, 4)
    options.add_servers(parser)


def start_limit(bench: Bench, name: str, size: int) -> System:
    ports = [bench.first_port(1) or reserve_port() for _ in range(size)]
    processes = [
        Process(
            bench.options.build / "bench/limit/limit",
            bench.directory(),
            port,
            *(each for each in ports if each != port),
        )
        for port in ports
    ]
    system = System(
        name, processes, {"redis": ",".join(map(address, ports))}, servers.delay_between(bench, processes, ports)
    )
    for process in processes:
        bench.stack.enter_context(process)
    for process, port in zip(processes, ports):
        process.until("the limit listens", partial(accepts, port))
    bench.add(system)
    return system


def print_stages(bench: Bench, kahuna: System) -> None:
    bench.warm(kahuna)
    bench.results.check_length(bench.options.seconds)
    for connections in 64, 1:
        command = kahuna_bench(bench.options, kahuna, "put", "--stages", "--connections", connections).command
        text = run(
            *(each for each in command if each != "--json"),
            "--warmup",
            0,
            "--duration",
            bench.options.seconds,
            timeout_s=None,
        ).stdout
        print()
        bench.results.say(f"stages with {connections} in flight", text.rstrip(), output=text)


def measure(bench: Bench) -> None:
    given = bench.options
    given.program = given.build / "bin/kahuna"
    for program in given.program, given.build / "bench/limit/limit":
        options.require(program, "run ./dev build")
    starts: dict[str, Callable[[], System]] = {
        "kahuna": lambda: servers.Kahuna(bench),
        "256": lambda: servers.Kahuna(bench, "256 partitions", "--partitions", 256),
        "3": lambda: servers.Kahuna(bench, "3 partitions", "--partitions", 3, "--split-requests-per-second", 0),
        "limit": lambda: start_limit(bench, "limit", 3),
        "alone": lambda: start_limit(bench, "one process of the limit", 1),
    }
    if given.other:
        starts["other"] = lambda: servers.Kahuna(bench, "other build", program=given.other)
    if not given.no_redis:
        options.require("redis-server", "install it, or pass --no-redis")
        starts["redis"] = lambda: servers.redis(bench, "Redis")
        starts["redis-always"] = lambda: servers.redis(bench, "Redis with syncs", *servers.REDIS_SYNCS)
    system = cache(lambda key: starts[key]())
    for figure in given.figures:
        if figure == "stages":
            print_stages(bench, system("kahuna"))
            continue
        loads = {
            name: kahuna_bench(given, system(key), *arguments.split())
            for name, key, arguments in FIGURES[figure]
            if key in starts
        }
        first, *others = loads
        bench.compare(figure, loads, [(first, other) for other in others], extra=["writes"])
