"""Describes everything outside the source that changes counts."""

import os
import re
import shutil
import subprocess
from pathlib import Path

# The shared libraries that a request runs through, besides libc.
LIBRARIES = re.compile(r"=> (\S*/lib(?:isal|lz4|mimalloc|rocksdb|stdc\+\+|xxhash)\.so\S*)")
NO_VALGRIND = "not installed"


def describe_valgrind() -> str:
    """Valgrind presents one processor model on all x86-64 machines with AVX2, so libraries select the same code."""
    if not shutil.which("valgrind"):
        return NO_VALGRIND
    version = subprocess.check_output(["valgrind", "--version"], text=True).strip().removeprefix("valgrind-")
    return version + (" avx2" if "avx2" in Path("/proc/cpuinfo").read_text().split() else "")


def describe(program: Path) -> dict[str, str]:
    compiler = (program.parent / "compiler.txt").read_text().split()
    linked = LIBRARIES.findall(subprocess.run(["ldd", program], capture_output=True, text=True).stdout)
    libraries = sorted(Path(path).resolve().name for path in linked)
    return {
        "compiler": " ".join(word for word in compiler if not word.startswith(("-g", "-W"))),
        "libraries": " ".join([str(os.confstr("CS_GNU_LIBC_VERSION")), *libraries]),
        "valgrind": describe_valgrind(),
    }
