"""The shares of two greedy users, one with 2 connections and one with 200. Both have a backlog at all partitions."""

import os
import statistics
import time
from argparse import ArgumentParser

from harness import Cluster

from .. import options
from ..bench import Bench
from ..loads import Generator, kahuna_bench, report_of
from ..results import print_rows
from ..rounds import quotient
from ..security import with_tls
from ..servers import Kahuna

CONNECTIONS = {"few": 2, "many": 200}  # by user
RAMP_S = 2  # the loads build their backlogs


def declare(parser: ArgumentParser) -> None:
    options.add_program(parser)
    parser.add_argument("--in-flight", type=options.count, default=20_000, help="puts of each user (%(default)s)")
    parser.add_argument("--nodes", type=options.count, default=3, help="several nodes need TLS (%(default)s)")
    parser.add_argument(
        "--connect-seconds",
        type=options.number,
        default=10,
        help="the 200 connections begin so much earlier (%(default)s)",
    )
    options.add_keys(parser)
    options.add_rounds(parser, 3)
    options.add_servers(parser)


def measure(bench: Bench) -> None:
    given, password = bench.options, bench.directory() / "password"
    password.write_text(os.urandom(16).hex())

    def as_root(cluster: Cluster) -> None:
        if given.nodes > 1:
            with_tls(cluster)
        cluster.client_flags += ["--password-file", password, "--user", "root"]

    system = Kahuna(
        bench,
        "Kahuna",
        "--root-password-file",
        password,
        "--audit-log",
        password.with_name("audit"),
        size=given.nodes,
        prepare=as_root,
    )
    system.run("role", "add", "bench")
    system.run("role", "grant", "bench", "write", "bench-")
    for user in CONNECTIONS:
        system.run("user", "add", user, "--new-password-file", password)
        system.run("user", "grant", user, "bench")
    system.place_leaders()
    bench.warm(system)
    bench.results.check_length(given.seconds)

    def load_of(user: str) -> Generator:
        system.client_flags = [*system.client_flags[:-1], user]
        return kahuna_bench(
            given,
            system,
            "put",
            "--connections",
            CONNECTIONS[user],
            "--pipeline",
            max(given.in_flight // CONNECTIONS[user], 1),
        )

    rounds, ramp = [], min(RAMP_S, given.seconds)
    for _ in range(given.rounds):
        bench.settle(system, given.seconds)
        with load_of("many").start(given.seconds, given.connect_seconds + ramp) as generator:
            time.sleep(given.connect_seconds)
            few = load_of("few").drive(given.seconds, ramp)
            many = report_of(generator)
        bench.results.check_requests("the two users", [few, many])
        rounds.append(
            {
                "2 connections, /s": few["ops_per_second"],
                "200 connections, /s": many["ops_per_second"],
                "ratio": quotient(many["ops_per_second"], few["ops_per_second"]),
            }
        )
    print_rows(
        [
            ["", *rounds[0]],
            ["puts", *(f"{statistics.median(each[title] for each in rounds):,.2f}" for title in rounds[0])],
        ]
    )
    bench.results.figures["puts"] = rounds
