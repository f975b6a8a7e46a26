#!/usr/bin/env python3
"""Has run.py report on small ctest projects, whose tests skip in each way that ours can."""
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

GTEST_SKIP = r"printf 'a_test.cc:7: Skipped\n%s\n[  SKIPPED ] A.B (0 ms)\n[  PASSED  ] 0 tests.\n'"
AS_GTEST = r'SKIP_REGULAR_EXPRESSION "\\[  SKIPPED \\]"'
UNITTEST = f"{sys.executable} -c 'import unittest\nclass A(unittest.TestCase): %s\nunittest.main()'"


def case(name: str, script: str, properties: str = "SKIP_RETURN_CODE 77") -> str:
    return f"add_test([=[{name}]=] sh -c [=[{script}]=])\nset_tests_properties([=[{name}]=] PROPERTIES {properties})\n"


def report(cases: str, *arguments: str) -> tuple[int, list[str]]:
    """Returns the exit status and the listed skips."""
    with tempfile.TemporaryDirectory(prefix="kahuna-skips-") as build:
        Path(build, "CTestTestfile.cmake").write_text(case("whole", "echo '# skipped 0'") + cases)
        done = subprocess.run([sys.executable, str(Path(__file__).with_name("run.py")), build, *arguments], text=True, capture_output=True)
    assert "Traceback" not in done.stderr, done.stderr
    return done.returncode, [line.strip() for line in done.stdout.partition("Left out:")[2].splitlines() if line.startswith("  ")]


class Report(unittest.TestCase):
    def test_a_whole_run_passes(self) -> None:
        self.assertEqual(report("", "--strict"), (0, []))

    def test_each_kind_of_skip_is_listed_and_fails_only_a_strict_run(self) -> None:
        for cases, listed in (
            (case("a", "echo starting; echo no browser; exit 77"), "a: no browser"),
            (case("a", "exit 77"), "a: it gives no reason"),
            (case("A.B  # GetParam() = 1", GTEST_SKIP % "needs root", AS_GTEST), "A.B: needs root"),
            (case("a", "true", "DISABLED ON"), "a: it is disabled"),
            (case("a", r"seq 100000; printf '\0\377\033\n'; echo 'left out Jedis: mvn: no network'"), "a/Jedis: mvn: no network"),
            (case("a", UNITTEST % 'test_a, test_b = lambda self: self.skipTest("x"), lambda self: None'),
             "a: Python's unittest skipped 1 of its tests"),
            (case("a", "echo 'Ran 0 tests in 0.000s'"), "a: it ran no test"),
            (case("a", "echo '[  PASSED  ] 0 tests.'"), "a: it ran no test"),
            (case("a", "echo '# skipped 2'"), "a: Node.js skipped 2 of its tests"),
        ):
            with self.subTest(cases):
                self.assertEqual(report(cases), (0, ["UNEXPECTED " + listed]))
                self.assertEqual(report(cases, "--strict"), (1, ["UNEXPECTED " + listed]))

    def test_a_skip_is_expected_only_for_its_listed_reason(self) -> None:
        self.assertEqual(report(case("lint", "echo in a shallow clone; exit 77"), "--strict"), (0, ["lint: in a shallow clone"]))
        self.assertEqual(report(case("lint", "echo no tool; exit 77"), "--strict"), (1, ["UNEXPECTED lint: no tool"]))
        self.assertEqual(report(case("a", "echo in a shallow clone; exit 77"), "--strict")[0], 1)

    def test_a_failure_a_missing_program_and_an_empty_selection_fail(self) -> None:
        for status, listed in report(case("a", "exit 1")), report("add_test(a no-such-program)\n"), report("", "-R", "nothing"):
            self.assertNotEqual(status, 0)
            self.assertEqual(listed, [])

    def test_a_result_file_of_the_caller_is_read(self) -> None:
        self.assertEqual(report(case("a", "echo why; exit 77"), "--output-junit", "mine.xml"), (0, ["UNEXPECTED a: why"]))


if __name__ == "__main__":
    unittest.main()
