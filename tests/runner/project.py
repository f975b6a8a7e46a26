"""The checkout, its builds, and the content of its files."""

import hashlib
import json
import os
import subprocess
from collections.abc import Iterable
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PROCESSORS = len(os.sched_getaffinity(0))

Contents = dict[str, str]  # a path from ROOT: git's hash of the file


class Failure(Exception):
    """Ends the run with a message."""


def succeeds(*command: str | Path) -> bool:
    return subprocess.run(command, cwd=ROOT).returncode == 0


def output_of(*command: str | Path) -> str:
    done = subprocess.run(command, cwd=ROOT, capture_output=True)
    if done.returncode != 0:
        raise Failure(f"`{' '.join(map(str, command))}` has failed: {os.fsdecode(done.stderr).strip()}")
    return os.fsdecode(done.stdout)


def install(packages: Iterable[str]) -> None:
    names = sorted(set(packages))
    if names and not succeeds("bash", "-ec", '. cmake/packages.sh; need "$@"', "-", *names):
        raise Failure("the installation of packages has failed")


def build(preset: str, targets: Iterable[str]) -> None:
    names = sorted(set(targets))
    if names and not succeeds("./dev", "build", preset, *names):
        raise Failure("the build has failed")


def configure(preset: str) -> Path:
    """Brings the build's rules up to date, and returns its folder."""
    build(preset, ["build.ninja"])
    return ROOT / "build" / preset


def working_contents() -> Contents:
    """All files that git does not ignore, committed or not."""
    contents = {}
    for name in output_of("git", "ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0"):
        path = ROOT / name
        if path.is_symlink() or path.is_file():
            data = os.fsencode(os.readlink(path)) if path.is_symlink() else path.read_bytes()
            contents[name] = hashlib.sha1(b"blob %d\0" % len(data) + data).hexdigest()
    return contents


def committed_contents(revision: str) -> Contents:
    rows = (row.split("\t", 1) for row in output_of("git", "ls-tree", "-rz", revision).split("\0") if row)
    return {name: entry.split()[2] for entry, name in rows}


def fingerprint(contents: Contents, paths: Iterable[str]) -> str:
    return hashlib.sha256(json.dumps([(path, contents.get(path)) for path in sorted(paths)]).encode()).hexdigest()[:20]
