#!/usr/bin/env python3
"""The verbs reach one node, and none of the advertised addresses."""

import os
import pathlib
import socket
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, accepts, address, until
from harness.delay import redirect
from harness.ports import HOST
from operations.servers import PROGRAM


class PortForward(unittest.TestCase):
    def setUp(self) -> None:
        """Nothing answers at the advertised ports. Only the nodes' own connections are redirected to the real ones."""
        self.cluster = Cluster(PROGRAM, flags=["--partitions", 4, "--loops", 2])
        self.addCleanup(self.cluster.close)
        self.waiting = self.cluster.add("--join", "wait")
        self.waiting.founders = []
        routes = {}
        for node in self.cluster.nodes:
            port = self.enterContext(socket.create_server((HOST, 0))).getsockname()[1]
            node.peer_address, routes[port] = address(port), node.ports["native"]
        for node in self.cluster.founders:
            node.flags += ["--advertise", node.peer_address]
        environment = redirect(routes, self.cluster.directory)
        environment["ASAN_OPTIONS"] = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
        for node in self.cluster.nodes:
            node.environment |= environment
            node.start()
        self.verb("put", "key", "value")

    def verb(self, name: str, *arguments: object, check: bool = True) -> str:
        return str(self.cluster.run(name, *arguments, "--timeout=60", at=self.cluster.nodes[0], check=check).stdout)

    def await_output(self, text: str, count: int, *arguments: str) -> None:
        until(
            f"{arguments} prints '{text}' {count} times",
            lambda: self.verb(*arguments, check=False).count(text) == count,
        )

    def test_verbs_see_and_change_the_whole_cluster(self) -> None:
        self.assertIn('"value"', self.verb("export"))
        self.await_output("but through n1", 3, "doctor", "cluster")
        self.await_output("no damage", 3, "scrub")
        self.waiting.until("n4 listens", lambda: accepts(self.waiting.ports["native"]))
        self.verb("members", "add", self.waiting.peer_address)
        self.await_output('"relayed_by"', 4, "status", "--json")
        self.cluster.nodes[2].kill()
        self.await_output(f"n3 at {self.cluster.nodes[2].peer_address}", 1, "doctor", "cluster")


if __name__ == "__main__":
    unittest.main()
