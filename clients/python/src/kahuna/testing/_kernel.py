"""One run on the simulator's clocks and sockets (docs/driver-protocol.md).

1. One simulated thread runs at a time. A thread that waits reads the simulator's events itself,
   until one of them makes a thread ready.
2. A thread runs only in a turn of its own machine. The threads of a crashed machine stay frozen,
   so they run no clean-up. They are unwound after the run, when nothing has an effect.
"""

import heapq
import itertools
import math
import random
import socket
import sys
import threading
import traceback
from _thread import allocate_lock
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from ._failures import SimulationError, Unwind, describe, is_outage

__tracebackhide__ = True
PROTOCOL = 1
PORTS = {2073: "native", 6379: "Redis", 8081: "HTTP", 2379: "etcd"}
_UNWINDS_MAX = 1000  # a thread that catches more is left behind
_SECONDS_MAX = 1e6
_start_thread = threading.Thread.start


class _Local(threading.local):
    thread: "Thread | None" = None


local = _Local()


def current() -> "Thread":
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


class Stalled(SimulationError):
    """A simulated thread has kept all others waiting."""


class Machine:
    """One life of a process."""

    def __init__(self, number: int, name: str, seed: str) -> None:
        self.number, self.name = number, name
        self.monotonic_ns = self.wall_ns = 0
        self.is_alive, self.is_notified = True, False
        self.hidden_calls: list[str] | None = None  # of an invariant, which shows them if it fails
        self.entropy = random.Random(seed)
        self.random_state = random.Random(seed + "/random").getstate()
        self.ready: deque[Thread] = deque()
        self.timers: list[tuple[int, int, Thread]] = []
        self.sockets: dict[int, Socket] = {}
        self.commands = bytearray()

    def command(self, verb: str, id: int = 0, number: int = 0, payload: str | bytes = b"") -> None:
        data = payload.encode(errors="backslashreplace") if isinstance(payload, str) else payload
        self.commands += b"%b %d %d %d\n%b" % (verb.encode(), id, number, len(data), data)


class Thread:
    def __init__(self, kernel: "Kernel", machine: Machine) -> None:
        self.kernel, self.machine = kernel, machine
        self.turn = allocate_lock()  # released when the thread may run
        self.turn.acquire()
        self.real = threading.current_thread()
        self.wait_id = 0  # 0 unless it waits
        self.unwinds = 0
        self.has_ended = False
        self.joiners: list[Thread] = []

    def wait(
        self, holds: Callable[[], object], waiters: "list[Thread]", timeout: float | None = None
    ) -> bool:
        """The code that changes the condition must pass `waiters` to notify()."""
        deadline = None if timeout is None else self.machine.monotonic_ns + nanoseconds(timeout)
        while not holds():
            if deadline is not None and self.machine.monotonic_ns >= deadline:
                return False
            waiters.append(self)
            try:
                self.kernel.park(self, deadline)
            finally:
                if self in waiters:
                    waiters.remove(self)
        return True

    def sleep(self, seconds: float) -> None:
        self.wait(lambda: False, [], max(seconds, 1e-6))


def nanoseconds(seconds: float) -> int:
    return math.ceil(min(seconds, _SECONDS_MAX) * 1e9)


def notify(waiters: list[Thread]) -> None:
    for thread in waiters:
        thread.kernel.wake(thread)
    waiters.clear()


class Socket:
    def __init__(self, thread: Thread, host: str, port: int, has_tls: bool) -> None:
        kernel = self._kernel = thread.kernel
        if kernel.is_over:
            kernel.unwind(thread)
        if host not in kernel.nodes or port not in PORTS or has_tls:
            ports = ", ".join(f"{number} ({name})" for number, name in PORTS.items())
            raise kernel.refuse(
                f"the application opens a real socket to {host}:{port}. The simulation has only "
                f"the hosts {', '.join(kernel.nodes)}, without TLS, at the ports {ports}; "
                "use sim.endpoints or sim.redis_url"
            )
        self.machine, self.id = thread.machine, next(kernel.ids)
        self.is_connected, self.received = False, bytearray()
        self.error: OSError | None = None
        self.on_event: Callable[[], None] = lambda: None
        self.machine.sockets[self.id] = self
        self.machine.command("connect", self.id, 0, f"{host}:{port}")

    def send(self, data: bytes) -> None:
        if self._kernel.machine is not self.machine and not self._kernel.is_over:
            raise self._kernel.refuse(
                f"a connection of {self.machine.name} is used by {self._kernel.machine.name}; "
                "create the client inside the process that uses it"
            )
        if not self.error:
            self.machine.command("send", self.id, 0, data)

    def take(self) -> bytes:
        data, self.received = bytes(self.received), bytearray()
        return data

    def close(self) -> None:
        self.error = self.error or ConnectionAbortedError("the connection is closed")
        if self.machine.sockets.pop(self.id, None):
            self.machine.command("close", self.id)

    def deliver(self, verb: str, payload: bytes) -> None:
        if verb == "connected":
            self.is_connected = True
        elif verb == "data":
            self.received += payload
        else:
            kind = ConnectionRefusedError if verb == "refused" else ConnectionResetError
            self.error = kind(payload.decode(errors="replace"))
        self.on_event()


class Kernel:
    """The creating thread becomes the first thread of machine 0."""

    def __init__(
        self,
        link: socket.socket,
        stall_seconds: float | None,
        tolerated: tuple[type[BaseException], ...],
    ) -> None:
        self._tolerated = tolerated
        self._link, self._events, self._stall_seconds = link, link.makefile("rb"), stall_seconds
        self.ids = itertools.count(1)
        self.now_ns = self._turns = self.seed = 0
        self.nodes: list[str] = []
        self.is_over = False
        self.failure: BaseException | None = None
        self.on_event: Callable[[str, int], None] = lambda verb, machine: None
        self._threads: list[Thread] = []
        self.machines: dict[int, Machine] = {}
        self.machine = Machine(0, "", "")  # it has the turn
        self._main = self._running = Thread(self, self.machine)
        self._receive()

    def begin(self) -> Thread:
        self._main.machine = self.add_machine(0, "test", 0)
        self._receive()
        return self._main

    def add_machine(self, number: int, name: str, life: int) -> Machine:
        machine = self.machines[number] = Machine(number, name, f"{self.seed}/{number}/{life}")
        return machine

    def start(self, machine: Machine, real: threading.Thread, body: Callable[[], None]) -> Thread:
        """Starts `real`, which runs `body` in a turn of the machine."""
        thread = Thread(self, machine)
        thread.real = real

        def run() -> None:
            thread.turn.acquire()
            local.thread = thread
            try:
                if not self.is_over:
                    body()
            except Unwind:
                pass
            finally:
                local.thread, thread.has_ended = None, True
                if not self.is_over:
                    notify(thread.joiners)
                    self._threads.remove(thread)
                    self._pick().turn.release()

        vars(real)["run"], real.daemon = run, True
        with outside():
            _start_thread(real)
        self._threads.append(thread)
        machine.ready.append(thread)
        return thread

    def park(self, thread: Thread, deadline_ns: int | None) -> None:
        if not self.is_over:
            thread.wait_id = next(self.ids)
            if deadline_ns is not None:
                heapq.heappush(thread.machine.timers, (deadline_ns, thread.wait_id, thread))
            following = self._pick()
            if following is not thread:
                following.turn.release()
                self._await_turn(thread)
        if self.is_over:
            self.unwind(thread)

    def wake(self, thread: Thread) -> None:
        machine = thread.machine
        if not thread.wait_id or self.is_over:
            return
        thread.wait_id = 0
        machine.ready.append(thread)
        if machine is not self.machine and machine.is_alive and not machine.is_notified:
            machine.is_notified = True
            self.machine.command("wake", machine.number)

    def fail(self, error: BaseException) -> None:
        """The run ends with this turn."""
        if not self.failure and not self.is_over:
            self.failure = error
            self.machine.command("fail", 0, 0, describe(error))

    def on_uncaught(self, error: BaseException) -> None:
        """An outage only ends its thread or task."""
        if not is_outage(error) and not isinstance(error, self._tolerated):
            self.fail(error)

    def refuse(self, text: str) -> SimulationError:
        """The run fails even if the application catches the error."""
        error = SimulationError(text)
        self.fail(error)
        return error

    def unwind(self, thread: Thread) -> None:
        thread.unwinds += 1
        if thread.unwinds > _UNWINDS_MAX and thread is not self._main:
            thread.turn.acquire()
        raise Unwind

    def close(self) -> None:
        self.is_over = True
        for thread in list(self._threads):
            if thread.turn.locked():
                thread.turn.release()
            thread.real.join(0.5)
        self._events.close()

    def _await_turn(self, thread: Thread) -> None:
        if thread is not self._main or self._stall_seconds is None:
            thread.turn.acquire()
            return
        turns = -1
        while not thread.turn.acquire(timeout=self._stall_seconds / 2):
            if turns == self._turns:
                frame = sys._current_frames().get(self._running.real.ident or 0)
                raise Stalled(
                    f"seed {self.seed}: {self.machine.name} has not waited for the simulation in "
                    f"{self._stall_seconds:g} s. A loop needs a sleep, and a lock that processes "
                    "share must be created inside the test. It is here:\n"
                    + "".join(traceback.format_stack(frame, limit=4))
                )
            turns = self._turns

    def _pick(self) -> Thread:
        while not self.is_over:
            machine = self.machine
            if machine.is_alive and machine.ready and not self.failure:
                self._running = machine.ready.popleft()
                return self._running
            timers = machine.timers
            while timers and timers[0][1] != timers[0][2].wait_id:
                heapq.heappop(timers)
            machine.command("idle", 0, timers[0][0] if timers else 0)
            try:
                self._link.sendall(machine.commands)
                machine.commands.clear()
                self._receive()
            except OSError:
                self.is_over = True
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
            seed, *self.nodes = payload.decode().split()
            self.seed = int(seed)
            return
        machine = self._enter(self.machines[number])
        machine.monotonic_ns, machine.wall_ns = monotonic_ns, wall_ns
        if verb == "crashed":
            machine.is_alive = False
            machine.commands.clear()
        if id in machine.sockets:
            machine.sockets[id].deliver(verb, payload)
        self.on_event(verb, number)
        while machine.timers and machine.timers[0][0] <= monotonic_ns:
            _, wait_id, thread = heapq.heappop(machine.timers)
            if wait_id == thread.wait_id:
                self.wake(thread)

    def _enter(self, machine: Machine) -> Machine:
        if machine is not self.machine:
            self.machine.random_state = random.getstate()
            random.setstate(machine.random_state)
        self.machine, machine.is_notified = machine, False
        self._turns += 1
        return machine
