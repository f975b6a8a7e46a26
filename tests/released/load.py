"""The base of the loads: clients that repeat a step, and the checks of what the steps have left."""

import abc
import collections
import contextlib
import itertools
import random
import threading
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Self

from harness import Cluster, Node

PAUSE_S_MAX = 2.0  # between two steps of a client, unless `wake` ends the pause
ACCOUNTS = 6


class Load(abc.ABC):
    """Has one client thread for each node. Each step has a unique number, its ticket, and is never repeated."""

    outages: tuple[type[Exception], ...]  # a restart may cause these errors; any other fails the test

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.name = cluster, type(self).__name__
        self.tickets = itertools.count(1)
        self.acknowledged: set[int] = set()
        self.unknown: set[int] = set()
        self.last_outage: Exception | None = None
        self._last_success = dict.fromkeys(cluster.nodes, 0)  # a ticket
        self._wakeups = {node: threading.Event() for node in cluster.nodes}
        self._clients: list[Future[None]] = []

    @abc.abstractmethod
    def step(self, node: Node, ticket: int) -> None:
        """Makes its main write inside `recording`."""

    @abc.abstractmethod
    def check(self, node: Node) -> None:
        """Compares the final state with the replies, after all clients have stopped."""

    @abc.abstractmethod
    def is_refusal(self, outage: Exception) -> bool:
        """Whether the error promises that nothing was changed."""

    @contextlib.contextmanager
    def recording(self, ticket: int) -> Iterator[None]:
        try:
            yield
        except self.outages as outage:
            if not self.is_refusal(outage):
                self.unknown.add(ticket)
            raise
        self.acknowledged.add(ticket)

    def check_applied_once(self, tickets: Iterable[int]) -> None:
        """`tickets` has one element for each write that took effect."""
        counts = collections.Counter(tickets)
        wrong = {
            "lost": self.acknowledged - set(counts),
            "doubled": {ticket for ticket, count in counts.items() if count > 1},
            "refused but applied": set(counts) - self.acknowledged - self.unknown,
        }
        assert not any(wrong.values()), f"{self.name}: {wrong}"

    @contextlib.contextmanager
    def running(self, stop: threading.Event) -> Iterator[Self]:
        """The end of the `with` sets `stop`, so loads that share it stop together."""
        with ThreadPoolExecutor(len(self.cluster.nodes)) as pool:
            self._clients = [pool.submit(self._repeat, node, stop) for node in self.cluster.nodes]
            try:
                yield self
            finally:
                stop.set()
                self.wake()
        self.check_clients()

    def wake(self) -> None:
        """Each client takes its next step without a pause."""
        for wakeup in self._wakeups.values():
            wakeup.set()

    def check_clients(self) -> None:
        """Raises the error that has ended a client."""
        for client in self._clients:
            if client.done():
                client.result()

    def succeeded_after(self, ticket: int) -> bool:
        """Whether each client has finished a later step."""
        return min(self._last_success.values()) > ticket

    def _repeat(self, node: Node, stop: threading.Event) -> None:
        while not stop.is_set():
            ticket = next(self.tickets)
            try:
                self.step(node, ticket)
                self._last_success[node] = ticket
            except self.outages as outage:
                self.last_outage = outage
            if self._wakeups[node].wait(random.uniform(0, PAUSE_S_MAX)):
                self._wakeups[node].clear()


class Bank(Load):
    """Moves amounts between accounts, which start at 0 and have a bucket each. A receipt counts the runs of its transfer."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self.accounts = [f"{self.name}{number}/balance" for number in range(ACCOUNTS)]

    @abc.abstractmethod
    def add(self, node: Node, amounts: dict[str, int]) -> None:
        """Adds to the keys in one transaction."""

    @abc.abstractmethod
    def read(self, node: Node, keys: Sequence[str]) -> list[int]:
        """Reads one snapshot. A missing key counts as 0."""

    def receipt(self, ticket: int) -> str:
        return f"{self.name}/{ticket}"

    def transfer(self, ticket: int) -> dict[str, int]:
        payer, payee = random.Random(ticket).sample(self.accounts, 2)
        return {payer: -ticket, payee: ticket, self.receipt(ticket): 1}

    def step(self, node: Node, ticket: int) -> None:
        with self.recording(ticket):
            self.add(node, self.transfer(ticket))
        runs, *balances = self.read(node, [self.receipt(ticket), *self.accounts])
        assert runs == 1, f"{self.name}: transfer {ticket} ran {runs} times"
        assert sum(balances) == 0, f"{self.name}: the sum of {balances} is not 0"

    def check(self, node: Node) -> None:
        tickets = range(1, next(self.tickets))
        found = self.read(node, [*self.accounts, *map(self.receipt, tickets)])
        balances, receipts = found[:ACCOUNTS], found[ACCOUNTS:]
        applied = [ticket for ticket, runs in zip(tickets, receipts) for _ in range(runs)]
        self.check_applied_once(applied)
        expected = [sum(self.transfer(ticket).get(account, 0) for ticket in applied) for account in self.accounts]
        assert balances == expected, f"{self.name}: the balances are {balances}, but the receipts give {expected}"
