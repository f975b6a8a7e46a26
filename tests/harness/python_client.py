"""The Python client of this tree. It needs a later Python than the harness, so its tests skip on an older one."""

import platform
import sys
import tomllib
from pathlib import Path

FOLDER = Path(__file__).resolve().parents[2] / "clients/python"


def unmet_need() -> str:
    """The reason why this Python cannot run the client. It is empty if it can."""
    minimum = tomllib.loads((FOLDER / "pyproject.toml").read_text())["project"]["requires-python"].removeprefix(">=")
    if sys.version_info >= tuple(map(int, minimum.split("."))):
        return ""
    return f"the Python client needs Python {minimum} or later, and {sys.executable} is {platform.python_version()}"


def skip_if_unmet() -> None:
    if reason := unmet_need():
        print(reason)
        sys.exit(77)


class _ImportGuard:
    """Skips before the import would fail with a SyntaxError. Python's own finders load the client."""

    def find_spec(self, name: str, *_: object) -> None:
        if name == "kahuna":
            skip_if_unmet()


def make_importable() -> None:
    sys.path.insert(1, str(FOLDER / "src"))
    sys.meta_path.insert(0, _ImportGuard())
