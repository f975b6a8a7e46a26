"""Starts `kahuna sim --drive`, and calls the test once for each run that connects."""

import gc
import os
import select
import shutil
import signal
import socket
import subprocess
import sys
import sysconfig
import tempfile
import warnings
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from typing import Any
from unittest import mock

from ._failures import SimulationError
from ._kernel import Kernel, Stalled, local
from ._simulation import Simulation

__tracebackhide__ = True
STALL_S = 20


def find_program() -> str:
    folders = [sysconfig.get_path("scripts"), os.path.dirname(sys.executable), *os.get_exec_path()]
    name = os.environ.get("KAHUNA_PROGRAM", "").strip() or "kahuna"
    if found := shutil.which(name, path=os.pathsep.join(folders)):
        return found
    raise SimulationError(
        f"the program {name} is missing; install the wheel kahuna-server, or set KAHUNA_PROGRAM"
    )


@dataclass
class Outcome:
    status: int
    text: str
    failure: BaseException | None  # of the last run in this process


@dataclass
class Driver:
    test: Callable[[Simulation], Any]
    tolerate: tuple[type[BaseException], ...]
    show_progress: Callable[[str], None]
    is_replay: bool = False  # a debugger may stop it for any time
    jobs: int = 1

    def run(self, arguments: list[str]) -> Outcome:
        with ExitStack() as stack:
            # The path of a socket is short.
            short = None if len(tempfile.gettempdir()) < 70 else "/tmp"
            folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="kahuna-", dir=short))
            listener = stack.enter_context(socket.socket(socket.AF_UNIX))
            listener.bind(path := os.path.join(folder, "driver"))
            listener.listen(self.jobs + 1)
            listener.setblocking(False)
            stack.enter_context(_without_collector())
            for _ in range(self.jobs - 1):
                stack.enter_context(self._worker(listener))
            command = [find_program(), "sim", "--drive", path, f"--jobs={self.jobs}", *arguments]
            simulator = stack.enter_context(
                subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
            )
            stack.callback(simulator.kill)
            outcome = self._follow(simulator, listener)
        return outcome

    def _follow(self, simulator: "subprocess.Popen[bytes]", listener: socket.socket) -> Outcome:
        assert simulator.stdout
        output, failure, line = b"", None, b""
        while True:
            if listener in select.select([listener, simulator.stdout], [], [])[0]:
                failure = self._serve(listener)
                if not select.select([simulator.stdout], [], [], 0)[0]:
                    continue
            if not (data := os.read(simulator.stdout.fileno(), 1 << 16)):
                if line:
                    self.show_progress("")
                return Outcome(simulator.wait(), output.decode(errors="replace").strip(), failure)
            output += data
            while output.startswith(b"progress: ") and b"\n" in output:
                line, _, output = output.partition(b"\n")
                self.show_progress(line.decode().removeprefix("progress: "))

    def _serve(self, listener: socket.socket) -> BaseException | None:
        try:
            link = listener.accept()[0]
        except BlockingIOError:  # another job has taken the run
            return None
        with link, warnings.catch_warnings():
            # A crash, or the end of a run, leaves connections open and coroutines unstarted.
            warnings.simplefilter("ignore", ResourceWarning)
            warnings.filterwarnings("ignore", r"coroutine '\w*(Lock|Hold)\._")
            link.setblocking(True)
            kernel = Kernel(link, None if self.is_replay else STALL_S, self.tolerate)
            if kernel.is_over:
                return None
            thread = kernel.begin()
            simulation = Simulation(kernel)
            with mock.patch.dict(os.environ, KAHUNA_ENDPOINTS=",".join(simulation.endpoints)):
                try:
                    local.thread = thread
                    simulation._test(self.test)
                finally:
                    local.thread = None
                    kernel.close()
            del simulation, thread
            gc.collect()
        if isinstance(kernel.failure, Stalled):
            raise kernel.failure
        return kernel.failure

    @contextmanager
    def _worker(self, listener: socket.socket) -> Iterator[None]:
        parent = os.getpid()
        if (pid := os.fork()) == 0:
            with suppress(BaseException):
                while os.getppid() == parent:
                    if select.select([listener], [], [], 1)[0]:
                        self._serve(listener)
            os._exit(0)
        try:
            yield
        finally:
            os.kill(pid, signal.SIGKILL)
            os.waitpid(pid, 0)


@contextmanager
def _without_collector() -> Iterator[None]:
    """Finalizers close sockets, so the collector may run only between two runs."""
    was_enabled = gc.isenabled()
    gc.disable()
    gc.freeze()
    try:
        yield
    finally:
        gc.unfreeze()
        if was_enabled:
            gc.enable()
