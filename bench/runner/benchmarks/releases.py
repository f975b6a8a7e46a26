"""Two binaries beside each other, under any workloads of `kahuna bench`.

Each has one cluster of three nodes, and one client loads both. One binary against itself shows the noise of the machine.
"""

import re
from argparse import ArgumentParser

from harness import run

from .. import options, servers
from ..bench import Bench
from ..loads import kahuna_bench, title_of


def declare(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("old", type=options.program, metavar="OLD")
    add("new", type=options.program, metavar="NEW")
    add("--workloads", nargs="+", default=["put", "get"], help="see kahuna bench --help (put get)")
    add("--connections", nargs="+", type=options.count, default=[64, 1], help="(64 1)")
    add("--pipeline", type=options.count, default=1, help="requests in flight on each connection (1)")
    add("--only", default="", metavar="TEXT", help='runs the loads whose titles contain this, such as "put, 64"')
    add("--quota", action="store_true", help="the keys of NEW's cluster lie below a quota")
    add("--client", type=options.program, help="the binary that sends the load (NEW)")
    options.add_keys(parser)
    options.add_rounds(parser, 20)
    options.add_servers(parser)


def measure(bench: Bench) -> None:
    given = bench.options
    cases = {
        title_of(workload, count): (workload, count) for workload in given.workloads for count in given.connections
    }
    if not any(given.only in title for title in cases):
        raise options.Failure(f"--only matches none of: {'; '.join(cases)}")
    servers.choose_client(bench, given.client or given.new, given.old)
    refusal = run(given.program, "bench", "--workload", "?", check=False).stderr  # lists the workloads
    for known in re.findall(r"one of (.*), not", refusal):
        if unknown := set(given.workloads).difference(known.split(", ")):
            raise options.Failure(f"--workloads: {min(unknown)} is none of {known}")
    old, new = servers.Kahuna(bench, "old", program=given.old), servers.Kahuna(bench, "new", program=given.new)
    for system in old, new:
        system.place_leaders()
    if given.quota:
        new.run("quota", "set", "1000GiB", "--prefix", "bench-")
    for title, (workload, count) in cases.items():
        if given.only in title:
            flags = "--connections", count, "--pipeline", given.pipeline
            bench.compare(title, {system.name: kahuna_bench(given, system, workload, *flags) for system in (old, new)})
