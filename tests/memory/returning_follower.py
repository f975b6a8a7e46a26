#!/usr/bin/env python3
"""The log that a leader keeps for a follower's snapshot stays within the leader's memory.

returning_follower.py KAHUNA
"""

import contextlib
import http.client
import os
import pathlib
import re
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, until

PROGRAM = os.path.abspath(sys.argv.pop(1))
MEMORY_MIB, VALUES = 256, 300


class ReturningFollower(unittest.TestCase):
    def test_writes_go_on_within_the_memory_of_the_leader(self) -> None:
        flags = [f"--memory-mib={MEMORY_MIB}", "--partitions=1", "--balance=off"]
        flags += ["--election-timeout-ms-min=3000", "--election-timeout-ms-max=6000"]
        cluster = self.enterContext(Cluster(PROGRAM, protocols=["http"], flags=flags))
        leader, _, follower = cluster.nodes
        until("n1 leads", lambda: cluster.run("move-leader", 1, "n1", check=False).returncode == 0)
        connection = self.enterContext(
            contextlib.closing(http.client.HTTPConnection("127.0.0.1", leader.ports["http"], timeout=60))
        )
        value = os.urandom(500_000)

        def ask(method: str, path: str, body: bytes | None = None) -> str:
            connection.request(method, path, body)
            response = connection.getresponse()
            text = response.read().decode()
            self.assertLess(response.status, 300, text)
            return text

        follower.kill()
        for number in range(VALUES):
            ask("PUT", f"/v1/keys/files/{number}", value)
        follower.start()
        log_mib = 0.0
        for number in range(VALUES, 2 * VALUES):
            ask("PUT", f"/v1/keys/files/{number}", value)
            (log_bytes,) = re.findall(r'kahuna_memory_bytes\{part="log"\} (\S+)', ask("GET", "/metrics"))
            log_mib = max(log_mib, float(log_bytes) / 2**20)
        self.assertLessEqual(log_mib, MEMORY_MIB / 4)
        cluster.await_ready()


if __name__ == "__main__":
    unittest.main()
