"""Nodes with all ports open. The first argument of a test is the program."""

import contextlib
import http.client
import json
import os
import pathlib
import subprocess
import sys
import unittest
from typing import Any

from harness import Cluster, Node, run, until

TESTS = pathlib.Path(__file__).resolve().parent.parent
PROGRAM = os.path.abspath(sys.argv.pop(1))


def fetch(port: int, path: str, body: object = None, method: str = "POST") -> tuple[int, str]:
    """GET, or `method` if there is a body."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=120)) as connection:
        method, text = ("GET", None) if body is None else (method, json.dumps(body))
        connection.request(method, path, text, {"content-type": "application/json"})
        response = connection.getresponse()
        return response.status, response.read().decode()


class WithNodes(unittest.TestCase):
    """Each test has four nodes that are not started yet. The first three are the founders."""

    def setUp(self) -> None:
        cluster = Cluster(PROGRAM, protocols=["http", "redis", "etcd"], flags=["--partitions", 2])
        self.addCleanup(cluster.close)
        self.addCleanup(cluster.check)
        cluster.add().founders = []
        self.place, self.nodes, self.founders = cluster.directory, cluster.nodes, cluster.nodes[:3]
        for node in self.nodes:
            node.flags += ["--backup-dir", f"{node.data}.backups"]

    def kahuna(self, *words: str, at: Node | None = None, feed: str = "") -> subprocess.CompletedProcess[str]:
        endpoints = ",".join(node.address() for node in ([at] if at else self.founders))
        return run(PROGRAM, *words, "--endpoints", endpoints, input=feed, check=False)

    def done(self, *words: str, feed: str = "") -> str:
        ran = self.kahuna(*words, "--timeout=60", feed=feed)
        self.assertEqual(ran.returncode, 0, (words, ran.stdout, ran.stderr))
        return ran.stdout

    def refused(self, status: int, reason: str, *words: str, feed: str = "") -> None:
        ran = self.kahuna(*words, "--timeout=60", feed=feed)
        self.assertEqual(ran.returncode, status, (words, ran.stdout, ran.stderr))
        self.assertRegex(ran.stdout + ran.stderr, reason)

    def write(self, keys: dict[str, str], *flags: str) -> None:
        self.done("import", "-", *flags, feed="\n".join(json.dumps({"key": key, "value": keys[key]}) for key in keys))

    def json(self, *words: str) -> Any:
        timeout = [] if words[0] in ("status", "members") else ["--timeout=60"]  # these two wait for dead nodes
        return json.loads(self.kahuna(*words, *timeout, "--json").stdout)

    def await_cluster(self) -> None:
        until("the cluster takes writes", lambda: self.kahuna("put", "ready", "1").returncode == 0)

    def start_single(self, *flags: str) -> None:
        """The first node is the whole cluster. This call does not wait for it."""
        self.founders = self.founders[:1]
        self.founders[0].founders = []
        self.founders[0].start(*flags)

    def start_cluster(self) -> None:
        for node in self.founders:
            node.start()
        for node in self.founders:
            node.await_log("event=serving")
        self.await_cluster()
        until("all nodes are connected", lambda: self.kahuna("doctor", "cluster").returncode == 0)

    def await_member(self, name: str, state: str) -> None:
        def is_so() -> bool:
            members = self.json("members", "list")
            states = [each["state"] for each in members if each["name"] == name] if isinstance(members, list) else []
            return states[-1:] == [state]

        until(f"{name} is in the state {state}", is_so)
