"""A limiter's script on one hot key beside SET, large collections beside small ones, and pipelines beside native requests.

64 connections drive three nodes. A pipeline has 16 commands on 10,000 keys. `kahuna bench` sends the loads `set` and `get`, and
redis-benchmark the other commands. LPUSH and RPOP run together, by 32 connections each, and ZADD gives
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
from ..loads import Load, Report, kahuna_bench
from ..rounds import ratio
from ..servers import Kahuna

CONNECTIONS, GOAL, SMALL, BATCH = 64, 0.5, 10, 100_000
DEPTH, KEYS = 16, 10_000
LOADS = "limiter", "lists", "zadd", "set", "get", "incr", "mset"
RANDOM = "__rand_int__"  # redis-benchmark puts 12 digits in its place
LIMITER = """
    local count = redis.call('INCR', KEYS[1])
    if count == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
    return {count, redis.call('PTTL', KEYS[1])}"""


def declare(parser: ArgumentParser) -> None:
    options.add_program(parser)
    parser.add_argument("--loads", type=options.some_of(LOADS), default=",".join(LOADS), help="(%(default)s)")
    parser.add_argument(
        "--size", type=options.count, default=1_000_000, help="elements of a large collection (%(default)s)"
    )
    parser.add_argument(
        "--requests", type=options.count, help="of each load of redis-benchmark in each round, in place of --seconds"
    )
    options.add_rounds(parser, 4)
    options.add_servers(parser)


class Commands(Load):
    """Runs the commands together, with random numbers below `numbers`."""

    def __init__(self, kahuna: Kahuna, requests: int | None, numbers: int, *commands: str, depth: int = 1) -> None:
        super().__init__(kahuna, self._drive)
        self.ports, self.requests, self.numbers, self.commands = (
            kahuna.cluster.ports("redis"),
            requests,
            numbers,
            commands,
        )
        self.depth = depth  # of the pipelines
        self.rate = 0.0  # of the last turn; redis-benchmark takes a count, and no duration

    def _share(self, command: str, node: int, requests: int) -> dict[str, float]:
        connections = len(range(node, CONNECTIONS // len(self.commands), len(self.ports)))
        output = run(
            "redis-benchmark",
            "-h",
            "127.0.0.1",
            "-p",
            self.ports[node],
            "-c",
            connections,
            "-r",
            self.numbers,
            "-n",
            requests,
            "-P",
            self.depth,
            "--csv",
            *command.split(),
            timeout_s=None,
        ).stdout
        row = next(csv.DictReader(output.splitlines()))
        # A closed loop's time follows from its latency. The reported rate is too coarse: runs end on a tick of 250 ms.
        return {
            "seconds": requests * float(row["avg_latency_ms"]) / 1000 / connections / self.depth,
            "p50": float(row["p50_latency_ms"]) * 1000,
            "p99": float(row["p99_latency_ms"]) * 1000,
        }

    def _drive(self, seconds: float, _: float) -> Report:
        with Client(self.ports[0]) as client:
            client("LTRIM", f"list:{SMALL}", 0, SMALL - 1)  # a pop that found the list empty has left it longer
        busy, operations, shares = dict.fromkeys(self.commands, 0.0), 0, len(self.commands) * len(self.ports)
        rows: list[dict[str, float]] = []
        while not rows or (not self.requests and max(busy.values()) < seconds):
            each = max(
                int(self.requests or 1.1 * self.rate * (seconds - max(busy.values()))) // shares,
                CONNECTIONS * self.depth,
            )
            with ThreadPoolExecutor(shares) as pool:
                runs = {
                    command: [pool.submit(self._share, command, node, each) for node in range(len(self.ports))]
                    for command in busy
                }
            for command, its in runs.items():
                rows += [share.result() for share in its]
                busy[command] += max(share.result()["seconds"] for share in its)
            operations += each * shares
            self.rate = operations / max(busy.values())
        return {
            "operations": operations,
            "seconds": max(busy.values()),
            "failed": 0,
            "unknown": 0,  # an error ends the program
            "latency_us": {
                "p50": statistics.median(row["p50"] for row in rows),
                "p99": max(row["p99"] for row in rows),
            },
            "rates": [operations / len(busy) / its for its in busy.values()],
        }


def fill(client: Client, size: int) -> None:
    client.socket.settimeout(None)  # a batch takes seconds, and the node has its own deadline
    for start in range(0, size, BATCH):
        members = [f"{number:012}" for number in range(start, min(start + BATCH, size))]
        client("RPUSH", f"list:{size}", *members)
        client("ZADD", f"zset:{size}", *(each for member in members for each in (str(random.randrange(size)), member)))


def compare(bench: Bench, names: list[str], loads: dict[str, Commands]) -> None:
    series = bench.compare(" and ".join(names), loads)
    for index, name in enumerate(names):
        baseline, rates = ([sample.report["rates"][index] for sample in samples] for samples in series.values())
        share = ratio(rates, baseline)
        bench.results.say(
            f"goal of {name}",
            f"{statistics.median(rates):,.0f} /s beside {statistics.median(baseline):,.0f} /s, "
            f"ratio {share:.2f}; {GOAL} is {'met' if share.median >= GOAL else 'missed'}",
            ratio=share,
            goal=GOAL,
        )


def measure(bench: Bench) -> None:
    given = bench.options
    if given.size <= SMALL or given.warmup:
        raise options.Failure(f"--size must be above {SMALL}, and redis-benchmark has no --warmup")
    options.require("redis-benchmark", "apt install redis-tools")
    kahuna, sizes = Kahuna(bench, protocols=["redis"]), (SMALL, given.size)
    with Client(kahuna.cluster.ports("redis")[0]) as client:
        sha = client("SCRIPT", "LOAD", LIMITER).decode()
        for size in sizes if {"lists", "zadd"} & set(given.loads) else ():
            fill(client, size)

    def load(numbers: int, *commands: str, depth: int = 1) -> Commands:
        return Commands(kahuna, given.requests, numbers, *commands, depth=depth)

    def pipelined(workload: str, protocol: str = "native") -> Load:
        return kahuna_bench(
            given, kahuna, workload, "--connections", CONNECTIONS, "--pipeline", DEPTH, protocol=protocol, keys=KEYS
        )

    if "limiter" in given.loads:
        compare(
            bench,
            ["limiter"],
            {"SET, 10,000 keys": load(KEYS, f"SET key:{RANDOM} 1"), "limiter": load(1, f"EVALSHA {sha} 1 hot 60000")},
        )
    if "lists" in given.loads:
        compare(
            bench,
            ["LPUSH", "RPOP"],
            {f"{n:,} elements": load(n, f"LPUSH list:{n} {RANDOM}", f"RPOP list:{n}") for n in sizes},
        )
    if "zadd" in given.loads:
        compare(bench, ["ZADD"], {f"{n:,} elements": load(n, f"ZADD zset:{n} {RANDOM} {RANDOM}") for n in sizes})
    writes = {"SET": pipelined("put", "redis"), "INCR": load(KEYS, f"INCR counter:{RANDOM}", depth=DEPTH)}
    if chosen := {name: its for name, its in writes.items() if name.lower() in given.loads}:
        bench.compare("pipelined writes", {"native put": pipelined("put"), **chosen})
    if "get" in given.loads:
        bench.compare("pipelined reads", {"native get": pipelined("get"), "GET": pipelined("get", "redis")})
    if "mset" in given.loads:
        mset = "MSET" + f" key:{RANDOM} 1" * 10
        bench.compare(
            "MSET of ten keys", {"one at a time": load(KEYS, mset), "pipelined": load(KEYS, mset, depth=DEPTH)}
        )
