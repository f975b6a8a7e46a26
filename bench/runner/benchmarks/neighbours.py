"""Two binaries under greedy loads: the latency of a modest client beside each load, and the load's own rate.

The modest client takes and releases locks on one connection. With --modest-protocol it sends puts instead.
"""

import statistics
from argparse import ArgumentParser
from functools import partial

from .. import options, servers
from ..bench import Bench
from ..greedy import LOADS, greedy_load
from ..loads import Generator, etcd_load, kahuna_bench, report_of
from ..results import note, print_rows
from ..rounds import alternate, quotient
from ..servers import Kahuna

RAMP_S = 1.5  # the load builds its backlog
PROTOCOLS = "native", "redis", "http", "v1", "etcd"


def declare(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("old", type=options.program, metavar="OLD")
    add("new", type=options.program, metavar="NEW")
    add("--loads", type=options.some_of(LOADS), default=",".join(LOADS), help="(%(default)s)")
    add("--greedy-protocol", choices=PROTOCOLS, default="native", help="of the loads puts and large (%(default)s)")
    add("--modest-protocol", choices=PROTOCOLS, default="native", help="(%(default)s)")
    options.add_keys(parser)
    options.add_etcd(parser)
    options.add_rounds(parser, 3)
    options.add_servers(parser)


def modest_load(bench: Bench, system: Kahuna) -> Generator:
    given = bench.options
    if given.modest_protocol == "etcd":
        return etcd_load(given, system, "put", "--connections", 1)
    return kahuna_bench(
        given,
        system,
        "lock" if given.modest_protocol == "native" else "put",
        "--connections",
        1,
        protocol=given.modest_protocol,
        prefix="modest-",
    )


def turn(bench: Bench, system: Kahuna, name: str) -> dict[str, float]:
    """Runs each client alone, and then both together."""
    given, modest = bench.options, modest_load(bench, system)
    greedy = greedy_load(given, system, name, given.greedy_protocol)
    ramp = min(RAMP_S, given.seconds)
    bench.settle(system, given.seconds)
    calm = modest.drive(given.seconds, 0)
    solo = greedy.drive(given.seconds, ramp)
    with greedy.start(given.seconds, ramp) as generator:
        beside = modest.drive(given.seconds, ramp)
        shared = report_of(generator)
    figures = {
        "modest alone, us": calm["latency_us"]["mean"],
        "beside, us": beside["latency_us"]["mean"],
        "times": quotient(beside["latency_us"]["mean"], calm["latency_us"]["mean"]),
        "greedy alone, /s": solo["ops_per_second"],
        "beside, /s": shared["ops_per_second"],
        "greedy's failures": sum(each["failed"] + each["unknown"] for each in (solo, shared)),
    }
    bench.results.check_requests(f"the modest client of {system.name}", [calm, beside])
    note(f"{name}, {system.name}: " + "; ".join(f"{title} {value:,.1f}" for title, value in figures.items()))
    return figures


def measure(bench: Bench) -> None:
    given = bench.options
    servers.choose_client(bench, given.new, given.old)
    protocols = sorted(
        {"http" if each == "v1" else each for each in {given.greedy_protocol, given.modest_protocol} - {"native"}}
    )
    systems = [Kahuna(bench, name, program=getattr(given, name), protocols=protocols) for name in ("old", "new")]
    for system in systems:
        system.place_leaders()
        bench.fill(greedy_load(given, system, "lists", "native"))
    bench.warm(*systems)
    bench.results.check_length(given.seconds)
    for name in given.loads:
        series = alternate(given.rounds, [partial(turn, bench, system, name) for system in systems])
        titles = list(series[0][0])
        print_rows(
            [
                [name, *titles],
                *(
                    [system.name, *(f"{statistics.median(each[title] for each in rounds):,.1f}" for title in titles)]
                    for system, rounds in zip(systems, series)
                ),
            ]
        )
        bench.results.figures[name] = {system.name: rounds for system, rounds in zip(systems, series)}
