#!/usr/bin/env python3
"""Restarts, removals, zones, restores and scrubs lose no redundancy unnoticed."""

import json
import os
import pathlib
import shutil
import signal
import sys
import time
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, Node, run, until
from operations.servers import PROGRAM, WithNodes, fetch

import kahuna


def get(node: Node, path: str) -> tuple[int, str]:
    try:
        return fetch(node.ports["http"], path)
    except ConnectionError:
        return 0, ""


class Restarts(WithNodes):
    def test_a_node_is_unready_until_it_has_caught_up_and_no_other_may_stop(self) -> None:
        for node in self.founders:
            node.flags += ["--log-keep-mib", 1, "--flush-mib", 4, "--snapshot-mib-per-second", 1]
        self.start_cluster()
        n1, n2, n3 = self.founders
        self.assertEqual(self.done("members", "can-stop", "n3", "--wait=60s"), "yes: n3 can be stopped now\n")
        n3.stop()
        self.assertRegex(
            self.kahuna("members", "can-stop", "n2", "--timeout=1").stdout, "^no: .* without a majority: n3 is down"
        )
        with kahuna.Client(n1.address(), timeout=60) as db:
            for number in range(256):
                db.put(f"b{number % 64}/{number}", os.urandom(1 << 18))
        until(
            "the log is cut",
            lambda: all(
                each["base"] > 30
                for node in json.loads(self.kahuna("status", "--json", "--timeout=1").stdout)
                if "status" in node
                for each in node["status"]["partitions"]
                if each["id"] > 0
            ),
        )
        n3.start()
        until("n3 reports its lag", lambda: "not ready:\n- is catching up" in get(n3, "/readyz")[1])
        self.refused(1, "without a majority: n3 is catching up", "members", "can-stop", "n2")
        self.assertEqual(get(n1, "/maintenance/can-stop")[0], 503)
        self.assertEqual(get(n1, "/maintenance/can-stop?node=n3")[0], 200)
        n2.kill()  # the quorums now wait for the snapshots, which would take a minute at their rate
        until("n3 is ready", lambda: get(n3, "/readyz")[0] == 200)
        self.done("put", "b1/1", "x")
        n2.start()
        self.assertEqual(
            json.loads(get(n1, "/maintenance/can-stop?wait=2m")[1]), {"safe": True, "reason": "n1 can be stopped now"}
        )
        for path, status in (
            ("can-stop?node=n9", 404),
            ("can-stop?wait=soon", 400),
            ("can-stop?name=n1", 400),
            ("other", 404),
        ):
            self.assertEqual(get(n1, "/maintenance/" + path)[0], status, path)
        self.refused(2, "no member is named 'n9'", "members", "can-stop", "n9", "--wait=1h")

    def test_a_polled_node_turns_unready_and_serves_before_it_stops(self) -> None:
        n1 = self.founders[0]
        n1.flags += ["--stop-delay-ms", 100_000]
        self.start_cluster()
        until("n1 is ready", lambda: get(n1, "/readyz")[0] == 200)
        time.sleep(0.6)  # the interval of a load balancer
        self.assertEqual(get(n1, "/readyz")[0], 200)
        n1.send_signal(signal.SIGTERM)
        until("n1 is unready", lambda: "not ready:\n- is stopping" in get(n1, "/readyz")[1])
        self.assertEqual(fetch(n1.ports["http"], "/v1/keys/a", "v", "PUT")[0], 200)
        self.refused(1, "n1 is stopping", "members", "can-stop", "n2")
        self.assertEqual(n1.stop(), 0)

    def test_the_only_node_can_never_stop_safely(self) -> None:
        self.start_single()
        self.await_cluster()
        self.refused(1, "fewer than three replicas", "members", "can-stop", "n1", "--wait=1h")
        self.refused(1, "n1 is the last member", "members", "can-remove", "n1", "--wait=1h")


class Redundancy(WithNodes):
    def test_a_member_that_partitions_need_is_removed_only_by_force_and_stays_named(self) -> None:
        with Cluster(PROGRAM, 5, flags=["--partitions", 10]) as cluster:

            def settled() -> list[list[str]]:
                partitions = [each for each in cluster.json("partitions")["partitions"] if each["id"] > 0]
                return (
                    [each["voters"] for each in partitions]
                    if all(len(each["voters"]) == 3 and not each["moving"] for each in partitions)
                    else []
                )

            voters = until("each partition has its three replicas", settled)[0]
            for node in cluster.nodes:
                if node.name in voters[:2]:
                    node.stop()
            until("a quorum is lost", lambda: cluster.run("status", "--timeout=1", check=False).returncode == 3)
            self.assertEqual(cluster.run("members", "can-remove", voters[0], "--timeout=1", check=False).returncode, 1)
            refused = cluster.run("members", "remove", voters[0], check=False)
            self.assertEqual(refused.returncode, 2)
            self.assertIn("keep its directory", refused.stderr)
            self.assertIn("warning", cluster.run("members", "remove", voters[0], "--force", "--timeout=20").stderr)
            until(
                "status names it",
                lambda: (
                    f"{voters[0]} (removed, but still needed)"
                    in cluster.run("status", "--timeout=1", check=False).stderr
                ),
            )

    def test_two_zones_an_ignored_flag_and_a_removal_get_warnings(self) -> None:
        for node, zone in zip(self.founders, "aab"):
            node.flags += ["--zone", zone]
        self.start_cluster()
        self.assertIn("the loss of zone 'a' stops 3 of 3 partitions", self.done("doctor", "cluster"))
        self.assertIn("survives no failure", self.done("members", "can-remove", "n3", "--wait=60s"))
        self.nodes[3].start("--join", self.nodes[0].address(), "--replicas", 4)
        until(
            "doctor names the flag",
            lambda: "run 'kahuna partitions replicas 4'" in self.kahuna("doctor", "cluster").stdout,
        )
        self.done("partitions", "replicas", "4")
        until("the warning ends", lambda: "--replicas" not in self.done("status"))

    def test_a_restore_keeps_the_factor_and_pauses_the_schedule(self) -> None:
        self.start_cluster()
        target = str(self.place / "backups")
        self.done("partitions", "replicas", "5")
        self.done("backup", "schedule", target, "--every=1h", "--keep=3")
        until("the first backup", lambda: self.json("backup", "schedule")["last"]["id"])
        for node in self.founders:
            node.kill()
            shutil.rmtree(node.data)
        n1 = self.founders[0]
        words = [PROGRAM, "restore", target, "--name=n1", "--if-empty"]
        variables = os.environ | {"KAHUNA_DATA": str(n1.data), "KAHUNA_FOUNDERS": n1.membership()[1]}
        self.assertRegex(run(*words, env=variables).stdout, "(?s)factor is 5.*schedule of backups is paused")
        self.assertIn("nothing is restored", run(*words, env=variables).stdout)
        self.start_cluster()
        self.await_member("n3", "member")
        self.assertEqual(self.json("partitions")["factor"], 5)
        self.assertIn("has paused the schedule", self.done("doctor", "cluster"))
        self.assertEqual(self.json("backup", "schedule")["last"]["id"], "")
        self.done("backup", "schedule", "resume")
        until("the new cluster takes a backup", lambda: self.json("backup", "schedule")["last"]["id"])
        until("the warning ends", lambda: "paused" not in self.done("doctor", "cluster"))


class Scrubs(WithNodes):
    def scrub(self) -> tuple[int, list[str], int]:
        """The exit status, the findings, and the number of compared partitions."""
        ran = self.kahuna("scrub", "--json", "--timeout=60")
        nodes = json.loads(ran.stdout)
        return (
            ran.returncode,
            [text for node in nodes for text in node["damaged"]],
            sum(node["compared"] for node in nodes),
        )

    def test_one_altered_row_is_reported_with_its_node(self) -> None:
        self.start_cluster()
        self.write({f"b{number}/key": f"value {number}" for number in range(1000)} | {"victim": "right"})
        until("all replicas are equal", lambda: self.scrub() == (0, [], 3))
        n2 = self.founders[1]
        n2.stop()
        ldb = ["ldb", f"--db={n2.data}/engine", "--hex", "--try_load_options=false"]
        [row] = [
            line.split()
            for line in run(*ldb, "scan").stdout.splitlines()
            if line.startswith("0x10") and b"victim".hex().upper() in line
        ]
        run(*ldb, "put", row[0], row[-1].replace(b"right".hex().upper(), b"wrong".hex().upper()))
        run(*ldb, "compact")
        n2.start()
        self.done("members", "can-stop", "n1", "--wait=60s")
        status, [finding], _ = until("all replicas are compared", lambda: (result := self.scrub())[2] == 3 and result)
        self.assertEqual(status, 1)
        self.assertRegex(finding, r"the replicas of partition \d differ at index \d+: n2 against n1, n3")
        self.refused(
            1, "problem +damage +n.: the last scrub found different replicas in 1 partition", "doctor", "cluster"
        )
        self.assertIn("event=replicas-differ", "".join(node.log() for node in self.founders))


if __name__ == "__main__":
    unittest.main()
