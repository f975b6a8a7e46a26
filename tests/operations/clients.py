#!/usr/bin/env python3
"""An operator finds a client, closes its connection, and limits its user.

clients.py KAHUNA
"""

import base64
import contextlib
import http.client
import json
import pathlib
import re
import socket
import sys
import time
import unittest
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Process, http2, until
from harness.resp import Client, ErrorReply, Unanswered, encode
from operations.servers import PROGRAM, WithNodes, fetch


def address_of(client: Client) -> str:
    host, port = client.socket.getsockname()
    return f"{host}:{port}"


def is_closed(client: Client) -> bool:
    try:
        client("PING")
    except Unanswered:
        return True
    return False


class WithRedis(WithNodes):
    def redis(self, node: int = 0) -> Client:
        return self.enterContext(Client(self.founders[node].ports["redis"]))


class Connections(WithRedis):
    def test_the_busiest_connection_is_first_and_any_can_be_closed(self) -> None:
        self.start_cluster()
        idle, other = self.redis(1), self.redis(2)
        idle("CLIENT", "SETNAME", "billing")
        with Process(
            PROGRAM,
            "bench",
            "--workload=put",
            "--rate=200",
            "--duration=5m",
            "--connections=1",
            "--keys=100",
            "--timeout=60",
            "--endpoints",
            self.founders[0].address(),
        ) as load:
            first: Any = load.until(
                "the load is first",
                lambda: next(
                    (each for each in self.json("clients")["clients"][:1] if each["requests_per_second"] > 0), None
                ),
            )
        self.assertEqual(first["protocol"], "native")
        self.assertGreater(first["work_ms_per_second"], 0)

        listed = {each["address"]: each for each in self.json("clients", "--limit=1000")["clients"]}
        self.assertEqual(
            [listed[address_of(idle)][field] for field in ("name", "protocol", "node")], ["billing", "redis", "n2"]
        )
        self.assertRegex(self.done("clients", "--limit=1"), r"and \d+ more")
        self.assertIn("billing", fetch(self.founders[0].ports["http"], "/dashboard/clients")[1])

        self.assertEqual(self.done("clients", "close", address_of(idle)), "closed 1 connection\n")
        until("it is closed", lambda: is_closed(idle))
        self.assertFalse(is_closed(other))
        self.refused(1, "no such connection", "clients", "close", "192.0.2.1")
        self.refused(2, "usage", "clients", "close")
        self.refused(2, "name an IP address", "clients", "close", "localhost")

    def test_client_kill_takes_the_filters_of_redis(self) -> None:
        self.start_single("--loops=2")
        self.await_cluster()
        admin, by_address, by_id, subscriber, spared = (self.redis() for _ in range(5))
        self.assertEqual([each("PING") for each in (by_address, spared)], ["PONG"] * 2)
        subscriber("SUBSCRIBE", "news")
        self.assertEqual(admin("CLIENT", "KILL", address_of(by_address)), "OK")
        self.assertEqual(admin("CLIENT", "KILL", "ID", by_id("CLIENT", "ID")), 1)
        self.assertEqual(admin("CLIENT", "KILL", "TYPE", "pubsub"), 1)
        until("they are closed", lambda: all(map(is_closed, (by_address, by_id, subscriber))))
        self.assertEqual(admin("CLIENT", "KILL", "ADDR", address_of(admin)), 0)
        for words, error in (
            (("192.0.2.1:1",), "No such client"),
            (("TYPE", "odd"), "Unknown client type"),
            (("ID", "0"), "client-id"),
        ):
            with self.assertRaisesRegex(ErrorReply, error):
                admin("CLIENT", "KILL", *words)
        self.assertFalse(is_closed(spared))
        self.assertEqual(admin("CLIENT", "KILL", "TYPE", "normal", "SKIPME", "no"), 2)


class Transactions(WithNodes):
    def test_a_session_and_its_locks_are_listed_and_ended(self) -> None:
        self.start_cluster()

        def post(route: str, **body: object) -> Any:
            return json.loads(
                fetch(
                    self.founders[1].ports["http"], f"/v1/kv/{route}", body | {"coordinatorKey": "c", "durability": 1}
                )[1]
            )

        self.assertIn("no session", self.done("clients", "transactions"))
        session = post("start-tx-session", timeout=200_000)["transactionId"]
        post("try-set", key="stock/1", value="MQ==", transactionId=session, operationIdHigh=1, operationIdLow=1)
        post(
            "try-acquire-exclusive-lock",
            key="stock/1",
            expiresMs=200_000,
            transactionId=session,
            operationIdHigh=1,
            operationIdLow=2,
        )
        rows = {each["kind"]: each for each in self.json("clients", "transactions")["transactions"]}
        self.assertEqual((rows["session"]["node"], rows["session-locks"]["name"]), ("n2", "stock/1"))
        self.assertEqual(rows["session"]["id"], rows["session-locks"]["id"])

        self.done("clients", "end", rows["session"]["id"])
        self.assertEqual(self.json("clients", "transactions")["transactions"], [])
        self.done("put", "stock/1", "other")
        self.assertEqual(post("commit-tx-session", transactionId=session)["type"], 102)
        self.refused(1, "no such transaction", "clients", "end", rows["session"]["id"])
        self.refused(2, "name an ID", "clients", "end", "7")


class Holds(WithNodes):
    def test_a_hold_is_listed_until_its_release(self) -> None:
        self.start_cluster()
        version = self.done("hold", "migration", "--ttl=7d").strip()
        (hold,) = self.json("holds")["holds"]
        self.assertEqual((hold["name"], hold["version"]), ("migration", version))
        self.assertGreater(hold["left_ms"], 6 * 86_400_000)
        self.assertRegex(self.done("holds"), r"Z +\d+ ?d.* migration\n")
        self.done("hold", "migration", "--release")
        self.assertEqual(self.json("holds"), {"holds": []})


class Users(WithRedis):
    def setUp(self) -> None:
        super().setUp()
        password = self.place / "password"
        password.write_text("a long secret")
        self.root, self.ada = ((f"--user={name}", f"--password-file={password}") for name in ("root", "ada"))
        self.flags = f"--root-password-file={password}", "--slow-request-ms=100", "--loops=2"
        self.start_single(*self.flags)
        until("root is known", lambda: self.kahuna("role", "list", *self.root).returncode == 0)
        self.done("role", "add", "team", *self.root)
        self.done("role", "grant", "team", "write", "", *self.root)
        for user in "ada", "bob":
            self.done("user", "add", user, f"--new-password-file={password}", *self.root)
            self.done("user", "grant", user, "team", *self.root)

    def signed_in(self, user: str) -> Client:
        client = self.redis()
        client("AUTH", user, "a long secret")
        return client

    def test_a_rate_slows_its_user_and_the_slow_log_names_the_cause(self) -> None:
        self.done("limit", "set", "ada", "--requests=2", *self.root)
        ada, bob, root = map(self.signed_in, ("ada", "bob", "root"))
        ada("CLIENT", "SETNAME", "importer")
        began = time.monotonic()
        self.assertEqual([ada("SET", f"team/{i}", "a secret value") for i in range(6)], ["OK"] * 6)
        self.assertGreater(time.monotonic() - began, 2)

        slow = self.json("clients", "slow", "--limit=200", *self.root)["slow_requests"]
        throttled = [each for each in slow if each["waited_for"] == "user-limit"]
        self.assertTrue(throttled, slow)
        for each in throttled:
            self.assertEqual(
                [each[field] for field in ("user", "name", "address", "operation")],
                ["ada", "importer", address_of(ada), "set"],
            )
            self.assertRegex(each["key"], r"^team/\d$")
        self.assertRegex(self.founders[0].log(), r"event=slow-request .* user=ada key=team/\d")
        self.assertNotIn("a secret value", self.founders[0].log() + str(root("SLOWLOG", "GET", -1)))

        self.assertIn("importer", str(root("SLOWLOG", "GET", -1)))
        self.assertIn("importer", str(ada("SLOWLOG", "GET", -1)))
        self.assertNotIn("importer", str(bob("SLOWLOG", "GET", -1)))
        for words in ("SLOWLOG", "RESET"), ("CLIENT", "KILL", "USER", "ada"):
            with self.assertRaisesRegex(ErrorReply, "NOPERM"):
                bob(*words)
        root("SLOWLOG", "RESET")
        self.assertNotIn("importer", str(root("SLOWLOG", "GET", -1)))

    def test_the_slow_log_does_not_blame_the_disks_for_a_script(self) -> None:
        script = self.place / "script"
        script.write_text("sleep 200 return 1")
        self.done("run", str(script), *self.root)
        slow = self.json("clients", "slow", "--limit=200", *self.root)["slow_requests"]
        self.assertEqual([each["waited_for"] for each in slow if each["operation"] == "script"], ["script"])

    def test_every_kind_of_redis_command_counts_for_a_rate(self) -> None:
        self.signed_in("root")("MSET", "a", "x" * 5000, "b", "x" * 5000)
        ada = self.signed_in("ada")

        def is_slowed(limit: str, *commands: tuple[str, ...]) -> bool:
            """The commands are worth 1.5 s of the limit, and the next command pays for them."""
            self.done("limit", "set", "ada", limit, *self.root)
            began = time.monotonic()
            ada.socket.sendall(b"".join(encode(*each) for each in commands))
            for _ in commands:
                ada.reply()
            ada("GET", "absent")
            took = time.monotonic() - began
            self.done("limit", "remove", "ada", *self.root)
            return took > 1

        self.assertTrue(is_slowed("--requests=20", *[("INCR", "count")] * 30))
        self.assertTrue(is_slowed("--bytes=6700", ("MGET", "a", "b")))
        self.assertTrue(is_slowed("--bytes=3300", ("MULTI",), ("GET", "a"), ("EXEC",)))
        self.assertTrue(is_slowed("--bytes=3300", ("PUBLISH", "news", "x" * 5000)))

    def test_a_refusal_before_the_check_of_a_password_keeps_the_connection(self) -> None:
        connection = self.enterContext(
            contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.founders[0].ports["http"], timeout=60))
        )
        credentials = base64.b64encode(b"bob:a long secret").decode()
        for _ in range(3):
            # One write, so that the node has the whole request when it refuses it.
            connection.send(
                b"POST /kahuna.v1.None/Put HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\n"
                b"Authorization: Basic %s\r\nContent-Length: 2\r\n\r\n{}" % credentials.encode()
            )
            response = http.client.HTTPResponse(connection.sock)
            response.begin()
            response.read()
            self.assertEqual(response.status, 404)

    def test_a_limit_of_connections_changes_at_run_time_and_outlasts_a_restart(self) -> None:
        self.done("limit", "set", "ada", "--connections=2", "--bytes=1MiB/s", *self.root)
        self.founders[0].restart(*self.flags)
        until(
            "the limit is stored", lambda: re.search(r"none +1.0 MiB +2 +ada", self.kahuna("limit", *self.root).stdout)
        )
        first, second = self.signed_in("ada"), self.signed_in("ada")
        with self.assertRaisesRegex(ErrorReply, "limit of 2 connections"):
            self.signed_in("ada")
        refused = self.kahuna("put", "key", "value", "--timeout=3", *self.ada)
        self.assertNotEqual(refused.returncode, 0)
        self.signed_in("bob")

        self.done("limit", "set", "ada", "--connections=0", *self.root)
        self.done("put", "key", "value", *self.ada)
        self.assertEqual(
            self.json("limit", *self.root)["limits"],
            [{"user": "ada", "requests_per_second": 0, "bytes_per_second": 1 << 20, "connections": 0}],
        )
        self.done("clients", "close", "--of-user=ada", *self.root)
        until("its connections are closed", lambda: is_closed(first) and is_closed(second))
        self.done("limit", "remove", "ada", *self.root)
        self.refused(1, "has no limit", "limit", "remove", "ada", *self.root)

    def post(self, port: str, path: str, authorization: str, **body: object) -> tuple[int, Any]:
        """Each request has a new connection."""
        with contextlib.closing(
            http.client.HTTPConnection("127.0.0.1", self.founders[0].ports[port], timeout=60)
        ) as connection:
            headers = {"Authorization": authorization, "Content-Type": "application/json"}
            connection.request("POST", path, json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, json.loads(response.read())

    def grpc_call(self, path: str, authorization: str, request: bytes) -> bytes:
        """Returns the reply's message, or nothing if the call has failed."""
        with socket.create_connection(("127.0.0.1", self.founders[0].ports["http"]), timeout=60) as connection:
            connection.sendall(
                http2.MAGIC
                + http2.frame(http2.SETTINGS, 0, 0)
                + http2.head(1, "POST", path, content_type="application/grpc", authorization=authorization)
                + http2.frame(http2.DATA, http2.END_STREAM, 1, http2.message(request))
            )
            with connection.makefile("rb") as frames:
                while head := frames.read(9):
                    payload = frames.read(int.from_bytes(head[:3]))
                    if head[3] == http2.DATA:
                        return payload[len(http2.message(b"")) :]
                    if head[3] == http2.HEADERS and head[4] & http2.END_STREAM:
                        break
        return b""

    def test_renewals_and_releases_of_every_protocol_pass_the_limits_of_their_user(self) -> None:
        self.done("role", "grant", "team", "admin", "", *self.root)
        basic = "Basic " + base64.b64encode(b"ada:a long secret").decode()
        token = self.post("etcd", "/v3/auth/authenticate", "", name="ada", password="a long secret")[1]["token"]

        def http_call(path: str, **body: object) -> Any:
            status, reply = self.post("http", path, basic, **body)
            self.assertEqual(status, 200, (path, reply))
            return reply

        def etcd_call(path: str, **body: object) -> Any:
            status, reply = self.post("etcd", f"/v3/{path}", token, **body)
            self.assertEqual(status, 200, (path, reply))
            return reply

        rest_lock = {"resource": "rest", "owner": "YQ==", "expiresMs": 600_000, "durability": 1}
        self.assertEqual(http_call("/v1/locks/try-lock", **rest_lock)["type"], 0)
        http_call("/kahuna.v1.Locks/Acquire", name="v1", owner="a", ttlMs=600_000)
        name, owner = http2.field(1, b"grpc"), http2.field(2, b"a")
        grpc_lock = name + owner + http2.field(3, 600_000) + http2.field(4, 1)
        self.grpc_call("/Locker/TryLock", basic, grpc_lock)
        lease = etcd_call("lease/grant", TTL=600)["ID"]
        key = etcd_call("lock/lock", name="ZXRjZA==", lease=lease)["key"]

        only = self.signed_in("ada")
        self.done("limit", "set", "ada", "--bytes=100", "--connections=1", *self.root)
        only("SET", "large", "x" * 100_000)  # the rate is spent for a quarter of an hour
        self.assertEqual(self.post("http", "/kahuna.v1.Locks/Get", basic, name="v1")[0], 503)
        self.assertEqual(self.post("etcd", "/v3/kv/range", token, key="YQ==")[0], 429)
        self.assertEqual(self.grpc_call("/Locker/GetLock", basic, name + http2.field(2, 1)), b"")

        self.assertEqual(http_call("/v1/locks/try-extend", **rest_lock)["type"], 2)
        self.assertEqual(http_call("/v1/locks/try-unlock", **rest_lock)["type"], 3)
        self.assertIn(http2.field(2, 2), self.grpc_call("/Locker/TryExtendLock", basic, grpc_lock))
        self.assertIn(http2.field(2, 3), self.grpc_call("/Locker/Unlock", basic, name + owner + http2.field(3, 1)))
        http_call("/kahuna.v1.Locks/Renew", name="v1", owner="a", ttlMs=600_000)
        self.assertTrue(http_call("/kahuna.v1.Locks/Release", name="v1", owner="a")["released"])
        self.assertEqual(etcd_call("lease/keepalive", ID=lease)["result"]["TTL"], "600")
        etcd_call("lock/unlock", key=key)
        self.done("limit", "set", "ada", "--connections=0", *self.root)
        etcd_call("lease/revoke", ID=lease)
        self.assertEqual(self.json("locks", *self.root)["locks"], [])

    def test_a_new_user_does_not_get_the_limit_of_a_deleted_one(self) -> None:
        for user in "ada", "bob":
            self.done("limit", "set", user, "--requests=5", *self.root)
        self.done("user", "delete", "ada", *self.root)
        self.assertEqual([each["user"] for each in self.json("limit", *self.root)["limits"]], ["bob"])

    def test_a_new_user_does_not_see_the_slow_commands_of_a_deleted_one(self) -> None:
        self.done("limit", "set", "ada", "--requests=2", *self.root)
        ada = self.signed_in("ada")
        until("a command is slow", lambda: ada("SET", "private", 1) and "private" in str(ada("SLOWLOG", "GET", -1)))
        self.done("user", "delete", "ada", *self.root)
        self.done("user", "add", "ada", f"--new-password-file={self.place / 'password'}", *self.root)
        self.assertNotIn("private", str(self.signed_in("ada")("SLOWLOG", "GET", -1)))
        self.assertIn("private", str(self.signed_in("root")("SLOWLOG", "GET", -1)))

    def test_only_its_owner_and_admins_change_a_hold(self) -> None:
        bob = "--user=bob", self.ada[1]
        for name in "first", "second":
            self.done("hold", name, *self.ada)
        self.done("hold", "first", "--ttl=2h", *self.root)
        self.assertEqual([each["user"] for each in self.json("holds", *bob)["holds"]], ["ada", "ada"])
        for change in "--release", "--ttl=1s":
            self.refused(6, "belongs to user 'ada'", "hold", "first", change, *bob)
        self.done("hold", "first", "--release", *self.ada)
        self.done("hold", "second", "--release", *self.root)
        self.assertEqual(self.json("holds", *bob), {"holds": []})

    def test_an_etcd_write_does_not_run_after_its_deadline(self) -> None:
        connection = self.enterContext(
            contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.founders[0].ports["etcd"], timeout=60))
        )
        headers = {"User-Agent": "importer/1.0"}

        def call(path: str, **body: str) -> Any:
            connection.request("POST", f"/v3/{path}", json.dumps(body), headers)
            return json.loads(connection.getresponse().read())

        self.done("role", "grant", "team", "admin", "", *self.root)
        headers["Authorization"] = call("auth/authenticate", name="ada", password="a long secret")["token"]
        self.assertIn("header", call("kv/put", key="YQ=="))
        self.done("limit", "set", "ada", "--bytes=100", *self.root)
        self.assertIn("header", call("kv/put", key="YQ==", value="AAAA" * 10_000))  # the rate is spent for five minutes
        connection.request("POST", "/v3/kv/put", json.dumps({"key": "bGF0ZQ=="}), headers | {"grpc-timeout": "200m"})
        listed = self.json("clients", "--limit=1000", *self.root)["clients"]  # takes a second
        self.assertIn("importer/1.0", [each["name"] for each in listed])
        self.done("limit", "remove", "ada", *self.root)
        self.assertIn("too many requests", connection.getresponse().read().decode())
        self.assertNotIn("kvs", call("kv/range", key="bGF0ZQ=="))

    def test_metrics_name_limited_users_only_to_an_admin(self) -> None:
        def connections_shown_to(user: str) -> list[str]:
            with contextlib.closing(
                http.client.HTTPConnection("127.0.0.1", self.founders[0].ports["http"], timeout=60)
            ) as connection:
                credentials = base64.b64encode(f"{user}:a long secret".encode()).decode()
                connection.request("GET", "/metrics", headers={"Authorization": f"Basic {credentials}"})
                return re.findall(r"^kahuna_user_connections.*", connection.getresponse().read().decode(), re.MULTILINE)

        self.done("limit", "set", "ada", "--connections=5", *self.root)
        self.signed_in("ada")
        until("root sees the user", lambda: connections_shown_to("root") == ['kahuna_user_connections{user="ada"} 1'])
        self.assertEqual(connections_shown_to("bob"), ["kahuna_user_connections 1"])

    def test_only_an_admin_sees_clients_and_sets_limits(self) -> None:
        for words in (
            ("clients",),
            ("clients", "slow"),
            ("clients", "close", "127.0.0.1"),
            ("limit",),
            ("limit", "set", "ada", "--requests=0"),
        ):
            self.assertEqual(self.kahuna(*words, *self.ada).returncode, 6, words)
        self.refused(1, "no user 'eve'", "limit", "set", "eve", "--requests=1", *self.root)
        self.refused(2, "root has no limits", "limit", "set", "root", "--requests=1", *self.root)


if __name__ == "__main__":
    unittest.main()
