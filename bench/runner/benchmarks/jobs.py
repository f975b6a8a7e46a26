"""A real job queue, BullMQ, on a cluster: alone, beside an older release, or beside one Redis that syncs each write.

20 producers add jobs while four workers finish them. The jobs do nothing, and the queue keeps the last 1,000 completed ones.
The producers stop after --seconds, and pause while 2,000 jobs wait. A turn lasts until its last job is finished.
An operation is a completed job, and p50 and p99 are the times to add one. `failed` counts failed, refused and unfinished jobs.
"""

import json
import math
import os
import time
from argparse import ArgumentParser
from collections.abc import Callable
from pathlib import Path

from harness import run
from harness.packages import npm_packages
from harness.resp import Client

from .. import options, servers
from ..bench import Bench
from ..loads import Load, Report, background, report_of
from ..results import note
from ..system import System

PROGRAM = options.ROOT / "bench/jobs/load.js"
PACKAGES = options.ROOT / "tests/redis_clients/node"  # pins the version
PRODUCERS, WORKERS, KEPT, BACKLOG_MAX = 20, 4, 1000, 2000
STALL_S = 30  # a turn without progress ends after this time
LEADERS_S = 180  # the longest wait for the leaders; less for short rounds
REPLICAS = 3
WRONG_USAGE = 2  # an exit status of kahuna


def declare(parser: ArgumentParser) -> None:
    options.add_program(parser)
    add = parser.add_argument
    add("--old", type=options.program, help="another binary, whose cluster takes turns too")
    add("--redis", action="store_true", help="one Redis with `appendfsync always` takes turns too")
    add("--nodes", type=options.count, default=3, help="of each cluster; 3 or more (%(default)s)")
    add("--concurrency", type=options.count, default=5, help="of each worker (%(default)s)")
    add(
        "--leaders",
        choices=("together", "spread"),
        help="runs `kahuna partitions leaders` on each cluster whose binary has it",
    )
    add(
        "--sentinel",
        action="store_true",
        help="the clients use the node that Sentinel names, in place of the first node",
    )
    options.add_rounds(parser, 4)
    options.add_servers(parser)


def install_bullmq(bench: Bench) -> Path:
    """Returns the folder that has node_modules. Only the first call on a machine needs the network."""
    for program in "node", "npm":
        options.require(program, "apt install nodejs npm")
    folder = npm_packages(Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "kahuna/bullmq", PACKAGES)
    version = json.loads((folder / "node_modules/bullmq/package.json").read_text())["version"]
    bench.results.version("BullMQ", f"{version} on Node.js {run('node', '--version').stdout.strip()}")
    return folder


class Jobs(Load):
    """All turns on a system use one queue."""

    def __init__(self, bench: Bench, system: System, folder: Path, stall_s: float = STALL_S) -> None:
        super().__init__(system, self._drive)
        self.bench, self.folder, self.stall_s = bench, folder, stall_s

    def port(self) -> int:
        first = int(self.system.endpoints["redis"].split(",")[0].rpartition(":")[2])
        if not (self.bench.options.sentinel and isinstance(self.system, servers.Kahuna)):
            return first
        with Client(first) as client:
            return int(client("SENTINEL", "get-master-addr-by-name", "mymaster")[1])

    def _drive(self, seconds: float, _: float) -> Report:
        settings = {
            "port": self.port(),
            "seconds": seconds,
            "producers": PRODUCERS,
            "workers": WORKERS,
            "kept": KEPT,
            "concurrency": self.bench.options.concurrency,
            "backlog_max": BACKLOG_MAX,
            "stall_s": self.stall_s,
        }
        with background("node", PROGRAM, self.folder, json.dumps(settings)) as generator:
            report = report_of(generator)
        for error in report["errors"]:
            self.bench.results.warn(f"BullMQ on {self.system.name}: {error}")
        return report

    def fill_history(self) -> None:
        """Completes KEPT jobs. From then on each completion also removes an old job, which costs more."""
        note(f"{self.system.name}: completing the first {KEPT:,} jobs")
        completed = 0
        while completed < KEPT:
            report = self.drive(1, 0)
            if (
                self.bench.results.check_requests(f"warm-up of {self.system.name}", [report])
                or not report["operations"]
            ):
                return
            completed += report["operations"]


def choose_policy(bench: Bench, kahuna: servers.Kahuna) -> str:
    """Applies --leaders, and returns the cluster's policy. A binary without `partitions leaders` always spreads them."""
    wanted: str | None = bench.options.leaders
    if not wanted:
        return "together" if "together" in run(kahuna.cluster.program, "partitions", "--help").stdout else "spread"
    done = run(*kahuna.command("partitions", "leaders", wanted), check=False, timeout_s=None)
    if done.returncode == WRONG_USAGE:
        if wanted != "spread":
            bench.results.warn(f"--leaders does not apply to {kahuna.name}: its binary has no `partitions leaders`")
        return "spread"
    if done.returncode:
        raise options.Failure(f"`partitions leaders {wanted}` failed on {kahuna.name}: {done.stderr.strip()}")
    return wanted


def follows(policy: str, counts: list[int]) -> bool:
    """`counts` are the leaders of each node."""
    if policy == "spread":
        return max(counts) <= math.ceil(sum(counts) / len(counts)) + 1
    return sum(map(bool, counts)) <= len(counts) - (
        REPLICAS - 1
    )  # without any two nodes, each partition still has a replica


def await_leaders(read: Callable[[], list[int]], policy: str, calm_s: float, timeout_s: float) -> bool:
    """Waits until the leaders follow the policy, and their counts have not changed for `calm_s`. False: the time ran out."""
    counts, changed, end = read(), time.monotonic(), time.monotonic() + timeout_s
    while not follows(policy, counts) or time.monotonic() - changed < calm_s:
        if time.monotonic() > end:
            return False
        time.sleep(calm_s / 5)
        if (latest := read()) != counts:
            counts, changed = latest, time.monotonic()
    return True


def warm_clusters(bench: Bench, clusters: list[servers.Kahuna]) -> None:
    """Also waits for the leaders. Elections place them at random, and the puts of the warm-up can spread them."""
    policies = {kahuna: choose_policy(bench, kahuna) for kahuna in clusters}
    bench.warm(*clusters)
    calm_s = min(bench.options.seconds, options.ROUND_S)
    timeout_s = LEADERS_S * calm_s / options.ROUND_S
    for kahuna, policy in policies.items():
        note(f"{kahuna.name}: waiting until the leaders are {policy}")
        if not await_leaders(kahuna.leader_counts, policy, calm_s, timeout_s):
            bench.results.warn(f"the leaders of {kahuna.name} were not {policy} {timeout_s:g} s after the warm-up")


def measure(bench: Bench) -> None:
    given = bench.options
    if given.nodes < REPLICAS or given.warmup:
        raise options.Failure(f"--nodes must be {REPLICAS} or more, and the job queue has no --warmup")
    folder = install_bullmq(bench)
    redis = [servers.redis(bench, "Redis with syncs", *servers.REDIS_SYNCS)] if given.redis else []
    programs = {"old": given.old, "new": given.program} if given.old else {"Kahuna": given.program}
    clusters = [
        servers.Kahuna(bench, name, program=program, size=given.nodes, protocols=["redis"])
        for name, program in programs.items()
    ]
    warm_clusters(bench, clusters)
    loads = {system.name: Jobs(bench, system, folder) for system in (*redis, *clusters)}
    for load in loads.values() if given.seconds >= options.ROUND_S else ():
        load.fill_history()
    before = [kahuna.leader_counts() for kahuna in clusters]
    *baselines, last = loads
    bench.compare("BullMQ jobs", loads, [(last, baseline) for baseline in baselines])
    print()
    for kahuna, counts in zip(clusters, before):
        after, node = kahuna.leader_counts(), kahuna.cluster.ports("redis").index(loads[kahuna.name].port()) + 1
        bench.results.say(
            f"leaders of {kahuna.name}",
            f"{counts} by node before the rounds, {after} after; the clients use node {node}",
            before=counts,
            after=after,
            clients_node=node,
        )
