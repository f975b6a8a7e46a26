#!/usr/bin/env python3
"""run.py KAHUNA CACHE python|typescript [SEEDS]: tests applications in the simulator, in an empty folder.

Each bug of examples/bugs must be found within 100 seeds, with at most three faults, and must repeat in another
process. Each mended form must pass SEEDS seeds.
"""

import contextlib
import os
import pathlib
import re
import shutil
import sys
import tempfile

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from application.outputs import check_failure, run
from clients.packed import typescript_client
from harness.packages import Missing, python_packages

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent
PYTHON = "/usr/bin/python3"  # ./dev installs pip and setuptools for Debian's Python
NOT_SOURCE = shutil.ignore_patterns("node_modules", "dist", "build", "*.egg-info")


def try_python(cache: pathlib.Path, seeds: str) -> None:
    libraries = python_packages(cache, "pytest==8.4.2", "redis==6.4.0")
    shutil.copytree(ROOT / "clients/python", "source", ignore=NOT_SOURCE)
    run(PYTHON, "-m", "pip", "install", "--no-index", "--no-build-isolation", "--target", "site", "./source")
    shutil.rmtree("source")
    os.environ.update(PYTHONPATH=f"{os.path.abspath('site')}:{libraries}", PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
    assert "kahuna.testing.plugin" in next(pathlib.Path("site").glob("*/entry_points.txt")).read_text()
    pytest = sys.executable, "-m", "pytest", "-p", "kahuna.testing.plugin", "-W", "error", "--tb=short"
    run(*pytest, shutil.copy(HERE / "test_driver.py", "."))
    tutorial = re.search(r"```python\n(.*?)```", (ROOT / "docs/testing-transactions.md").read_text(), re.DOTALL)
    assert tutorial
    pathlib.Path("test_invoices.py").write_text(tutorial[1])
    check_failure(run(*pytest, "test_invoices.py", status=1))
    for example in sorted((ROOT / "examples/bugs").glob("test_*.py")):
        print(shutil.copy(example, "."))
        bug = f"{example.name}::test_bug"
        token, digest = check_failure(run(*pytest, bug, status=1, PYTHONHASHSEED="1"))
        assert digest in run(*pytest, bug, f"--kahuna-replay={token}", status=1, PYTHONHASHSEED="2")
        passed = run(*pytest, f"{example.name}::test_mended", f"--kahuna-seeds={seeds}", "--kahuna-jobs=2")
        summary = re.search(rf"  {seeds} seeds in .*succeeded.*", passed)
        assert summary, passed
        print(summary[0])


def try_typescript(seeds: str) -> None:
    os.symlink(typescript_client(), "source")
    os.environ.update(npm_config_audit="false", npm_config_fund="false", npm_config_prefer_offline="true")
    pathlib.Path("package.json").write_text("{}")
    run("npm", "install", *(f"./{each}" for each in pathlib.Path("source").glob("*.tgz")))
    run("source/node_modules/.bin/tsc", "--strict", "--skipLibCheck", "--module", "node16", "--target", "es2022",
        "--esModuleInterop", "--typeRoots", "source/node_modules/@types",
        shutil.copy(ROOT / "examples/bugs/bugs.test.mts", "."))
    run("node", shutil.copy(HERE / "driver.test.mjs", "."))
    for story in "numbersAreUnique", "paysAtMostOnce":
        print(story)
        bug = "node", f"--test-name-pattern=bug: {story}", "bugs.test.mjs"
        token, digest = check_failure(run(*bug, status=1))
        assert digest in run(*bug, status=1, KAHUNA_REPLAY=token)
    passed = run("node", "--test-name-pattern=mended", "bugs.test.mjs", KAHUNA_SEEDS=seeds)
    summaries = re.findall(rf"{seeds} seeds in .*succeeded.*", passed)
    assert len(summaries) == 2, passed
    print(*summaries, sep="\n")


def main() -> None:
    program, cache, language, seeds = (*sys.argv[1:], "40")[:4]
    os.environ["KAHUNA_PROGRAM"] = os.path.abspath(program)
    libraries = pathlib.Path(cache).resolve()
    with tempfile.TemporaryDirectory(prefix="kahuna-application-") as place, contextlib.chdir(place):
        try:
            try_python(libraries, seeds) if language == "python" else try_typescript(seeds)
        except Missing as why:
            print(why)
            sys.exit(77)


if __name__ == "__main__":
    main()
