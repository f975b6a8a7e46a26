#!/usr/bin/env python3
"""Tests the runner and the delay between nodes, and checks no speed: runner_test.py KAHUNA"""
import contextlib
import io
import itertools
import json
import math
import os
import socket
import sys
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests"))
from harness import Process, run, until
from harness.delay import Delay
from runner.bench import Bench
from runner.loads import Load, Report, kahuna_bench
from runner.main import BENCHMARKS, parse
from runner.meter import Meter
from runner.results import Results
from runner.rounds import Sample, Spread, alternate, column, mean_cpu_us, ratio
from runner.servers import Kahuna
from runner.system import Flushes, System

HERE = Path(__file__).resolve().parent
PROGRAM = str(Path(sys.argv.pop(1)).resolve())
WORKS_WHEN_RESUMED = """
import signal, time
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGCONT])
print("ready", flush=True)
signal.sigwait([signal.SIGCONT])
end = time.process_time() + 0.2
while time.process_time() < end: pass
print("done", flush=True)
signal.pause()
"""


def report(seconds: float = 5, failed: int = 0) -> Report:
    return {"operations": 1000, "seconds": seconds, "failed": failed, "unknown": 0, "latency_us": {"p50": 1, "p99": 2}}


class Statistics(unittest.TestCase):
    def test_every_second_round_runs_backwards(self) -> None:
        self.assertEqual(alternate(3, [itertools.count().__next__] * 3), [[0, 5, 6], [1, 4, 7], [2, 3, 8]])

    def test_a_ratio_pairs_the_rounds(self) -> None:
        self.assertEqual(ratio([2, 30, 8], [1, 10, 16]), Spread(2, 0.5, 3))
        self.assertEqual(ratio([1, 1], [0, math.inf]).least, math.inf)

    def test_the_mean_counts_a_rare_compaction(self) -> None:
        samples = [Sample(report(), 1), Sample(report(), 1, deferred_seconds=3), Sample(report(), 1)]
        self.assertEqual(Spread.of(column(samples, "cpu_us")), Spread(1000, 1000, 4000))
        self.assertEqual(mean_cpu_us(samples), 2000)

    def test_only_a_spoiled_sample_gets_a_warning(self) -> None:
        for sample, warning in ((Sample(report(), 1), "^$"), (Sample(report(4.9), 1), "not figures"),
                                (Sample(report(failed=7), 1), "7 requests failed"),
                                (Sample(report(), 1, foreign_cores=1), "other programs")):
            results = Results()
            results.table("put", {"a": [sample]})
            self.assertRegex("".join(results.warnings), warning)
            self.assertEqual(results.failed, "failed" in warning)


class Runner(unittest.TestCase):
    def bench(self, *options: str) -> Bench:
        return self.enterContext(Bench(parse(["keys", PROGRAM, *options])))

    def test_the_warm_up_lasts_until_the_slowest_node_has_flushed_or_the_limit(self) -> None:
        def flushing_every(*steps: int) -> System:
            directories, clock = [bench.directory() for _ in steps], itertools.count(1)

            def write(_: float) -> None:
                now = next(clock)
                for directory, step in zip(directories, steps):
                    (directory / f"{now}.sst").write_bytes(b"" if now % step else b"rows")

            return System(str(steps), [], {}, flushes=Flushes(directories, [".sst"], 1), write=write)

        bench = self.bench("--warm-limit", "20")
        systems = flushing_every(1, 1), flushing_every(1, 3), flushing_every(1, 9)
        bench.warm(*systems[:2])
        self.assertNotIn("not warm", "".join(bench.results.warnings))
        bench.warm(*systems)
        self.assertIn("(1, 9) is not warm", bench.results.warnings[-1])
        self.assertEqual([each.flushes.counts() for each in systems], [[6, 6], [6, 2], [10, 1]])

    def test_work_during_the_next_turn_is_charged_to_its_own_system(self) -> None:
        servers = [self.enterContext(Process(sys.executable, "-c", WORKS_WHEN_RESUMED)) for _ in range(2)]
        for server in servers:
            server.await_log("ready")
        first, second = systems = [System("", [server], {}, idle_cores=[0, 0]) for server in servers]

        def while_the_first_works(*_: float) -> Report:
            servers[0].resume()
            servers[0].await_log("done")
            return report()

        meter = Meter(systems, HERE, Results())
        samples = meter.take(Load(first, lambda *_: report()), 1, 0), meter.take(Load(second, while_the_first_works), 1, 0)
        for system in systems:
            meter.close(system)
        self.assertGreaterEqual(mean_cpu_us(samples[:1]), 200)
        self.assertLess(mean_cpu_us(samples[1:]), 100)

    def test_the_relay_delays_both_directions_and_keeps_all_bytes(self) -> None:
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        delay = self.enterContext(contextlib.closing(Delay([listener.getsockname()[1]], 50)))
        near = self.enterContext(socket.create_connection(("127.0.0.1", *delay.ports.values())))
        listener.accept()[0].close()  # the relay checks that the server has started
        far = self.enterContext(listener.accept()[0])
        for sender, receiver in (near, far), (far, near):
            began = time.monotonic()
            sender.sendall(b"x")
            self.assertEqual(receiver.recv(1), b"x")
            self.assertGreaterEqual(time.monotonic() - began, 0.05)
        data = os.urandom(16 << 20)
        with ThreadPoolExecutor(1) as pool, far.makefile("rb") as stream:
            pool.submit(near.sendall, data)
            pool.submit(near.close)
            self.assertTrue(stream.read() == data)

    def test_nodes_use_the_relay_and_clients_do_not(self) -> None:
        bench = self.bench("--delay-ms", "25", "--flag", "--partitions", "--flag", "1")
        kahuna = Kahuna(bench)
        assert kahuna.delay
        puts, delay = kahuna_bench(bench.options, kahuna, "put", "--connections", 1), kahuna.delay
        self.assertGreaterEqual(until("a put succeeds", lambda: puts.drive(1, 0)["latency_us"]["p50"]), 50_000)
        with puts.start(600, 0) as client:
            until("the client has a direct connection", lambda: delay.bypassed_by([client.pid]))
            self.assertFalse(delay.bypassed_by(kahuna.pids()))
        members = kahuna.run("members", "list")  # the addresses that a client learns
        for address in kahuna.cluster.addresses():
            self.assertIn(address, members)

    def test_a_comparison_warms_real_clusters_and_writes_each_round(self) -> None:
        out = Path(self.enterContext(tempfile.TemporaryDirectory())) / "out.json"
        options = "--rounds 2 --seconds 0.2 --keys 100 --value-size 16 --warm-limit 200 --flag=--flush-mib=1 --flag=--partitions=2"
        done = run(HERE / "releases/run", PROGRAM, PROGRAM, "--only", "put, 64", "--counts", "--out", out, *options.split(), timeout_s=None)
        self.assertIn("not figures", done.stdout)
        self.assertIn("packets", done.stdout)
        figures = json.loads(out.read_text())["figures"]
        for name in "old", "new":
            self.assertEqual([count >= 2 for count in figures[f"warm-up of {name}"]["flushes"]], [True] * 3)
            rounds = figures["put, 64 connections"]["loads"][name]["rounds"]
            self.assertEqual([each["server_seconds"] > 0 for each in rounds], [True] * 2)
            self.assertEqual([each["switches"] > 0 and each["packets"] > 0 for each in rounds], [True] * 2)
        self.assertIn("new / old", figures["put, 64 connections"]["ratios"])

    def test_each_link_names_a_benchmark(self) -> None:
        self.assertLessEqual({link.parent.name for link in HERE.glob("*/run") if link.is_symlink()}, set(BENCHMARKS))

    def test_a_bad_value_is_refused_with_the_name_of_its_option(self) -> None:
        for option in "--rounds=0", "--seconds=nan", "--delay-ms=-1", "--loads=put,x", f"--etcd={HERE}/absent":
            with contextlib.redirect_stderr(io.StringIO()) as error:
                self.assertRaises(SystemExit, parse, ["compare", PROGRAM, option])
            self.assertIn(f"argument {option.partition('=')[0]}:", error.getvalue())


if __name__ == "__main__":
    unittest.main(buffer=True)
