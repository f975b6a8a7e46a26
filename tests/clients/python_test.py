"""The installed Python client against the nodes that run.py starts."""
import asyncio
import contextlib
import json
import os
import pathlib
import signal
import socket
import ssl
import subprocess
import tempfile
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from itertools import islice

import kahuna

WORLD = json.loads(os.environ["WORLD"])
db = kahuna.Client(timeout=60)


def cli(*words):
    return subprocess.run([WORLD["program"], *words, "--timeout", "60"], check=True, capture_output=True, text=True).stdout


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

    def test_bad_input_is_refused(self):
        for call in (lambda: db.put("", "x"), lambda: db.put("k", 1), lambda: db.put("k", "", ttl=0),
                     lambda: db.put("k", bytes(2**20 + 1)), lambda: db.put("k", bytes(9 << 20)), lambda: db.add("k", 2**63),
                     lambda: db.put("k", "", if_revision="1"), lambda: db.put("k", "", if_revision=False),
                     lambda: db.watch("k", after="w1.x"),
                     lambda: db.lock("k", ttl=float("nan")), lambda: kahuna.Client([]), lambda: kahuna.Client(user="ada"),
                     lambda: db.put("k", "", if_absent="false"), lambda: db.put("k", "", ttl=True), lambda: db.get("k", at=0),
                     lambda: db.put("k", "", ttl=1, keep_ttl=True), lambda: db.put("k", "", if_revision=True),
                     lambda: db.put("\ud800", ""), lambda: db.transaction(asyncio.sleep), lambda: kahuna.Client(("host", 1)),
                     lambda: kahuna.Client("https://127.0.0.1:1"), lambda: db.transaction(lambda txn: txn).put("k", "")):
            self.assertRaises(kahuna.InvalidRequest, call)
        self.assertRaises(kahuna.Unavailable, kahuna.Client(WORLD["http"], timeout=0.2).put, "k", "")

    def test_pasted_input_is_read(self):
        with kahuna.Client(f"\ufeff http://{db.endpoint}/,\r\n", timeout=60) as pasted:
            pasted.run("\ufeffset `fruit/apple` 1\r\nset `odd//1` 1\r\nset `odd/2` 1\r\n")
        self.assertEqual([[entry.key for entry in db.scan(name)] for name in ("fruit/", "odd/")], [["fruit/apple"], ["odd//1"]])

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
        self.assertRaises(ZeroDivisionError, db.transaction, lambda txn: (txn.delete("guarded"), 1 / 0))
        with self.assertRaises(kahuna.Conflict):
            db.transaction(lambda txn: (txn.get("guard/k"), db.add("guard/k"), txn.delete("guarded")), timeout=0.1)
        self.assertEqual(db.get("guarded").text, "3")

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
        self.assertEqual({event.key for event in islice(db.watch("w/", prefix=True, after=half.token), 2)}, {"w/b", "w/c"})

    def test_a_watch_finds_the_other_members(self):
        (only, pid), (other, _), _ = WORLD["pids"].items()
        watch = kahuna.Client(only, timeout=60).watch("roams")
        kahuna.Client(other, timeout=60).put("roams", "1")
        with frozen(pid):
            self.assertEqual(next(watch).text, "1")

    def test_another_cluster_ends_a_watch(self):
        @contextlib.contextmanager
        def new_cluster():
            words = [WORLD["program"], "server", "--listen", WORLD["spare"], "--partitions", "1", "--data"]
            with tempfile.TemporaryDirectory() as data, subprocess.Popen([*words, data], stderr=subprocess.DEVNULL) as node:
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
        told = []
        with self.assertRaisesRegex(kahuna.LockLost, "force"), db.lock("forced", ttl=600, on_lost=told.append):
            cli("unlock", "forced", "--force")
        self.assertEqual(len(told), 1)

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
            self.assertRaises(kahuna.UnknownOutcome, lossy.add, "forgotten")
            self.assertEqual(db.get("forgotten").text, "1")

    def test_write_without_any_answer_is_unknown(self):
        with self.assertRaises(kahuna.UnknownOutcome):
            for timeout in (0.3, 3, 30):  # a busy machine may not even send it in time
                with contextlib.suppress(kahuna.Unavailable):
                    kahuna.Client(WORLD["lossy"], timeout=timeout).add("mute")
        self.assertIn(db.add("mute", 0), (0, 1))

    def test_forked_child_has_its_own_operation_ids(self):
        db.add("forked")
        if not (child := os.fork()):
            try:
                db.add("forked")
            finally:
                os._exit(0)
        os.waitpid(child, 0)
        self.assertEqual(db.add("forked"), 3)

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
        self.assertRaisesRegex(kahuna.AccessDenied, "lacks the right", add, "salaries", tls=ada)
        self.assertRaises(kahuna.AccessDenied, add, "shop/n", tls=tls, user="root", password="wrong")
        self.assertRaises(kahuna.AccessDenied, add, "shop/n", tls=tls)
        for wrong in ({}, {"tls": other}, {"tls": tls, "endpoint": WORLD["secured"].replace("127.0.0.1", "localhost")}):
            self.assertRaises(kahuna.Unavailable, add, "shop/n", token=token, timeout=0.2, **wrong)


class FailoverTest(unittest.TestCase):
    """These run last, and in this order."""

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
