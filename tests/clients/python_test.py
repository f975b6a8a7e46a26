"""The installed Python client against the nodes that run.py starts."""

import asyncio
import contextlib
import ctypes
import gc
import json
import os
import pathlib
import random
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import warnings
from concurrent.futures import ThreadPoolExecutor
from itertools import islice
from typing import Any
from unittest import mock

import kahuna
import kahuna.aio
from kahuna._crc32c import plain_crc32c
from kahuna._dispatcher import Dispatcher
from kahuna._protocol import Kind
from kahuna._refusals import reason_of
from kahuna._schema import Claims, Request, Response
from kahuna._xxh3 import xxh3

WORLD = json.loads(os.environ["WORLD"])
db = kahuna.Client(timeout=60)


def cli(*words):
    return subprocess.run(
        [WORLD["program"], *words, "--timeout", "60"], check=True, capture_output=True, text=True
    ).stdout


def together(work, count):
    with ThreadPoolExecutor(4) as pool:
        return list(pool.map(work, range(count)))


def increment(*keys):
    def body(txn):
        counts = {int(entry.text) if entry else 0 for entry in map(txn.get, keys)}
        (count,) = counts  # even an attempt that fails sees one snapshot
        for key in keys:
            txn.put(key, str(count + 1))
        return count + 1

    return body


@contextlib.contextmanager
def frozen(*pids):
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


def eventually(condition):
    for _ in range(3000):
        if condition():
            return True
        time.sleep(0.02)
    return False


class ExpiryTest(unittest.TestCase):
    def test_every_read_reports_the_ttl_and_writing_it_back_keeps_it(self):
        keys = ["expiry/hour", "expiry/never"]

        def check(entries):
            self.assertEqual([entry.ttl and round(entry.ttl / 3600) for entry in entries], [1, None])

        def write_back(txn):
            for entry in map(txn.get, keys):
                txn.put(entry.key, "new", ttl=entry.ttl)
            check(map(txn.get, keys))
            if client is db:
                check(txn.scan("expiry"))

        with kahuna.Client(timeout=60, ephemeral=True) as ephemeral:
            for client in db, ephemeral:
                client.put(keys[0], "old", ttl=3600)
                client.put(keys[1], "old")
                check(client.get_many(keys))
                client.transaction(write_back)
                check(map(client.get, keys))


class AsyncioTest(unittest.IsolatedAsyncioTestCase):
    """The calls have the logic of the blocking ones, so these tests are about the event loop."""

    async def asyncSetUp(self):
        asyncio.get_running_loop().set_debug(False)
        self.db = await self.enterAsyncContext(kahuna.aio.Client(timeout=60))

    async def test_many_tasks_share_few_connections(self):
        before = len(os.listdir("/proc/self/fd"))
        counts = await asyncio.gather(*(self.db.add("aio/count") for _ in range(1500)))
        self.assertEqual(sorted(counts), list(range(1, 1501)))
        self.assertLessEqual(len(os.listdir("/proc/self/fd")) - before, 3 * 64)

    async def test_concurrent_reads_of_a_transaction_see_one_snapshot(self):
        async def body(txn):
            (count,) = {int(entry.text) if entry else 0 for entry in await asyncio.gather(*map(txn.get, keys))}
            for key in keys:
                txn.put(key, str(count + 1))
            return count + 1

        keys = "aio-a/n", "aio-b/n", "aio-c/n"
        self.assertEqual(
            sorted(await asyncio.gather(*(self.db.transaction(body) for _ in range(8)))), list(range(1, 9))
        )

    async def check_transfers(self, client: kahuna.aio.Client, keys: list[str], tasks: int) -> None:
        balances, attempts = dict.fromkeys(keys, 0), []

        async def transfer() -> None:
            async def body(txn: kahuna.aio.Transaction) -> None:
                attempts.append(changes)
                for key, amount in changes:
                    entry = await txn.get(key)
                    txn.put(key, str((int(entry.text) if entry else 0) + amount))

            changes = list(zip(random.sample(keys, 2), (-1, 1), strict=True))
            await client.transaction(body)
            for key, amount in changes:
                balances[key] += amount

        await asyncio.gather(*(transfer() for _ in range(tasks)))
        self.assertEqual({key: int((await client.get(key)).text) for key in keys}, balances)
        self.assertLessEqual(len(attempts), 3 * tasks)

    async def test_transfers_queue_also_with_more_tasks_than_connections(self) -> None:
        await self.check_transfers(self.db, [f"account{i}/balance" for i in range(3)], 100)

    async def test_workers_queue_for_the_first_job_of_a_bucket(self) -> None:
        await self.db.put_many({f"aio-jobs/{i:02}": "" for i in range(64)})
        attempts = 0

        async def take(txn):
            nonlocal attempts
            attempts += 1
            (job,) = await txn.scan("aio-jobs", limit=1)
            await asyncio.sleep(0.02)
            txn.delete(job.key)
            txn.put(f"done-{job.key}", "")
            return job.key

        async def work():
            return [await self.db.transaction(take, timeout=60) for _ in range(4)]

        taken = await asyncio.gather(*(work() for _ in range(16)))
        self.assertEqual(len({key for keys in taken for key in keys}), 64)
        self.assertLessEqual(attempts, 3 * 64)

    async def test_transfers_of_ephemeral_keys_queue(self) -> None:
        async with kahuna.aio.Client(timeout=60, ephemeral=True) as client:
            await self.check_transfers(client, [f"accounts/{i}" for i in range(3)], 50)

    async def test_iterators_and_leases(self):
        await self.db.put_many({f"aio-page/{i:04}": bytes(1000) for i in range(1100)})
        self.assertEqual(len([entry async for entry in self.db.scan("aio-page")]), 1100)
        async with self.db.watch("aio-lease") as watch:
            async with self.db.lease(60) as lease:
                await self.db.put("aio-lease", "1", lease=lease)
            self.assertEqual([(await anext(watch)).text, (await anext(watch)).text], ["1", ""])
        self.assertEqual([event async for event in watch], [])

    async def test_cancelled_wait_leaves_no_lock_held(self):
        async def hold():
            async with self.db.lock("cancelled", ttl=600):
                await asyncio.sleep(0)

        for turn in range(60):
            tasks = [asyncio.create_task(hold()) for _ in range(3)]
            await asyncio.sleep(random.uniform(0, 0.01))
            for _ in range(1 + turn % 2):  # a second cancellation hits the clean-up
                for task in tasks:
                    task.cancel()
                await asyncio.sleep(0)
            await asyncio.gather(*tasks, return_exceptions=True)
            async with self.db.lock("cancelled", ttl=600, wait=60):
                pass

    async def test_cancelled_request_that_arrives_late_gets_no_lock(self):
        async with kahuna.aio.Client(WORLD["lossy"], timeout=60) as lossy:
            await lossy.get("late")
            waiter = asyncio.create_task(lossy.lock("late", ttl=600, wait=0).acquire())
            await asyncio.sleep(0)
            waiter.cancel()
            await asyncio.gather(waiter, return_exceptions=True)
            while not await self.db.get("late-request-has-arrived"):
                await asyncio.sleep(0.02)
            async with self.db.lock("late", ttl=600, wait=60):
                pass

    async def test_requirement_counts_without_await_and_when_caught(self):
        async def forgets(txn):
            txn.require(("nobody", 5)).close()
            txn.put("unguarded", "")

        async def catches(txn):
            with contextlib.suppress(kahuna.LockLost):
                await txn.require(("nobody", 5))
            txn.put("unguarded", "")

        for body in (forgets, catches):
            with self.assertRaises(kahuna.LockLost):
                await self.db.transaction(body)
        self.assertIsNone(await self.db.get("unguarded"))

    async def test_tls(self):
        tls, token = ssl.create_default_context(cafile="ca.pem"), pathlib.Path("token").read_text("utf-8")
        async with kahuna.aio.Client(WORLD["secured"], tls=tls, token=token, timeout=60) as client:
            self.assertEqual(await client.add("shop/aio"), 1)
        with self.assertRaises(kahuna.Unavailable):
            await kahuna.aio.Client(WORLD["secured"].replace("127.0.0.1", "localhost"), tls=tls, timeout=0.2).get("k")

    async def test_client_leaves_a_frozen_node(self):
        await self.db.add("aio/frozen")
        with frozen(WORLD["pids"][self.db.endpoint]):
            self.assertEqual(await self.db.add("aio/frozen"), 2)


class ClientTest(unittest.TestCase):
    def test_keys_and_conditions(self):
        self.assertIsNone(db.get("é"))
        self.assertRaises(kahuna.ConditionFailed, db.put, "é", "", if_exists=True)
        self.assertEqual(db.put("é", "", if_absent=True), 0)
        before = db.now()
        self.assertEqual(db.put("é", "ü", if_value=""), 1)
        self.assertEqual(cli("get", "é").strip(), "ü")
        self.assertEqual(db.get("é", at=before), kahuna.Entry("é", b"", 0))
        for condition in ({"if_absent": True}, {"if_revision": 0}, {"if_value": ""}):
            self.assertRaises(kahuna.ConditionFailed, db.put, "é", "x", **condition)
        self.assertRaises(kahuna.ConditionFailed, db.delete, "é", if_revision=0)
        self.assertEqual([db.delete("é", if_revision=1), db.delete("é"), db.extend("é", 1)], [True, False, False])
        largest = os.urandom(1 << 20)
        db.put("large", largest)
        self.assertEqual(db.get("large").value, largest)

    def test_pages_show_one_moment(self):
        names = [f"page/{i:04}" for i in range(1100)]
        db.transaction(lambda txn: [txn.put(name, name) for name in names])
        keys, values = db.keys("page/"), (entry.text for entry in db.scan("page"))
        self.assertEqual([next(keys), next(values)], [names[0]] * 2)
        db.delete(names[-1])
        self.assertEqual([list(keys), list(values)], [names[1:]] * 2)

    def test_hashes_are_those_of_the_server(self):
        crc, xxhash = ctypes.CDLL("libisal.so.2").crc32_iscsi, ctypes.CDLL("libxxhash.so.0").XXH3_64bits
        crc.restype, xxhash.restype = ctypes.c_uint32, ctypes.c_uint64
        for size in [*range(1100), 2047, 2048, 2049, 8192]:
            data = random.randbytes(size)
            self.assertEqual(xxh3(data), xxhash(data, ctypes.c_size_t(size)), size)
            self.assertEqual(plain_crc32c(b"head" + data), crc(b"head" + data, size + 4, -1) ^ 0xFFFFFFFF, size)

    def test_requests_go_to_the_leaders(self):
        keys = [f"route{i}/k" for i in range(40)]
        with kahuna.Client([each.replace("127.0.0.1", "localhost") for each in WORLD["pids"]], timeout=60) as client:
            dispatcher, answers = client._core._dispatcher, []
            learn = dispatcher._routes.learn
            dispatcher._routes.learn = lambda route: (answers.append(route), learn(route))

            def needs_no_forwarding():
                answers.clear()
                for key in keys:
                    client.put(key, "")
                return not answers

            self.assertTrue(eventually(needs_no_forwarding))

    def test_history_and_ranges(self):
        db.put_many({f"range/{i}": str(i) for i in range(6)}, ttl=600)
        self.assertEqual(
            [e.text for e in db.scan("range/", start="range/1", end="range/4", reverse=True)], ["3", "2", "1"]
        )
        self.assertTrue(0 < db.get("range/1").ttl <= 600)
        db.delete("range/1")
        db.put("range/1", "again")
        self.assertEqual([(c.revision, c.value) for c in db.history("range/1")], [(2, b"again"), (1, None), (0, b"1")])
        self.assertEqual([db.get("range/1", revision=0).text, list(db.history("range/none"))], ["1", []])

    def test_a_large_transaction_runs_again_after_a_conflict(self):
        seen = []

        def body(txn):
            seen.append(txn.get("bulk/0"))
            if len(seen) == 1:
                db.put("bulk/0", "other")
            for i in range(5000):
                txn.put(f"bulk/{i}", bytes(500))

        db.transaction(body)
        self.assertEqual([seen[-1].text, len(db.transaction(lambda txn: txn.scan("bulk")))], ["other", 5000])
        self.assertRaisesRegex(
            kahuna.InvalidRequest,
            "100000",
            db.transaction,
            lambda txn: [txn.delete(f"bulk/{i}") for i in range(100_001)],
        )
        self.assertEqual(
            db.run("let all = get keys by bucket bulk for k in all do delete (k) end return count(all)").text, "5000"
        )

    def test_many_keys(self):
        items = {f"many{i % 7}/{i}": bytes([i % 256]) * (4 << 10) for i in range(2100)}
        db.put_many(items)
        self.assertEqual(
            [e and e.value for e in db.get_many([*items, "many/none", "many0/0"])], [*items.values(), None, bytes(4096)]
        )
        db.delete_many(list(items)[1:])
        self.assertEqual([list(db.keys("many")), db.get_many([])], [["many0/0"], []])
        self.assertRaises(kahuna.InvalidRequest, db.get_many, "many0/0")
        self.assertRaises(kahuna.UnknownOutcome, db.put_many, {"many/large": bytes(1 << 20), "": b""})

    def test_ephemeral_keys(self):
        with kahuna.Client(timeout=60, ephemeral=True) as cache:
            cache.put_many({"cache/a": "0", "cache/b": "0", "other-cache/a": "x"})
            self.assertEqual([db.get("cache/a"), cli("get", "cache/a", "--ephemeral").strip()], [None, "0"])
            counts = together(lambda _: cache.transaction(increment("cache/a", "cache/b")), 12)
            self.assertEqual(sorted(counts), list(range(1, 13)))
            self.assertEqual([e.text for e in cache.scan("cache")], ["12", "12"])
            self.assertEqual(list(cache.keys("cache/")), ["cache/a", "cache/b"])
            self.assertEqual([e.text for e in cache.get_many(["other-cache/a", "cache/b"])], ["x", "12"])
            with cache.lock("cache", ttl=60) as lock, db.lock("cache", ttl=60, wait=0):
                self.assertEqual([each.name for each in cache.locks()], ["cache"])
                self.assertRaises(kahuna.InvalidRequest, db.put, "k", "", if_lock=lock)

    def test_lease_keeps_its_keys_until_it_ends(self):
        for ttl in (1, 4, 16):  # a busy machine may rightly lose a short lease
            with contextlib.suppress(kahuna.LeaseLost), db.lease(ttl) as lease:
                db.put("leased/a", "1", lease=lease)
                self.assertRaises(kahuna.ConditionFailed, db.put, "leased/a", "2", lease=lease.id, if_absent=True)
                time.sleep(1.5 * ttl)
                found, info = db.get("leased/a"), db.lease_info(lease)
                lease.check()
                break
        self.assertEqual([found.text, info.granted, info.keys], ["1", ttl, ("leased/a",)])
        self.assertTrue(eventually(lambda: not db.get("leased/a")))
        self.assertIsNone(db.lease_info(lease))
        self.assertRaises(kahuna.LeaseLost, db.put, "leased/b", "1", lease=lease)
        with self.assertRaises(kahuna.LeaseLost), db.lease(2) as lease:
            db.revoke(lease.id)
            self.assertTrue(lease.lost.wait(60))

    def test_election_and_its_observer(self):
        election = db.election("boss")
        leaders = election.observe(interval=0.01)
        self.assertIsNone(next(leaders))
        with ThreadPoolExecutor() as pool:
            second = election.campaign("bob", ttl=60)
            with election.campaign("ada", ttl=60) as first:
                self.assertEqual([next(leaders).about, cli("elect", "boss").strip()], ["ada", "ada"])
                waiting = pool.submit(second.acquire)
                self.assertTrue(eventually(lambda: db.lock_info("boss").waiting == 1))
                self.assertEqual([(i.name, i.holders[0].token) for i in db.locks("bos")], [("boss", first.token)])
            waiting.result()
        self.assertEqual([next(leaders).token, election.leader().about], [second.token, "bob"])
        second.release()
        self.assertEqual([next(leaders), list(db.locks("bos"))], [None, []])

    def test_write_of_a_former_holder_is_refused(self):
        def body(txn):
            txn.require(("fence", lock.token))
            cli("unlock", "fence", "--force")
            txn.put("fenced/k", "late")

        for isolation in ("serializable", "snapshot"):
            with self.assertRaises(kahuna.LockLost), db.lock("fence", ttl=600) as lock:
                db.put("fenced/k", "in time", if_lock=lock)
                db.transaction(lambda txn: txn.require(lock), isolation=isolation)
                self.assertRaises(kahuna.LockLost, db.transaction, body, isolation=isolation)
                self.assertRaises(kahuna.LockLost, db.delete, "fenced/k", if_lock=lock)
            self.assertEqual(db.get("fenced/k").text, "in time")

    def test_write_of_a_former_sharer_is_refused(self) -> None:
        def body(txn: kahuna.Transaction) -> None:
            txn.require(("sharers", token))
            cli("unlock", "sharers", "--owner", "leaver")
            txn.put("fenced/shared", "late")

        with db.lock("sharers", ttl=600, shared=True) as lock:
            cli("lock", "sharers", "--shared", "--ttl", "10m", "--owner", "leaver")
            token = lock.token + 1
            self.assertRaises(kahuna.LockLost, db.transaction, body)
            db.put("fenced/shared", "in time", if_lock=lock, if_absent=True)

    def test_fenced_writes_have_the_results_of_plain_ones(self):
        def result(call, key, *arguments, **options):
            try:
                return call(key, *arguments, **options), (entry := db.get(key)) and (entry.text, entry.ttl is None)
            except kahuna.ConditionFailed:
                return None

        dice = random.Random(1)
        with db.lock("same", ttl=600) as lock:
            for turn in range(300):
                revision = dice.randrange(-1, 4)
                options = dice.choice([{}, {"if_value": "a"}, {"if_revision": revision}])
                call, arguments = db.delete, ()
                if dice.random() < 0.7:
                    call, arguments = db.put, dice.choice("ab")
                    options |= dice.choice(
                        [{}, {"if_absent": True}, {"if_exists": True}, {"ttl": 600}, {"keep_ttl": True}]
                    )
                self.assertEqual(
                    result(call, f"same/fenced{turn // 8}", *arguments, **options, if_lock=lock),
                    result(call, f"same/plain{turn // 8}", *arguments, **options),
                    (turn, call, options),
                )

    def test_range_read_conflicts_with_a_new_key_unless_it_is_a_snapshot(self):
        def body(txn):
            seen.append([entry.key for entry in txn.scan(bucket, limit=limit)])
            if len(seen) == 1:
                db.put(f"{bucket}/\0c" if limit is None else f"{bucket}/z", "")
            txn.put("counted", str(len(seen[-1])))

        for bucket, isolation, limit, runs in (  # noqa: B007
            ("s", "serializable", None, 2),
            ("t" * 300, "serializable", None, 2),
            ("u", "snapshot", None, 1),
            ("v", "serializable", 1, 1),
        ):
            seen = []
            db.put_many({f"{bucket}/a": "", f"{bucket}/b": ""})
            db.transaction(body, isolation=isolation)
            self.assertEqual(len(seen), runs, (bucket, seen))
        self.assertEqual(
            db.transaction(
                lambda txn: (
                    txn.delete("v/a"),
                    txn.put("v/c", ""),
                    txn.put("v/c/d", ""),
                    [entry.key for entry in txn.scan("v/", limit=2)],
                )
            )[-1],
            ["v/b", "v/c"],
        )
        counts = together(lambda _: db.transaction(increment("a/si", "b/si"), isolation="snapshot"), 12)
        self.assertEqual(sorted(counts), list(range(1, 13)))

    def test_bad_input_is_refused(self):
        for call in (
            lambda: db.put("", "x"),
            lambda: db.put("k", 1),
            lambda: db.put("k", "", ttl=0),
            lambda: db.put("k", bytes(2**20 + 1)),
            lambda: db.put("k", bytes(9 << 20)),
            lambda: db.add("k", 2**63),
            lambda: db.put("k", "", if_revision="1"),
            lambda: db.put("k", "", if_revision=False),
            lambda: db.watch("k", after="w1.x"),
            lambda: db.lease(0.5),
            lambda: db.put("k", "", lease=7),
            lambda: db.put("k", "", if_lock="name"),
            lambda: db.transaction(print, isolation="strict"),
            lambda: list(db.scan("a", start="b")),
            lambda: db.put_many([("k", "")]),
            lambda: db.lock("k", ttl=float("nan")),
            lambda: kahuna.Client([]),
            lambda: kahuna.Client(user="ada"),
            lambda: db.put("k", "", if_absent="false"),
            lambda: db.put("k", "", ttl=True),
            lambda: db.get("k", at=0),
            lambda: db.put("k", "", ttl=1, keep_ttl=True),
            lambda: db.put("k", "", if_revision=True),
            lambda: db.put("\ud800", ""),
            lambda: db.transaction(asyncio.sleep),
            lambda: kahuna.Client(("host", 1)),
            lambda: kahuna.Client("https://127.0.0.1:1"),
            lambda: db.transaction(lambda txn: txn).put("k", ""),
        ):
            self.assertRaises(kahuna.InvalidRequest, call)
        self.assertRaises(kahuna.Unavailable, kahuna.Client(WORLD["http"], timeout=0.2).put, "k", "")

    def test_pasted_input_is_read(self):
        with kahuna.Client(f"\ufeff http://{db.endpoint}/,\r\n", timeout=60) as pasted:
            pasted.run("\ufeffset `fruit/apple` 1\r\nset `odd//1` 1\r\nset `odd/2` 1\r\n")
        self.assertEqual(
            [[entry.key for entry in db.scan(name)] for name in ("fruit/", "odd/")], [["fruit/apple"], ["odd//1"]]
        )

    def test_sequences(self):
        ids = db.sequence("ids")
        self.assertRaises(kahuna.NotFound, ids.next)
        self.assertEqual([ids.create(start=10, increment=-2, gapless=True), ids.create()], [True, False])
        self.assertEqual(list(ids.reserve(3)), [10, 8, 6])
        self.assertEqual([ids.next(idempotency_key="a"), ids.next(idempotency_key="a")], [4, 4])
        ids.alter(next=0)
        self.assertEqual([ids.next(), ids.delete(), ids.delete()], [0, True, False])

    def test_transactions_lose_no_update(self):
        counts = together(lambda _: db.transaction(increment("a/n", "b/n", "c/n")), 20)
        self.assertEqual(sorted(counts), list(range(1, 21)))

    def test_transaction_retries_when_a_key_that_it_only_read_changes(self):
        seen = []

        def body(txn):
            seen.append(txn.get("guard/k") is not None)
            if len(seen) < 3:
                db.add("guard/k")
            txn.put("guarded", str(len(seen)))
            txn.delete("gone")
            return txn.get("guarded").text, txn.get("gone")

        self.assertEqual((db.transaction(body), seen), (("3", None), [False, True, True]))
        self.assertRaises(StopIteration, db.transaction, lambda txn: next(iter([])))
        self.assertRaises(ZeroDivisionError, db.transaction, lambda txn: (txn.delete("guarded"), 1 / 0))
        with self.assertRaisesRegex(kahuna.Conflict, "guard/k"):
            db.transaction(lambda txn: (txn.get("guard/k"), db.add("guard/k"), txn.delete("guarded")), timeout=3)
        self.assertEqual(db.get("guarded").text, "3")

    def test_transactions_with_locks_lose_no_update(self) -> None:
        body = increment("a/locked", "b/locked")
        counts = together(lambda turn: db.transaction(body, locks=turn % 4 > 0), 24)
        self.assertEqual(sorted(counts), list(range(1, 25)))
        self.assertEqual(db.transaction(lambda txn: txn.get("a/locked").text, read_only=True), "24")

    def test_an_error_counts_only_if_the_reads_have_held_together(self) -> None:
        def body(txn: kahuna.Transaction) -> None:
            runs.append(txn.get(a))
            if len(runs) == 1:
                db.transaction(increment(a, b))
            txn.lock(b)
            is_mixed = (runs[-1] is None) != (txn.get(b) is None)
            txn.delete(a)
            raise kind("mixed" if is_mixed else "real")

        for kind in LookupError, StopIteration, kahuna.NotFound:
            a, b = f"mixed-a/{kind.__name__}", f"mixed-b/{kind.__name__}"
            runs: list[kahuna.Entry | None] = []
            self.assertRaisesRegex(kind, "real", db.transaction, body)
            self.assertEqual((len(runs), db.get(a).text), (2, "1"))

    def test_a_thread_renews_the_locks_of_a_blocking_body(self) -> None:
        async def record(dispatcher: Dispatcher, request: Request, *rest: object, **options: object) -> Response:
            response = await real_call(dispatcher, request, *rest, **options)
            if request.kind == Kind.CLAIM and Claims.decode(request.body).renews:
                renewed.set()
            return response

        real_call, renewed = Dispatcher.call, threading.Event()
        with mock.patch.object(Dispatcher, "call", record):
            self.assertTrue(db.transaction(lambda txn: txn.lock_bucket("renewed") or renewed.wait(60), timeout=60))
        self.assertTrue(eventually(lambda: all(each.name != "kahuna: renews locks" for each in threading.enumerate())))

    def test_outdated_attachments_do_not_end_a_living_lease(self) -> None:
        async def refuse(dispatcher: Dispatcher, request: Request, *rest: object, **options: object) -> Response:
            if request.kind == Kind.PUT:
                raise kahuna.InvalidRequest("the attachment is too old", reason="lease-ended")
            return await real_call(dispatcher, request, *rest, **options)

        real_call = Dispatcher.call
        with db.lease(600) as lease, mock.patch.object(Dispatcher, "call", refuse):
            self.assertRaises(kahuna.Unavailable, db.put, "outdated/k", "", lease=lease)
            lease.check()

    def test_a_large_transaction_writes_under_a_lease(self) -> None:
        def body(txn: kahuna.Transaction) -> None:
            txn.put("large-lease/k", "", lease=lease)
            for number in range(3):
                txn.put(f"large-lease-{number}", bytes(800_000))

        with db.lease(600) as lease:
            db.transaction(body)
            self.assertEqual(db.get("large-lease/k").lease, lease.id)
        self.assertTrue(eventually(lambda: not db.get("large-lease/k")))

    def test_bad_options_of_a_transaction_are_refused(self) -> None:
        with kahuna.Client(timeout=60, ephemeral=True) as ephemeral:
            for client, body, options in (
                (db, print, {"locks": True, "read_only": True}),
                (db, print, {"locks": "false"}),
                (db, lambda txn: txn.put("k", "", ttl=1, keep_ttl=True), {}),
                (db, lambda txn: txn.put("k", "", lease="0"), {}),
                (db, lambda txn: [txn.put(f"k{n}", "", lease="1") for n in range(1001)], {}),
                (db, lambda txn: txn.lock_bucket("a", start="b/1"), {}),
                (ephemeral, print, {"locks": True}),
                (ephemeral, lambda txn: txn.lock("k"), {}),
                (ephemeral, lambda txn: txn.put("k", "", lease="1"), {}),
            ):
                self.assertRaises(kahuna.InvalidRequest, client.transaction, body, **options)

    def test_only_the_number_of_a_reason_counts(self) -> None:
        text = b"its lease has ended"
        refusals = [Response(error=1, text=text, reason=number) for number in (0, 2, 255)]
        self.assertEqual(list(map(reason_of, refusals)), [None, "sequence-exhausted", None])

    @mock.patch("kahuna._renewal.RENEWAL_S", 600)
    def test_transaction_that_throws_or_only_reads_releases_its_lock(self) -> None:
        async def record(dispatcher: Dispatcher, request: Request, *rest: object, **options: object) -> Response:
            if request.kind == Kind.CLAIM:
                sent.append(Claims.decode(request.body))
            return await real_call(dispatcher, request, *rest, **options)

        def body(txn: kahuna.Transaction) -> None:
            txn.get(key)
            if not sent:  # a conflict, so the next attempt holds the lock
                db.add(key)
                txn.put(key, "0")
            elif key == "throws/k":
                raise LookupError

        real_call = Dispatcher.call
        for key in "throws/k", "reads/k":
            sent: list[Claims] = []
            with mock.patch.object(Dispatcher, "call", record), contextlib.suppress(LookupError):
                db.transaction(body)
            self.assertEqual(
                [(each.releases, each.age, len(each.claims)) for each in sent],
                [(False, sent[0].age, 1), (True, sent[0].age, 1)],
                key,
            )

    def test_reader_of_a_key_that_changes_in_each_attempt_ends(self):
        def body(txn):
            attempts.append((txn.get("hot/k").text, txn.get("cold/k")))
            db.add("hot/k")

        attempts = []
        for _ in range(100):  # only a recent write is uncertain
            attempts.clear()
            count = db.add("hot/k")
            db.transaction(body)
            if len(attempts) > 1:
                break
        self.assertEqual(attempts[:2], [(str(count), None), (str(count + 1), None)])

    def test_scripts(self):
        script = "let n = add @a 1\nadd @b to_int(@by)\nreturn n"
        counts = together(lambda _: int(db.run(script, {"a": "a/s", "@b": "b/s", "by": 2}).text), 8)
        self.assertEqual((sorted(counts), db.get("b/s").text), (list(range(1, 9)), "16"))
        self.assertEqual(db.run("return @x", {"x": ""}).text, "")
        self.assertRaisesRegex(kahuna.ScriptError, "sold out", db.run, 'set unwritten 1\nthrow "sold out"')
        self.assertEqual(db.run("get unwritten").status, "not-found")
        self.assertRaises(kahuna.ScriptError, db.run, "let =")

    def test_watch_resumes_after_a_token_or_version(self):
        before = db.now()
        with db.watch("w/", prefix=True) as watch:
            self.assertIsNone(watch.poll(0.01))
            db.put("w/a", "1")
            db.delete("w/a")
            db.put("w/a", "2", ttl=0.05)
            events = list(islice(watch, 4))
            db.transaction(increment("w/b", "w/c"))
            half = next(watch)
        self.assertEqual([event.type for event in events], ["put", "delete", "put", "expire"])
        self.assertEqual(list(watch), [])
        self.assertEqual(next(db.watch("w/a", after=events[1].token)).text, "2")
        self.assertEqual(next(db.watch("w/a", after=before)).text, "1")
        self.assertEqual(
            {event.key for event in islice(db.watch("w/", prefix=True, after=half.token), 2)}, {"w/b", "w/c"}
        )

    def test_a_watch_finds_the_other_members(self):
        (only, pid), (other, _), _ = WORLD["pids"].items()
        watch = kahuna.Client(only, timeout=60).watch("roams")
        kahuna.Client(other, timeout=60).put("roams", "1")
        with frozen(pid):
            self.assertEqual(next(watch).text, "1")

    def test_a_node_from_before_0_5_0_is_refused(self) -> None:
        with kahuna.Client(WORLD["old"], timeout=60) as client:
            for call in (
                lambda: client.put("too-old", ""),
                lambda: client.transaction(increment("too-old")),
                lambda: client.watch("too-old"),
                client.lock("too-old").acquire,
            ):
                with self.assertRaisesRegex(kahuna.KahunaError, "before 0.5.0; upgrade the cluster") as caught:
                    call()
                self.assertEqual(
                    (type(caught.exception), caught.exception.reason), (kahuna.KahunaError, "unknown-kind")
                )
        with kahuna.Client([WORLD["old"], WORLD["spare"]], timeout=2) as client:
            self.assertRaisesRegex(kahuna.Unavailable, "before 0.5.0", client.get, "too-old")

    def test_a_newer_node_serves_beside_an_old_one(self) -> None:
        for count in range(1, 21):  # a client begins at a random endpoint
            with kahuna.Client([WORLD["old"], next(iter(WORLD["pids"]))], timeout=60) as client:
                self.assertEqual(client.add("beside-old"), count)

    def test_another_cluster_ends_a_watch(self):
        @contextlib.contextmanager
        def new_cluster():
            words = [WORLD["program"], "server", "--listen", WORLD["spare"], "--partitions", "1", "--data"]
            with (
                tempfile.TemporaryDirectory() as data,
                subprocess.Popen([*words, data], stderr=subprocess.DEVNULL) as node,
            ):
                try:
                    yield kahuna.Client(WORLD["spare"], timeout=60)
                finally:
                    node.kill()

        with new_cluster() as old:
            watch = old.watch("k")
            old.put("k", "1")
            token = next(watch).token
        with new_cluster() as new:
            self.assertRaises(kahuna.WrongCluster, next, watch)
            self.assertRaises(kahuna.WrongCluster, old.put, "k", "2")
            self.assertRaisesRegex(kahuna.Compacted, "another cluster", new.watch, "k", after=token)

    def test_close_ends_a_watch(self):
        with ThreadPoolExecutor() as pool, kahuna.Client(timeout=60) as client:
            events = pool.submit(list, client.watch("quiet"))
        self.assertEqual(events.result(), [])
        self.assertRaises(kahuna.Closed, client.put, "k", "")

    def test_locks_exclude_and_tokens_rise(self):
        tokens = []

        def hold(_):
            with db.lock("turns", ttl=60) as lock:
                tokens.append(lock.token)
                self.assertEqual([db.add("inside"), db.add("inside", -1)], [1, 0])

        together(hold, 12)
        self.assertEqual(tokens, sorted(set(tokens)))
        with db.lock("turns", ttl=60, shared=True), db.lock("turns", ttl=60, shared=True, wait=0):
            self.assertRaises(kahuna.LockBusy, db.lock("turns", wait=0).acquire)

    def test_lock_outlives_its_ttl(self):
        for ttl in (0.5, 2, 8, 32):  # a busy machine may rightly lose a short hold
            with contextlib.suppress(kahuna.LockLost):
                with db.lock("kept", ttl=ttl) as lock:
                    with contextlib.suppress(kahuna.LockBusy), db.lock("kept", wait=2 * ttl):
                        self.assertFalse(lock.held)
                return
        self.fail("the lock was not renewed")

    def test_holder_learns_of_a_forced_unlock(self):
        with self.assertRaises(kahuna.LockLost), db.lock("forced", ttl=1) as lock:
            subprocess.run([WORLD["program"], "unlock", "forced", "--force", "--timeout", "60"])
            self.assertTrue(lock.lost.wait(60))
        losses = []
        with self.assertRaisesRegex(kahuna.LockLost, "force"), db.lock("forced", ttl=600, on_lost=losses.append):
            cli("unlock", "forced", "--force")
        self.assertEqual(len(losses), 1)

    def test_lost_answers_repeat_no_write(self):
        with kahuna.Client(WORLD["lossy"], timeout=60) as lossy:
            self.assertEqual([lossy.put("once", "0", if_absent=True), lossy.add("once")], [0, 1])
            self.assertEqual(lossy.transaction(increment("once")), 2)
            self.assertEqual(lossy.run("let n = add once 1\nreturn n").text, "3")
            self.assertEqual(lossy.transaction(increment("a/once", "b/once", "c/once")), 1)
            self.assertEqual([db.get("once").text, db.get("b/once").text, lossy.delete("once")], ["3", "1", True])
            self.assertTrue(lossy.sequence("once").create(gapless=True))
            self.assertEqual([lossy.sequence("once").next(), db.sequence("once").next()], [1, 2])
            with lossy.lock("once", ttl=60, wait=0) as lock:
                lock.check()
            self.assertEqual(lossy.add("stale"), 1)
            db.put("refused", "no number")
            self.assertRaises(kahuna.InvalidRequest, lossy.add, "refused")
            self.assertRaises(kahuna.UnknownOutcome, lossy.add, "forgotten")
            self.assertEqual(db.get("forgotten").text, "1")

    def test_idle_client_takes_a_new_watermark_for_its_write(self) -> None:
        async def record(dispatcher: Dispatcher, request: Request, *rest: object, **options: object) -> Response:
            calls.append((request, response := await real_call(dispatcher, request, *rest, **options)))
            return response

        real_call = Dispatcher.call
        calls: list[tuple[Request, Response]] = []
        with kahuna.Client(db.endpoint, timeout=60) as idle, kahuna.Client(db.endpoint, timeout=60) as busy:
            idle.put("idle", "")
            with mock.patch.object(Dispatcher, "call", record), mock.patch("kahuna._dispatcher.WATERMARK_S_MAX", 0):
                for client in busy, busy, idle:
                    client.put("idle", "")
        self.assertGreaterEqual(calls[2][0].birth, calls[1][1].watermark)

    def test_a_write_is_not_done_if_all_its_copies_time_out_in_a_queue(self) -> None:
        def hold(txn: kahuna.Transaction) -> BaseException | None:
            txn.lock("copies")
            return threads.submit(other.put, "copies", "v").exception()

        with (
            kahuna.Client(timeout=5) as other,
            ThreadPoolExecutor(1) as threads,
            mock.patch("kahuna._dispatcher.ATTEMPT_S", 0.5),
        ):
            # A new leader ends the lock. The balancer moves leaders back to a node that a test has frozen.
            for _ in range(3):
                db.delete("copies")
                if error := db.transaction(hold):
                    break
        assert isinstance(error, kahuna.Unavailable), error
        self.assertEqual(error.reason, "queue-timeout")
        self.assertIsNone(db.get("copies"))

    def test_each_address_of_a_name_gets_connections(self) -> None:
        def look_up(host: str, *rest: Any, **options: Any) -> Any:
            if host != "store.test" or options.get("flags"):
                return real_look_up(host, *rest, **options)
            return [*real_look_up("127.0.0.2", port), *real_look_up("127.0.0.1", port)]

        real_look_up, port = socket.getaddrinfo, int(db.endpoint.rpartition(":")[2])
        # The first address accepts connections, and answers nothing.
        with socket.create_server(("127.0.0.2", port)), mock.patch("socket.getaddrinfo", look_up):
            with kahuna.Client(f"store.test:{port}", timeout=60) as named:
                self.assertIsNone(named.get("by-name"))
            self.assertIsNone(asyncio.run(kahuna.aio.Client(f"store.test:{port}", timeout=60).get("by-name")))

    def test_lost_answer_of_a_script_gives_its_result_or_an_error(self):
        pop = "let job = get popped\ndelete popped\nreturn job"
        with kahuna.Client(WORLD["lossy"], timeout=60) as lossy:
            db.put("popped", "j" * 100_000)
            self.assertEqual(lossy.run(pop).text, "j" * 100_000)
            db.put("popped", "j" * 200_000)
            self.assertRaisesRegex(kahuna.UnknownOutcome, "has taken effect", lossy.run, pop)

    def test_write_without_any_answer_is_unknown(self):
        with self.assertRaises(kahuna.UnknownOutcome):
            for timeout in (0.3, 3, 30):  # a busy machine may not even send it in time
                with contextlib.suppress(kahuna.Unavailable):
                    kahuna.Client(WORLD["lossy"], timeout=timeout).add("mute")
        self.assertIn(db.add("mute", 0), (0, 1))

    def test_signal_handler_can_call_while_its_thread_waits(self) -> None:
        def release(*_: object) -> None:
            held.release()

        def interrupt() -> None:
            eventually(lambda: db.lock_info("signal").waiting == 1)
            os.kill(os.getpid(), signal.SIGUSR1)

        self.addCleanup(signal.signal, signal.SIGUSR1, signal.signal(signal.SIGUSR1, release))
        with db.lock("signal", ttl=600) as held, ThreadPoolExecutor() as pool:
            pool.submit(interrupt)
            with db.lock("signal", ttl=600, wait=60) as lock:
                self.assertGreater(lock.token, held.token)

    def test_threads_share_a_connection_with_tls(self) -> None:
        def echo(number: int) -> bool:
            value = os.urandom(1 << number % 20)
            client.put(f"shop/echo{number}", value)
            return client.get(f"shop/echo{number}").value == value

        tls, token = ssl.create_default_context(cafile="ca.pem"), pathlib.Path("token").read_text("utf-8")
        with kahuna.Client(WORLD["secured"], tls=tls, token=token, timeout=60) as client:
            self.assertEqual(together(echo, 40), [True] * 40)

    def test_forked_child_has_its_own_operation_ids(self):
        db.add("forked")
        if not (child := os.fork()):
            try:
                db.add("forked")
            finally:
                os._exit(0)
        os.waitpid(child, 0)
        self.assertEqual(db.add("forked"), 3)

    def test_forked_child_has_its_own_lease(self):
        lease = db.lease(ttl=60)
        granted, grant = os.pipe()
        if not (child := os.fork()):
            try:
                os.read(granted, 1)
                with lease:
                    pass
            finally:
                os._exit(0)
        with lease:
            db.put("forked-lease", "v", lease=lease)
            os.write(grant, b"x")
            os.waitpid(child, 0)
            self.assertEqual(db.lease_info(lease).keys, ("forked-lease",))
        os.close(granted)
        os.close(grant)

    def test_forked_child_leaves_the_lock_of_its_parent(self):
        with db.lock("forks", ttl=60) as lock:
            if not (child := os.fork()):
                try:
                    held = lock.held
                    self.assertRaises(kahuna.LockLost, lock.check)
                    lock.__exit__(None, None, None)
                    db.close()
                    os._exit(int(held))
                finally:
                    os._exit(2)
            self.assertEqual(os.waitpid(child, 0)[1], 0)
            self.assertRaises(kahuna.LockBusy, db.lock("forks", wait=0).acquire)
            lock.check()

    def test_forked_child_keeps_no_socket_of_its_parent(self):
        with socket.create_server(("127.0.0.1", 0)) as node:
            client = kahuna.Client(f"127.0.0.1:{node.getsockname()[1]}", timeout=60)

            def wait():
                with contextlib.suppress(kahuna.KahunaError):
                    client.lock("forks").acquire()

            waiter = threading.Thread(target=wait)
            waiter.start()
            connection, _ = node.accept()
            connection.recv(1)
            hold, release = os.pipe()
            if not (child := os.fork()):
                os.close(release)
                os.read(hold, 1)
                os._exit(0)
            client.close()
            waiter.join()
            try:
                connection.settimeout(60)
                while connection.recv(4096):  # a copy in the child would keep it open
                    pass
            finally:
                connection.close()
                os.close(release)
                os.close(hold)
                os.waitpid(child, 0)

    def test_tls_and_credentials(self):
        def add(key, endpoint=WORLD["secured"], timeout=60, **options):
            with kahuna.Client(endpoint, timeout=timeout, **options) as client:
                client.get(key)  # unlike that of a write, its refusal is certain even after a retry
                return client.add(key)

        tls, ada, other = (ssl.create_default_context(cafile=f"{name}.pem") for name in ("ca", "ca", "other-ca"))
        ada.load_cert_chain("ada.pem", "ada.key")
        token, password = (pathlib.Path(name).read_text("utf-8") for name in ("token", "password"))
        self.assertEqual(add("shop/n", tls=tls, user="root", password=password), 1)
        self.assertEqual([add("shop/n", tls=tls, token=token), add("shop/n", tls=ada)], [2, 3])
        self.assertRaisesRegex(kahuna.InvalidRequest, "blank", kahuna.Client, token=b"\t\n")
        self.assertRaisesRegex(kahuna.AccessDenied, "lacks the right", add, "salaries", tls=ada)
        self.assertRaises(kahuna.AccessDenied, add, "shop/n", tls=tls, user="root", password="wrong")
        self.assertRaises(kahuna.AccessDenied, add, "shop/n", tls=tls)
        for wrong in ({}, {"tls": other}, {"tls": tls, "endpoint": WORLD["secured"].replace("127.0.0.1", "localhost")}):
            self.assertRaises(kahuna.Unavailable, add, "shop/n", token=token, timeout=0.2, **wrong)


class CloseTest(unittest.TestCase):
    def assert_free(self, prefix: str) -> None:
        self.assertEqual(list(db.locks(prefix)), [])

    def test_releases_its_own_holds_and_ends_their_threads(self) -> None:
        def on_lost(_: Exception) -> None:
            client.close()
            holders.append(len(db.lock_info("close/a").holders))

        holders, threads = [], set(threading.enumerate())
        with db.lease(600) as foreign, kahuna.Client() as client:
            holds = [
                client.lease(600),
                client.lock("close/a", ttl=600, on_lost=on_lost),
                client.lock("close/b", ttl=600, shared=True),
                client.election("close/c").campaign(ttl=600),
            ]
            for each in holds:
                each.acquire()
            client.put("close/own", "", lease=holds[0])
            client.put("close/foreign", "", lease=foreign.id)
            client.put_many({f"close-pages/{number}": "" for number in range(1500)})
            listing = client.scan("close-pages")
            next(listing)
            together(lambda _: (client.close(), self.assert_free("close/")), 4)
            self.assertTrue(eventually(lambda: list(db.keys("close/")) == ["close/foreign"]))
        self.assertEqual(holders, [1])
        for each in holds:
            self.assertEqual((each.held, each.lost.is_set()), (False, True))
            self.assertRaisesRegex(kahuna.KahunaError, "closed", each.check)
            each.release()
        self.assertTrue(eventually(lambda: set(threading.enumerate()) <= threads))

    def test_can_leave_holds_to_expire(self) -> None:
        with kahuna.Client() as client:
            client.lock("outlives", ttl=600).acquire()
            client.close(release=False)
        self.assertTrue(db.lock_info("outlives").holders)

    def test_concurrent_calls_leave_no_lock(self) -> None:
        def work(client: kahuna.Client, name: str) -> None:
            while True:
                with contextlib.suppress(kahuna.LockLost), client.lock(name, ttl=600):
                    pass

        for _ in range(20):
            with ThreadPoolExecutor(6) as pool, kahuna.Client() as client:
                workers = [pool.submit(work, client, f"racing/{number % 3}") for number in range(6)]
                time.sleep(random.uniform(0, 0.05))
            self.assertEqual([type(each.exception()) for each in workers], [kahuna.Closed] * 6)
            self.assert_free("racing/")

    def test_signal_handler_ends_the_wait_of_its_thread(self) -> None:
        def close(*_: object) -> None:
            client.close()
            self.assertEqual(db.lock_info("queue").waiting, 0)

        client = kahuna.Client()
        self.addCleanup(signal.signal, signal.SIGUSR1, signal.signal(signal.SIGUSR1, close))
        with db.lock("queue", ttl=600), ThreadPoolExecutor() as pool:
            pool.submit(
                lambda: (eventually(lambda: db.lock_info("queue").waiting), os.kill(os.getpid(), signal.SIGUSR1))
            )
            self.assertRaises(kahuna.Closed, client.lock("queue", ttl=600).acquire)
        self.assert_free("queue")

    @mock.patch("kahuna._renewal.RENEWAL_S", 600)
    def test_releases_the_locks_of_an_open_transaction(self) -> None:
        async def record(dispatcher: Dispatcher, request: Request, *rest: object, **options: object) -> Response:
            response = await real_call(dispatcher, request, *rest, **options)
            if request.kind == Kind.CLAIM:
                answered.append(Claims.decode(request.body).releases)
            return response

        def body(txn: kahuna.Transaction) -> None:
            txn.get("open/k")
            txn.put("open/k", "0")
            if answered:
                client.close()
            else:
                db.add("open/k")

        client, real_call, answered = kahuna.Client(), Dispatcher.call, []
        with mock.patch.object(Dispatcher, "call", record):
            self.assertRaises(kahuna.Closed, client.transaction, body)
        self.assertEqual(answered, [False, True])

    def test_releases_at_the_end_of_a_program(self) -> None:
        blocking = "db = kahuna.Client(); db.lock('exits', ttl=600).acquire()\n"
        aio = "db = kahuna.aio.Client()\nasync def main(): await db.lock('exits', ttl=600).acquire()"
        for program in (
            blocking + "atexit.register(db.close)",
            aio + "; db.close()\nasyncio.run(main())",
            aio + "; await db.close(); os._exit(0)\nasyncio.run(main())",
            aio + "\nasyncio.run(main()); db.close()",
        ):
            done = subprocess.run(
                [sys.executable, "-c", "import asyncio, atexit, os, kahuna.aio\n" + program],
                check=False,
                cwd=pathlib.Path(kahuna.__file__).parents[1],
                capture_output=True,
                text=True,
                timeout=60,
            )
            self.assertEqual((done.returncode, done.stderr, db.lock_info("exits").holders), (0, "", ()), program)

    def test_dropped_clients_disconnect_unless_they_are_in_use(self) -> None:
        async def main() -> None:
            watch = await kahuna.aio.Client().watch("dropped")
            async with kahuna.aio.Client().lock("dropped", ttl=600):
                before = len(os.listdir("/proc/self/fd"))
                for _ in range(50):
                    await kahuna.aio.Client().get("dropped")
                    kahuna.Client().get("dropped")
                gc.collect()
                self.assertTrue(
                    await asyncio.to_thread(eventually, lambda: len(os.listdir("/proc/self/fd")) < before + 10)
                )
                db.put("dropped", "1")
                self.assertEqual((await watch.poll(60)).text, "1")
            self.assert_free("dropped")

        with warnings.catch_warnings(action="ignore", category=ResourceWarning):
            asyncio.run(main())


class FailoverTest(unittest.TestCase):
    """These run last, and in this order."""

    def test_0_close_gives_up_on_a_silent_cluster(self) -> None:
        client = kahuna.Client(timeout=60)
        for number in range(20):
            client.lock(f"unreleased/{number}", ttl=600).acquire()
        with frozen(*WORLD["pids"].values()):
            began = time.monotonic()
            client.close()
            self.assertLess(time.monotonic() - began, 15)

    def test_1_holder_learns_of_a_silent_cluster(self):
        with self.assertRaises(kahuna.LockLost), db.lock("silent", ttl=0.5) as lock, frozen(*WORLD["pids"].values()):
            self.assertTrue(lock.lost.wait(60))
            self.assertRaises(kahuna.LockLost, lock.check)

    def test_2_client_leaves_a_frozen_node(self):
        db.add("frozen")
        with frozen(WORLD["pids"][db.endpoint]):
            self.assertEqual(db.add("frozen"), 2)
        self.assertEqual(db.add("frozen"), 3)

    def test_3_work_goes_on_when_the_node_in_use_is_killed(self):
        def write(turn):
            if turn == 20:
                os.kill(WORLD["pids"][db.endpoint], signal.SIGKILL)
            return db.add("killed"), db.transaction(increment("a/killed", "b/killed"))

        with ThreadPoolExecutor() as pool, db.lock("survivor", ttl=120), db.watch("killed") as watch:
            seen = pool.submit(lambda: [int(event.text) for event in islice(watch, 40)])
            added, committed = zip(*together(write, 40))
            self.assertEqual([sorted(added), sorted(committed), seen.result(60)], [list(range(1, 41))] * 3)


if __name__ == "__main__":
    with db:
        unittest.main()
