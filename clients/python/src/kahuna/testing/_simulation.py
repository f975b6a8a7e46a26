"""The object that a test gets: its processes, its phases, and the faults that it asks for."""

import asyncio
import inspect
import re
import threading
from collections.abc import Callable, Generator
from contextlib import suppress
from types import ModuleType
from typing import Any

from .. import aio
from .._blocking import Client, Transaction
from .._errors import Conflict, Unavailable
from .._values import seconds as checked_seconds
from ._failures import SimulationError, Unwind
from ._kernel import Kernel, Machine, Thread, current, nanoseconds, notify

__tracebackhide__ = True
FAULTS_S_MAX, HEALED_S_MAX = 120, 600
_SPARED, _NO_CRASH = 1, 2


class _Done:
    """The call has done its work already. A coroutine may await it or not."""

    def __await__(self) -> Generator[Any]:
        yield from ()


class Process:
    """A function on a simulated machine, from Simulation.spawn()."""

    def __init__(self, name: str, body: Callable[[], Any], restart: bool, daemon: bool) -> None:
        self.name = name
        self.result: Any = None
        """The value that the function has returned."""
        self.error: BaseException | None = None
        """The outage that has ended the function, such as Unavailable."""
        self.crashes = 0
        self.done = False
        """The function has returned or raised, or the process has crashed for good."""
        self._body, self._restart, self._daemon = body, restart, daemon
        self._has_started, self._lives = False, 1
        self.ok = False
        """The function has returned."""


class Simulation:
    """One run of a test. The test's own machine suffers no faults."""

    def __init__(self, kernel: Kernel) -> None:
        self.seed = kernel.seed
        self.nodes = list(kernel.nodes)
        """The nodes' names, which are also their hosts."""
        self.endpoints = [f"{node}:2073" for node in self.nodes]
        self.redis_url = f"redis://{self.nodes[0]}:6379"
        self._kernel = kernel
        self._began_ns = kernel.now_ns
        self._processes: list[Process] = []  # that of machine 1 comes first
        self._invariants: list[Callable[[Transaction], object]] = []
        self._predicates: list[Callable[[Transaction], object]] = []  # of these, by their results
        self._is_running = self._is_healed = False
        self._replies = 0
        self._waiters: list[Thread] = []
        self._checkers: list[Thread] = []
        kernel.on_event = self._on_event

    def client(self, **options: Any) -> Client:
        """Returns a blocking client of the simulated cluster."""
        return Client(self.endpoints, **self._client_options(options))

    def async_client(self, **options: Any) -> aio.Client:
        """Returns a client for asyncio."""
        return aio.Client(self.endpoints, **self._client_options(options))

    def spawn(
        self,
        function: Callable[..., Any],
        *args: Any,
        name: str | None = None,
        crash: bool = True,
        restart: bool = False,
        daemon: bool = False,
    ) -> Process:
        """Runs `function(client, *args)` on a machine of its own, from the next run() on.

        A coroutine function gets an event loop and a client for asyncio. A function that needs no
        client gets none.

        Args:
            crash: whether the simulator may crash the process.
            restart: whether the function starts again after a crash or an outage.
            daemon: run() does not wait for the process.
        """
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise SimulationError("the process would never run: pass a function without yield")
        if not callable(function):
            raise SimulationError("spawn takes a function and its arguments: sim.spawn(work, 'a')")
        connect = self.async_client if inspect.iscoroutinefunction(function) else self.client
        if name is None:
            words = re.sub(r"[^A-Za-z0-9_]", "", getattr(function, "__name__", ""))[:50]
            name = f"{words or 'process'}-{len(self._processes) + 1}"
        wants_client = _wants_client(function, len(args))

        def body() -> Any:
            return function(connect(), *args) if wants_client else function(*args)

        process = Process(name, body, restart, daemon)
        return self._add(process, 0 if crash else _NO_CRASH)

    def load(self, name: str, *others: str) -> ModuleType:
        """Imports a module afresh for the calling process, with globals that no other shares.

        The same holds for the modules that it imports from its own package, and from `others`.
        """
        modules = current().machine.modules
        modules.packages.update(each.partition(".")[0] for each in (name, *others))
        return modules.load(name)

    def invariant(self, check: Callable[[Transaction], object]) -> Callable[[Transaction], object]:
        """Calls `check(txn)` on one snapshot, again and again during run() and once at its end.

        The check fails by an assertion or by a false result. It also serves as a decorator.
        """
        if inspect.iscoroutinefunction(check):
            raise SimulationError("an invariant is a function without async")
        if _accepts(check, 0) and not _accepts(check, 1):
            raise SimulationError("an invariant takes a transaction: lambda txn: txn.get('key')")

        def watch() -> None:
            db = self.client()
            while True:
                replies, began = self._replies, self.now
                reads = current().machine.hidden_calls = []
                try:
                    self._check(db, check)
                except Unavailable, Conflict:
                    pass
                except Exception:
                    self.note(f"this check began {self.now - began:.4f} s ago")
                    for read in reads:
                        self.note(read)
                    raise
                current().wait(lambda seen=replies: self._replies != seen, self._checkers, 5)  # type: ignore[misc]

        self._invariants.append(check)
        self._add(Process(f"invariant-{len(self._invariants)}", watch, False, True), _SPARED)
        return check

    def run(self, seconds: float | None = None) -> _Done:
        """Injects faults until the processes end, and then heals everything.

        With `seconds` the faults last that long, and the processes go on afterwards.
        """
        thread = current()
        if thread.machine.number != 0:
            raise SimulationError("only the test's own function may call sim.run()")
        limit = FAULTS_S_MAX if seconds is None else checked_seconds("seconds", seconds, 0, 3000)
        self._is_running, self._is_healed = True, False
        thread.machine.command("faults")
        self._start_processes()
        thread.wait(lambda: seconds is None and not self._unfinished(), self._waiters, limit)
        thread.machine.command("heal")
        thread.wait(lambda: self._is_healed, self._waiters)
        if seconds is None and not thread.wait(
            lambda: not self._unfinished(), self._waiters, HEALED_S_MAX
        ):
            raise SimulationError(
                f"{', '.join(self._unfinished())} did not end within {HEALED_S_MAX} s after the "
                "last fault. If that is intended, pass daemon=True or call sim.run(seconds)"
                + "".join(
                    f"\n  {machine.name} waits at {place}"
                    for machine in self._kernel.machines.values()
                    if machine.name in self._unfinished() and (place := machine.place())
                )
            )
        self._is_running = False
        for check in self._invariants:
            self._check(self.client(), check)
        return _Done()

    @property
    def now(self) -> float:
        """True seconds since the test began. time.time() is the machine's own clock instead."""
        return (self._kernel.now_ns - self._began_ns) / 1e9

    def sleep(self, seconds: float) -> _Done:
        """The same as time.sleep(). It blocks an event loop, unlike asyncio.sleep()."""
        current().sleep(checked_seconds("seconds", seconds, 0))
        return _Done()

    def point(self, name: str = "point") -> _Done:
        """Marks a place at which the process may be paused or crash."""
        current().machine.command("point", 0, 0, str(name))
        return self.sleep(0)

    def note(self, text: object) -> None:
        """Puts a line on the timeline."""
        current().machine.command("note", 0, 0, str(text))

    def pause(self, target: Process | str, seconds: float) -> _Done:
        """Pauses a process, or a node such as "n1"."""
        return self._inject("pause", target, seconds)

    def cut(self, target: Process | str, seconds: float) -> _Done:
        """Cuts all links of a process or a node."""
        return self._inject("cut", target, seconds)

    def crash(self, target: Process | str, seconds: float = 1) -> _Done:
        """Crashes a process, or a node that then restarts after `seconds`."""
        return self._inject("crash", target, seconds)

    def _inject(self, kind: str, target: Process | str, seconds: float) -> _Done:
        name = target.name if isinstance(target, Process) else target
        known = self.nodes + [each.name for each in self._processes if each._has_started]
        if name not in known:
            raise SimulationError(
                f"{name!r} is none of {', '.join(known)}; a process starts with sim.run()"
            )
        length = nanoseconds(checked_seconds("seconds", seconds, 0))
        self.note(f"{kind} {name}" + (f" for {seconds} s" if kind != "crash" else ""))
        current().machine.command("fault", 0, length, f"{kind} {name}")
        return self.sleep(0)

    def _client_options(self, options: dict[str, Any]) -> dict[str, Any]:
        return {"timeout": 60} | options if current().machine.number == 0 else options

    def _check(self, db: Client, check: Callable[[Transaction], object]) -> None:
        result = db.transaction(check)
        code = getattr(check, "__code__", None)
        # A function of assertions returns None, and so does `txn.get(key) and ...` without the key.
        is_predicate = result is not None or (code and code.co_name == "<lambda>")
        if is_predicate and check not in self._predicates:
            self._predicates.append(check)
        if not result and check in self._predicates:
            place = f" at {code.co_filename}:{code.co_firstlineno}" if code else ""
            raise AssertionError(f"the invariant{place} has returned {result!r}")

    def _add(self, process: Process, flags: int) -> Process:
        self._processes.append(process)
        number = len(self._processes)
        self._kernel.add_machine(number, process.name, 0)
        current().machine.command("machine", number, flags, process.name)
        if self._is_running or current().machine.number != 0:
            self._start_processes()
        return process

    def _start_processes(self) -> None:
        for number, process in enumerate(self._processes, 1):
            if not process._has_started:
                process._has_started = True
                self._kernel.machine.command("start", number)

    def _unfinished(self) -> list[str]:
        return [each.name for each in self._processes if not each.done and not each._daemon]

    def _on_event(self, verb: str, number: int) -> None:
        machine = self._kernel.machine
        if verb == "data" and machine.hidden_calls is None:
            self._replies += 1
            notify(self._checkers)
        elif verb == "healed":
            self._is_healed = True
            notify(self._waiters)
        elif verb == "start":
            process = self._processes[number - 1]
            real = threading.Thread(name=process.name)
            self._kernel.start(machine, real, lambda: self._live(machine, process))
        elif verb == "crashed" and not (process := self._processes[number - 1]).done:
            process.crashes += 1
            self._end(machine, process)

    def _end(self, machine: Machine, process: Process) -> None:
        self._kernel.kill(machine)
        process.done = process.ok or not process._restart
        notify(self._waiters)
        if not process.done:
            self._kernel.add_machine(machine.number, process.name, process._lives)
            process._lives += 1
            machine.command("start", machine.number)

    def _live(self, machine: Machine, process: Process) -> None:
        process.error = None
        if process._lives > 1:
            self.note("starts again")
        machine.exit = lambda error: self._exit(machine, process, error)
        try:
            process.result = to_completion(process._body())
        except BaseException as error:  # noqa: BLE001
            self._exit(machine, process, error)
        current().holds.clear()  # a lock that it leaves locked is a signal to another process
        self._exit(machine, process, None)

    def _exit(self, machine: Machine, process: Process, error: BaseException | None) -> None:
        if error is None or (isinstance(error, SystemExit) and error.code in (None, 0)):
            process.ok = True
        else:
            self._kernel.on_uncaught(error)
            self.note(f"ends with {type(error).__name__}")
            process.error = error
        machine.command("exit", 0, int(not process.ok))
        self._end(machine, process)
        current().wait(lambda: False, [])

    def _test(self, test: Callable[[Simulation], None]) -> None:
        with suppress(Unwind):
            try:
                test(self)
                if any(not each._has_started for each in self._processes):
                    raise SimulationError("the test spawns a process, and never calls sim.run()")
                for refusal in self._kernel.pending_refusals.values():
                    raise refusal
                self._kernel.machine.command("done")
            except Unwind, KeyboardInterrupt:
                raise
            except BaseException as error:  # noqa: BLE001
                self._kernel.fail(error)
            current().wait(lambda: False, [])


def _wants_client(function: Callable[..., Any], count: int) -> bool:
    """If the function accepts `count` arguments with and without a client, its first name decides."""
    if not _accepts(function, count) or not _accepts(function, count + 1):
        return not _accepts(function, count)
    first = next(iter(inspect.signature(function).parameters.values()))
    if re.search(r"(?i)db|client|kahuna|^_|^args$", first.name) or "Client" in str(
        first.annotation
    ):
        return True
    if first.default is not first.empty:
        return False
    current().kernel.warn(
        f"spawn passes Kahuna's client as the parameter {first.name}; "
        "name that db, or spawn a lambda without parameters"
    )
    return True


def _accepts(function: Callable[..., Any], count: int) -> bool:
    try:
        inspect.signature(function).bind(*range(count))
    except TypeError, ValueError:
        return False
    return True


def to_completion(result: Any) -> Any:
    """Runs a coroutine. Its remaining tasks are kept, so that they run no clean-up."""
    if not inspect.iscoroutine(result):
        return result
    asyncio.set_event_loop(loop := asyncio.SelectorEventLoop())
    return loop.run_until_complete(result)
