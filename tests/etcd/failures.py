#!/usr/bin/env python3
"""failures.py KAHUNA [-k NUMBER]: watches, leases and locks while nodes are killed."""

import contextlib
import http.client
import pathlib
import sys
import time
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from etcd.caller import Refused, b64, decode
from etcd.servers import Case, leader, meanwhile, only_kahuna
from harness import TIMEOUT_S, until


class Failures(Case):
    flags = ("--balance", "off")  # leaders stay where a test finds or puts them

    def watch_through(self, watch, victims):
        """Kills the nodes in turn during 1,000 puts or more. The watch must show each once."""
        acknowledged = {}

        def write(number):
            with contextlib.suppress(OSError, http.client.HTTPException, Refused):
                acknowledged[self.k.put("k", str(number))] = str(number)

        def await_puts(count):
            until("puts go on", lambda: len(acknowledged) >= count)

        with meanwhile(write), meanwhile(lambda number: write(-1 - number)):
            await_puts(100)
            for victim in victims:
                with self.cluster.without(victim, self.k):
                    await_puts(len(acknowledged) + 100)
            await_puts(1000)
        last, seen = self.k.put("k", "last"), []
        while not seen or seen[-1]["mod_revision"] < last:
            seen += [event["kv"] for event in next(watch)]
        self.assertEqual([pair["mod_revision"] for pair in seen], [*range(2, last + 1)])
        self.assertEqual(len({pair["value"] for pair in seen}), len(seen))
        self.assertEqual({revision: seen[revision - 2]["value"] for revision in acknowledged}, acknowledged)

    def test_22_a_watch_outlives_the_leader(self):
        victim = leader(self.k)
        with self.k.at(victim + 1).watch(key="k") as watch:
            self.watch_through((reply["events"] for reply in watch), [victim])

    def test_23_a_watch_goes_on_at_another_node(self):
        watch = self.spawn("watch", "k", "--rev=2", "-w", "json")
        self.watch_through((decode(line)["Events"] for line in iter(watch.line, None)), range(3))

    def test_29_no_lease_ends_early_with_the_leader(self):
        victim, ends = leader(self.k), {}
        for seconds in 4, 5, 6:
            ends[str(seconds)] = time.monotonic() + seconds
            self.k.put(str(seconds), lease=self.k.grant(seconds))

        def all_ended():
            present = {pair["key"] for pair in self.k.at(victim + 1).pairs()}
            self.assertLessEqual({key for key, end in ends.items() if time.monotonic() < end}, present)
            return not present

        with self.cluster.without(victim, self.k):
            until("the leases end", all_ended)

    def test_30_a_lock_has_one_holder(self):
        log = pathlib.Path("holders")
        log.touch()
        # A holder leaves only with a ticket, so the kills fall between the turns of the others.
        script = "echo in >>holders; until [ $(wc -l <holders) -lt $(wc -l <tickets) ]; do sleep 0.05; done; echo out >>holders"
        tickets = pathlib.Path("tickets")
        tickets.touch()
        holders = [self.spawn("lock", "a", "--ttl=60", "--", "sh", "-c", script) for _ in range(20)]
        until("all wait", lambda: len(self.k.pairs()) == 20 and log.read_text())
        for turns in 7, 14:
            with self.cluster.without(leader(self.k), self.k):
                tickets.write_text("\n" * 2 * turns)
                until("the lock moves on", lambda turns=turns: log.read_text().count("in") > turns)
        tickets.write_text("\n" * 40)
        self.assertEqual([holder.process.wait(TIMEOUT_S) for holder in holders], [0] * 20)
        self.assertEqual(log.read_text().split(), ["in", "out"] * 20)

    @only_kahuna
    def test_33_a_lock_waits_longer_than_history_is_kept(self):
        short = self.cluster.keyspace("--history", 1)
        held = short("lock/lock", name=b64("a"), lease=short.grant(600))["key"]
        waiter = self.enterContext(short.at(0).spawn("lock", "a", "--ttl=600"))
        until("the second waits", lambda: len(short.pairs()) == 2)
        time.sleep(0.5)
        old = short.put("other")
        with self.assertRaisesRegex(Refused, "compacted"):
            until("history is dropped", lambda: short.put("other") and not short.get("other", revision=old))
        with self.cluster.without(0, short):
            pass
        time.sleep(3)  # the client connects again
        self.assertTrue(waiter.output.empty())
        short("lock/unlock", key=held)
        self.assertRegex(waiter.line(), "^a/")


if __name__ == "__main__":
    unittest.main()
