"""A move from a busy Redis with `kahuna import --follow`, through a kill of the importer and of a node.

The Redis has --keys keys of all types, a tenth of them with a time to live. It gets --rate writes a second, and BullMQ runs --jobs jobs
a second beside them. The lag is the time until a write of the Redis is readable in Kahuna. The pause lasts from the writers' stop until
the cut-over lets them start.
"""

import itertools
import json
import random
import statistics
import threading
import time
from argparse import ArgumentParser
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress

from harness import Process, run, until
from harness.redis_server import redis_server
from harness.resp import Argument, Client, ErrorReply

from .. import options
from ..bench import Bench
from ..loads import background, report_of
from ..servers import Kahuna
from . import jobs

Command = list[Argument]
TICK_S, LONG_S = 0.01, 1800


def declare(parser: ArgumentParser) -> None:
    options.add_program(parser)
    add = parser.add_argument
    add("--keys", type=options.count, default=1_000_000, help="(%(default)s)")
    add("--rate", type=options.count, default=5000, help="writes a second, beside those of the jobs (%(default)s)")
    add("--jobs", type=options.count, default=100, help="a second (%(default)s)")
    add("--seconds", type=options.duration, default=20, help="of each measurement of the lag (%(default)s)")
    add("--redis-server", default="redis-server", help="the source's program (%(default)s)")
    options.add_servers(parser)


def write_to(number: int) -> Command:
    """The number of a key decides its type."""
    key, member = f"key:{number}", random.randrange(20)
    commands: list[Command] = [
        ["SET", key, random.randbytes(50).hex(), "EX", random.randrange(600, 86400)],
        ["SET", key, random.randbytes(50).hex()],
        ["INCR", key],
        ["SETBIT", key, member * 100, 1],
        ["PFADD", key, member],
        ["HSET", key, member, "value", "name", number],
        ["RPUSH", key, member],
        ["SADD", key, member],
        ["ZINCRBY", key, 1, member],
        ["XADD", key, "MAXLEN", 10, "*", "field", member],
    ]
    return commands[number % len(commands)]


def send(client: Client, commands: Iterable[Command]) -> None:
    batch = list(commands)
    for command in batch:
        client.send(*command)
    for _ in batch:
        client.reply()


@contextmanager
def writes(port: int, keys: int, rate: int) -> Iterator[None]:
    stop = threading.Event()

    def write() -> None:
        with Client(port) as client:
            began = time.monotonic()
            for tick in itertools.count(1):
                batch = [write_to(random.randrange(keys)) for _ in range(max(1, round(rate * TICK_S)))]
                send(client, [["MULTI"], *batch[:5], ["EXEC"], *batch[5:]])
                if stop.wait(began + tick * TICK_S - time.monotonic()):
                    return

    writer = threading.Thread(target=write)
    writer.start()
    try:
        yield
    finally:
        stop.set()
        writer.join()


class Move:
    def __init__(self, bench: Bench, kahuna: Kahuna, port: int) -> None:
        self.bench, self.kahuna, self.url = bench, kahuna, f"redis://127.0.0.1:{port}"
        self.source = bench.stack.enter_context(Client(port))
        self.marks = itertools.count(1)

    def lag(self) -> float:
        began, mark = time.monotonic(), next(self.marks)
        self.source("SET", "mark", mark)
        with Client(next(each for each in self.kahuna.cluster.nodes if each.runs()).ports["redis"]) as node:
            while time.monotonic() < began + LONG_S:
                with suppress(ErrorReply):
                    if int(node("GET", "mark") or 0) >= mark:
                        return time.monotonic() - began
                time.sleep(TICK_S)
        raise options.Failure("a write has not arrived")

    def say_recovery(self, name: str, began: float) -> None:
        until("the lag is below a second", lambda: self.lag() < 1, timeout_s=LONG_S)
        seconds = time.monotonic() - began
        self.bench.results.say(name, f"lag below a second after {seconds:.1f} s", seconds=seconds)

    def say_lag(self, importer: Process) -> None:
        def applied() -> tuple[float, int]:
            lines = importer.log().count("\n")
            importer.until("a new line", lambda: importer.log().count("\n") > lines)
            return time.monotonic(), int(importer.log().rpartition("following: ")[2].split()[0])

        (began, before), lags = applied(), []
        while time.monotonic() < began + self.bench.options.seconds:
            lags.append(1000 * self.lag())
            time.sleep(0.1)
        ended, after = applied()
        rate = (after - before) / (ended - began)
        self.bench.results.say(
            "lag",
            f"median {statistics.median(lags):.0f} ms, most {max(lags):.0f} ms, at {rate:,.0f} commands a second",
            lags_ms=lags,
            rate=rate,
        )

    def follow(self) -> None:
        began = time.monotonic()
        importer = self.bench.stack.enter_context(
            Process(*self.kahuna.command("import", "--follow", self.url), name="importer")
        )
        importer.until("the snapshot is loaded", lambda: "following:" in importer.log(), timeout_s=LONG_S)
        self.bench.results.say(
            "snapshot", f"loaded after {time.monotonic() - began:.1f} s", seconds=time.monotonic() - began
        )
        self.say_recovery("start", began)
        self.say_lag(importer)
        began = time.monotonic()
        importer.restart()
        self.say_recovery("kill of the importer", began)
        counts = self.kahuna.leader_counts()
        node, began = self.kahuna.cluster.nodes[counts.index(max(counts))], time.monotonic()
        node.kill()
        self.say_recovery(f"kill of a node with {max(counts)} leaders", began)
        node.start()
        self.kahuna.cluster.await_ready(LONG_S)
        self.say_recovery("its return", began)

    def cut_over(self, stopped: float) -> None:
        with Process(*self.kahuna.command("import", self.url, "--cut-over"), name="cut-over") as process:
            process.until("the writers may start", lambda: "start the writers" in process.log(), timeout_s=LONG_S)
            pause = time.monotonic() - stopped
            if process.wait(LONG_S) != 0:
                raise options.Failure(process.log())
        self.bench.results.say(
            "cut-over",
            f"writers pause {pause:.1f} s; all keys released after {time.monotonic() - stopped:.1f} s",
            pause=pause,
        )

    def verify(self) -> None:
        began, done = (
            time.monotonic(),
            run(*self.kahuna.command("import", self.url, "--verify"), check=False, timeout_s=None),
        )
        if done.returncode != 0:
            raise options.Failure(f"--verify has failed: {done.stdout[-2000:]}{done.stderr[-2000:]}")
        self.bench.results.say("verify", f"{done.stdout.strip()}, in {time.monotonic() - began:.0f} s")


def measure(bench: Bench) -> None:
    given, folder = bench.options, jobs.install_bullmq(bench)
    options.require(given.redis_server, "apt install redis-server")
    kahuna = Kahuna(bench, protocols=["redis"])
    _, port = bench.stack.enter_context(
        redis_server("--repl-backlog-size", "256mb", "--repl-diskless-sync-delay", 0, program=given.redis_server)
    )
    move = Move(bench, kahuna, port)
    for first in range(0, given.keys, 1000):
        send(move.source, map(write_to, range(first, min(first + 1000, given.keys))))
    settings = {
        "port": port,
        "seconds": 10 * LONG_S,
        "producers": 1,
        "workers": jobs.WORKERS,
        "kept": jobs.KEPT,
        "concurrency": 5,
        "backlog_max": jobs.BACKLOG_MAX,
        "stall_s": LONG_S,
        "rate": given.jobs,
    }
    with writes(port, given.keys, given.rate), background("node", jobs.PROGRAM, folder, json.dumps(settings)) as queue:
        move.follow()
        stopped = time.monotonic()
        bench.results.check_requests("BullMQ on Redis", [report_of(queue, stop=True)])
    move.cut_over(stopped)
    move.verify()
    bench.results.say(
        "snapshots",
        move.source("INFO", "stats").split(b"sync_full:")[1].split()[0].decode() + ", with that of --verify",
    )
    settings |= {"port": kahuna.cluster.ports("redis")[0], "seconds": 2}
    with background("node", jobs.PROGRAM, folder, json.dumps(settings)) as queue:
        bench.results.check_requests("BullMQ on Kahuna", [report_of(queue)])
