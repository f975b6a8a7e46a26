"""The disk of three simulated nodes on RocksDB, while names churn for a week.

Each hour has some seconds of the load of `bench/run soak`, and every sixth a crash. The nodes keep history and deleted keys
as long as in production. This load would need more than a week to fill the two stored buffers, of watch events and of results for retries,
so both have a 128th of their size. The run fails if the last two days need a fifth more store than days 2 and 3.
"""

import contextlib
import io
import os
import statistics
from argparse import ArgumentParser

from .. import options
from ..bench import Bench
from ..churn import STEPS_PER_S, Session
from ..results import note, print_rows

PORTS = {"redis": 6379, "http": 8081, "etcd": 2379}
BUFFERS = "event-bytes=524288,operation-records-max=512"
HOUR_S, GROWTH_MAX = 3600, 1.2
Hour = tuple[float, float]  # MiB of the largest store, and of the fullest disk


def declare(parser: ArgumentParser) -> None:
    options.add_program(parser)
    parser.add_argument("--days", type=options.count, default=7, help="(%(default)s)")
    parser.add_argument("--load-seconds", type=options.count, default=2, help="in each hour (%(default)s)")
    parser.add_argument("--seed", type=options.count, default=1, help="(%(default)s)")


def disk_use(nodes: list[str]) -> Hour:
    every = []
    for node in nodes:
        with Session(node, PORTS) as session:
            every.append(session.metrics())
    return (
        max(each["kahuna_store_bytes"] for each in every) / 2**20,
        max(each["kahuna_disk_size_bytes"] - each["kahuna_disk_free_bytes"] for each in every) / 2**20,
    )


def simulate_hours(count: int, load_seconds: int) -> list[Hour]:
    from kahuna.testing import Simulation, simulate  # the harness has put it on the path

    results: list[list[Hour]] = []

    @simulate(faults=False, spec=f"engine=rocks,hours={count + 1},{BUFFERS}", results=results)
    def week(sim: Simulation) -> list[Hour]:
        hours = []
        for hour in range(count):
            with Session(sim.nodes[hour % 3], PORTS) as session:
                for step in [step for step, rate in STEPS_PER_S.items() for _ in range(rate)] * load_seconds:
                    step(session)
            if hour % 6 == 5:
                sim.crash(sim.nodes[hour // 6 % 3])
            sim.sleep((hour + 1) * HOUR_S - sim.now)
            hours.append(disk_use(sim.nodes))
            note("hour {}: store {:.1f} MiB, disk {:.1f} MiB".format(hour + 1, *hours[-1]))
        return hours

    week()
    return results[0]


def measure(bench: Bench) -> None:
    given = bench.options
    os.environ.update(KAHUNA_PROGRAM=str(given.program), KAHUNA_REPLAY=str(given.seed))  # a replay has no time limit
    with (
        contextlib.chdir(bench.directory()),
        contextlib.redirect_stdout(io.StringIO()),
    ):  # of the run's report and timeline
        hours = bench.results.figures["hours"] = simulate_hours(24 * given.days, given.load_seconds)
    store, disk = (
        [statistics.mean(column[24 * day : 24 * (day + 1)]) for day in range(given.days)] for column in zip(*hours)
    )
    print_rows(
        [
            ["mean of day", *(str(day + 1) for day in range(given.days))],
            ["store, MiB", *(f"{each:.1f}" for each in store)],
            ["disk, MiB", *(f"{each:.1f}" for each in disk)],
        ]
    )
    if given.days >= 5 and sum(store[-2:]) > GROWTH_MAX * sum(store[1:3]):
        raise options.Failure("the store does not level off")
