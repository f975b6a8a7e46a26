#!/usr/bin/env python3
"""generated.py KAHUNA: builds the examples in Java and Rust from kahuna_v1.proto, and runs them on three nodes."""

import os
import pathlib
import subprocess
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster
from harness.toolchains import lack_of

ROOT = pathlib.Path(__file__).resolve().parents[2]
if reason := lack_of("javac") or lack_of("mvn") or lack_of("cargo"):
    sys.exit(reason)
os.environ["CARGO_TARGET_DIR"] = str(ROOT / "build/rust-example")
with Cluster(sys.argv[1], protocols=["http"]) as cluster:
    endpoint = cluster.nodes[0].address("http")
    for run, (language, command) in enumerate(
        [("Java", f"mvn -q -B compile exec:java -Dexec.args={endpoint}"), ("Rust", f"cargo run -q {endpoint}")], 1
    ):
        done = subprocess.run(
            command.split(), cwd=ROOT / "examples" / language.lower(), stdout=subprocess.PIPE, text=True, check=False
        )
        print(done.stdout)
        assert done.returncode == 0 and f"hello from {language}\nrun {run}\n" in done.stdout
