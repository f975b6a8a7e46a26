"""Memory, descriptors and latency over hours, while names churn. Each minute a fault strikes during a greedy load.

n1 is paused but never restarted, so it shows a leak. The other nodes are also stopped and killed.
The table has the medians of each quarter of the run. The run fails if a node's peak exceeds its `--memory-mib`.
Deleted keys stay on the disk for a day: see `bench/run week`.
"""

import itertools
import random
import signal
import statistics
import threading
import time
from argparse import ArgumentParser
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from harness import Cluster, until
from harness.ports import HOST

from .. import options
from ..bench import Bench
from ..churn import ERRORS, STEPS_PER_S, Session, Step, new_name
from ..greedy import greedy_load
from ..loads import report_of
from ..results import note, print_rows
from ..servers import Kahuna

MEMORY_MIB = 256
FAULT_S, GREEDY_S, PROBES = 3, 12, 9
PEAK = "highest peak of a node, MiB"
FAULTS = (
    (1, signal.SIGKILL),
    (0, signal.SIGSTOP),
    (2, signal.SIGTERM),
    (1, signal.SIGSTOP),
    (2, signal.SIGKILL),
)  # by node
# The loads and their protocols. Their number shares no factor with that of the faults, so each load meets each fault.
GREEDY = (
    ("puts", "native"),
    ("large", "native"),
    ("lists", "native"),
    ("puts", "redis"),
    ("transactions", "native"),
    ("large", "http"),
)


def declare(parser: ArgumentParser) -> None:
    options.add_program(parser)
    parser.add_argument("--minutes", type=options.count, default=120, help="(%(default)s)")
    options.add_servers(parser, loops=2)


def repeat(cluster: Cluster, step: Step, stop: threading.Event) -> Counter[str]:
    """Counts the outcomes. The client moves to a random node after an error, and every 100 steps."""
    outcomes, due = Counter[str](), time.monotonic()
    while not stop.is_set():
        try:
            with Session(HOST, random.choice(cluster.nodes).ports) as session:
                for _ in range(100):
                    due = max(due + 1 / STEPS_PER_S[step], time.monotonic() - 1)
                    if stop.wait(due - time.monotonic()):
                        break
                    step(session)
                    outcomes["succeeded"] += 1
        except ERRORS as error:
            outcomes[f"{type(error).__name__}: {str(error)[:60]}"] += 1
    return outcomes


def inject(cluster: Cluster, index: int, number: signal.Signals) -> None:
    node = cluster.nodes[index]
    if number == signal.SIGSTOP:
        node.pause()
        time.sleep(FAULT_S)
        node.resume()
    else:
        node.stop(number)
        time.sleep(FAULT_S)
        node.start()


def median_ms(request: Callable[[], object]) -> float:
    def once() -> float:
        began = time.monotonic()
        request()
        return (time.monotonic() - began) * 1000

    return statistics.median(once() for _ in range(PROBES))


def sample(cluster: Cluster) -> dict[str, float]:
    with Session(HOST, cluster.nodes[0].ports) as session:
        metrics = session.metrics()
        return {
            "memory of n1, MiB": cluster.nodes[0].memory_mib(),
            "its caches and buffers, MiB": sum(
                value for name, value in metrics.items() if name.startswith("kahuna_memory_bytes")
            )
            / 2**20,
            "its descriptors": metrics["process_open_fds"],
            "its store, MiB": metrics["kahuna_store_bytes"] / 2**20,
            "SET, ms": median_ms(lambda: session.redis("SET", new_name(), 1, "EX", 1)),
            "KEYS, ms": median_ms(lambda: session.redis("KEYS", "session:*")),
            "list of locks, ms": median_ms(lambda: cluster.run("locks")),
            "scan of a bucket, ms": median_ms(
                lambda: session.call("/kahuna.v1.Transactions/Read", range={"bucket": "workers"})
            ),
        }


def peak_mib(cluster: Cluster) -> float:
    """A restart resets the peak of a node."""
    return max(node.memory_mib("VmHWM") for node in cluster.nodes)


def disturb(bench: Bench, system: Kahuna, minute: int) -> dict[str, float]:
    """Runs the minute's greedy load, and injects its fault in the middle."""
    cluster = system.cluster
    with greedy_load(bench.options, system, *GREEDY[minute % len(GREEDY)]).start(GREEDY_S, 0) as generator:
        time.sleep(GREEDY_S / 2)
        before = peak_mib(cluster)
        inject(cluster, *FAULTS[minute % len(FAULTS)])
        report = report_of(generator)
    return {PEAK: max(before, peak_mib(cluster)), "greedy operations": report["operations"]}


def measure(bench: Bench) -> None:
    flags = "--memory-mib", MEMORY_MIB, "--retention-s", 10, "--etcd-history", 10, "--partitions", 4
    system = Kahuna(bench, "Kahuna", *flags, protocols=["http", "redis", "etcd"])
    bench.fill(greedy_load(bench.options, system, "lists", "native"))
    cluster, samples, stop, began = system.cluster, [], threading.Event(), time.monotonic()
    with ThreadPoolExecutor(len(STEPS_PER_S)) as pool:
        loads = {step.__name__: pool.submit(repeat, cluster, step, stop) for step in STEPS_PER_S}
        try:
            for minute in range(bench.options.minutes):
                greedy = disturb(bench, system, minute)
                time.sleep(max(0, began + 60 * (minute + 1) - time.monotonic()))
                cluster.check()
                samples.append(until("n1 answers", lambda: sample(cluster), ignoring=ERRORS) | greedy)
                note(f"minute {minute + 1}: " + "; ".join(f"{name} {value:.1f}" for name, value in samples[-1].items()))
        finally:
            stop.set()
    peak = max(each[PEAK] for each in samples)
    bench.results.say("peak", f"{peak:.0f} MiB on a node with --memory-mib {MEMORY_MIB}", mib=peak)
    if peak > MEMORY_MIB:
        bench.results.failed = True
        bench.results.warn("a node has exceeded its --memory-mib")
    for name, load in loads.items():
        bench.results.say(name, str(dict(load.result().most_common(5))), **load.result())
    bench.results.figures["minutes"] = samples
    spans = list(itertools.pairwise(sorted({len(samples) * quarter // 4 for quarter in range(5)})))
    print_rows(
        [
            ["minutes", *(f"{first + 1} to {end}" for first, end in spans)],
            *(
                [name, *(f"{statistics.median(each[name] for each in samples[first:end]):.1f}" for first, end in spans)]
                for name in samples[0]
            ),
        ]
    )
