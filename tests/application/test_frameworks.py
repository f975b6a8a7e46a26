"""No check is lost between a test's process and its runs."""

import asyncio
import select
import socket
import sqlite3
import subprocess
import sys
import threading
import time
import unittest
from contextlib import closing, suppress

import redis
from failures import failure_of, results_of, run_alone
from kahuna.testing import _settings, simulate

SEEDS_A_SERVER = """
import pytest, socket
from kahuna.testing import simulate
@pytest.fixture
def stock():
    socket.create_connection(("127.0.0.1", PORT)).sendall(b"*3\\r\\n$3\\r\\nSET\\r\\n$1\\r\\nn\\r\\n$1\\r\\n1\\r\\n")
@simulate(hosts={"localhost:PORT": "localhost:6379"})
def test(sim, stock): ...
"""


def test_a_fixture_writes_no_data_to_a_real_server(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as server:
        (tmp_path / "test_it.py").write_text(SEEDS_A_SERVER.replace("PORT", str(server.getsockname()[1])))
        command = sys.executable, "-m", "pytest", "-p", "kahuna.testing.plugin"
        output = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False).stdout
        assert "test_it.py:6 would write to a real server" in output
        assert select.select([server], [], [], 0)[0]
        with server.accept()[0] as link:
            assert link.recv(1) == b""


def test_subtests_and_cleanups_fail_their_test():
    class Case(unittest.TestCase):
        @simulate(seeds=1, faults=False)
        def test_subtest(self, sim):
            run_alone(lambda db: db.get("x"))(sim)
            with self.subTest():
                self.fail()

        @simulate(seeds=1, faults=False)
        def test_cleanup(self, sim):
            run_alone(lambda db: db.get("x"))(sim)
            self.addCleanup(self.fail)

    assert len(unittest.defaultTestLoader.loadTestsFromTestCase(Case).run(unittest.TestResult()).failures) == 2


def test_results_in_an_outer_variable_are_reported(monkeypatch):
    seen, summaries = [], []
    monkeypatch.setattr(_settings.settings, "show_summary", summaries.append)
    simulate(seeds=1, faults=False)(lambda sim: run_alone(lambda db: seen.append(db.get("x")))(sim))()
    assert "the runs change seen" in summaries[0]


def test_a_default_argument_is_not_replaced_by_the_client():
    assert results_of(lambda dry_run=False: dry_run) == [False]
    assert results_of(lambda db=None: db.add("n")) == [1]


def test_a_missing_command_of_redis_fails_the_test():
    def work():
        with suppress(redis.RedisError):
            redis.Redis().geopos("shops", "ada")

    assert "work-1 sends the Redis command GEOPOS" in failure_of(run_alone(work), faults=False)


def test_an_event_loop_from_before_the_test_is_refused():
    with closing(asyncio.new_event_loop()) as loop:
        runner = threading.Thread(target=loop.run_forever, daemon=True)
        runner.start()
        asyncio.run_coroutine_threadsafe(asyncio.sleep(0), loop).result()
        text = failure_of(run_alone(lambda: loop.call_soon_threadsafe(int)), faults=False)
        loop.call_soon_threadsafe(loop.stop)
        runner.join()
    assert "whose thread began before the test" in text


@simulate(seeds=1, faults=False)
def test_sqlite_waits_for_a_writer_until_it_crashes(sim):
    def connect():
        return sqlite3.connect("file:orders?mode=memory&cache=shared", uri=True)

    def order(db, name):
        with connect() as connection:
            connection.execute("INSERT INTO orders VALUES (?)", [name])
            db.add("n")
            time.sleep(10)

    own = connect()
    own.execute("CREATE TABLE orders (name)")
    first = sim.spawn(order, "ada")
    sim.run(1)
    sim.spawn(order, "bob")
    sim.run(1)
    sim.crash(first)
    sim.run()
    assert own.execute("SELECT * FROM orders").fetchall() == [("bob",)]
