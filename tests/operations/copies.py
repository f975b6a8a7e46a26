#!/usr/bin/env python3
"""Data directories are cloned, reverted, moved and taken away."""

import pathlib
import shutil
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, Node, run, until
from operations.servers import PROGRAM


class Copies(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = self.enterContext(Cluster(PROGRAM, flags=["--partitions", 2, "--loops", 2]))
        self.others = Cluster(PROGRAM, flags=self.cluster.flags)  # the same names at other addresses
        self.addCleanup(self.others.close)
        self.put("old")

    def put(self, value: str) -> None:
        self.cluster.run("put", "key", value, "--timeout=60")

    def assert_value(self, cluster: Cluster, value: str) -> None:
        self.assertEqual(cluster.run("get", "key", "--timeout=60").stdout, f"{value}\n")

    def assert_stops(self, node: Node, reason: str) -> None:
        self.assertEqual(node.wait(), 1, node.log())
        self.assertRegex(node.log(), reason)

    def snapshot(self, node: Node, target: pathlib.Path) -> None:
        node.pause()
        run("cp", "-a", "--sparse=always", node.data, target)
        node.resume()

    def test_clones_of_all_members_stop_and_a_move_of_all_works(self) -> None:
        pairs = list(zip(self.cluster.nodes, self.others.nodes, strict=True))
        for node, clone in pairs:
            self.snapshot(node, clone.data)
        self.put("new")
        for _, clone in pairs:
            clone.start()
        for node, clone in pairs:
            self.assert_stops(clone, f"is running at {node.address()}")
        self.assert_value(self.cluster, "new")
        self.cluster.check()

        self.cluster.kill()
        for node, moved in pairs:
            shutil.rmtree(moved.data)
            shutil.move(node.data, moved.data)
        self.others.start()
        self.assert_value(self.others, "new")

    def test_a_reverted_directory_stays_refused_and_can_be_recovered(self) -> None:
        n2 = self.cluster.nodes[1]
        until(
            "n2 has applied the key",
            lambda: (
                len(
                    {
                        tuple(each["applied"] for each in node["status"]["partitions"])
                        for node in self.cluster.json("status")
                    }
                )
                == 1
            ),
        )
        snapshot = self.cluster.directory / "snapshot"
        self.snapshot(n2, snapshot)
        records = set()

        def has_announced_progress() -> bool:
            self.put("new")
            records.add((n2.data / "progress").read_bytes())
            return len(records) > 5

        until("n2 announces a later counter", has_announced_progress)
        n2.kill()
        shutil.rmtree(n2.data)
        snapshot.rename(n2.data)
        self.assert_stops(n2.start(), "earlier copy.*kahuna members remove n2")
        until(
            "the doctor names the copy",
            lambda: "earlier copy of n2" in self.cluster.run("doctor", "cluster", check=False).stdout,
        )
        self.assert_value(self.cluster, "new")

        self.cluster.kill()
        self.assert_stops(n2.start(), "earlier copy")
        run(
            PROGRAM,
            "recover",
            "--new-cluster",
            n2.data,
            "--data",
            self.others.directory,
            "--partitions=2",
            *self.others.nodes[0].membership(),
        )
        self.others.start()
        self.assert_value(self.others, "old")

    def test_a_node_stops_when_its_directory_is_taken_away(self) -> None:
        _, n2, n3 = self.cluster.nodes
        away = self.cluster.directory / "away"
        n2.data.rename(away)
        n2.data.mkdir()
        self.assert_stops(n2, "moved, removed or replaced while this node ran")
        self.put("new")
        shutil.rmtree(n2.data)  # the node may have made a file there before it stopped
        away.rename(n2.data)
        self.cluster.start()

        (n3.data / "identity").unlink()
        self.assert_stops(n3, "emptied of 'identity'")
        self.assert_value(self.cluster, "new")

        for segment in n2.data.glob("journal*/*"):
            segment.unlink()
        # The journal notices the loss first if it is just preparing a segment.
        self.assert_stops(n2, "emptied of 'journal|journal: .*No such file")

    def test_a_member_that_has_just_frozen_counts_as_down(self) -> None:
        self.cluster.nodes[1].pause()
        self.assertIn("--force", self.cluster.run("members", "remove", "n3", check=False).stderr)
        self.cluster.nodes[1].resume()


if __name__ == "__main__":
    unittest.main()
