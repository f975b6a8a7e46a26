#!/usr/bin/env python3
"""recover.py KAHUNA: `kahuna recover` with survivors whose partitions end at different moments."""

import json
import pathlib
import shutil
import subprocess
import sys
import time
import unittest
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, run, until
from operations.servers import PROGRAM

KEYS = [f"bucket{i}/k" for i in range(16)]


class StaleSurvivor(unittest.TestCase):
    """Each node has one partition alone. The directory of n2 is from before the second transaction."""

    def setUp(self) -> None:
        self.old = self.enterContext(Cluster(PROGRAM, 2, flags=["--partitions", 2], client_flags=["--timeout", 60]))
        for partition in 1, 2:
            self.old.run("partitions", "move", partition, f"n{partition}")
        until("each node has meta and one partition", lambda: self.hosted() == {"n1": [0, 1], "n2": [0, 2]})
        self.commit("first")
        self.old.nodes[1].stop()
        self.stale = shutil.copytree(self.old.nodes[1].data, self.old.directory / "stale")
        self.old.start()

    def hosted(self) -> dict[str, list[int]]:
        statuses = [node["status"] for node in self.old.json("status")]
        return {status["name"]: sorted(each["id"] for each in status["partitions"]) for status in statuses}

    def commit(self, value: str, keys: list[str] = KEYS) -> None:
        self.old.run("txn", input="\n" + "".join(f"put {key} {value}\n" for key in keys))

    def write_everywhere(self) -> None:
        for key in KEYS:
            self.old.run("put", f"{key}-plain", "later")

    def recover(self, *flags: str, stale: bool = True) -> tuple[subprocess.CompletedProcess[str], Cluster]:
        self.old.kill()
        new = Cluster(PROGRAM, 1, client_flags=["--timeout", 60])
        self.addCleanup(new.close)
        survivors = [self.old.nodes[0].data, self.stale if stale else self.old.nodes[1].data]
        target = ["--data", new.nodes[0].data, *new.nodes[0].membership()]
        return run(PROGRAM, "recover", "--new-cluster", *survivors, *target, *flags, check=False), new

    def recovered(self, *flags: str, stale: bool = True) -> tuple[dict[str, Any], set[str]]:
        """The report, and the values of all keys."""
        done, new = self.recover("--json", *flags, stale=stale)
        self.assertEqual(done.returncode, 0, done.stderr)
        new.start()
        return json.loads(done.stdout), {json.loads(line)["value"] for line in new.run("export").stdout.splitlines()}

    def test_a_partial_transaction_is_undone_with_the_writes_after_it(self) -> None:
        self.commit("second")
        self.old.run("put", *[word for key in KEYS for word in (f"{key}-plain", "later")])
        self.old.nodes[0].stop()  # the stop releases its logs
        report, values = self.recovered()
        self.assertEqual(values, {"first"})
        self.assertGreater(report["undone_records"], 0)
        self.assertEqual(self.recovered("--keep-partial")[1], {"first", "second", "later"})
        report, values = self.recovered(stale=False)
        self.assertEqual((values, report["undone_records"]), ({"second", "later"}, 0))

    def test_a_large_transaction_is_undone_too(self) -> None:
        script = "for i in 1..400 do " + " ".join(f'set ("bucket{j}/" + to_string(i)) "second"' for j in range(16))
        self.old.run("run", "-", input=f"begin {script} end commit end")
        self.assertEqual(self.recovered()[1], {"first"})

    def test_plain_writes_stay_if_no_transaction_is_partial(self) -> None:
        self.write_everywhere()
        report, values = self.recovered()
        self.assertEqual((values, report["undone_records"]), ({"first", "later"}, 0))

    def test_a_cut_far_back_needs_the_consent_of_the_operator(self) -> None:
        self.commit("second")
        time.sleep(11)
        self.write_everywhere()
        refusal = self.recover()[0]
        self.assertEqual(refusal.returncode, 1)
        self.assertRegex(refusal.stderr, '(?s)only in part.*"bucket0/k".*lag: .*stale.*--undo-partial.*--keep-partial')
        self.assertEqual(self.recover("--accept-loss")[0].returncode, 1)
        report, values = self.recovered("--keep-partial")
        self.assertEqual((values, report["partial_keys"]), ({"first", "second", "later"}, sorted(KEYS)))
        self.assertEqual(self.recovered("--undo-partial")[1], {"first"})


if __name__ == "__main__":
    unittest.main()
