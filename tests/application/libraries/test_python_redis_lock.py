"""A paused process renews no lock, so its write can come after that of the next holder."""

import time

import redis
import redis_lock
from kahuna.testing import simulate

client = redis.Redis()
SET_IF_HELD = "return redis.call('get', KEYS[1]) == ARGV[1] and redis.call('set', KEYS[2], ARGV[2])"


def numbers_are_unique(sim, write):
    issued = []

    def issue():
        with redis_lock.Lock(client, "turn", expire=2, auto_renewal=True) as lock:
            number = int(client.get("number") or 0) + 1
            time.sleep(5)
            if write(lock, number):
                issued.append(number)

    for _ in range(3):
        sim.spawn(issue)
    sim.run()
    assert len(issued) == len(set(issued))


@simulate
def test_bug(sim):
    numbers_are_unique(sim, lambda _, number: client.set("number", number))


@simulate
def test_mended(sim):
    numbers_are_unique(sim, lambda lock, number: client.eval(SET_IF_HELD, 2, "lock:turn", "number", lock.id, number))
