"""`./dev test --full`: every check of the project, in parts that consist of steps.

build/passed.txt has a line for each step that has passed, with the fingerprint of its inputs. A later run leaves out those steps. So it
goes on after an interruption, and after a change it repeats the steps that the change reaches.
"""

import functools
import itertools
import os
from collections.abc import Callable, Iterable
from pathlib import Path

import project
from ctest import Test, run_tests
from reach import Reach, is_below
from selected import find_tests, install_for
from skips import passes, print_skips
from suites import Selection, read_suites
from timing import Phases

PASSED = project.ROOT / "build/passed.txt"
FUZZ_SECONDS = 60


class Run:
    def __init__(self) -> None:
        self.contents = project.working_contents()
        self.passed = set(PASSED.read_text().splitlines()) if PASSED.exists() else set()
        self.failed: list[str] = []
        self.earlier = 0  # steps that an earlier run has passed

    def is_due(self, line: str) -> bool:
        self.earlier += line in self.passed
        return line not in self.passed

    def remember(self, line: str) -> None:
        with PASSED.open("a") as file:
            print(line, file=file)

    def require_unchanged(self, inputs: Iterable[str]) -> None:
        """A build of edited files would pass under the fingerprint of the earlier ones."""
        now = project.working_contents()
        if edited := [path for path in inputs if now.get(path) != self.contents.get(path)]:
            raise project.Failure(f"{edited[0]} has changed during the run; run the command again")

    def step(self, name: str, inputs: set[str], *command: str | Path) -> None:
        if self.is_due(line := f"{project.fingerprint(self.contents, inputs)} {name}"):
            self.require_unchanged(inputs)
            print(f"-- {name}")
            if project.succeeds(*command):
                self.remember(line)
            else:
                self.failed.append(name)

    def files(self, *folders: str) -> set[str]:
        return {path for path in self.contents if any(is_below(path, folder) for folder in folders)}

    @functools.cached_property
    def reach(self) -> Reach:
        return Reach(project.configure("release"), [], self.contents)

    def server_and(self, *folders: str) -> set[str]:
        return self.reach.sources("kahuna") | self.files(*folders)

    def tests(self, preset: str, selection: Selection) -> None:
        """Each test is a step."""
        build = project.configure(preset)
        suites = read_suites(build)
        inputs = Reach(build, suites, self.contents).inputs
        fingerprints = {suite: project.fingerprint(self.contents, inputs[suite]) for suite in suites}

        def line(test: Test) -> str:
            return f"{fingerprints[test.suite]} {preset} {test.suite.name} {test.name}"

        def on_passed(test: Test) -> None:
            if test.suite.is_program:
                self.remember(line(test))

        # A script may pass and leave out a part. Only the end of ctest shows that, so scripts run label by label.
        def batch_of(test: Test) -> str:
            return "" if test.suite.is_program else test.suite.labels[0]

        due = [
            test
            for test in find_tests(build, selection.among(suites), Phases())
            if selection.has_name(test.name) and self.is_due(line(test))
        ]
        install_for(due, Phases())
        for _, grouped in itertools.groupby(sorted(due, key=batch_of), batch_of):
            batch = list(grouped)
            self.require_unchanged(set[str]().union(*(inputs[suite] for suite in {test.suite for test in batch})))
            results = run_tests(build, batch, on_passed=on_passed)
            print_skips(results, is_strict=True)
            for result in results:
                if passes(result, is_strict=True):
                    self.remember(line(result.test))
                else:
                    self.failed.append(f"{preset} {result.test.name}")


def tests(run: Run, preset: str, *excluded_labels: str) -> None:
    if "KAHUNA_RELEASED" not in os.environ and not project.succeeds("./dev", "released"):
        run.failed.append("./dev released")
    run.tests(preset, Selection(excluded_labels=excluded_labels))


def long_scenarios(run: Run) -> None:
    for name in "balance-large", "repair-large":
        run.step(name, run.server_and(), "./dev", "sim", "--scenario", name, "--seed", "1", "--wall-limit", "7200")


def fuzzers(run: Run) -> None:
    for source in sorted(project.ROOT.glob("fuzz/*_fuzz.cc")):
        name = source.stem.removesuffix("_fuzz")
        run.step(
            source.stem,
            run.reach.sources(source.stem) | run.files(f"fuzz/corpus/{name}"),
            "./dev",
            "fuzz",
            str(FUZZ_SECONDS),
            name,
        )


def clients(run: Run) -> None:
    run.step("etcd-clients", run.server_and("tests/etcd", "tests/harness"), "./dev", "etcd-clients")
    run.step("api-examples", run.server_and("tests/clients", "tests/harness", "examples"), "./dev", "api-examples")
    project.build("release", ["kahuna"])
    script, program = "tests/released/python_client_test.py", "build/release/bin/kahuna"
    run.step("released-python-client", run.server_and(script, "tests/released/releases.py"), script, program)


def packages(run: Run) -> None:
    inputs = run.server_and("deploy", "cmake", "tests/platforms", "tests/readme")
    if not any(project.ROOT.glob("build/package/*.deb")):
        run.passed = {line for line in run.passed if not line.endswith(" package")}
    run.step("package", inputs, "./dev", "package")
    if "package" not in run.failed:
        project.install(["debootstrap", "debian-archive-keyring", "python3-yaml", "curl", "iproute2", "procps"])
        code = {path for path in run.contents if not path.endswith(".md")}
        shipped = [
            (name, {"README.md", "tests/operations/seaweed.py"}) for name in ("image", "archive", "wheel", "deb")
        ]
        for name, more in (
            *shipped,
            ("debian13", code),
            ("aarch64", {path for path in code if path.endswith((".cc", ".h"))}),
        ):
            run.step(f"platforms {name}", inputs | more, "tests/platforms/run.py", name)


PARTS: dict[str, Callable[[Run], None]] = {
    "tests": lambda run: tests(run, "release"),
    "lint": lambda run: run.step("lint", run.files("."), "./dev", "lint"),
    "scenarios": long_scenarios,
    "asan": lambda run: tests(run, "asan", "release-only"),
    "tsan": lambda run: tests(run, "tsan", "release-only"),
    "mutants": lambda run: run.step("mutants", run.server_and("tests/mutants"), "./dev", "mutants"),
    "fuzz": fuzzers,
    "clients": clients,
    "packages": packages,
}


def run_full(names: list[str], phases: Phases) -> list[str]:
    PASSED.parent.mkdir(exist_ok=True)
    run = Run()
    for name in names or PARTS:
        print(f"\n== {name}")
        run.earlier = 0
        with phases.measure(name):
            try:
                PARTS[name](run)
            except project.Failure as failure:
                run.failed.append(f"{name}: {failure}")
        print(f"== {name}: {run.earlier} steps had passed in an earlier run")
    return run.failed
