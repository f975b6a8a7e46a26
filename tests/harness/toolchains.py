"""The releases of Node.js, Go, Java, Maven and Rust that the clients and their tests need."""

import functools
import re
import shutil
import sys

from .packages import Missing
from .process import run

# By program: the toolchain's name, its oldest release, and the argument that prints the release.
TOOLCHAINS = {
    "node": ("Node.js", "26", "--version"),
    "go": ("Go", "1.27", "version"),
    "javac": ("Java", "25", "--version"),
    "mvn": ("Maven", "3.10", "--version"),
    "cargo": ("Rust", "1.100", "--version"),
}


def numbers_of(release: str) -> list[int]:
    return [int(each) for each in release.split(".")]


@functools.cache
def lack_of(program: str) -> str:
    """Returns the reason why the program on the PATH cannot be used, or an empty text."""
    name, oldest, argument = TOOLCHAINS[program]
    advice = f"install {name} {oldest} or later"
    if not shutil.which(program):
        return f"{program} is not on the PATH: {advice}"
    # Inside a module, Go would try to download the release that go.mod names.
    found = re.search(r"\d+(\.\d+)*", run(program, argument, cwd="/", check=False).stdout)
    if not found:
        return f"{program} does not print its release: {advice}"
    return f"{name} {found[0]} is too old: {advice}" if numbers_of(found[0]) < numbers_of(oldest) else ""


def require(*programs: str) -> None:
    """Raises Missing if a program is absent or too old."""
    for program in programs:
        if reason := lack_of(program):
            raise Missing(reason)


def skip_without(*programs: str) -> None:
    """Ends the test as skipped if a program is absent or too old."""
    for program in programs:
        if reason := lack_of(program):
            print(reason)
            sys.exit(77)
