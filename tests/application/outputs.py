"""Runs the tests of an application, and checks the report of a failure."""

import os
import pathlib
import re
import subprocess
import sys


def run(*words: str | pathlib.Path, status: int = 0, **variables: str) -> str:
    done = subprocess.run(
        words, env=os.environ | variables, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False
    )
    if done.returncode != status:
        sys.exit(f"{done.stdout}\nexited with {done.returncode}: {' '.join(map(str, words))}")
    return done.stdout


def check_failure(output: str) -> tuple[str, str]:
    """Returns the token and the hash."""
    token = re.search(r"(?i)kahuna[-_]replay=(\S+)", output)
    last = re.search(r"FAIL seed=(\d+) hash=(\w+) .* faults=(\d+)", output)
    page = re.search(r"report: (.*)", output)
    assert token and last and page and int(last[1]) <= 100 and int(last[3]) <= 3, output
    assert '"calls":[[' in pathlib.Path(page[1]).read_text()
    print(f"  seed {last[1]}, {last[3]} faults")
    return token[1], last[2]
