"""Runs clang-tidy on the units that the cache does not cover."""

import functools
import json
import os
import re
import shutil
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import units
from cache import Entry, digest
from harness.packages import Missing
from tools import Outcome, findings, version
from units import Unit

# Earlier releases search the system's headers too, which takes five times as long.
TIDY, SCANNER, COMPILER = "clang-tidy-22", "clang-scan-deps-22", "clang++-22"
RECENT_SOURCES = 15
USING_OR_ALIAS = r"(?m)^\s*(using [\w:]+::|namespace \w+ =)"
HUGE_PAGES = "glibc.malloc.hugetlb=1:glibc.malloc.top_pad=67108864"
real_path = functools.cache(os.path.realpath)


class Tidy:
    """Reports findings in the files `reported`. Writes its own files to `scratch`."""

    def __init__(self, reported: list[str], build: Path, jobs: int, scratch: Path) -> None:
        self.reported, self.build, self.jobs, self.scratch = set(map(real_path, reported)), build, jobs, scratch
        self.filter = "(^|/)(" + "|".join(map(re.escape, reported)) + ")$"
        self.versions = [version(program, TIDY) for program in (TIDY, SCANNER)]

    def main_file(self, batch: list[Unit]) -> str:
        sources = [source for unit in batch for source in unit.sources]
        if len(sources) == 1:
            return sources[0]
        file = self.scratch / f"{digest(sources)}.cc"
        file.write_text("".join(f'#include "{source}"  // NOLINT(bugprone-suspicious-include)\n' for source in sources))
        return str(file)

    def scanned(self, found: list[Unit]) -> list[Unit]:
        """Fills in the inputs. They stay empty if an include is missing, which clang-tidy then reports."""
        database, files = self.scratch / "units.json", [self.main_file([unit]) for unit in found]
        database.write_text(
            json.dumps(
                [
                    {
                        "directory": os.getcwd(),
                        "file": file,
                        "arguments": [
                            shutil.which(COMPILER),
                            "-xc++",
                            *unit.flags,
                            "-w",
                            "-c",
                            file,
                            "-o",
                            str(number),
                        ],
                    }
                    for number, (unit, file) in enumerate(zip(found, files))
                ]
            )
        )
        done = subprocess.run(
            [SCANNER, "-j", str(self.jobs), "-compilation-database", database],
            capture_output=True,
            text=True,
            check=False,
        )
        for number, rule in re.findall(r"(?m)^(\d+):(.*)", done.stdout.replace("\\\n", "")):
            paths = [re.sub(r"\\(.)", r"\1", path) for path in re.findall(r"(?:\\.|\S)+", rule)]
            found[int(number)].inputs = [real_path(path) for path in paths if not path.startswith(str(self.scratch))]
        return found

    def plan(self, files: list[str], singly: bool) -> list[Unit]:
        """Units that cover `files`, of which the most recently changed come first."""
        built = units.of_build(self.build)
        if singly:
            return self.scanned([units.single(file, built) for file in files])
        recent = [file for file in files if file.endswith(".cc")][:RECENT_SOURCES]
        planned = [units.single(file, built) for file in recent]
        for whole in built:
            unit = Unit([source for source in whole.sources if source in self.reported], whole.flags)
            unit.single = len(unit.sources) == 1 and bool(re.search(USING_OR_ALIAS, unit.text))
            if set(unit.sources) - set(recent):
                planned.append(unit)
        self.scanned(planned)
        for suffix in ".cc", ".h":
            covered = {path for unit in planned for path in unit.sources + unit.inputs}
            planned += self.scanned(
                [units.single(file, built) for file in files if file.endswith(suffix) and file not in covered]
            )
        return planned

    def entry(self, unit: Unit) -> Entry:
        settings = repr(
            [
                self.versions,
                unit.sources,
                unit.flags,
                unit.single,
                [(path, path in self.reported) for path in unit.inputs],
            ]
        )
        for folder, name in (self.build, "BUILD"), (Path.cwd(), "SOURCE"):
            settings = settings.replace(str(folder), name)
        return Entry(settings, [".clang-tidy", *unit.inputs])

    def passes(self, batch: list[Unit]) -> bool:
        flags = batch[0].flags + [flag for unit in batch for flag in unit.flags if flag not in batch[0].flags]
        found = findings(
            TIDY,
            "--quiet",
            "--config-file=.clang-tidy",
            f"--header-filter={self.filter}",
            self.main_file(batch),
            "--",
            "-xc++",
            *flags,
            "-w",
            GLIBC_TUNABLES=HUGE_PAGES,
        )
        if not found:
            for unit in batch:
                if unit.inputs:
                    self.entry(unit).record_pass()
        elif len(batch) > 1:
            return self.passes_apart(batch, found)
        else:
            print(found, flush=True)
        return not found

    def passes_apart(self, batch: list[Unit], found: str) -> bool:
        """The batch itself may have caused the findings, so each unit that they concern runs alone."""
        files = set(map(real_path, re.findall(r"(?m)^(.+?):\d+:\d+: error:", found)))
        suspects = [unit for unit in batch if files.intersection(unit.inputs)] or batch
        parts = [[unit] for unit in suspects] + [[unit for unit in batch if unit not in suspects]]
        passed = all([self.passes(part) for part in parts if part])
        if passed:
            print(
                "lint: some units pass only apart, which is slower. Together:",
                *re.findall(".*error:.*", found)[:3],
                sep="\n  ",
                flush=True,
            )
        return passed


def clang_tidy(files: list[str], reported: list[str], build: Path, jobs: int, singly: bool) -> Outcome:
    if not (build / "compile_commands.json").exists():
        raise Missing(f"{build} has no compile_commands.json: run ./dev lint, which configures the build")
    paths = [real_path(file) for file in files]
    with tempfile.TemporaryDirectory(prefix="kahuna-lint-") as scratch, ThreadPoolExecutor(jobs) as pool:
        tidy = Tidy(reported, build, jobs, Path(scratch))
        pending = [unit for unit in tidy.plan(paths, singly) if not tidy.entry(unit).has_passed()]
        results = list(pool.map(tidy.passes, units.batches(pending)))
    return Outcome(
        all(results), len({path for unit in pending for path in unit.sources + unit.inputs}.intersection(paths))
    )
