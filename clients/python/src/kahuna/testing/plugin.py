"""The plugin for pytest: the options, the progress line, each test's summary, and `kahuna_server`.

Pytest loads it into every run. So its hooks only keep their arguments until a test uses Kahuna.
"""

import argparse
import importlib
import os
import sys
import traceback
from collections.abc import Iterator
from contextlib import AbstractContextManager, nullcontext
from typing import Any

from ._fixtures import refusing_real_data
from ._hosts import Hosts
from ._real_server import Server
from ._settings import settings

_SUMMARY = "kahuna summary"
_pytest = importlib.import_module("pytest")
_WRAPPER = _pytest.hookimpl(hookwrapper=True)


def _jobs(text: str) -> int:
    if not text.isdigit() or not 1 <= int(text) <= 256:
        raise argparse.ArgumentTypeError("pass a number from 1 to 256")
    return int(text)


def pytest_addoption(parser: Any) -> None:
    add = parser.getgroup("kahuna", "tests in Kahuna's simulator").addoption
    add("--kahuna-seeds", metavar="N|A..B", help="the seeds, in place of each test's own")
    add("--kahuna-replay", metavar="TOKEN", help="one run: a seed, or the token of a failure")
    add("--kahuna-faults", metavar="LIST", help="the kinds of faults, or off")
    add("--kahuna-twin", action="store_true", help="run every seed twice, and compare the runs")
    add("--kahuna-no-minimize", action="store_true", help="report a failure with all its faults")
    add("--kahuna-jobs", metavar="N", type=_jobs, default=1, help="processes that run seeds")
    add("--kahuna-reports", metavar="DIR", default="kahuna-reports", help="for the HTML reports")


def pytest_configure(config: Any) -> None:
    option = config.option
    settings.seeds, settings.replay = option.kahuna_seeds, option.kahuna_replay
    settings.faults, settings.twin = option.kahuna_faults, option.kahuna_twin
    settings.minimize, settings.jobs = not option.kahuna_no_minimize, option.kahuna_jobs
    settings.reports = os.path.abspath(option.kahuna_reports)
    settings.pytest_options = lambda: _options_to_repeat(config)
    if getattr(option, "usepdb", False):
        settings.debug = lambda error: _debug(config, error)


def _options_to_repeat(config: Any) -> list[str]:
    """Those without which the test may not load."""
    names = {"ds": "--ds", "dc": "--dc", "inifilename": "-c", "rootdir": "--rootdir"}
    given = [(flag, vars(config.option).get(name)) for name, flag in names.items()]
    given += [("-o", each) for each in vars(config.option).get("override_ini") or ()]
    given += [("-p", each) for each in config.option.plugins]
    is_module = sys.argv[0].endswith("__main__.py")  # by `python -m pytest`
    if is_module and not config.getini("pythonpath"):
        folder = os.path.relpath(config.invocation_params.dir, config.rootpath)
        given.append(("-o", f"pythonpath={folder}"))
    return [word for flag, value in given if value for word in (flag, str(value))]


def _guard(node: Any) -> AbstractContextManager[None]:
    hosts = getattr(getattr(node, "function", None), "kahuna_hosts", None)
    return (
        refusing_real_data(hosts)
        if isinstance(hosts, Hosts) and sys.platform == "linux"
        else nullcontext()
    )


def _set_up_fixture(request: Any) -> Iterator[None]:
    """A fixture of a wider scope has another node, and may serve other tests."""
    with _guard(request.node):
        yield


def _call_test(item: Any) -> Iterator[None]:
    """This includes setUp() of unittest."""
    with _guard(item) if hasattr(getattr(item, "cls", None), "setUp") else nullcontext():
        yield


pytest_fixture_setup, pytest_runtest_call = _WRAPPER(_set_up_fixture), _WRAPPER(_call_test)


def _debug(config: Any, error: BaseException) -> None:
    """Only the run's own process has the variables of the failure."""
    if capture := config.pluginmanager.get_plugin("capturemanager"):
        capture.suspend_global_capture(in_=True)
    traceback.print_exception(error, limit=-1)
    pdb = importlib.import_module("pdb")
    if error.__traceback__:
        pdb.post_mortem(error.__traceback__)


class _Progress:
    """Stands behind the cursor of a terminal. A log gets a line for every 30th update."""

    def __init__(self, config: Any) -> None:
        self._reporter = config.pluginmanager.get_plugin("terminalreporter")
        self._updates = 0

    def show(self, text: str) -> None:
        """An empty text erases the line."""
        self._updates += 1
        if self._reporter and self._reporter.isatty:
            self._write(f"\x1b7\x1b[?7l {text}\x1b[K\x1b[?7h\x1b8")
        elif text and self._updates % 30 == 0:
            self._write(f"\n{settings.test_id()}: {text} ")

    def _write(self, text: str) -> None:
        if not self._reporter:
            return
        capture = self._reporter.config.pluginmanager.get_plugin("capturemanager")
        file = self._reporter._tw._file  # the writer would count the characters
        if capture:
            capture.suspend_global_capture()
        file.write(text)
        file.flush()
        if capture:
            capture.resume_global_capture()


def _test_id(item: Any) -> str:
    path = os.path.relpath(item.path, item.config.invocation_params.dir)
    return f"{path}::{item.nodeid.partition('::')[2]}"


def pytest_runtest_setup(item: Any) -> None:
    settings.test_id = lambda: _test_id(item)
    settings.show_progress = _Progress(item.config).show
    properties: list[tuple[str, object]] = item.user_properties
    settings.show_summary = lambda text: properties.append((_SUMMARY, text))


def _summarize(terminalreporter: Any) -> None:
    summaries = [
        (report.nodeid, each[1])
        for report in terminalreporter.stats.get("passed", [])
        for each in getattr(report, "user_properties", ())
        if isinstance(each, (tuple, list)) and len(each) == 2 and each[0] == _SUMMARY
    ]
    if summaries:
        terminalreporter.section("simulated tests")
    for test, text in summaries:
        terminalreporter.write_line(test + "\n  " + text.replace("\n", "\n  "))


# With `-p no:terminal`, pytest has no such hook.
pytest_terminal_summary = _pytest.hookimpl(optionalhook=True)(_summarize)


def _start_server(monkeypatch: Any) -> Iterator[Server]:
    """A real, empty one-node Kahuna server for this test. `kahuna.Client()` connects to it."""
    with Server() as server:
        monkeypatch.setenv("KAHUNA_ENDPOINTS", server.endpoint)
        yield server


kahuna_server = _pytest.fixture(name="kahuna_server")(_start_server)
