"""Installs the libraries that tests need from the registries of their languages."""
import os
import pathlib
import subprocess
import sys
from collections.abc import Sequence


class Missing(Exception):
    """Why a library cannot be used."""


def install(words: Sequence[str | pathlib.Path], folder: pathlib.Path, **environment: str) -> None:
    done = subprocess.run(words, cwd=folder, capture_output=True, text=True, env=os.environ | environment)
    if done.returncode != 0:
        said = [line for line in (done.stdout + done.stderr).splitlines() if line.strip()]
        raise Missing(f"{words[0]} cannot install it: {said[-1] if said else 'it does not say why'}")


def python_packages(folder: pathlib.Path, *requirements: str) -> pathlib.Path:
    """Installs them below `folder`, unless they are there. Returns the directory for the module path."""
    packages = folder.resolve() / ",".join((sys.implementation.cache_tag, *requirements))
    if not packages.exists():
        folder.mkdir(parents=True, exist_ok=True)
        install([sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--upgrade",
                 "--target", f"{packages}.new", *requirements], folder)
        pathlib.Path(f"{packages}.new").rename(packages)
    return packages
