#!/usr/bin/env python3
"""run.py KAHUNA CACHE [SEEDS]: tests Python applications in the simulator, in an empty folder.

Each bug of examples/bugs and of libraries/ must be found within 100 seeds, with at most three faults, and must repeat in another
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
from harness import python_client
from harness.packages import Missing, python_packages, setuptools

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent
LIBRARIES = (
    "pytest==9.2.0",
    "hypothesis==6.179.0",
    "redis==8.2.1",
    "python-redis-lock==4.0.1",
    "limits==5.8.0",
    "Django==6.1.4",
    "django-redis==7.0.0",
    "etcd3gw==2.8.0",
)
# The folder's name lists its packages, so these have folders of their own.
MORE_LIBRARIES = (
    ("requests==2.34.2", "httpx2==2.18.5", "fastapi==0.171.0", "anyio==4.17.0", "SQLAlchemy==2.1.11"),
    ("redis==8.2.1", "pottery==3.0.1", "celery==5.7.0", "psycopg[binary]==3.3.11", "coverage==7.19.0", "trio==0.35.0"),
)
NOT_SOURCE = shutil.ignore_patterns("node_modules", "dist", "build", "*.egg-info")


def try_python(cache: pathlib.Path, seeds: str) -> None:
    libraries = ":".join(str(python_packages(cache, *each)) for each in (LIBRARIES, *MORE_LIBRARIES))
    os.environ["OLD_PYTEST"] = str(python_packages(cache, "pytest==7.3.2"))  # the first that runs on Python 3.15
    shutil.copytree(ROOT / "clients/python", "source", ignore=NOT_SOURCE)
    pip = sys.executable, "-m", "pip", "install", "--no-index", "--no-build-isolation"
    run(*pip, "--target", "site", "./source", PYTHONPATH=setuptools(cache))
    shutil.rmtree("source")
    os.environ.update(PYTHONPATH=f"{os.path.abspath('site')}:{libraries}", PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
    assert "kahuna.testing.plugin" in next(pathlib.Path("site").glob("*/entry_points.txt")).read_text()
    pytest = sys.executable, "-m", "pytest", "-p", "kahuna.testing.plugin", "-W", "error", "--tb=short"
    for source in HERE / "failures.py", *HERE.glob("test_*.py"):
        shutil.copy(source, ".")
    # Each run forks the process and searches its objects, so a file gets only its own libraries.
    for file in sorted(pathlib.Path().glob("test_*.py")):
        run(*pytest, file)
    blocks = re.findall(r"```python\n(.*?)```", (ROOT / "docs/guides/test-python.md").read_text(), re.DOTALL)
    pathlib.Path("invoices.py").write_text(blocks[0])
    pathlib.Path("test_invoices.py").write_text(blocks[1])
    check_failure(run(*pytest, "test_invoices.py", status=1))
    sql, http, ordinary = blocks[2:]
    for text, status in (
        (sql, 1),
        (sql.replace('FROM items")  #', 'FROM items FOR UPDATE")  #'), 0),
        (http, 1),
        (ordinary, 0),
    ):
        pathlib.Path("test_manual.py").write_text(text)
        output = run(
            *pytest,
            "test_manual.py",
            status=status,
            PYTHONDONTWRITEBYTECODE="1",
            KAHUNA_SEEDS="100" if status else "20",
        )
        if status:
            check_failure(output)
    shutil.copytree(HERE / "libraries/shop", "shop")
    shutil.copytree(ROOT / "examples/bugs/checkout", "checkout")
    for example in sorted([*ROOT.glob("examples/bugs/test_*.py"), *HERE.glob("libraries/test_*.py")]):
        print(shutil.copy(example, "."))
        bug = f"{example.name}::test_bug"
        output = run(*pytest, bug, status=1, PYTHONHASHSEED="1")
        assert re.search(r"^E +(assert|AssertionError)", output, re.MULTILINE), output
        token, digest = check_failure(output)
        assert digest in run(*pytest, bug, f"--kahuna-replay={token}", status=1, PYTHONHASHSEED="2")
        passed = run(*pytest, f"{example.name}::test_mended", f"--kahuna-seeds={seeds}", "--kahuna-jobs=2")
        summary = re.search(rf"  {seeds} seeds in .*succeeded.*", passed)
        assert summary and "Warning" not in passed, passed
        print(summary[0])


def main() -> None:
    python_client.skip_if_unmet()
    program, cache, seeds = (*sys.argv[1:], "40")[:3]
    os.environ["KAHUNA_PROGRAM"] = os.path.abspath(program)
    os.environ["OLD_SIMULATOR"] = str(HERE / "old_simulator")
    libraries = pathlib.Path(cache).resolve()
    with tempfile.TemporaryDirectory(prefix="kahuna-application-") as place, contextlib.chdir(place):
        try:
            try_python(libraries, seeds)
        except Missing as why:
            print(why)
            sys.exit(77)


if __name__ == "__main__":
    main()
