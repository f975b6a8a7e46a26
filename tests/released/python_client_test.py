#!/usr/bin/env python3
"""python_client_test.py KAHUNA: the last release's tests of its Python client pass with that client and new servers."""

import os
import pathlib
import subprocess
import sys
import tempfile

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import run
from harness.packages import Missing, python_packages
from released.programs import SKIPPED
from released.releases import LAST, ROOT

PYTEST = "pytest==8.4.2"  # as in the release
# Tests of test_transactions.py whose result the release notes name as corrected.
CORRECTED = {"test_puts_keep_a_ttl_or_take_a_lease": "keep_ttl now keeps the key's lease"}

# The release's `run.py python` without its installation, which tests no server.
UNIT_TESTS = """
import run, sys, kahuna
assert kahuna.__file__.startswith(str(run.ROOT)), kahuna.__file__
run.try_client({}, [sys.executable, run.HERE / "python_test.py"], lambda: None)
"""
BEHIND_A_BALANCER = """
import balanced, sys
builders = balanced.driver_builders()
balanced.driver_builders = lambda: {name: builders[name] for name in ("python", "asyncio")}
balanced.main(sys.argv[1])
"""


def main() -> int:
    program = os.path.abspath(sys.argv[1])
    if run("git", "-C", ROOT, "cat-file", "-e", f"{LAST.commit}^{{commit}}", check=False).returncode != 0:
        print(f"this copy of the sources lacks the commit {LAST.commit}: use a git clone with the whole history")
        return SKIPPED
    try:
        pytest = python_packages(ROOT / "build/client-tests/pip", PYTEST)
    except Missing as why:
        print(why)
        return SKIPPED
    for name, reason in CORRECTED.items():
        print(f"left out {name}: {reason}")
    with tempfile.TemporaryDirectory(prefix="kahuna-released-") as scratch:
        tree = pathlib.Path(scratch).resolve()
        folders = ["clients/python", "tests/application", "tests/clients", "tests/harness", "tests/security"]
        run("tar", "-xC", tree, input=run("git", "-C", ROOT, "archive", LAST.commit, *folders, input=b"").stdout)
        tests = tree / "tests/clients"
        environment = os.environ | {
            "PYTHONPATH": f"{tree}/clients/python/src:{tests}:{pytest}",
            "KAHUNA_PROGRAM": program,
            "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
        }
        simulated = "tests/application/test_transactions.py"
        suites = {
            "python_test.py": ["-c", UNIT_TESTS, program],
            "behaviours.py": [f"{tests}/behaviours.py", program, "no-C++-driver", "python", "asyncio"],
            "balanced.py": ["-c", BEHIND_A_BALANCER, program],
            "test_transactions.py": [
                *["-m", "pytest", "-q", "-p", "kahuna.testing.plugin", "-W", "error", "--tb=short", simulated],
                *(f"--deselect={simulated}::{name}" for name in CORRECTED),
            ],
        }
        failed = []
        for name, arguments in suites.items():
            print(f"-- {name} of {LAST.version}", flush=True)
            if subprocess.run([sys.executable, *arguments], cwd=tree, env=environment, check=False).returncode != 0:
                failed.append(name)
    print(f"failed: {', '.join(failed)}" if failed else "all have passed")
    return bool(failed)


if __name__ == "__main__":
    sys.exit(main())
