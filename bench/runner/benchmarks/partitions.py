"""Splits and the growth of a cluster, under an open loop of puts.

split: all puts go to one bucket. Prints the longest wait in 1.5 s around its split, beside 1.5 s without a split.
grow: three nodes join three. Prints the latency before and meanwhile, and the nodes' bytes at the end.
"""

import time
from argparse import ArgumentParser

from .. import options
from ..bench import Bench
from ..loads import Generator, kahuna_bench, report_of
from ..rounds import Spread, quotient
from ..servers import Kahuna

WINDOW_S = 1.5  # a longer window would hide the split's pause among other stalls


def declare(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("program", type=options.program, metavar="KAHUNA")
    add("figure", choices=["split", "grow"])
    add("--mib", type=options.count, help="data in the cluster (split: 256, grow: 2048)")
    add("--rate", type=options.count, default=5000, help="puts a second (%(default)s)")
    add("--splits", type=options.count, default=15, help="split: rounds (%(default)s)")
    add("--timeout", "--patience", type=options.count, default=600, help="grow: seconds for the moves (%(default)s)")
    options.add_servers(parser, loops=0)


def puts(bench: Bench, kahuna: Kahuna, prefix: str) -> Generator:
    return kahuna_bench(bench.options, kahuna, "put", "--rate", bench.options.rate, "--clients", 16, prefix=prefix)


def split(bench: Bench, kahuna: Kahuna) -> None:
    without, around = [], []
    for bucket in range(bench.options.splits):  # the first load writes the bucket, so the order is fixed
        load = puts(bench, kahuna, f"hot{bucket}/")
        without.append(load.drive(WINDOW_S, 1))
        with load.start(WINDOW_S, 1) as generator:
            time.sleep(1.4)
            kahuna.run("split", f"hot{bucket}/00005000")
            if generator.poll() is not None:
                bench.results.warn(
                    f"split {bucket + 1} has outlasted its load, so its pause may be longer than measured"
                )
            around.append(report_of(generator))
    for name, reports in ("without a split", without), ("with a split", around):
        waits = Spread.of(each["latency_us"]["max"] / 1000 for each in reports)
        bench.results.say(
            name,
            f"longest wait {waits:.1f} ms; {sum(each['operations'] for each in reports)} puts, "
            f"{bench.results.check_requests(name, reports)} failed",
            longest_ms=waits,
            rounds=reports,
        )


def print_sizes(bench: Bench, name: str, sizes: list[int]) -> None:
    bench.results.say(
        name, f"{[size >> 20 for size in sizes]} MiB; most / least {quotient(max(sizes), min(sizes)):.2f}", bytes=sizes
    )


def grow(bench: Bench, kahuna: Kahuna) -> None:
    load = puts(bench, kahuna, "put-")
    before = load.drive(15, 1)
    with load.start(bench.options.timeout + 60, 1) as generator:
        time.sleep(1)
        began, calm = time.monotonic(), 0
        for node in kahuna.spares:
            node.start()
        while True:
            time.sleep(1)
            kahuna.cluster.check()
            survey = kahuna.json("partitions")
            sizes = [node["bytes"] for node in survey["nodes"]]
            is_even = len(sizes) == 6 and max(sizes) <= 1.3 * min(sizes)
            calm = calm + 1 if is_even and not any(each["moving"] for each in survey["partitions"]) else 0
            if calm == 3 or time.monotonic() > began + bench.options.timeout:
                break
        took, during = time.monotonic() - began, report_of(generator, stop=True)
    bench.results.latencies("before", before)
    bench.results.latencies("during", during)
    p99, count = quotient(during["latency_us"]["p99"], before["latency_us"]["p99"]), len(survey["partitions"]) - 1
    bench.results.say(
        "growth",
        f"{'even' if calm else 'NOT even'} after {took:.0f} s, with {count} partitions; p99 during / before {p99:.2f}",
        even=calm > 0,
        seconds=took,
        partitions=count,
        p99_ratio=p99,
    )
    print_sizes(bench, "replicas", sizes)
    bench.settle(kahuna, window_s=5)  # a compaction follows the last move
    print_sizes(bench, "files of the stores", [node["status"]["store_bytes"] for node in kahuna.json("status")])


def measure(bench: Bench) -> None:
    grows = bench.options.figure == "grow"
    kahuna, mib = Kahuna(bench, spare=3 if grows else 0), bench.options.mib or (2048 if grows else 256)
    bench.fill(kahuna_bench(bench.options, kahuna, "get", keys=16 * mib, value_size=64 << 10, prefix="fill-"))
    bench.warm(kahuna)
    bench.settle(kahuna)
    (grow if grows else split)(bench, kahuna)
