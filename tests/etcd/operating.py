#!/usr/bin/env python3
"""operating.py KAHUNA [--keys N] [-k NAME]: snapshots, users, quotas, hashes, probes and metrics."""

import argparse
import atexit
import contextlib
import copy
import functools
import gzip
import hashlib
import itertools
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time
import unittest
from collections.abc import Iterator
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from etcd.caller import ALL, Caller, Refused, b64, events, put
from etcd.servers import Case, Guarded, leader, meanwhile, only_kahuna, together
from harness import TIMEOUT_S, run, until
from harness.etcd import EtcdCluster, debian_etcd
from harness.packages import Missing
from security.secured import context, issue

parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
parser.add_argument("--keys", type=int, default=1500)
options, sys.argv[1:] = parser.parse_known_args()
DENIED = "etcdserver: permission denied"


@functools.cache
def etcd_program() -> str:
    place = tempfile.mkdtemp(prefix="kahuna-etcd-")
    atexit.register(shutil.rmtree, place)
    try:
        return str(debian_etcd(pathlib.Path(place)))
    except Missing as why:
        raise unittest.SkipTest(str(why)) from why


@contextlib.contextmanager
def real_etcd(snapshot: str = "") -> Iterator[Caller]:
    """One member, which is empty or restored from the snapshot."""
    cluster = EtcdCluster(etcd_program(), 1, flags=["--heartbeat-interval=20", "--election-timeout=200"])
    if snapshot:
        flags = dict(itertools.pairwise(cluster.nodes[0].command()))
        run(
            shutil.which("etcdutl") or "etcdctl",
            "snapshot",
            "restore",
            snapshot,
            *(
                f"{flag}={flags[flag]}"
                for flag in ("--name", "--data-dir", "--initial-cluster", "--initial-advertise-peer-urls")
            ),
        )
    with cluster:
        yield Caller([cluster.endpoints()])


@contextlib.contextmanager
def timed(step: str) -> Iterator[None]:
    began = time.monotonic()
    yield
    print(f"{step}: {time.monotonic() - began:.2f} s", file=sys.stderr)


def fill(keyspace: Caller, keys: int, leases: int) -> None:
    """Keys with several versions, deleted and odd ones, and a compaction. The last revision only deletes."""
    together(8, lambda first: [keyspace("lease/grant", ID=1 + i, TTL=3600 + i % 7) for i in range(first, leases, 8)])
    keyspace("lease/grant", ID=-5, TTL=3600)
    for first in range(0, keys, 100):
        keyspace(
            "kv/txn",
            success=[
                put(f"k/{i * 7919 % keys:07}", f"{i} " * (i % 40), lease=(1 + i) % (leases + 1))
                for i in range(first, min(first + 100, keys))
            ],
        )
    keyspace.put("again", "gone")
    keyspace("kv/compaction", revision=keyspace("kv/deleterange", key="again")["header"]["revision"] - 1)
    for key, value in (
        ("again", "1"),
        ("again", "2"),
        ("\0\xff", "\xff\0"),
        ("empty", ""),
        ("large", "x" * 700_000),
        ("last", ""),
    ):
        keyspace.put(key, value)
    keyspace.put("negative", lease=-5)
    keyspace("kv/deleterange", key="last")


def content(keyspace: Caller) -> dict[Any, Any]:
    """The revision, each key with its fields, and each lease with its seconds."""
    found: dict[Any, Any] = {None: keyspace.revision()}
    start = "\0"
    while page := keyspace("kv/range", key=start, range_end="\0", limit=5000).get("kvs"):
        found |= {pair["key"]: pair for pair in page}
        start = page[-1]["key"] + "\0"
    ids = [each["ID"] for each in keyspace("lease/leases").get("leases", [])]
    for some in together(4, lambda first: {i: keyspace("lease/timetolive", ID=i)["grantedTTL"] for i in ids[first::4]}):
        found |= some
    return found


def field(number: int, value: bytes) -> bytes:
    """Of protobuf."""
    size, head = len(value), [number << 3 | 2]
    while size > 127:
        head.append(size & 127 | 128)
        size >>= 7
    return bytes([*head, size]) + value


def grpc(keyspace: Caller, method: str, message: bytes, encoding: str = "identity") -> tuple[int, bytes]:
    """The status and the reply of a call."""
    done = subprocess.run(
        [
            "curl",
            "-sS",
            "--noproxy",
            "*",
            "--http2-prior-knowledge",
            "-D",
            "head",
            "--data-binary",
            "@-",
            "-H",
            "content-type:application/grpc",
            "-H",
            "te:trailers",
            "-H",
            f"grpc-encoding:{encoding}",
            f"http://{keyspace.addresses[0]}/{method}",
        ],
        check=True,
        capture_output=True,
        timeout=TIMEOUT_S,
        input=bytes([encoding != "identity"]) + len(message).to_bytes(4) + message,
    )
    return int(re.findall(r"grpc-status: (\d+)", pathlib.Path("head").read_text())[0]), done.stdout[5:]


def metrics(keyspace: Caller) -> dict[str, float]:
    with keyspace.open("/metrics") as response:
        samples = [line.rsplit(" ", 1) for line in response.read().decode().splitlines() if not line.startswith("#")]
    assert len(dict(samples)) == len(samples), "a series is repeated"
    return {name: float(value) for name, value in samples}


def refusal(keyspace: Caller, path: str, **request: Any) -> str:
    """Empty if the call succeeds."""
    try:
        keyspace(path, **request)
        return ""
    except Refused as refused:
        return str(refused)


def await_range(keyspace: Caller, key: str, outcome: str) -> None:
    """Until each node refuses a read with that text, or serves it if the text is empty."""

    def has_outcome(node: int) -> bool:
        text = refusal(keyspace.at(node), "kv/range", key=key)
        return outcome in text if outcome else not text

    until(f"every node answers '{outcome}'", lambda: all(map(has_outcome, range(len(keyspace.addresses)))))


def enable_auth(keyspace: Caller, password: str = "") -> None:
    keyspace("auth/user/add", name="root", password=password, options={"no_password": not password})
    keyspace.ctl("user", "grant-role", "root", "root")
    keyspace.ctl("auth", "enable")


class Operating(Case):
    def assert_equal_content(self, found: dict[Any, Any], wanted: dict[Any, Any]) -> None:
        different = [key for key in found.keys() | wanted.keys() if found.get(key) != wanted.get(key)]
        self.assertFalse([(key, str(found.get(key))[:200], str(wanted.get(key))[:200]) for key in different[:5]])

    def save(self, keyspace: Caller, path: str) -> bytes:
        keyspace.at(0).ctl("snapshot", "save", path)
        return pathlib.Path(path).read_bytes()

    # --- snapshots ---

    @only_kahuna
    def test_a_snapshot_goes_from_etcd_to_kahuna_and_back(self) -> None:
        with real_etcd() as source:
            fill(source, options.keys, options.keys if options.keys > parser.get_default("keys") else 150)
            wanted = content(source)
            self.save(source, "etcd.db")
        with timed("import"):
            self.cluster.cli("import", "etcd.db", "--keyspace", self.k.name)
        self.assert_equal_content(content(self.k), wanted)
        self.assertRaisesRegex(Refused, "has been compacted", self.k.get, "again", revision=wanted[None] - 1)
        with self.k.watch(**ALL, start_revision=wanted[None] + 1, prev_kv=True) as watch:
            self.k.put("again", "3")
            self.k("lease/revoke", ID=-5)
            changed, deleted = events(watch, 2)
        self.assertEqual((changed["prev_kv"], deleted["prev_kv"]), (wanted["again"], wanted.pop("negative")))
        self.assertEqual(
            changed["kv"], wanted["again"] | {"value": "3", "version": 3, "mod_revision": wanted[None] + 1}
        )
        wanted |= {"again": changed["kv"], None: wanted[None] + 2}
        del wanted[-5]
        with timed("snapshot save"):
            self.save(self.k, "kahuna.db")
        with contextlib.ExitStack() as stack:
            with timed("restore and start of etcd"):
                target = stack.enter_context(real_etcd("kahuna.db"))
            self.assert_equal_content(content(target), wanted)
            target("lease/revoke", ID=1)
            self.assertEqual((target.get("k/0000000"), target.put("new")), (None, wanted[None] + 2))

    @only_kahuna
    def test_a_snapshot_shows_one_revision_while_clients_write(self) -> None:
        for i in range(18):  # more than the server reads in one pass
            self.k.put(f"large/{i * 7 % 18}", chr(65 + i) * 1_000_000)
        with meanwhile(lambda i: self.k("kv/txn", success=[put("a", f"#{i}"), put(f"z{i % 5}", f"#{i}")])):
            until("a client writes", lambda: self.k.get("a"))
            self.save(self.k, "busy.db")
        revision = self.k.json("snapshot", "status", "busy.db")["revision"]
        copy = self.cluster.keyspace()
        self.cluster.cli("import", "busy.db", "--keyspace", copy.name)
        self.assert_equal_content(
            content(copy), {None: revision} | {each["key"]: each for each in self.k.pairs(revision=revision)}
        )

    @only_kahuna
    def test_import_refuses_damaged_files_and_used_keyspaces(self) -> None:
        self.save(self.k, "empty.db")
        self.assertIn("0 keys and 0 leases", self.cluster.cli("import", "empty.db", "--keyspace", self.k.name))
        source = self.cluster.keyspace()
        source.put("k", "precious")
        good = self.save(source, "good.db")
        bare = good[:-32]  # as the file member/snap/db, which has no checksum
        self.assertEqual(hashlib.sha256(bare).digest(), good[-32:])
        for text, damaged in (
            ("SHA-256 is wrong", good.replace(b"precious", b"previous")),
            ("end is missing", good[:-1]),
            ("end is missing", good[: 3 * 4096]),
            ("first pages are wrong", bare[:24] + bytes(len(bare) - 24)),
            ("page is malformed", bare[: 3 * 4096] + bytes(len(bare) - 3 * 4096)),
            ("not one of etcd", bare.replace(b"key", b"kez")),
            ("nothing was imported", gzip.compress(good)),
        ):
            with self.subTest(text):
                pathlib.Path("bad.db").write_bytes(damaged)
                self.assertIn(text, self.cluster.cli("import", "bad.db", "--keyspace", self.k.name, fails=True))
        self.assertIn("--keyspace", self.cluster.cli("import", "good.db", fails=True))
        self.assertIn(
            "has keys or history", self.cluster.cli("import", "good.db", "--keyspace", source.name, fails=True)
        )
        self.assertIn("precious", self.cluster.cli("import", "good.db", "--dry-run"))
        self.assertEqual(content(self.k), {None: 1})
        pathlib.Path("bare.db").write_bytes(bare)
        self.cluster.cli("import", "bare.db", "--skip-hash-check", "--keyspace", self.k.name)
        self.assertEqual(content(self.k), content(source))

    @only_kahuna
    def test_import_refuses_the_database_of_a_killed_etcd_without_a_flag(self) -> None:
        with EtcdCluster(etcd_program(), 1, flags=["--heartbeat-interval=20", "--election-timeout=200"]) as etcd:
            source = Caller([etcd.endpoints()])
            source.put("k")
            self.save(source, "saved.db")
            etcd.nodes[0].kill()
            shutil.copy(etcd.directory / "m1/member/snap/db", "killed.db")
        self.assertEqual(self.cluster.run("import", "saved.db", "--dry-run").stderr, "")
        for flags in ["--dry-run"], ["--keyspace", self.k.name, "--timeout", TIMEOUT_S]:
            refusal = self.cluster.run("import", "killed.db", *flags, check=False)
            self.assertEqual(refusal.returncode, 2)
            self.assertRegex(refusal.stderr, "nothing was imported: .* revision 2.*snapshot save.*--skip-hash-check")
            self.cluster.run("import", "killed.db", "--skip-hash-check", *flags)

    @only_kahuna
    def test_an_imported_lease_expires(self) -> None:
        self.k.put("k", lease=self.k("lease/grant", ID=7, TTL=127)["ID"])
        bare = self.save(self.k, "long.db")[:-32]
        pathlib.Path("short.db").write_bytes(
            bare.replace(bytes([8, 7, 16, 127]), bytes([8, 7, 16, 2]))
        )  # now it has 2 s
        copy = self.cluster.keyspace()
        self.cluster.cli("import", "short.db", "--skip-hash-check", "--keyspace", copy.name)
        with copy.watch(**ALL, start_revision=3) as watch:
            self.assertEqual(events(watch, 1), [{"type": "DELETE", "kv": {"key": "k", "mod_revision": 3}}])

    # --- users ---

    @only_kahuna
    def test_a_password_opens_one_keyspace(self) -> None:
        one, other = self.k.at(0), self.cluster.keyspace()  # each node would hash the password
        self.assertIn("root user does not exist", refusal(one, "auth/enable"))
        with self.k.at(1).watch(**ALL) as opened_before:
            enable_auth(one, "first")
            await_range(self.k, "k", "user name is empty")
            one.ctl("put", "k", "secret", "--user=root:first")
            self.assertIn("user name is empty", str(next(opened_before)))
        self.assertIn("authentication failed", refusal(one, "auth/authenticate", name="root", password="wrong"))
        one.token = one("auth/authenticate", name="root", password="first")["token"]
        self.assertEqual((other.put("k"), other.ctl("user", "list")), (2, ""))
        enable_auth(other, "first")
        await_range(Caller(other.addresses, token=one.token), "k", "invalid auth token")
        self.assertEqual(one.get("k")["value"], "secret")
        one("auth/user/changepw", name="root", password="second")
        await_range(one, "k", "invalid auth token")
        port = self.cluster.listing()[self.k.name]["port"]
        for keyspace, password in (self.k, "second"), (other, "first"):
            pathlib.Path("root.password").write_text(password)
            self.cluster.cli("keyspace", "delete", keyspace.name, "--user", "root", "--password-file", "root.password")
        self.assertEqual(self.cluster.keyspace(port=port).ctl("user", "list"), "")

    # --- quotas, probes and metrics ---

    @only_kahuna
    def test_a_full_keyspace_raises_the_alarm_until_it_is_compacted(self) -> None:
        lease = self.k.grant(600)
        self.cluster.cli("quota", "set", "100KiB", "--keyspace", self.k.name)
        self.assertEqual(self.k.ctl("alarm", "list"), "")
        until(
            "every node has the quota",
            lambda: all("etcd_server_quota_backend_bytes" in metrics(self.k.at(node)) for node in range(3)),
        )
        self.k.put("large", "x" * 110_000)
        time.sleep(0.2)  # a node trusts the size that it has seen for 100 ms
        for path, request in [
            ("kv/put", {"key": "k"}),
            ("kv/txn", {"success": [put("k")]}),
            ("lease/grant", {"TTL": 60}),
        ] * 3:
            self.assertIn("8, 'etcdserver: mvcc: database space exceeded", refusal(self.k, path, **request))
        self.assertRegex(self.k.ctl("alarm", "list"), r"^memberID:\d+ alarm:NOSPACE")
        self.assertIn("alarm:NOSPACE", self.k.ctl("endpoint", "status"))
        self.assertEqual(metrics(self.k)["etcd_server_quota_backend_bytes"], 100 << 10)
        self.assertEqual(self.k("lease/keepalive", ID=lease)["result"]["TTL"], 600)
        self.assertEqual((self.cluster.keyspace().put("k"), len(self.k.pairs())), (2, 1))
        self.k.ctl("alarm", "disarm")
        self.refuses("database space exceeded", "put", "k", "v")
        # The steps of etcd's manual.
        self.k.ctl("del", "large")
        self.k.ctl("compact", self.k.revision())
        self.k.ctl("defrag")
        self.k.ctl("alarm", "disarm")
        until("the alarm ends", lambda: not self.k.ctl("alarm", "list"))
        self.assertEqual([self.k.put("k") for _ in range(3)], [4, 5, 6])

    def test_all_nodes_have_one_hash_for_a_revision(self) -> None:
        def hashes(*flags: str) -> set[int]:
            return {each["HashKV"]["hash"] for each in self.k.json("endpoint", "hashkv", *flags)}

        revision = self.k("kv/txn", success=[put(f"k{i}", "x" * 12_000) for i in range(100)])["header"]["revision"]
        await_range(self.k, "k", "")
        before = hashes()
        self.k.put("k99", "y")
        await_range(self.k, "k", "")
        self.assertEqual((len(before), len(before | hashes()), hashes(f"--rev={revision}")), (1, 2, before))
        self.refuses("future revision", "endpoint", "hashkv", "--rev=99")

    def test_grpc_health(self) -> None:
        self.assertEqual(grpc(self.k, "grpc.health.v1.Health/Check", b""), (0, b"\x08\x01"))
        self.assertEqual(grpc(self.k, "grpc.health.v1.Health/Check", field(1, b"nothing")), (5, b""))

    @only_kahuna
    def test_requests_may_be_compressed_with_gzip(self) -> None:
        def packed(size: int) -> bytes:
            return gzip.compress(field(1, b"k") + field(2, b"x" * size))

        self.assertEqual(grpc(self.k, "etcdserverpb.KV/Put", packed(100_000), "gzip")[0], 0)
        for status, message, encoding in (
            (3, packed(20 << 20), "gzip"),
            (12, packed(1)[:-3], "gzip"),
            (12, b"other", "snappy"),
        ):
            self.assertEqual(grpc(self.k, "etcdserverpb.KV/Put", message, encoding), (status, b""))
        self.assertEqual([(each["version"], each["value"]) for each in self.k.pairs()], [(1, "x" * 100_000)])

    @only_kahuna
    def test_metrics_of_etcd_and_of_the_process(self) -> None:
        def puts(found: dict[str, float]) -> float:
            return sum(
                value for name, value in found.items() if re.match(r'grpc_server_handled_total.*"Put".*"OK"', name)
            )

        one = self.k.at(0)
        before = metrics(one)
        for key in "aab":
            one.put(key, "x" * 1000)
        after = metrics(one)
        self.assertEqual(puts(after) - puts(before), 3)
        self.assertEqual(
            [
                after[f"etcd_{name}"]
                for name in ("server_has_leader", "debugging_mvcc_keys_total", "debugging_mvcc_current_revision")
            ],
            [1, 2, 4],
        )
        for name in "etcd_mvcc_db_total_size_in_bytes", "etcd_network_client_grpc_received_bytes_total":
            self.assertGreaterEqual(after[name] - before[name], 3000, name)
        for name in (
            "etcd_disk_wal_fsync_duration_seconds_count",
            "etcd_server_leader_changes_seen_total",
            "etcd_server_proposals_committed_total",
            "process_cpu_seconds_total",
            "process_resident_memory_bytes",
            "process_start_time_seconds",
            "process_open_fds",
            "process_max_fds",
        ):
            self.assertGreater(after[name], 0, name)
        self.assertLessEqual(
            {
                "etcd_disk_backend_commit_duration_seconds_bucket",
                "etcd_network_peer_round_trip_time_seconds_bucket",
                "etcd_server_proposals_failed_total",
                "etcd_server_proposals_pending",
                "etcd_network_active_peers",
                "grpc_server_started_total",
                "grpc_server_handling_seconds_bucket",
            },
            {name.split("{")[0] for name in after},
        )
        until(
            "one node leads", lambda: sum(metrics(self.k.at(node))["etcd_server_is_leader"] for node in range(3)) == 1
        )

    def test_serializable_reads_need_no_quorum(self) -> None:
        self.k.put("k", "kept")
        self.k.ctl("endpoint", "hashkv")  # waits until every replica has the key
        node = leader(self.k) + 1
        alone, others = self.k.at(node), [(node + 1) % 3, (node + 2) % 3]
        try:
            for other in others:
                self.cluster.nodes[other].kill()
            self.assertEqual(alone.ctl("get", "k", "--consistency=s"), "k\nkept\n")
            self.assertIn("deadline exceeded", alone.ctl("get", "k", "--command-timeout=300ms", fails=True))
            until("the metric shows it", lambda: metrics(alone)["etcd_server_has_leader"] == 0)
            self.assertEqual(alone.get("k", serializable=True)["value"], "kept")
        finally:
            for other in others:
                self.cluster.nodes[other].start()
            until("all serve", self.k.serves)


@only_kahuna
class Accounts(Case):
    """In a cluster with users. The accounts sign in with certificates, which cost no hash of a password."""

    make_cluster = Guarded

    def setUp(self) -> None:
        super().setUp()
        for words in (
            "user add app --no-password",
            "role add app",
            "user grant-role app app",
            "role grant-permission app readwrite rw/ --prefix",
            "role grant-permission app read r/ --prefix",
            "role grant-permission app write w/ --prefix",
        ):
            self.k.ctl(*words.split())
        self.app = self.caller("app")
        self.assertIn(DENIED, refusal(self.app, "kv/range", key="r/k"))
        enable_auth(self.k)
        await_range(self.app, "r/k", "")

    def caller(self, user: str) -> Caller:
        issue(user, f"/CN={user}", "trusted")
        return Caller(
            self.k.addresses,
            flags=["--cacert=trusted.pem", f"--cert={user}.pem", f"--key={user}.key"],
            tls=context(user),
        )

    def test_top_names_the_keys_of_a_keyspace_only_to_an_administrator(self) -> None:
        for words in (
            ("user", "add", "viewer", "--no-password"),
            ("role", "add", "viewer"),
            ("role", "grant", "viewer", "read", ""),
            ("user", "grant", "viewer", "viewer"),
        ):
            self.cluster.cli(*words)
        issue("viewer", "/CN=viewer", "trusted")
        viewer = copy.copy(self.cluster)
        viewer.client_flags = ["--tls-ca", "trusted.pem", "--tls-cert", "viewer.pem", "--tls-key", "viewer.key"]
        with meanwhile(lambda _: self.k.put("secret", "1")):
            until("top names the key", lambda: "secret" in self.cluster.cli("top"))
            self.assertNotIn("secret", viewer.cli("top"))

    def test_only_root_manages_users_and_roles(self) -> None:
        root, app = self.k, self.app
        self.assertEqual((root.ctl("user", "list"), root.ctl("role", "list")), ("app\nroot\n", "app\n"))
        self.assertEqual(app("auth/user/get", name="app")["roles"], ["app"])
        self.assertRegex(
            app.ctl("role", "get", "app"),
            r"(?s)KV Read:\s+\[r/, r0\).*\[rw/, rw0\).*KV Write:\s+\[rw/, rw0\).*\[w/, w0\)",
        )
        for text, path, request in (
            ("user name already exists", "user/add", {"name": "app", "options": {"no_password": True}}),
            ("role name already exists", "role/add", {"name": "app"}),
            ("user name not found", "user/get", {"name": "x"}),
            ("role name not found", "user/grant", {"user": "app", "role": "x"}),
            ("permission is not granted", "role/revoke", {"role": "app", "key": "x"}),
            ("invalid auth management", "user/delete", {"name": "root"}),
            ("invalid auth management", "user/revoke", {"name": "root", "role": "root"}),
        ):
            self.assertIn(text, refusal(root, f"auth/{path}", **request))
            self.assertIn(DENIED, refusal(app, f"auth/{path}", **request))
        self.assertIn(DENIED, refusal(app, "auth/disable"))
        with app.watch(key="r/k") as watch:
            root.ctl("role", "revoke-permission", "app", "r/", "--prefix")
            await_range(app, "r/k", DENIED)
            root.put("r/k")
            self.assertIn("permission denied", next(watch)["cancel_reason"])
        root.ctl("role", "delete", "app")
        await_range(app, "rw/k", DENIED)
        root.ctl("user", "delete", "app")
        self.assertEqual((root.ctl("user", "list"), root.ctl("role", "list")), ("root\n", ""))

    def test_permissions_hold_for_ranges_txns_watches_and_leases(self) -> None:
        root, app = self.k, self.app
        lease, own = root.grant(600), app.grant(600)
        root.put("secret", lease=lease)
        with app.watch(key="rw/", range_end="rw0") as watch:
            app("kv/txn", compare=[{"key": "r/k"}], success=[put("w/k"), put("rw/k", lease=own)])
            app("lease/revoke", ID=own)
            self.assertEqual([each["kv"]["key"] for each in events(watch, 2)], ["rw/k"] * 2)
        revision = root.revision()
        for path, request in (
            ("kv/range", {"key": "w/k"}),
            ("kv/range", {"key": "secret", "serializable": True}),
            ("kv/range", {"key": "r/", "range_end": "rw0"}),
            ("kv/range", {"key": "rw/", "range_end": "\0"}),
            ("kv/put", {"key": "r/k"}),
            ("kv/put", {"key": "w/k", "prev_kv": True}),
            ("kv/put", {"key": "rw/k", "lease": lease}),
            ("kv/deleterange", ALL),
            ("kv/deleterange", {"key": "w/k", "prev_kv": True}),
            ("kv/txn", {"compare": [{"key": "secret"}]}),
            ("kv/txn", {"failure": [put("secret")]}),
            ("lease/revoke", {"ID": lease}),
            ("lease/timetolive", {"ID": lease, "keys": True}),
            ("lock/lock", {"name": b64("secret")}),
        ):
            with self.subTest(path, **request):
                self.assertIn(DENIED, refusal(app, path, **request))
        with app.stream("watch", {"create_request": {"key": "secret"}}) as replies:
            self.assertIn("permission denied", next(replies)["cancel_reason"])
        for words in (
            ("snapshot", "save", "denied.db"),
            ("endpoint", "hashkv"),
            ("lease", "keep-alive", "--once", f"{lease:x}"),
        ):
            self.assertIn("permission denied", app.at(0).ctl(*words, fails=True))
        self.assertEqual(root.revision(), revision)

    def test_accounts_and_users_of_the_cluster_stay_apart(self) -> None:
        self.cluster.add_user("writer", "write", "", self.k.name)
        writer = self.caller("writer")
        await_range(writer, "k", "")
        self.assertIn(DENIED, refusal(writer, "auth/role/add", name="r"))
        self.k.ctl("user", "grant-role", "app", "root")
        await_range(self.app, "k", "")
        self.assertIn(
            DENIED,
            refusal(
                self.app,
                "maintenance/transfer-leadership",
                targetID=self.k("maintenance/status")["header"]["member_id"],
            ),
        )
        self.assertIn(DENIED, refusal(Caller(self.cluster.default.addresses, tls=self.app.tls), "kv/range", key="k"))
        self.app.ctl("auth", "disable")
        await_range(self.app, "k", DENIED)
        await_range(Caller(self.k.addresses, tls=context()), "k", "user name is empty")
        self.assertEqual(writer.put("k"), 2)


if __name__ == "__main__":
    unittest.main()
