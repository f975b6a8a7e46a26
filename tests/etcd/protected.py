#!/usr/bin/env python3
"""protected.py KAHUNA [-k NAME]: the users of a keyspace hold on the native port, and in snapshots."""

import base64
import contextlib
import http.client
import json
import pathlib
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from etcd.caller import Caller
from etcd.operating import await_range, enable_auth, real_etcd, refusal
from etcd.servers import Case, Guarded, meanwhile
from harness import Cluster, accepts, until
from security.secured import PROGRAM

NEEDS_ROOT = "has etcd's users on"
PLAIN = "user name is empty"


def protect(keyspace: Caller, password: str) -> None:
    """The user app may read its own keys."""
    one = keyspace.at(0) if len(keyspace.addresses) > 1 else keyspace
    one.put("app/k", "visible")
    one.put("database/password", "hunter2")
    for words in "user add app:its", "role add app", "role grant-permission app read app/ --prefix":
        one.ctl(*words.split())
    one.ctl("user", "grant-role", "app", "app")
    enable_auth(one, password)
    await_range(keyspace, "app/k", PLAIN)


def login(user: str, password: str) -> list[str]:
    pathlib.Path(f"{password}.password").write_text(password)
    return ["--user", user, "--password-file", f"{password}.password"]


class WithoutUsers(Case):
    def assert_protected(self, keyspace: Caller, password: str) -> None:
        one = Caller(keyspace.addresses[:1])
        self.assertIn(PLAIN, refusal(one, "kv/range", key="app/k"))
        self.assertIn("hunter2", one.ctl("get", "database/password", f"--user=root:{password}"))
        self.assertIn("visible", one.ctl("get", "app/k", "--user=app:its"))
        self.assertIn("permission denied", one.ctl("get", "database/password", "--user=app:its", fails=True))
        self.assertIn("authentication failed", one.ctl("get", "app/k", "--user=app:wrong", fails=True))
        self.assertEqual(one.ctl("user", "list", f"--user=root:{password}").split(), ["app", "root"])

    def import_from_etcd(self) -> None:
        with real_etcd() as source:
            protect(source, "pw")
            source.ctl("snapshot", "save", "etcd.db", "--user=root:pw")
        said = json.loads(self.cluster.cli("import", "etcd.db", "--keyspace", self.k.name, "--json"))
        self.assertEqual((said["written"], said["users"], said["auth_enabled"]), (2, 2, True))
        self.assert_protected(self.k, "pw")

    def tearDown(self) -> None:
        super().tearDown()
        self.cluster.run("keyspace", "delete", self.k.name, *login("root", "pw"), check=False)

    def test_only_root_reaches_the_keyspace_on_the_native_port(self) -> None:
        protect(self.k, "pw")
        pathlib.Path("entry").write_text('{"key":"k","value":"v"}')
        for words in (
            ["export", "--keyspace", self.k.name],
            ["import", "entry", "--keyspace", self.k.name],
            ["keyspace", "alter", self.k.name, "--port", "0"],
            ["keyspace", "alter", self.k.name, "--history", "1"],
            ["keyspace", "delete", self.k.name],
            ["backup", "stolen"],
            ["backup", "schedule", pathlib.Path("stolen").absolute(), "--every", "1h", "--keep", "1d"],
        ):
            for credentials in [], login("app", "its"), login("root", "wrong"):
                with self.subTest(words=words, credentials=credentials):
                    done = self.cluster.run(*words, *credentials, check=False)
                    self.assertNotEqual(done.returncode, 0)
                    self.assertIn(NEEDS_ROOT, done.stderr)
        self.assert_protected(self.k, "pw")
        self.assertIn("hunter2", self.cluster.cli("export", "--keyspace", self.k.name, *login("root", "pw")))
        self.cluster.cli("backup", "kept", *login("root", "pw"))
        self.assertIn(self.k.name, self.cluster.listing())
        other = self.cluster.keyspace()
        self.cluster.cli("import", "entry", "--keyspace", other.name)
        self.cluster.cli("keyspace", "delete", other.name)
        self.cluster.cli("keyspace", "delete", self.k.name, *login("root", "pw"))
        self.cluster.cli("backup", "open")

    def test_reports_name_no_protected_key(self) -> None:
        protect(self.k, "pw")
        root, other = self.k.at(0), self.cluster.keyspace()
        root.token = root("auth/authenticate", name="root", password="pw")["token"]
        with meanwhile(lambda _: (root.put("hidden-name"), other.put("open-name"))):
            top = until("a key is hot", lambda: "open-name" in (top := self.cluster.cli("top", "--json")) and top)
            probe = json.loads(self.cluster.cli("top", "hidden", "--json"))
        self.assertNotRegex(top, 'hidden-name|"root"')
        self.assertEqual(probe["writes_per_second"], 0)

    def test_an_undo_of_a_deleted_keyspace_needs_its_root_before_it_changes_anything(self) -> None:
        protect(self.k, "pw")
        self.cluster.cli("backup", "before", *login("root", "pw"))
        self.cluster.cli("keyspace", "delete", self.k.name, *login("root", "pw"))
        undo = ["undo", "--keyspace", self.k.name, "--from", "before"]
        self.assertIn(NEEDS_ROOT, self.cluster.cli(*undo, fails=True))
        self.assertNotIn(self.k.name, self.cluster.listing())
        self.cluster.cli(*undo, *login("root", "pw"))
        until("the port is open", lambda: all(accepts(int(each.split(":")[1])) for each in self.k.addresses))
        await_range(self.k, "app/k", PLAIN)
        self.assert_protected(self.k, "pw")

    def test_a_protected_etcd_stays_protected_there_and_back(self) -> None:
        self.import_from_etcd()
        self.assertIn(NEEDS_ROOT, self.cluster.run("export", "--keyspace", self.k.name, check=False).stderr)
        one = self.k.at(0)
        one.ctl("user", "passwd", "root", "--interactive=false", "--user=root:pw", given="pw\n")
        one.ctl("snapshot", "save", "back.db", "--user=root:pw")
        with real_etcd("back.db") as target:
            self.assert_protected(target, "pw")

    def test_only_root_saves_the_hashes_of_the_passwords(self) -> None:
        protect(self.k, "pw")
        one = self.k.at(0)
        one.ctl("role", "grant-permission", "app", "read", "", "--prefix", "--user=root:pw")
        self.assertIn("permission denied", one.ctl("snapshot", "save", "no.db", "--user=app:its", fails=True))

    def test_an_import_replaces_no_users_and_drops_its_own_on_request(self) -> None:
        self.import_from_etcd()
        other = self.cluster.keyspace()
        other.ctl("role", "add", "own")
        said = self.cluster.cli("import", "etcd.db", "--keyspace", other.name, fails=True)
        self.assertRegex(said, "nothing was imported: .* of its own.*--without-users")
        self.cluster.cli("import", "etcd.db", "--keyspace", other.name, "--without-users")
        self.assertEqual((other.get("app/k")["value"], other.ctl("user", "list")), ("visible", ""))


class Rest(unittest.TestCase):
    def test_a_backup_needs_the_root_of_a_protected_keyspace(self) -> None:
        cluster = Cluster(PROGRAM, 1, protocols=["http", "etcd"])
        cluster.nodes[0].flags += ["--backup-dir", cluster.directory / "backups"]
        self.enterContext(cluster)

        def back_up(credentials: str = "") -> int:
            headers = {"authorization": f"Basic {base64.b64encode(credentials.encode()).decode()}"}
            with contextlib.closing(http.client.HTTPConnection(cluster.addresses("http")[0])) as connection:
                connection.request("POST", "/v1/backups/full", "{}", headers if credentials else {})
                return connection.getresponse().status

        self.assertEqual(back_up(), 200)
        protect(Caller(cluster.addresses("etcd")), "pw")
        self.assertEqual([back_up(), back_up("app:its"), back_up("root:pw")], [401, 403, 200])


class WithUsers(Case):
    make_cluster = Guarded

    def test_the_accounts_of_an_import_count_beside_the_users(self) -> None:
        with real_etcd() as source:
            protect(source, "pw")
            source.ctl("snapshot", "save", "etcd.db", "--user=root:pw")
        self.cluster.cli("import", "etcd.db", "--keyspace", self.k.name)
        self.assertIn("hunter2", self.cluster.cli("export", "--keyspace", self.k.name))
        one = self.k.at(0)
        one.flags = ["--cacert=trusted.pem"]
        self.assertIn("visible", one.ctl("get", "app/k", "--user=app:its"))
        self.assertEqual(one.ctl("user", "list", "--user=root:pw").split(), ["app", "root"])


if __name__ == "__main__":
    unittest.main()
