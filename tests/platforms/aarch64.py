#!/usr/bin/python3 -B
"""aarch64.py X86_PROGRAM BUILD ARCHIVE: checks a cross build and its archive under qemu-user."""

import concurrent.futures
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

SUITES = ["runtime", "journal", "engine", "raft", "partition"]
GLIBC = {"libc", "libm", "libdl", "librt", "libpthread", "libresolv"}
SEEDS = range(1, 51)
os.environ["QEMU_CPU"] = "cortex-a72"  # ARMv8.0, the oldest that Kahuna supports


def check_libcurl(prefix: str) -> None:
    """The root has libcurl for aarch64 too, so a request to S3 would not show a gap in the archive."""
    loaded = subprocess.check_output(
        ["qemu-aarch64", "-E", "LD_TRACE_LOADED_OBJECTS=1", "-E", "LD_PRELOAD=libcurl.so.4", f"{prefix}/bin/kahuna"],
        text=True,
    )
    paths = dict(re.findall(r"(lib\S+)\.so\S* => (\S+)", loaded))
    assert "libcurl" in paths, loaded
    assert {name for name, path in paths.items() if not path.startswith(prefix)} <= GLIBC, loaded


def check_units(build: str, pool: concurrent.futures.Executor) -> None:
    def run(suite: str, page_bytes: int) -> bool:
        done = subprocess.run(
            ["qemu-aarch64", "-p", str(page_bytes), f"{build}/tests/{suite}_tests", "--gtest_brief=1"],
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
            check=False,
        )
        result = done.stdout.splitlines()[-1] if done.returncode == 0 else done.stdout
        print(f"{suite}, with pages of {page_bytes} bytes: {result}", flush=True)
        return done.returncode == 0

    runs = [pool.submit(run, suite, 4096) for suite in SUITES] + [pool.submit(run, "runtime", 65536)]
    assert not [each for each in runs if not each.result()], "unit tests fail"


def check_seeds(x86: str, arm: str, pool: concurrent.futures.Executor) -> None:
    def differs(seed: int) -> bool:
        verdicts = []
        for program in x86, arm:
            done = subprocess.run(
                [program, "sim", "--seed", str(seed), "--spec", "engine=memory"],
                capture_output=True,
                text=True,
                check=False,
            )
            verdicts.append(re.findall(r"^(?:PASS|UNKNOWN) seed=\d+ hash=\w+", done.stdout, re.MULTILINE) or [done])
        if verdicts[0] != verdicts[1]:
            print(f"x86-64:  {verdicts[0]}\naarch64: {verdicts[1]}", flush=True)
        return verdicts[0] != verdicts[1]

    assert not any(list(pool.map(differs, SEEDS))), "seeds fail, or their hashes differ"
    print(f"{len(SEEDS)} seeds have the same hashes on both processors", flush=True)


def main(x86: str, build: str, archive: str) -> None:
    with tempfile.TemporaryDirectory() as place, concurrent.futures.ThreadPoolExecutor(os.cpu_count()) as pool:
        subprocess.run(["tar", "-xf", archive, "-C", place, "--strip-components=1"], check=True)
        arm = Path(place, "emulated")
        arm.write_text(f'#!/bin/sh\nexec qemu-aarch64 {place}/bin/kahuna "$@"\n')
        arm.chmod(0o755)
        check_libcurl(place)
        check_units(build, pool)
        check_seeds(x86, str(arm), pool)
        subprocess.run([Path(__file__).with_name("exchange.py"), arm, x86], check=True)


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    main(*sys.argv[1:])
