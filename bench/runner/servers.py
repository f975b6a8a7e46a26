"""Starts the systems under test with tests/harness. Each runs until the end of the benchmark or of its scope."""

import contextlib
import json
import shutil
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from harness import Cluster, Process, address, redis_server, run
from harness.delay import Delay
from harness.etcd import EtcdCluster, current_etcd, version_of
from harness.packages import Missing

from . import production
from .bench import Bench
from .loads import etcd_load, kahuna_bench
from .options import BUILD, Failure, require
from .system import Flushes, System

START_S = 300
FLUSH_BYTES_MIN = 256 << 10  # a new cluster flushes a few records of its own, which do not count
REDIS_SYNCS = "--appendonly", "yes", "--appendfsync", "always", "--auto-aof-rewrite-percentage", 0


def delay_between(bench: Bench, servers: Sequence[Process], ports: Sequence[int]) -> Delay | None:
    """Applies --delay-ms to servers that have not started yet."""
    if not bench.options.delay_ms or len(servers) == 1:
        return None
    delay = bench.stack.enter_context(contextlib.closing(Delay(ports, bench.options.delay_ms)))
    environment = delay.environment(bench.directory())
    for server in servers:
        server.environment |= environment
    return delay


def check_delay(system: System) -> None:
    """A statically linked server would ignore the library that redirects it."""
    if system.delay and system.delay.bypassed_by(system.pids()):
        raise Failure(f"the nodes of {system.name} bypass the delay: use a dynamically linked binary")


class Kahuna(System):
    """Has `size` founders, and `spare` nodes that the benchmark starts. `prepare` may change the cluster before its start."""

    def __init__(
        self,
        bench: Bench,
        name: str = "Kahuna",
        *flags: object,
        program: Path | None = None,
        size: int = 3,
        spare: int = 0,
        protocols: Sequence[str] = (),
        loops: int = 0,
        prepare: Callable[[Cluster], object] = lambda _: None,
    ) -> None:
        options, program = bench.options, program or bench.options.program
        if options.production:
            production.check_environment(program)
        bench.results.version(name, f"{run(program, '--version').stdout.strip()} ({program})")
        cluster = Cluster(
            program,
            size,
            protocols=protocols,
            flags=[*flags, *options.flag],
            directory=bench.directory(),
            first_port=bench.first_port((size + spare) * (1 + len(protocols))),
        )
        bench.stack.callback(cluster.close)
        super().__init__(name, cluster.nodes, {protocol: cluster.endpoints(protocol) for protocol in cluster.protocols})
        self.cluster, self.spares = cluster, [cluster.add() for _ in range(spare)]
        self.keeps_defaults: bool = options.production
        for node in cluster.nodes:
            if not self.keeps_defaults:  # variables, so that --flag overrides them
                node.environment |= {
                    "KAHUNA_LOOPS": str(loops or options.loops),
                    "KAHUNA_LOG_LEVEL": "info" if options.verbose else "error",
                }
            if options.verbose:
                bench.stack.callback(lambda its: print(its.log(), file=sys.stderr), node)
        prepare(cluster)
        self.client_flags, self.delay = cluster.client_flags, delay_between(bench, cluster.nodes, cluster.ports())
        self.flushes = Flushes(
            [node.data / "engine" for node in cluster.founders], (".sst", ".full", ".delta"), FLUSH_BYTES_MIN
        )
        self.write = lambda seconds: kahuna_bench(options, self, "put", "--connections", 4, "--pipeline", 256).drive(
            seconds, 0
        )
        for node in cluster.founders:
            node.start()
        cluster.await_ready(START_S)
        check_delay(self)
        bench.add(self)

    def place_leaders(self) -> None:
        """Gives the leaders fixed nodes, unless --production is given. Elections spread them unevenly, which changes the size of batches."""
        if self.keeps_defaults:
            return
        nodes = self.cluster.founders
        for partition in self.json("status")[0]["status"]["partitions"]:
            self.run("move-leader", partition["id"], nodes[partition["id"] % len(nodes)].name)

    def leader_counts(self) -> list[int]:
        """How many partitions each founder leads, by its own report."""
        statuses = {
            each["status"]["name"]: each["status"]["partitions"] for each in self.json("status") if "status" in each
        }
        return [
            sum(partition.get("role") == "leader" for partition in statuses.get(node.name, []))
            for node in self.cluster.founders
        ]

    def command(self, *arguments: object) -> list[object]:
        """A verb of the servers' own binary."""
        return [
            self.cluster.program,
            *arguments,
            "--endpoints",
            self.endpoints["native"],
            "--timeout",
            60,
            *self.cluster.client_flags,
        ]

    def run(self, *arguments: object) -> str:
        return str(run(*self.command(*arguments), timeout_s=None).stdout)

    def json(self, *arguments: object) -> Any:
        return json.loads(self.run(*arguments, "--json"))


def etcd(bench: Bench, name: str = "etcd") -> System:
    options = bench.options
    try:
        program = options.etcd or current_etcd()
    except Missing as error:
        raise Failure(f"{error}; or name another etcd with --etcd") from error
    bench.results.version(name, f"{version_of(program)} ({program})")
    cluster = bench.stack.enter_context(
        EtcdCluster(
            program,
            flags=[f"--quota-backend-bytes={8 << 30}", "--logger=zap", "--log-level=error"],
            directory=bench.directory(),
            first_port=bench.first_port(6),
            delay_ms=options.delay_ms,
        )
    )
    # etcd commits its store ten times a second. Its slow cycle is the snapshot, after which it trims its log.
    flushes = Flushes([cluster.directory / node.name / "member/snap" for node in cluster.nodes], [".snap"])
    system = System(name, cluster.nodes, {"etcd": cluster.endpoints()}, cluster.delay, flushes=flushes)
    system.write = lambda seconds: etcd_load(options, system, "put", "--connections", 256).drive(seconds, 0)
    check_delay(system)
    bench.add(system)
    return system


def redis(bench: Bench, name: str, *flags: object) -> System:
    require("redis-server", "apt install redis-server")
    bench.results.version(name, run("redis-server", "--version").stdout.partition(" sha=")[0])
    server, port = bench.stack.enter_context(redis_server(*flags, parent=bench.options.dir))
    system = System(name, [server], {"redis": address(port)})
    bench.add(system)
    return system


def choose_client(bench: Bench, *programs: Path) -> None:
    """Lets the first program that can write the keys beforehand send all loads. It is copied, so no server shares its pages."""
    for program in *programs, BUILD / "bin/kahuna":
        if program.exists() and "--fill" in run(program, "bench", "--help").stdout:
            bench.results.version("client", str(program))
            copy = Path(shutil.copy(program, bench.directory()))
            # The archive's program finds its libraries only in its own place.
            bench.options.program = copy if run(copy, "--version", check=False).returncode == 0 else program
            return
    raise Failure("the load needs a newer binary, which has `kahuna bench --fill`: run ./dev build")
