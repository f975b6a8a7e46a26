"""Finds, installs and runs the linters."""

import os
import shutil
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

import cache
from harness.packages import Missing, install, once
from harness.toolchains import require

PIP_FILES = ["tests/lint/requirements.txt"]
NPM_FILES = ["tests/lint/package.json", "tests/lint/package-lock.json", "tests/lint/eslint.config.mjs"]


class Outcome(NamedTuple):
    passed: bool
    checked: int  # files that the cache did not cover


def version(program: str, package: str = "", flag: str = "--version") -> str:
    """Raises Missing unless the system has the program."""
    if not shutil.which(program):
        raise Missing(f"{program} is not on the PATH: install {package or program}")
    lines = subprocess.check_output([program, flag], text=True).splitlines()
    return "\n".join(line for line in lines if "Host CPU" not in line)


def installed(files: list[str], *command: str) -> Path:
    """A folder of the cache in which `command` has run once, on copies of `files`."""
    folder = (
        cache.FOLDER
        / "tools"
        / cache.digest([sys.implementation.cache_tag, [Path(file).read_bytes() for file in files]])[:16]
    )

    def make() -> None:
        print(f"lint: installing {files[0]} in {folder}", flush=True)
        for file in files:
            shutil.copy(file, folder)
        install(command, folder)

    once(folder, [], make)
    os.utime(folder)
    return folder


def python_tools() -> Path:
    return installed(
        PIP_FILES,
        sys.executable,
        "-m",
        "pip",
        "install",
        "--quiet",
        "--disable-pip-version-check",
        "--no-compile",
        "--upgrade",
        "--target=.",
        "--requirement=requirements.txt",
    )


def node_tools() -> Path:
    require("node")
    version("npm")
    return installed(NPM_FILES, "npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund")


def findings(*command: str | Path, cwd: str = ".", **environment: str) -> str:
    """The output of a failure. It is empty only after a success."""
    done = subprocess.run(
        command,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        errors="replace",
        cwd=cwd,
        env=os.environ | environment,
        check=False,
    )
    return f"{done.stdout}lint: the tool exited with {done.returncode}" if done.returncode else ""


def passes(*command: str | Path, cwd: str = ".", **environment: str) -> bool:
    """Prints the findings."""
    if found := findings(*command, cwd=cwd, **environment):
        print(found if cwd == "." else f"{found} in {cwd}", flush=True)
    return not found
