#!/usr/bin/env python3
"""mixed_upgrade.py KAHUNA: upgrades a cluster of the last release node by node under load, goes half back, and on again."""

import contextlib
import pathlib
import signal
import sys
import tempfile
import threading

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from etcd.caller import Caller
from harness import TIMEOUT_S, Cluster, Node, until
from released.etcd_loads import EtcdLeases, EtcdTransactions, EtcdWatches
from released.load import Load
from released.native_loads import Scripts, Transactions
from released.programs import require_program
from released.redis_loads import RedisCounter, RedisLists, RedisMulti, RedisScripts, RedisStream
from released.releases import CURRENT_LEVEL, LAST

LOADS: list[type[Load]] = [
    Transactions,
    Scripts,
    RedisCounter,
    RedisMulti,
    RedisScripts,
    RedisLists,
    RedisStream,
    EtcdTransactions,
    EtcdLeases,
    EtcdWatches,
]


class Upgrade:
    """Takes a running cluster of the release through its stages. Verbs use the new program."""

    def __init__(self, cluster: Cluster, new: pathlib.Path, loads: list[type[Load]]) -> None:
        self.cluster, self.old, self.new = cluster, cluster.program, new
        cluster.program = new
        until(f"all nodes have level {LAST.level}", lambda: self.levels() == {LAST.level})
        until("the keyspace serves", Caller(cluster.addresses("etcd")).serves)
        self.loads = [kind(cluster) for kind in loads]

    def levels(self) -> set[int]:
        return {each["status"]["level"] for each in self.cluster.json("status", "--timeout", TIMEOUT_S)}

    def wake(self) -> None:
        for load in self.loads:
            load.wake()

    def stage(self, name: str) -> None:
        """Waits until each load has begun and finished a step at each node."""
        print(name, flush=True)
        starts = {load: next(load.tickets) for load in self.loads}
        self.wake()

        def stalled() -> dict[str, Exception | None]:
            self.cluster.check()
            for load in self.loads:
                load.check_clients()
            return {load.name: load.last_outage for load, start in starts.items() if not load.succeeded_after(start)}

        try:
            until("each load succeeds", lambda: not stalled(), interval_s_max=0.02)
        except AssertionError as error:
            error.add_note(f"The loads without a success, and their last errors: {stalled()}")
            raise

    def lead(self, node: Node, partition: int) -> None:
        until(
            f"{node.name} leads partition {partition}",
            lambda: self.cluster.run("move-leader", partition, node.name, check=False).returncode == 0,
        )

    def replace(self, node: Node, program: pathlib.Path | str, stop: signal.Signals = signal.SIGTERM) -> None:
        self.wake()  # the signal meets requests in flight
        status = node.stop(stop)
        assert status == (0 if stop == signal.SIGTERM else -stop), f"{node.name} has ended with {status}"
        node.program = program
        node.start()
        node.until(f"{node.name} serves", lambda: self.cluster.serves(node))
        self.stage(f"{node.name} runs {'the new program' if program == self.new else 'the release'} after {stop.name}")

    def swap_leaders(self, one: Node, other: Node) -> None:
        """Each partition passes from one program to the other, and transactions span both."""
        for first, second in (one, other), (other, one):
            for partition, node in enumerate([first, first, second]):
                self.lead(node, partition)
            self.stage(f"{first.name} leads meta and partition 1, and {second.name} partition 2")

    def go_forward(self) -> None:
        n1, n2, n3 = self.cluster.nodes
        self.replace(n1, self.new)
        self.swap_leaders(n1, n2)
        self.replace(n2, self.new)
        self.replace(n3, self.new)

    def go_forward_and_half_back(self) -> None:
        n1, n2, n3 = self.cluster.nodes
        self.cluster.run("level", "hold", "--timeout", TIMEOUT_S)
        self.go_forward()
        self.lead(n1, 1)
        self.replace(n1, self.old, signal.SIGKILL)  # the release has to replay the new program's log
        self.replace(n2, self.old)
        self.swap_leaders(n3, n1)
        self.replace(n1, self.new, signal.SIGKILL)
        self.replace(n2, self.new)
        assert self.levels() == {LAST.level}, "the level has risen under a hold"
        self.cluster.run("level", "release", "--timeout", TIMEOUT_S)

    def run(self) -> None:
        stop = threading.Event()
        with contextlib.ExitStack() as clients:
            for load in self.loads:
                clients.enter_context(load.running(stop))
            self.stage("all nodes run the release")
            self.go_forward_and_half_back()
            until(f"all nodes have level {CURRENT_LEVEL}", lambda: self.levels() == {CURRENT_LEVEL})
            self.stage(f"the cluster has level {CURRENT_LEVEL}")
        for load in self.loads:
            load.check(self.cluster.nodes[0])
            print(f"{load.name}: {len(load.acknowledged)} acknowledged, {len(load.unknown)} unknown")


def main() -> int:
    with tempfile.TemporaryDirectory(prefix="kahuna-released-") as scratch:
        old = require_program(LAST.commit, pathlib.Path(scratch))
        with Cluster(old, protocols=["redis", "etcd"], flags=["--partitions", 2, "--balance", "off"]) as cluster:
            Upgrade(cluster, pathlib.Path(sys.argv[1]).absolute(), LOADS).run()
    return 0


if __name__ == "__main__":
    sys.exit(main())
