"""`./dev test`: installs, builds and runs a selection of tests."""

import re
from collections.abc import Sequence
from pathlib import Path

import project
from ctest import Result, Test, last_failures, list_tests, run_tests
from skips import passes, print_skips
from suites import Selection, Suite, read_suites
from timing import Phases, print_test_times

FAILURES_SHOWN, LINES_SHOWN = 3, 40


def find_tests(build: Path, suites: list[Suite], phases: Phases) -> list[Test]:
    """Builds the suites, and returns their tests."""
    with phases.measure("build"):
        project.build(build.name, (target for suite in suites for target in suite.targets))
        return [test for test in list_tests(build, read_suites(build)) if test.suite in suites]


def install_for(tests: list[Test], phases: Phases) -> None:
    with phases.measure("install"):
        project.install(package for test in tests for package in test.suite.packages)


def print_failures(results: list[Result]) -> None:
    """Repeats the start of each failure: ctest has printed it thousands of lines earlier."""
    for result in [result for result in results if result.status == "failed"][:FAILURES_SHOWN]:
        lines = result.output.splitlines()
        first = next(
            (place for place, line in enumerate(lines) if re.search(r"^(FAIL|Traceback|not ok)|: Failure$", line)),
            -LINES_SHOWN,
        )
        shown = lines[first:][:LINES_SHOWN]
        end = next((place + 1 for place, line in enumerate(shown) if line.startswith("[  FAILED  ]")), None)
        print("\n  ".join([f"\nFrom the output of {result.test.name}:", *shown[:end]]))


def report(results: list[Result], is_strict: bool) -> list[str]:
    """Returns the names of the failed tests."""
    print_test_times(results)
    print_skips(results, is_strict)
    print_failures(results)
    return [result.test.name for result in results if not passes(result, is_strict)]


def run_selected(
    preset: str,
    selection: Selection,
    phases: Phases,
    *,
    is_strict: bool,
    only_lists: bool,
    junit: Path | None,
    arguments: Sequence[str],
) -> list[str]:
    with phases.measure("configure"):
        build = project.configure(preset)
    suites = read_suites(build)
    chosen = selection.among(suites)
    if chosen == suites:
        with phases.measure("build"):
            project.build(preset, ["all"])  # the benchmarks must compile too
    tests = [test for test in find_tests(build, chosen, phases) if selection.has_name(test.name)]
    if not tests:
        raise project.Failure("no test matches the selection; -N in place of -R lists the names")
    if selection.only_failed:
        failures = last_failures(build)
        if not (tests := [test for test in tests if test.name in failures]):
            raise project.Failure("none of the selected tests has failed; leave out --rerun-failed")
    if only_lists:
        print("\n".join(f"{test.name}  ({' '.join(test.suite.labels)})" for test in tests))
        return []
    install_for(tests, phases)
    with phases.measure("test"):
        results = run_tests(build, tests, arguments, junit and build / junit)
    return report(results, is_strict)
