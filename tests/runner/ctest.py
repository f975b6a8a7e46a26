"""Lists and runs tests with ctest.

Quick unit tests run first. The others run in two pools. Those that wait for real servers overlap. Those that only compute get one slot for each processor and a low
priority, so they use the time that the others leave.
"""

import json
import re
import subprocess
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple
from xml.etree import ElementTree

from project import PROCESSORS, Failure, output_of
from suites import Suite

WAITING_FOR_EACH_PROCESSOR = 2
WAITING_MAX = 16  # all clusters sync to one disk
OUTPUT_BYTES_MAX = 1 << 26  # of one test; by default ctest keeps only the first kilobyte


class Test(NamedTuple):
    number: int
    name: str
    suite: Suite


class Result(NamedTuple):
    test: Test
    status: str  # passed, failed, skipped or disabled
    output: str
    wall_s: float
    processor_s: float


def short(name: str) -> str:
    """GoogleTest's print of a parameter may hold addresses."""
    return name.partition("  # ")[0]


def list_tests(build: Path, suites: list[Suite]) -> list[Test]:
    """Returns the tests of all suites that are built."""
    by_name = {suite.name: suite for suite in suites}
    tests = []
    for number, entry in enumerate(
        json.loads(output_of("ctest", "--test-dir", build, "--show-only=json-v1"))["tests"], 1
    ):
        names = [entry["name"], *(Path(word).name for word in entry.get("command", [])[1:2])]
        if suite := next((by_name[name] for name in names if name in by_name), None):
            tests.append(Test(number, short(entry["name"]), suite))
        elif not entry["name"].endswith("_NOT_BUILT"):
            raise Failure(
                f"the test {entry['name']} belongs to no suite: declare it with a function of cmake/suites.cmake"
            )
    return tests


def last_failures(build: Path) -> set[str]:
    log = build / "Testing/Temporary/LastTestsFailed.log"
    return (
        {short(line.partition(":")[2]) for line in log.read_text(errors="replace").splitlines()}
        if log.exists()
        else set()
    )


def read_result(case: ElementTree.Element, test: Test) -> Result:
    status = {"run": "passed", "disabled": "disabled"}.get(case.attrib["status"], "failed")
    if any(skipped.attrib["message"].startswith("SKIP_") for skipped in case.iter("skipped")):  # not: a missing program
        status = "skipped"
    output, found, times = case.findtext("system-out", "").rpartition(
        "\nuser and system time of the launcher, and of the test:\n"
    )
    if not found:  # after a timeout
        output, times = times, ""
    processor_s = sum(
        60 * int(minutes) + float(f"{seconds}.{rest}")
        for minutes, seconds, rest in re.findall(r"(\d+)m(\d+)\D(\d+)s", times)
    )
    return Result(test, status, output, float(case.attrib["time"]), processor_s)


def run_tests(
    build: Path,
    tests: list[Test],
    arguments: Sequence[str] = (),
    junit: Path | None = None,
    on_passed: Callable[[Test], None] = lambda _: None,
) -> list[Result]:
    """`on_passed` is called as soon as a test has passed. `arguments` go to ctest."""
    pools = {"computing": PROCESSORS, "waiting": min(WAITING_FOR_EACH_PROCESSOR * PROCESSORS, WAITING_MAX)}
    jobs = sum(pools.values())
    pools["quick"] = jobs
    by_number = {test.number: test for test in tests}
    junit = junit or build / "results.xml"
    junit.unlink(missing_ok=True)
    with tempfile.NamedTemporaryFile("w", prefix="kahuna-pools-") as resources:
        json.dump(
            {
                "version": {"major": 1, "minor": 0},
                "local": [{name: [{"id": "0", "slots": slots}] for name, slots in pools.items()}],
            },
            resources,
        )
        resources.flush()
        command = [
            "ctest",
            "--test-dir",
            str(build),
            "-I",
            ",".join(map(str, [0, 0, 0, *by_number])),
            "-j",
            str(jobs),
            "--resource-spec-file",
            resources.name,
            "--output-on-failure",
            "--no-tests=error",
            "--output-junit",
            str(junit),
            "--test-output-size-passed",
            str(OUTPUT_BYTES_MAX),
            *arguments,
        ]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, errors="replace") as ctest:
            for line in ctest.stdout or ():
                if not re.match(r" +Start +\d+: |Label Time Summary:|\S+ += +[\d.]+ sec\*proc", line):
                    print(
                        re.sub(r"^( *\d+/\d+ Test +#\d+: \S+) .*\.{3}", r"\1 ...", line), end="", flush=True
                    )  # without the padding
                if (passed := re.match(r" *\d+/\d+ Test +#(\d+): .* Passed +[\d.]+ sec$", line)) and int(
                    passed[1]
                ) in by_number:
                    on_passed(by_number[int(passed[1])])
    cases = list(ElementTree.parse(junit).iter("testcase")) if junit.exists() else []
    by_name = {test.name: test for test in tests}
    results = [read_result(case, by_name[name]) for case in cases if (name := short(case.attrib["name"])) in by_name]
    is_whole = len(results) == len(tests) or (results and arguments)
    if (ctest.returncode != 0 or not is_whole) and all(result.status != "failed" for result in results):
        raise Failure(f"ctest has run {len(results)} of {len(tests)} tests, and has ended with {ctest.returncode}")
    return results
