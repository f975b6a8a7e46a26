#!/usr/bin/env python3
"""run.py KAHUNA CACHE [SEEDS]: tests Node.js applications in the simulator, with the packed client in an empty folder.

Each misuse must be found within 100 seeds, with at most three faults, and must repeat in another process. Each right
use must pass SEEDS seeds, 20 by default.
"""

import contextlib
import os
import pathlib
import re
import shutil
import sys
import tempfile

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2]))
from application.outputs import check_failure, run
from clients.packed import typescript_client
from harness.packages import Missing, npm_packages
from harness.toolchains import skip_without

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[2]
LIBRARY_TESTS = "express.test.cjs", "ioredis.test.cjs", "node-redis.test.mjs", "redlock.test.cjs"


def install(libraries: pathlib.Path, client: pathlib.Path) -> None:
    shutil.copytree(HERE, ".", dirs_exist_ok=True, ignore=shutil.ignore_patterns("node_modules"))
    package = pathlib.Path("node_modules/kahuna-client")
    package.mkdir(parents=True)
    run("tar", "-xf", next(client.glob("*.tgz")), "-C", package, "--strip-components=1")
    for library in (libraries / "node_modules").iterdir():
        package.with_name(library.name).symlink_to(library)


def find_and_replay(*command: str) -> None:
    print(*command)
    token, digest = check_failure(run(*command, status=1))
    replay = run(*command, status=1, KAHUNA_REPLAY=token)
    assert digest in replay, replay


def check_passes(seeds: str, *command: str, tests: int = 1) -> None:
    output = run(*command, KAHUNA_SEEDS=seeds)
    summaries = re.findall(rf"{seeds} seeds in .*succeeded.*", output)
    assert len(summaries) == tests, output
    for summary in summaries:
        print(f"  {summary}")


def try_tutorial() -> None:
    blocks = re.findall(r"```js\n(.*?)```", (ROOT / "docs/guides/test-node.md").read_text(), re.DOTALL)
    for name, text in zip(("seats.mjs", "seats.test.mjs", "pay.test.mjs", "ordinary.test.mjs"), blocks, strict=True):
        pathlib.Path(name).write_text(text)
    print("the tutorial")
    for name in "seats.test.mjs", "pay.test.mjs":
        output = run("node", name, status=1)
        assert "ERR_ASSERTION" in output, output
        check_failure(output)
    run("node", "ordinary.test.mjs")


def try_examples(client: pathlib.Path, seeds: str) -> None:
    run(
        client / "node_modules/.bin/tsc",
        "--strict",
        "--noEmit",
        "--skipLibCheck",
        "--module",
        "nodenext",
        "--target",
        "es2026",
        "--types",
        "node",
        "--typeRoots",
        client / "node_modules/@types",
        shutil.copy(ROOT / "examples/bugs/bugs.test.mts", "."),
    )
    for story in "numbersAreUnique", "paysAtMostOnce":
        find_and_replay("node", f"--test-name-pattern=bug: {story}", "bugs.test.mts")
    check_passes(seeds, "node", "--test-name-pattern=mended", "bugs.test.mts", tests=2)


def try_libraries(seeds: str) -> None:
    for file in LIBRARY_TESTS:
        find_and_replay("node", "--test-name-pattern=misuse", file)
        check_passes(seeds, "node", "--test-name-pattern=right", file)
    for runner, *options in ("mocha", "--timeout=0", "-g"), ("jest", "--testTimeout=600000", "-t"):
        command = f"node_modules/.bin/{runner}", "globals.test.cjs", *options
        find_and_replay(*command, "misuse")
        check_passes("2", *command, "right")
    print("vitest")
    output = run("node_modules/.bin/vitest", "run", "vitest.test.ts", status=1, KAHUNA_SEEDS="5", NO_COLOR="1")
    assert "1 failed | 1 passed" in output and "to be less than or equal to 1" in output, output
    check_failure(output)


def main() -> None:
    if len(sys.argv) not in (3, 4):
        sys.exit(__doc__)
    program, cache, seeds = (*sys.argv[1:], "20")[:3]
    os.environ["KAHUNA_PROGRAM"] = os.path.abspath(program)
    os.environ["OLD_SIMULATOR"] = str(HERE.parent / "old_simulator")
    skip_without("node")
    try:
        libraries, client = npm_packages(pathlib.Path(cache) / "node", HERE), typescript_client()
    except Missing as why:
        print(why)
        sys.exit(77)
    with tempfile.TemporaryDirectory(prefix="kahuna-application-") as place, contextlib.chdir(place):
        install(libraries, client)
        for name in "driver", "builtins", "state", "collecting", "ports", "early", "transactions", "http", "server":
            run("node", f"{name}.test.mjs")
        run("node", "required.test.cjs")
        try_tutorial()
        try_examples(client, seeds)
        try_libraries(seeds)


if __name__ == "__main__":
    main()
