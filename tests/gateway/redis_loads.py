"""Loads of Redis clients that run while nodes are killed. Each records its replies, and checks them afterwards."""

import abc
import collections
import contextlib
import dataclasses
import functools
import itertools
import threading
import time
from collections.abc import Callable
from typing import Any

from harness import until
from harness.resp import Argument, Client, Refused, Unanswered

PAUSE_S = 0.003


class Caller:
    """A client of one node that connects again after a failure."""

    def __init__(self, port: int) -> None:
        self.port = port
        self.client: Client | None = None

    def __call__(self, *words: Argument) -> Any:
        time.sleep(PAUSE_S)
        try:
            self.client = self.client or Client(self.port)
            return self.client(*words)
        except (Refused, Unanswered):
            if self.client:
                self.client.close()
            self.client = None
            time.sleep(0.05)
            raise


class Load(abc.ABC):
    def __init__(self, ports: list[int]) -> None:
        self.ports = ports
        self.progress: collections.Counter[int] = collections.Counter()  # successes by port
        self.stopped = threading.Event()
        self.threads: list[threading.Thread] = []
        self.failures: list[Exception] = []

    def spawn(self, work: Callable[[int], None]) -> None:
        """Runs `work` once for each node."""

        def guarded(port: int) -> None:
            try:
                work(port)
            except Exception as error:
                self.failures.append(error)

        for port in self.ports:
            self.threads.append(threading.Thread(target=guarded, args=(port,), daemon=True))
            self.threads[-1].start()

    def await_progress(self, ports: list[int]) -> None:
        goals = {port: self.progress[port] + 20 for port in ports}
        until(
            f"progress of {type(self).__name__}",
            lambda: self.failures or all(self.progress[port] >= goal for port, goal in goals.items()),
        )
        if self.failures:
            raise self.failures[0]

    def finish(self) -> None:
        self.stopped.set()
        for thread in self.threads:
            thread.join()
        if self.failures:
            raise self.failures[0]
        self.check()

    @abc.abstractmethod
    def check(self) -> None: ...


class Limiter(Load):
    """All clients ask for one key until it is full, and then for the next. The script is loaded once, at one node."""

    LIMIT = 50
    SCRIPT = """
        if tonumber(redis.call('GET', KEYS[1]) or 0) >= tonumber(ARGV[1]) then return 0 end
        if redis.call('INCR', KEYS[1]) == 1 then redis.call('PEXPIRE', KEYS[1], 3600000) end
        return 1"""

    def __init__(self, ports: list[int]) -> None:
        super().__init__(ports)
        with Client(ports[0]) as client:
            self.sha = client("SCRIPT", "LOAD", self.SCRIPT)
        self.admitted: list[int] = []
        self.unanswered: list[int] = []
        self.full: set[int] = set()
        self.spawn(self.ask)
        self.spawn(self.ask)

    def ask(self, port: int) -> None:
        call = Caller(port)
        while not self.stopped.is_set():
            window = len(self.full)
            try:
                if call("EVALSHA", self.sha, 1, f"limit:{window}", self.LIMIT):
                    self.admitted.append(window)
                else:
                    self.full.add(window)
                self.progress[port] += 1
            except Unanswered:
                self.unanswered.append(window)
            except Refused:
                pass

    def check(self) -> None:
        admitted, unanswered = collections.Counter(self.admitted), collections.Counter(self.unanswered)
        assert self.full, "no limit was reached"
        for window, count in admitted.items():
            assert count <= self.LIMIT, f"limit:{window} let in {count}"
        for window in self.full:
            assert admitted[window] + unanswered[window] >= self.LIMIT, f"limit:{window} was full at {admitted[window]}"


class Sending(Load):
    """Sends "PORT:NUMBER" through each node."""

    def __init__(self, ports: list[int]) -> None:
        super().__init__(ports)
        self.begun: dict[bytes, float] = {}
        self.acknowledged: list[bytes] = []
        self.unanswered: list[bytes] = []

    def send(self, command: str, name: str, port: int) -> None:
        call = Caller(port)
        for number in itertools.takewhile(lambda _: not self.stopped.is_set(), itertools.count()):
            text = b"%d:%d" % (port, number)
            self.begun[text] = time.monotonic()
            try:
                call(command, name, text)
                self.acknowledged.append(text)
            except Unanswered:
                self.unanswered.append(text)
            except Refused:
                pass

    def check_received(self, received: list[bytes]) -> None:
        twice = [text for text, count in collections.Counter(received).items() if count > 1]
        assert not twice, f"received twice: {twice[:10]}"
        refused = set(received).difference(self.acknowledged, self.unanswered)
        assert not refused, f"refused, yet received: {sorted(refused)[:10]}"


class Queue(Sending):
    def __init__(self, ports: list[int]) -> None:
        super().__init__(ports)
        self.popped: list[bytes] = []
        self.unanswered_pops: list[int] = []
        self.spawn(functools.partial(self.send, "LPUSH", "queue"))
        self.spawn(self.pop)

    def pop(self, port: int) -> None:
        call = Caller(port)
        while not self.stopped.is_set():
            try:
                if reply := call("BRPOP", "queue", "0.5"):
                    self.popped.append(reply[1])
                    self.progress[port] += 1
            except Unanswered:
                self.unanswered_pops.append(port)
            except Refused:
                pass

    def check(self) -> None:
        with Client(self.ports[0]) as client:
            received = self.popped + client("LRANGE", "queue", 0, -1)
        self.check_received(received)
        lost = set(self.acknowledged).difference(received)
        assert len(lost) <= len(self.unanswered_pops), f"{len(self.unanswered_pops)} pops unanswered, but lost: {lost}"


@dataclasses.dataclass
class Subscription:
    since: float
    received: list[bytes] = dataclasses.field(default_factory=list)
    is_open: bool = True


class Channel(Sending):
    def __init__(self, ports: list[int]) -> None:
        super().__init__(ports)
        self.subscriptions: list[Subscription] = []
        self.spawn(functools.partial(self.send, "PUBLISH", "channel"))
        for port in ports:
            threading.Thread(target=self.listen, args=(port,), daemon=True).start()

    def listen(self, port: int) -> None:
        while not self.stopped.is_set():
            with contextlib.suppress(Refused, Unanswered), Client(port) as client:
                client("SUBSCRIBE", "channel")
                subscription = Subscription(time.monotonic())
                self.subscriptions.append(subscription)
                try:
                    while True:
                        subscription.received.append(client.reply()[2])
                        self.progress[port] += 1
                except Unanswered:
                    subscription.is_open = False
            time.sleep(0.05)

    def check(self) -> None:
        for subscription in self.subscriptions:
            due = [text for text in self.acknowledged if self.begun[text] > subscription.since]
            until(
                "all messages, or the end of the subscription",
                lambda: not subscription.is_open or set(due) <= set(subscription.received),  # noqa: B023
            )
            self.check_received(subscription.received)
            got = list(filter(set(self.acknowledged).__contains__, subscription.received))
            for port in self.ports:
                numbers = [int(text.split(b":")[1]) for text in got if text.startswith(b"%d:" % port)]
                swapped = [pair for pair in itertools.pairwise(numbers) if pair[0] > pair[1]]
                assert not swapped, f"out of their publisher's order: {swapped[:10]}"
                # A publisher keeps its connection after an acknowledged message.
                missed = set(due).difference(got)
                skipped = [number - 1 for number in numbers if b"%d:%d" % (port, number - 1) in missed]
                assert not skipped, f"a subscriber skipped these messages of port {port}: {skipped[:10]}"
