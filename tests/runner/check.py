"""`./dev check`: builds, tests and lints what a change reaches, and runs fresh seeds.

The change is the difference to the files with which the last check passed, so a commit hides nothing. The first check begins at HEAD.
"""

import json
import random
import subprocess
import textwrap
from collections.abc import Iterable
from pathlib import Path

import project
from ctest import run_tests
from reach import Reach
from selected import find_tests, install_for, report
from suites import read_suites
from timing import Phases

SEEDS = 20
EXIT_UNKNOWN = 3  # of `kahuna sim`: a seed has violated nothing, and shown nothing


def print_list(title: str, names: Iterable[str]) -> None:
    print(
        textwrap.fill(
            f"{title}: {' '.join(sorted(names)) or 'none'}",
            120,
            subsequent_indent="  ",
            break_on_hyphens=False,
            break_long_words=False,
            max_lines=12,
        )
    )


def fresh_seeds_pass(build: Path) -> bool:
    first = random.randrange(10**12, 10**15)
    seeds = f"{first}..{first + SEEDS - 1}"
    print(f"\nkahuna sim --seeds {seeds}")
    done = subprocess.run(
        [build / "bin/kahuna", "sim", "--seeds", seeds], stdout=subprocess.PIPE, text=True, errors="replace"
    )
    lines = [line for line in done.stdout.splitlines() if not line.startswith(("fault ", "workload "))]
    print("\n".join(lines))
    # About one seed in 150 is unknown. Several mean that the cluster does no work.
    return done.returncode == 0 or (
        done.returncode == EXIT_UNKNOWN and sum(line.startswith("UNKNOWN seed=") for line in lines) <= 2
    )


def programs_of(build: Path) -> list[str]:
    rows = (
        line.rpartition(": ") for line in project.output_of("ninja", "-C", build, "-t", "targets", "all").splitlines()
    )
    return [target for target, _, rule in rows if "_EXECUTABLE_LINKER" in rule]


def run_check(phases: Phases, *, since: str | None, with_slow: bool, only_lists: bool) -> list[str]:
    with phases.measure("configure"):
        build = project.configure("release")
        record, now = build / "checked.json", project.working_contents()
        if not record.exists():
            record.write_text(json.dumps(project.committed_contents("HEAD")))
        before: project.Contents = project.committed_contents(since) if since else json.loads(record.read_text())
        changed = {path for path in now | before if now.get(path) != before.get(path)}
        suites = read_suites(build)
        reach = Reach(build, suites, now | before)
        reached = [suite for suite in suites if changed & reach.inputs[suite]]
        chosen = [suite for suite in reached if with_slow or not suite.is_slow or changed & reach.own[suite]]
        programs = [program for program in programs_of(build) if changed & reach.sources(program)]
    print_list("Changed files", changed)
    print_list("Suites to run", (suite.name for suite in chosen))
    print_list(
        "Labels with slow suites that are left to `./dev test` or --slow",
        {suite.labels[0] for suite in reached if suite not in chosen},
    )
    if only_lists:
        return []

    with phases.measure("build"):
        project.build("release", ["kahuna", *programs])
    failed = []
    with phases.measure("lint"):
        if (present := changed & set(now)) and not project.succeeds("./dev", "lint", "--changed", *sorted(present)):
            failed.append("lint")
    if tests := find_tests(build, chosen, phases):
        install_for(tests, phases)
        with phases.measure("test"):
            results = run_tests(build, tests)
        failed += report(results, is_strict=False)
    with phases.measure("seeds"):
        if not fresh_seeds_pass(build):
            failed.append("fresh seeds")
    if not failed and not since:
        record.with_suffix(".new").write_text(json.dumps(now))
        record.with_suffix(".new").replace(record)
    return failed
