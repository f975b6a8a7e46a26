"""Nodes with all ports open, on free ports of this machine. The first argument of a test is the program."""

import contextlib
import http.client
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time
import unittest
from collections.abc import Callable
from typing import Any

TESTS = pathlib.Path(__file__).resolve().parent.parent
sys.path.append(str(TESTS))
from nodes import free_ports  # noqa: E402

PROGRAM = os.path.abspath(sys.argv.pop(1))
PORTS = ("listen", "http", "redis", "etcd")


def until(what: str, holds: Callable[[], object]) -> None:
    end = time.monotonic() + 120
    while not holds():
        assert time.monotonic() < end, f"did not happen: {what}"
        time.sleep(0.05)


def fetch(port: int, path: str, body: object = None, method: str = "POST") -> tuple[int, str]:
    """GET, or `method` if there is a body."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=120)) as connection:
        method, text = ("GET", None) if body is None else (method, json.dumps(body))
        connection.request(method, path, text, {"content-type": "application/json"})
        response = connection.getresponse()
        return response.status, response.read().decode()


class Node:
    def __init__(self, name: str, place: pathlib.Path, ports: list[int]) -> None:
        self.name, self.data, self.log_file = name, place / name, place / f"{name}.log"
        self.ports = dict(zip(PORTS, ports))
        self.address = f"127.0.0.1:{self.ports['listen']}"
        self.process: subprocess.Popen[bytes] | None = None

    def start(self, *flags: str) -> None:
        words = [PROGRAM, "server", "--name", self.name, "--data", str(self.data), "--partitions", "2"]
        words += [f"--{name}=127.0.0.1:{port}" for name, port in self.ports.items()]
        with open(self.log_file, "w") as log:
            self.process = subprocess.Popen([*words, "--backup-dir", f"{self.data}.backups", *flags], stderr=log)

    def log(self) -> str:
        return self.log_file.read_text(errors="replace")

    def runs(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def await_log(self, words: str) -> None:
        until(f"{self.name} logs {words}", lambda: words in self.log() or not self.runs())
        assert words in self.log(), self.log()

    def wait(self) -> int:
        assert self.process
        return self.process.wait(120)

    def terminate(self) -> int:
        assert self.process
        self.process.terminate()
        return self.wait()

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.wait()


class WithNodes(unittest.TestCase):
    """Each test has four nodes that are not started yet. The first three are the founders."""

    def setUp(self) -> None:
        self.place = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="kahuna-operations-")))
        ports = free_ports(4 * len(PORTS))
        self.nodes = [Node(f"n{i + 1}", self.place, ports[i::4]) for i in range(4)]
        self.founders = self.nodes[:3]
        self.founding = "--founders=" + ",".join(f"{node.name}={node.address}" for node in self.founders)
        for node in self.nodes:
            self.addCleanup(node.kill)

    def kahuna(self, *words: str, at: Node | None = None, feed: str = "") -> subprocess.CompletedProcess[str]:
        endpoints = ",".join(node.address for node in ([at] if at else self.founders))
        return subprocess.run([PROGRAM, *words, "--endpoints", endpoints], input=feed, capture_output=True, text=True, timeout=120)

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
        return json.loads(self.kahuna(*words, "--json").stdout)

    def await_cluster(self) -> None:
        until("the cluster takes writes", lambda: self.kahuna("put", "ready", "1").returncode == 0)

    def start_cluster(self) -> None:
        for node in self.founders:
            node.start(self.founding)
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
