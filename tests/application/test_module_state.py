"""Objects at module level: each run gets them fresh, and its processes can share them."""

import asyncio
import os
import queue
import sys
import threading
import time
import traceback
from concurrent.futures import ThreadPoolExecutor

import kahuna.aio
import pytest
import redis
import redis.asyncio
from failures import failure_of, results_of, run_alone
from hypothesis import given, settings, strategies
from kahuna.testing import _decorator, simulate


def test_every_run_starts_from_the_same_state():
    cache = []
    assert results_of(lambda: cache.append(1) or len(cache), seeds=3) == [1, 1, 1]
    assert not cache


@pytest.mark.parametrize("protocol", [2, 3])
def test_processes_share_a_pool_with_its_database(protocol):
    client = redis.Redis(db=2, protocol=protocol, password="secret")

    def work():
        return [time.sleep(0.003) or client.incr("n") for _ in range(4)]

    assert sorted(n for some in results_of(work, copies=3) for n in some) == list(range(1, 13))


def test_event_loops_share_clients():
    client, own = redis.asyncio.Redis(db=2), kahuna.aio.Client()

    async def work():
        return [(await client.incr("n"), await own.add("n")) for _ in range(4)]

    pairs = [pair for some in results_of(work, copies=3) for pair in some]
    assert [sorted(column) for column in zip(*pairs)] == [list(range(1, 13))] * 2


SHARED = redis.asyncio.Redis(socket_timeout=2), redis.Redis(socket_timeout=2), kahuna.Client()


@simulate(seeds=15)
def test_shared_clients_survive_faults(sim):
    async def work(name):
        for _ in range(3):
            assert await SHARED[0].echo(name) == SHARED[1].echo(name) == name
            SHARED[2].add("n")

    processes = [sim.spawn(work, name, restart=True) for name in (b"a", b"b", b"c")]
    sim.run()
    assert all(each.ok for each in processes)


@pytest.mark.parametrize("lock", [threading.Lock(), threading.RLock(), threading.Condition(), threading.Semaphore()])
@simulate(seeds=1, faults=False)
def test_a_crash_releases_a_lock(sim, lock):
    def work(db):
        with lock:
            db.add("n")
            time.sleep(10)

    holder = sim.spawn(work)
    sim.run(1)
    waiter = sim.spawn(work)
    sim.run(1)
    assert sim.client().add("n", 0) == 1
    sim.crash(holder)
    sim.run()
    assert waiter.ok


@pytest.mark.parametrize("kind", [threading.Lock, threading.Condition, threading.Semaphore])
def test_a_lock_between_processes_is_reported(monkeypatch, kind):
    lock, summaries = kind(), []
    monkeypatch.setattr(_decorator.settings, "show_summary", summaries.append)

    def work():
        with lock:
            time.sleep(5)

    results_of(work, copies=2)
    assert f"threading lock at {__file__}:" in summaries[0]


def test_a_process_that_never_returns_is_reported(monkeypatch):
    summaries = []
    monkeypatch.setattr(_decorator.settings, "show_summary", summaries.append)

    def work():
        with redis.Redis().lock("turn", timeout=1):
            time.sleep(5)

    simulate(seeds=2, faults=False)(run_alone(work))()
    assert "work-1 has returned in no seed: LockNotOwnedError" in summaries[0]


def test_a_pool_that_has_threads_already_serves_each_process():
    with ThreadPoolExecutor(1) as pool:
        pool.submit(int).result()
        assert results_of(lambda: pool.submit(os.getpid).result() == os.getpid(), copies=3) == [True] * 3


def test_a_worker_from_before_the_test_takes_its_queue():
    jobs, done = queue.Queue(), queue.SimpleQueue()
    worker = threading.Thread(target=lambda: [done.put(job * 2) for job in iter(jobs.get, None)], daemon=True)
    worker.start()
    while not jobs.not_empty._waiters:
        time.sleep(0.01)
    assert results_of(lambda: jobs.put(21) or done.get(timeout=5)) == [42]
    jobs.put(None)
    worker.join()


@pytest.fixture
def package(tmp_path, monkeypatch):
    (tmp_path / "visits").mkdir()
    (tmp_path / "visits/state.py").write_text("import redis\nseen = []\nredis.Redis().incr('imports')\n")
    (tmp_path / "visits/__init__.py").write_text(
        "from . import state\ndef visit():\n    state.seen.append(1)\n    return len(state.seen)\n"
    )
    monkeypatch.syspath_prepend(tmp_path)


@simulate(seeds=2, faults=False)
def test_load_gives_each_process_its_own_globals(sim, package):
    processes = [sim.spawn(lambda: [sim.load("visits").visit() for _ in range(2)]) for _ in range(2)]
    sim.run()
    assert [each.result for each in processes] == [[1, 2], [1, 2]]


@pytest.mark.parametrize("line", ["lazy from . import state", "lazy import visits.state as state"])
def test_a_lazy_import_finds_the_copy_of_its_process(package, tmp_path, line):
    (tmp_path / "visits/late.py").write_text(
        f"{line}\ndef visit():\n    state.seen.append(1)\n    return len(state.seen)\n"
    )

    @simulate(seeds=1, faults=False)
    def test(sim):
        processes = [sim.spawn(lambda: [sim.load("visits.late").visit() for _ in range(2)]) for _ in range(2)]
        sim.run()
        assert [each.result for each in processes] == [[1, 2], [1, 2]]

    test()


@simulate(seeds=10, faults="app-crash")
def test_no_crash_interrupts_an_import(sim, package):
    for _ in range(3):
        sim.spawn(lambda db: db.add("n", __import__("visits").visit()))
    sim.run()
    assert redis.Redis().get("imports") in (b"1", None)


async def exit_in_task():
    await asyncio.create_task(asyncio.to_thread(os._exit, 3))


@pytest.mark.parametrize("leave", [lambda: sys.exit(1), lambda: sys.exit("no settings"), exit_in_task])
def test_an_exit_with_a_failure_fails_the_test(leave):
    assert "exits with" in failure_of(run_alone(leave), faults=False)


def test_an_exit_with_success_does_not():
    assert results_of(lambda: sys.exit(0)) == [None]


class Oversold(Exception):
    def __init__(self, item, count):
        super().__init__(f"{count} of {item}")
        self.item, self.lock = item, threading.Lock()


def test_a_failure_keeps_its_class_traceback_and_output(capsys):
    def sell():
        print("selling")
        raise Oversold("tea", 2) from KeyError("stock")

    with pytest.raises(Oversold, match="2 of tea") as caught:
        simulate(faults=False)(run_alone(sell))()
    assert caught.value.item == "tea" and isinstance(caught.value.__cause__, KeyError)
    assert "raise Oversold" in traceback.format_tb(caught.tb)[-1]
    assert capsys.readouterr().out == "selling\n"


def test_hypothesis_shrinks_the_arguments():
    @settings(deadline=None, database=None, derandomize=True)
    @given(strategies.integers(0, 3))
    @simulate(seeds=1, faults=False)
    def test(sim, count):
        process = sim.spawn(lambda db: db.add("n", count))
        sim.run()
        assert process.result < 2

    with pytest.raises(AssertionError, match="assert 2 < 2"):
        test()
