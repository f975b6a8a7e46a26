#!/usr/bin/env python3
"""A timed model of who waits for whom among transactions. model.py is the model of what they may read and write.

  lock_model.py [FIRST LAST]    runs the seeds FIRST..LAST (1 100), and finds each planted bug among them
  lock_model.py --rates         prints the commits on ten keys for several graces, as ratios to ordered locks

The rule is wound-wait with a grace:

  1. A lock has one owner, with the age of its first attempt. A free key goes to the oldest waiter.
  2. An older waiter takes an unprepared lock that was granted a grace ago.
  3. At a prepared lock it asks the anchor to abort at that time, and waits for the decision.
  4. A read locks its key. A retry keeps the locks that it has, and asks for all others at once.

For example, T1 has key a and wants b, and the younger T2 has b and wants a. T1 takes b when T2 has had it for the
grace. T2 gets a after T1's commit, finds that b has changed, and runs again with its age.

No lock or wait has a timeout here, so a cycle that the rule does not end stops the run. Ordered locks are the
baseline: a read that might close a cycle ends its attempt, and a retry takes its keys in their order.

Not modelled: shared locks, ranges, plain writes, dead clients, changes of leaders, and processor time.
"""

import heapq
import itertools
import random
import sys
from collections.abc import Callable, Generator
from dataclasses import dataclass, field, replace
from enum import Enum, auto
from functools import partial
from typing import TypeVar

LAST_CLAIM_DEPTH = 1000


class Bug(Enum):
    NEVER_WOUNDS = auto()
    NEVER_ASKS_THE_ANCHOR = auto()
    TAKES_A_PREPARED_LOCK = auto()
    RETRY_GETS_A_NEW_AGE = auto()
    WAITERS_GO_IN_TURN = auto()
    RETRY_CLAIMS_NOTHING = auto()


@dataclass(frozen=True)
class Setting:
    """Times are milliseconds. `hop` and `link` are one way."""

    grace: float | None = 1.0  # None: ordered locks
    hop: float = 0.05  # between a client and a leader
    link: float = 0.05  # between two leaders
    replication: float = 0.5
    partitions: int = 10
    keys: int = 10
    keys_of_a_transaction: int = 2
    clients: int = 64
    is_sorted: bool = False  # programs read in one order
    slow_share: float = 0  # of the transactions, whose body takes `slow_body`
    slow_body: float = 200
    length: float = 2000
    keeps_locks: bool = True  # rule 4
    bug: Bug | None = None


class Event:
    def __init__(self) -> None:
        self.is_set, self.value = False, False
        self.waiting: list[Process] = []


# A process yields a time to sleep, or an event to wait for.
T = TypeVar("T")
Steps = Generator[float | Event, None, T]
Process = Steps[None]


@dataclass(eq=False)
class Transaction:
    keys: list[int]
    age: int
    seniority: int  # its first age, for the checks
    body: float
    attempts: int = 0
    has_lost_to_a_senior: bool = False  # in this attempt
    must_abort: Event = field(default_factory=Event)  # of the commit under way


@dataclass(eq=False)
class Waiter:
    owner: Transaction
    depth: int  # ordered locks: the locks that a read's transaction has; otherwise the depth that it gets
    may_restart: bool
    since: float
    granted: Event = field(default_factory=Event)


@dataclass
class Key:
    version: int = 0
    holder: Transaction | None = None
    since: float = 0
    depth: int = 0
    is_prepared: bool = False
    waiters: list[Waiter] = field(default_factory=list)
    review_at: float = 0


class World:
    def __init__(self, setting: Setting, seed: int) -> None:
        self.setting, self.random = setting, random.Random(seed)
        self.now, self.commits, self.open = 0.0, 0, 0
        self.keys = [Key() for _ in range(setting.keys)]
        self.numbers = itertools.count()
        self.timers: list[tuple[float, int, Callable[[], None]]] = []

    # --- time ---

    def at(self, time: float, action: Callable[[], None]) -> None:
        heapq.heappush(self.timers, (time, next(self.numbers), action))

    def spawn(self, process: Process, after: float = 0) -> None:
        self.at(self.now + after, lambda: self.resume(process))

    def resume(self, process: Process) -> None:
        step = next(process, None)
        if isinstance(step, Event):
            if step.is_set:
                self.spawn(process)
            else:
                step.waiting.append(process)
        elif step is not None:
            self.spawn(process, step * self.random.uniform(0.75, 1.25))

    def set(self, event: Event, value: bool = True) -> None:
        if not event.is_set:
            event.is_set, event.value = True, value
            for process in event.waiting:
                self.spawn(process)

    def all_of(self, parts: list[Steps[bool]], ended: Event) -> None:
        """Sets `ended` to False when one part fails, or to True after all."""
        left = len(parts)

        def run(part: Steps[bool]) -> Process:
            nonlocal left
            is_done = yield from part
            left -= 1
            if not is_done or left == 0:
                self.set(ended, is_done)

        for part in parts:
            self.spawn(run(part))

    def distance(self, a: int, b: int) -> float:
        return 0 if (a - b) % self.setting.partitions == 0 else self.setting.link

    # --- the lock table ---

    def lock(self, number: int, owner: Transaction, depth: int = 0, may_restart: bool = False) -> Steps[bool]:
        key = self.keys[number]
        if key.holder is owner:
            return True
        waiter = Waiter(owner, depth, may_restart, self.now)
        key.waiters.append(waiter)
        self.review(key)
        yield waiter.granted
        return waiter.granted.value

    def release(self, number: int, owner: Transaction) -> None:
        key = self.keys[number]
        for waiter in [each for each in key.waiters if each.owner is owner]:
            key.waiters.remove(waiter)
            self.set(waiter.granted, False)
        if key.holder is owner:
            key.holder, key.is_prepared = None, False
        self.review(key)

    def review(self, key: Key) -> None:
        if self.setting.bug != Bug.WAITERS_GO_IN_TURN:
            key.waiters.sort(key=lambda each: each.owner.age)
        if key.waiters and (key.holder is None or self.takes_it(key, key.waiters[0].owner)):
            first = key.waiters.pop(0)
            if key.holder:
                key.holder.has_lost_to_a_senior |= first.owner.seniority < key.holder.seniority
            key.holder, key.since, key.depth, key.is_prepared = first.owner, self.now, first.depth, False
            self.set(first.granted)
        if self.setting.grace is None:
            for waiter in [each for each in key.waiters if each.may_restart and each.depth > key.depth]:
                key.waiters.remove(waiter)
                self.set(waiter.granted, False)

    def takes_it(self, key: Key, oldest: Transaction) -> bool:
        """Rules 2 and 3."""
        grace, bug, holder = self.setting.grace, self.setting.bug, key.holder
        if grace is None or holder is None or holder.age < oldest.age:
            return False
        if self.now < key.since + grace:
            if key.review_at != key.since + grace:
                key.review_at = key.since + grace
                self.at(key.review_at, lambda: self.review(key))
            return False
        if not key.is_prepared or bug == Bug.TAKES_A_PREPARED_LOCK:
            return bug != Bug.NEVER_WOUNDS
        if bug != Bug.NEVER_ASKS_THE_ANCHOR:
            holder.has_lost_to_a_senior |= oldest.seniority < holder.seniority
            must_abort = holder.must_abort
            self.at(self.now + self.setting.link, lambda: self.set(must_abort, False))
        return False

    # --- a transaction ---

    def claim(self, t: Transaction) -> Process:
        def part(number: int) -> Steps[bool]:
            yield self.distance(t.keys[0], number)
            is_granted = yield from self.lock(number, t)
            yield self.distance(t.keys[0], number)
            return is_granted

        yield self.setting.hop
        if self.setting.grace is None or not self.setting.keeps_locks:
            for number in t.keys:
                self.release(number, t)
        if self.setting.grace is not None:
            self.all_of([part(number) for number in t.keys], claimed := Event())
            yield claimed
        else:
            ordered = sorted(t.keys)
            for number in ordered:
                yield from part(number)
            self.keys[ordered[-1]].depth = LAST_CLAIM_DEPTH
        yield self.setting.hop

    def read_all(self, t: Transaction) -> Steps[dict[int, int] | None]:
        """Returns the versions. A leader validates the earlier reads before it answers a read that has waited."""
        seen: dict[int, int] = {}
        for number in t.keys:
            yield self.setting.hop
            was_held = self.keys[number].holder is t
            holds = yield from self.lock(number, t, len(seen), may_restart=bool(seen))
            version = self.keys[number].version
            if holds and not was_held and seen:
                yield 2 * max(self.distance(number, each) for each in seen)
                holds = all(self.keys[each].version == its for each, its in seen.items())
            yield self.setting.hop
            if not holds:
                return None
            seen[number] = version
        return seen

    def commit(self, t: Transaction, seen: dict[int, int]) -> Steps[bool]:
        setting, anchor = self.setting, t.keys[0]
        prepared = t.must_abort = Event()

        def prepare(number: int) -> Steps[bool]:
            key = self.keys[number]
            yield self.distance(anchor, number)
            while key.holder is not t:
                if prepared.is_set or not (yield from self.lock(number, t)):
                    return False
            holds = not prepared.is_set and key.version == seen[number]
            key.is_prepared |= holds
            self.review(key)
            yield setting.replication + self.distance(anchor, number) if holds else self.distance(anchor, number)
            return holds

        def resolve(number: int) -> None:
            key = self.keys[number]
            if prepared.value:
                assert key.version == seen[number], "an update is lost"
                key.version += 1
                self.release(number, t)
            elif key.holder is t and t.must_abort is prepared:
                key.is_prepared = False  # the retry keeps the lock
                self.review(key)

        yield setting.hop
        self.all_of([prepare(number) for number in t.keys], prepared)
        yield prepared
        if any(self.distance(anchor, number) > 0 for number in t.keys):
            yield setting.replication  # the decision
        for number in t.keys:
            key = self.keys[number]
            for waiter in [each for each in key.waiters if each.owner is t]:
                key.waiters.remove(waiter)
                self.set(waiter.granted, False)
            self.at(self.now + self.distance(anchor, number), partial(resolve, number))
        yield setting.hop
        return prepared.value

    def transact(self) -> Process:
        setting, age = self.setting, next(self.numbers)
        keys = self.random.sample(range(setting.keys), setting.keys_of_a_transaction)
        body = setting.slow_body if self.random.random() < setting.slow_share else 0
        t = Transaction(sorted(keys) if setting.is_sorted else keys, age, age, body)
        while True:
            t.attempts += 1
            if t.attempts > 1 and setting.bug != Bug.RETRY_CLAIMS_NOTHING:
                yield from self.claim(t)
            if (seen := (yield from self.read_all(t))) is not None:
                yield t.body
                if (yield from self.commit(t, seen)):
                    return
            if setting.grace is not None:
                assert t.has_lost_to_a_senior, f"attempt {t.attempts} fails, and no older transaction needs its keys"
            t.has_lost_to_a_senior = any(self.keys[each].holder is not t for each in t.keys)
            if setting.bug == Bug.RETRY_GETS_A_NEW_AGE:
                t.age = next(self.numbers)

    def client(self) -> Process:
        self.open += 1
        while self.now < self.setting.length:
            yield from self.transact()
            self.commits += self.now < self.setting.length
        self.open -= 1

    # --- the checks ---

    def check_waits(self) -> None:
        """An older transaction waits for a younger one only for the grace, and then for a decision."""
        setting = self.setting
        assert setting.grace is not None
        longest = setting.grace + 1.25 * (setting.replication + 3 * setting.link) + 1e-6
        for key in self.keys:
            for waiter in key.waiters:
                if key.holder and waiter.owner.seniority < key.holder.seniority:
                    assert self.now - waiter.since <= longest, "an older transaction waits for a younger one"

    def run(self, checks_waits: bool = True) -> int:
        for _ in range(self.setting.clients):
            self.spawn(self.client())
        while self.timers:
            self.now, _, action = heapq.heappop(self.timers)
            if checks_waits:
                self.check_waits()
            action()
        assert self.open == 0, "a cycle lasts"
        return self.commits


def fault_of(seed: int, bug: Bug | None = None) -> str | None:
    choice = random.Random(seed).choice
    keys = choice([3, 10])
    setting = Setting(
        grace=choice([0, 0.3, 2, 20]),
        hop=choice([0.05, 1]),
        link=choice([0.05, 1]),
        replication=choice([0.5, 2.5]),
        partitions=choice([1, 2, keys]),
        keys=keys,
        keys_of_a_transaction=choice([2, 3]),
        clients=choice([2, 6, 16]),
        is_sorted=choice([False, False, True]),
        slow_share=choice([0, 0.1]),
        slow_body=30,
        length=200,
        bug=bug,
    )
    try:
        World(setting, seed).run()
    except AssertionError as error:
        return str(error)
    return None


def commits_of(setting: Setting) -> int:
    return sum(World(setting, seed).run(checks_waits=False) for seed in (1, 2, 3))


def print_rates() -> None:
    places = {"loopback": Setting(length=1000), "zones": Setting(link=1, replication=2.5, length=5000)}
    programs = ("one partition", 1), ("spread", 10)
    graces = 0, 1, 4
    print(f"{'grace, in replications':36}", *(f"{each:5}" for each in graces), " 0, and a retry releases")
    for (place, base), (layout, partitions), is_sorted in itertools.product(places.items(), programs, (True, False)):
        setting = replace(base, partitions=partitions, is_sorted=is_sorted)
        variants = [replace(setting, grace=each * setting.replication) for each in graces]
        variants.append(replace(setting, grace=0, keeps_locks=False))
        ordered = commits_of(replace(setting, grace=None))
        title = f"{place}, {layout}, {'one' if is_sorted else 'any'} order"
        print(f"{title:36}", *(f"{commits_of(each) / ordered:5.2f}" for each in variants), flush=True)


def main(first: str = "1", last: str = "100") -> int:
    if first == "--rates":
        print_rates()
        return 0
    seeds = range(int(first), int(last) + 1)
    faults = [f"seed {seed}: {fault}" for seed in seeds if (fault := fault_of(seed))]
    faults += [f"no seed finds {bug.name}" for bug in Bug if not any(fault_of(seed, bug) for seed in seeds)]
    print(*faults[:20], f"{len(faults)} violations in {len(seeds)} seeds, with {len(Bug)} planted bugs", sep="\n")
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
