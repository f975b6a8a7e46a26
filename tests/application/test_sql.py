"""SQL statements are steps, on a database of the run and a connection of each process."""

import datetime
import os
import re
import sqlite3
import time
from contextlib import closing

import pytest
from failures import failure_of, results_of, run_alone
from kahuna.testing import SimulationError, _settings, simulate


@pytest.fixture(autouse=True)
def twins(monkeypatch):
    monkeypatch.setattr(_settings.settings, "twin", True)


@pytest.fixture(params=["file", "shared cache", "one connection"])
def connect(request, tmp_path):
    """The database and one connection to it are from before the test."""
    name = {"file": tmp_path / "shop.db", "shared cache": "file:shop?mode=memory&cache=shared"}.get(request.param)
    with closing(sqlite3.connect(name or ":memory:", uri=True)) as first:
        first.executescript("CREATE TABLE items (stock); INSERT INTO items VALUES (3)")
        yield lambda: sqlite3.connect(name, uri=True) if name else first
        assert stock(first) == 3


def stock(sql, lock=""):
    return sql.execute(f"SELECT stock FROM items {lock}").fetchone()[0]


def three_buyers(connect, begin="", lock=""):
    def buy():
        with connect() as sql:
            sql.execute(begin)
            sql.execute("UPDATE items SET stock = ?", [stock(sql, lock) - 1])

    def test(sim):
        buyers = [sim.spawn(buy) for _ in range(3)]
        sim.run()
        assert stock(connect()) == 3 - sum(each.ok for each in buyers), "lost update"
        return sum(each.ok for each in buyers)

    return test


def test_a_lost_update_shows_its_statements_and_their_lines(connect):
    text = failure_of(three_buyers(connect), seeds=20, faults=False)
    line = stock.__code__.co_firstlineno + 1
    assert "lost update" in text and re.search(r"UPDATE items SET stock = 2 -> 1 row  \(test_sql.py:\d+\)", text)
    assert f"SELECT stock FROM items -> (3)  (test_sql.py:{line})" in text


def test_a_transaction_is_serializable_unless_the_test_says_otherwise(connect):
    simulate(seeds=8)(three_buyers(connect, "BEGIN"))()
    assert "lost update" in failure_of(three_buyers(connect, "BEGIN"), seeds=20, faults=False, sql="read committed")
    with pytest.raises(SimulationError, match="'read committed'"):
        simulate(sql="snapshot")


@pytest.mark.parametrize(
    ("begin", "lock"), [("BEGIN IMMEDIATE", ""), ("", "FOR UPDATE"), ("BEGIN", "FOR UPDATE OF items")]
)
def test_writers_that_lock_first_all_succeed(connect, begin, lock):
    results = []
    simulate(seeds=3, faults=False, sql="read committed", results=results)(three_buyers(connect, begin, lock))()
    assert results == [3] * 3


def test_a_crash_between_two_statements_is_found(connect):
    def move():
        sql = connect()
        for change in -1, 1:
            with sql:
                sql.execute("UPDATE items SET stock = stock + ?", [change])

    def test(sim):
        run_alone(move)(sim)
        assert stock(connect()) == 3

    assert re.search("move-1 crashes before its (UPDATE|COMMIT)", failure_of(test, seeds=40, faults="app-crash"))


@simulate(seeds=1, faults=False)
def test_an_open_transaction_hides_its_rows_and_delays_only_writers(sim, connect):
    def hold():
        sql = connect()
        sql.execute("UPDATE items SET stock = 0")
        time.sleep(60)

    def write():
        time.sleep(1)
        connect().commit()
        assert stock(connect()) == 3
        with pytest.raises(sqlite3.OperationalError, match="locked"):
            stock(connect(), "FOR UPDATE NOWAIT")
        assert sim.now < 2
        connect().execute("UPDATE items SET stock = 1")

    sim.spawn(hold)
    writer = sim.spawn(write)
    sim.run()
    assert str(writer.error) == "database is locked" and stock(connect()) == 3


@simulate(seeds=1, faults=False)
def test_a_dropped_connection_releases_its_lock(sim):
    def work():
        sqlite3.connect("new.db").execute("INSERT INTO lines VALUES (1)")
        with sqlite3.connect("new.db", timeout=0) as sql:
            return sql.executemany("INSERT INTO lines VALUES (?)", ([n] for n in range(3000))).rowcount

    assert not os.path.exists("new.db")
    sqlite3.connect("new.db").execute("CREATE TABLE lines (n)")
    process = sim.spawn(work)
    sim.run()
    assert os.path.exists("new.db") and process.result == 3000
    assert [n for (n,) in sqlite3.connect("new.db").execute("SELECT n FROM lines")] == list(range(3000))


class Longest:
    value = ""

    def step(self, value):
        self.value = max(self.value, value, key=len)

    def finalize(self):
        return self.value


def use_everything(sql, cursor):
    sql.executescript("""CREATE TABLE IF NOT EXISTS kinds (id INTEGER PRIMARY KEY);
        CREATE TABLE IF NOT EXISTS words (word COLLATE backwards, size pair, kind REFERENCES kinds);
        CREATE TRIGGER IF NOT EXISTS no BEFORE UPDATE ON words BEGIN SELECT raise(ABORT, 'no; never'); END; -- end""")
    cursor.executemany(
        "INSERT INTO words VALUES (:word, '1,2', NULL)", [{"word": each} for each in ("az", "bbb", "ca")]
    )
    seen = [cursor.rowcount, sql.in_transaction, cursor.connection is sql]
    rows = cursor.execute("SELECT twice(word) AS w, size FROM words ORDER BY word")
    seen += [
        dict(rows.fetchone()),
        [tuple(each) for each in rows.fetchmany(5)],
        rows.fetchall(),
        rows.description[0][0],
    ]
    seen += [sql.execute("SELECT longest(word), ' FOR UPDATE', (SELECT n FROM other.counts) FROM words").fetchone()[:]]
    for wrong in "INSERT INTO words VALUES ('', '', 9)", "UPDATE words SET size = 1", "SELEKT", "SELECT ?", 7:
        with pytest.raises((sqlite3.Error, TypeError)) as caught:
            sql.execute(wrong)
        seen.append(caught.type.__name__)
    sql.rollback()
    seen.append(len(list(sql.iterdump())))
    closed = sql.execute("SELECT 1")
    closed.close()
    for _ in range(2):
        with pytest.raises(sqlite3.ProgrammingError, match="closed cursor"):
            closed.execute("SELECT 1")
    sql.close()
    with pytest.raises(sqlite3.ProgrammingError, match="closed"):
        cursor.execute("SELECT 1")
    return seen


def configured():
    sqlite3.register_converter("pair", lambda data: data.split(b","))
    sql = sqlite3.connect(":memory:", detect_types=sqlite3.PARSE_DECLTYPES)
    sql.row_factory = sqlite3.Row
    sql.create_function("twice", 1, lambda word: word * 2)
    sql.create_aggregate("longest", 1, Longest)
    sql.create_collation("backwards", lambda one, other: (one[::-1] > other[::-1]) - (one[::-1] < other[::-1]))
    sql.executescript(
        "PRAGMA foreign_keys = ON; ATTACH ':memory:' AS other; CREATE TABLE other.counts AS SELECT 7 AS n"
    )
    return sql, sql.cursor()


def test_a_connection_behaves_as_a_real_one_in_each_process():
    expected, earlier = use_everything(*configured()), configured()
    assert results_of(lambda: use_everything(*earlier), copies=2) == [expected] * 2
    assert results_of(lambda: use_everything(*configured())) == [expected]
    earlier[0].close()


def test_time_and_chance_follow_the_seed():
    def work():
        time.sleep(500)
        sql = sqlite3.connect(":memory:")
        sql.execute("CREATE TABLE events (at DEFAULT CURRENT_TIMESTAMP, id DEFAULT (hex(randomblob(4))))")
        sql.execute("INSERT INTO events DEFAULT VALUES")
        return sql.execute("SELECT at, date(), strftime('%Y', 'NOW', '+1 year'), id, random() FROM events").fetchone()

    first, second = results_of(work, seeds=2)
    assert datetime.datetime.fromisoformat(first[0]).replace(second=0) == datetime.datetime(2036, 1, 1, 0, 8)
    assert first[1:3] == ("2036-01-01", "2037") and first[3] != second[3] and first[4] != second[4]


def test_the_summary_counts_interleaved_steps(monkeypatch, connect):
    summaries = []
    monkeypatch.setattr(_settings.settings, "show_summary", summaries.append)
    simulate(seeds=2, faults=False)(run_alone(lambda: [stock(connect()) for _ in range(3)]))()
    simulate(seeds=5, faults=False)(three_buyers(connect, "BEGIN IMMEDIATE"))()
    assert "Covered: 2 seeds, 0 faults and 0 interleaved steps among 6 steps." in summaries[0]
    assert re.search(r"Covered: 5 seeds, 0 faults and [1-9]\d* interleaved steps among 60 steps", summaries[1])


def test_a_race_that_an_earlier_insert_hides_is_reported(monkeypatch, connect):
    summaries = []
    monkeypatch.setattr(_settings.settings, "show_summary", summaries.append)
    test = three_buyers(connect, "INSERT INTO items SELECT 0 WHERE 0")
    simulate(seeds=1, faults=False, sql="read committed")(test)()
    assert re.search(r"Warning: the UPDATE at test_sql.py:\d+ follows an INSERT", summaries[0])
