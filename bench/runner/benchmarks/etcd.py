"""Kahuna's etcd frontend, with one keyspace and with eight, beside etcd.

etcd_load drives both. The baseline is one etcd cluster with as many connections. Each keyspace has --keys keys.
1,000 watchers of one key have a connection each: the time runs from sending a put until the last watcher has its event.
That load pauses between puts, so compare its p50 and not its rate.
"""

from argparse import ArgumentParser

from harness import Cluster, accepts, reserve_range, until

from .. import options, servers
from ..bench import Bench
from ..loads import etcd_load, etcd_load_program, title_of

NODES, KEYSPACES, WATCHERS = 3, 8, 1000
WORKLOADS = "put", "get", "watch"


def declare(parser: ArgumentParser) -> None:
    options.add_program(parser)
    parser.add_argument("--workloads", nargs="+", choices=WORKLOADS, default=WORKLOADS)
    options.add_keys(parser)
    options.add_etcd(parser)
    options.add_rounds(parser, 4, warmup=0.4)
    options.add_servers(parser)


def offset_ports(cluster: Cluster) -> None:
    for number, node in enumerate(cluster.nodes):
        node.flags += ["--etcd-port-offset", number * KEYSPACES]


def measure(bench: Bench) -> None:
    given = bench.options
    etcd_load_program(given)
    etcd, kahuna = servers.etcd(bench), servers.Kahuna(bench, protocols=["etcd"], prepare=offset_ports)
    first = bench.first_port(NODES * KEYSPACES) or reserve_range(NODES * KEYSPACES)[0]

    def ports(keyspaces: int, start: int = 0) -> list[int]:
        # NODES and KEYSPACES share no factor, so this order spreads any number of connections evenly over both.
        return [first + start + i % keyspaces + i % NODES * KEYSPACES for i in range(NODES * keyspaces)]

    for number in range(KEYSPACES):
        kahuna.run("keyspace", "create", f"bench{number}", "--port", first + number)
    until("all keyspaces listen", lambda: all(map(accepts, ports(KEYSPACES))))
    for number in range(KEYSPACES):
        bench.fill(etcd_load(given, kahuna, "get", ports=ports(1, number)))
    for workload in given.workloads:
        cases = {WATCHERS: [1]} if workload == "watch" else {64: [1, KEYSPACES], 64 * KEYSPACES: [KEYSPACES]}
        for connections, counts in cases.items():
            ours = {
                f"Kahuna, keyspaces: {count}": etcd_load(
                    given, kahuna, workload, "--connections", connections, ports=ports(count)
                )
                for count in counts
            }
            bench.compare(
                title_of(workload, connections),
                {"etcd": etcd_load(given, etcd, workload, "--connections", connections), **ours},
            )
