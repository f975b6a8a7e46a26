#!/usr/bin/env python3
"""edges.py KAHUNA [-k NAME]: clients that are slow or leave, nodes that stop, and settings that change under clients."""

import http.client
import json
import pathlib
import socket
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from etcd.caller import ALL, Caller, Refused, b64, decode, encode, events, put
from etcd.servers import PASSWORD, Case, Guarded, leader
from harness import TIMEOUT_S, until
from security.secured import context


class Edges(Case):
    def send(self, path, headers=None, **request):
        connection = http.client.HTTPConnection(self.k.addresses[0], timeout=TIMEOUT_S)
        self.addCleanup(connection.close)
        connection.request("POST", f"/v3/{path}", encode(request), headers or {})
        return connection

    def test_a_slow_watcher_misses_nothing_and_delays_no_client(self):
        node = self.k.at(0)
        with node.watch(**ALL, prev_kv=True) as slow, node.watch(key="last") as quick:
            revisions = [node.put("large", "x" * 400_000) for _ in range(30)] + [node.put("last")]
            self.assertEqual(events(quick, 1)[0]["kv"]["mod_revision"], revisions[-1])
            self.assertEqual([event["kv"]["mod_revision"] for event in events(slow, 31)], revisions)

    def test_a_large_prefix_is_read_in_a_transaction_and_deleted_at_one_revision(self):
        names = [f"dir/{number:06}" for number in range(70_000)]
        for first in range(0, len(names), 3500):
            self.k(
                "kv/txn",
                success=[
                    {"request_txn": {"success": [put(name, "v" * 40) for name in names[at : at + 70]]}}
                    for at in range(first, first + 3500, 70)
                ],
            )
        folder = {"key": "dir/", "range_end": "dir0"}
        found = self.k("kv/txn", success=[{"request_range": {**folder, "limit": 1}}])["responses"][0]["response_range"]
        self.assertEqual((found["count"], found["more"], found["kvs"][0]["key"]), (len(names), True, names[0]))
        with self.k.watch(**folder) as watch:
            revision = self.k.revision() + 1
            try:
                deleted = self.k("kv/deleterange", **folder, prev_kv=True)
                self.assertEqual((deleted["deleted"], deleted["header"]["revision"]), (len(names), revision))
                self.assertTrue([pair["key"] for pair in deleted["prev_kvs"]] == names)
            except Refused as refused:  # a busy machine needs longer than etcd's timeout, and deletes all the same
                self.assertEqual(refused.args, (14, "etcdserver: request timed out"))
            seen = [(event["kv"]["key"], event["kv"]["mod_revision"]) for event in events(watch, len(names))]
        self.assertTrue(seen == [(name, revision) for name in names])
        self.assertEqual(self.k.pairs(), [])

    def test_a_contender_that_leaves_takes_its_key_along(self):
        held = self.k("lock/lock", name=b64("l"), lease=self.k.grant(600))["key"]
        waiter = self.send("lock/lock", name=b64("l"), lease=self.k.grant(600))
        until("it waits", lambda: len(self.k.pairs()) == 2)
        waiter.close()
        until("its key is gone", lambda: [pair["key"] for pair in self.k.pairs()] == [held])

    def test_a_repeated_lock_outlives_the_first_call(self):
        held, lease = self.k("lock/lock", name=b64("l"), lease=self.k.grant(600))["key"], self.k.grant(600)
        first = self.send("lock/lock", name=b64("l"), lease=lease)
        until("the first waits", lambda: self.k.revision() == 3)
        second = self.send("lock/lock", name=b64("l"), lease=lease)
        until("the second waits", lambda: self.k.revision() == 4)
        first.close()
        self.k("lock/unlock", key=held)
        self.assertEqual(self.k.get(decode(second.getresponse().read())["key"])["create_revision"], 3)

    def test_watches_end_on_a_node_without_a_leader(self):
        strict = self.send("watch", {"Grpc-Metadata-hasleader": "true"}, create_request=ALL).getresponse()
        self.assertTrue(decode(strict.readline())["result"]["created"])
        with self.k.at(0).watch(**ALL) as waiting_watch:
            for node in 1, 2:
                self.cluster.nodes[node].kill()
            try:
                self.assertEqual(decode(strict.readline())["error"]["message"], "etcdserver: no leader")
                self.assertNotIn("leader", self.k.at(0)("maintenance/status"))
                self.assertEqual(next(waiting_watch)["error"]["message"], "etcdserver: leader changed")
            finally:
                for node in 1, 2:
                    self.cluster.nodes[node].start()
                until("all serve", self.k.serves)

    def test_a_node_that_stops_sends_its_watchers_elsewhere(self):
        node = leader(self.k)
        with self.k.at(node).watch(**ALL) as watch:
            self.cluster.nodes[node].child.terminate()
            self.assertEqual(next(watch)["error"]["message"], "etcdserver: server stopped")
        self.assertEqual(self.cluster.nodes[node].wait(TIMEOUT_S), 0)
        self.cluster.nodes[node].start()
        until("all serve", self.k.serves)

    def test_the_default_keyspace_is_recreated_after_its_deletion(self):
        default = self.cluster.default
        default.put("old")
        with default.watch(**ALL) as watch:
            self.cluster.cli("keyspace", "delete", "default")
            self.assertEqual([default.put("new") for _ in range(3)], [2, 3, 4])
            self.assertIn("was deleted", next(watch)["error"]["message"])

    def test_a_keyspace_moves_to_a_port_once_that_is_free(self):
        self.k.put("k")
        port = next(self.cluster.spare_ports)
        with socket.create_server(("127.0.0.1", port)):
            self.cluster.cli("keyspace", "alter", self.k.name, "--port", port, "--history=0")
            until("the old port is closed", lambda: not self.k.at(0).serves())
        moved = Caller([f"127.0.0.1:{port}"])
        until("the new port is open", moved.serves)
        self.assertEqual((moved.revision(), self.cluster.listing()[self.k.name]["history_s"]), (2, 0))

    def test_files_of_keyspaces(self):
        self.k("kv/txn", success=[put("a"), put("b")])
        text = self.cluster.cli("export", "--keyspace", self.k.name)
        self.assertIn("--keyspace", self.cluster.cli("import", "-", given=text, fails=True))
        self.k("kv/txn", success=[put("a", "new"), {"request_delete_range": {"key": "b"}}])
        words = "import", "-", "--nx", "--keyspace", self.k.name
        self.assertIn("line 4", self.cluster.cli(*words, given=text + '{"key":"c","value":"","lease":"x"}', fails=True))
        self.assertEqual(
            self.cluster.cli(*words, given="\ufeff" + text.strip().replace("\n", "\r\n")), "1 written, 1 skipped\n"
        )
        self.assertEqual([pair["value"] for pair in self.k.pairs()], ["new", "v"])
        plain = self.cluster.run("export", "--timeout", TIMEOUT_S)
        self.assertIn("leaves out the keyspaces", plain.stderr)


class Rights(Case):
    make_cluster = Guarded

    def signed_in(self, user):
        made = Caller(self.k.addresses, tls=context())
        made.token = made("auth/authenticate", name=user, password=PASSWORD)["token"]
        return made

    def test_grants_stay_on_their_side(self):
        run = self.cluster.cli
        self.cluster.add_user("ana", "admin", "", self.k.name[:-1])
        self.assertIn(
            {"name": "ana", "grants": [{"right": "admin", "prefix": "", "keyspace": self.k.name[:-1]}]},
            json.loads(run("role", "list", "--json"))["roles"],
        )
        # The hash of a password may outlast an attempt, and the refusal of a repeated write counts as an unknown outcome.
        token = run("user", "add-token", "ana", "t").strip()
        pathlib.Path("token").write_text(token)
        for words in ["get", "k"], ["lease", "grant", "5s"], ["keyspace", "list"]:
            self.assertIn("lacks the right", run(*words, "--token-file=token", fails=True))
        run("role", "grant", "ana", "write", "")
        ana = Caller(self.k.addresses, tls=context(), token=token)
        self.assertRaisesRegex(Refused, "permission denied", ana.get, "k")
        run("role", "grant", "ana", "read", "k", "--keyspace", self.k.name)
        self.assertIsNone(ana.get("k", range_end="l"))
        self.assertRaisesRegex(Refused, "permission denied", ana.get, "k", range_end="\0")
        self.assertRaisesRegex(Refused, "permission denied", ana, "kv/txn", success=[put("k")])

    def test_changes_reach_watches_and_tokens(self):
        self.cluster.add_user("kai", "read", "a", self.k.name)
        self.cluster.cli("role", "grant", "kai", "read", "b", "--keyspace", self.k.name)
        kai = self.signed_in("kai").at(1)
        damaged = Caller(kai.addresses, tls=context(), token=kai.token[:20] + kai.token[20:36][::-1] + kai.token[36:])
        self.assertRaisesRegex(Refused, "invalid auth token", damaged.get, "a")
        with kai.watch(key="a") as revoked, kai.watch(key="b") as other:
            self.cluster.cli("role", "revoke", "kai", "a", "--keyspace", self.k.name)
            self.k.put("a")
            self.assertIn("permission denied", next(revoked)["cancel_reason"])
            self.cluster.cli("user", "password", "kai", given="another-password")
            self.assertEqual(next(other)["error"]["message"], "etcdserver: invalid auth token")
        self.assertRaisesRegex(Refused, "invalid auth token", kai.get, "b")


if __name__ == "__main__":
    unittest.main()
