"""Finds the programs of earlier releases."""

import os
import pathlib

from harness import run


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
