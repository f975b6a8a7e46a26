"""Three nodes with several event loops beside three with one, for each protocol and for TLS.

The column `busiest thread` is that thread's share of its node's processor time, on the node where it is highest.
"""

import itertools
from argparse import ArgumentParser

from .. import options
from ..bench import Bench
from ..loads import Load, kahuna_bench
from ..security import with_tls
from ..servers import Kahuna

# The protocol of each load, and the requests in flight on one connection.
LOADS = {
    "native": ("native", 16),
    "tls": ("native", 16),
    "redis": ("redis", 16),
    "http": ("http", 1),
    "grpc": ("grpc", 16),
}
HANDSHAKES_S = 2


def declare(parser: ArgumentParser) -> None:
    options.add_program(parser)
    parser.add_argument("--loads", nargs="+", choices=LOADS, default=list(LOADS))
    parser.add_argument("--workloads", nargs="+", choices=("put", "get"), default=["put", "get"])
    parser.add_argument("--in-flight", type=options.count, default=1024, help="(%(default)s)")
    options.add_keys(parser)
    options.add_rounds(parser, 4)
    options.add_servers(parser, loops=4)


def load_of(bench: Bench, system: Kahuna, name: str, workload: str) -> Load:
    protocol, pipeline = LOADS[name]
    load = kahuna_bench(
        bench.options,
        system,
        workload,
        "--pipeline",
        pipeline,
        "--connections",
        max(bench.options.in_flight // pipeline, 1),
        protocol=protocol,
    )
    load.warmup_s = HANDSHAKES_S if name == "tls" else 0
    return load


def measure(bench: Bench) -> None:
    given = bench.options
    for has_tls in False, True:
        names = [name for name in given.loads if (name == "tls") == has_tls]
        with bench.scope():
            systems = [
                Kahuna(
                    bench,
                    label + (" with TLS" if has_tls else ""),
                    loops=loops,
                    protocols=["http", "redis"],
                    prepare=with_tls if has_tls else lambda _: None,
                )
                for label, loops in (("1 loop", 1), (f"{given.loops} loops", given.loops))
                if names
            ]
            for system in systems:
                system.place_leaders()
            for name, workload in itertools.product(names, given.workloads):
                loads = {system.name: load_of(bench, system, name, workload) for system in systems}
                bench.compare(f"{name} {workload}", loads, extra=["busiest_thread"])
            # deploy/optimize needs the profile that a server writes when it exits.
            nodes = [node for system in systems for node in system.servers]
            for node in nodes:
                node.child.terminate()
            for node in nodes:
                node.wait()
