"""One run on the simulator's clocks and sockets (docs/reference/driver-protocol.md).

1. One simulated thread runs at a time. A thread that waits reads the simulator's events itself,
   until one of them makes a thread ready.
2. A thread runs only in a turn of its own machine. The threads of a crashed machine stay frozen,
   so they run no clean-up.
3. The process ends with its run. Only the test's own function is unwound.
"""

import asyncio
import heapq
import math
import random
import sys
import threading
from _thread import LockType, allocate_lock
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from types import FrameType
from typing import Any

from ._callers import Caller, short_place
from ._failures import SimulationError, Unwind, describe, place_of, place_of_error
from ._hosts import Hosts
from ._modules import OwnModules
from ._origins import is_library
from ._outages import Exchanges, is_outage

__tracebackhide__ = True
PROTOCOL, REVISION_MIN = 1, 1
_SECONDS_MAX = 1e6
_SPINS_MAX = 100  # polls without a wait, after which a millisecond passes
# These stay real when the substitutes are installed.
_start_thread, _join_thread = threading.Thread.start, threading.Thread.join
_acquire, _release = LockType.acquire, LockType.release


class _Local(threading.local):
    thread: Thread | None = None


local = _Local()


def current() -> Thread:
    if not local.thread:
        raise SimulationError("use the simulation only inside its test and its processes")
    return local.thread


@contextmanager
def outside() -> Iterator[None]:
    """The calling thread sees the real machine."""
    thread, local.thread = local.thread, None
    try:
        yield
    finally:
        local.thread = thread


def _raise(error: BaseException) -> None:
    raise error


class Machine:
    """One life of a process."""

    def __init__(self, number: int, name: str, seed: str, serial: int) -> None:
        self.number, self.name, self.serial = number, name, serial
        self.monotonic_ns = self.wall_ns = 0
        self.is_alive, self.is_notified, self.has_crashed = True, False, False
        self.exchanges = Exchanges()
        self.hidden_calls: list[str] | None = None  # of an invariant, which shows them if it fails
        self.entropy, self.random = random.Random(seed), random.Random(seed + "/random")
        self.threads: list[Thread] = []
        self.ready: deque[Thread] = deque()
        self.timers: list[tuple[int, int, Thread]] = []
        self.sockets: dict[int, Callable[[str, bytes], None]] = {}  # the handlers of their events
        self.on_death: dict[int, Callable[[], None]] = {}
        self.exit: Callable[[BaseException], None] = _raise  # it does not return
        self.modules = OwnModules()
        self.commands = bytearray()
        self._copies: dict[int, tuple[object, Any]] = {}

    def copy_of(self, shared: object, make: Callable[[Any], Any]) -> Any:
        """This process's own form of an object that real processes cannot share."""
        if id(shared) not in self._copies:
            self._copies[id(shared)] = shared, make(shared)
        return self._copies[id(shared)][1]

    def place(self) -> str | None:
        """A line of the application at which a task or a thread of this process waits."""
        return next(reversed(self._waiting_places()), None)

    def place_for(self, caller: Caller) -> str:
        """A library's own thread works for the line at which the application waits, if unique."""
        if caller.place:
            return caller.place
        places = [*dict.fromkeys(self._waiting_places())]
        return short_place(places[0]) if len(places) == 1 else ""

    def _waiting_places(self) -> list[str]:
        """Those of the tasks, or else of the threads."""
        places = []
        for thread in self.threads:
            for task in asyncio.all_tasks(thread.loop) if thread.loop else ():
                work: Any = task.get_coro()
                own: list[str] = []
                while frame := getattr(work, "cr_frame", None):
                    if not is_library(frame.f_code.co_filename):
                        own = [place_of(frame)]
                    work = work.cr_await
                places += own
        places = places or [thread.place() for thread in reversed(self.threads)]
        return [each for each in places if not is_library(each)]

    def command(self, verb: str, id: int = 0, number: int = 0, payload: str | bytes = b"") -> None:
        data = payload.encode(errors="backslashreplace") if isinstance(payload, str) else payload
        self.commands += b"%b %d %d %d\n%b" % (verb.encode(), id, number, len(data), data)


on_switch: list[Callable[[Machine, Machine], None]] = []  # from one machine's turn to another's


class Thread:
    def __init__(self, kernel: Kernel, machine: Machine, number: int) -> None:
        self.kernel, self.machine, self.number = kernel, machine, number  # 0 runs the test
        self.turn = allocate_lock()  # released when the thread may run
        _acquire(self.turn)
        self.real = threading.current_thread()
        self.wait_id = 0  # 0 unless it waits
        self.spins = self.imports = 0
        self.body: Callable[[], None] | None = None  # unless the thread runs a process or the test
        self.has_ended = self.is_interrupted = False
        self.loop: asyncio.AbstractEventLoop | None = None  # that it runs
        self.alarm: tuple[int, Callable[[], None]] | None = None  # its deadline and its handler
        self.joiners: list[Thread] = []
        self.holds: dict[object, Callable[[Any], None]] = {}  # locks, and how to release each

    def wait(
        self, holds: Callable[[], object], waiters: list[Thread], timeout: float | None = None
    ) -> bool:
        """The code that changes the condition must pass `waiters` to notify()."""
        return self.wait_for_any(holds, [waiters], timeout)

    def wait_for_any(
        self, holds: Callable[[], object], lists: list[list[Thread]], timeout: float | None
    ) -> bool:
        deadline = None if timeout is None else self.machine.monotonic_ns + nanoseconds(timeout)
        for waiters in lists:
            waiters.append(self)
        try:
            while not holds():
                if deadline is not None and self.machine.monotonic_ns >= deadline:
                    return False
                self.kernel.park(self, deadline)
            return True
        finally:
            for waiters in lists:
                waiters.remove(self)

    def spin(self) -> None:
        """Lets time pass in a loop that only polls."""
        self.spins += 1
        if self.spins >= _SPINS_MAX:
            self.sleep(0.001)

    def frame(self) -> FrameType:
        return sys._current_frames()[vars(self.real)["_ident"]]

    def place(self) -> str:
        return place_of(self.frame())

    def sleep(self, seconds: float) -> None:
        self.wait(lambda: False, [], max(seconds, 1e-6))


def nanoseconds(seconds: float) -> int:
    return math.ceil(min(seconds, _SECONDS_MAX) * 1e9)


def notify(waiters: list[Thread]) -> None:
    for thread in waiters:
        thread.kernel.wake(thread)


@dataclass
class Options:
    tolerated: tuple[type[BaseException], ...]
    hosts: Hosts
    reads_committed: bool  # of SQL transactions
    folder: str = ""  # for the run's files


class Kernel:
    """The creating thread becomes the first thread of machine 0."""

    def __init__(self, link: int, options: Options) -> None:
        self.options, self.hosts = options, options.hosts
        self._events = open(link, "rb")  # noqa: SIM115
        self._commands = open(link, "wb", closefd=False)  # noqa: SIM115
        self.now_ns = self.turns = self.seed = self.last_id = self._lives = 0
        self.epoch_ns = 0  # the test's wall clock at the true time 0
        self.nodes: list[str] = []
        self.is_over = self.has_had_crash = False
        self.failure: BaseException | None = None
        self.warnings: list[str] = []
        self.pending_refusals: dict[object, SimulationError] = {}  # a later event may withdraw one
        self.created_files: list[str] = []
        self.on_event: Callable[[str, int], None] = lambda verb, machine: None
        self.machines: dict[int, Machine] = {}
        self.machine = Machine(0, "", "", 0)  # it has the turn
        self._main = Thread(self, self.machine, 0)
        self.running: Thread | None = self._main  # None while the simulator runs
        self._ending: threading.Thread | None = None
        self._receive()

    def begin(self) -> Thread:
        self._main.machine = self.add_machine(0, "test", 0)
        self._main.machine.threads.append(self._main)
        self._receive()
        self.epoch_ns = self.machine.wall_ns - self.now_ns
        return self._main

    def locate(self, machine: Machine, place: str) -> None:
        """The machine's next calls come from this line."""
        machine.command("at", 0, 0, place)

    def new_id(self) -> int:
        """For a socket, a call, a thread or a wait."""
        self.last_id += 1
        return self.last_id

    def add_machine(self, number: int, name: str, life: int) -> Machine:
        self.machines[number] = Machine(number, name, f"{self.seed}/{number}/{life}", self._lives)
        self._lives += 1
        return self.machines[number]

    def kill(self, machine: Machine) -> None:
        """Releases all that other processes could wait for."""
        machine.is_alive = False
        own, local.thread = local.thread, self._main
        for thread in machine.threads:
            thread.has_ended = True
            notify(thread.joiners)
            while thread.holds:
                lock, release = thread.holds.popitem()
                release(lock)
        while machine.on_death:
            machine.on_death.popitem()[1]()
        local.thread = own

    def start(self, machine: Machine, real: threading.Thread, body: Callable[[], None]) -> Thread:
        """Starts `real`, which runs `body` in a turn of the machine."""
        thread, started = Thread(self, machine, self.new_id()), allocate_lock()

        def run() -> None:
            _release(started)
            self._await_turn(thread)
            local.thread = thread
            try:
                body()
            finally:
                local.thread, thread.has_ended = None, True
                notify(thread.joiners)
                machine.threads.remove(thread)
                following, self._ending = self._pick(), real
                _release(following.turn)

        thread.real, thread.wait_id = real, thread.number
        vars(real).update(run=run, _simulated=thread)
        _acquire(started)
        with outside():
            _start_thread(real)
        _acquire(started)
        machine.threads.append(thread)
        self.wake(thread)
        return thread

    def park(self, thread: Thread, deadline_ns: int | None) -> None:
        self.check_running()
        thread.wait_id, thread.spins = self.new_id(), 0
        if thread.alarm:
            deadline_ns = min(thread.alarm[0], deadline_ns or thread.alarm[0])
        if deadline_ns is not None:
            heapq.heappush(thread.machine.timers, (deadline_ns, thread.wait_id, thread))
        following = self._pick()
        if following is not thread:
            _release(following.turn)
            self._await_turn(thread)
        self.check_running()
        if thread.alarm and thread.alarm[0] <= thread.machine.monotonic_ns:
            thread.alarm[1]()

    def wake(self, thread: Thread) -> None:
        machine = thread.machine
        if not thread.wait_id or self.is_over:
            return
        thread.wait_id = 0
        machine.ready.append(thread)
        self.give_turn(machine)

    def give_turn(self, machine: Machine) -> None:
        """Another machine runs its threads, and sends its commands, only in a turn of its own."""
        if machine is not self.machine and machine.is_alive and not machine.is_notified:
            machine.is_notified = True
            self.machine.command("wake", machine.number)

    def check_running(self) -> None:
        if self.is_over:
            raise Unwind

    def fail(self, error: BaseException) -> None:
        """The run ends with this turn."""
        if self.failure or self.is_over:
            return
        if isinstance(error, SystemExit):  # it would end the test's process without a report
            text = f"{self.machine.name} exits with {error.code!r} at {place_of_error(error)}"
            cause, error = error, AssertionError(text).with_traceback(error.__traceback__)
            error.__context__ = cause.__context__
        self.failure = error = next(iter(self.pending_refusals.values()), error)
        self.machine.command("fail", 0, 0, describe(error))

    def on_uncaught(self, error: BaseException) -> None:
        """An outage only ends its thread or task."""
        if not isinstance(error, self.options.tolerated) and not is_outage(
            error, self.machine.exchanges
        ):
            self.fail(error)

    def refuse(self, action: str, advice: str) -> SimulationError:
        """The run fails even if the application catches the error."""
        self.pending_refusals.clear()
        self.fail(error := self.refusal(action, advice))
        return error

    def refusal(self, action: str, advice: str) -> SimulationError:
        place = place_of(sys._getframe())
        if is_library(place):  # a library connects in a thread or task of its own
            place = self.machine.place() or place
        return SimulationError(f"the application {action} at {place}. {advice}")

    def warn(self, text: str) -> None:
        if text not in self.warnings:
            self.warnings.append(text)

    def _await_turn(self, thread: Thread) -> None:
        _acquire(thread.turn)
        if ending := self._ending:  # it still runs the finalizers of its thread-local objects
            self._ending = None
            with outside():
                _join_thread(ending)

    def _pick(self) -> Thread:
        self.running = None
        while not self.is_over:
            machine = self.machine
            if machine.is_alive and machine.ready and not self.failure:
                self.running = machine.ready.popleft()
                return self.running
            timers = machine.timers
            while timers and timers[0][1] != timers[0][2].wait_id:
                heapq.heappop(timers)
            machine.command("idle", 0, timers[0][0] if timers else 0)
            try:
                self._commands.write(machine.commands)
                self._commands.flush()
                machine.commands.clear()
                self._receive()
            except OSError:
                self.is_over = True
        self.running = self._main
        return self._main

    def _receive(self) -> None:
        words = self._events.readline().decode().split()
        if len(words) != 7 or words[0] == "end":
            self.is_over = True
            return
        verb, (number, id, self.now_ns, monotonic_ns, wall_ns, length) = (
            words[0],
            map(int, words[1:]),
        )
        payload = self._events.read(length)
        if verb == "begin":
            if id != PROTOCOL:
                raise SimulationError("the program kahuna is newer than this package; upgrade it")
            if number < REVISION_MIN:
                raise SimulationError(
                    "the program kahuna is from before 0.5.0; "
                    "upgrade it, or use the client of that release"
                )
            seed, *self.nodes = payload.decode().split()
            self.seed = int(seed)
            return
        machine = self.machines[number]
        if machine is not self.machine:
            for switch in on_switch:
                switch(self.machine, machine)
        self.machine = machine
        machine.is_notified = False
        self.turns += 1
        machine.monotonic_ns, machine.wall_ns = monotonic_ns, wall_ns
        if verb == "crashed":
            machine.is_alive, machine.has_crashed = False, True
            machine.commands.clear()
            self.has_had_crash = True
            self.pending_refusals.clear()  # the process may have been about to listen
        if id in machine.sockets:
            machine.sockets[id](verb, payload)
        self.on_event(verb, number)
        while machine.timers and machine.timers[0][0] <= monotonic_ns:
            _, wait_id, thread = heapq.heappop(machine.timers)
            if wait_id == thread.wait_id:
                self.wake(thread)
