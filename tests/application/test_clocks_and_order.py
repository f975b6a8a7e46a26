"""Clocks, random numbers and the order of sets depend on the seed alone, wherever they were bound."""

import dataclasses
import datetime
import functools
import os
import random
import re
import secrets
import signal
import subprocess
import sys
import threading
import time
import uuid
from pathlib import Path

import pytest
from failures import results_of


@dataclasses.dataclass
class Stamp:
    at: datetime.datetime = dataclasses.field(default_factory=datetime.datetime.now)
    clock = time.time


CLOCKS = [
    time.time,
    time.monotonic,
    time.perf_counter,
    functools.partial(time.clock_gettime, time.CLOCK_BOOTTIME),
    lambda: Stamp().at.timestamp(),
    lambda: datetime.datetime.now().astimezone().timestamp(),
    lambda: Stamp().clock(),
    lambda: time.mktime(time.localtime()),
    lambda: int(time.strftime("%s")),
    lambda today=datetime.datetime.today: today().timestamp(),
]
SOURCES = [
    random.random,
    random.Random().random,
    random.SystemRandom().random,
    functools.partial(os.urandom, 8),
    secrets.token_hex,
    uuid.uuid1,
    uuid.uuid4,
    uuid.uuid6,
    uuid.uuid7,
]


def test_clocks_that_were_bound_at_import_follow_the_simulation():
    def work(*, sleep=time.sleep):
        before = [clock() for clock in CLOCKS]
        sleep(100)
        return [clock() - then for clock, then in zip(CLOCKS, before)]

    assert results_of(work) == [pytest.approx([100] * len(CLOCKS), abs=1.5)]


def test_a_time_that_was_read_at_import_lies_in_the_past():
    before = time.time(), time.monotonic()
    assert results_of(lambda: time.time() > before[0] and time.monotonic() > before[1]) == [True]


def test_an_alarm_interrupts_a_sleep():
    def work():
        began = time.monotonic()
        signal.signal(signal.SIGALRM, lambda *_: 1 / 0)
        signal.alarm(30)
        with pytest.raises(ZeroDivisionError):
            time.sleep(100)
        return round(time.monotonic() - began)

    assert results_of(work) == [30]


def test_random_numbers_differ_by_seed_and_process_and_repeat():
    def draw():
        return [source() for source in SOURCES]

    first = results_of(draw, copies=2, seeds=2)
    draw()
    assert results_of(draw, copies=2, seeds=2) == first
    assert all(len(set(column)) == 4 for column in zip(*first))


def test_an_earlier_uuid_does_not_move_the_time_of_later_ones(monkeypatch):
    """The module remembers its last time, and the real clock can be ahead of the simulated one."""

    def draw():
        return [source() for source in (uuid.uuid1, uuid.uuid6, uuid.uuid7)]

    first = results_of(draw)
    for name in "_last_timestamp", "_last_timestamp_v6", "_last_timestamp_v7":
        monkeypatch.setattr(uuid, name, None)
    with monkeypatch.context() as later:
        later.setattr(time, "time_ns", lambda: 2**62)
        draw()
    assert results_of(draw) == first


def test_a_generator_keeps_the_seed_that_the_application_gave():
    seeded = random.Random(7)

    def draw():
        random.seed(7)
        return seeded.random(), random.random()

    assert results_of(draw) == [(random.Random(7).random(),) * 2]


def test_processes_and_threads_have_ids_that_repeat():
    def ids():
        assert threading.get_ident() == threading.current_thread().ident
        return os.getpid(), threading.get_ident()

    one, other = results_of(ids, copies=2)
    assert one[0] != other[0] and one[1] != other[1]
    assert results_of(ids, copies=2) == [one, other]


SETS = """
import dataclasses, enum, uuid, weakref
from concurrent.futures import ThreadPoolExecutor, wait
from failures import results_of
class Shard:
    def __init__(self, name): self.name = name
Key = dataclasses.make_dataclass("Key", ["name"], frozen=True)
NAMES = {"stock", "order", "mail", "audit", "user"}
EARLY, Kind = {Shard(name) for name in NAMES}, enum.Enum("Kind", sorted(NAMES))
def work():
    late, rest = [Shard(name) for name in NAMES], set(NAMES)
    objects = EARLY, set(late), weakref.WeakSet(late), set(Kind), {Key(name) for name in NAMES}
    with ThreadPoolExecutor(3) as pool:
        done = [each.result() for each in wait([pool.submit(str, n) for n in range(9)]).done]
    return (list(NAMES), ",".join(frozenset(NAMES)), dict.fromkeys(NAMES), frozendict.fromkeys(NAMES),
            [rest.pop() for _ in NAMES], tuple({(name, None) for name in NAMES}),
            [[each.name for each in some] for some in objects], done)
for result in results_of(work, seeds=2):
    print("orders", result)
"""


def test_sets_have_the_same_order_in_every_interpreter():
    def orders(secret):
        environment = os.environ | {"PYTHONHASHSEED": secret}
        output = subprocess.check_output([sys.executable, "-c", SETS], env=environment, cwd=Path(__file__).parent)
        return re.findall(b"orders.*", output)

    first = orders("1")
    assert first == orders("2") and first[0] != first[1]


def test_a_set_that_changes_in_a_loop_still_raises():
    def work():
        names = {"a", "b"}
        with pytest.raises(RuntimeError, match="changed size"):
            for name in names:
                names.add(name * 2)
        return len(names)

    assert results_of(work) == [3]
