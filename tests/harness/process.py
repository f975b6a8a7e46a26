"""Child processes that the kernel kills when this process ends."""

import os
import shutil
import signal
import subprocess
import tempfile
import threading
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, Self, TypeVar

from . import failures
from .polling import TIMEOUT_S, until

T = TypeVar("T")
# The kernel kills a child when the thread that started it ends. This thread lasts as long as the process.
_lasting_thread = ThreadPoolExecutor(1)


class ProcessError(Exception):
    """A program is missing, has failed or has ended too early."""


def spawn(arguments: Iterable[object], **options: Any) -> subprocess.Popen[Any]:
    """`subprocess.Popen` for a child that dies with this process."""
    program, *rest = map(str, arguments)
    if not (path := shutil.which(program)):
        raise ProcessError(f"cannot run {program}: build or install it, or correct the path")
    command = [shutil.which("setpriv") or "setpriv", "--pdeathsig", "KILL", os.path.abspath(path), *rest]
    if threading.current_thread() is threading.main_thread():
        return subprocess.Popen(command, **options)
    return _lasting_thread.submit(lambda: subprocess.Popen(command, **options)).result()


def run(
    *arguments: object,
    input: str | bytes = "",
    check: bool = True,
    timeout_s: float | None = 2 * TIMEOUT_S,
    **options: Any,
) -> subprocess.CompletedProcess[Any]:
    """Runs a program to its end. Its output has the type of `input`. With `check`, a failure raises ProcessError."""
    done = subprocess.run(
        list(map(str, arguments)),
        input=input,
        text=isinstance(input, str),
        capture_output=True,
        timeout=timeout_s,
        check=False,
        **options,
    )
    if check and done.returncode != 0:
        raise ProcessError(
            f"{' '.join(done.args)[:1000]} exited with {done.returncode}:\n{done.stdout[-4000:]}{done.stderr[-4000:]}"
        )
    return done


class Process:
    """A server that can be started again. `with` starts it and closes it.

    Both outputs are appended to `log_file`, or to a temporary file. `environment` adds to that of this process.
    """

    def __init__(
        self,
        *arguments: object,
        name: str = "",
        log_file: Path | None = None,
        cwd: Path | str | None = None,
        environment: Mapping[str, str] | None = None,
    ) -> None:
        self.arguments, self.name = list(arguments), name or Path(str(arguments[0])).name
        self.cwd, self.environment = cwd, dict(environment or {})
        self._log = open(log_file, "a+b") if log_file else tempfile.TemporaryFile("a+b")
        self._log_start = 0
        self._child: subprocess.Popen[bytes] | None = None
        self.should_run = False  # from `start` until `wait`, `stop` or `kill`
        failures.register(self._log_tail)

    def __enter__(self) -> Self:
        return self.start()

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.kill()
        failures.unregister(self._log_tail)
        self._log.close()

    def command(self) -> list[str]:
        return list(map(str, self.arguments))

    def start(self, *flags: object) -> Self:
        """Does not wait. The flags apply to this run only."""
        assert not self.runs(), f"{self.name} runs already"
        self._log_start = self._log.seek(0, os.SEEK_END)
        self._child = spawn(
            [*self.command(), *flags],
            stdin=subprocess.DEVNULL,
            stdout=self._log,
            stderr=self._log,
            cwd=self.cwd,
            env=os.environ | self.environment,
        )
        self.should_run = True
        return self

    @property
    def child(self) -> subprocess.Popen[bytes]:
        assert self._child, f"{self.name} was not started"
        return self._child

    @property
    def pid(self) -> int:
        return self.child.pid

    def runs(self) -> bool:
        return self._child is not None and self._child.poll() is None

    def check(self) -> None:
        """Raises ProcessError if the process has ended by itself."""
        if self.should_run and not self.runs():
            raise ProcessError(f"{self.name} has ended with {self.child.returncode}:\n{self.log()[-4000:]}")

    def send_signal(self, number: int) -> None:
        self.child.send_signal(number)

    def pause(self) -> None:
        self.send_signal(signal.SIGSTOP)

    def resume(self) -> None:
        self.send_signal(signal.SIGCONT)

    def wait(self, timeout_s: float | None = TIMEOUT_S) -> int:
        self.should_run = False
        return self.child.wait(timeout_s)

    def stop(self, number: int = signal.SIGTERM) -> int:
        """Returns the exit status."""
        self.should_run = False
        self.send_signal(number)
        self.resume()
        return self.wait()

    def kill(self) -> None:
        if self._child:
            self.stop(signal.SIGKILL)

    def restart(self, *flags: object) -> None:
        self.kill()
        self.start(*flags)

    def log(self) -> str:
        """The output since the last start."""
        size = os.fstat(self._log.fileno()).st_size
        return os.pread(self._log.fileno(), size, self._log_start).decode(errors="replace")

    def _log_tail(self) -> str:
        """Includes earlier runs. It is empty if the log is."""
        start = max(0, os.fstat(self._log.fileno()).st_size - 4000)
        text = os.pread(self._log.fileno(), 4000, start).decode(errors="replace")
        return text and f"The log of {self.name} ends with:\n{text}"

    def until(self, what: str, condition: Callable[[], T | None], **options: Any) -> T:
        """`polling.until` that fails at once when the process ends, and shows the log after a timeout."""

        def holds() -> T | None:
            ran, result = self.runs(), None
            try:
                result = condition()
                return result
            finally:
                if not ran and not result:
                    self.check()

        try:
            return until(what, holds, **options)
        except AssertionError as error:
            failures.attach(error, self._log_tail)
            raise

    def await_log(self, text: str) -> None:
        self.until(f"{self.name} logs {text!r}", lambda: text in self.log())

    def pids(self) -> list[int]:
        """The processes that the figures below count."""
        return [self.pid]

    def cpu_seconds(self) -> float:
        """User and system time of the running process."""
        rows = [Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split() for pid in self.pids()]
        return sum(int(row[11]) + int(row[12]) for row in rows) / os.sysconf("SC_CLK_TCK")

    def memory_mib(self, field: str = "VmRSS") -> float:
        """A field of /proc/PID/status. "VmHWM" is the peak."""
        texts = [Path(f"/proc/{pid}/status").read_text() for pid in self.pids()]
        return sum(int(text.partition(f"{field}:")[2].split()[0]) for text in texts) / 1024
