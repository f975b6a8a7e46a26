#!/usr/bin/env python3
"""Tests the runner on a tiny project with the real CMake, Ninja, ctest and git. Its `./dev` and its apt only record their calls."""

import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
UNITTEST = f"{sys.executable} -c 'import unittest\nclass A(unittest.TestCase): %s\nunittest.main()'"
FILES = {
    ".gitignore": "build\n*.log\n",
    "dev": """#!/bin/sh -e
        echo "$@" >>dev.log
        [ "$1" = build ] || exec test ! -e "$1-fails.log"
        [ -d build/release ] || cmake -G Ninja -B build/release
        shift 2; ninja -C build/release "$@" """,
    "cmake/packages.sh": 'need() { echo "$@" >>apt.log; }',
    "CMakeLists.txt": """cmake_minimum_required(VERSION 3.25...4.4)
        set(CMAKE_CXX_COMPILER_FORCED ON)
        project(tiny CXX)
        enable_testing()
        include(cmake/suites.cmake)
        include_directories(.)
        set(CMAKE_RUNTIME_OUTPUT_DIRECTORY bin)
        add_executable(kahuna server/main.cc)
        add_subdirectory(tests)""",
    "server/main.cc": '#include "log/log.h"\nint main() { return kStatus; }',
    "log/log.h": '#include "log/status.h"\n',
    "log/status.h": "constexpr int kStatus = 0;",
    "tests/log/log_test.cc": '#include "log/log.h"\nint main() { __builtin_puts("Log.\\n  Reads\\n  Writes"); }',
    "tests/logs/slow.py": "import steps",
    "tests/logs/steps.py": "",
    "tests/logs/other.py": "",
    "tests/CMakeLists.txt": """add_executable(log_tests log/log_test.cc)
        set_target_properties(log_tests PROPERTIES UNITY_BUILD ON)
        kahuna_program_tests(log_tests LABELS log)
        kahuna_command_test(slow COMMAND logs/slow.py $<TARGET_FILE:kahuna> LABELS logs SLOW WAITS COVERS server PACKAGES browser)
        kahuna_command_test(other COMMAND logs/other.py LABELS logs)
        """,
}
UNITS = {"Log.Reads", "Log.Writes"}


class Project(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="kahuna-runner-")))
        shutil.copytree(ROOT / "tests/runner", self.root / "tests/runner")
        for name, text in (FILES | {"cmake/suites.cmake": (ROOT / "cmake/suites.cmake").read_text()}).items():
            self.append(name, text)
        (self.root / "dev").chmod(0o755)
        self.commit()

    def append(self, name: str, text: str = "") -> None:
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        with (self.root / name).open("a") as file:
            print(text, file=file)

    def commit(self) -> None:
        subprocess.run(
            "git init -q && git add -A && git -c user.name=a -c user.email=a@b commit -qm a",
            shell=True,
            cwd=self.root,
            check=True,
            env=os.environ | {"GIT_CONFIG_GLOBAL": os.devnull},
        )

    def add(self, name: str, script: str, options: str = "", properties: str = "COST 0") -> None:
        self.append(f"tests/more/{name}", script)
        self.append(
            "tests/CMakeLists.txt",
            f"kahuna_command_test({name} COMMAND sh more/{name} LABELS more {options})\n"
            f"set_tests_properties({name} PROPERTIES {properties})",
        )

    def dev(self, *words: str, status: int = 0) -> set[str]:
        """Returns the tests that have run."""
        done = subprocess.run(
            [sys.executable, "-B", self.root / "tests/runner/run", *words],
            text=True,
            start_new_session=True,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )
        self.output = done.stdout
        self.assertNotIn("Traceback", self.output)
        self.assertEqual(done.returncode, status, self.output)
        return set(re.findall(r"Test +#\d+: (\S+)", self.output))


class Selections(Project):
    def test_a_label_builds_and_installs_only_its_needs(self) -> None:
        self.assertEqual(self.dev("test", "-L", "log", "--strict"), UNITS)
        self.assertFalse((self.root / "build/release/bin/kahuna").exists())
        self.assertFalse((self.root / "apt.log").exists())
        self.assertEqual(self.dev("test", "-R", "Reads|slow"), {"Log.Reads", "slow"})
        self.assertEqual((self.root / "apt.log").read_text(), "browser\n")

    def test_failures_and_wrong_selections_fail(self) -> None:
        self.add("fails", "seq 100; echo FAILED the cause; seq 3; echo '[  FAILED  ] Case'; seq 100; exit 1")
        self.add("crashes", "kill -KILL $$")
        self.append("tests/CMakeLists.txt", "kahuna_command_test(missing COMMAND no-such-program LABELS more)")
        self.dev("test", "-L", "more", status=1)
        self.assertCountEqual(self.output.rpartition("FAILED:")[2].split(), ["fails", "crashes", "missing"])
        self.assertIn("From the output of fails:\n  FAILED the cause\n  1\n", self.output)
        self.assertIn("\n  3\n  [  FAILED  ] Case\n\n", self.output)
        self.assertEqual(self.dev("test", "--rerun-failed", "-E", "crashes", "-j1", status=1), {"fails", "missing"})
        self.assertEqual(self.dev("test", "--rerun-failed", "-L", "log", status=2), set())
        for words in ["-R", "nothing"], ["-L", "nothing"], ["-R", "("], ["log"], ["--ful"], ["--full", "-L", "log"]:
            self.assertEqual(self.dev("test", *words, status=2), set())
        self.append("tests/CMakeLists.txt", "add_test(NAME undeclared COMMAND true)")
        self.dev("test", "-L", "log", status=2)

    def test_waiting_tests_overlap_and_processor_time_is_reported(self) -> None:
        self.add("a", "touch a; until [ -e b ]; do sleep 0.1; done", "WAITS")
        self.add("b", "touch b; until [ -e a ]; do sleep 0.1; done", "WAITS")
        self.add("c", f"{sys.executable} -c 'import time\nwhile time.process_time() < 0.3: pass'")
        self.dev("test", "-L", "more", "--output-junit", "mine.xml")
        self.assertGreaterEqual(float(re.findall(r"([\d.]+) s  more \(3\)", self.output)[0]), 0.3)
        self.assertTrue((self.root / "build/release/mine.xml").exists())

    def test_quick_unit_tests_start_before_long_ones(self) -> None:
        self.add("long", "true", properties="COST 300")
        self.dev("test", "-j", "2", "-V")
        started = re.findall(r"(?m)^\d+: Test command: .*?(log_tests|more/long)", self.output)
        self.assertEqual(started, ["log_tests", "log_tests", "more/long"])

    def test_each_kind_of_skip_is_listed_and_fails_only_a_strict_run(self) -> None:
        self.add("a", "echo starting; echo no browser; exit 77")
        self.add("b", "exit 77")
        self.add(
            "c",
            r"printf 'a_test.cc:7: Skipped\nneeds root\n[  SKIPPED ] A.B (0 ms)\n[  PASSED  ] 0 tests.\n'",
            properties="SKIP_REGULAR_EXPRESSION SKIPPED",
        )
        self.add("d", "true", properties="DISABLED ON")
        self.add("e", r"seq 100000; printf '\0\377\033\n'; echo 'left out Jedis: mvn: no network'")
        self.add("f", UNITTEST % 'test_a, test_b = lambda self: self.skipTest("x"), lambda self: None')
        self.add("g", "echo 'Ran 0 tests in 0.000s'")
        self.add("h", "echo '[  PASSED  ] 0 tests.'")
        self.add("i", "echo '# skipped 2'")
        self.add("j", "echo '[  SKIPPED ] 2 tests, listed below:'")
        self.add("k", "echo ./dev etcd-clients; exit 77")
        self.add("planted_bugs", "echo no tool; exit 77")
        self.add("etcd_clients", "echo ./dev etcd-clients; exit 77")
        self.add("whole", "echo '# skipped 0'")
        self.dev("test", "-L", "more")
        self.assertIn("\n  etcd_clients: ./dev etcd-clients\n", self.output)
        self.assertEqual(
            re.findall("UNEXPECTED (.*)", self.output),
            [
                "a: no browser",
                "b: it gives no reason",
                "c: needs root",
                "d: it is disabled",
                "e/Jedis: mvn: no network",
                "f: Python's unittest skipped 1 of its tests",
                "g, h: it ran no test",
                "i: Node.js skipped 2 of its tests",
                "j: GoogleTest skipped 2 of its tests",
                "k: ./dev etcd-clients",
                "planted_bugs: no tool",
            ],
        )
        self.dev("test", "-L", "more", "--strict", status=1)
        self.assertCountEqual(self.output.rpartition("FAILED:")[2].split(), [*"abcdefghijk", "planted_bugs"])


class Checks(Project):
    def test_a_change_selects_the_suites_that_it_reaches(self) -> None:
        self.assertEqual(self.dev("check"), set())
        for path, tests in (
            ("log/status.h", UNITS),
            ("server/main.cc", {"slow"}),
            ("tests/logs/steps.py", {"slow"}),
            ("tests/logs/new data.txt", {"slow", "other"}),
            ("tests/logs/README.md", set()),
        ):
            self.append(path)
            self.commit()
            self.assertEqual(self.dev("check"), tests, path)
            self.assertIn(f"lint --changed {path}\n", (self.root / "dev.log").read_text())
        self.append("log/status.h")
        self.assertEqual(self.dev("check", "--slow"), UNITS | {"slow"})

    def test_a_change_stays_due_until_lint_and_seeds_pass(self) -> None:
        (self.root / "log/status.h").write_text("constexpr int kStatus = 1;")
        self.append("lint-fails.log")
        seeds = set()
        for _ in range(2):
            self.assertEqual(self.dev("check", status=1), UNITS)
            self.assertIn("FAILED:\n  lint\n  fresh seeds\n", self.output)
            seeds.update(re.findall(r"--seeds \S+", self.output))
        self.assertEqual(len(seeds), 2)


class FullRuns(Project):
    def test_a_run_resumes_after_a_kill_and_repeats_the_affected_steps(self) -> None:
        self.add("stops", "[ -e stopped ] || { touch stopped; kill -KILL 0; }")
        self.assertEqual(self.dev("test", "--full", "tests", status=-signal.SIGKILL), UNITS | {"slow", "other"})
        self.assertEqual(self.dev("test", "--full", "tests"), {"stops"})
        self.append("log/status.h")
        self.assertEqual(self.dev("test", "--full", "tests"), UNITS | {"slow"})

    def test_failures_and_unexpected_skips_are_not_remembered(self) -> None:
        self.add("fails", "exit 1")
        self.add("partial", "echo 'left out half: no tool'")
        self.append("lint-fails.log")
        self.dev("test", "--full", "lint", "tests", status=1)
        (self.root / "lint-fails.log").unlink()
        self.assertEqual(self.dev("test", "--full", "lint", "tests", status=1), {"fails", "partial"})
        self.dev("test", "--full", "lint")
        self.assertEqual((self.root / "dev.log").read_text().count("lint\n"), 2)


if __name__ == "__main__":
    unittest.main()
