"""Right code passes with libraries that keep pools and workers, or that ask about the machine."""

import json
import multiprocessing.pool
import os
import pathlib
import platform
import shutil
import socket
import subprocess
import sys
import time

import celery
import fastapi
import psycopg
import pytest
import redis
import sqlalchemy
import trio
from failures import failure_of, results_of, run_alone
from fastapi.testclient import TestClient
from kahuna.testing import _settings, simulate
from sqlalchemy import orm


@pytest.fixture(autouse=True)
def twins(monkeypatch):
    monkeypatch.setattr(_settings.settings, "twin", True)


@pytest.fixture
def web():
    app, cache = fastapi.FastAPI(), redis.Redis()

    @app.post("/visit")
    def visit():
        return [cache.incr("visits"), os.getpid()]

    with TestClient(app) as client:
        yield client


@simulate(seeds=8)
def test_plain_endpoints_of_fastapi_run_in_their_own_process(sim, web):
    def visitor(delay):
        for _ in range(2):
            time.sleep(delay)
            assert web.post("/visit").json()[1] == os.getpid()

    visitors = [sim.spawn(visitor, delay, restart=True) for delay in (0, 1, 11)]
    sim.run()
    assert all(each.ok for each in visitors)


def test_the_threads_of_trio_serve_their_own_process():
    async def work():
        await trio.sleep(os.getpid() % 5)
        return [await trio.to_thread.run_sync(lambda: os.getpid()) == os.getpid() for _ in range(2)]

    assert results_of(lambda: trio.run(work), copies=3) == [[True] * 2] * 3


def test_a_file_from_the_first_run_is_no_difference(tmp_path):
    def work():
        if not (path := tmp_path / "id").exists():
            path.write_text(os.urandom(4).hex())
        redis.Redis().set(path.read_text(), os.urandom(4))

    assert results_of(work) == [None]


@pytest.mark.filterwarnings("ignore::celery.exceptions.SecurityWarning")  # as root
@simulate(seeds=4)
def test_solo_workers_of_celery_run_tasks(sim):
    app = celery.Celery(broker="redis://localhost", backend="redis://localhost")
    app.conf.update(task_acks_late=True, broker_transport_options={"visibility_timeout": 5})

    @app.task
    def double(number):
        return 2 * number

    for name in "ab":
        sim.spawn(lambda own: app.worker_main(["worker", "--pool=solo", "-n", own]), name, daemon=True, restart=True)
    callers = [sim.spawn(lambda own: double.delay(own).get(timeout=30), number, restart=True) for number in (1, 2)]
    sim.run()
    assert [each.result for each in callers] == [2, 4]


def test_a_busy_process_holds_no_worker_of_another():
    with multiprocessing.pool.ThreadPool(1) as pool:
        pool.apply(int)

        def work():
            began = time.monotonic()
            pool.apply(time.sleep, [10])
            return pool.apply(lambda: os.getpid()) == os.getpid(), round(time.monotonic() - began)

        time.sleep(0.2)  # its threads wait for their queues again
        assert results_of(work, copies=3) == [(True, 10)] * 3


@pytest.mark.parametrize("kind", [redis.ConnectionPool, redis.BlockingConnectionPool])
def test_each_process_has_all_connections_of_a_pool(kind):
    cache = redis.Redis(connection_pool=kind(max_connections=1, socket_timeout=None))
    assert results_of(lambda: cache.blpop("jobs", 30), copies=3) == [None] * 3


class Base(orm.DeclarativeBase):
    pass


class Item(Base):
    __tablename__ = "items"
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    stock: orm.Mapped[int]


@pytest.fixture(params=["file", "memory", "static"])
def engine(request, tmp_path):
    url, options = {
        "file": (f"sqlite:///{tmp_path}/shop.db", {"pool_size": 1, "max_overflow": 0, "pool_timeout": 0}),
        "memory": ("sqlite://", {}),
        "static": ("sqlite:///:memory:", {"poolclass": sqlalchemy.StaticPool}),
    }[request.param]
    engine = sqlalchemy.create_engine(url, **options)
    Base.metadata.create_all(engine)
    with orm.Session(engine) as session, session.begin():
        session.add(Item(id=1, stock=3))
        session.get(Item, 1, with_for_update=True)
    yield engine
    engine.dispose()


def test_sqlalchemy_loses_an_update_unless_it_locks_the_row(engine):
    def buy(locks):
        with orm.Session(engine) as session, session.begin():
            session.get(Item, 1, with_for_update=locks).stock -= 1

    def test(sim, locks=False):
        buyers = [sim.spawn(buy, locks) for _ in range(3)]
        sim.run()
        with orm.Session(engine) as session:
            assert session.get(Item, 1).stock == 3 - sum(each.ok for each in buyers)
        return [each.ok for each in buyers]

    assert "UPDATE items SET stock=2 WHERE id = 1 -> 1 row  (test_libraries.py:" in failure_of(
        test, seeds=20, faults=False
    )
    results = []
    simulate(seeds=4, faults=False, results=results)(lambda sim: test(sim, True))()
    assert results == [[True] * 3] * 4
    simulate(seeds=10)(lambda sim: test(sim, True))()


@pytest.mark.parametrize(
    "connect",
    [
        lambda: psycopg.connect("host=localhost"),
        lambda: psycopg.connect("host=db.invalid port=7000"),
        lambda: psycopg.connect("host=/nowhere"),
        lambda: socket.create_connection(("localhost", 3306)),
    ],
)
def test_another_database_is_refused_with_the_way_to_sqlite(connect):
    text = failure_of(run_alone(connect), faults=False)
    assert "django.db.backends.sqlite3" in text and "sqlite:///test.db" in text and f"at {__file__}:" in text


def test_questions_about_the_machine_get_fixed_answers():
    def ask():
        memory = pathlib.Path("/proc/meminfo").read_text().split()[1]
        return (
            platform.platform(),
            platform.architecture()[0],
            os.cpu_count(),
            os.getloadavg(),
            shutil.disk_usage(".").free,
            memory,
        )

    name = f"Linux-6.1.0-{platform.machine()}-with-glibc2.36"
    assert results_of(ask) == [(name, "64bit", 4, (0, 0, 0), 50 << 30, str(8 << 20))]


COVERED = """
from kahuna.testing import simulate
def visit(db):
    if db.add("n") > 1:
        db.put("second", "yes")
    if not db:
        db.put("never", "yes")
@simulate(seeds=2, faults=False)
def test(sim):
    sim.spawn(visit)
    sim.spawn(visit)
    sim.run()
"""


@pytest.mark.parametrize("options", [[], ["--branch"]])
def test_coverage_counts_the_lines_of_the_runs(tmp_path, options):
    (tmp_path / "test_it.py").write_text(COVERED)
    for words in ["run", *options, "--include=test_it.py", "-m", "pytest"], ["json"]:
        subprocess.run([sys.executable, "-m", "coverage", *words], cwd=tmp_path, check=True)
    assert json.loads((tmp_path / "coverage.json").read_text())["files"]["test_it.py"]["missing_lines"] == [7]
