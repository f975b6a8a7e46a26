#!/usr/bin/env python3
"""loads_test.py KAHUNA: the check of each load accepts a correct state, and rejects it after a stray write."""

import pathlib
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from etcd.caller import Caller
from harness import Cluster, until
from released import etcd_loads, native_loads, redis_loads
from released.releases import CURRENT_LEVEL

PROGRAM = sys.argv.pop(1)


class Checks(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(PROGRAM, 1, protocols=["redis", "etcd"], flags=["--partitions", 2]))
        cls.node, cls.etcd = cls.cluster.nodes[0], Caller(cls.cluster.addresses("etcd"))
        until("the keyspace serves", cls.etcd.serves)
        until("the level rises", lambda: cls.cluster.json("level")["level"] == CURRENT_LEVEL)

    def after_four_steps(self, kind):
        load = kind(self.cluster)
        for _ in range(4):
            load.step(self.node, next(load.tickets))
        load.check(self.node)
        return load

    def assert_rejects(self, load, reason):
        self.assertRaisesRegex(AssertionError, reason, load.check, self.node)

    def test_partial_unsent_and_doubled_transfers(self):
        for kind in (
            native_loads.Transactions,
            native_loads.Scripts,
            redis_loads.RedisMulti,
            redis_loads.RedisScripts,
            etcd_loads.EtcdTransactions,
        ):
            with self.subTest(kind.__name__):
                bank = self.after_four_steps(kind)
                bank.add(self.node, {bank.accounts[0]: 1})
                self.assert_rejects(bank, "the balances are")
                self.assertRaisesRegex(AssertionError, "the sum of", bank.step, self.node, next(bank.tickets))
                bank.add(self.node, bank.transfer(5))
                self.assert_rejects(bank, r"'refused but applied': \{5")
                bank.add(self.node, bank.transfer(2))
                self.assert_rejects(bank, r"'doubled': \{2")

    def test_a_counter_that_is_off_by_one(self):
        load = self.after_four_steps(redis_loads.RedisCounter)
        for count in 3, 5:
            redis_loads.call(self.node, "SET", "counter", count)
            self.assert_rejects(load, f"the counter is {count}")

    def test_a_reordered_and_a_lost_job(self):
        load = self.after_four_steps(redis_loads.RedisLists)
        redis_loads.call(self.node, "LMOVE", "waiting", "waiting", "LEFT", "RIGHT")
        self.assert_rejects(load, "lacks the order")
        redis_loads.call(self.node, "LPOP", "waiting")
        self.assert_rejects(load, r"'lost': \{4")

    def test_a_forgotten_and_a_repeated_delivery(self):
        load = self.after_four_steps(redis_loads.RedisStream)
        redis_loads.call(self.node, "XACK", "events", "workers", load.delivered[1])
        self.assert_rejects(load, "neither pending")
        redis_loads.call(self.node, "XGROUP", "SETID", "events", "workers", 0)
        self.assert_rejects(load, "an entry twice")

    def test_a_lost_lease(self):
        load = self.after_four_steps(etcd_loads.EtcdLeases)
        self.etcd("lease/revoke", ID=4)
        self.assert_rejects(load, r"'lost': \{4")

    def test_a_gap_in_a_watch(self):
        load = self.after_four_steps(etcd_loads.EtcdWatches)
        self.etcd.put("missed")
        next(load.watches[self.node])
        self.etcd.put("shown")
        self.assert_rejects(load, r"shows \[\d+\] after")


if __name__ == "__main__":
    unittest.main()
