#!/usr/bin/env python3
"""One machine has a wrong wall clock, and a restore takes a cluster back from the future."""

import json
import os
import pathlib
import shutil
import struct
import sys
import time
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Node, run, until
from harness.resp import Client, Refused, Unanswered
from operations.servers import PROGRAM, WithNodes, fetch

DAY_S = 86_400
DECADE_S = 3650 * DAY_S


class Clocks(WithNodes):
    def shift_clock(self, node: Node, seconds: int) -> None:
        """The first call for a node must come before its start."""
        library, shift = self.place / "shifted_clock.so", self.place / f"{node.name}.shift"
        if not library.exists():
            run("cc", "-shared", "-fPIC", "-o", library, pathlib.Path(__file__).with_name("shifted_clock.c"))
        shift.touch()
        with shift.open("r+b") as file:
            file.write(struct.pack("q", seconds))
        node.wrapper = [
            "env",
            f"LD_PRELOAD={library}",
            f"CLOCK_SHIFT_FILE={shift}",
            f"ASAN_OPTIONS={os.environ.get('ASAN_OPTIONS', '')}:verify_asan_link_order=0",
        ]

    def assert_today(self, *words: str) -> None:
        self.assertAlmostEqual((int(self.json(*words)["version"]) >> 16) / 1000, time.time(), delta=DAY_S)

    def test_one_wrong_clock_moves_nothing_and_shows_everywhere(self) -> None:
        n1 = self.founders[0]
        self.shift_clock(n1, -DECADE_S)
        self.start_cluster()
        self.done("move-leader", "0", "n1")
        self.done("backup", "schedule", str(self.place / "saved"), "--every=24h", "--keep=5")
        self.shift_clock(n1, DECADE_S)
        self.assert_today("put", "key", "1")
        with Client(n1.ports["redis"]) as redis:
            retried = (Refused, Unanswered)
            until("SET", lambda: redis("SET", "key", 1, "EXAT", int(time.time()) + 2 * DAY_S), ignoring=retried)
            self.assertAlmostEqual(until("TTL", lambda: redis("TTL", "key"), ignoring=retried), 2 * DAY_S, delta=DAY_S)
        began_ms = until("a backup", lambda: (self.json("backup", "schedule")["last"] or {}).get("began_ms"))
        self.assertAlmostEqual(began_ms / 1000, time.time(), delta=DAY_S)

        port = n1.ports["http"]
        version = run(PROGRAM, "--version").stdout.strip().removeprefix("kahuna ")
        until("the node is ready", lambda: fetch(port, "/readyz")[0] == 200)
        for shown in (
            self.kahuna("status").stdout,
            self.kahuna("doctor", "cluster").stdout,
            fetch(port, "/readyz?verbose")[1],
            fetch(port, "/dashboard/summary")[1],
        ):
            self.assertRegex(shown, "clock is 10 years ahead of the other members.*synchronize")
            self.assertIn(version, shown)
        metrics = fetch(port, "/metrics")[1]
        self.assertIn('kahuna_condition{condition="clock_wrong"} 1', metrics)
        self.assertIn(f'kahuna_build_info{{version="{version}"}} 1', metrics)
        self.shift_clock(n1, 0)
        until("the warning ends", lambda: "clock" not in fetch(port, "/readyz")[1])

    def take_numbers(self, name: str) -> list[int]:
        """The tokens of two new locks, and a revision of etcd."""

        def put() -> str:
            status, text = fetch(self.founders[0].ports["etcd"], "/v3/kv/put", {"key": "YQ=="})
            return json.loads(text)["header"]["revision"] if status == 200 else ""

        tokens = [self.json("lock", name, *flags)["token"] for flags in ([], ["--ephemeral"])]
        return [*map(int, tokens), int(until("the keyspace serves", put))]

    def test_a_restore_resets_the_clock_and_repeats_no_number(self) -> None:
        n1 = self.founders[0]
        numbers = [0, 0, 0]

        def restore(name: str, *flags: str) -> None:
            self.done("backup", str(self.place / name))
            numbers[:] = self.take_numbers(f"before-{name}")
            n1.kill()
            shutil.rmtree(n1.data)
            run(
                *n1.wrapper,
                PROGRAM,
                "restore",
                self.place / name,
                "--data",
                n1.data,
                "--partitions=2",
                f"--founders=n1={n1.address()}",
                *flags,
            )
            n1.start()
            for before, after in zip(numbers, self.take_numbers(f"after-{name}"), strict=True):
                self.assertTrue(before < after < 2**53, (name, before, after))

        self.shift_clock(n1, DECADE_S)
        self.start_single()
        self.take_numbers("first")
        restore("ahead")  # tokens and revisions are now ten years ahead too
        old_version = self.json("put", "expiring", "1", "--ttl=48h")["version"]
        lease = str(self.json("lease", "grant", "48h")["lease"])
        self.done("put", "leased", "1", "--lease", lease)
        self.shift_clock(n1, 0)
        self.assertRegex(
            self.kahuna("doctor", "cluster").stdout, "10 years ahead of its machines.*restore --reset-clock"
        )

        restore("reset", "--reset-clock")
        self.assert_today("get", "expiring")
        self.assert_today("put", "new", "1")
        self.assertNotIn("ahead", self.kahuna("status").stdout)
        self.assertAlmostEqual(self.json("get", "expiring")["ttl_ms"] / 1000, 2 * DAY_S, delta=DAY_S)
        self.done("lease", "revoke", lease)
        until("the key ends with its lease", lambda: self.kahuna("get", "leased").returncode == 1)
        self.assertIn("compacted", self.kahuna("watch", "new", "--from", str(old_version), "--timeout=60").stderr)
        self.done("backup", str(self.place / "reset"))
        mixed = run(PROGRAM, "restore", self.place / "reset", "--data", self.place / "unused", check=False)
        self.assertRegex(mixed.stderr, "dated in the future.*--backup")
        restore("later")


if __name__ == "__main__":
    unittest.main()
