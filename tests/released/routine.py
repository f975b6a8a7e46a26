#!/usr/bin/env python3
"""routine.py KAHUNA: follows the manual under load. It upgrades from the last release, turns on TLS and users, replaces the CA, grows to five
nodes and shrinks to three. No native request may fail, and a lock keeps its token."""

import contextlib
import http.client
import itertools
import pathlib
import ssl
import sys
import tempfile
import threading
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from etcd.caller import Caller
from etcd.caller import Refused as EtcdRefused
from harness import Cluster, Node, run, until
from harness.resp import Client, Refused, Unanswered
from released.programs import require_program
from released.releases import LAST
from security.secured import PROGRAM, issue, read, write

UNAVAILABLE = 14  # a code of gRPC


class Clients:
    """One client of each protocol. They read their settings before each step."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.stop = cluster, threading.Event()
        self.has_tls, self.token = False, ""
        self.steps = {self.native: 0, self.redis: 0, self.etcd: 0}
        self.threads: list[Future[None]] = []
        self.lock = self.verb("lock", "leader", "--owner=app", "--ttl=20s")

    def verb(self, *words: object) -> str:
        flags = [*(["--tls-ca=trusted.pem"] if self.has_tls else []), *(["--token-file=token"] if self.token else [])]
        return str(
            run(PROGRAM, *words, "--endpoints", ",".join(self.cluster.addresses()[:3]), "--timeout=15", *flags).stdout
        )

    def context(self) -> ssl.SSLContext | None:
        return ssl.create_default_context(cafile="trusted.pem") if self.has_tls else None

    def native(self, _: Node) -> bool:
        assert self.verb("add", "counter", 1) == f"{self.steps[self.native] + 1}\n"
        self.verb("renew", "leader", "--owner=app", "--ttl=20s")
        return True

    # The clients of Redis and etcd go on to the next node when theirs stops.
    def redis(self, node: Node) -> bool:
        with contextlib.suppress(Refused, Unanswered, OSError), Client(node.ports["redis"], self.context()) as client:
            if self.token:
                client("AUTH", self.token)
            assert client("INCR", "visits") > self.steps[self.redis]
            return True
        return False

    def etcd(self, node: Node) -> bool:
        try:
            Caller([node.address("etcd")], tls=self.context(), token=self.token)("kv/put", key="key", value="value")
        except (OSError, http.client.HTTPException):
            return False
        except EtcdRefused as error:
            assert error.args[0] == UNAVAILABLE, error
            return False
        return True

    def repeat(self, step: Callable[[Node], bool]) -> None:
        for node in itertools.cycle(self.cluster.nodes[:3]):
            if self.stop.wait(0.05):
                return
            self.steps[step] += step(node)

    def stage(self, name: str) -> None:
        """Waits until each client has begun and finished a step."""
        print(name, flush=True)
        before = dict(self.steps)

        def all_go_on() -> bool:
            for thread in filter(Future.done, self.threads):
                thread.result()
            return all(self.steps[step] > count + 1 for step, count in before.items())

        until("each client goes on", all_go_on)


class Operator:
    def __init__(self, cluster: Cluster, clients: Clients) -> None:
        self.cluster, self.clients = cluster, clients

    def roll(self, name: str, flags: Callable[[Node], list[str]]) -> None:
        for node in self.cluster.nodes:
            self.cluster.run("members", "can-stop", node.name, "--wait=2m")
            assert node.stop() == 0
            node.program, node.flags = PROGRAM, [*self.cluster.flags, *flags(node)]
            node.start().await_log("event=serving")
        self.clients.stage(name)

    @staticmethod
    def tls_of(node: Node) -> list[str]:
        return ["--tls-ca=trusted.pem", f"--tls-cert={node.name}.pem", f"--tls-key={node.name}.key"]

    def turn_on_tls(self) -> None:
        issue("ca", "/CN=ca", None)
        write("trusted.pem", read("ca.pem"))
        for node in self.cluster.nodes:
            issue(node.name, f"/OU=kahuna-node/CN={node.name}")
        self.roll("TLS is optional", lambda node: [*self.tls_of(node), "--tls-optional"])
        self.clients.has_tls = True
        self.cluster.client_flags.append("--tls-ca=trusted.pem")
        self.clients.stage("the clients use TLS")
        until("no plain connection is left", lambda: self.cluster.run("tls", "require", check=False).returncode == 0)
        self.clients.stage("TLS is required")

    def turn_on_users(self) -> None:
        for role in "anonymous", "app":
            self.cluster.run("role", "add", role)
            self.cluster.run("role", "grant", role, "write", "")
            self.cluster.run("role", "grant", role, "write", "", "--keyspace=default")
        self.cluster.run("user", "add", "app", "--no-password")
        self.cluster.run("user", "grant", "app", "app")
        write("token", self.cluster.run("user", "add-token", "app", "first").stdout)
        write("password", "a password of root")
        self.roll("users are on", lambda node: [*self.tls_of(node), "--root-password-file=password"])
        self.cluster.client_flags += ["--user=root", "--password-file=password"]
        self.clients.token = read("token").strip()
        self.clients.stage("the clients sign in")
        self.cluster.run("role", "delete", "anonymous")
        self.clients.stage("credentials are required")

    def replace_ca(self) -> None:
        def change(files: Callable[[], None]) -> None:
            seen = [node.log().count("event=tls-reloaded port=native") for node in self.cluster.nodes]
            files()
            until(
                "all nodes have reloaded",
                lambda: all(
                    node.log().count("event=tls-reloaded port=native") > count
                    for node, count in zip(self.cluster.nodes, seen)
                ),
            )
            self.clients.stage("the nodes have new files")

        def reissue() -> None:
            for node in self.cluster.nodes:
                issue(node.name, f"/OU=kahuna-node/CN={node.name}", "new-ca")

        issue("new-ca", "/CN=new-ca", None)
        change(lambda: write("trusted.pem", read("ca.pem") + read("new-ca.pem")))
        change(reissue)
        until(
            "all ports have the new certificates",
            lambda: all(
                f"event=tls-reloaded port={port}" in node.log().rpartition("port=native")[2]
                for node in self.cluster.nodes
                for port in ("redis", "etcd")
            ),
        )
        change(lambda: write("trusted.pem", read("new-ca.pem")))

    def await_state(self, name: str, state: str) -> None:
        until(
            f"{name} is in the state {state}",
            lambda: [each["state"] for each in self.cluster.json("members", "list") if each["name"] == name] == [state],
        )

    def grow_and_shrink(self) -> None:
        for node in self.cluster.add(), self.cluster.add():
            issue(node.name, f"/OU=kahuna-node/CN={node.name}", "new-ca")
            node.start(*self.tls_of(node), "--root-password-file=password")
            self.await_state(node.name, "member")
        self.clients.stage("the cluster has five nodes")
        for node in self.cluster.nodes[3:]:
            self.cluster.run("members", "can-remove", node.name, "--wait=2m")
            self.cluster.run("members", "remove", node.name)
            node.wait()
        self.await_state("n5", "removed")
        self.clients.stage("the cluster has three nodes")


def main() -> int:
    with tempfile.TemporaryDirectory(prefix="kahuna-released-") as scratch:
        old = require_program(LAST.commit, pathlib.Path(scratch))
        with (
            Cluster(
                old, protocols=["redis", "etcd"], flags=["--partitions", 4], client_flags=["--timeout=30"]
            ) as cluster,
            contextlib.chdir(cluster.directory),
            ThreadPoolExecutor(3) as pool,
        ):
            cluster.program = PROGRAM
            until("the keyspace serves", Caller(cluster.addresses("etcd")).serves)
            clients = Clients(cluster)
            clients.threads = [pool.submit(clients.repeat, step) for step in clients.steps]
            try:
                operator = Operator(cluster, clients)
                operator.roll("all nodes are upgraded", lambda _: [])
                operator.turn_on_tls()
                operator.turn_on_users()
                operator.replace_ca()
                operator.grow_and_shrink()
            finally:
                clients.stop.set()
            for thread in clients.threads:
                thread.result()
            assert clients.verb("lock", "leader", "--owner=app", "--ttl=20s") == clients.lock
            print("steps of the native, Redis and etcd clients:", *clients.steps.values())
    return 0


if __name__ == "__main__":
    sys.exit(main())
