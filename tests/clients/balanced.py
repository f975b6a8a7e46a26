#!/usr/bin/env python3
"""balanced.py KAHUNA: the clients for Python, TypeScript and Go behind a load balancer, with the drivers of behaviours.py.

Each client has more waits than one connection of HTTP/2 carries. Its connections then fall silent, and so does each node.
"""

import contextlib
import os
import pathlib
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from balancer import Balancer
from behaviours import Driver, driver_builders, usable
from harness import Cluster

WATCHES, WAITERS, FILES_MAX = 1000, 100, 200


def serves_beside_many_waits(do: Driver) -> None:
    token = do("lock", "~crowd", 60_000, 0)
    do.expect(f"crowd ~crowd {WATCHES} {WAITERS}", "ok")
    do.expect("holder ~crowd", token)
    assert len(os.listdir(f"/proc/{do.process.pid}/fd")) < FILES_MAX, f"{do.name} takes a connection for each wait"
    do.expect("put ~crowd v", 0)
    do.expect("unlock ~crowd", "ok")
    do.expect("gather", WATCHES + WAITERS)


def counts_once(do: Driver, count: int) -> None:
    do.expect("add ~steady/count 1", count)
    do.expect("event", f"~steady/count={count}")


def main(program: str) -> None:
    builders = driver_builders()
    commands = {name: builders[name]() for name in usable(builders)}
    with (
        Cluster(program, protocols=["http"]) as cluster,
        ThreadPoolExecutor(len(commands)) as pool,
        contextlib.ExitStack() as stack,
    ):
        balancers = {name: Balancer(cluster.ports("http" if name == "go" else "native")) for name in commands}
        drivers = [Driver(name, [*commands[name], balancers[name].endpoint]) for name in commands]
        for do in drivers:
            stack.callback(do.end)
        list(pool.map(serves_beside_many_waits, drivers))
        for do in drivers:
            do.expect("watch ~steady/", "ok")
            assert do("lock", "~steady", 30_000, 0).isdigit()
            do("lease", "~leased", "v", 30_000)
            balancers[do.name].drop_answers()
        list(pool.map(counts_once, drivers, [1] * len(drivers)))
        for count, node in enumerate(cluster.nodes, 2):
            node.pause()
            list(pool.map(counts_once, drivers, [count] * len(drivers)))
            node.resume()
        for do in drivers:
            do.expect("get ~leased", "v")
            do.expect("unlock ~steady", "ok")


if __name__ == "__main__":
    server = os.path.abspath(sys.argv[1])
    with tempfile.TemporaryDirectory(prefix="kahuna-balanced-") as place, contextlib.chdir(place):
        main(server)
