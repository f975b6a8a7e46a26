"""Starts `kahuna sim --drive` and the processes that serve its runs, and collects their reports."""

import os
import pickle
import signal
import socket
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field, replace
from multiprocessing.connection import Connection, Pipe, wait
from typing import Any

from . import _coverage, _runs
from ._failures import SimulationError
from ._program import find_program
from ._substitutes.patching import check_interpreter
from ._substitutes.threads import EarlierThreads

__tracebackhide__ = True
STALL_S = 20


@dataclass
class Outcome:
    status: int = 0
    text: str = ""
    failure: BaseException | None = None  # of a replay
    warnings: set[str] = field(default_factory=set)
    endings: dict[str, str] = field(default_factory=dict)  # "" once the process has returned
    errors: dict[int, list[str]] = field(default_factory=dict)  # that ended processes, by seed
    created_files: list[str] = field(default_factory=list)
    results: dict[int, Any] = field(default_factory=dict)  # by seed

    def add(self, report: _runs.Report) -> None:
        for name, text in report.printed.items():
            getattr(sys, name).write(text)
        _coverage.merge(report.coverage)
        if report.fatal:
            raise SimulationError(report.fatal)
        self.failure = report.failure.unpack() if report.failure else None
        self.created_files += report.created_files
        self.warnings.update(report.warnings)
        self.endings |= {k: text for k, text in report.endings.items() if self.endings.get(k) != ""}
        self.errors[report.seed] = [
            each.partition(":")[0] for each in report.endings.values() if each
        ]
        if report.result:
            self.results[report.seed] = pickle.loads(report.result)

    def frequent_errors(self) -> list[tuple[str, int]]:
        return Counter(
            each for seed in sorted(self.errors) for each in self.errors[seed]
        ).most_common()


@dataclass
class Driver:
    plan: _runs.Plan
    show_progress: Callable[[str], None]
    jobs: int = 1

    def run(self, arguments: list[str]) -> Outcome:
        check_interpreter()
        command = [find_program(), "sim", f"--jobs={self.jobs}", *arguments]
        with ExitStack() as stack:
            # The path of a socket is short.
            short = None if len(tempfile.gettempdir()) < 70 else "/tmp"
            folder = stack.enter_context(
                tempfile.TemporaryDirectory(prefix="kahuna-", dir=short, ignore_cleanup_errors=True)
            )
            plan = replace(self.plan, options=replace(self.plan.options, folder=folder))
            listener = stack.enter_context(socket.socket(socket.AF_UNIX))
            listener.bind(path := os.path.join(folder, "driver"))
            listener.listen(self.jobs + 1)
            listener.setblocking(True)
            templates = [
                stack.enter_context(self._template(plan, listener)) for _ in range(self.jobs)
            ]
            simulator = stack.enter_context(
                subprocess.Popen(
                    [*command, "--drive", path], stdout=subprocess.PIPE, stderr=subprocess.STDOUT
                )
            )
            stack.callback(simulator.kill)
            outcome = self._follow(simulator, listener, templates)
        return outcome

    def _follow(self, simulator: Any, listener: socket.socket, templates: list[Any]) -> Outcome:
        outcome, output, line = Outcome(), b"", b""
        sources = [simulator.stdout, *templates]
        while sources:
            source: Any = wait(sources)[0]
            if source is not simulator.stdout:
                try:
                    outcome.add(source.recv())
                except EOFError:
                    if simulator.stdout in sources:
                        raise SimulationError("the process that forks the runs has died") from None
                    sources.remove(source)
            elif data := os.read(source.fileno(), 1 << 16):
                output += data
                while output.startswith(b"progress: ") and b"\n" in output:
                    line, _, output = output.partition(b"\n")
                    self.show_progress(line.decode().removeprefix("progress: "))
            else:
                sources.remove(source)
                listener.shutdown(socket.SHUT_RDWR)
        if line:
            self.show_progress("")
        outcome.status, outcome.text = simulator.wait(), output.decode(errors="replace").strip()
        return outcome

    @contextmanager
    def _template(self, plan: _runs.Plan, listener: socket.socket) -> Iterator[Connection]:
        earlier, (reports, sender) = EarlierThreads.find(), Pipe(duplex=False)
        with sender:
            pid = _runs.fork(lambda: _runs.serve(plan, earlier, listener, sender))
        try:
            yield reports
        finally:
            reports.close()
            os.kill(pid, signal.SIGKILL)
            os.waitpid(pid, 0)
