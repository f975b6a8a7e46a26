"""The cost of TLS and of users.

Three clusters take turns, with 64 connections each: a plain one, one with TLS for clients and between nodes, and one with
TLS and a user who has a password and a role on a prefix. --warmup covers the handshakes.
"""

import os
from argparse import ArgumentParser

from harness import Cluster

from .. import options
from ..bench import Bench
from ..loads import kahuna_bench
from ..security import with_tls
from ..servers import Kahuna


def declare(parser: ArgumentParser) -> None:
    options.add_program(parser)
    parser.add_argument("--workloads", default="put,get", help="(%(default)s)")
    parser.add_argument("--protocol", default="native", choices=("native", "http", "grpc", "redis"))
    options.add_keys(parser)
    options.add_rounds(parser, 4, warmup=3)
    options.add_servers(parser)


def measure(bench: Bench) -> None:
    given, password = bench.options, bench.directory() / "password"
    password.write_text(os.urandom(16).hex())

    def with_users(cluster: Cluster) -> None:
        with_tls(cluster)
        cluster.client_flags += ["--password-file", password, "--user", "root"]

    ports = ["redis" if given.protocol == "redis" else "http"]
    plain, tls = Kahuna(bench, "plain", protocols=ports), Kahuna(bench, "tls", protocols=ports, prepare=with_tls)
    users = Kahuna(
        bench,
        "tls+users",
        "--root-password-file",
        password,
        "--audit-log",
        password.with_name("audit"),
        protocols=ports,
        prepare=with_users,
    )
    users.run("user", "add", "bench", "--new-password-file", password)
    for change in "role add bench", "role grant bench write bench-", "user grant bench bench":
        users.run(*change.split())
    users.client_flags = ["bench" if flag == "root" else flag for flag in users.client_flags]
    for workload in given.workloads.split(","):
        bench.compare(
            workload,
            {each.name: kahuna_bench(given, each, workload, protocol=given.protocol) for each in (plain, tls, users)},
        )
