"""redis-py's Lock expires while its holder is paused. WATCH on the counter stops the late write."""

import redis
from kahuna.testing import simulate

client = redis.Redis()


def next_number():
    with client.lock("turn", timeout=5, sleep=0.5):
        number = int(client.get("number") or 0) + 1
        client.set("number", number)
        yield number


def next_number_if_unchanged():
    def increase(pipe):
        number = int(pipe.get("number") or 0) + 1
        pipe.multi()
        pipe.set("number", number)
        return number

    with client.lock("turn", timeout=5, sleep=0.5):
        yield client.transaction(increase, "number", value_from_callable=True)


def numbers_are_unique(sim, numbers):
    issued = []
    for _ in range(3):
        sim.spawn(lambda: issued.extend(numbers()))
    sim.run()
    assert len(issued) == len(set(issued))


@simulate
def test_bug(sim):
    numbers_are_unique(sim, next_number)


@simulate
def test_mended(sim):
    numbers_are_unique(sim, next_number_if_unchanged)
