"""A large transaction beside one of a tenth of its size: time, memory, and the latency of other keys' puts.

Each transaction writes new keys in 100 buckets, with default timeouts. Its processor time lasts until the nodes are idle.
Puts run at 1,000 a second: for --seconds before a large transaction, and then from its start until all its keys are readable.
"""

import base64
import http.client
import itertools
import json
import random
import time
from argparse import ArgumentParser
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from harness import run

from .. import options
from ..bench import Bench
from ..loads import kahuna_bench, report_of
from ..rounds import Spread, alternate, ratio
from ..servers import Kahuna

WAYS = "txn", "script", "v1"
BUCKETS = 100
Commit = Callable[[], object]


def declare(parser: ArgumentParser) -> None:
    options.add_program(parser)
    add = parser.add_argument
    add("--keys", type=options.count, default=100_000, help="of the large transaction (%(default)s)")
    add("--mib", type=options.count, default=64, help="of its values (%(default)s)")
    add(
        "--ways",
        type=options.some_of(WAYS),
        default=["txn"],
        help="txn: `kahuna txn`; script; v1: JSON over HTTP (txn)",
    )
    add("--rounds", type=options.count, default=3, help="(%(default)s)")
    add("--seconds", type=options.duration, default=options.ROUND_S, help="of the puts alone (%(default)s)")
    options.add_servers(parser)


class Transactions:
    def __init__(self, bench: Bench, kahuna: Kahuna, way: str) -> None:
        self.bench, self.kahuna, self.way = bench, kahuna, way
        self.file, self.numbers, self.prefix = bench.directory() / "request", itertools.count(), ""
        self.value_bytes = -(-(bench.options.mib << 20) // bench.options.keys)

    def entries(self, count: int) -> Iterator[tuple[str, bytes]]:
        for i in range(count):
            yield (
                f"{self.prefix}{i % BUCKETS}/{i}",
                base64.b64encode(random.randbytes(self.value_bytes))[: self.value_bytes],
            )

    def prepare(self, count: int) -> Commit:
        self.prefix = f"{self.way}{next(self.numbers)}-"
        verb = partial(run, self.kahuna.cluster.program, timeout_s=None)
        if self.way == "v1":
            steps = [
                {"put": {"key": key, "value": base64.b64encode(value).decode()}} for key, value in self.entries(count)
            ]
            return partial(self.post, json.dumps({"then": steps}).encode())
        if self.way == "script":
            key, value = (
                f"'{self.prefix}' + to_string(i % {BUCKETS}) + '/' + to_string(i)",
                next(self.entries(1))[1].decode(),
            )
            self.file.write_text(f"for i in 0..{count - 1} do set ({key}) '{value}' end")
        else:
            self.file.write_bytes(
                b"\n" + b"".join(b"put %s %s\n" % (key.encode(), value) for key, value in self.entries(count))
            )
        return partial(
            verb, "run" if self.way == "script" else "txn", self.file, "--endpoints", self.kahuna.endpoints["native"]
        )

    def post(self, body: bytes) -> None:
        connection = http.client.HTTPConnection(self.kahuna.endpoints["http"].split(",")[0])
        connection.request("POST", "/kahuna.v1.Transactions/Run", body, {"content-type": "application/json"})
        status, text = (response := connection.getresponse()).status, response.read()
        connection.close()
        if status != 200:
            raise options.Failure(f"the transaction has failed: {text!r}")

    def read_back(self, count: int) -> None:
        """Reads the last key of each bucket."""
        last = {
            key.partition("/")[0]: key
            for key in sorted(f"{self.prefix}{i % BUCKETS}/{i}" for i in range(max(0, count - 2 * BUCKETS), count))
        }
        steps = "\n" + "".join(f"get {key}\n" for key in last.values())
        if not all(
            each["found"]
            for each in json.loads(run(*self.kahuna.command("txn", "--json"), input=steps.encode()).stdout)["results"]
        ):
            raise options.Failure("a committed key is missing")

    def cost(self, count: int) -> tuple[float, float]:
        """The seconds until the reply, and the nodes' processor seconds."""
        commit = self.prepare(count)
        began, cpu = time.monotonic(), self.kahuna.cpu_seconds()
        commit()
        took = time.monotonic() - began
        self.read_back(count)
        self.bench.settle(self.kahuna, window_s=0.25)
        return took, self.kahuna.cpu_seconds() - cpu

    def other_puts(self) -> tuple[float, float]:
        """Their p99 in milliseconds, before a large transaction and during it."""
        given = self.bench.options
        puts, commit = (
            kahuna_bench(given, self.kahuna, "put", "--rate", 1000, "--connections", 16, keys=10_000),
            self.prepare(given.keys),
        )
        before = puts.drive(given.seconds, 0.3)
        with puts.start(600, 0.3) as generator:
            time.sleep(0.4)
            commit()
            self.read_back(given.keys)
            during = report_of(generator, stop=True)
        self.bench.results.check_requests("other puts", [before, during])
        self.bench.settle(self.kahuna, window_s=0.25)
        return before["latency_us"]["p99"] / 1000, during["latency_us"]["p99"] / 1000


def say_ratio(bench: Bench, name: str, unit: str, pairs: list[tuple[float, float]]) -> None:
    baselines, values = zip(*pairs)
    bench.results.say(
        name,
        f"{Spread.of(values):.2f} {unit} beside {Spread.of(baselines):.2f} {unit}: {ratio(values, baselines):.1f} times",
        values=values,
        baselines=baselines,
    )


def measure(bench: Bench) -> None:
    given, kahuna = bench.options, Kahuna(bench, protocols=["http"])
    few = max(given.keys // 10, 1)
    for way in given.ways:
        transactions, nodes = Transactions(bench, kahuna, way), kahuna.cluster.nodes
        transactions.cost(few)  # the first use of a code path is slower
        for node in nodes:
            Path(f"/proc/{node.pid}/clear_refs").write_text("5")  # resets the peak
        before = max(node.memory_mib() for node in nodes)
        small, large = alternate(given.rounds, [partial(transactions.cost, count) for count in (few, given.keys)])
        for column, name in enumerate(["time", "processor time"]):
            say_ratio(
                bench,
                f"{way}, {name} of {given.keys:,} keys beside {few:,}",
                "s",
                [(a[column], b[column]) for a, b in zip(small, large)],
            )
        peak = max(node.memory_mib("VmHWM") for node in nodes)
        bench.results.say(
            f"{way}, peak memory of a node", f"{peak:.0f} MiB, from {before:.0f} MiB", peak_mib=peak, before_mib=before
        )
        say_ratio(
            bench,
            f"{way}, p99 of other puts beside before",
            "ms",
            [transactions.other_puts() for _ in range(given.rounds)],
        )
