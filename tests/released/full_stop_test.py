#!/usr/bin/env python3
"""full_stop_test.py KAHUNA COMMIT [TEST…]: the new program opens the recording of a release, and serves all of it."""

import contextlib
import copy
import pathlib
import sys
import tempfile
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Node, ProcessError, run, until
from harness.resp import Client
from released.content import Content, Expected, keyspace_caller, without_fields, without_kinds
from released.recording import KEYSPACE, KEYSPACE_PORT, RecordedCluster, Recording, enter_network_namespace
from released.releases import CURRENT_LEVEL, LAST, OLDEST_LIVE_LEVEL, RELEASES

enter_network_namespace()
PROGRAM, RELEASE = pathlib.Path(sys.argv.pop(1)).absolute(), RELEASES[sys.argv.pop(1)]
PATIENT = "--timeout=120"


class RecordingTest(unittest.TestCase):
    def setUp(self) -> None:
        self.scratch = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="kahuna-released-")))
        self.recording = Recording.unpack(Recording.archive(RELEASE), self.scratch)

    def cluster_in(self, directory: pathlib.Path, size: int = 3) -> RecordedCluster:
        cluster = self.enterContext(contextlib.closing(RecordedCluster(directory, size)))
        self.addCleanup(cluster.check)
        return cluster


class Directories(RecordingTest):
    """Only n1 has the last entries. With n3 down the majority must commit them, and with n1 down it must do without."""

    def setUp(self) -> None:
        super().setUp()
        self.cluster, self.expected = self.cluster_in(self.scratch), self.recording.expected()

    def test_the_member_with_the_longest_log_returns_later(self) -> None:
        self.upgrade_without(self.cluster.nodes[0])

    def test_the_member_with_the_shortest_log_returns_later(self) -> None:
        self.upgrade_without(self.cluster.nodes[2])

    def upgrade_without(self, absent: Node) -> None:
        majority = [node for node in self.cluster.nodes if node is not absent]
        self.cluster.launch(majority, PROGRAM)
        level = {"level": max(RELEASE.level, OLDEST_LIVE_LEVEL), "held": RELEASE.has_streams}
        first = majority[0].until(
            "a node answers", lambda: self.cluster.json("level", PATIENT), ignoring=(ProcessError,)
        )
        self.assertEqual(first, level)
        self.cluster.await_ready()
        for node in majority:
            self.use_the_newest_features(node)
        content = self.check_content(majority[0])
        self.assertEqual(self.cluster.json("level", PATIENT), level)
        self.cluster.serve([absent], PROGRAM)
        self.finish(content, absent)

    def use_the_newest_features(self, node: Node) -> None:
        """Leaves no key."""
        with Client(node.ports["redis"]) as redis:
            entry = redis("XADD", "new:stream", "*", "a", 1)
            self.assertEqual(redis("XRANGE", "new:stream", "-", "+"), [[entry, [b"a", b"1"]]])
            redis("HSET", "new:hash", "a", 1)
            self.assertEqual(redis("HEXPIRE", "new:hash", 1000, "FIELDS", 1, "a"), [1])
            self.assertEqual(redis("DEL", "new:stream", "new:hash"), 2)

    def check_content(self, node: Node) -> Content:
        self.expected.check(content := self.cluster.content(node))
        in_flight = sum(before != after for before, after in self.expected.undecided)
        print(f"{len(content)} items; {self.expected.applied(content)} of {in_flight} writes in flight took effect")
        return content

    def finish(self, content: Content, node: Node) -> None:
        """The level rises, and changes nothing. No write in flight changes its outcome."""
        if RELEASE.has_streams:
            self.assertEqual(self.cluster.json("level", PATIENT), {"level": OLDEST_LIVE_LEVEL, "held": True})
            self.cluster.run("level", "release", PATIENT)
        until(
            f"all nodes have level {CURRENT_LEVEL}",
            lambda: {each["status"]["level"] for each in self.cluster.json("status", PATIENT)} == {CURRENT_LEVEL},
        )
        Expected(content).check(self.cluster.content(node))
        until("each partition is compared on all replicas", self.compare_replicas)

    def compare_replicas(self) -> bool:
        """A difference fails the verb. A replica that is still behind is not compared."""
        nodes = self.cluster.json("scrub", PATIENT)
        self.assertEqual([each["damaged"] for each in nodes], [[], [], []])
        return bool(sum(each["compared"] for each in nodes) == len(self.cluster.json("partitions")["partitions"]))


class Copies(RecordingTest):
    def setUp(self) -> None:
        super().setUp()
        self.cluster = self.cluster_in(self.scratch / "new", 1)
        self.node, self.saved = self.cluster.nodes[0], Expected.load(self.recording.at_backup).certain

    def start(self) -> None:
        self.cluster.serve([self.node], PROGRAM, LAST, "--partitions", 2)
        until("the level is current", lambda: self.cluster.json("level", PATIENT)["level"] == CURRENT_LEVEL)

    def test_the_backup_is_restored(self) -> None:
        run(PROGRAM, "backup", "check", self.recording.backup)
        options = ["--partitions", 2, "--skip-sequences", 0, *self.node.membership()]
        run(PROGRAM, "restore", self.recording.backup, "--data", self.node.data, *options)
        self.start()

        def restorable(content: Content) -> Content:
            """A backup has no history, and a restore raises the revision of each keyspace."""
            return without_fields(without_kinds(content, ["history", "etcd-past"]), "revision", of="keyspace ")

        expected = Expected(restorable(self.saved))
        expected.check(restorable(self.cluster.content(self.node)))
        if RELEASE == LAST:
            self.make_stray_writes()
            differences = "\n".join(expected.differences(restorable(self.cluster.content(self.node))))
            for text in STRAY_WRITES:
                self.assertRegex(differences, text)

    def make_stray_writes(self) -> None:
        """Shows that the comparison rejects a wrong content of each kind."""
        with Client(self.node.ports["redis"]) as redis:
            for protocol, *words in STRAY_WRITES.values():
                if protocol == "redis":
                    redis(*words)
                elif protocol == "etcd":
                    keyspace_caller(self.cluster, self.node, KEYSPACE_PORT).put(*words)
                else:
                    self.cluster.run(*words, PATIENT)

    def check_import(self, *files: str) -> None:
        self.start()
        self.cluster.run("import", self.recording.export(files[0]), PATIENT)
        kinds = {"key", "db3"}
        if files[1:]:
            self.cluster.run("import", self.recording.export(files[1]), "--keyspace", KEYSPACE, PATIENT)
            self.cluster.run("keyspace", "alter", KEYSPACE, "--port", KEYSPACE_PORT, PATIENT)
            kinds |= {"etcd", "etcd-lease"}

        def exported(content: Content) -> Content:
            """An export has values and times to live. An import counts revisions afresh, and grants no native lease."""
            kept = {name: item for name, item in content.items() if name.split()[0] in kinds}
            kept = {name: item for name, item in kept.items() if name.split()[1] != "default"}
            kept = without_fields(kept, "revision", "version", "create_revision", "mod_revision", "writes")
            return without_fields(kept, "lease", of="key ")

        if RELEASE.exports_leases_as_ttls:
            leased = {name: item for name, item in self.saved.items() if name.startswith("key ") and "lease" in item}
            self.saved |= {name: item | {"expires": True} for name, item in leased.items()}
        Expected(exported(self.saved)).check(exported(self.cluster.content(self.node)))

    def test_the_export_in_json_lines_is_imported(self) -> None:
        self.check_import("keys.jsonl", "keyspace.jsonl")

    def test_the_export_in_csv_is_imported(self) -> None:
        self.check_import("keys.csv")


# By the difference that each must cause.
STRAY_WRITES = {
    "key stray is unexpected": ["native", "put", "stray", "x"],
    "key cfg/stored1 is missing": ["native", "delete", "cfg/stored1"],
    "key cfg/stored2 has the value": ["native", "put", "cfg/stored2", "other"],
    "key cfg/stored7 has the revision": ["native", "put", "cfg/stored7", "value 7"],
    "key ttl/stored has the expires": ["native", "persist", "ttl/stored"],
    "key workers/own-logged has the lease": ["native", "put", "workers/own-logged", "10.0.0.7"],
    "lock held-stored is missing": ["native", "unlock", "held-stored", "--owner", "stored"],
    "sequence invoices has the next": ["native", "seq", "next", "invoices"],
    "quota team-stored/ is missing": ["native", "quota", "remove", "--prefix", "team-stored/"],
    "key list:large has the value": ["redis", "LSET", "list:large", "400", "other"],
    "key events has the groups": ["redis", "XACK", "events", "stored", "1-1"],
    "key fields has the deadlines": ["redis", "HPERSIST", "fields", "FIELDS", "1", "stored"],
    "db3 user:1 is unexpected": ["redis", "MOVE", "user:1", "3"],
    "etcd pg /leader has the mod_revision": ["etcd", "/leader", "logged"],
}


class WritesInFlight(RecordingTest):
    def test_each_may_go_either_way_but_only_whole(self) -> None:
        expected = self.recording.expected()
        none = expected.certain | {name: item for before, _ in expected.undecided for name, item in before.items()}
        expected.check(none)
        for before, after in expected.undecided:
            expected.check(none | after)
            for name in after if before != after and len(after) > 1 else []:
                self.assertRaisesRegex(AssertionError, "neither", expected.check, none | {name: after[name]})
            for name in before:  # its earlier writes were acknowledged
                lost = copy.copy(none)
                del lost[name]
                self.assertRaisesRegex(AssertionError, "neither", expected.check, lost)


if not RELEASE.has_features:  # it has no backups and exports
    del Copies

if __name__ == "__main__":
    unittest.main()
