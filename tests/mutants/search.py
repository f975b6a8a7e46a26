"""Finds, for each planted bug, a seed that fails only with it."""

import itertools
import os
import re
import subprocess
from multiprocessing.pool import ThreadPool
from pathlib import Path

from patches import Bug

WALL_LIMIT_S = 120


class Search:
    """Most seeds catch no bug. So a run has all missing bugs of its flags, and only a failure is taken apart."""

    def __init__(self, program: Path, bugs: list[Bug]) -> None:
        self.program, self.missing = program, set(bugs)
        self.broken_seeds: list[str] = []  # they fail without any bug

    def run(self, seeds_max: int) -> None:
        bugs = sorted(self.missing, key=lambda bug: bug.name)
        with ThreadPool(len(os.sched_getaffinity(0))) as pool:
            pool.map(lambda bug: self.try_seed([bug], int(bug.field("Seed"))), bugs, chunksize=1)
            groups: dict[str, list[Bug]] = {}
            for bug in bugs:
                groups.setdefault(bug.field("Flags"), []).append(bug)
            runs = itertools.product(range(1, seeds_max + 1), groups.values())
            pool.starmap(lambda seed, group: self.try_seed(group, seed), runs, chunksize=1)

    def try_seed(self, group: list[Bug], seed: int) -> None:
        bugs, flags = [bug for bug in group if bug in self.missing], group[0].field("Flags")
        if not bugs or not (failure := self.failure_of(bugs, flags, seed)):
            return
        if unplanted := self.failure_of([], flags, seed):
            self.broken_seeds.append(unplanted)
            print(f"FAILS WITHOUT A BUG: {unplanted}", flush=True)
        else:
            self.take_apart(bugs, flags, seed, failure)

    def take_apart(self, bugs: list[Bug], flags: str, seed: int, failure: str) -> None:
        if len(bugs) > 1:
            for part in bugs[::2], bugs[1::2]:
                half = [bug for bug in part if bug in self.missing]
                if half and (its := self.failure_of(half, flags, seed)):
                    self.take_apart(half, flags, seed, its)
        elif bugs[0] in self.missing:
            self.missing.discard(bugs[0])
            bugs[0].record_seed(seed)
            print(f"{bugs[0].name}: {failure.removeprefix('FAIL ')[:140]}", flush=True)

    def failure_of(self, bugs: list[Bug], flags: str, seed: int) -> str:
        """Returns the simulator's line about the seed, or nothing if the seed does not fail."""
        words = f"sim --seeds {seed}..{seed} --jobs 1 --wall-limit {WALL_LIMIT_S} {flags}".split()
        environment = os.environ | {"KAHUNA_MUTANT": ",".join(bug.name for bug in bugs)}
        done = subprocess.run(
            [self.program, *words],
            cwd=self.program.parent,
            env=environment,
            capture_output=True,
            text=True,
            errors="replace",
        )
        found = re.search(rf"(?m)^FAIL seed={seed}\b.*", done.stdout)
        if not found and done.returncode not in (0, 3):
            raise RuntimeError(f"kahuna {' '.join(words)} exited with {done.returncode}:\n{done.stdout}{done.stderr}")
        return found[0] if found else ""
