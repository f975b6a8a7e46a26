#!/usr/bin/env python3
"""Tests this package: harness_test.py KAHUNA"""

import io
import os
import pathlib
import socket
import subprocess
import sys
import tempfile
import unittest
import unittest.mock
from concurrent.futures import ThreadPoolExecutor

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, Local, Process, ProcessError, accepts, reserve_port, reserve_range, spawn, until
from harness.packages import once
from harness.resp import Client
from harness.toolchains import lack_of

PROGRAM = pathlib.Path(sys.argv.pop(1)).resolve()
SMALL = ["--partitions", 1, "--loops", 1]


class Harness(unittest.TestCase):
    def test_an_import_of_the_client_skips_on_an_old_python(self) -> None:
        script = "import harness, sys; sys.version_info = (3, 11, 2); import kahuna"
        tests = pathlib.Path(__file__).resolve().parents[1]
        done = subprocess.run([sys.executable, "-Bc", script], cwd=tests, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 77, done.stderr)
        self.assertIn("the Python client needs Python 3.", done.stdout)

    def test_each_port_of_a_range_is_held_and_takes_a_server(self) -> None:
        for port in reserve_range(5):
            self.assertRaises(OSError, reserve_port, port)
            self.assertFalse(accepts(port))
            socket.create_server(("127.0.0.1", port)).close()
            self.assertRaises(OSError, reserve_port, port)

    def test_a_port_is_held_across_a_restart_and_then_released(self) -> None:
        cluster = Cluster(PROGRAM, 1, flags=SMALL)
        self.addCleanup(cluster.close)
        for _ in range(2):  # no client connects, since a closed connection would hold the port too
            cluster.nodes[0].start().await_log("event=serving")
            cluster.kill()
            self.assertRaises(OSError, reserve_port, cluster.ports()[0])
        cluster.close()
        until("the port is free", lambda: reserve_port(cluster.ports()[0]), ignoring=(OSError,))

    def test_a_node_joins_and_outlives_the_thread_that_started_it(self) -> None:
        with Cluster(PROGRAM, 1, protocols=["redis"], flags=SMALL) as cluster:
            cluster.run("put", "a", 1)
            cluster.nodes[0].restart("--cluster-id", cluster.json("status")[0]["status"]["cluster"])
            with ThreadPoolExecutor() as pool:
                node = pool.submit(cluster.add().start).result()
            cluster.await_ready()
            with Client(node.ports["redis"]) as redis:
                self.assertEqual(redis("MGET", "a", "b"), [b"1", None])

    def test_a_node_dies_with_its_parent(self) -> None:
        script = (
            "import harness, sys\nwith harness.Cluster(sys.argv[1], 1, directory=sys.argv[2]) as cluster:\n"
            "    print(*cluster.ports(), flush=True)\n    input()"
        )
        with spawn(
            [sys.executable, "-c", script, PROGRAM, self.enterContext(tempfile.TemporaryDirectory())],
            cwd=pathlib.Path(__file__).resolve().parents[1],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        ) as parent:
            assert parent.stdout
            port = int(parent.stdout.readline())
            self.assertTrue(accepts(port))
            parent.kill()
        until("the node ends", lambda: not accepts(port))

    def test_a_node_that_ends_fails_the_test_with_its_log(self) -> None:
        self.assertRaisesRegex(ProcessError, "--no-such-flag", Cluster(PROGRAM, 1, flags=["--no-such-flag"]).__enter__)
        with self.assertRaisesRegex(ProcessError, "n1 has ended with -9"), Cluster(PROGRAM, 1, flags=SMALL) as cluster:
            cluster.nodes[0].child.kill()
            cluster.nodes[0].child.wait()

    def test_a_failed_test_shows_the_logs(self) -> None:
        class Failing(unittest.TestCase):
            def test(self) -> None:
                self.enterContext(Process("echo", "open")).wait()
                with Process("echo", "closed") as process:
                    self.assertEqual(process.wait(), 1)

        report = io.StringIO()
        unittest.TextTestRunner(report).run(Failing("test"))
        for line in "open", "closed":
            self.assertRegex(report.getvalue(), rf"The log of echo ends with:\s+{line}")

    def test_local_serves_on_reserved_ports(self) -> None:
        with Local(PROGRAM, *SMALL) as local, Client(local.ports("redis")[2]) as redis:
            self.assertEqual(redis("INCR", "a"), 1)
            self.assertEqual(len(local.pids()), 3)

    def test_an_installation_repeats_only_after_a_change_or_a_failure(self) -> None:
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        made: list[str] = []
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda _: once(folder, ["a"], lambda: made.append("first")), range(4)))
        self.assertRaises(ZeroDivisionError, once, folder, ["b"], lambda: 1 / 0)
        once(folder, ["a"], lambda: made.append("again"))
        self.assertEqual(made, ["first", "again"])

    def test_refuses_a_toolchain_that_is_absent_or_too_old(self) -> None:
        self.addCleanup(lack_of.cache_clear)
        for program, printed, reason in (
            ("node", None, "node is not on the PATH: install Node.js 26 or later"),
            ("node", "v18.20.4", "Node.js 18.20.4 is too old: install Node.js 26 or later"),
            ("node", "v26.0.0", ""),
            ("go", "go version go1.19.8 linux/amd64", "Go 1.19.8 is too old: install Go 1.27 or later"),
            ("go", "go version go1.27rc1 linux/amd64", ""),
            ("cargo", "cargo 1.99.0", "Rust 1.99.0 is too old: install Rust 1.100 or later"),
            ("mvn", "", "mvn does not print its release: install Maven 3.10 or later"),
        ):
            with tempfile.TemporaryDirectory() as folder, unittest.mock.patch.dict(os.environ, PATH=folder):
                if printed is not None:
                    script = pathlib.Path(folder, program)
                    script.write_text(f"#!/bin/sh\necho '{printed}'\n")
                    script.chmod(0o755)
                lack_of.cache_clear()
                self.assertEqual(lack_of(program), reason)


if __name__ == "__main__":
    unittest.main()
