"""Remembers passed checks by content, for all checkouts of a user. An entry is an empty file, so runs need no lock."""

import contextlib
import functools
import hashlib
import os
import shutil
import time
from collections.abc import Iterable
from pathlib import Path

FOLDER = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "kahuna/lint").absolute()
ENTRIES_MAX = 20_000
TOOL_UNUSED_S_MAX = 30 * 86_400


def digest(value: object) -> str:
    return hashlib.sha256(repr(value).encode()).hexdigest()


def modified_ns(path: str | Path) -> int:
    try:
        return os.stat(path).st_mtime_ns
    except FileNotFoundError:
        return 0


@functools.cache
def first_seen(path: str) -> tuple[int, str]:
    """The file's time and the hash of its content, at their first use in this run."""
    return modified_ns(path), hashlib.sha256(Path(path).read_bytes()).hexdigest()


@functools.cache
def own_version() -> str:
    return digest(
        [path.read_bytes() for path in sorted(Path(__file__).parent.glob("*.py")) if not path.match("*_test.py")]
    )


class Entry:
    """Stands for one check. The key has `settings` and the content of `inputs`, but not their paths."""

    def __init__(self, settings: object, inputs: Iterable[str]) -> None:
        self.inputs = list(inputs)
        self.file = FOLDER / "passed" / digest([own_version(), settings, [first_seen(path)[1] for path in self.inputs]])

    def has_passed(self) -> bool:
        try:
            os.utime(self.file)
            return True
        except FileNotFoundError:
            return False

    def record_pass(self) -> None:
        """Records nothing after an edit during the run, since the tool may have read either version."""
        if all(modified_ns(path) == first_seen(path)[0] for path in self.inputs):
            self.file.parent.mkdir(parents=True, exist_ok=True)
            self.file.touch()


def prune() -> None:
    """Removes the least recently used entries, and installations that are out of use."""
    for entry in sorted(FOLDER.glob("passed/*"), key=modified_ns)[:-ENTRIES_MAX]:
        entry.unlink(missing_ok=True)
    for folder in FOLDER.glob("tools/*"):
        if time.time() - modified_ns(folder) / 1e9 > TOOL_UNUSED_S_MAX:
            with contextlib.suppress(FileNotFoundError):  # another run removes it too
                shutil.rmtree(folder)
