#!/usr/bin/env python3
"""refusals_test.py KAHUNA [TEST…]: the new program refuses a live upgrade from below the oldest live level, harmlessly."""

import contextlib
import hashlib
import pathlib
import sys
import tempfile
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import ProcessError, run, until
from released.programs import require_program
from released.recording import RecordedCluster, Recording, enter_network_namespace
from released.releases import LAST, RELEASES, Release

enter_network_namespace()
PROGRAM = pathlib.Path(sys.argv.pop(1)).absolute()
ADVICE = "Stop all nodes and start them with this program, or first finish an upgrade to 0.5.0"
OLD_PROGRAMS: dict[Release, pathlib.Path] = {}


def journals(directory: pathlib.Path) -> dict[pathlib.Path, str]:
    files = {file: hashlib.sha1(file.read_bytes()).hexdigest() for file in directory.glob("journal*/*")}
    assert files
    return files


class Refusals(unittest.TestCase):
    def open(self, release: Release) -> None:
        scratch = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="kahuna-released-")))
        self.expected = Recording.unpack(Recording.archive(release), scratch).expected()
        self.cluster = self.enterContext(contextlib.closing(RecordedCluster(scratch)))
        self.addCleanup(self.cluster.check)

    def check_that_one_new_node_exits(self, running: Release) -> None:
        """Leaves n1 and n2 running the old program."""
        n1, n2, n3 = self.cluster.nodes
        self.cluster.serve([n2, n3], OLD_PROGRAMS[running], running)
        before = journals(n1.data)
        self.cluster.launch([n1], PROGRAM)
        self.assertEqual(n1.wait(), 1)
        self.assertIn(ADVICE, n1.log())
        self.assertEqual(journals(n1.data), before)
        n3.kill()  # so the majority needs n1
        self.cluster.serve([n1], OLD_PROGRAMS[running], running)
        self.expected.check(self.cluster.content(n1))

    def check_that_a_verb_fails(self) -> None:
        """It does not retry until its timeout."""
        endpoint = self.cluster.nodes[0].address()
        verb = run(PROGRAM, "get", "plain/counter", "--endpoints", endpoint, "--timeout=1h", check=False)
        self.assertNotEqual(verb.returncode, 0)
        self.assertIn("before 0.5.0", verb.stderr)

    def check_that_new_nodes_refuse_an_old_one(self, release: Release) -> None:
        n1, n2, n3 = self.cluster.nodes
        for node in n1, n2:
            self.assertEqual(node.stop(), 0)
        self.cluster.serve([n1, n2], PROGRAM)
        self.cluster.launch([n3], OLD_PROGRAMS[release], release)
        for node in n1, n2:
            node.await_log("runs an earlier release")
        n3.kill()
        self.cluster.serve([n3], PROGRAM)
        self.expected.check(self.cluster.content(n3))

    def check_release(self, commit: str) -> None:
        self.open(release := RELEASES[commit])
        self.check_that_one_new_node_exits(release)
        self.check_that_a_verb_fails()
        self.check_that_new_nodes_refuse_an_old_one(release)

    def test_0_1_0(self) -> None:
        self.check_release("7ba4d46")

    def test_0_2_0(self) -> None:
        self.check_release("ec29909")

    def test_0_3_0(self) -> None:
        self.check_release("57fcf90")

    def test_0_4_0(self) -> None:
        self.check_release("c04ad0b")

    def test_0_5_0_that_holds_the_level_of_0_4_0(self) -> None:
        self.open(RELEASES["c04ad0b"])
        self.check_that_one_new_node_exits(LAST)

    def test_new_nodes_join_0_5_0_only_at_its_level(self) -> None:
        self.open(RELEASES["c04ad0b"])
        old = OLD_PROGRAMS[LAST]
        self.cluster.serve(self.cluster.nodes, old)

        def verb(*words: str) -> str:
            return str(run(old, *words, "--endpoints", self.cluster.nodes[0].address(), "--timeout=60s").stdout)

        asking, added = self.cluster.add(), self.cluster.add()
        added.founders = []
        self.cluster.launch([asking], PROGRAM)
        self.cluster.launch([added], PROGRAM, LAST, "--join", "wait")
        until("it is added", lambda: verb("members", "add", added.address()) or True, ignoring=(ProcessError,))
        for node in asking, added:
            node.await_log("its cluster has level 11")
        self.assertIn("take this node out with 'kahuna members remove'", added.log())
        self.assertNotIn(asking.name, verb("members", "list"))
        self.assertIn("level 11, held", verb("level"))
        verb("members", "remove", added.name)
        added.kill()
        verb("level", "release")
        asking.await_log("event=serving")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(prefix="kahuna-released-") as programs:
        for each in RELEASES.values():
            OLD_PROGRAMS[each] = require_program(each.commit, pathlib.Path(programs))
        unittest.main()
