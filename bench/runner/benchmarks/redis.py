"""A limiter's script on one hot key beside SET, and large collections beside small ones.

redis-benchmark drives three nodes by 64 connections. LPUSH and RPOP run together, by 32 connections each, and ZADD gives
random scores to members that exist. So each collection keeps about its size. Each node and command has its own
redis-benchmark: p50 is the median of theirs, and p99 the highest.
"""
import csv
import random
import statistics
from argparse import ArgumentParser
from concurrent.futures import ThreadPoolExecutor

from harness import run
from harness.resp import Client

from .. import options
from ..bench import Bench
from ..loads import Load, Report
from ..rounds import ratio
from ..servers import Kahuna

CONNECTIONS, GOAL, SMALL, BATCH = 64, 0.5, 10, 1000
RANDOM = "__rand_int__"  # redis-benchmark puts 12 digits in its place
LIMITER = """
    local count = redis.call('INCR', KEYS[1])
    if count == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
    return {count, redis.call('PTTL', KEYS[1])}"""


def declare(parser: ArgumentParser) -> None:
    options.add_program(parser)
    parser.add_argument("--size", type=options.count, default=1_000_000, help="elements of a large collection (%(default)s)")
    parser.add_argument("--requests", type=options.count, help="of each load in each round, in place of --seconds")
    options.add_rounds(parser, 4)
    options.add_servers(parser)


class Commands(Load):
    """Runs the commands together, with random numbers below `numbers`."""

    def __init__(self, kahuna: Kahuna, requests: int | None, numbers: int, *commands: str) -> None:
        super().__init__(kahuna, self._drive)
        self.ports, self.requests, self.numbers, self.commands = kahuna.cluster.ports("redis"), requests, numbers, commands
        self.rate = 0.0  # of the last turn; redis-benchmark takes a count, and no duration

    def _share(self, command: str, node: int, requests: int) -> dict[str, float]:
        connections = len(range(node, CONNECTIONS // len(self.commands), len(self.ports)))
        output = run("redis-benchmark", "-h", "127.0.0.1", "-p", self.ports[node], "-c", connections, "-r", self.numbers,
                     "-n", requests, "--csv", *command.split(), timeout_s=None).stdout
        row = next(csv.DictReader(output.splitlines()))
        # A closed loop's time follows from its latency. The reported rate is too coarse: runs end on a tick of 250 ms.
        return {"seconds": requests * float(row["avg_latency_ms"]) / 1000 / connections,
                "p50": float(row["p50_latency_ms"]) * 1000, "p99": float(row["p99_latency_ms"]) * 1000}

    def _drive(self, seconds: float, _: float) -> Report:
        with Client(self.ports[0]) as client:
            client("LTRIM", f"list:{SMALL}", 0, SMALL - 1)  # a pop that found the list empty has left it longer
        busy, operations, shares = dict.fromkeys(self.commands, 0.0), 0, len(self.commands) * len(self.ports)
        rows: list[dict[str, float]] = []
        while not rows or (not self.requests and max(busy.values()) < seconds):
            each = max(int(self.requests or 1.1 * self.rate * (seconds - max(busy.values()))) // shares, CONNECTIONS)
            with ThreadPoolExecutor(shares) as pool:
                runs = {command: [pool.submit(self._share, command, node, each) for node in range(len(self.ports))] for command in busy}
            for command, its in runs.items():
                rows += [share.result() for share in its]
                busy[command] += max(share.result()["seconds"] for share in its)
            operations += each * shares
            self.rate = operations / max(busy.values())
        return {"operations": operations, "seconds": max(busy.values()), "failed": 0, "unknown": 0,  # an error ends the program
                "latency_us": {"p50": statistics.median(row["p50"] for row in rows), "p99": max(row["p99"] for row in rows)},
                "rates": [operations / len(busy) / its for its in busy.values()]}


def fill(client: Client, size: int) -> None:
    for start in range(0, size, BATCH):
        members = [f"{number:012}" for number in range(start, min(start + BATCH, size))]
        client("RPUSH", f"list:{size}", *members)
        client("ZADD", f"zset:{size}", *(each for member in members for each in (str(random.randrange(size)), member)))


def compare(bench: Bench, names: list[str], loads: dict[str, Commands]) -> None:
    series = bench.compare(" and ".join(names), loads)
    for index, name in enumerate(names):
        baseline, rates = ([sample.report["rates"][index] for sample in samples] for samples in series.values())
        share = ratio(rates, baseline)
        bench.results.say(f"goal of {name}", f"{statistics.median(rates):,.0f} /s beside {statistics.median(baseline):,.0f} /s, "
                          f"ratio {share:.2f}; {GOAL} is {'met' if share.median >= GOAL else 'missed'}", ratio=share, goal=GOAL)


def measure(bench: Bench) -> None:
    given = bench.options
    if given.size <= SMALL or given.warmup:
        raise options.Failure(f"--size must be above {SMALL}, and redis-benchmark has no --warmup")
    options.require("redis-benchmark", "apt install redis-tools")
    kahuna, sizes = Kahuna(bench, protocols=["redis"]), (SMALL, given.size)
    with Client(kahuna.cluster.ports("redis")[0]) as client:
        sha = client("SCRIPT", "LOAD", LIMITER).decode()
        for size in sizes:
            fill(client, size)

    def load(numbers: int, *commands: str) -> Commands:
        return Commands(kahuna, given.requests, numbers, *commands)

    compare(bench, ["limiter"], {"SET, 10,000 keys": load(10_000, f"SET key:{RANDOM} 1"), "limiter": load(1, f"EVALSHA {sha} 1 hot 60000")})
    compare(bench, ["LPUSH", "RPOP"], {f"{n:,} elements": load(n, f"LPUSH list:{n} {RANDOM}", f"RPOP list:{n}") for n in sizes})
    compare(bench, ["ZADD"], {f"{n:,} elements": load(n, f"ZADD zset:{n} {RANDOM} {RANDOM}") for n in sizes})
