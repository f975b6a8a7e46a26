"""Whether a file belongs to the application, or to Python, this package or an installed library."""

import json
import os
import sys
import sysconfig
from contextlib import suppress
from functools import cache
from urllib.parse import unquote, urlsplit

OWN = os.path.dirname(os.path.dirname(__file__)) + os.sep
_STANDARD = (sysconfig.get_path("stdlib") + os.sep, "<frozen")
_INSTALLED = "-packages" + os.sep


def is_standard(path: str) -> bool:
    return path.startswith(_STANDARD) and _INSTALLED not in path


@cache
def is_library(path: str) -> bool:
    if path.startswith((OWN, "<")) or is_standard(path):
        return True
    for folder in sys.path:
        if path.startswith(prefix := os.path.join(folder, "")) and os.path.isabs(prefix):
            name = path.removeprefix(prefix).partition(os.sep)[0].partition(":")[0]
            if (answer := _installed_in(folder).get(name)) is not None:
                return answer
    return _INSTALLED in path


def read_installations() -> None:
    """Each run would read them again."""
    for folder in filter(os.path.isabs, sys.path):
        _installed_in(folder)


@cache
def _installed_in(folder: str) -> dict[str, bool]:
    """For the folder's entries whose path misleads: whether each is a library.

    `pip install --target` puts libraries anywhere, and tox installs the application beside them.
    """
    answers: dict[str, bool] = {}
    is_usual = _INSTALLED in os.path.join(folder, "")
    with suppress(OSError):
        for name in [each for each in os.listdir(folder) if each.endswith(".dist-info")]:
            is_of_library = not _is_from_project(os.path.join(folder, name))
            if is_of_library == is_usual:
                continue
            with suppress(OSError), open(os.path.join(folder, name, "RECORD"), "rb") as record:
                entries = (
                    os.fsdecode(line.partition(b",")[0].partition(b"/")[0]) for line in record
                )
                answers |= dict.fromkeys(entries, is_of_library)
    return answers


def _is_from_project(metadata: str) -> bool:
    """Whether the package was built from the project that has the working directory (PEP 610)."""
    with suppress(OSError, ValueError, KeyError):
        with open(os.path.join(metadata, "direct_url.json"), "rb") as file:
            url = urlsplit(json.load(file)["url"])
        project = unquote(url.path)
        for output in "/.tox/", "/dist/":
            project = project.partition(output)[0]
        return bool(url.scheme == "file" and (os.getcwd() + os.sep).startswith(project + os.sep))
    return False
