"""Lists the tests and parts that did not run, with their reasons.

A test skips itself with GTEST_SKIP or the exit status 77. A test that leaves out a part prints `left out PART: REASON`.
"""

import collections
import fnmatch
import re
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from ctest import Result

EXPECTED = Path(__file__).with_name("expected_skips.txt")
NAMES_SHOWN = 3  # for one expected reason

# The lines by which a test that has passed shows that it did not run whole.
PARTS = [
    (r"^left out (?P<part>.+?): (?P<reason>.+)", None),
    (r"^OK \(.*skipped=(?P<count>\d+)", "Python's unittest skipped {count} of its tests"),
    (r"^(#|ℹ) (skipped|todo) (?P<count>[1-9]\d*)$", "Node.js skipped {count} of its tests"),
    (r"^\[  SKIPPED \] (?P<count>\d+) test", "GoogleTest skipped {count} of its tests"),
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


def skips_in(result: Result) -> Iterator[Skip]:
    name = result.test.name
    if result.status == "disabled":
        yield Skip(name, "it is disabled")
    elif result.status == "skipped":
        yield Skip(name, reason_in(result.output))
    elif result.status == "passed":
        for pattern, reason in PARTS:
            for line in re.finditer(pattern, result.output, re.MULTILINE):
                yield (
                    Skip(name, reason.format_map(line.groupdict()))
                    if reason
                    else Skip(f"{name}/{line['part']}", line["reason"])
                )


def is_expected(skip: Skip) -> bool:
    rows = (line.split("|") for line in EXPECTED.read_text().splitlines() if line and not line.startswith("#"))
    return any(fnmatch.fnmatchcase(skip.name, name.strip()) and reason.strip() in skip.reason for name, reason in rows)


def passes(result: Result, is_strict: bool) -> bool:
    return result.status != "failed" and (not is_strict or all(map(is_expected, skips_in(result))))


def print_skips(results: list[Result], is_strict: bool) -> None:
    skips = sorted(skip for result in results for skip in skips_in(result))
    print("\nLeft out:" if skips else "\nNone of the selected tests left anything out.")
    unexpected = [skip for skip in skips if not is_expected(skip)]
    names_by_reason = collections.defaultdict(list)
    for skip in skips:
        names_by_reason[skip in unexpected, skip.reason].append(skip.name)
    for (is_unexpected, reason), names in names_by_reason.items():
        more = f" and {len(names) - NAMES_SHOWN} more" if len(names) > NAMES_SHOWN and not is_unexpected else ""
        print(f"  {'UNEXPECTED ' * is_unexpected}{', '.join(names[:NAMES_SHOWN] if more else names)}{more}: {reason}")
    if is_strict and unexpected:
        print(
            f"Failed: {len(unexpected)} unexpected. Install what is missing, or list the skip in tests/runner/{EXPECTED.name}."
        )
