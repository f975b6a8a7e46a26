"""Steps that the tests of this folder share. Each test takes the build directory as its argument."""
import atexit
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
BUILD = Path(sys.argv[1]).resolve()
PLACE = Path(tempfile.mkdtemp(prefix="kahuna-install-"))
atexit.register(shutil.rmtree, PLACE)
sys.path.insert(0, str(SOURCE / "tests"))
from nodes import free_ports  # noqa: E402, F401


def run(*words, status=0, **options):
    """The output of a command that must end with `status`."""
    ran = subprocess.run(words, capture_output=True, text=True, **options)
    assert ran.returncode == status, f"{words} ended with {ran.returncode}:\n{ran.stdout}{ran.stderr}"
    return ran.stdout


def start(*words, **options):
    """Starts a process that ends with the test at the latest."""
    process = subprocess.Popen(words, **options)
    atexit.register(process.wait)
    atexit.register(process.kill)
    return process


def until_success(*words, **options):
    end = time.monotonic() + 120
    while (ran := subprocess.run(words, capture_output=True, **options)).returncode != 0:
        assert time.monotonic() < end, ran
        time.sleep(0.1)
