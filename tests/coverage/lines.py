"""Reads gcov's counts, and lists the lines that no run has executed."""

import itertools
import json
import subprocess
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping
from pathlib import Path

Counts = dict[int, int]  # executions by line number


def read_counts(build: Path, root: Path, folder: str, gcov: str = "gcov") -> dict[str, Counts]:
    """The counts of the sources in `folder`, by their paths below `root`. A unit that never ran counts 0."""
    sums: dict[str, Counter[int]] = defaultdict(Counter)
    for notes in sorted(build.resolve().rglob("*.gcno")):
        command = [gcov, "--json-format", "--stdout", str(notes)]
        unit = json.loads(subprocess.run(command, check=True, capture_output=True).stdout)
        for file in unit["files"]:
            path = Path(unit["current_working_directory"], file["file"]).resolve()
            if path.is_relative_to(root / folder) and path.exists():
                counts = sums[str(path.relative_to(root))]
                for line in file["lines"]:
                    counts[line["line_number"]] += line["count"]
    return {name: statements(counts, (root / name).read_text().split("\n")) for name, counts in sorted(sums.items())}


def statements(counts: Counts, source: list[str]) -> Counts:
    """Drops closing braces, to which the compiler assigns the cleanup after an exception."""
    return {number: counts[number] for number, text in enumerate(source, 1) if number in counts and text.strip("}); ")}


def unreached(counts: Counts) -> Iterator[range]:
    """Consecutive lines that never ran. Lines without code do not end a range."""
    for has_run, lines in itertools.groupby(sorted(counts), key=lambda number: counts[number] > 0):
        if not has_run:
            numbers = list(lines)
            yield range(numbers[0], numbers[-1] + 1)


def listing(root: Path, files: Mapping[str, Counts]) -> Iterator[str]:
    for name, counts in files.items():
        source = (root / name).read_text().split("\n")
        for lines in unreached(counts):
            yield f"{name}:{lines.start}"
            yield from (f"{number:6} {source[number - 1]}" for number in lines)


def table(files: Mapping[str, Counts]) -> Iterator[str]:
    """A row for each folder, which includes its subfolders."""
    total: Counter[Path] = Counter()
    missed: Counter[Path] = Counter()
    for name, counts in files.items():
        for folder in Path(name).parents[:-1]:
            total[folder] += len(counts)
            missed[folder] += list(counts.values()).count(0)
    yield "     run   lines  not run  folder"
    for folder, lines in sorted((+total).items()):
        yield f"{100 - 100 * missed[folder] / lines:6.1f} % {lines:7} {missed[folder]:8}  {folder}"
