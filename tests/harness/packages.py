"""Installs the libraries that tests need, once, also when tests run at the same time."""

import fcntl
import hashlib
import os
import shutil
import sys
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path

from .process import run


class Missing(Exception):
    """A library cannot be installed."""


def install(arguments: Sequence[object], folder: Path, **environment: str) -> None:
    """Runs a package manager in `folder`."""
    done = run(*arguments, cwd=folder, env=os.environ | environment, check=False, timeout_s=None)
    if done.returncode != 0:
        lines = [line for line in (done.stdout + done.stderr).splitlines() if line.strip()]
        raise Missing(f"{arguments[0]} cannot install it: {lines[-1] if lines else 'it does not say why'}")


def once(folder: Path, inputs: Iterable[Path | str], make: Callable[[], object]) -> None:
    """Calls `make` to fill `folder`, unless it has succeeded with the same texts and file contents. Other callers wait."""
    digest = hashlib.sha256(
        repr([each.read_bytes() if isinstance(each, Path) else each for each in inputs]).encode()
    ).hexdigest()
    folder.mkdir(parents=True, exist_ok=True)
    with open(folder / ".made", "a+", encoding="ascii") as stamp:
        fcntl.flock(stamp, fcntl.LOCK_EX)
        stamp.seek(0)
        if stamp.read() != digest:
            stamp.truncate(0)
            make()
            stamp.write(digest)


def python_packages(folder: Path, *requirements: str) -> Path:
    """Installs them below `folder`. Returns the directory for the module path."""
    packages = folder.resolve() / ",".join((sys.implementation.cache_tag, *requirements))
    pip = [sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--upgrade"]
    once(packages, requirements, lambda: install([*pip, "--target", packages, *requirements], folder))
    return packages


def setuptools(folder: Path) -> str:
    """The PYTHONPATH with which `pip --no-build-isolation` builds the Python client."""
    return str(python_packages(folder, "setuptools==84.2.1"))


def npm_packages(folder: Path, project: Path) -> Path:
    """Installs the locked packages of `project` into node_modules of `folder`, and returns that folder."""
    files = [project / "package.json", project / "package-lock.json"]

    def make() -> None:
        for file in files:
            shutil.copy(file, folder)
        install(["npm", "ci", "--no-audit", "--no-fund", "--ignore-scripts", "--prefer-offline"], folder)

    once(folder, files, make)
    return folder.resolve()
