#!/usr/bin/env python3
"""A lost volume or a repeated restore must not leave two clusters that serve."""

import json
import pathlib
import shutil
import subprocess
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, Node, run, spawn, until
from operations.servers import PROGRAM


class TwoClusters(unittest.TestCase):
    def begin(self, founders: int, size: int = 3) -> list[Node]:
        self.cluster = self.enterContext(Cluster(PROGRAM, founders, flags=["--partitions", 1, "--loops", 2]))
        self.cluster.run("put", "key", "kept", "--timeout=60")
        self.id = self.cluster.json("status")[0]["status"]["cluster"]
        if size > founders:  # the first node ends without the id, as one that has grown under 0.5.0
            self.cluster.nodes[0].restart("--cluster-id", self.id)
            for _ in range(size - founders):
                self.cluster.add().start()
            self.await_members(size)
            self.cluster.nodes[0].restart()
        self.await_members(size)
        self.backup = self.cluster.directory / "backup"
        self.cluster.run("backup", self.backup, "--timeout=60")
        return self.cluster.nodes

    def await_members(self, count: int) -> None:
        self.cluster.await_ready()
        until(
            "all nodes vote",
            lambda: [each["state"] for each in self.cluster.json("members", "list")].count("member") == count,
        )

    def wipe(self, *nodes: Node) -> None:
        for node in nodes:
            node.kill()
            shutil.rmtree(node.data)

    def restore_alone(self, *nodes: Node) -> str:
        """Returns the id of the first node's new cluster."""
        self.wipe(*nodes)
        ids = []
        for node in nodes:
            flags = "--data", node.data, "--partitions=1", f"--founders={node.name}={node.address()}", "--json"
            ids.append(json.loads(run(PROGRAM, "restore", self.backup, *flags).stdout)["cluster"])
        return str(ids[0])

    def doctor(self, at: Node | None = None) -> str:
        return str(self.cluster.run("doctor", "cluster", at=at, check=False).stdout)

    def assert_stops(self, node: Node, reason: str) -> None:
        self.assertEqual(node.wait(), 1, node.log())
        self.assertRegex(node.log(), reason)

    def assert_never_serves(self, node: Node, reason: str) -> None:
        self.assert_stops(node, reason)
        self.assertNotIn("event=serving", node.log())

    def assert_has_the_key(self, node: Node) -> None:
        self.assertEqual(self.cluster.run("get", "key", "--timeout=60", at=node).stdout, "kept\n")

    def test_a_first_node_without_its_volume_stops_and_its_advice_works(self) -> None:
        n1, n2, n3 = self.begin(founders=1)
        self.cluster.kill()
        self.wipe(n1)
        n1.start().await_log("event=serving")
        n2.start()  # with --join at the second cluster
        self.assert_stops(n1, f"cluster {self.id} has a member 'n1'.*members remove n1.*--join .*{n2.address()}")
        self.assert_never_serves(n1.start(), "has founded a second cluster")
        self.assert_has_the_key(n3.start())

        self.cluster.run("members", "remove", "n1", "--timeout=60")
        self.wipe(n1)
        n1.founders = [n2, n3]
        self.assert_has_the_key(n1.start("--cluster-id", self.id))

    def test_the_cluster_id_forbids_a_founding_and_confirms_a_directory(self) -> None:
        n1, n2 = self.begin(founders=1, size=2)
        self.assertIn(f"--cluster-id {self.id}", self.doctor())
        n1.restart("--cluster-id", self.id)
        self.assert_has_the_key(n1)
        self.assertNotIn("--cluster-id", self.doctor())
        n1.restart("--cluster-id", 7)
        self.assert_never_serves(n1, f"belongs to cluster {self.id}, not to 7")
        for wrong in ("", "0", "-1", "12x", 2**64):
            self.assertEqual(n1.start("--cluster-id", wrong).wait(), 2, wrong)
        self.wipe(n1)
        self.assert_never_serves(n1.start("--cluster-id", self.id), "founds no cluster")

        self.assert_stops(n1.start(), "second cluster")
        n1.start("--cluster-id", n1.log().split("--cluster-id ")[1].split()[0]).await_log("event=other-cluster")
        self.cluster.run("put", "key", "new", "--timeout=60", at=n1)
        self.wipe(n2)
        n2.start("--cluster-id", self.id).await_log(f"not to {self.id}")

    def test_a_cluster_grows_only_once_its_first_node_has_the_id(self) -> None:
        (n1,) = self.begin(founders=1, size=1)
        n2 = self.cluster.add()
        self.assert_never_serves(n2.start(), f"'n1' would found a second cluster.*--cluster-id {self.id}")
        n1.restart("--cluster-id", self.id)
        self.assert_has_the_key(n2.start())

    def test_a_restored_node_waits_for_a_majority_of_the_founders(self) -> None:
        n1, n2, n3 = self.begin(founders=3)
        self.cluster.kill()
        self.restore_alone(n1)
        n1.start().await_log("serves once a majority of --founders runs")
        self.assertNotIn("event=serving", n1.log())
        self.wipe(n2, n3)
        n2.start()
        self.assert_has_the_key(n1)

    def test_a_restored_node_never_serves_beside_its_old_cluster(self) -> None:
        n1, n2, _ = self.begin(founders=3)
        self.cluster.kill()
        self.restore_alone(n1)
        n1.start()
        n2.start()
        self.assert_never_serves(n1, "founder 'n2' at .* belongs to another cluster")

    def test_empty_founders_with_the_cluster_id_wait(self) -> None:
        n1, n2 = self.begin(founders=2, size=2)
        self.wipe(n1, n2)
        n2.start("--cluster-id", self.id)
        n1.start().await_log("founds no new cluster")

    def test_separate_restores_become_one_cluster(self) -> None:
        n1, n2, n3 = self.begin(founders=3)
        self.assert_has_the_key(n1.start("--cluster-id", self.restore_alone(n1, n2, n3)))
        for node in (n2, n3):
            self.assert_never_serves(node.start(), "founder 'n1' at .* belongs to another cluster.*empty directories")
        self.assert_has_the_key(n1)

        self.wipe(n1, n3)
        self.assert_never_serves(n2.start(), "at an earlier start")
        self.cluster.start()
        self.await_members(3)
        self.assert_has_the_key(n3)

    def test_an_old_majority_stops_no_restored_node_and_the_doctor_names_both(self) -> None:
        n1, n2, n3 = self.begin(founders=3)
        self.cluster.kill()
        self.assert_has_the_key(n1.start("--cluster-id", self.restore_alone(n1)))
        for node in (n2.start(), n3.start(), n1):
            node.await_log("event=other-cluster")
        self.assert_has_the_key(n1)
        self.assertIn(f"belongs to another cluster, {self.id}", self.doctor(at=n1))
        for said in (self.doctor(), self.doctor(at=n2)):
            self.assertRegex(said, f"different clusters.*{self.id} lists n1 at .*, n2 at .*, n3 at ")
            self.assertNotIn("--endpoints", said)

    def test_all_commands_of_a_shell_keep_to_one_cluster(self) -> None:
        (n1,) = self.begin(founders=1, size=1)
        with spawn(
            self.cluster.command("shell"),
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        ) as shell:
            print("put first 1 --timeout 60", file=shell.stdin, flush=True)
            until("the shell has written", lambda: self.cluster.run("get", "first", check=False).returncode == 0)
            self.wipe(n1)
            self.cluster.start()
            self.assertIn("another cluster", shell.communicate("put second 2 --timeout 50\n")[0])
        self.assertEqual(self.cluster.run("get", "second", "--timeout=60", check=False).returncode, 1)


if __name__ == "__main__":
    unittest.main()
