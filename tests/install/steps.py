"""Steps that the tests of this folder share. Each test takes the build directory as its argument."""

import atexit
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import harness

SOURCE = Path(__file__).resolve().parents[2]
BUILD = Path(sys.argv[1]).resolve()
PLACE = Path(tempfile.mkdtemp(prefix="kahuna-install-"))
atexit.register(shutil.rmtree, PLACE)


def run(*words, status=0, **options):
    """The output of a command that must end with `status`."""
    ran = subprocess.run(words, capture_output=True, text=True, **options)
    assert ran.returncode == status, f"{words} ended with {ran.returncode}:\n{ran.stdout}{ran.stderr}"
    return ran.stdout


def start(*words, **options):
    """Starts a process that ends with the test at the latest."""
    process = harness.spawn(words, **options)
    atexit.register(process.wait)
    atexit.register(process.kill)
    return process


def until_success(*words, **options):
    harness.until(f"{words} succeeds", lambda: harness.run(*words, **options), ignoring=(harness.ProcessError,))
