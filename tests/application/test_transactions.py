"""The locks, leases and timeouts of the Python client's transactions, in simulated time."""

import asyncio
import random
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import wraps
from typing import Any
from unittest import mock

import kahuna.aio
import pytest
from kahuna._dispatcher import Dispatcher
from kahuna._protocol import Kind
from kahuna._schema import Claims, Request, Response
from kahuna.testing import Simulation, simulate

import kahuna

calm = simulate(seeds=1, faults=False)


def alone(story: Callable[[Simulation], None]) -> Any:
    """Runs the story as the only process, without faults."""

    @wraps(story)
    def test(sim: Simulation) -> None:
        sim.client().get("ready")
        process = sim.spawn(lambda: story(sim))
        sim.run()
        assert process.ok, process.error

    return calm(test)


@contextmanager
def requests() -> Iterator[list[Request]]:
    async def record(dispatcher: Dispatcher, request: Request, *rest: Any, **how: Any) -> Response:
        sent.append(request)
        return await call(dispatcher, request, *rest, **how)

    call, sent = Dispatcher.call, []
    with mock.patch.object(Dispatcher, "call", record):
        yield sent


def claims_in(sent: list[Request]) -> list[Claims]:
    return [Claims.decode(each.body) for each in sent if each.kind == Kind.CLAIM]


def seconds_of(sim: Simulation, work: Callable[..., object], *args: object) -> float:
    began = sim.now
    work(*args)
    return sim.now - began


def restock(db: kahuna.Client) -> None:
    while True:
        db.add("stock")
        time.sleep(0.3)


@calm
def test_a_slow_body_commits_at_its_second_run_or_with_locks_at_its_first(sim: Simulation) -> None:
    def blocking(db: kahuna.Client, locks: bool) -> int:
        def body(txn: kahuna.Transaction) -> None:
            runs.append(int(txn.get("stock").text))
            time.sleep(3)
            txn.put("stock", str(runs[-1] - 1))

        runs: list[int] = []
        db.transaction(body, locks=locks, timeout=20)
        return len(runs)

    async def with_asyncio(db: kahuna.aio.Client, locks: bool) -> int:
        async def body(txn: kahuna.aio.Transaction) -> None:
            runs.append(int((await txn.get("stock")).text))
            await asyncio.sleep(3)
            txn.put("stock", str(runs[-1] - 1))

        runs: list[int] = []
        await db.transaction(body, locks=locks, timeout=20)
        return len(runs)

    sim.client().put("stock", "0")
    for work in blocking, with_asyncio:
        for locks in False, True:
            writer, process = sim.spawn(restock, daemon=True), sim.spawn(work, locks)
            sim.run(7)
            assert (process.result, writer.error) == (1 if locks else 2, None)
            sim.crash(writer)


@calm
def test_a_large_slow_body_commits_at_its_second_run(sim: Simulation) -> None:
    def migrate(db: kahuna.Client) -> int:
        def body(txn: kahuna.Transaction) -> None:
            runs.append(txn.get("stock"))
            time.sleep(3)
            for number in range(4200):
                txn.put(f"copies/{number}", "")

        runs: list[object] = []
        db.transaction(body, timeout=20)
        return len(runs)

    writer, process = sim.spawn(restock, daemon=True), sim.spawn(migrate)
    sim.run(10)
    assert (process.result, writer.error) == (2, None)


@alone
def test_only_a_slow_writer_renews_and_only_until_its_timeout(sim: Simulation) -> None:
    def claims_of(seconds: float, timeout: float) -> list[Claims]:
        def body(txn: kahuna.Transaction) -> None:
            runs.append(txn.get(key))
            txn.put(key, "0")
            time.sleep(seconds) if len(runs) > 1 else db.add(key)

        key, runs = f"key-{seconds}", []
        with requests() as sent, suppress(kahuna.Conflict):
            db.transaction(body, timeout=timeout)
        return claims_in(sent)

    db = sim.client()
    assert [(each.renews, each.has_no_writes) for each in claims_of(0.05, 5)] == [(False, False)]
    assert sum(each.renews for each in claims_of(0.55, 5)) == 5
    assert 7 <= sum(each.renews for each in claims_of(3, 1)) <= 9


@alone
def test_a_body_that_waits_for_its_own_claims_goes_on(sim: Simulation) -> None:
    def body(txn: kahuna.Transaction) -> None:
        runs.append(txn.get("k"))
        txn.put("k", "0")
        if len(runs) < 3:
            write()

    db = sim.client()
    for each in (
        lambda: db.add("k"),
        lambda: db.transaction(lambda txn: txn.put("k", "1" if txn.get("k") else "")),
    ):
        write, runs = each, []
        assert seconds_of(sim, db.transaction, body) < 3 and len(runs) == 3


@alone
def test_claims_of_a_reader_are_marked_and_not_renewed(sim: Simulation) -> None:
    def body(txn: kahuna.Transaction) -> None:
        runs.append(txn.get("a/1"))
        txn._core._is_overtaken = len(runs) == 1  # as after a read that would wait in a cycle
        time.sleep(0.5)

    db, runs = sim.client(), []
    with requests() as sent:
        db.transaction(body)
    taken = [each for each in claims_in(sent) if not each.releases]
    assert [(each.has_no_writes, each.renews) for each in taken] == [(True, False)]


@calm
def test_a_slow_reader_of_ephemeral_keys_ends_beside_a_writer(sim: Simulation) -> None:
    def body(txn: kahuna.Transaction) -> None:
        runs.append(txn.get("stock"))
        time.sleep(1.5)
        txn.get("price")

    def read_twice() -> None:
        for read_only in False, True:
            sim.client(ephemeral=True).transaction(body, read_only=read_only)

    runs: list[object] = []
    sim.client().get("ready")
    sim.spawn(lambda: restock(sim.client(ephemeral=True)), daemon=True)
    reader = sim.spawn(read_twice)
    sim.run()
    assert reader.ok and len(runs) == 4, reader.error


@alone
def test_a_read_only_transaction_takes_no_lock_and_cannot_write(sim: Simulation) -> None:
    def body(txn: kahuna.Transaction) -> None:
        runs.append(txn.get("a/1"))
        if len(runs) == 1:
            db.add("a/1")
        txn.get("a/2")
        for call, *args in (txn.put, "k", ""), (txn.delete, "k"), (txn.lock, "k"):
            with pytest.raises(kahuna.InvalidRequest) as refusal:
                call(*args)
            assert refusal.value.reason == "read-only"

    for is_ephemeral in False, True:
        db, runs = sim.client(ephemeral=is_ephemeral), list[object]()
        with requests() as sent:
            db.transaction(body, read_only=True)
        reads = [each for each in sent if each.kind in (Kind.READ, Kind.TXN_READ)]
        assert reads and not any(each.value for each in reads)
        assert bool(claims_in(sent)) == is_ephemeral  # these keys have no snapshot


@calm
def test_locks_hold_off_exactly_the_requests_that_conflict(sim: Simulation) -> None:
    def hold(txn: kahuna.Transaction) -> None:
        txn.lock("shared", shared=True)
        txn.lock_bucket("seats/", start="seats/1", end="seats/5")
        time.sleep(4)

    def timed(work: Callable[[kahuna.Client], object]) -> Any:
        return sim.spawn(lambda db: (time.sleep(1), seconds_of(sim, work, db))[1])

    sim.client().put("ready", "")
    sim.spawn(lambda db: db.transaction(hold))
    passing = [
        timed(lambda db: db.transaction(lambda txn: txn.lock("shared", shared=True))),
        timed(lambda db: db.put("seats/7", "")),
        timed(lambda db: db.get("seats/3")),
    ]
    waiting = [
        timed(lambda db: (time.sleep(0.5), db.put("shared", ""))),
        timed(lambda db: db.put("seats/3", "")),
        timed(lambda db: db.transaction(lambda txn: txn.scan("seats"), locks=True)),
    ]
    sim.run()
    assert all(each.result < 0.5 for each in passing), [each.result for each in passing]
    assert all(2.9 < each.result < 3.6 for each in waiting), [each.result for each in waiting]


@alone
def test_a_read_after_a_lock_is_new_and_earlier_reads_are_validated(sim: Simulation) -> None:
    def body(txn: kahuna.Transaction) -> tuple[str, str]:
        first = txn.get("a").text
        runs.append(first)
        if len(runs) == 1:
            db.put_many(dict.fromkeys(changed, "new"))
        txn.lock("b")
        if (both := (first, txn.get("b").text)) == ("old", "new") and is_strict:
            raise ValueError("no moment had these values")
        return both

    db = sim.client()
    for case in ("b", False, 1), ("ab", False, 2), ("ab", True, 2):
        changed, is_strict, count = case
        db.put_many({"a": "old", "b": "old"})
        runs: list[str] = []
        result = db.transaction(body, isolation="snapshot")
        assert (result, len(runs)) == (("new" if "a" in changed else "old", "new"), count)


@calm
def test_locks_end_with_an_error_a_cancellation_a_close_and_a_pause(sim: Simulation) -> None:
    def lock_all(txn: kahuna.Transaction) -> None:
        for key in keys:
            txn.get(key)
        time.sleep(0.3)

    def fails(db: kahuna.Client) -> None:
        with suppress(ZeroDivisionError):
            db.transaction(lambda txn: (lock_all(txn), 1 / 0), locks=True)

    def closes(db: kahuna.Client) -> None:
        db.transaction(lambda txn: (lock_all(txn), db.close(), time.sleep(1)), locks=True)

    async def cancels(db: kahuna.aio.Client) -> None:
        async def body(txn: kahuna.aio.Transaction) -> None:
            await asyncio.gather(*map(txn.get, keys))
            await asyncio.sleep(60)

        with suppress(TimeoutError):
            await asyncio.wait_for(db.transaction(body, locks=True), 0.3)

    keys, other = ["a/1", "a/2", "b/1", "c"], sim.client()
    other.put("ready", "")
    for work in fails, cancels:
        sim.spawn(work)
        sim.run(0.6)
        assert seconds_of(sim, other.put_many, dict.fromkeys(keys, "")) < 0.2, work
    sim.spawn(lambda db: pytest.raises(kahuna.Closed, closes, db))
    sim.run(0.6)
    assert seconds_of(sim, other.put_many, dict.fromkeys(keys, "")) < 0.2
    paused = sim.spawn(lambda db: db.transaction(lambda txn: (txn.lock("c"), time.sleep(8))))
    sim.run(3)
    sim.pause(paused, 4)
    assert 0.2 < seconds_of(sim, other.put, "c", "") < 2.3


@calm
def test_a_cancelled_wait_leaves_no_lock(sim: Simulation) -> None:
    async def gives_up(db: kahuna.aio.Client) -> None:
        await asyncio.sleep(0.3)
        with suppress(TimeoutError):
            await asyncio.wait_for(db.transaction(lambda txn: txn.lock("k")), 0.2)
        await asyncio.sleep(5)

    other = sim.client()
    other.put("ready", "")
    sim.spawn(lambda db: db.transaction(lambda txn: (txn.lock("k"), time.sleep(1))))
    sim.spawn(gives_up)
    sim.run(1.3)
    assert seconds_of(sim, other.put, "k", "") < 0.2


@calm
def test_the_timeout_bounds_the_call_when_no_node_answers(sim: Simulation) -> None:
    def work(db: kahuna.Client, call: Callable[[kahuna.Client], object]) -> tuple[str, bool]:
        db.put("ready", "")
        time.sleep(max(0, cut_at - 0.2 - sim.now))
        with pytest.raises(kahuna.KahunaError) as failure:
            call(db)
        return failure.typename, sim.now - cut_at < 1.5 + 1.01 - 0.2

    def late(step: Callable[[kahuna.Transaction], object], **options: bool) -> Any:
        def body(txn: kahuna.Transaction) -> None:
            txn.get(f"own/{random.random()}")
            time.sleep(0.4)
            step(txn)

        return lambda db: db.transaction(body, timeout=1.5, **options)

    calls = [
        ("Unavailable", late(lambda txn: txn.get("b"))),
        ("Unavailable", late(lambda txn: txn.get("c"), locks=True)),
        ("UnknownOutcome", late(lambda txn: txn.put("d", ""), locks=True)),
        ("UnknownOutcome", lambda db: (time.sleep(0.3), db.run("set e 1", timeout=1.2))),
    ]
    sim.client().put("ready", "")
    cut_at = sim.now + 1
    processes = [sim.spawn(work, call) for _, call in calls]
    sim.run(1)
    for each in processes:
        sim.cut(each, 30)
    sim.run()
    assert [each.result for each in processes] == [(name, True) for name, _ in calls]


@alone
def test_only_a_timeout_of_the_call_ends_a_slow_body(sim: Simulation) -> None:
    def body(txn: kahuna.Transaction) -> None:
        time.sleep(3)
        txn.put("k", "" if txn.get("k") else "written")

    db = sim.client(timeout=2)
    db.transaction(body)
    with pytest.raises(kahuna.Conflict, match="took more than 2 s"):
        db.transaction(body, timeout=2)
    assert db.get("k").text == "written"


@calm
def test_a_request_that_times_out_in_a_queue_has_written_nothing(sim: Simulation) -> None:
    def add(timeout: float) -> object:
        time.sleep(0.5)
        try:
            return sim.client(timeout=timeout).add("balance")
        except kahuna.Unavailable as error:
            return error.reason, "'balance'" in str(error), "nothing was written" in str(error)

    def lock(db: kahuna.Client) -> object:
        time.sleep(0.5)
        with pytest.raises(kahuna.Conflict, match="'balance'") as failure:
            db.transaction(lambda txn: txn.lock("balance"), timeout=4)
        return failure.value.reason

    def hold(txn: kahuna.Transaction) -> None:
        txn.lock("balance")
        time.sleep(12)

    sim.client().put("ready", "")
    sim.spawn(lambda db: db.transaction(hold, timeout=20))
    processes = [sim.spawn(add, each) for each in (0.3, 2, 3.2, 5, 10, 30)] + [sim.spawn(lock)]
    sim.run()
    refused = [("queue-timeout", True, True)] * 5
    assert [each.result for each in processes] == [*refused, 1, "queue-timeout"]


@alone
def test_puts_keep_a_ttl_or_take_a_lease(sim: Simulation) -> None:
    def expiries(entries: list[kahuna.Entry]) -> list[object]:
        return [(each.ttl and round(each.ttl / 100), each.lease) for each in entries]

    def body(txn: kahuna.Transaction) -> None:
        txn.put("k/1", "", keep_ttl=True)
        txn.put("k/2", "", keep_ttl=True)
        txn.put("k/3", "", ttl=300)
        txn.put("k/3", "", keep_ttl=True)
        txn.put("k/4", "", lease=lease)
        txn.put("k/4", "", keep_ttl=True)
        assert expiries([*map(txn.get, keys)]) == expiries(txn.scan("k")) == expected

    def too_late(txn: kahuna.Transaction) -> None:
        txn.put("late/1", "")
        txn.put("late/2", "", lease=lease.id)

    db, keys = sim.client(), ["k/1", "k/2", "k/3", "k/4"]
    with db.lease() as lease:
        expected = [(6, None), (None, lease.id), (3, None), (None, lease.id)]
        db.put("k/1", "", ttl=600)
        db.put("k/2", "", lease=lease)
        db.transaction(body)
        for entries in map(db.get, keys), db.get_many(keys), db.scan("k"):
            assert expiries(list(entries)) == expected
        assert expiries(db.transaction(lambda txn: [*map(txn.get, keys)])) == expected
    with pytest.raises(kahuna.LeaseLost) as failure:
        db.transaction(too_late)
    time.sleep(1)
    assert (failure.value.reason, list(db.keys())) == ("lease-ended", ["k/1", "k/3"])


def hold_until_due(sim: Simulation, bucket: str) -> None:
    """Leaves the due key `bucket`/due, whose expiry waits for another transaction."""

    def hold(txn: kahuna.Transaction) -> None:
        txn.lock(f"{bucket}/due", shared=True)
        time.sleep(1.5)

    sim.client().put(f"{bucket}/due", "", ttl=0.3)
    sim.client().put(f"{bucket}/live", "")
    sim.spawn(lambda db: db.transaction(hold))
    sim.run(0.6)


@calm
def test_a_key_that_was_due_before_a_transaction_is_absent(sim: Simulation) -> None:
    async def scans(txn: kahuna.aio.Transaction) -> list[Any]:
        await txn.get("first")
        return await txn.scan(bucket, limit=1)

    async def gathers(txn: kahuna.aio.Transaction) -> list[Any]:
        return await asyncio.gather(*map(txn.get, ["first", f"{bucket}/live", f"{bucket}/due"]))

    async def reads_many(txn: kahuna.aio.Transaction) -> list[Any]:
        return [await txn.get(f"{bucket}/{name}") for name in (*range(17), "due", "live")]

    async def work(db: kahuna.aio.Client, read: Any, mode: Any) -> list[list[str]]:
        async def body(txn: kahuna.aio.Transaction) -> None:
            runs.append([each.key for each in await read(txn) if each])
            if "read_only" not in mode:
                txn.put(f"{bucket}-out", "")

        runs: list[list[str]] = []
        await db.transaction(body, **mode)
        return runs

    for read in scans, gathers, reads_many:
        for mode in {}, {"isolation": "snapshot"}, {"read_only": True}:
            hold_until_due(sim, bucket := "-".join([read.__name__, *mode]))
            process = sim.spawn(work, read, mode)
            sim.run(0.5)
            assert process.result == [[f"{bucket}/live"]], process.error
    hold_until_due(sim, "many")
    assert sim.client().get_many(["first", "many/due"]) == [None, None]


@calm
def test_a_first_scan_moves_its_snapshot_above_a_due_key_of_a_later_page(sim: Simulation) -> None:
    def body(txn: kahuna.Transaction) -> None:
        runs.append(len(txn.scan("long")))
        txn.put("long/due", "")

    runs: list[int] = []
    sim.client().put_many({f"long/{number}": "" for number in range(1000)})
    hold_until_due(sim, "long")
    sim.client().transaction(body, isolation="snapshot")
    assert runs == [1001]


@calm
def test_a_read_after_an_expiry_shows_no_later_write(sim: Simulation) -> None:
    def body(txn: kahuna.Transaction) -> None:
        before = txn.get(f"{bucket}-mark")
        if not before:
            db.put(f"{bucket}-mark", "")
            db.get(f"{bucket}/due")
            db.put(f"{bucket}/due", "new")
        found = [txn.get("get/due")] if bucket == "get" else txn.scan(bucket)
        runs.append((bool(before), any(each and each.key.endswith("/due") for each in found)))

    db = sim.client()
    for bucket in "get", "scan":
        hold_until_due(sim, bucket)
        runs: list[tuple[bool, bool]] = []
        db.transaction(body, isolation="snapshot", read_only=True)
        assert runs == [(True, True)]


@simulate(seeds=3)
def test_transfers_with_and_without_locks_keep_the_sum(sim: Simulation) -> None:
    def total(txn: kahuna.Transaction) -> int:
        return sum(int(txn.get(key).text) for key in random.sample(keys, len(keys)))

    def transfer(txn: kahuna.Transaction) -> None:
        source, target = random.sample(keys, 2)
        if random.random() < 0.3:
            txn.lock(target, shared=random.random() < 0.5)
        assert total(txn) == 0
        time.sleep(random.choice([0, 0, 0.3]))
        txn.put(source, str(int(txn.get(source).text) - 1))
        txn.put(target, str(int(txn.get(target).text) + 1))

    def work(db: kahuna.Client, locks: bool) -> None:
        for _ in range(6):
            db.transaction(transfer, locks=locks, timeout=60)

    keys = ["a/1", "a/2", "b/1"]
    sim.client().put_many(dict.fromkeys(keys, "0"))
    sim.invariant(lambda txn: total(txn) == 0)
    for locks in True, True, False:
        sim.spawn(work, locks)
    sim.run()


@simulate(seeds=2)
def test_no_key_of_a_transaction_outlives_its_lease(sim: Simulation) -> None:
    def write(db: kahuna.Client, lease: str, number: int) -> None:
        def body(txn: kahuna.Transaction) -> None:
            txn.put(f"leased/{name}", "", lease=lease)
            txn.put(f"{random.choice(['leased', 'plain'])}/{name}-mark", "")

        for turn in range(200):
            name = f"{number}-{turn}"
            db.transaction(body)

    db = sim.client(timeout=60)
    lease = db.lease(ttl=300)
    lease.acquire()
    for number in range(3):
        sim.spawn(write, lease.id, number)
    sim.spawn(lambda db: (time.sleep(0.3), db.revoke(lease.id)))
    sim.run()
    with suppress(kahuna.LeaseLost):
        lease.release()
    time.sleep(15)
    assert [key for key in db.keys() if not key.endswith("-mark")] == []
