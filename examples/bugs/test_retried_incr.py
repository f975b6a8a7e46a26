"""redis-py sends a command again when its connection breaks, so one INCR can count twice.

Kahuna's client also sends `add` again, but with a request id that the cluster applies once.
"""

from collections.abc import Callable

from kahuna.testing import Simulation, simulate
from redis import Redis

from kahuna import Client

redis, db = Redis(), Client()


def each_call_counts_once(sim: Simulation, increase: Callable[[str], object]) -> None:
    def visit() -> None:
        for count in range(1, 6):
            assert increase("visits") == count, "one call has counted twice"

    sim.spawn(visit)
    sim.run()


@simulate
def test_bug(sim: Simulation) -> None:
    each_call_counts_once(sim, redis.incr)


@simulate
def test_mended(sim: Simulation) -> None:
    each_call_counts_once(sim, db.add)
