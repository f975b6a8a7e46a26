#!/usr/bin/env python3
"""Tests `run` with a program that prints given counts, and the reading of profiles."""

import json
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from budgets import DEPENDS_ON, Budgets, compare, format_budgets, incomparable, parse_budgets
from callgrind import Profile as Counts
from callgrind import instructions_by_function
from stages import by_stage

TOOLCHAIN = {"compiler": "GNU 12 -O2", "libraries": "glibc 2.36", "valgrind": "3.19.0 avx2"}


class Comparison(unittest.TestCase):
    def test_allows_two_percent_either_way(self) -> None:
        for value in (981, 1000, 1019):
            self.assertEqual(compare({"put": {"sends": value}}, {"put": {"sends": 1000}}), ([], []))

    def test_a_budget_of_zero_allows_nothing(self) -> None:
        self.assertEqual(
            compare({"get": {"engine_rows": 0.01}}, {"get": {"engine_rows": 0}}),
            (["get: engine_rows 0.01 is over the budget of 0"], []),
        )

    def test_a_count_without_a_budget_fails(self) -> None:
        self.assertEqual(compare({"new": {"sends": 1}}, {}), (["new: sends 1 has no budget"], []))

    def test_leaves_out_only_the_counts_that_depend_on_the_difference(self) -> None:
        self.assertEqual(incomparable(TOOLCHAIN, TOOLCHAIN), {})
        self.assertEqual(list(incomparable(TOOLCHAIN, TOOLCHAIN | {"valgrind": "3.19.0"})), ["instructions"])
        self.assertEqual(list(incomparable(TOOLCHAIN, TOOLCHAIN | {"libraries": "glibc 2.41"})), list(DEPENDS_ON))

    def test_the_file_reads_back(self) -> None:
        budgets = Budgets(TOOLCHAIN, {"put": {"instructions": 1234567, "sends": 0.03125}, "get": {"sends": 0}})
        self.assertEqual(parse_budgets(format_budgets(budgets)), budgets)

    def test_rejects_a_malformed_row(self) -> None:
        for row in ("put", "put 1 2", "put nan", "put -1", "<<<<<<< HEAD"):
            with self.assertRaisesRegex(ValueError, "line 2"):
                parse_budgets(f"operation sends\n{row}\n")


class Command(unittest.TestCase):
    def setUp(self) -> None:
        self.build = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.build)
        self.program = self.build / "bench/cost/cost"
        self.program.parent.mkdir(parents=True)
        self.program.with_name("compiler.txt").write_text("Another 1.0")
        self.budgets = self.build / "budgets.txt"
        table = {"put": {"allocations": 5.0, "sends": 100}, "get": {"sends": 1.0}}
        self.budgets.write_text(format_budgets(Budgets(TOOLCHAIN, table)))

    def run_with(self, sends: int, *arguments: str, status: int = 0) -> subprocess.CompletedProcess[str]:
        totals = json.dumps({"operation": "put", "calls": 10, "allocations": 999, "sends": sends})
        self.program.write_text(f"#!/bin/sh\necho '{totals}'\nexit {status}\n")
        self.program.chmod(0o755)
        return subprocess.run(
            [sys.executable, Path(__file__).with_name("run"), self.build, "--budgets", self.budgets, *arguments],
            capture_output=True,
            text=True,
        )

    def test_fails_over_the_budget(self) -> None:
        ran = self.run_with(1021)
        self.assertEqual(ran.returncode, 1)
        self.assertIn("put: sends 102.1 is 2.1 % over the budget of 100", ran.stdout)

    def test_passes_a_gain_and_the_counts_of_another_compiler(self) -> None:
        ran = self.run_with(900)
        self.assertEqual(ran.returncode, 0)
        self.assertRegex(ran.stdout, r"(?s)\nleft out allocations: .*10.0 % below.*--record")

    def test_records_only_the_checked_counts_of_the_named_operation(self) -> None:
        self.assertEqual(self.run_with(2000, "--record", "put").returncode, 0)
        self.assertEqual(
            parse_budgets(self.budgets.read_text()),
            Budgets(TOOLCHAIN, {"put": {"allocations": 5, "sends": 200}, "get": {"sends": 1}}),
        )

    def test_rejects_the_counts_of_a_failed_operation(self) -> None:
        self.assertEqual(self.run_with(1000, status=2).returncode, 2)


class Profile(unittest.TestCase):
    def test_counts_the_own_instructions_of_server_code(self) -> None:
        profile = [
            "ob=(1) /b/cost",
            "fl=(1) /s/kahuna/a.cc",
            "fn=(1) apply()",
            "10 5",
            "cfi=(2) /s/bench/cost/counted_memory.cc",
            "cfn=(2) memcpy",
            "calls=1 7",
            "* 900",
            "fi=(3) /usr/include/vector",
            "+2 6",
            "fn=(3) kahuna::sim::SimClock::now()",
            "1 70",
            "fl=(2)",
            "fn=(2)",
            "7 800",
            "ob=(2) /lib/liblz4.so",
            "fl=(4) ???",
            "fn=(4) 0x12a0",
            "0 3",
            "totals: 884",
        ]
        self.assertEqual(instructions_by_function("\n".join(profile)), {"apply()": 11, "unnamed code in liblz4.so": 3})

    def test_divides_a_function_among_the_stages_of_its_callers(self) -> None:
        profile = [
            "fn=(1) kahuna::node::Applier::apply()",
            "1 5",
            "cfn=(2) copy()",
            "calls=1 1",
            "1 30",
            "fn=(3) kahuna::journal::Core::flush()",
            "cfn=(2)",
            "calls=1 1",
            "1 10",
            "fn=(2)",
            "1 32",
            "cfn=(4) operator new(unsigned long)",
            "calls=4 1",
            "1 8",
            "fn=(4)",
            "1 8",
        ]
        self.assertEqual(
            by_stage(Counts("\n".join(profile))),
            {"apply": {"instructions": 35, "allocations": 3}, "journal": {"instructions": 10, "allocations": 1}},
        )


if __name__ == "__main__":
    unittest.main()
