#!/usr/bin/env python3
"""grpc_calls.py KAHUNA FOLDER [FIRST_PORT]: runs grpc.js against one node. Its npm packages are installed into FOLDER."""

import pathlib
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, run
from harness.packages import npm_packages
from harness.toolchains import skip_without

HERE = pathlib.Path(__file__).resolve().parent


def main(program: str, folder: str, first_port: str = "0") -> None:
    skip_without("node")
    packages = npm_packages(pathlib.Path(folder), HERE)
    cluster = Cluster(program, 1, protocols=["http"], first_port=int(first_port))
    cluster.nodes[0].flags += ["--backup-dir", cluster.directory / "backups"]
    with cluster:
        print(run("node", HERE / "grpc.js", cluster.endpoints("http"), packages).stdout, end="")


if __name__ == "__main__":
    if len(sys.argv) not in (3, 4):
        sys.exit(__doc__)
    main(*sys.argv[1:])
