"""The command and the inputs of each linter except clang-tidy."""

import os
import sys
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from cache import Entry
from harness.toolchains import require
from sources import all_in
from tools import NPM_FILES, PIP_FILES, Outcome, node_tools, passes, python_tools, version


def check_uncached(
    files: list[str], settings: object, inputs: list[str], check: Callable[[list[str]], bool]
) -> Outcome:
    """The result for a file depends only on the file, on `settings` and on `inputs`."""
    entries = {file: Entry([settings, file, inputs], [file, *inputs]) for file in files}
    pending = [file for file in files if not entries[file].has_passed()]
    passed = not pending or check(pending)
    if passed:
        for file in pending:
            entries[file].record_pass()
    return Outcome(passed, len(pending))


class Formatter(NamedTuple):
    language: str
    command: Callable[[], list[str | Path]]  # installs the program at its first call
    check: list[str]
    write: list[str]
    inputs: list[str]


CLANG_FORMAT = "clang-format-22"  # releases differ in their output, and Debian 12 and 13 both have this one
FORMATTERS = {
    "ruff format": Formatter(
        "python",
        lambda: [python_tools() / "bin/ruff", "format", "--no-cache"],
        ["--check"],
        [],
        ["ruff.toml", "clients/python/pyproject.toml", *PIP_FILES],
    ),
    "prettier": Formatter(
        "javascript",
        lambda: [node_tools() / "node_modules/.bin/prettier"],
        ["--check"],
        ["--write"],
        [".prettierrc.json", *NPM_FILES],
    ),
    "clang-format": Formatter("c++", lambda: [CLANG_FORMAT], ["--dry-run", "-Werror"], ["-i"], [".clang-format"]),
}


def format_with(name: str, writes: bool, files: list[str]) -> Outcome:
    tool = FORMATTERS[name]
    settings = version(CLANG_FORMAT) if tool.language == "c++" else name
    outcome = check_uncached(
        files,
        settings,
        [path for path in tool.inputs if os.path.exists(path)],
        lambda pending: passes(*tool.command(), *(tool.write if writes else tool.check), *pending),
    )
    if not outcome.passed and not writes:
        print("lint: ./dev fmt mends the format", flush=True)
    return outcome


def ruff(files: list[str]) -> Outcome:
    return check_uncached(
        files,
        "ruff",
        ["ruff.toml", *PIP_FILES],
        lambda pending: passes(
            python_tools() / "bin/ruff",
            "check",
            "--no-cache",
            "--config=ruff.toml",
            "--output-format=concise",
            *pending,
        ),
    )


def mypy(files: list[str], build: Path) -> Outcome:
    def check(pending: list[str]) -> bool:
        # Folders repeat the names of modules, and each script without an extension is __main__.
        groups: dict[str, list[str]] = {}
        for file in sorted(pending):
            groups.setdefault(os.path.dirname(file) if file.endswith(".py") else file, []).append(file)
        return all(
            [
                passes(
                    sys.executable,
                    "-m",
                    "mypy",
                    "--strict",
                    "--python-version=3.11",
                    "--config-file=",
                    "--no-site-packages",
                    "--follow-imports=silent",
                    f"--cache-dir={build}/mypy",
                    *group,
                    PYTHONPATH=str(python_tools()),
                    MYPYPATH=module_path(Path(group[0]).parent),
                )
                for group in groups.values()
            ]
        )

    def module_path(folder: Path) -> str:
        return f"{folder.parent if (folder / '__init__.py').exists() else folder}:tests:bench:clients/python/src"

    return check_uncached(files, "mypy", [*PIP_FILES, *all_in("python")], check)


def eslint(files: list[str]) -> Outcome:
    def check(pending: list[str]) -> bool:
        folder = node_tools()
        return passes(
            folder / "node_modules/.bin/eslint", "--config", folder / "eslint.config.mjs", "--max-warnings=0", *pending
        )

    return check_uncached(files, "eslint", NPM_FILES, check)


def shellcheck(files: list[str]) -> Outcome:
    return check_uncached(
        files,
        version("shellcheck"),
        all_in("shell"),
        lambda pending: passes(
            "shellcheck", "--norc", "--external-sources", "--format=gcc", *pending, SHELLCHECK_OPTS=""
        ),
    )


def go_vet(files: list[str]) -> Outcome:
    def module_of(file: Path) -> str:
        return str(next((folder for folder in file.parents if (folder / "go.mod").exists()), file.parent))

    def check(pending: list[str]) -> bool:
        return all(
            [passes("go", "vet", "./...", cwd=module) for module in sorted({module_of(Path(file)) for file in pending})]
        )

    require("go")
    return check_uncached(files, version("go", flag="version"), all_in("go"), check)
