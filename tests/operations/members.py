#!/usr/bin/env python3
"""An operator meets dead nodes and lost volumes."""

import pathlib
import shutil
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import until
from operations.servers import WithNodes


class Members(WithNodes):
    def await_down(self, count: int) -> None:
        def is_noticed() -> bool:
            peers = [node["status"]["peers"] for node in self.json("status") if "status" in node]
            return all(sum(not peer["connected"] for peer in each) == count for each in peers)

        until("the others notice", is_noticed)

    def test_status_names_dead_nodes_and_fails_without_a_quorum(self) -> None:
        self.start_cluster()
        n1, n2, n3 = self.founders
        n3.kill()
        self.await_down(1)
        status = self.kahuna("status", at=n1)
        self.assertEqual((status.returncode, status.stderr), (0, ""))
        self.assertRegex(status.stdout, rf"(?m)^n3 +{n3.address()} +unreachable")
        self.assertEqual([node["name"] for node in self.json("status") if "error" in node], ["n3"])
        self.assertIn(f"n3 at {n3.address()}", self.kahuna("doctor", "cluster").stdout)
        n2.kill()
        self.await_down(2)
        for flags in (), ("--json",):
            status = self.kahuna("status", *flags, at=n1)
            self.assertEqual(status.returncode, 3)
            self.assertIn("3 of 3 partitions have no quorum; down: n2, n3", status.stderr)
        n2.start()
        until("status succeeds again", lambda: self.kahuna("status").returncode == 0)

    def test_a_healthy_member_is_removed_only_by_force_while_another_is_down(self) -> None:
        self.start_cluster()
        n4 = self.nodes[3]
        n4.start("--join", self.nodes[0].address())
        self.await_member("n4", "member")
        n4.kill()
        self.await_down(1)
        refused = self.kahuna("members", "remove", "n2")
        self.assertEqual(refused.returncode, 2)
        self.assertRegex(refused.stderr, "'n2' is up, and other members are down: n4;.*--force")
        self.assertNotIn("leaving", self.kahuna("members", "list").stdout)
        self.assertEqual(self.kahuna("members", "promote", "n2", "--force").returncode, 2)
        self.assertIn("recorded", self.kahuna("members", "remove", "n2", "--force", "--timeout=60").stdout)
        self.assertIn("recorded", self.kahuna("members", "remove", "n4", "--timeout=60").stdout)
        self.assertEqual(self.nodes[1].wait(), 1)
        self.assertIn("node 'n2' was removed from the cluster", self.nodes[1].log())
        self.await_member("n4", "removed")
        [n1] = [node["status"] for node in self.json("status") if node["address"] == self.nodes[0].address()]
        self.assertNotIn("n4", [peer["name"] for peer in n1["peers"]])

    def test_each_founder_comes_back_on_a_new_volume_with_its_settings(self) -> None:
        self.start_cluster()
        self.assertEqual(self.kahuna("put", "kept", "yes", "--timeout=60").returncode, 0)
        for node in self.founders:
            node.kill()
            shutil.rmtree(node.data)
            (node.data / "lost+found").mkdir(parents=True)
            node.start()
            self.assertEqual(node.wait(), 1)
            self.assertIn(f"run 'kahuna members remove {node.name}', then start this node again", node.log())
            until(
                "it is removed",
                lambda node=node: self.kahuna("members", "remove", node.name, "--timeout=60").returncode == 0,
            )
            self.await_member(node.name, "removed")
            node.start()
            node.await_log("event=serving")
            self.await_member(node.name, "member")
            added = self.json("members", "list")[-1]
            self.assertEqual((added["name"], added["votes"], added["partitions"]), (node.name, 3, 3))
        for node in self.founders:
            self.assertEqual(node.stop(), 0)
        self.start_cluster()
        self.assertEqual(self.kahuna("get", "kept", "--timeout=60").stdout, "yes\n")


if __name__ == "__main__":
    unittest.main()
