"""Memory, descriptors and latency over hours, while names churn and a fault strikes each minute.

n1 is paused but never restarted, so it shows a leak. The other nodes are also stopped and killed.
The table has the medians of each quarter of the run. Deleted keys stay on the disk for a day: see `bench/run week`.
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
from ..results import note, print_rows
from ..servers import Kahuna

FAULT_S, PROBES = 3, 9
FAULTS = (
    (1, signal.SIGKILL),
    (0, signal.SIGSTOP),
    (2, signal.SIGTERM),
    (1, signal.SIGSTOP),
    (2, signal.SIGKILL),
)  # by node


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


def measure(bench: Bench) -> None:
    cluster = Kahuna(
        bench,
        "Kahuna",
        "--memory-mib",
        256,
        "--retention-s",
        10,
        "--etcd-history",
        10,
        "--partitions",
        4,
        protocols=["http", "redis", "etcd"],
    ).cluster
    samples, stop, began = [], threading.Event(), time.monotonic()
    with ThreadPoolExecutor(len(STEPS_PER_S)) as pool:
        loads = {step.__name__: pool.submit(repeat, cluster, step, stop) for step in STEPS_PER_S}
        try:
            for minute, fault in zip(range(1, bench.options.minutes + 1), itertools.cycle(FAULTS)):
                inject(cluster, *fault)
                time.sleep(max(0, began + 60 * minute - time.monotonic()))
                cluster.check()
                samples.append(until("n1 answers", lambda: sample(cluster), ignoring=ERRORS))
                note(f"minute {minute}: " + "; ".join(f"{name} {value:.1f}" for name, value in samples[-1].items()))
        finally:
            stop.set()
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
