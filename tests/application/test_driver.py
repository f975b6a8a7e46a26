"""The Python driver, as a user meets it. run.py runs this file with the installed wheel."""

import asyncio
import ctypes
import datetime
import os
import queue
import random
import socket
import subprocess
import sys
import threading
import time
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from time import monotonic
from typing import Any
from unittest import mock

import kahuna.aio
import pytest
from failures import failure_of, run_alone
from kahuna.testing import Simulation, SimulationError, simulate
from kahuna.testing._decorator import settings

import kahuna


@pytest.fixture(autouse=True)
def twins(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(settings, "twin", True)


@simulate(seeds=5)
def test_clocks_and_random_numbers_repeat(sim: Simulation) -> None:
    def work(db: kahuna.Client) -> None:
        began = monotonic()
        time.sleep(100)
        assert monotonic() - began >= 99.99
        values = [time.time(), datetime.datetime.now(datetime.UTC), os.urandom(4)]
        values += [random.random(), random.Random().random(), uuid.uuid1(), uuid.uuid4()]
        db.put("values", repr(values))

    run_alone(work)(sim)


@simulate(seeds=10)
def test_threads_pools_and_queues_are_simulated(sim: Simulation) -> None:
    def work(db: kahuna.Client) -> list[int]:
        sums: queue.Queue[int] = queue.Queue()
        with ThreadPoolExecutor(3) as pool:
            list(pool.map(lambda _: sums.put(db.add("sum")), range(6)))
        timer = threading.Timer(5, sums.put, [7])
        timer.start()
        return sorted(sums.get(timeout=200) for _ in range(7))

    process = sim.spawn(work)
    sim.run()
    assert not process.ok or process.result == [1, 2, 3, 4, 5, 6, 7]


@simulate(seeds=10)
async def test_asyncio_with_a_client_of_its_own(sim: Simulation) -> None:
    async def work(_: object) -> None:
        async with kahuna.aio.Client() as db, db.lock("turn"):
            await asyncio.gather(*(db.add("sum") for _ in range(3)))
            await asyncio.to_thread(time.sleep, 1)

    processes = [sim.spawn(work), sim.spawn(lambda db: asyncio.run(work(db)))]
    await sim.run()
    total = await sim.async_client().add("sum", 0)
    assert 3 * sum(each.ok for each in processes) <= total <= 6


@simulate(seeds=2, faults=False)
async def test_the_ports_of_http_and_etcd_answer(sim: Simulation) -> None:
    async def fetch(_: object, port: int, path: str) -> bytes:
        reader, writer = await asyncio.open_connection(sim.nodes[1], port)
        writer.write(f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
        return await reader.readline()

    sim.client().put("greeting", "hello")
    fetches = [sim.spawn(fetch, 8081, "/v1/keys/greeting"), sim.spawn(fetch, 2379, "/version")]
    sim.run()
    assert [each.result for each in fetches] == [b"HTTP/1.1 200 OK\r\n"] * 2


@simulate(seeds=3, faults=False)
def test_healing_closes_connections_to_a_node_that_has_gone(sim: Simulation) -> None:
    async def listen(db: kahuna.aio.Client) -> None:
        await db.put("ready", "yes")
        reader, _writer = await asyncio.open_connection("n1", 6379)
        sim.cut("n1", 60)  # its reset is lost
        sim.crash("n1")
        await reader.read()

    listener = sim.spawn(listen)
    sim.run()
    assert isinstance(listener.error, ConnectionError)


@pytest.mark.parametrize("restart", [False, True])
@simulate(seeds=2, faults=False)
def test_a_crashed_process_runs_no_cleanup(sim: Simulation, restart: bool) -> None:
    cleanups = []

    def work(db: kahuna.Client) -> None:
        try:
            db.add("starts")
            time.sleep(5)
        finally:
            cleanups.append(db.add("cleanups"))

    process = sim.spawn(work, restart=restart)
    sim.run(1)
    sim.crash(process)
    sim.run()
    assert (process.crashes, process.ok, cleanups) == (1, restart, [1] * restart)
    assert sim.client().add("starts", 0) == 1 + restart


@simulate(seeds=2, faults=False, nodes=5)
def test_faults_on_request(sim: Simulation) -> None:
    shared = sim.client()
    shared.put("before", "1")

    def work(db: kahuna.Client) -> None:
        with pytest.raises(kahuna.LockLost), db.lock("turn", ttl=2):
            sim.pause("worker", 5)
        sim.cut("worker", 30)
        with pytest.raises(kahuna.Unavailable):
            db.get("before")

    def outage(_: object) -> None:
        for node in sim.nodes:
            sim.crash(node, 3)
        began = sim.now
        assert shared.get("before")
        assert sim.now - began >= 3

    worker = sim.spawn(work, name="worker")
    sim.run()
    other = sim.spawn(outage)
    sim.run()
    assert worker.ok and other.ok


def test_an_invariant_sees_a_state_between_two_writes() -> None:
    def test(sim: Simulation) -> None:
        sim.client().put_many({"a/x": "1", "a/y": "0"})
        sim.invariant(lambda txn: sum(int(entry.text) for entry in txn.scan("a")) == 1)
        sim.spawn(lambda db: (db.add("a/x", -1), db.add("a/y", 1)), crash=False)
        sim.run()

    text = failure_of(test, seeds=50, faults="app-stall")
    assert "has returned False" in text and "txn.scan('a') -> [a/x='0', a/y='0']" in text


def test_an_invariant_fails_when_its_key_is_gone() -> None:
    def test(sim: Simulation) -> None:
        sim.client().put("x", "1")
        sim.invariant(lambda txn: (entry := txn.get("x")) and entry.text == "1")
        run_alone(lambda db: db.delete("x"))(sim)

    assert "has returned None" in failure_of(test, faults=False)


@simulate(seeds=2, faults=False)
@mock.patch("os.getlogin")
def test_a_process_restarts_after_an_outage(getlogin: mock.Mock, sim: Simulation) -> None:
    getlogin.side_effect = [ConnectionError(), "ada"]
    process = sim.spawn(lambda db: db.put("user", os.getlogin()), restart=True)
    sim.run()
    assert process.ok and not process.error and not process.crashes


def test_a_real_socket_is_reported_even_if_its_error_is_caught() -> None:
    def connect(_: object) -> None:
        with suppress(Exception), socket.socket() as own:
            own.connect(address)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        address = listener.getsockname()
        assert "opens a real socket" in failure_of(run_alone(connect))
        endpoint = "{}:{}".format(*listener.getsockname())
        text = failure_of(run_alone(lambda _: kahuna.Client(endpoint).get("x")))
        assert f"real socket to {endpoint}" in text


def test_a_difference_between_two_runs_names_the_call(tmp_path: Path) -> None:
    def count_runs(db: kahuna.Client) -> None:
        runs = str(len(os.listdir(tmp_path)))
        (tmp_path / runs).touch()
        db.put("run", runs)

    text = failure_of(run_alone(count_runs))
    assert "not deterministic" in text
    assert "put('run', '0')" in text and "put('run', '1')" in text


@pytest.mark.parametrize(
    ("test", "words"),
    [
        (lambda sim: None, "No call of a spawned process has succeeded"),
        (lambda sim: sim.spawn(print), "never calls sim.run()"),
        (lambda sim: sim.spawn(print, name="n1") and sim.run(), "the name 'n1' is taken"),
        (lambda sim: sim.pause("n9", 1), "'n9' is none of n1, n2, n3"),
        (run_alone(lambda db: next(db.watch("never"))), "did not end within 600 s"),
        (run_alone(lambda db: {}["key"]), "KeyError"),
    ],
)
def test_mistakes_are_named(test: Callable[[Simulation], Any], words: str) -> None:
    assert words in failure_of(test, faults=False)


def test_an_unknown_fault_lists_the_known_ones() -> None:
    assert "there is no fault 'flood'; choose among app-pause" in failure_of(run_alone(print), faults=["flood"])


def test_a_process_that_blocks_the_others_is_shown(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("kahuna.testing._driver.STALL_S", 4)
    text = failure_of(run_alone(lambda _: ctypes.CDLL(None).sleep(600)), faults=False)
    assert "has not waited for the simulation" in text and "sleep(600)" in text


def test_python_is_itself_again_after_a_test() -> None:
    def state() -> list[object]:
        return [time.time, threading.Lock, monotonic, datetime, random.getstate(), subprocess.Popen]

    before = state()
    simulate(seeds=1, faults=False)(run_alone(lambda db: db.add("x")))()
    assert state() == before
    subprocess.run([sys.executable, "-c", ""], check=True)
    with pytest.raises(SimulationError, match="parameter sim"):
        simulate(lambda: None)


@simulate(seeds=3, faults=False)
def test_a_write_leaves_a_silent_node_by_the_election(sim: Simulation) -> None:
    def await_leader(probe: kahuna.Client) -> float:
        while True:
            with suppress(kahuna.Unavailable, kahuna.UnknownOutcome):
                probe.add("count", 0)
                return sim.now

    def work(db: kahuna.Client) -> None:
        db.put("count", "0")
        for count, node in enumerate(sim.nodes, 1):
            db.get("count")  # the client learns the leader
            probe = kahuna.Client(f"{sim.nodes[count % 3]}:2073", timeout=0.05)
            sim.pause(node, 5)
            began = sim.now
            with ThreadPoolExecutor() as pool:
                elected = pool.submit(await_leader, probe)
                assert db.add("count") == count
                assert sim.now < max(elected.result(), began + 0.5) + 0.3
            sim.sleep(8)

    process = sim.spawn(work)
    sim.run()
    assert process.ok


def test_a_program_from_before_0_5_0_is_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("KAHUNA_PROGRAM", os.environ["OLD_SIMULATOR"])
    with pytest.raises(SimulationError, match=r"before 0\.5\.0; upgrade it"):
        simulate(seeds=1)(lambda sim: None)()
