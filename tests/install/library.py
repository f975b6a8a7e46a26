#!/usr/bin/python3 -B
"""Installs the library, builds and runs the examples against it, and configures the project that uses FetchContent."""

import contextlib
import os
import pathlib
import re
import shutil
import sys
import textwrap

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import reserve_port
from install.steps import BUILD, PLACE, SOURCE, run, start, until_success


def check_guide():
    """The guide opens with lines of the example that check_installed() builds and runs."""
    excerpt = re.search(r"(?s)```cpp\n(.*?)```", (SOURCE / "docs/guides/cpp-library.md").read_text())[1]
    assert textwrap.indent(excerpt, "  ") in (SOURCE / "examples/client.cc").read_text(), (
        "the guide differs from examples/client.cc"
    )


def check_installed():
    # The installation must work in another place than the one that it was made for.
    run("cmake", "--install", BUILD, "--component", "library", "--prefix", PLACE / "first")
    prefix, built = (PLACE / "first").rename(PLACE / "moved prefix"), PLACE / "examples"
    run(
        "cmake",
        "-GNinja",
        "-S",
        prefix / "share/doc/libkahuna-dev/examples",
        "-B",
        built,
        f"-DCMAKE_PREFIX_PATH={prefix}",
        *(["-DCMAKE_CXX_COMPILER_LAUNCHER=ccache"] if shutil.which("ccache") else []),
        "-DCMAKE_EXE_LINKER_FLAGS=-Wl,--strip-debug",
    )
    assert f"{SOURCE}/" not in (built / "build.ninja").read_text()
    run(
        "ninja", "-C", built, "-j2", env=os.environ | {"CCACHE_BASEDIR": str(PLACE)}
    )  # so that a later run hits the cache

    assert run(built / "state_machine") == "".join(f"replica {i}: words outlive leaders\n" for i in (1, 2, 3))
    assert run(built / "protocol") == "100 seeds pass\n"
    assert re.fullmatch(
        r"seed \d+ fails: paid 20, booked 2[1-9]\n", run(built / "protocol", "--no-deduplication", status=1)
    )
    with contextlib.chdir(PLACE):  # for the report
        assert "an increment is lost" in run(built / "lost_update", status=1)
        assert run(built / "lost_update", "--mended").startswith("200 seeds")
    address = f"127.0.0.1:{reserve_port()}"
    for number in (1, 2):
        assert run(built / "embedded_node", PLACE / "data", address) == f"start number {number}\n"
    start(BUILD / "bin/kahuna", "server", "--name", "embedded", "--data", PLACE / "data", "--listen", address)
    until_success(BUILD / "bin/kahuna", "get", "starts", "--endpoints", address)
    assert re.fullmatch(r"fencing token \d+\nhello from C\+\+\n", run(built / "client", address))
    run(built / "embedded_node", PLACE / "other", address, status=1)  # the port is taken


def check_fetched():
    # A repository of its own has the changes that are not committed yet, too.
    repository, built = PLACE / "repository", PLACE / "fetched"
    for folder in ("cmake", "schemas", "runtime", "net", "kahuna", "sim"):
        shutil.copytree(SOURCE / folder, repository / folder)
    shutil.copy(SOURCE / "CMakeLists.txt", repository)
    for words in (
        "init -b main",
        "add .",
        "-c user.name=test -c user.email=test@example.org commit --no-gpg-sign -m all",
    ):
        run("git", *words.split(), cwd=repository)
    configure = [
        "cmake",
        "-GNinja",
        "-S",
        SOURCE / "examples/fetch",
        "-B",
        built,
        f"-DKAHUNA_REPOSITORY=file://{repository}",
        "-DKAHUNA_COMMIT=main",
        "-DCMAKE_DISABLE_FIND_PACKAGE_GTest=ON",
    ]
    run(*configure, "-DCMAKE_DISABLE_FIND_PACKAGE_RocksDB=ON")
    commands = run("ninja", "-C", built, "-t", "commands")
    libraries = set(re.findall(r"libkahuna_(\w+)\.a", commands))
    assert "client" in libraries and not libraries & {"engine", "journal", "node", "gateway", "sim", "cli"}, libraries
    assert "-lkahuna" not in commands, "the client links a library that KAHUNA_CLIENT_ONLY leaves out"
    run(*configure, "-DCMAKE_DISABLE_FIND_PACKAGE_RocksDB=OFF", "-DKAHUNA_CLIENT_ONLY=OFF")
    assert "libkahuna_sim.a" in run("ninja", "-C", built, "-t", "commands", "kahuna_sim")


check_guide()
check_installed()
check_fetched()
