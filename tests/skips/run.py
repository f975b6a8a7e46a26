#!/usr/bin/env python3
"""run.py BUILD [--strict] [ARGS…]: runs ctest with ARGS, and then lists what the tests left out, and why.

A test skips itself with GTEST_SKIP or its SKIP_RETURN_CODE. A test that leaves out a part prints `left out PART: REASON`.
With --strict, a skip that expected.txt does not list fails the run.
"""
import fnmatch
import re
import subprocess
import sys
import tempfile
import xml.etree.ElementTree as ElementTree
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

EXPECTED = Path(__file__).with_name("expected.txt")
OUTPUT_BYTES_MAX = 1 << 26  # of one test; by default ctest keeps only the first kilobyte

# The lines by which a test that has passed shows that it did not run whole.
PARTS = [
    (r"^left out (?P<part>.+?): (?P<reason>.+)", None),
    (r"^OK \(.*skipped=(?P<count>\d+)", "Python's unittest skipped {count} of its tests"),
    (r"^(#|ℹ) (skipped|todo) (?P<count>[1-9]\d*)$", "Node.js skipped {count} of its tests"),
    (r"^Ran 0 tests |^(#|ℹ) tests 0$|^\[  PASSED  \] 0 tests", "it ran no test"),
]


class Skip(NamedTuple):
    name: str
    reason: str


def reason_in(output: str) -> str:
    """Returns the message of GTEST_SKIP, or else the last line."""
    if message := re.search(r": Skipped\n(.*?)^\[  SKIPPED \]", output, re.MULTILINE | re.DOTALL):
        output = " ".join(message[1].split())
    return output.strip().rpartition("\n")[2] or "it gives no reason"


def skips_in(results: Path) -> Iterator[Skip]:
    for case in ElementTree.parse(results).iter("testcase"):
        name, output = case.attrib["name"].partition("  # ")[0], case.findtext("system-out", "")
        skipped = case.find("skipped")
        if case.attrib["status"] == "disabled":
            yield Skip(name, "it is disabled")
        elif skipped is not None and skipped.attrib["message"].startswith("SKIP_"):  # ctest counts the others as failed
            yield Skip(name, reason_in(output))
        elif case.attrib["status"] == "run":
            for pattern, reason in PARTS:
                for line in re.finditer(pattern, output, re.MULTILINE):
                    yield Skip(name, reason.format_map(line.groupdict())) if reason else Skip(f"{name}/{line['part']}", line["reason"])


def is_expected(skip: Skip) -> bool:
    rows = (line.split("|") for line in EXPECTED.read_text().splitlines() if line and not line.startswith("#"))
    return any(fnmatch.fnmatchcase(skip.name, name.strip()) and reason.strip() in skip.reason for name, reason in rows)


def main() -> int:
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    is_strict = "--strict" in sys.argv
    build, *arguments = (word for word in sys.argv[1:] if word != "--strict")
    with tempfile.TemporaryDirectory(prefix="kahuna-tests-") as folder:
        results = Path(folder, "results.xml")
        if "--output-junit" in arguments[:-1]:
            results = Path(build, arguments[arguments.index("--output-junit") + 1]).resolve()
        status = subprocess.run(["ctest", "--test-dir", build, "--output-on-failure", "--no-tests=error", "--output-junit", str(results),
                                 "--test-output-size-passed", str(OUTPUT_BYTES_MAX), *arguments]).returncode
        if not results.exists():  # as after -N, which only lists the tests
            return status or int(is_strict)
        skips = list(skips_in(results))
    print("\nLeft out:" if skips else "\nNone of the selected tests left anything out.")
    unexpected = [skip for skip in skips if not is_expected(skip)]
    for skip in skips:
        print(f"  {'UNEXPECTED ' if skip in unexpected else ''}{skip.name}: {skip.reason}")
    if is_strict and unexpected:
        print(f"Failed: {len(unexpected)} unexpected. Install what is missing, or list the skip in tests/skips/expected.txt.")
        return status or 1
    return status


if __name__ == "__main__":
    sys.exit(main())
