"""The rows of the two catalogues of planted bugs, and the search for a seed that catches one.

A search can take hundreds of seeds. tests/mutant_seeds.txt keeps the results of long ones, and the next search tries that seed first.
"""
import re
import subprocess
import tempfile
from dataclasses import dataclass

import project

PROGRAM = "build/mutants/bin/kahuna"
SEEDS = project.ROOT / "tests/mutant_seeds.txt"
SEEDS_HEAD = "# SEED PLANTED-BUG FLAGS: the seed that `./dev test --full mutants` tries first. That command writes this file.\n"
SHORT_SEARCH = 3


@dataclass(frozen=True)
class Row:
    name: str  # the bug and its flags
    text: str
    seeds_max: int


def read_rows() -> list[Row]:
    """A row of both catalogues gets the lower limit."""
    rows: dict[str, Row] = {}
    for catalogue, seeds_max in ("scenarios", 60), ("mutants", 1000):
        for text in (project.ROOT / f"tests/{catalogue}.txt").read_text().splitlines():
            if text and not text.startswith("#"):
                name = " ".join(" ".join(text.split("|")[:2]).split())
                rows.setdefault(name, Row(name, text, seeds_max))
    return list(rows.values())


def read_seeds() -> dict[str, int]:
    lines = [line.partition(" ") for line in SEEDS.read_text().splitlines() if line[:1].isdigit()]
    return {name: int(seed) for seed, _, name in lines}


def write_seeds(rows: list[Row], seeds: dict[str, int]) -> None:
    SEEDS.write_text(SEEDS_HEAD + "".join(f"{seeds[row.name]} {row.name}\n" for row in rows if seeds.get(row.name, 0) > SHORT_SEARCH))


def search(row: Row, first: int, count: int) -> tuple[int | None, str]:
    """Returns the seed that fails only with the bug, and the simulator's lines about it."""
    with tempfile.NamedTemporaryFile("w", prefix="kahuna-mutant-") as file:
        print(row.text, file=file, flush=True)
        command = [PROGRAM, "sim", "--mutants", "--catalogue", file.name, "--jobs=1", f"--seeds={first}..{first}", f"--max-seeds={count}"]
        result = subprocess.run(command, cwd=project.ROOT, capture_output=True, text=True, check=False)
    report = "\n".join(result.stdout.splitlines()[1:-1]) or result.stderr
    found = re.search(r"seed (\d+):", report)
    return int(found[1]) if found and result.returncode == 0 else None, report


def catch(row: Row, last_seed: int | None) -> tuple[int | None, str]:
    if last_seed:
        seed, report = search(row, last_seed, 1)
        if seed or "fails without" in report:
            return seed, report
    return search(row, 1, row.seeds_max)
