"""Each run is a process of its own, so all start from the same state.

The test's process forks a template, which installs the substitutes. The template forks once for each
run that connects, and passes the run's report on.
"""

import gc
import io
import os
import pickle
import re
import resource
import signal
import socket
import sys
import tempfile
import traceback
import warnings
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from multiprocessing.connection import Connection
from typing import IO, Any, NoReturn

from . import _coverage, _substitutes
from ._exceptions import PackedError
from ._failures import SimulationError, describe, place_of_error
from ._kernel import Kernel, Options, local
from ._origins import is_library, read_installations
from ._simulation import Simulation
from ._substitutes import drivers, entropy, guard, imports, threads

__tracebackhide__ = True
_TEST_STALLS_MAX = 30  # the test's own function may compute for longer than a process


@dataclass
class Plan:
    test: Callable[[Simulation], Any]
    options: Options
    stall_s: float
    wants_result: bool
    debug: Callable[[BaseException], None] | None
    is_replay: bool = False  # it prints, and a debugger may stop it for any time


@dataclass
class Report:
    seed: int = 0
    failure: PackedError | None = None
    fatal: str = ""  # no further run makes sense
    result: bytes | None = None
    warnings: list[str] = field(default_factory=list)
    endings: dict[str, str] = field(
        default_factory=dict
    )  # by process: its error, or "" if it returned
    libraries: list[str] = field(default_factory=list)
    created_files: list[str] = field(default_factory=list)
    coverage: _coverage.Data = field(default_factory=dict)
    printed: dict[str, str] = field(default_factory=dict)  # to streams that are no files


def fork(work: Callable[[], None]) -> int:
    _flush()
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", DeprecationWarning)  # of a fork beside threads
        if pid := os.fork():
            return pid
    try:
        guard.die_with_parent()
        work()
        _exit(0)
    except Exception:  # noqa: BLE001
        traceback.print_exc()
    finally:
        _exit(1)


def serve(
    plan: Plan, earlier: threads.EarlierThreads, listener: socket.socket, reports: Connection
) -> None:
    """The template. It ends when the listener is shut down."""
    gc.disable()  # finalizers close sockets, so they must not run at arbitrary times
    read_installations()
    _substitutes.install()
    # The sockets of crashed processes stay open.
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    warnings.simplefilter("ignore", ResourceWarning)
    while True:
        try:
            link = listener.accept()[0]
        except OSError:
            return
        report = _run_in_fork(plan, earlier, link)
        reports.send(report)
        imports.preload(report.libraries)


def _run_in_fork(plan: Plan, earlier: threads.EarlierThreads, link: socket.socket) -> Report:
    folder = tempfile.TemporaryDirectory(dir=plan.options.folder)
    plan = replace(plan, options=replace(plan.options, folder=os.path.realpath(folder.name)))
    with folder, tempfile.TemporaryFile() as file:
        with link:
            pid = fork(lambda: _Run(plan, link, file).execute(earlier))
        status = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
        file.seek(0)
        data = file.read()
    if status == 0 and data:
        report: Report = pickle.loads(data)
        return report
    stack = data.decode(errors="replace")
    if status != -signal.SIGSYS:
        return Report(fatal=f"the process of a run has ended with the status {status}\n{stack}")
    frames = re.findall(r'File "(.*)", line (\d+)', stack)
    places = [f" at {path}:{line}" for path, line in frames if not is_library(path)]
    return Report(
        fatal=f"the application opens a real socket in native code{''.join(places[:1])}. gRPC and "
        "native database drivers cannot be simulated: use a library on Python's sockets. "
        + drivers.USE_SQLITE
    )


class _Run:
    def __init__(self, plan: Plan, link: socket.socket, file: IO[bytes]) -> None:
        self._plan, self._file = plan, file
        self._connections = guard.EarlierConnections(keep=link.fileno())
        guard.forbid_native_connections(file.fileno())
        link.setblocking(True)
        try:
            self._kernel = Kernel(link.detach(), plan.options)
        except SimulationError as error:  # the program is too old or too new
            self._send(Report(fatal=str(error)))
        self._report = Report(self._kernel.seed)
        self._turns = self._stalls = 0
        self._printed: dict[str, io.StringIO] = {}

    def execute(self, earlier: threads.EarlierThreads) -> None:
        kernel = self._kernel
        if kernel.is_over:
            self._finish()
        if self._plan.is_replay:
            self._collect_output()
        else:
            for name in "stdout", "stderr":
                _silence(getattr(sys, name))
            signal.signal(signal.SIGALRM, self._check_progress)
            signal.setitimer(signal.ITIMER_REAL, self._plan.stall_s / 2, self._plan.stall_s / 2)
        thread = kernel.begin()
        simulation = Simulation(kernel)
        os.environ.update(KAHUNA_ENDPOINTS=",".join(simulation.endpoints), no_proxy="*")
        gc.freeze()
        local.thread = thread
        entropy.seed_numpy()
        earlier.start()
        simulation._test(self._call_test)
        local.thread = None
        ended = [each for each in simulation._processes if each.ok or each.error]
        self._report.endings = {p.name: describe(p.error) if p.error else "" for p in ended}
        self._finish()

    def _call_test(self, simulation: Simulation) -> None:
        result = self._plan.test(simulation)
        if self._plan.wants_result:
            self._report.result = pickle.dumps(result)

    def _collect_output(self) -> None:
        for name in "stdout", "stderr":
            try:
                getattr(sys, name).fileno()
            except OSError, AttributeError:
                setattr(sys, name, self._printed.setdefault(name, io.StringIO()))

    def _check_progress(self, *_: object) -> None:
        kernel, thread = self._kernel, self._kernel.running
        is_stalled = thread is not None and self._turns == kernel.turns
        self._turns, self._stalls = kernel.turns, self._stalls + 1 if is_stalled else 0
        if not thread or self._stalls < 2 * (1 if thread.number else _TEST_STALLS_MAX):
            return
        local.thread = None
        self._report.fatal = (
            f"seed {kernel.seed}: {thread.machine.name} has not waited for the simulation in "
            f"{self._stalls * self._plan.stall_s / 2:g} s. A loop needs a sleep, and native code "
            f"must not wait. It is at {thread.place()}:\n"
            + "".join(traceback.format_stack(thread.frame(), limit=4))
        )
        self._finish()

    def _finish(self) -> NoReturn:
        local.thread = None
        kernel, report = self._kernel, self._report
        if endpoint := self._connections.written():
            place = f" at {place_of_error(kernel.failure)}" if kernel.failure else ""
            report.fatal = "native code{} {}. {}".format(place, *endpoint.refusal)
            if drivers.is_database_port(endpoint.peer[1]) or ".s.PGSQL" in str(endpoint.peer):
                report.fatal = f"the application{place} uses a real database. {drivers.USE_SQLITE}"
        if kernel.failure and self._plan.is_replay:
            report.failure = PackedError(kernel.failure)
            if self._plan.debug:
                self._plan.debug(kernel.failure)
        report.warnings, report.libraries = kernel.warnings, imports.preloadable
        report.created_files = kernel.created_files
        report.coverage = _coverage.collect()
        report.printed = {name: text.getvalue() for name, text in self._printed.items()}
        self._send(report)

    def _send(self, report: Report) -> NoReturn:
        self._file.write(pickle.dumps(report))
        self._file.flush()
        _exit(0)


def _silence(stream: Any) -> None:
    with suppress(OSError, AttributeError), open(os.devnull, "w") as nowhere:
        os.dup2(nowhere.fileno(), stream.fileno())


def _flush() -> None:
    for stream in sys.stdout, sys.stderr:
        with suppress(Exception):
            stream.flush()


def _exit(status: int) -> NoReturn:
    local.thread = None
    _flush()
    os._exit(status)
