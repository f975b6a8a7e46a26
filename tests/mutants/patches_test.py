#!/usr/bin/env python3
"""Checks the planted bugs without a build."""

import re
import unittest

from patches import ROOT, all_bugs, patched_files


class Patches(unittest.TestCase):
    def test_all_apply_and_each_has_its_own_switch(self):
        code = b"".join(patched_files().values()).decode()
        self.assertEqual(set(re.findall(r"\bMUTANT\((\w+)\)", code)), {bug.name for bug in all_bugs()})

    def test_each_names_its_bug_and_a_run(self):
        for bug in all_bugs():
            with self.subTest(bug.name):
                self.assertTrue(bug.field("Bug"))
                self.assertRegex(bug.field("Flags"), r"^(--.*)?$")
                self.assertRegex(bug.field("Seed"), r"^\d+$")

    def test_the_promises_name_exactly_these_bugs(self):
        last_cells = re.findall(r"(?m)\| `([a-z0-9]+_\w+)` \|$", (ROOT / "sim/promises.md").read_text())
        self.assertEqual(set(last_cells), {bug.name for bug in all_bugs()})

    def test_the_product_has_no_switch(self):
        sources = [
            path
            for top in ("kahuna", "net", "runtime", "sim")
            for path in (ROOT / top).rglob("*")
            if path.suffix in (".cc", ".h")
        ]
        self.assertGreater(len(sources), 1000)
        self.assertEqual([path for path in sources if "MUTANT" in path.read_text()], [])


if __name__ == "__main__":
    unittest.main()
