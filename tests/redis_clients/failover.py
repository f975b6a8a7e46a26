"""Released clients in their Sentinel mode go on counting when their master is lost. run.py calls it.

Each program takes a host and the Sentinels' ports, and prints each reply of INCR.
"""

import contextlib
import itertools
import re
import time
from collections.abc import Mapping, Sequence

from harness import Cluster, Node, Process, until
from harness.resp import Client


def counts(client: Process) -> list[int]:
    return [int(count) for count in re.findall(r"^count (\d+)\n", client.log(), re.MULTILINE)]


def await_progress(clients: list[Process], cause: str) -> None:
    began = time.monotonic()
    seconds: dict[str, float] = {}
    goals = {client: len(counts(client)) + 3 for client in clients}

    def all_count() -> bool:
        for client, goal in goals.items():
            client.check()
            if client.name not in seconds and len(counts(client)) >= goal:
                seconds[client.name] = time.monotonic() - began
        return len(seconds) == len(clients)

    until(f"all clients count after {cause}", all_count)
    print(f"works    after {cause}: " + ", ".join(f"{name} {each:.1f} s" for name, each in seconds.items()), flush=True)


def master_of(cluster: Cluster) -> Node:
    with Client(cluster.ports("redis")[0]) as sentinel:
        _, port = until("a master is named", lambda: sentinel("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"))
    return cluster.nodes[cluster.ports("redis").index(int(port))]


def check_failover(cluster: Cluster, ready: Mapping[str, Sequence[object]]) -> None:
    with contextlib.ExitStack() as stack:
        master_of(cluster)
        clients = [
            stack.enter_context(Process(*words, "127.0.0.1", *cluster.ports("redis"), name=name))
            for name, words in ready.items()
        ]
        await_progress(clients, "the start")
        for cause, lose, restore in (("a pause", Node.pause, Node.resume), ("kill -9", Node.kill, Node.start)):
            master = master_of(cluster)
            lose(master)
            await_progress(clients, cause)
            restore(master)
            cluster.await_ready()
        for client in clients:
            assert all(a < b for a, b in itertools.pairwise(counts(client))), f"{client.name} has lost an increment"
