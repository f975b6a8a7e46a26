#!/usr/bin/env -S python3 -B
"""client.py FOLDER: puts the wheel of the Python client into FOLDER, in place of an earlier one.

It needs pip. With setuptools and wheel, as from Debian's packages, it needs no network; otherwise pip fetches setuptools.
The wheel holds only sources, so a Python that is too old for the client can build it.
"""

import re
import shutil
import sys
import tempfile
from importlib.util import find_spec
from pathlib import Path

from make import SOURCE, commit_time, output_of


def main(folder: Path) -> None:
    for outdated in folder.glob("kahuna_client-*.whl"):
        outdated.unlink()
    with tempfile.TemporaryDirectory() as place:
        # setuptools writes beside the sources, and would pack the deleted modules of an earlier build.
        source, copy = SOURCE / "clients/python", Path(place)
        shutil.copytree(source / "src", copy / "src", ignore=shutil.ignore_patterns("*.egg-info", "__pycache__"))
        shutil.copy(source / "README.md", copy)
        project = (source / "pyproject.toml").read_text()
        (copy / "pyproject.toml").write_text(re.sub(r'(?m)^version = "[^"]*', rf"\g<0>{commit_time()}", project))
        output_of(
            sys.executable,
            "-m",
            "pip",
            "wheel",
            "--quiet",
            *(["--no-index", "--no-build-isolation"] if find_spec("setuptools") else []),
            "--no-deps",
            "--ignore-requires-python",
            "--no-cache-dir",
            "--wheel-dir",
            folder,
            copy,
        )
    print(*folder.glob("kahuna_client-*.whl"))


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(Path(sys.argv[1]))
