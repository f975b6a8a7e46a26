"""Lists the files of the checkout by language. Paths start at its top, which is the working directory."""

import functools
import os
import re
import subprocess
from collections.abc import Iterable

NAMES = {
    "c++": r"\.(cc|h)$",
    "python": r"\.pyi?$",
    "javascript": r"\.[cm]?[jt]s$",
    "shell": r"\.(ba)?sh$",
    "go": r"\.go$|(^|/)go\.(mod|sum)$",
}
INTERPRETERS = {"python": r"python[\d.]*", "javascript": "node", "shell": "(ba|da)?sh"}


@functools.cache
def first_line(path: str) -> str:
    with open(path, encoding="utf-8", errors="replace") as file:
        return file.readline(200)


@functools.cache
def language_of(path: str) -> str | None:
    if os.path.islink(path) or not os.path.isfile(path):
        return None
    by_name = (language for language, pattern in NAMES.items() if re.search(pattern, path))
    by_shebang = (
        language for language, name in INTERPRETERS.items() if re.match(rf"#!.*[/ ]{name}\s", first_line(path))
    )
    return next(by_name, None) or next(by_shebang, None)


def written_in(language: str, paths: Iterable[str]) -> list[str]:
    """Leaves out generated code, which says so in its first line."""
    return [
        path
        for path in paths
        if language_of(path) == language and not re.search("(?i)generated .*do not edit", first_line(path))
    ]


def all_in(language: str) -> list[str]:
    """Has old and generated files too, since a checked file may import them."""
    listing = subprocess.check_output(
        ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"], text=True
    )
    return sorted(path for path in listing.split("\0") if language_of(path) == language)
