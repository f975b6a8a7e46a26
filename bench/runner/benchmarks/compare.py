"""Kahuna beside etcd: puts, gets, locks and transactions.

Both have three nodes with their defaults, apart from etcd's quota. Both sync a put on a majority, and gets are linearizable.
etcd_load spreads its gRPC connections evenly over the nodes. `kahuna bench` has a client for each connection, which
opens a socket to each leader. Kahuna also takes puts and gets by etcd's protocol, from etcd_load.
"""

from argparse import ArgumentParser

from .. import options, servers
from ..bench import Bench
from ..loads import etcd_load, etcd_load_program, kahuna_bench, title_of

# The workload and the connections of each load.
LOADS = {"put": ("put", 64), "get": ("get", 64), "one": ("put", 1), "lock": ("lock", 64), "txn": ("txn-once", 64)}


def declare(parser: ArgumentParser) -> None:
    options.add_program(parser)
    parser.add_argument("--loads", type=options.some_of(LOADS), default=",".join(LOADS), help="(%(default)s)")
    parser.add_argument(
        "--by-etcd",
        type=options.some_of([*LOADS, "none"]),
        default="put,get",
        metavar="LOADS",
        help="the loads that Kahuna also takes by etcd's protocol, or none (%(default)s)",
    )
    parser.add_argument("--only", choices=("etcd", "kahuna"), help="one system, by its own protocol")
    parser.add_argument("--engine", choices=("rocks", "memory"), help="(rocks)")
    parser.add_argument("--io", choices=("uring", "epoll"), help="(uring)")
    options.add_keys(parser)
    options.add_etcd(parser)
    options.add_rounds(parser, 4)
    options.add_servers(parser)
    options.keep_results(parser, "compare")


def measure(bench: Bench) -> None:
    given, etcd, kahuna = bench.options, None, None
    if given.only != "kahuna":
        etcd_load_program(given)
        etcd = servers.etcd(bench)
    if given.only != "etcd":
        flags = [f"--{name}={value}" for name, value in (("engine", given.engine), ("io", given.io)) if value]
        kahuna = servers.Kahuna(bench, "Kahuna", *flags, protocols=["etcd"])
    for name in given.loads:
        workload, connections = LOADS[name]
        loads = {}
        if etcd:
            loads["etcd"] = etcd_load(given, etcd, workload, "--connections", connections)
        if kahuna:
            loads["Kahuna"] = kahuna_bench(given, kahuna, workload, "--connections", connections)
        if kahuna and etcd and name in given.by_etcd:
            loads["Kahuna by etcd's protocol"] = etcd_load(given, kahuna, workload, "--connections", connections)
        bench.compare(title_of(workload, connections), loads)
