#!/usr/bin/env python3
"""keyspaces.py KAHUNA [-k NAME]: many keyspaces, moving their data, users and TLS."""

import contextlib
import http.client
import pathlib
import re
import shutil
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from etcd.caller import ALL, Caller, Refused, b64, events, put
from etcd.servers import PASSWORD, Case, Guarded, leader, meanwhile, only_kahuna
from harness import TIMEOUT_S, Local, run, until
from security.secured import PROGRAM, context, issue


def values(keyspace, **more):
    return {pair["key"]: pair.get("value", "") for pair in keyspace.pairs(**more)}


def history(keyspace, first, last):
    """Of a keyspace whose revisions change one key each."""
    with keyspace.watch(**ALL, start_revision=first, prev_kv=True) as watch:
        return events(watch, last + 1 - first)[: last + 1 - first]


@only_kahuna
class Many(Case):
    def test_keyspaces_share_nothing_and_spread_over_the_nodes(self):
        self.cluster.cli("partitions", "leaders", "spread")
        many = [self.cluster.default] + [self.cluster.create() for _ in range(24)]  # more than there are partitions
        for each in many:
            until("it serves", each.serves)
            each("lease/grant", ID=7, TTL=600)
            self.assertEqual(each.put("k", each.name, lease=7), 2)
        for each in many:
            self.assertEqual(values(each), {"k": each.name})
            self.assertEqual(history(each, 2, 2)[0]["kv"]["value"], each.name)
            each("lease/revoke", ID=7)
            each("kv/compaction", revision=3)
        listed = self.cluster.listing()
        self.assertEqual({(listed[each.name]["revision"], listed[each.name]["keys"]) for each in many}, {(3, 0)})
        self.assertEqual(self.cluster.cli("export"), "")
        until("every node leads some", lambda: set(map(leader, many)) == {0, 1, 2})

    def test_a_deleted_keyspace_leaves_nothing(self):
        port = self.cluster.listing()[self.k.name]["port"]
        self.k.put("old", lease=self.k.grant(600))
        with self.k.watch(**ALL) as watch:
            self.cluster.cli("keyspace", "delete", self.k.name)
            with contextlib.suppress(ConnectionError, http.client.IncompleteRead):
                self.assertNotIn("events", next(watch, {}))
        self.assertNotIn(self.k.name, self.cluster.listing())
        self.assertFalse(any(self.k.at(node).serves() for node in range(3)))
        again = self.cluster.keyspace(port=port)
        self.assertEqual((again.pairs(), again("lease/leases").get("leases"), again.put("new")), ([], None, 2))
        for node in range(3):
            self.assertEqual(history(again.at(node), 2, 2)[0]["kv"]["key"], "new")

    def test_wrong_commands_change_nothing(self):
        before = self.cluster.listing()
        for words, cause in (
            (["create", self.k.name], "exists"),
            (["create"], "NAME"),
            (["delete", "none"], "does not exist"),
            (["create", "a", "--port", before[self.k.name]["port"]], self.k.name),
            (["create", "a", "--port=65536"], "--port"),
            (["create", "a", "--history=-1"], "--history"),
            (["create", "a b"], "name"),
            (["create", "a" * 65], "name"),
            (["drop", "a"], "delete"),
        ):
            with self.subTest(words):
                self.assertIn(cause, self.cluster.cli("keyspace", *words, fails=True))
        self.assertEqual(self.cluster.listing(), before)

    def test_an_import_has_the_keys_and_leases_of_the_export(self):
        lease = self.k.grant(600)
        for batch in range(3):
            self.k("kv/txn", success=[put(f"{batch}/{i}", str(i)) for i in range(100)])
        revision = self.k(
            "kv/txn",
            success=[
                put("\0\xff", '\r\n",\x80'),
                put("empty", ""),
                put("leased", lease=lease),
                put("large", "x" * 1_400_000),
            ],
        )["header"]["revision"]
        self.k.put("later")
        for form in "jsonl", "csv":
            text = self.cluster.cli("export", "--keyspace", self.k.name, "--revision", revision, "--format", form)
            copy = self.cluster.keyspace()
            self.cluster.cli("import", "-", "--keyspace", copy.name, given=text)
            self.assertTrue(values(copy) == values(self.k, revision=revision))
            lease_info = copy("lease/timetolive", ID=copy.get("leased")["lease"], keys=True)
            self.assertEqual((lease_info["grantedTTL"], lease_info["keys"]), (600, ["leased"]))

    def test_an_import_goes_on_from_the_revision_of_the_export(self):
        old = self.cluster.keyspace("--revision", 5000)
        self.assertEqual(old.put("k"), 5001)
        self.cluster.cli("import", "-", "--keyspace=imported", given=self.cluster.cli("export", "--keyspace", old.name))
        self.assertEqual(self.cluster.listing()["imported"]["revision"], 5002)

    def test_make_mirror_copies_and_follows(self):
        for batch in range(11):  # its pages have 1,000 keys
            self.k("kv/txn", success=[put(f"{batch}/{i}", str(i)) for i in range(100)])
        copy = self.cluster.keyspace()
        self.spawn("make-mirror", copy.addresses[0])
        until("the copy begins", lambda: copy.revision() > 1)
        self.k("kv/deleterange", key="3/", range_end="30")
        self.k.put("last")
        until("the copy follows", lambda: copy.get("last"))
        self.assertEqual(values(copy), values(self.k))

    def test_local_prints_how_to_reach_it(self):
        with Local(PROGRAM, "--etcd", "--partitions=2") as local:
            advice = local.until(
                "it names etcd's ports", lambda: re.search(r"(.*export ETCDCTL_ENDPOINTS=.*\n.*)\n", local.log())
            )[1]
            self.assertEqual(run("sh", "-ec", f"{advice} --command-timeout={TIMEOUT_S}s").stdout, "OK\n")


@only_kahuna
class Backup(Case):
    def test_a_restore_has_revisions_history_and_leases(self):
        busy, cluster = self.cluster.default, self.cluster
        lease = self.k.grant(600)
        for key in "abab":
            self.k.put(key, lease=lease)
        self.k("kv/compaction", revision=3)
        gone = cluster.keyspace()
        with meanwhile(lambda i: busy.put(f"k{i % 9}", str(i))):
            until("writes run", lambda: busy.revision() > 50)
            cluster.cli("backup", "saved")
            cluster.cli("keyspace", "delete", gone.name)
            self.k("kv/deleterange", key="a")
            earliest = busy.revision()
            cluster.cli("backup", "saved")
        latest = busy.put("too late")
        quiet_history, busy_history = history(self.k, 4, 6), history(busy, 2, latest)

        cluster.kill()
        for node in cluster.nodes:
            shutil.rmtree(node.data)
        run(PROGRAM, "restore", "saved", "--data", cluster.directory, *cluster.nodes[0].membership(), "--partitions=3")
        cluster.start()
        until("both serve", lambda: busy.serves() and self.k.serves())

        self.assertCountEqual(cluster.listing(), [busy.name, self.k.name])
        floor, revision = busy.revision(), max(pair["mod_revision"] for pair in busy.pairs())
        self.assertIn(revision, range(earliest, latest))
        self.assertIn(floor, range(latest + 1, 2**48))
        for keys in ALL, {"key": "k0"}:  # a client of the old cluster resumes
            with busy.watch(**keys, start_revision=latest + 1) as watch:
                self.assertEqual(next(watch)["compact_revision"], floor)
        saved = busy_history[: revision - 1]
        self.assertEqual(history(busy, 2, revision), saved)
        self.assertCountEqual(busy.pairs(), {event["kv"]["key"]: event["kv"] for event in saved}.values())
        self.assertEqual(busy.put("next"), floor + 1)
        self.assertEqual(history(busy, revision, revision + 1)[1]["kv"]["key"], "next")
        self.assertEqual(history(self.k, 4, 6), quiet_history)
        self.refuses("compacted", "get", "a", "--rev=2")
        self.refuses("compacted", "get", "a", "--rev=7")
        again = cluster.create()  # the old cluster may have had this name
        until("it serves", again.serves)
        self.assertGreater(again.revision(), latest)
        quiet_floor = self.k.revision()
        lease_info = self.k("lease/timetolive", ID=lease, keys=True)
        self.assertEqual((lease_info["keys"], lease_info["grantedTTL"]), (["b"], 600))
        self.assertIn(lease_info["TTL"], range(300, 601))
        self.k("lease/revoke", ID=lease)
        self.assertEqual((self.k.revision(), self.k.pairs()), (quiet_floor + 1, []))


@only_kahuna
class Users(Case):
    make_cluster = Guarded

    def caller(self, keyspace, user=None):
        made = Caller(keyspace.addresses, flags=["--cacert=trusted.pem"], tls=context())
        if user:
            made.flags.append(f"--user={user}:{PASSWORD}")
            made.token = made("auth/authenticate", name=user, password=PASSWORD)["token"]
        return made

    def test_39_credentials_and_rights(self):
        self.cluster.add_user("app", "write", "app/", self.k.name)
        nobody, app = self.caller(self.k), self.caller(self.k, "app")
        self.assertIn(
            "etcdserver: authentication failed, invalid user ID or password",
            nobody.ctl("get", "app/k", "--user=app:wrong", fails=True),
        )
        self.assertIn("etcdserver: user name is empty", nobody.ctl("get", "app/k", fails=True))
        nobody.token = "wrong"
        self.assertRaisesRegex(Refused, "16, 'etcdserver: invalid auth token", nobody.get, "app/k")
        app.ctl("put", "app/k", "mine")
        self.assertEqual([app.at(node).get("app/k")["value"] for node in range(3)], ["mine"] * 3)
        self.assertIn("etcdserver: permission denied", app.ctl("put", "other", 1, fails=True))
        lease = self.k.grant(600)
        revision = self.k.put("other", lease=lease)
        for path, request in (
            ("kv/range", ALL),
            ("kv/deleterange", {"key": "app/", "range_end": "p"}),
            ("kv/txn", {"compare": [{"key": "other"}]}),
            ("kv/compaction", {"revision": 2}),
            ("kv/txn", {"failure": [{"request_txn": {"success": [put("other")]}}]}),
            ("lease/revoke", {"ID": lease}),
            ("lease/timetolive", {"ID": lease, "keys": True}),
            ("lock/lock", {"name": b64("other")}),
            ("election/leader", {"name": b64("other")}),
        ):
            with self.subTest(path):
                self.assertRaisesRegex(Refused, "7, 'etcdserver: permission denied", app, path, **request)
        with app.stream("watch", {"create_request": ALL}) as replies:
            self.assertEqual(
                next(replies)["cancel_reason"],
                "rpc error: code = PermissionDenied desc = etcdserver: permission denied",
            )
        self.assertRaisesRegex(Refused, "permission denied", self.caller(self.cluster.default, "app").get, "app/k")
        self.assertEqual(self.k.revision(), revision)

    def test_a_lease_is_closed_to_users_without_its_keys(self):
        for name in "ada", "bob":
            self.cluster.add_user(name, "write", f"{name}/", self.k.name)
        ada, bob = self.caller(self.k, "ada"), self.caller(self.k, "bob")
        own, mixed = ada.grant(600), ada.grant(600)
        for lease in own, mixed:
            ada("kv/txn", success=[put(f"ada/{lease}/{i}", lease=lease) for i in range(100)])
        elected = bob("election/campaign", name=b64("bob/vote"))["leader"]
        for path, request in (
            ("kv/put", {"key": "bob/k", "lease": own}),
            ("lease/revoke", {"ID": own}),
            ("kv/txn", {"failure": [{"request_txn": {"success": [put("bob/k", lease=own)]}}]}),
            ("lock/lock", {"name": b64("bob/lock"), "lease": own}),
            ("election/campaign", {"name": b64("bob/other"), "lease": own}),
            ("election/proclaim", {"leader": elected | {"lease": own}}),
        ):
            with self.subTest(path):
                self.assertRaisesRegex(Refused, "7, 'etcdserver: permission denied", bob, path, **request)
        for user, reply in (bob, "permission denied"), (ada, "'TTL': 600"):
            with user.stream("lease/keepalive", {"ID": own}) as replies:
                self.assertIn(reply, str(next(replies)))
        ada.put("ada/more", lease=own)
        ada("lease/revoke", ID=own)
        self.k.put("last", lease=mixed)  # behind a hundred keys of ada
        self.assertRaisesRegex(Refused, "permission denied", ada.put, "ada/more", lease=mixed)

    def test_a_waiter_leaves_the_queue_when_it_loses_the_right(self) -> None:
        self.cluster.add_user("eve", "write", "eve/", self.k.name)
        self.cluster.cli("role", "grant", "eve", "write", "else/", "--keyspace", self.k.name)
        self.k("lock/lock", name=b64("eve/lock"), lease=self.k.grant(600))
        with ThreadPoolExecutor() as pool:
            waiter = pool.submit(self.caller(self.k, "eve"), "lock/lock", name=b64("eve/lock"), lease=self.k.grant(600))
            until("it waits", lambda: len(self.k.pairs()) == 2)
            self.cluster.cli("role", "revoke", "eve", "eve/", "--keyspace", self.k.name)
            self.assertRaisesRegex(Refused, "permission denied", waiter.result)
        until("its key is gone", lambda: len(self.k.pairs()) == 1)

    def test_a_name_with_a_colon_signs_in_by_certificate_and_password(self):
        name = "system:apiserver"
        issue("named", f"/CN={name}", "trusted")
        certified = Caller(self.k.addresses, tls=context("named"))
        self.assertRaisesRegex(Refused, f"7, .*names '{name}', and there is no such user", certified.put, "k")
        self.cluster.add_user(name, "write", "", self.k.name)
        certified.put("k", "first")
        self.assertEqual(self.caller(self.k, name).get("k")["value"], "first")

    def test_a_user_gets_its_own_keyspace(self):
        for name in "ana", "kai":
            self.cluster.cli("user", "add", name, "--new-password-file", "password")
            own = self.cluster.keyspace("--for-user", name)
            self.assertEqual(self.caller(self.cluster.default, name).json("put", "k", name)["header"]["revision"], 2)
            self.assertEqual(values(own), {"k": name})
        self.assertRaisesRegex(Refused, "permission denied", self.caller(own, "ana").get, "k")
        self.assertEqual(self.cluster.default.pairs(), [])

    def test_ports_speak_only_tls(self):
        for each in self.k, self.cluster.default:
            with Caller(each.addresses).open("/version") as response:
                self.assertEqual(response.status, 400)
                self.assertIn(b"TLS", response.read())
            until(
                "all are listed",
                lambda each=each: all(f"https://{address}" in each.ctl("member", "list") for address in each.addresses),
            )
            each.ctl("endpoint", "health", "--cluster")


if __name__ == "__main__":
    unittest.main()
