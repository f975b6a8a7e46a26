#!/usr/bin/env python3
"""Undo and import finish their job, or say what they have left."""

import json
import os
import pathlib
import sys
import threading
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, run, until
from harness.resp import Client
from operations.servers import PROGRAM


class OneNode(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = self.enterContext(
            Cluster(PROGRAM, 1, protocols=["redis", "etcd"], flags=["--partitions", 2], client_flags=["--timeout=60"])
        )
        self.redis = self.connect()

    def connect(self) -> Client:
        client = self.enterContext(Client(self.cluster.ports("redis")[0]))
        client("SELECT", 1)
        return client

    def moment(self) -> str:
        return str(self.cluster.json("hold", "before")["version"])

    def test_a_busy_key_is_named_and_comes_back_beside_itself_or_by_force(self) -> None:
        self.redis("ZADD", "board", *[word for number in range(50_000) for word in (number, f"player{number}")])
        undo = ["undo", "bo", "--db=1", "--as-of", self.moment()]
        self.redis("DEL", "board")
        stop, player = threading.Event(), self.connect()

        def play() -> None:
            while not stop.is_set():
                player("ZINCRBY", "board", 1, "latecomer")

        thread = threading.Thread(target=play)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(stop.set)
        skipped = self.cluster.run(*undo, check=False)
        self.assertEqual(skipped.returncode, 1)
        self.assertIn('skipped "board"', skipped.stderr)
        self.cluster.run(*undo, "--into=old/bo")
        self.assertEqual((self.redis("ZCARD", "old/board"), self.redis("ZCARD", "board")), (50_000, 1))
        self.assertEqual(self.cluster.json(*undo, "--into=old/bo")["equal"], 1)
        self.redis("ZADD", "old/board", -1, "player777")
        self.assertIn('skipped "old/board"', self.cluster.run(*undo, "--into=old/bo", check=False).stderr)
        self.cluster.run(*undo, "--overwrite")
        self.assertGreaterEqual(self.redis("ZCARD", "board"), 50_000)

    def test_keys_of_a_keyspace_come_back_under_another_prefix(self) -> None:
        self.cluster.run("import", "-", "--keyspace=app", input="key,value\na/1,old\n")
        before = self.moment()
        self.cluster.run("import", "-", "--keyspace=app", input="key,value\na/1,new\n")
        for equal in 0, 1:
            self.assertEqual(
                self.cluster.json("undo", "a/", "--keyspace=app", "--as-of", before, "--into=b/")["equal"], equal
            )
        self.assertRegex(self.cluster.run("export", "--keyspace=app", "--format=csv").stdout, "a/1,new,.*\nb/1,old,")

    def test_each_written_key_sends_one_event(self) -> None:
        self.redis("SET", "text", "right")
        self.redis("HSET", "hash", "field", "right")
        before = self.moment()
        self.redis("FLUSHDB")
        self.redis("CONFIG", "SET", "notify-keyspace-events", "KA")
        listener = self.connect()
        listener("PSUBSCRIBE", "__keyspace@*")
        self.cluster.run("undo", "--db=1", "--as-of", before)
        self.cluster.run("import", "-", input='{"key":"one","value":"v","redis_db":1}\n{"key":"zero","value":"v"}\n')
        self.assertCountEqual(
            [b" ".join(listener.reply()[2:]).decode() for _ in range(4)],
            [
                "__keyspace@1__:text set",
                "__keyspace@1__:hash restore",
                "__keyspace@1__:one set",
                "__keyspace@0__:zero set",
            ],
        )

    def test_a_long_text_is_checked_whole_and_read_in_pieces(self) -> None:
        # Each row has a line end inside its quotes, so some pieces end there.
        rows = "key,value\n" + "".join(f'k/{number},"{"é" * 300}\n{number}"\n' for number in range(20_000))
        path = self.cluster.directory / "long.csv"
        for ending, reason in (
            ("k/7,again\n", "line 40002: its key is on line 16 too"),
            ('k/x,"open\n', "line 40002: a quote is never closed"),
        ):
            path.write_text(rows + ending)
            refused = self.cluster.run("import", path, check=False)
            self.assertEqual(refused.returncode, 2)
            self.assertIn("nothing was imported: " + reason, refused.stderr)
        self.assertEqual(self.cluster.run("export").stdout, "")
        path.write_text(rows.replace("\n", "\r\n"), encoding="utf-16")
        self.assertEqual(self.cluster.json("import", path), {"written": 20_000, "skipped": 0})
        self.assertEqual(
            self.cluster.json("import", "-", "--nx", input=rows + "z," + "x" * 5_000_000),
            {"written": 1, "skipped": 20_000},
        )
        self.assertEqual(json.loads(self.cluster.run("export", "k/19999").stdout)["value"], "é" * 300 + "\r\n19999")
        noted = self.cluster.run("import", "-", input="key,value,Note\nk/x,v,new\n")
        self.assertIn('ignores the field "Note"', noted.stderr)

    def test_a_duplicate_is_found_among_more_keys_than_memory_holds(self) -> None:
        rows = "key,value\n" + "".join(f"{number},v\n" for number in range(600_000)) + "0,v\n"
        refused = run(PROGRAM, "import", "-", "--dry-run", input=rows, check=False)
        self.assertIn("line 600002: its key is on line 2 too", refused.stderr)


class Audit(unittest.TestCase):
    def test_undo_import_and_config_set_get_their_lines(self) -> None:
        cluster = Cluster(PROGRAM, 1, protocols=["redis"], flags=["--partitions", 2])
        password = cluster.directory / "password"
        password.write_text(secret := os.urandom(8).hex())
        [node] = cluster.nodes
        node.flags += ["--root-password-file", password]
        cluster.client_flags += ["--user=root", "--password-file", password, "--timeout=60"]
        with cluster, Client(node.ports["redis"]) as redis:
            cluster.run("import", "-", input="key,value\nshop/a,1\n")
            cluster.run("undo", "shop/", "--as-of", cluster.json("hold", "now")["version"], "--delete-new")
            redis("AUTH", "root", secret)
            redis("CONFIG", "SET", "maxmemory", "100mb")
            until("the last line", lambda: "config 'SET' 'maxmemory'" in node.log())
            self.assertRegex(node.log(), "action=import user=root .*import 1 keys of standard input")
            self.assertRegex(node.log(), "action=admin user=root .*undo --delete-new shop/")


if __name__ == "__main__":
    unittest.main()
