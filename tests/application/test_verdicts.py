"""An error ends only its process if a fault or another process explains it, whatever its class is called."""

import json
import sqlite3
import time
from contextlib import suppress

import pottery
import pytest
import redis
import redis_lock
from failures import failure_of, run_alone
from kahuna.testing import _settings, simulate
from redis.backoff import ExponentialWithJitterBackoff
from redis.retry import Retry

# The default of 10 retries would outlast a cut of 100 s, and hide its error.
CACHE = redis.Redis(socket_timeout=2, retry=Retry(ExponentialWithJitterBackoff(base=1, cap=10), 3))
LOCKS = {
    "redis-py": lambda: CACHE.lock("l", timeout=5, blocking_timeout=3),
    "python-redis-lock": lambda: redis_lock.Lock(redis.Redis(), "l", expire=5),
    "pottery": lambda: pottery.Redlock(key="l", masters={CACHE}, auto_release_time=5, context_manager_timeout=3),
}


@pytest.mark.parametrize("library", LOCKS)
def test_a_lost_lock_and_a_busy_one_end_their_processes(monkeypatch, library):
    summaries = []
    monkeypatch.setattr(_settings.settings, "show_summary", summaries.append)

    def work():
        with LOCKS[library]():
            time.sleep(1)

    @simulate(seeds=1, faults=False)
    def test(sim):
        holder = sim.spawn(work)
        sim.run(0.3)
        sim.pause(holder, 10)
        sim.spawn(work)
        sim.run()
        assert holder.error

    test()
    assert "Errors that ended processes: 1 " in summaries[0]


def raise_namesake(name):
    raise type(name, (Exception,), {"__module__": __name__})


def insert_twice():
    sqlite3.connect(":memory:").executescript("CREATE TABLE t (n UNIQUE); INSERT INTO t VALUES (1), (1)")


@pytest.mark.parametrize(
    ("mistake", "error"),
    [
        (lambda: raise_namesake("TimeoutError"), "TimeoutError"),
        (lambda: raise_namesake("LockNotOwnedError"), "LockNotOwnedError"),
        (lambda: CACHE.lpush("n", 1), "ResponseError"),
        (lambda: CACHE.set("n", CACHE.get("missing")), "DataError"),
        (lambda: CACHE.lock("l").release(), "LockError"),
        (lambda: json.loads(CACHE.get("n") + b","), "JSONDecodeError"),
        (insert_twice, "IntegrityError"),
    ],
)
def test_a_mistake_fails_the_test_also_after_a_fault(mistake, error):
    def test(sim):
        def work():
            CACHE.set("n", 1)
            sim.cut("work-1", 100)
            try:
                CACHE.get("n")
            except redis.RedisError:
                time.sleep(100)
                with suppress(redis.RedisError):
                    CACHE.get("n")
                mistake()

        run_alone(work)(sim)

    assert failure_of(test, seeds=1, faults=False).startswith(error)


@simulate(seeds=1, faults=False, nodes=1)
def test_an_outage_in_the_thread_of_a_library_only_ends_that_thread(sim):
    def work():
        listener = redis.Redis(retry=None).pubsub()
        listener.subscribe(news=print)
        thread = listener.run_in_thread(1)
        sim.crash("n1", 5)
        while thread.is_alive():
            with suppress(redis.RedisError):
                CACHE.get("n")
            time.sleep(1)

    process = sim.spawn(work)
    sim.spawn(lambda db: db.get("any"))
    sim.run()
    assert process.ok
