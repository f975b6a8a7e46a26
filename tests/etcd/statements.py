#!/usr/bin/env python3
"""statements.py KAHUNA [-k NUMBER]: behaviour that etcd's clients rely on, while all nodes run."""

import json
import pathlib
import subprocess
import sys
import time
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from etcd.caller import ALL, Interactive, Refused, b64, decode, events, put
from etcd.servers import Case, leader, meanwhile, only_kahuna, together
from harness import TIMEOUT_S, until


def marks(pair):
    return pair["create_revision"], pair["mod_revision"], pair["version"]


class Statements(Case):
    flags = ("--balance", "off")  # leaders stay where a test finds or puts them

    def fill(self, *keys):
        for key in keys:
            self.k.put(key, key.upper())

    def txn(self, compares="", then="", otherwise="", **how):
        return self.k.ctl(
            "txn", given="".join(f"{part}\n\n" if part else "\n" for part in (compares, then, otherwise)), **how
        )

    def curl(self, path, **body):
        return [
            "curl",
            "-sSN",
            "--noproxy",
            "*",
            f"http://{self.k.addresses[0]}{path}",
            *(["-d", json.dumps(body)] if body else []),
        ]

    def test_01_revisions_begin_at_one(self):
        self.assertEqual(self.k.ctl("get", "x"), "")
        calls = ("get", "x"), ("put", "x", 1), ("put", "y", 1)
        self.assertEqual([self.k.json(*words)["header"]["revision"] for words in calls], [1, 2, 3])

    def test_02_no_revision_comes_twice_or_is_left_out(self):
        def write(client):
            end, taken = time.monotonic() + 10, []
            while time.monotonic() < end:
                taken.append(self.k.at(client).put(f"k{client % 40}"))
                time.sleep(-time.monotonic() % 0.1)  # all clients wake together
            return taken

        revisions = sorted(sum(together(64, write), []))
        self.assertEqual(revisions, [*range(2, self.k.revision() + 1)])

    def test_03_versions_count_puts_since_the_creation(self):
        self.fill("k", "k")
        self.assertEqual(marks(self.k.json("get", "k")["kvs"][0]), (2, 3, 2))
        self.k.ctl("del", "k")
        self.fill("k")
        self.assertEqual(marks(self.k.json("get", "k")["kvs"][0]), (5, 5, 1))

    def test_04_deleting_nothing_takes_no_revision(self):
        self.assertEqual((self.k.ctl("del", "k"), self.k.revision()), ("0\n", 1))

    def test_05_ranges_sort_by_bytes(self):
        self.fill("b", "a0", "c", "a/b", "a")
        for node in range(3):
            for words, keys in (
                (("--prefix", ""), "a a/b a0 b c"),
                (("a", "c"), "a a/b a0 b"),
                (("--from-key", "b"), "b c"),
            ):
                self.assertEqual(self.k.at(node).ctl("get", "--keys-only", *words).split(), keys.split())
        odd = ["\0", "a\0", "\x80", "\xff", "\xff\xff", "__kahuna:users"]
        self.k("kv/txn", success=[*map(put, odd)])
        self.assertEqual([pair["key"] for pair in self.k.pairs()], sorted(odd + "a a/b a0 b c".split()))

    def test_06_count_ignores_the_limit(self):
        self.fill(*"abcde")
        page = self.k.json("get", "--prefix", "", "--limit", 2)
        self.assertEqual((len(page["kvs"]), page["more"], page["count"]), (2, True, 5))

    def test_07_sorting_comes_before_the_limit(self):
        self.fill(*"abceda")
        self.assertEqual(
            self.k.ctl("get", "--prefix", "", "--sort-by=CREATE", "--order=DESCEND", "--limit=1"), "d\nD\n"
        )

    def test_08_old_revisions_can_be_read(self):
        self.k.put("k", "old")
        self.k.put("k", "new")
        old = self.k.json("get", "k", "--rev=2")
        self.assertEqual((old["kvs"][0]["value"], old["header"]["revision"]), ("old", 3))
        self.refuses("future revision", "get", "k", "--rev=4")

    def test_09_compaction_keeps_its_own_revision(self):
        self.fill(*"kkk")
        self.k.ctl("compaction", 3, "--physical")
        self.assertEqual(marks(self.k.json("get", "k", "--rev=3")["kvs"][0]), (2, 3, 2))
        self.refuses("compacted", "get", "k", "--rev=2")
        self.refuses("compacted", "compaction", 3)

    def test_10_options_of_put(self):
        self.fill("k")
        self.assertEqual(self.k.ctl("put", "k", "new", "--prev-kv"), "OK\nk\nK\n")
        self.refuses("key not found", "put", "absent", "--ignore-value")

    def test_11_an_absent_key_has_no_value_to_compare(self):
        self.assertEqual([self.txn('create("k") = "0"'), self.txn('value("k") != "x"')], ["SUCCESS\n", "FAILURE\n"])

    def test_12_a_transaction_takes_one_revision(self):
        revision = self.k.json("txn", given="\nput a 1\nput b 2\n\n\n")["header"]["revision"]
        self.assertEqual([pair["mod_revision"] for pair in self.k.pairs()], [revision] * 2)

    def test_13_a_wrong_transaction_writes_nothing(self):
        self.assertIn("duplicate key", self.txn(then="put a 1\nput a 2", fails=True))
        self.assertIn("duplicate key", self.txn(then="put b 1", otherwise="put a 1\nput a 2", fails=True))
        self.assertIn("too many operations", self.txn(then="\n".join(f"put k{i} 1" for i in range(16_385)), fails=True))
        self.assertEqual((self.k.revision(), self.k.pairs()), (1, []))

    def test_14_compares_come_first_and_ranges_in_their_turn(self):
        nested = {"compare": [{"key": "k", "target": "VERSION", "version": 0}]}
        replies = self.k("kv/txn", success=[put("k"), {"request_txn": nested}, {"request_range": {"key": "k"}}])[
            "responses"
        ]
        self.assertTrue(replies[1]["response_txn"]["succeeded"])
        self.assertEqual(replies[2]["response_range"]["kvs"][0]["value"], "v")

    def test_15_a_watch_shows_the_deleted_value(self):
        watch = self.spawn("watch", "k", "--prev-kv", "--rev=2")
        self.fill("k")
        self.assertEqual(watch.lines(3), ["PUT", "k", "K"])
        self.k.ctl("del", "k")
        self.assertEqual(watch.lines(5), ["DELETE", "k", "K", "k", ""])

    def test_16_a_watch_replays_history(self):
        self.fill(*"bab")
        self.k.ctl("del", "a")
        self.assertEqual(
            " ".join(self.spawn("watch", "--rev=2", "--prefix", "").lines(11)), "PUT b B PUT a A PUT b B DELETE a"
        )

    def test_17_a_revision_comes_in_one_response(self):
        with self.k.watch(**ALL) as watch:
            self.k("kv/txn", success=[put(key, key * 70_000) for key in "cab"])
            self.assertTrue(
                [event["kv"]["value"] for event in next(watch)["events"]] == [key * 70_000 for key in "cab"]
            )

    def test_18_a_watch_can_start_in_the_future(self):
        with self.k.watch(**ALL, start_revision=6) as watch:
            self.fill(*"abcdef")
            self.assertEqual([event["kv"]["key"] for event in events(watch, 2)], ["e", "f"])

    def test_19_a_watch_of_compacted_changes_is_canceled(self):
        self.fill(*"kkk")
        self.k.ctl("compaction", 4)
        self.refuses("compacted", "watch", "k", "--rev=2")

    def test_19_an_event_at_the_compact_revision_has_no_previous_pair(self):
        with self.k.at(0).watch(key="k") as running:  # this node has the events in memory
            self.fill(*"kkk")
            events(running, 3)
            self.k("kv/compaction", revision=3)
            for node in range(3):
                with self.subTest(node), self.k.at(node).watch(key="k", start_revision=3, prev_kv=True) as watch:
                    self.assertEqual(["prev_kv" in event for event in events(watch, 2)], [False, True])

    def test_20_progress_comes_after_the_events(self):
        watch = self.enterContext(self.k.at(0).spawn("watch", "-i", "-w", "json"))
        watch.send("watch k --rev=2\n")
        together(10, lambda _: [self.k.at(0).put("k") for _ in range(100)])
        seen, progress = 1, 0
        with meanwhile(lambda _: (watch.send("progress\n"), time.sleep(0.1))):
            while progress < 1001:
                if (line := watch.line()).startswith("progress notify: "):
                    progress = int(line.split()[-1])
                    self.assertEqual(progress, seen)
                else:
                    seen += len(json.loads(line)["Events"])
        with self.k.at(0).stream("watch", {"create_request": {"key": "k"}}, {"progress_request": {}}) as replies:
            _, reply = next(replies), next(replies)
            self.assertEqual((reply["watch_id"], reply["header"]["revision"]), (-1, 1001))

    def test_21_a_list_and_a_watch_give_a_later_list(self):
        with meanwhile(
            lambda i: self.k.put(f"k{i % 7}", str(i)) if i % 3 else self.k("kv/deleterange", key=f"k{i % 5}")
        ):
            for _ in range(100):
                first = self.k("kv/range", **ALL)
                state = {pair["key"]: pair for pair in first.get("kvs", [])}
                with self.k.watch(**ALL, start_revision=first["header"]["revision"] + 1) as watch:
                    self.k.put("round")
                    later = self.k("kv/range", **ALL)
                    count = later["header"]["revision"] - first["header"]["revision"]
                    state |= {event["kv"]["key"]: event["kv"] for event in events(watch, count)[:count]}
                self.assertEqual([state[key] for key in sorted(state) if "version" in state[key]], later["kvs"])

    def test_24_grants(self):
        self.assertIn("TTL(2s)", self.k.ctl("lease", "grant", 1))
        self.assertEqual(self.k("lease/grant", TTL=600, ID=-7)["ID"], -7)
        self.assertRaisesRegex(Refused, "lease already exists", self.k, "lease/grant", TTL=600, ID=-7)
        self.refuses("too large lease TTL", "lease", "grant", 10**10)

    def test_25_a_lease_ends_after_its_last_renewal(self):
        lease = self.k.grant(5)
        with self.k.watch(key="k", start_revision=self.k.put("k", lease=lease) + 1) as watch:
            time.sleep(1)
            asked = time.monotonic()
            self.assertEqual(self.k("lease/keepalive", ID=lease)["result"]["TTL"], 5)
            late = time.monotonic() + 6
            # Writes measure the delay beyond the second, so a stalled machine does not fail the test.
            late_writes = 0
            while self.k.get("k"):
                time.sleep(0.05)
                if time.monotonic() > late:
                    self.k.put("tick")
                    late_writes += 1
                    self.assertLess(late_writes, 10)
            self.assertGreaterEqual(time.monotonic() - asked, 5)
            self.assertEqual(events(watch, 1)[0]["type"], "DELETE")

    def test_26_a_revocation_takes_one_revision(self):
        lease = self.k.grant(600)
        for key in "abc":
            self.k.ctl("put", key, 1, f"--lease={lease:x}")
        with self.k.watch(**ALL, start_revision=5) as watch:
            self.k.ctl("lease", "revoke", f"{lease:x}")
            self.assertEqual(
                next(watch)["events"], [{"type": "DELETE", "kv": {"key": key, "mod_revision": 5}} for key in "abc"]
            )

    def test_27_a_revoked_lease_is_gone(self):
        lease = f"{self.k.grant(600):x}"
        self.k.ctl("lease", "revoke", lease)
        self.refuses("requested lease not found", "lease", "keep-alive", "--once", lease)
        self.assertIn("already expired", self.k.ctl("lease", "timetolive", lease))

    def test_28_a_put_replaces_the_lease(self):
        self.refuses("requested lease not found", "put", "k", 1, "--lease=123")
        lease = self.k.grant(600)
        self.k.put("k", lease=lease)
        self.k.ctl("put", "k", "free")
        self.k("lease/revoke", ID=lease)
        self.assertEqual(self.k.get("k")["value"], "free")

    def test_31_the_next_candidate_follows_a_dead_leader(self):
        # `etcdctl elect` has a lease of a minute; clients.py waits for that.
        asked, lease = time.monotonic(), self.k.grant(5)
        first = self.spawn("lease", "keep-alive", f"{lease:x}")
        self.k("election/campaign", name=b64("e"), lease=lease, value="one")
        observer, second = self.spawn("elect", "-l", "e"), self.spawn("elect", "e", "two")
        self.assertEqual(observer.lines(2)[1], "one")
        first.kill()
        self.assertEqual(second.lines(2)[1], "two")
        self.assertGreaterEqual(time.monotonic() - asked, 5)
        self.assertEqual(observer.lines(2)[1], "two")

    def test_32_optimistic_increments_are_not_lost(self):
        def increment(_):  # as Go's STM does, which clients.py runs
            pair, done = self.k.get("n"), 0
            while done < 100:
                read = {"request_range": {"key": "n"}}
                reply = self.k(
                    "kv/txn",
                    compare=[{"key": "n", "target": "MOD", "mod_revision": pair["mod_revision"]}],
                    success=[put("n", str(int(pair["value"]) + 1)), read],
                    failure=[read],
                )
                pair = reply["responses"][-1]["response_range"]["kvs"][0]
                done += "succeeded" in reply

        self.k.put("n", "0")
        together(8, increment)
        self.assertEqual(self.k.get("n")["value"], "800")

    def test_34_members_and_health(self):
        one, urls = self.k.at(0), [f"http://{address}" for address in self.k.addresses]
        until("all are listed", lambda: all("clientURLs" in member for member in one.json("member", "list")["members"]))
        members = {member["clientURLs"][0]: member["ID"] for member in one.json("member", "list")["members"]}
        self.assertCountEqual(members, urls)
        self.assertCountEqual(
            [each["endpoint"] for each in one.json("endpoint", "health", "--cluster") if each["health"]], urls
        )
        for each in one.json("endpoint", "status", "--cluster"):
            self.assertEqual(each["Status"]["header"]["member_id"], members[each["Endpoint"]])
            self.assertGreater(each["Status"]["dbSize"], 0)
        until("all name one leader", lambda: self.named_leaders() == {members[urls[leader(self.k)]]})

    def named_leaders(self):
        return {each["Status"].get("leader") for each in self.k.json("endpoint", "status")}

    def test_35_the_leader_moves(self):
        target = self.k.at(leader(self.k) + 1)("maintenance/status")["header"]["member_id"]
        self.k.ctl("move-leader", f"{target:x}")
        until("all name the new leader", lambda: self.named_leaders() == {target})

    def test_36_json_has_numbers_as_text_and_no_zeros(self):
        self.k.put("k", "")
        reply = json.loads(subprocess.check_output(self.curl("/v3/kv/range", key="aw==")))
        self.assertEqual(reply.pop("header")["revision"], "2")
        self.assertEqual(
            reply, {"kvs": [{"key": "aw==", "create_revision": "2", "mod_revision": "2", "version": "1"}], "count": "1"}
        )
        versions = json.loads(subprocess.check_output(self.curl("/version")))
        for name in "etcdserver", "etcdcluster":
            self.assertRegex(versions[name], r"^\d+\.\d+\.\d+$")
        self.assertEqual(json.loads(subprocess.check_output(self.curl("/health")))["health"], "true")

    def test_37_streams_of_json(self):
        with Interactive(self.curl("/v3/watch", create_request={"key": "aw=="})) as watch:
            self.assertTrue(decode(watch.line())["result"]["created"])
            for value in "ab":
                self.k.put("k", value)
                self.assertEqual(decode(watch.line())["result"]["events"][0]["kv"]["value"], value)
        lease = self.k.grant(2)
        until("the lease ends", lambda: "leases" not in self.k("lease/leases"))
        reply = decode(subprocess.check_output(self.curl("/v3/lease/keepalive", ID=lease), timeout=TIMEOUT_S))
        self.assertCountEqual(reply["result"], ["header", "ID"])

    def test_38_large_values_and_deletions(self):
        large = "x" * int(1.4 * 2**20)
        self.k.ctl("put", "large", given=large)
        self.k.put("large-json", large)
        self.assertTrue(self.k.get("large")["value"] == large == self.k.ctl("get", "large-json").split()[1])
        self.refuses("request is too large", "put", "large", given="x" * 2_000_000)
        self.assertRaisesRegex(Refused, "request is too large", self.k.put, "large", "x" * 2_000_000)
        for batch in range(90):
            self.k("kv/txn", success=[put(f"k{batch}/{i}") for i in range(100)])
        self.assertEqual(len(set(self.k.ctl("get", "--prefix", "k", "--keys-only").split())), 9000)
        with self.k.watch(**ALL, start_revision=94) as watch:
            self.assertEqual((self.k.ctl("del", "--prefix", "k"), self.k.revision()), ("9000\n", 94))
            self.assertEqual(len(next(watch)["events"]), 9000)

    @only_kahuna
    def test_39_refusals_name_the_verb_to_use(self):
        self.refuses("kahuna members", "member", "add", "n4", f"--peer-urls=http://{self.k.addresses[0]}")
        self.assertRaisesRegex(Refused, "kahuna backup", self.k, "maintenance/downgrade")
        self.assertRaisesRegex(Refused, "kahuna quota", self.k, "maintenance/alarm", action="ACTIVATE", alarm="NOSPACE")

    def test_41_pages_of_a_list_show_one_revision(self):
        keys = [f"/registry/configmaps/{i:04}" for i in range(1000)]
        for batch in range(10):
            revision = self.k("kv/txn", success=[*map(put, keys[batch::10])])["header"]["revision"]
        with meanwhile(lambda i: self.k.put(keys[i * 337 % 1000] + "x" * (i % 2), "later")):
            start = "/"
            for done in range(0, 1000, 100):
                self.k("kv/deleterange", key=keys[done + 50])
                page = self.k("kv/range", key=start, range_end="0", limit=100, revision=revision)
                self.assertEqual(
                    [(pair["key"], pair["value"]) for pair in page["kvs"]],
                    [(key, "v") for key in keys[done : done + 100]],
                )
                self.assertEqual(page["count"], 1000 - done)
                start = page["kvs"][-1]["key"] + "\0"

    def test_the_lock_service_grants_in_turn(self):
        def work(_):
            key = self.k("lock/lock", name=b64("l"), lease=self.k.grant(600))["key"]
            self.k.put("n", self.k.get("n")["value"] + "x")
            self.k("lock/unlock", key=key)

        self.k.put("n", "x")
        together(9, work)
        self.assertEqual([pair["value"] for pair in self.k.pairs()], ["x" * 10])

    def test_the_election_service(self):
        name = b64("e")
        self.assertRaisesRegex(Refused, "election: no leader", self.k, "election/leader", name=name)
        won = self.k("election/campaign", name=name, lease=self.k.grant(600), value="one")["leader"]
        with self.k.stream("election/observe", {"name": name}) as observed:
            self.assertEqual(next(observed)["kv"]["value"], "one")
            self.k("election/proclaim", leader=won, value="two")
            self.assertEqual(next(observed)["kv"]["value"], "two")
        self.assertEqual(self.k("election/leader", name=name)["kv"]["value"], "two")
        self.k("election/resign", leader=won)
        self.assertRaisesRegex(Refused, "election: not leader", self.k, "election/proclaim", leader=won, value="three")

    @only_kahuna
    def test_bad_json_is_refused_with_a_cause(self):
        deep = '{"success":[{"request_txn":' * 2000 + "{}" + "}]}" * 2000
        wrong = {
            "put": [
                "{",
                "[]",
                "\0",
                '{"key":"*"}',
                '{"key":7}',
                '{"key":"aw==","lease":"x"}',
                '{"key":"aw==","lease":1.5}',
                '{"key":"aw==","lease":"9223372036854775808"}',
                json.dumps({"key": b64("k" * 9000)}),
            ],
            "range": ['{"key":"aw==","sort_order":"UP"}', '{"key":"aw==","sort_target":9}'],
            "txn": [deep, '{"success":[{}]}', '{"success":7}', '{"compare":[{"key":"aw==","target":9}]}'],
        }
        for verb, bodies in wrong.items():
            for body in bodies:
                with self.subTest(body[:60]), self.k.open(f"/v3/kv/{verb}", body) as response:
                    reply = json.load(response)
                    self.assertEqual((response.status, reply["code"], reply["error"]), (400, 3, reply["message"]))
                    self.assertTrue(reply["message"])
        for path, status in (
            ("/v2/keys", 404),
            ("/v3/kv/none", 404),
            ("/v3/cluster/member/add", 501),
            ("/v3beta/kv/txn", 200),
        ):
            with self.subTest(path), self.k.open(path, '{"unknown":1}') as response:
                self.assertEqual(response.status, status)
        self.assertEqual(self.k.revision(), 1)


@only_kahuna
class LargeTransactions(Case):
    flags = ("--etcd-large-txns",)

    def test_a_transaction_above_one_entry_takes_one_revision(self):
        absent = [{"key": "k0", "target": "VERSION", "version": 0}]
        steps = [put(f"k{i}", "v" * 100) for i in range(17_000)]
        self.assertEqual(len(self.k("kv/txn", compare=absent, success=steps)["responses"]), len(steps))
        self.assertFalse(self.k("kv/txn", compare=absent, success=steps).get("succeeded"))
        self.assertEqual((self.k.revision(), self.k("kv/range", count_only=True, **ALL)["count"]), (2, len(steps)))


if __name__ == "__main__":
    unittest.main()
