"""Finds the programs of earlier releases."""

import os
import pathlib
import sys

from harness import run

SKIPPED = 77  # an exit status


def released_program(name: str, scratch: pathlib.Path) -> pathlib.Path | None:
    """Looks where tests/released/README.md says."""
    cache = pathlib.Path(os.getenv("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
    program = pathlib.Path(os.getenv("KAHUNA_RELEASED") or cache / "kahuna/released", name, "kahuna")
    if not program.exists() and (packed := program.with_suffix(".zst")).exists():
        run("zstd", "-dq", packed, "-o", program := scratch / name)
        program.chmod(0o700)
    assert program.exists() or not os.getenv("KAHUNA_RELEASED"), (
        f"KAHUNA_RELEASED is set, but {program}[.zst] is missing"
    )
    return program if program.exists() else None


def require_program(name: str, scratch: pathlib.Path) -> pathlib.Path:
    """Skips the script unless the program runs."""
    program = released_program(name, scratch)
    if not program or run("env", program, "version", check=False).returncode != 0:
        print(f"the released program is missing or does not start here: ./dev released {name} builds it")
        sys.exit(SKIPPED)
    return program
