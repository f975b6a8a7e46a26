#!/usr/bin/env python3
"""Backups run by themselves, to a directory and to S3, while nodes and the S3 server fail."""

import base64
import collections
import os
import pathlib
import platform
import random
import re
import subprocess
import sys
import tempfile
import unittest
import unittest.mock
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Node, Process, run, until
from operations import seaweed
from operations.servers import PROGRAM, WithNodes, fetch
from released.programs import released_program

WEED = seaweed.find_weed()
ZSTD_MAGIC = b"\x28\xb5\x2f\xfd"


def noise(mib: int) -> dict[str, str]:
    """Values that take so much room after compression."""
    return {f"noise/{i}": base64.b64encode(random.Random(i).randbytes(1 << 17)).decode() for i in range(8 * mib)}


class WithBackups(WithNodes):
    def key_file(self, name: str) -> str:
        (self.place / name).write_text(name * 16)
        return str(self.place / name)

    def start_alone(self, *flags: str) -> None:
        self.start_single(*flags)
        self.await_cluster()

    def last(self) -> Any:
        return self.json("backup", "schedule").get("last", {"id": "", "running_on": "", "error": ""})

    def await_backup(self) -> None:
        """Waits for a backup that has begun after this call."""
        now_ms = self.json("backup", "schedule")["now_ms"]
        until("there is a new backup", lambda: self.last().get("began_ms", 0) > now_ms)

    def stop_schedule(self) -> None:
        self.done("backup", "schedule", "off")
        until("no backup runs", lambda: not self.last()["running_on"])

    def metric(self, name: str) -> int:
        found = re.search(rf"(?m)^kahuna_backup_{name} (\d+)$", fetch(self.founders[0].ports["http"], "/metrics")[1])
        return int(found[1]) if found else -1

    def start_restored(self, source: str, *flags: str) -> None:
        """The fourth node replaces the cluster."""
        new = self.nodes[3]
        founding = f"--founders={new.name}={new.address()}"
        self.done("restore", source, f"--data={new.data}", founding, "--partitions=2", *flags)
        for node in self.founders:
            node.kill()
        self.founders = [new]
        new.start(founding)
        new.await_log("event=serving")

    def assert_restores(self, source: str, *flags: str) -> None:
        expected = self.done("export").splitlines()
        self.start_restored(source, *flags)
        self.assertTrue(self.done("export").splitlines() == expected, "the restored keys differ")


class InDirectory(WithBackups):
    def test_old_backups_go_and_all_are_encrypted(self) -> None:
        key, target = self.key_file("a"), self.place / "saved"
        self.start_alone(f"--backup-key-file={key}")
        self.write({"secret": "secret", "gone": "1"})
        self.done("quota", "set", "1GB", "--prefix=team/")
        self.done("backup", str(self.place / "plain"))
        self.assertIn(ZSTD_MAGIC, next((self.place / "plain").iterdir()).read_bytes())
        self.assertEqual(self.metric("age_seconds"), -1)
        self.done("backup", "schedule", str(target), "--every=1s", "--keep=2", "--full-every=2", "--encrypt")
        until("there is a backup", lambda: self.last()["id"])
        first = target / f"{self.last()['id']}.backup"
        until("the first backup is removed", lambda: not first.exists())
        self.done("delete", "gone")
        self.await_backup()
        self.assertEqual((self.metric("interval_seconds"), self.metric("failing")), (1, 0))
        # A backup that overlaps with "off" may end, and then holds no schedule.
        self.done("backup", "schedule", str(target), "--every=1h", "--keep=2", "--full-every=2")
        until("no backup runs", lambda: not self.last()["running_on"])
        self.stop_schedule()
        kinds = [each["kind"] for each in self.json("backup", "check", str(target), f"--key-file={key}")["backups"]]
        self.assertRegex(" ".join(kinds), "^full incremental( full( incremental)?)?$")  # "off" may cancel a removal
        self.assertFalse(
            [file for file in target.iterdir() for plain in (b"secret", ZSTD_MAGIC) if plain in file.read_bytes()]
        )
        self.assertIn("encrypted", self.done("backup", "list", str(target)))
        self.refused(2, "newest backup there is encrypted", "backup", str(target))
        self.refused(2, "'kahuna restore' reads it", "import", str(next(target.glob("*.backup"))))
        for flags, reason in (
            ((), "is encrypted; name its key"),
            ((f"--key-file={self.key_file('b')}",), "with another key"),
        ):
            self.refused(2, reason, "restore", str(target), f"--data={self.place}/refused", *flags)
            self.refused(1, reason, "backup", "check", str(target), *flags)
        self.assertFalse(list(self.place.glob("refused/*")))
        self.assert_restores(str(target), f"--key-file={key}")
        self.assertRegex(self.done("quota", "list"), "ok +team/")
        self.assertIn("the restore has paused it", self.done("backup", "schedule"))

    def kill_during_a_backup(self, target: pathlib.Path) -> Node | None:
        """Kills the node that has an unfinished file open. It is paused first, so that the backup cannot end meanwhile."""

        def writes(node: Node) -> bool:
            return bool(run("find", f"/proc/{node.pid}/fd", "-lname", f"*/{target.name}/*.partial", check=False).stdout)

        for node in filter(writes, self.founders):
            node.pause()
            if writes(node):
                node.kill()
                return node
            node.resume()
        return None

    def test_another_node_takes_over_from_a_killed_one(self) -> None:
        self.start_cluster()
        self.write(noise(2))
        target = self.place / "saved"
        with Process(
            PROGRAM,
            "backup",
            "schedule",
            target,
            "--every=1s",
            "--keep=all",
            "--mib-per-second=1",
            "--timeout=60",
            "--endpoints",
            self.founders[0].address(),
        ):
            runner = until("a node is killed during its backup", lambda: self.kill_during_a_backup(target))
        unfinished = set(target.glob("*.partial"))
        self.founders.remove(runner)
        until("another node has taken a backup", lambda: self.last().get("node", "") not in ("", runner.name))
        until("the unfinished file is gone", lambda: not unfinished & set(target.iterdir()))
        until("the age counts from the backup's start", lambda: self.metric("age_seconds") >= 1)
        self.assert_restores(str(target))

    def schedule(self, *words: str) -> Any:
        """Sets the schedule, whether or not its first attempt fails, and returns it as stored."""
        return self.json("backup", "schedule", *words)["schedule"]

    def findings(self) -> str:
        found = self.json("doctor", "cluster")["findings"]
        return "\n".join(f"{each['level']}: {each['text']}" for each in found if each["check"] == "backup")

    def mount(self, *words: object) -> None:
        if run("mount", *words, check=False).returncode != 0:
            self.skipTest("only root can mount a file system")
        self.addCleanup(run, "umount", "-l", words[-1], check=False)

    def test_young_backups_stay_and_a_change_keeps_the_encryption(self) -> None:
        target = self.place / "saved"
        self.start_alone(f"--backup-key-file={self.key_file('a')}")
        for _ in range(3):
            self.done("backup", str(target), "--full")
        earlier = set(target.iterdir())
        self.assertIn(
            "backups stay for 2d", self.done("backup", "schedule", str(target), "--every=1d", "--keep=2d", "--encrypt")
        )
        until("there is a backup", lambda: "ok: the last good backup" in self.findings())
        self.assertLess(earlier, set(target.iterdir()))
        changed = str(target), "--every=1h", "--keep=all"
        self.assertTrue(self.schedule(*changed)["encrypted"])
        self.stop_schedule()
        self.assertTrue(self.schedule(*changed)["encrypted"])
        self.assertFalse(self.schedule(*changed, "--no-encrypt")["encrypted"])
        with tempfile.NamedTemporaryFile(dir="/tmp") as file:
            self.assertIn(
                "private /tmp", self.kahuna("backup", "schedule", file.name, *changed[1:], "--timeout=60").stderr
            )

    def test_a_refused_deletion_is_a_warning(self) -> None:
        target = self.place / "saved"
        self.start_alone()
        gone, parent, refused = (
            target / f"{self.json('backup', str(target), *flags)['id']}.backup" for flags in ([], ["--full"], [])
        )
        refused.unlink()
        refused.mkdir()  # not even root can unlink it
        self.schedule(str(target), "--every=1d", "--keep=1")
        until("the metric shows it", lambda: self.metric("prune_failing") == 1)
        self.assertIn("warning: expired backups remain (2)", self.done("backup", "schedule"))
        self.assertIn("warning: expired backups remain", self.findings())
        self.assertEqual((gone.exists(), parent.exists(), self.metric("failing")), (False, True, 0))
        self.assertNotIn("warning", self.done("backup", "schedule", str(target), "--every=1d", "--keep=all"))

    def test_a_full_target_is_pruned_down_to_its_last_good_backup(self) -> None:
        (target := self.place / "small").mkdir()
        self.mount("-t", "tmpfs", "-o", "size=3700k", "tmpfs", target)
        self.start_alone()
        self.write(noise(1))
        oldest, good, damaged = (
            target / f"{self.json('backup', str(target), '--full')['id']}.backup" for _ in range(3)
        )
        self.refused(1, "No space", "backup", str(target), "--full")
        with damaged.open("r+b") as file:
            file.seek(500_000)
            file.write(b"damage")
        self.write(noise(2))
        self.schedule(str(target), "--every=1d", "--keep=1")
        until("doctor reports it", lambda: re.search("problem: .*No space.*lower --keep", self.findings()))
        self.assertEqual((oldest.exists(), good.exists()), (False, True))
        damaged.unlink()
        self.schedule(str(target), "--every=1d", "--keep=1")
        until("there is a backup", lambda: self.last()["id"])
        self.assert_restores(str(target))

    def test_a_read_only_target_names_the_setting_of_the_unit(self) -> None:
        (target := self.place / "protected").mkdir()
        self.mount("-t", "tmpfs", "-o", "ro", "tmpfs", target)
        self.start_alone()
        self.schedule(f"{target}/saved", "--every=1d", "--keep=1")
        until("the error has advice", lambda: "ReadWritePaths=" in self.last()["error"])

    def test_restore_asks_for_one_of_two_clusters(self) -> None:
        target, data = str(self.place / "saved"), f"--data={self.place}/chosen"
        self.start_alone()
        first = self.json("backup", target)
        self.start_restored(target)
        second = self.json("backup", target)
        self.assertRegex(self.done("backup", "list", target), f"(?s)CLUSTER.*{first['cluster']}.*{second['cluster']}")
        self.refused(2, "2 clusters.*--cluster", "restore", target, data)
        self.refused(1, "no backup of cluster 'x'", "restore", target, data, "--cluster=x")
        self.assertEqual(
            self.json("restore", target, data, f"--cluster={first['cluster'][:12]}")["version"], first["version"]
        )

    def test_a_schedule_that_cannot_work_says_why(self) -> None:
        for line, reason in {
            "/a": "--every 1h --keep 7d",
            "off --keep 1": "backup schedule off",
            "a --every 1h --keep 1": "absolute path",
            "/a --every 1ms --keep 1": "--every must",
            "/a --every 24 --keep 1": "needs a unit",
            "/a --every 1h --keep 0": "--keep is",
            "/a --every 1s --keep 7d": "--keep is",
            "/a --every 1h --keep ever": "or 'all'",
            "/a --every 1h --keep 1 --encrypt --no-encrypt": "not both",
            "gs://a --every 1h --keep 1": "is a URL",
            "s3:// --every 1h --keep 1": "s3://BUCKET",
        }.items():
            with self.subTest(line):
                self.refused(2, reason, "backup", "schedule", *line.split())
        self.start_alone()
        for words, reason in (
            ([f"{self.place}/saved", "--encrypt"], "no --backup-key-file"),
            ([f"{self.key_file('a')}/b", "--no-encrypt"], "Not a directory"),
        ):
            self.kahuna("backup", "schedule", *words, "--every=1h", "--keep=1")
            until(reason, lambda reason=reason: reason in self.last()["error"])
            self.refused(1, f"last attempt: failed .* on n1: .*{reason}", "backup", "schedule")
        self.assertEqual(self.metric("failing"), 1)
        self.done("backup", "schedule", f"{self.place}/saved", "--every=1h", "--keep=1")
        until("the metric is cleared", lambda: self.metric("failing") == 0)
        self.kahuna("backup", "schedule", f"{self.place}/saved", "--every=1h", "--keep=1", "--encrypt")
        until("the new setting is tried at once", lambda: "no --backup-key-file" in self.last()["error"])
        local = subprocess.run(
            [PROGRAM, "local", f"--data={self.founders[0].data}"],
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )
        self.assertIn("holds the data of one node", local.stderr)

    def test_a_backup_of_the_first_format_is_a_parent(self) -> None:
        release, target = released_program("ec29909", self.place), self.place / "saved"
        if not release:
            return print("left out the first format: the released program is missing, and ./dev released builds it")
        if platform.machine() != "x86_64" or subprocess.run([release, "version"], capture_output=True).returncode != 0:
            return print("left out the first format: the released program does not run here")
        self.start_alone()
        self.write({"kept": "1", "changed": "1", "gone": "1"})
        subprocess.run(
            [release, "backup", target, "--endpoints", self.founders[0].address()],
            check=True,
            stdout=subprocess.DEVNULL,
        )
        self.write({"changed": "2", "new": "2"})
        self.done("delete", "gone")
        self.assertEqual(self.json("backup", str(target))["kind"], "incremental")
        self.assertEqual([file.read_bytes()[:8] for file in sorted(target.iterdir())], [b"KAHUNAB1", b"KAHUNAB2"])
        self.assert_restores(str(target))


class InS3(WithBackups):
    port: int

    def setUp(self) -> None:
        self.proxy = self.enterContext(seaweed.Proxy(self.port))
        super().setUp()
        others = {name: value for name, value in os.environ.items() if not name.startswith("AWS_")}
        self.enterContext(
            unittest.mock.patch.dict(
                os.environ,
                others,
                clear=True,
                no_proxy="*",
                AWS_ACCESS_KEY_ID=seaweed.KEY_ID,
                AWS_SECRET_ACCESS_KEY=seaweed.SECRET,
                AWS_ENDPOINT_URL=f"http://127.0.0.1:{self.proxy.server_port}",
            )
        )

    def test_a_multipart_upload_outlasts_faults_of_every_request(self) -> None:
        self.start_alone()
        self.write(noise(9))
        target = f"s3://{seaweed.BUCKET}/a b+c&d=é%20<'\">?#/~x"
        attempts: collections.Counter[str] = collections.Counter()
        faults = [500, 503, seaweed.DROP_REQUEST, seaweed.DROP_RESPONSE]

        def fail_once(line: str) -> int:
            attempts[line] += 1
            if (
                line.startswith("POST") and "uploadId" in line
            ):  # 200 with an error, and then the lost response of a success
                return {1: 200, 2: seaweed.DROP_RESPONSE}.get(attempts[line], 0)
            return faults[attempts.total() % 4] if attempts[line] == 1 else 0

        self.proxy.fault = fail_once
        full = self.json("backup", target)
        self.assertEqual(full.get("kind"), "full", full)
        self.assertTrue([line for line in self.proxy.passed if "partNumber=2" in line])
        self.done("delete", "noise/1")
        incremental = self.json("backup", target + "/")
        self.assertEqual(self.json("backup", "list", target)["backups"], [full, incremental])
        self.assertEqual(self.done("backup", "check", target).count(" ok"), 2)
        self.done("backup", "check", f"{target}/{incremental['id']}.backup")
        self.assert_restores(target)

    def test_a_schedule_goes_on_after_an_outage(self) -> None:
        key, target = self.key_file("a"), f"s3://{seaweed.BUCKET}/scheduled"
        self.start_alone(f"--backup-key-file={key}")
        self.done("backup", "schedule", target, "--every=1s", "--keep=1", "--encrypt")
        until("there is a backup", lambda: self.last()["id"])
        self.proxy.fault = lambda _: random.choice([500, 503, seaweed.DROP_REQUEST])
        until("the age grows", lambda: self.metric("age_seconds") >= 2)
        self.proxy.fault = lambda _: 403
        until("the failure shows", lambda: self.metric("failing") == 1)
        self.refused(1, "last attempt: failed .* S3 answers .* with 403", "backup", "schedule")
        self.done("put", "later", "1")
        self.proxy.fault = lambda _: 0
        self.await_backup()
        self.stop_schedule()
        self.assertLessEqual(len(self.json("backup", "list", target)["backups"]), 2)
        self.assertTrue([line for line in self.proxy.passed if line.startswith("DELETE")])
        self.assert_restores(target, f"--key-file={key}")

    def test_wrong_settings_are_named(self) -> None:
        self.start_alone()
        target = f"s3://{seaweed.BUCKET}/unused"
        for words in ("backup",), ("backup", "list"), ("restore", f"--data={self.place}/refused"):
            for name, value, reason in (
                ("AWS_SECRET_ACCESS_KEY", "wrong", "SignatureDoesNotMatch.*check AWS_"),
                ("AWS_ACCESS_KEY_ID", "wrong", "InvalidAccessKeyId.*check AWS_"),
                ("AWS_ACCESS_KEY_ID", "", "S3 needs AWS_ACCESS_KEY_ID"),
            ):
                with self.subTest(reason, words=words), unittest.mock.patch.dict(os.environ, {name: value}):
                    self.refused(1 if value else 2, reason, *words, target)
            with self.subTest(words=words):
                self.refused(1, "NoSuchBucket.*create the bucket", *words, "s3://missing/a")
        self.refused(1, "holds no finished backup", "backup", "list", target)
        self.refused(2, "does not end with .backup", "backup", f"{target}/a.backup")
        self.refused(1, "NoSuchKey", "backup", "check", f"{target}/a.backup")


def setUpModule() -> None:
    """SeaweedFS stores nothing in its first 15 seconds, so it starts before the other tests."""
    if WEED:
        place = pathlib.Path(unittest.enterModuleContext(tempfile.TemporaryDirectory(prefix="kahuna-s3-")))
        InS3.port = unittest.enterModuleContext(seaweed.seaweed(WEED, place / "weed"))


if __name__ == "__main__":
    if not unittest.main(defaultTest=None if WEED else "InDirectory", exit=False).result.wasSuccessful():
        sys.exit(1)
    if not WEED:
        print("the tests of S3 need SeaweedFS: install weed or micromamba")
        sys.exit(77)
