#!/usr/bin/env python3
"""api.py KAHUNA: kahuna.v1 as JSON over HTTP, on three nodes. tests/clients has it over gRPC."""

import base64
import concurrent.futures
import gzip
import http.client
import json
import pathlib
import re
import socket
import subprocess
import sys
import unittest
import uuid

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, until

ROOT = pathlib.Path(__file__).resolve().parents[2]
CLUSTER = Cluster(sys.argv.pop(1), protocols=["http"])
PORTS = CLUSTER.ports("http")


class Failure(Exception):
    def __init__(self, body, headers):
        super().__init__(body)
        self.code, self.message, self.outcome = body["code"], body["message"], headers["kahuna-outcome"]
        self.reason, self.is_stored = body.get("reason"), headers["kahuna-stored"] == "true"
        assert self.reason == headers["kahuna-reason"]


def b64(text):
    return base64.b64encode(text if isinstance(text, bytes) else text.encode()).decode()


def send(path, body, node=0, verb="POST", **headers):
    connection = http.client.HTTPConnection("127.0.0.1", PORTS[node], timeout=60)
    try:
        named = {name.replace("_", "-"): value for name, value in headers.items()}
        connection.request(verb, path, body, {"content-type": "application/json"} | named)
        response = connection.getresponse()
        return response.status, response.read(), response.headers
    finally:
        connection.close()


def call(method, node=0, **fields):
    status, body, headers = send("/kahuna.v1." + method, json.dumps(fields), node)
    if status != 200:
        raise Failure(json.loads(body), headers)
    return json.loads(body)


def put(key, value, **more):
    return call("Keys/Put", key=key, value=b64(value), **more)


def get(key, **more):
    entry = call("Keys/Get", key=key, **more).get("entry")
    return entry and base64.b64decode(entry["value"]).decode()


def put_step(key, value):
    return {"put": {"key": key, "value": b64(value)}}


def request_id():
    return f"{call('Cluster/Status')['watermark']}:{uuid.uuid4()}"


class Case(unittest.TestCase):
    def fails(self, code, function, *words, says="", reason=None, **fields):
        with self.assertRaises(Failure) as raised:
            function(*words, **fields)
        self.assertEqual((raised.exception.code, raised.exception.outcome), (code, "not-applied"), raised.exception)
        self.assertIn(says, raised.exception.message)
        if reason:
            self.assertEqual(raised.exception.reason, reason)


class Keys(Case):
    def test_left_out_means_durable_and_newest(self):
        first = put("plain", "1")
        put("plain", "2", node=1)
        self.assertEqual(
            [get("plain", node=2), get("plain", revision=0), get("plain", ephemeral=True)], ["2", "1", None]
        )
        self.assertEqual(first["revision"], "0")
        self.assertEqual(send("/v1/keys/plain", None, verb="GET")[1], b"2")
        call("Keys/Delete", key="plain")
        history = call("Keys/History", key="plain")["events"]
        self.assertEqual([each["type"] for each in history], ["TYPE_DELETE", "TYPE_PUT", "TYPE_PUT"])

    def test_conditions(self):
        self.fails("failed_precondition", put, "if", "", if_exists=True)
        put("if", "", ifAbsent=True)
        for wrong in {"if_absent": True}, {"if_revision": 1}, {"if_value": b64("other")}:
            self.fails("failed_precondition", put, "if", "x", **wrong)
        put("if", "1", if_revision=0, if_value="")
        self.fails("failed_precondition", put, "if", "x", if_revision=0)
        self.fails("failed_precondition", call, "Keys/Delete", key="if", if_value="")
        self.assertEqual([call("Keys/Delete", key="if")["deleted"] for _ in range(2)], [True, False])

    def test_times_to_live(self):
        put("ttl", "1", ttl_ms=3_600_000)
        put("ttl", "2", keep_ttl=True)
        self.assertGreater(int(call("Keys/Get", key="ttl")["entry"]["ttlMs"]), 3_000_000)
        call("Keys/Extend", key="ttl", forever=True)
        self.assertNotIn("ttlMs", call("Keys/Get", key="ttl")["entry"])
        self.fails("invalid_argument", call, "Keys/Extend", key="ttl", says="ttl_ms or forever")
        call("Keys/Extend", key="ttl", ttl_ms=1)
        until("the key ends", lambda: get("ttl") is None)
        self.fails("not_found", call, "Keys/Extend", key="ttl", ttl_ms=1)

    def test_pages_show_one_version_and_a_watch_continues_it(self):
        for number in range(7):
            put(f"page/{number}/k", "v" * 900_000)
        page = call("Keys/List", prefix="page/")
        entries, version = page["entries"], page["version"]
        call("Keys/Delete", key="page/6/k")
        while page["nextPageToken"]:
            page = call("Keys/List", node=1, prefix="page/", page_token=page["nextPageToken"])
            self.assertLessEqual(len(page["entries"]), 3)
            entries += page["entries"]
        self.assertEqual([each["key"] for each in entries], [f"page/{number}/k" for number in range(7)])
        polled = call("Keys/Poll", key="page/", prefix=True, after_version=version, wait_ms=30_000)
        self.assertEqual(
            [(each["type"], each["entry"]["key"]) for each in polled["events"]], [("TYPE_DELETE", "page/6/k")]
        )
        self.assertNotIn(
            "events", call("Keys/Poll", node=2, key="page/", prefix=True, token=polled["token"], wait_ms=50)
        )
        self.fails("invalid_argument", call, "Keys/Poll", key="page/", after_version=version + "0", says="future")
        token = call("Keys/List", prefix="page/", limit=1, keys_only=True)["nextPageToken"]
        self.fails("invalid_argument", call, "Keys/List", prefix="other/", page_token=token)

    def test_ephemeral_keys_are_listed(self):
        for name in "abc":
            put(f"memory/{name}", name, ephemeral=True)
        first = call("Keys/List", prefix="memory/", limit=2, ephemeral=True)
        rest = call("Keys/List", prefix="memory/", page_token=first["nextPageToken"], ephemeral=True)
        self.assertEqual([each["value"] for each in first["entries"] + rest["entries"]], [b64(name) for name in "abc"])

    def test_a_key_that_is_not_utf8(self):
        call("Keys/Put", raw_key=b64(b"raw/\xff"))
        [entry] = call("Keys/List", prefix="raw/")["entries"]
        self.assertEqual((entry["key"], entry["rawKey"]), ("raw/\ufffd", b64(b"raw/\xff")))
        self.assertTrue(call("Keys/Delete", raw_key=entry["rawKey"])["deleted"])


class RequestIds(Case):
    def test_a_retry_at_any_node_is_executed_once(self):
        lease = call("Leases/Grant", ttl_ms=60_000)["lease"]
        call("Sequences/Create", name="once", gapless=True)
        state = call("Transactions/Read", keys=["once/commit"])["state"]
        for method, fields in {
            "Keys/Add": {"key": "once/sum"},
            "Keys/Put": {"key": "once/put", "if_absent": True, "lease": lease},
            "Leases/Grant": {"ttl_ms": 60_000},
            "Locks/Acquire": {"name": "once"},
            "Sequences/Next": {"name": "once"},
            "Scripts/Run": {"script": "let n = add 'once/script' 1 return n"},
            "Transactions/Commit": {"states": [state], "writes": [put_step("once/commit", "1")]},
        }.items():
            fields["request_id"] = request_id()
            replies = [call(method, node, **fields) | {"watermark": 0} for node in (0, 1, 2, 0)]
            self.assertEqual(replies, replies[:1] * 4, method)
        self.assertEqual([get("once/sum"), get("once/script")], ["1", "1"])

    def test_a_request_may_be_compressed_with_gzip(self) -> None:
        plain = json.dumps({"key": "packed", "value": b64("v" * 100_000)}).encode()
        for body, encoding, status, text in [
            (gzip.compress(plain), "gzip", 200, b"revision"),
            (gzip.compress(plain)[:-3], "gzip", 400, b"damaged"),
            (gzip.compress(plain + b" " * (5 << 20)), "gzip", 400, b"4 MiB"),
            (plain, "br", 501, b"only with gzip"),
        ]:
            answer = send("/kahuna.v1.Keys/Put", body, content_encoding=encoding)
            self.assertEqual(answer[0], status)
            self.assertIn(text, answer[1])
        self.assertEqual(get("packed"), "v" * 100_000)

    def test_the_encoding_does_not_matter_but_the_content_does(self):
        same = request_id()
        call("Keys/Add", key="coded", request_id=same)
        call("Keys/Add", requestId=same, ephemeral=False, key="coded")
        protobuf = b"\x7a" + bytes([len(same)]) + same.encode() + b"\x0a\x05coded"
        self.assertEqual(send("/kahuna.v1.Keys/Add", protobuf, content_type="application/proto")[0], 200)
        self.assertEqual(get("coded"), "1")
        self.assertEqual(call("Keys/Add", key="coded", amount=5, request_id=same)["value"], "6")

    def test_an_id_that_is_too_old_has_an_unknown_outcome(self):
        old = request_id()
        call("Keys/Add", key="old/sum", request_id=old)
        items = json.dumps({"items": [{"key": f"old/{i}", "value": "", "durability": 1} for i in range(1000)]})
        for _ in range(70):  # a partition remembers 65,536 writes
            self.assertEqual(send("/v1/kv/try-set-many", items)[0], 200)

        def refusal():
            try:
                return self.assertEqual(call("Keys/Add", key="old/sum", request_id=old)["value"], "1")
            except Failure as failure:
                return failure

        failure = until("the reply is no longer recent", refusal)
        self.assertEqual((failure.code, failure.outcome), ("unknown", "id-too-old"))
        self.assertEqual(CLUSTER.run("get", "old/sum").stdout.strip(), "1")

    def test_only_a_refusal_of_the_partition_is_stored(self) -> None:
        def is_stored(method: str, **fields: object) -> bool:
            with self.assertRaises(Failure) as raised:
                call(method, request_id=request_id(), **fields)
            return raised.exception.is_stored

        put("stored/text", "no number")
        self.assertTrue(is_stored("Keys/Add", key="stored/text"))
        self.assertFalse(is_stored("Keys/Add", key="__kahuna:reserved"))

    def test_an_invented_watermark_stops_no_client(self):
        self.fails("invalid_argument", put, "invented", "", request_id=f"{2**62}:a", says="watermark")
        for wrong in "a", "1", "1:", "-1:a", ":a":
            self.fails("invalid_argument", put, "invented", "", request_id=wrong, says="WATERMARK:TEXT")


class LeasesAndLocks(Case):
    def test_a_lease_takes_its_keys_along(self):
        lease = call("Leases/Grant", ttl_ms=60_000)["lease"]
        put("leased", "1", lease=lease)
        self.assertEqual(call("Keys/Get", key="leased")["entry"]["lease"], lease)
        self.assertEqual(call("Leases/Get", lease=lease)["keys"], ["leased"])
        self.assertEqual(call("Leases/Renew", lease=lease)["ttlMs"], "60000")
        self.assertTrue(call("Leases/Revoke", lease=lease)["deleted"])
        until("the key ends", lambda: get("leased") is None)
        self.fails("not_found", call, "Leases/Renew", lease=lease)
        self.fails("not_found", put, "leased", "", lease=lease)

    def await_waiters(self, name, count):
        until(f"{name} has {count} waiters", lambda: int(call("Locks/Get", name=name)["lock"]["waiting"]) == count)

    def test_a_lock_waits_and_is_shared(self):
        first = call("Locks/Acquire", name="queue", about="first")
        self.fails("failed_precondition", call, "Locks/Acquire", name="queue", wait_ms=50)
        self.fails("invalid_argument", call, "Locks/Release", name="queue", says="owner")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waiters = [
                pool.submit(call, "Locks/Acquire", node, name="queue", shared=True, wait_ms=50_000) for node in (1, 2)
            ]
            self.await_waiters("queue", 2)
            leader = pool.submit(call, "Elections/Leader", name="queue", known_token=first["token"], wait_ms=50_000)
            call("Locks/Renew", name="queue", owner=first["owner"])
            self.assertTrue(call("Locks/Release", name="queue", owner=first["owner"])["released"])
            self.assertTrue(all(int(each.result()["token"]) > int(first["token"]) for each in waiters))
            self.assertNotEqual(leader.result().get("leader", {}).get("about"), "first")
        self.fails("failed_precondition", call, "Locks/Renew", name="queue", owner=first["owner"])
        self.assertEqual([len(each["holders"]) for each in call("Locks/List", prefix="queue")["locks"]], [2])

    def test_a_release_or_a_retry_ends_a_wait_for_good(self):
        holder = call("Locks/Acquire", name="ended", ttl_ms=60_000)
        request = {"name": "ended", "owner": "me", "request_id": request_id()}
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waiter = pool.submit(call, "Locks/Acquire", name="ended", owner="you", wait_ms=50_000)
            self.await_waiters("ended", 1)
            call("Locks/Release", 1, name="ended", owner="you")
            self.assertEqual(waiter.exception(timeout=30).outcome, "not-applied")
        self.fails("failed_precondition", call, "Locks/Acquire", **request)
        call("Locks/Release", name="ended", owner=holder["owner"])
        self.fails("failed_precondition", call, "Locks/Acquire", **request, wait_ms=1000)

    def test_a_waiter_that_leaves_gets_no_lock(self):
        holder = call("Locks/Acquire", name="left", ttl_ms=60_000)
        body = b'{"name":"left","owner":"gone","waitMs":60000}'
        for port in PORTS:
            with socket.create_connection(("127.0.0.1", port)) as connection:
                connection.sendall(
                    b"POST /kahuna.v1.Locks/Acquire HTTP/1.1\r\nhost: localhost\r\n"
                    b"content-type: application/json\r\ncontent-length: %d\r\n\r\n%s" % (len(body), body)
                )
                self.await_waiters("left", 1)
            self.await_waiters("left", 0)
        call("Locks/Release", name="left", owner=holder["owner"])
        call("Locks/Acquire", name="left")

    def test_a_wait_ends_before_the_deadline_of_its_client(self):
        call("Locks/Acquire", name="deadline", ttl_ms=60_000)
        _, body, _ = send("/kahuna.v1.Locks/Acquire", '{"name":"deadline","waitMs":200000}', connect_timeout_ms="2000")
        self.assertIn(json.loads(body)["code"], ("failed_precondition", "unknown"))

    def test_a_node_that_stops_answers_its_waiters(self):
        call("Locks/Acquire", name="stop", ttl_ms=600_000)
        for node in 1, 2:  # one of them forwards the request
            with concurrent.futures.ThreadPoolExecutor() as pool:
                waiter = pool.submit(call, "Locks/Acquire", node, name="stop", wait_ms=50_000)
                self.await_waiters("stop", 1)
                CLUSTER.nodes[node].child.terminate()
                self.assertIsInstance(waiter.exception(), Failure)
            self.assertEqual(CLUSTER.nodes[node].wait(), 0)
            CLUSTER.start()
            self.await_waiters("stop", 0)

    def test_sequences(self):
        self.fails("not_found", call, "Sequences/Next", name="ids")
        call("Sequences/Create", name="ids", start=0, increment=10)
        self.fails("already_exists", call, "Sequences/Create", name="ids")
        numbers = call("Sequences/Next", name="ids", count=3)
        self.assertEqual((numbers["first"], numbers["last"]), ("0", "20"))
        call("Sequences/Alter", name="ids", gapless=True, max=10**6)
        self.fails("failed_precondition", call, "Sequences/Next", name="ids", count=10**6)
        self.assertTrue(call("Sequences/Get", name="ids")["gapless"])
        self.assertEqual(call("Sequences/List", prefix="id")["names"], ["ids"])
        self.assertTrue(call("Sequences/Delete", name="ids")["deleted"])


class Transactions(Case):
    def test_one_request(self):
        request = {
            "conditions": [{"key": "run/a", "exists": False}],
            "then": [put_step("run/a", "1"), put_step("far/a", "1")],
            "otherwise": [{"get": "run/a"}, {"delete": "far/a"}, {"get": "run/none"}],
        }
        self.assertTrue(call("Transactions/Run", **request)["succeeded"])
        ran = call("Transactions/Run", **request)
        self.assertEqual((ran["succeeded"], [each["found"] for each in ran["results"]]), (False, [True, True, False]))
        self.assertEqual(ran["results"][0]["entry"]["value"], b64("1"))
        self.fails("invalid_argument", call, "Transactions/Run", then=[{"get": "a", "delete": "a"}], says="exactly one")
        self.fails("invalid_argument", call, "Transactions/Run", conditions=[{"key": "a"}], says="exactly one")

    def test_write_skew_needs_snapshot_isolation(self):
        for name, isolation in ("skew", {}), ("skew-si", {"isolation": "ISOLATION_SNAPSHOT"}):
            states = [call("Transactions/Read", node, keys=[f"{name}/a", f"{name}-b/b"])["state"] for node in (0, 1)]
            call("Transactions/Commit", 2, states=states[:1], writes=[put_step(f"{name}/a", "1")], **isolation)
            second = {"states": states[1:], "writes": [put_step(f"{name}-b/b", "1")], **isolation}
            call("Transactions/Commit", **second) if isolation else self.fails(
                "aborted", call, "Transactions/Commit", **second
            )

    def test_a_new_key_in_a_range_is_a_conflict(self):
        put("range/1", "1")
        first = call("Transactions/Read", range={"bucket": "range"})
        put("range/2", "2")
        second = call("Transactions/Read", 1, state=first["state"], keys=["range/2", "range/1"])
        self.assertEqual([[each["key"] for each in read["entries"]] for read in (first, second)], [["range/1"]] * 2)
        self.fails("aborted", call, "Transactions/Commit", states=[first["state"]], writes=[put_step("count", "1")])
        again = call("Transactions/Read", retry={"states": [second["state"]]}, range={"bucket": "range"})
        call("Transactions/Commit", states=[again["state"]], writes=[put_step("count", str(len(again["entries"])))])
        self.assertEqual(get("count"), "2")

    def test_a_retry_of_an_aborted_commit_gets_the_first_message(self) -> None:
        state = call("Transactions/Read", keys=["lost-twice"])["state"]
        put("lost-twice", "other")
        commit = {"states": [state], "writes": [put_step("lost-twice", "")], "request_id": request_id()}
        for _ in range(2):
            self.fails("aborted", call, "Transactions/Commit", **commit, says="(it has read 'lost-twice')")

    def lose(self, key: str, **fields: object) -> dict[str, object]:
        """Runs an attempt that holds no lock and is aborted. Returns the field `retry` of the next one."""
        read = call("Transactions/Read", keys=[key], **fields)
        self.assertFalse(read["holdsLocks"])
        put(key, "other")
        self.fails(
            "aborted", call, "Transactions/Commit", states=[read["state"]], writes=[put_step(key, "")], says=f"'{key}'"
        )
        return {"states": [read["state"]]}

    def test_a_retry_locks_its_keys_until_any_node_ends_it(self) -> None:
        for end in "Rollback", "Commit":
            key = f"claimed-{end}/k"
            read = call(
                "Transactions/Read", keys=[key], queue=True, retry=self.lose(key, queue=True) | {"writtenKeys": [key]}
            )
            read = call("Transactions/Read", 1, keys=[key], queue=True, state=read["state"])
            self.assertEqual(
                (read["queues"], read["holdsLocks"], read["entries"][0]["value"]), (True, True, b64("other"))
            )
            call(f"Transactions/{end}", 2, states=[read["state"]])
        self.fails("invalid_argument", call, "Transactions/Rollback", says="states")

    def test_a_client_that_does_not_queue_gets_locks_after_three_conflicts(self) -> None:
        retry = self.lose("starved/k", retry=self.lose("starved/k", retry=self.lose("starved/k")))
        first = call("Transactions/Read", keys=["starved/k"], retry=retry)
        put("starved-later/k", "")
        second = call("Transactions/Read", 1, keys=["starved-later/k"], state=first["state"])
        self.assertEqual((first["holdsLocks"], second.get("entries", [])), (True, []))
        call(
            "Transactions/Commit",
            states=[first["state"], second["state"]],
            writes=[put_step("starved/k", "")],
            isolation="ISOLATION_SNAPSHOT",
        )

    def test_a_queued_read_keeps_the_snapshot_if_an_earlier_read_has_changed(self) -> None:
        first = call("Transactions/Read", keys=["stale-a/k"], queue=True)
        put("stale-a/k", "")
        self.lose("stale-b/k", queue=True)
        second = call("Transactions/Read", 1, keys=["stale-b/k"], queue=True, state=first["state"])
        self.assertEqual((second["holdsLocks"], second.get("entries", [])), (False, []))
        self.fails(
            "aborted",
            call,
            "Transactions/Commit",
            states=[second["state"]],
            writes=[put_step("never", "")],
            says="'stale-",
        )

    def test_wrong_states_are_refused(self):
        one, other = (call("Transactions/Read", keys=["a", "b"])["state"] for _ in range(2))
        for states in [], [one, other], [b64(base64.b64decode(one)[:-1])], [""]:
            self.fails("invalid_argument", call, "Transactions/Commit", states=states, writes=[put_step("never", "")])

    def test_a_fence_holds_only_while_its_lock_does(self):
        def writes(token):
            fence, step = {"lock": "fence", "token": token}, put_step("fenced", "")
            results = []
            for reads, isolation in (0, 0), (1, 0), (1, 1):
                states = [call("Transactions/Read", keys=["fenced"])["state"]] * reads
                try:
                    results.append(
                        bool(
                            call(
                                "Transactions/Commit", states=states, writes=[step], fences=[fence], isolation=isolation
                            )
                        )
                    )
                except Failure as failure:
                    results.append(failure.code != "failed_precondition")
            return results

        self.assertEqual(writes(0), [False] * 3)
        hold = call("Locks/Acquire", name="fence")
        call("Locks/Renew", name="fence", owner=hold["owner"])
        self.assertEqual(writes(hold["token"]), [True] * 3)
        call("Transactions/Commit", fences=[{"lock": "fence", "token": hold["token"]}])
        call("Scripts/Run", script=f"require lock fence token {hold['token']}")
        self.fails("failed_precondition", call, "Transactions/Commit", fences=[{"lock": "fence", "token": 5}])
        self.fails("invalid_argument", call, "Transactions/Commit", fences=[{"lock": "fence"}], says="token")
        call("Locks/Release", name="fence", owner=hold["owner"])
        self.assertEqual(writes(hold["token"]) + writes(int(hold["token"]) + 1), [False] * 6)
        later = call("Locks/Acquire", name="fence")
        self.assertEqual(writes(hold["token"]) + writes(later["token"]), [False] * 3 + [True] * 3)

    def test_each_sharer_has_a_fence_of_its_own(self) -> None:
        def commit(key: str, *holds: dict[str, str], lock: str = "sharers") -> None:
            call(
                "Transactions/Commit",
                writes=[put_step(key, "")],
                fences=[{"lock": lock, "token": each["token"]} for each in holds],
            )

        first, second, last = (call("Locks/Acquire", name="sharers", shared=True, ttl_ms=600_000) for _ in range(3))
        call("Locks/Release", name="sharers", owner=last["owner"])
        for key in "abcdefgh":  # in several partitions
            commit(f"shared-{key}", first, second)
            self.fails("failed_precondition", commit, f"shared-{key}", last)
        self.fails("invalid_argument", commit, "never", first, lock="x" * 9000)

    def test_a_script_lists_keys_whatever_their_values(self):
        for number in range(34):
            put(f"heavy/{number}", "v" * (1 << 20))
        for script in (
            "let all = get keys by bucket heavy",
            "let all = scan keys by prefix heavy",
            "let all = get keys by bucket heavy set 'heavy/0' 1",
        ):
            self.assertEqual(call("Scripts/Run", script=script + " return count(all)")["values"][0]["value"], b64("34"))

    def test_large_transactions(self):
        keys = [f"bulk/{number}" for number in range(5000)]
        self.assertTrue(
            call("Transactions/Run", then=[put_step(key, "a" * 900) for key in keys], request_id=request_id())[
                "succeeded"
            ]
        )
        first = call("Transactions/Read", keys=keys[:2500])
        second = call("Transactions/Read", 1, keys=keys[2500:], state=first["baseState"])
        self.assertEqual(len(first["entries"] + second["entries"]), len(keys))
        put(keys[-1], "changed")
        self.fails(
            "aborted",
            call,
            "Transactions/Commit",
            states=[first["state"], second["state"]],
            writes=[put_step(keys[0], "b")],
        )
        self.fails("invalid_argument", call, "Transactions/Run", then=[{"delete": keys[0]}] * 100_001, says="100000")
        self.assertEqual(get(keys[0]), "a" * 900)
        self.assertEqual(len(call("Transactions/Run", then=[{"get": "bulk/none"}] * 100_000)["results"]), 100_000)
        call(
            "Scripts/Run",
            script="let all = get keys by bucket bulk for k in all do delete (k) end",
            request_id=request_id(),
        )
        self.assertNotIn("entries", call("Transactions/Read", range={"bucket": "bulk"}))

    def test_scripts(self):
        ran = call(
            "Scripts/Run",
            script="return [@a + @b, 2]",
            parameters=[{"name": "a", "value": "x"}, {"name": "@b", "value": "y"}],
        )
        self.assertEqual([each.get("value") for each in ran["values"]], [b64("xy"), b64("2")])
        self.assertFalse(call("Scripts/Run", script="get nothing")["succeeded"])
        self.assertIn("Write (k)", call("Scripts/Run", script="let k = 'a' set k 1")["warning"])
        call("Sequences/Create", name="orders")
        order = {
            "script": "let id = next orders set ('order/' + to_string(id)) 'tea' return id",
            "request_id": request_id(),
        }
        self.assertEqual(
            [call("Scripts/Run", node, **order)["values"][0]["value"] for node in range(3)], [b64("1")] * 3
        )
        self.assertEqual([each["key"] for each in call("Keys/List", prefix="order/")["entries"]], ["order/1"])
        self.fails("failed_precondition", call, "Scripts/Run", script="get ('__kahuna:' + 'roster')", says="reserved")
        self.fails("failed_precondition", call, "Scripts/Run", script="throw 'sold out'", says="sold out")
        self.fails("invalid_argument", call, "Scripts/Run", script="if {", says="line 1", reason="syntax")
        self.fails(
            "failed_precondition",
            call,
            "Scripts/Run",
            script="throw 'Syntax error in the order'",
            reason="script-failed",
        )

    def test_failures_keep_their_reasons_at_every_node(self) -> None:
        call("Sequences/Create", name="short", max=1, gapless=True)
        call("Sequences/Next", name="short")
        for node in range(3):
            self.fails("failed_precondition", call, "Sequences/Next", node, name="short", reason="sequence-exhausted")
            self.fails("not_found", put, "never", "", node=node, lease="0000000000000001", reason="lease-ended")

    def test_explicit_locks_last_until_any_node_ends_them(self) -> None:
        def is_locked(key: str) -> bool:
            status, body, _ = send("/v1/keys/" + key, "", verb="PUT")
            return status == 503 and json.loads(body)["reason"] == "locked"

        def holds(name: str, end: str) -> bool:
            keys = [f"{name}/read", f"{name}-shared/k", f"{name}-range/k"]
            read = call(
                "Transactions/Read",
                takeLocks=[{"key": keys[1], "shared": True}, {"range": {"bucket": f"{name}-range"}}],
            )
            read = call("Transactions/Read", 1, state=read["state"], keys=keys[:1], locks=True)
            self.assertTrue(read["holdsLocks"] and read["renews"])
            call("Transactions/Renew", 2, states=[read["state"]])
            if not all(map(is_locked, keys)):
                return False  # the locks have expired on a busy machine
            call(
                f"Transactions/{end}",
                2,
                states=[read["state"]],
                **{"writes": [put_step(keys[0], "")]} if end == "Commit" else {},
            )
            return not any(map(is_locked, keys))

        for end in "Commit", "Rollback":
            self.assertTrue(any(holds(f"held-{end}{number}", end) for number in range(5)))

    def test_a_read_before_a_lock_keeps_its_time(self) -> None:
        for writes in [], [put_step("never", "")]:
            first = call("Transactions/Read", keys=["before/k"])
            put("before/k", "")
            second = call("Transactions/Read", 1, state=first["state"], keys=["before/k", "after/k"], locks=True)
            self.fails(
                "aborted", call, "Transactions/Commit", states=[second["state"]], writes=writes, reason="conflict"
            )

    def test_a_read_only_transaction_neither_locks_nor_writes(self) -> None:
        read = call("Transactions/Read", keys=["only/k"], readOnly=True, queue=True, retry=self.lose("only/k"))
        self.assertFalse(read["queues"] or read["holdsLocks"])
        self.fails(
            "invalid_argument",
            call,
            "Transactions/Read",
            state=read["state"],
            keys=["k"],
            locks=True,
            reason="read-only",
        )
        self.fails(
            "invalid_argument",
            call,
            "Transactions/Commit",
            states=[read["state"]],
            writes=[{"delete": "k"}],
            reason="read-only",
        )

    def test_a_commit_writes_under_a_lease_and_keeps_a_time_to_live(self) -> None:
        lease = call("Leases/Grant", ttlMs=600_000)["lease"]
        put("kept", "", ttlMs=3_600_000)
        keys = [f"leased-{name}/k" for name in "abcdefgh"]  # in several partitions
        writes = [{"put": {"key": key, "lease": lease}} for key in keys] + [{"put": {"key": "kept", "keepTtl": True}}]
        commit = {"writes": writes, "requestId": request_id()}
        version = call("Transactions/Commit", **commit)["version"]
        self.assertEqual(call("Leases/Get", lease=lease)["keys"], keys)
        self.assertGreater(int(call("Keys/Get", key="kept")["entry"]["ttlMs"]), 3_000_000)
        call("Leases/Revoke", lease=lease)
        until("the keys end", lambda: all(get(key) is None for key in keys))
        self.assertEqual(call("Transactions/Commit", 1, **commit)["version"], version)
        self.fails("not_found", call, "Transactions/Commit", writes=writes, reason="lease-ended")
        self.fails(
            "invalid_argument", call, "Transactions/Commit", writes=[{"put": {"key": "k", "keepTtl": True, "ttlMs": 1}}]
        )
        self.fails("invalid_argument", call, "Transactions/Run", then=writes, says="Transactions/Commit")


class Protocol(Case):
    def test_wrong_requests_name_their_fault(self):
        for fields, says in [
            ({"ifAbsnet": True}, "if_absent"),
            ({"ttlMs": 1, "ttl_ms": 1}, "twice"),
            ({"ttl_ms": 0}, "1 to"),
            ({"ttl_ms": "soon"}, "whole number"),
            ({"value": "not base64!"}, "base64"),
            ({"lease": ""}, "lease"),
            ({"if_absent": True, "if_exists": True}, ""),
            ({"key": ""}, "key"),
            ({"key": "__kahuna:roster"}, ""),
        ]:
            self.fails("invalid_argument", call, "Keys/Put", **{"key": "wrong"} | fields, says=says)
        self.assertIsNone(get("wrong"))
        self.fails("invalid_argument", put, "wrong", "v" * (1 << 20) + "v")
        path = "/kahuna.v1.Keys/Put"
        self.assertEqual(
            [
                send(path, "{")[0],
                send(path, "{}", content_type="text/plain")[0],
                send(path, None, verb="GET")[0],
                send(path + "s", "{}")[0],
                send(path, b"\x0a\x01a\x60\x01", content_type="application/proto")[0],
                send("/kahuna.v1.Keys/Watch", "{}")[0],
                send(path, " " * (5 << 20))[0],
            ],
            [400, 415, 405, 404, 400, 501, 400],
        )

    def test_the_openapi_document_has_every_method_and_message(self):
        text = send("/v1/openapi.json", None, verb="GET")[1].decode()
        document, proto = json.loads(text), (ROOT / "kahuna/gateway/grpc/proto/kahuna_v1.proto").read_text()
        methods = [
            f"/kahuna.v1.{service}/{method}"
            for service, body in re.findall(r"(?s)service (\w+) \{(.*?)\n\}", proto)
            for method in re.findall(r"rpc (\w+)\(\w+\) returns \(\w+\)", body)
        ]
        self.assertEqual(sorted(methods), sorted(path for path in document["paths"] if path.startswith("/kahuna")))
        self.assertTrue(all(document["paths"][path]["post"]["description"] for path in methods))
        self.assertLessEqual(
            set(re.findall(r'"#/components/schemas/([^"]+)"', text)), set(document["components"]["schemas"])
        )

    def test_the_manual_is_right(self):
        examples = re.findall(r"(?s)```sh\n(.*?)```", (ROOT / "docs/reference/api.md").read_text())
        script = "\n".join(each for each in examples if "api " in each).replace(":8081", f":{PORTS[0]}")
        printed = subprocess.run(["bash", "-ec", script], stdout=subprocess.PIPE, text=True, check=True).stdout
        self.assertEqual(printed.splitlines(), re.findall(r"# prints (.*)", script))


if __name__ == "__main__":
    with CLUSTER:
        unittest.main()
