#!/usr/bin/env python3
"""Tests the runner and the delay between nodes, and checks no speed: runner_test.py KAHUNA"""

import contextlib
import io
import itertools
import json
import math
import os
import shutil
import socket
import sys
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

sys.path.append(str(Path(__file__).resolve().parents[1] / "tests"))
from harness import Process, run, until
from harness.delay import Delay
from runner import production
from runner.bench import Bench
from runner.benchmarks import jobs
from runner.loads import Load, Report, kahuna_bench
from runner.main import BENCHMARKS, parse
from runner.meter import Meter
from runner.options import Failure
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
# Stands for BullMQ. It refuses the third job, fails the fifth, and loses the one that LOST numbers.
FAKE_BULLMQ = """
const EventEmitter = require('node:events'), { setTimeout: sleep } = require('node:timers/promises');
let worker, sent = 0;
class Client extends EventEmitter { async waitUntilReady() {} }
exports.Worker = class extends Client { constructor() { super(); worker = this; } };
exports.Queue = class extends Client {
  async add() {
    const number = ++sent;
    await sleep(2);
    if (number === 3) throw new Error('refused');
    if (number !== LOST) setTimeout(() => worker.emit(number === 5 ? 'failed' : 'completed', {}, new Error('broken')), 200);
  }
};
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
        for sample, warning in (
            (Sample(report(), 1), "^$"),
            (Sample(report(4.9), 1), "not figures"),
            (Sample(report(failed=7), 1), "7 requests failed"),
            (Sample(report(), 1, foreign_cores=1), "other programs"),
        ):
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
        samples = (
            meter.take(Load(first, lambda *_: report()), 1, 0),
            meter.take(Load(second, while_the_first_works), 1, 0),
        )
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
        done = run(
            HERE / "releases/run",
            PROGRAM,
            PROGRAM,
            "--only",
            "put, 64",
            "--counts",
            "--out",
            out,
            *options.split(),
            timeout_s=None,
        )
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


class Production(unittest.TestCase):
    def refusal(self, *arguments: str) -> str:
        with contextlib.redirect_stderr(io.StringIO()) as error:
            self.assertRaises(SystemExit, parse, [*arguments, "--production"])
        return error.getvalue()

    def test_each_benchmark_takes_the_switch_or_gives_its_reason(self) -> None:
        self.assertLessEqual(set(production.REFUSED), set(BENCHMARKS))
        positionals = {name: [PROGRAM] * 2 for name in ("cores", "neighbours", "releases", "simulator")} | {
            "partitions": [PROGRAM, "split"]
        }
        for name in BENCHMARKS:
            arguments = [name, *positionals.get(name, [PROGRAM])]
            if name in production.REFUSED:
                self.assertIn(production.REFUSED[name], self.refusal(*arguments))
            else:
                options = parse([*arguments, "--production"])
                self.assertEqual((options.delay_ms, options.loops, options.flag), (1, 0, []))

    def test_only_the_delay_may_be_changed(self) -> None:
        self.assertEqual(parse(["compare", PROGRAM, "--delay-ms=0", "--production"]).delay_ms, 0)
        for name, value in ("--loops", "1"), ("--flag", "--reads=lease"), ("--engine", "memory"):
            self.assertIn(f"leave out {name}", self.refusal("compare", PROGRAM, name, value))

    def test_a_setting_in_the_environment_is_refused(self) -> None:
        bench = self.enterContext(Bench(parse(["keys", PROGRAM, "--production"])))
        with mock.patch.dict(os.environ, KAHUNA_PARTITIONS="2"):
            self.assertRaisesRegex(Failure, "unset .*KAHUNA_PARTITIONS", Kahuna, bench)

    def test_nodes_get_the_delay_and_no_settings(self) -> None:
        self.enterContext(mock.patch.dict(os.environ, PATH=os.environ["PATH"], clear=True))
        kahuna = Kahuna(self.enterContext(Bench(parse(["jobs", PROGRAM, "--production"]))))
        self.assertTrue(kahuna.delay)
        for pid in kahuna.pids():
            self.assertNotIn(b"KAHUNA_", Path(f"/proc/{pid}/environ").read_bytes())
        until("the 16 partitions and meta have leaders", lambda: sum(kahuna.leader_counts()) == 17)
        with mock.patch.object(kahuna, "run") as verb:
            kahuna.place_leaders()
        verb.assert_not_called()


class JobQueue(unittest.TestCase):
    def setUp(self) -> None:
        self.bench = self.enterContext(Bench(parse(["jobs", PROGRAM])))

    def turn(self, lost: int, stall_s: float) -> Report:
        if not shutil.which("node"):
            self.skipTest("needs Node.js")
        folder = self.bench.directory()
        (folder / "node_modules").mkdir()
        (folder / "node_modules/bullmq.js").write_text(FAKE_BULLMQ.replace("LOST", str(lost)))
        return jobs.Jobs(self.bench, System("fake", [], {"redis": "127.0.0.1:0"}), folder, stall_s).drive(0.1, 0)

    def test_a_turn_waits_for_its_jobs_and_counts_those_that_fail(self) -> None:
        its = self.turn(lost=0, stall_s=30)
        self.assertEqual((its["failed"], its["unknown"]), (2, 0))
        self.assertGreaterEqual(its["operations"], jobs.PRODUCERS - 2)
        self.assertGreaterEqual(its["seconds"], 0.2)
        self.assertIn("BullMQ on fake: broken", self.bench.results.warnings)

    def test_a_lost_job_ends_the_turn_with_an_unknown_outcome(self) -> None:
        self.assertEqual(self.turn(lost=7, stall_s=1)["unknown"], 1)

    def test_only_wrong_usage_means_that_a_binary_has_no_policy_for_leaders(self) -> None:
        def exiting_with(status: int) -> mock.Mock:
            return mock.Mock(
                command=lambda *verb: [
                    "sh",
                    "-c",
                    f'[ "$*" = "partitions leaders together" ] && exit {status}',
                    "sh",
                    *verb,
                ]
            )

        self.bench.options.leaders = "together"
        self.assertEqual(jobs.choose_policy(self.bench, exiting_with(0)), "together")
        self.assertEqual(jobs.choose_policy(self.bench, exiting_with(2)), "spread")
        self.assertIn("--leaders does not apply", self.bench.results.warnings[-1])
        self.assertRaises(Failure, jobs.choose_policy, self.bench, exiting_with(3))

    def test_the_rounds_wait_until_the_leaders_follow_the_policy(self) -> None:
        for policy, early, final in ("together", [15, 2, 0], [17, 0, 0]), ("spread", [15, 1, 1], [6, 6, 5]):
            moving = itertools.chain([early] * 20, itertools.repeat(final))
            self.assertTrue(jobs.await_leaders(moving.__next__, policy, 0.01, 60))
            self.assertEqual(next(moving), final)
            self.assertFalse(jobs.await_leaders(early.copy, policy, 0.01, 0.05))


if __name__ == "__main__":
    unittest.main(buffer=True)
