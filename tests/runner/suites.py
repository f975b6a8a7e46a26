"""The suites that cmake/suites.cmake lists, and the selection among them."""

import json
import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from project import Failure


@dataclass
class Suite:
    name: str
    is_program: bool  # of GoogleTest: the names of its tests are known only once it is built
    is_slow: bool
    labels: list[str]
    covers: list[str]
    packages: list[str]
    targets: list[str]
    files: list[str]  # in its command

    def __hash__(self) -> int:
        return hash(self.name)


def read_suites(build: Path) -> list[Suite]:
    return [Suite(**json.loads(line)) for line in (build / "suites.jsonl").read_text().splitlines()]


@dataclass
class Selection:
    """Regular expressions, as ctest's -L, -LE, -R and -E. A whole label matches only itself: `client` does not select `clients`."""

    labels: Sequence[str] = ()
    excluded_labels: Sequence[str] = ()
    name: str = ""
    excluded_name: str = ""
    only_failed: bool = False

    def has_name(self, name: str) -> bool:
        return bool(re.search(self.name, name)) and not (self.excluded_name and re.search(self.excluded_name, name))

    def among(self, suites: list[Suite]) -> list[Suite]:
        """Returns the suites that may hold a selected test."""
        known = {label for suite in suites for label in suite.labels}

        def matching(pattern: str) -> set[str]:
            labels = {pattern} & known or {label for label in known if re.search(pattern, label)}
            if not labels:
                raise Failure(f"no label matches '{pattern}'. The labels are: {' '.join(sorted(known))}")
            return labels

        for wanted in map(matching, self.labels):
            suites = [suite for suite in suites if not wanted.isdisjoint(suite.labels)]
        for excluded in map(matching, self.excluded_labels):
            suites = [suite for suite in suites if excluded.isdisjoint(suite.labels)]
        return [suite for suite in suites if suite.is_program or self.has_name(suite.name)]
