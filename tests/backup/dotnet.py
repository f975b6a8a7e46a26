#!/usr/bin/env python3
"""`kahuna import URL PREFIX`. The source is a cluster with the routes of Kahuna for .NET, or a mock for its sequences."""

import http.server
import itertools
import json
import os
import pathlib
import sys
import threading
import unittest
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster
from operations.servers import PROGRAM

SEQUENCES = "__kahuna:sequences:"


class MockSource(http.server.HTTPServer):
    """It answers every second request as a node without a leader."""

    def __init__(self, sequences: dict[str, dict[str, Any]]) -> None:
        super().__init__(("127.0.0.1", 0), MockHandler)
        self.sequences, self.requests = sequences, 0

    def answer(self, route: str, request: dict[str, Any]) -> dict[str, Any]:
        self.requests += 1
        if route == "/v1/sequences/get":
            return {"type": 5} if self.requests % 2 else {"type": 0, "sequence": self.sequences[request["name"]]}
        keys = [SEQUENCES + name for name in self.sequences if request["prefix"] == SEQUENCES]
        return (
            {"type": 101}
            if self.requests % 2
            else {"type": 3, "items": [{"key": key} for key in keys], "hasMore": False}
        )


class MockNode(http.server.ThreadingHTTPServer):
    """One of two nodes that share no keys. Its scan is cut after one key, as behind many deleted rows."""

    request_queue_size = 128

    def __init__(self, keys: list[str]) -> None:
        super().__init__(("127.0.0.1", 0), MockHandler)
        self.keys = keys

    def answer(self, route: str, request: dict[str, Any]) -> dict[str, Any]:
        if route.startswith("/v1/cluster/"):
            return {"members": [{}, {}], "replicationFactor": 1}
        if route == "/v1/kv/try-get":
            return {"type": 3, "value": "MQ=="}
        if route == "/v1/kv/scan-all-by-prefix":
            keys = [key for key in self.keys if key.startswith(request["prefixKey"])][:1]
        else:
            keys = [key for key in self.keys if key.rpartition("/")[0] in (request["prefix"], "jobs-old")]
        return {"type": 3, "items": [{"key": key} for key in keys], "hasMore": False}


class MockHandler(http.server.BaseHTTPRequestHandler):
    server: MockSource | MockNode

    def do_GET(self) -> None:
        self.reply(self.server.answer(self.path, {"prefix": ""}))

    def do_POST(self) -> None:
        self.reply(self.server.answer(self.path, json.loads(self.rfile.read(int(self.headers["content-length"])))))

    def reply(self, answer: dict[str, Any]) -> None:
        body = json.dumps(answer).encode()
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


class Dotnet(unittest.TestCase):
    def setUp(self) -> None:
        self.new = self.enterContext(Cluster(PROGRAM, 1, flags=["--partitions", 2]))

    def test_all_pages_of_a_prefix_arrive_with_their_times_to_live(self) -> None:
        old = self.enterContext(Cluster(PROGRAM, 1, protocols=["http"], flags=["--partitions", 2]))
        url = f"http://127.0.0.1:{old.ports('http')[0]}"
        old.run("bench", "--fill", "only", "--keys", 4500, "--prefix", "orders/")
        old.run("put", "orders/empty", "", "orders/binary", os.fsdecode(b"\xff"))
        exported = old.run("export").stdout
        old.run("put", "other/a", 1, "sessions/deep/b", 1, "user:1", 1)
        old.run("put", "sessions/a", 1, "--ttl", "1h")
        self.assertEqual(self.new.run("import", url, "orders/", "--dry-run").stdout.count("\n"), 4502)
        self.assertIn("4502 written", self.new.run("import", url, "orders/", "--buckets-complete").stdout)
        self.assertEqual(self.new.run("export").stdout, exported)
        done = self.new.run("import", url, "sessions/", "orders/", "user:", "none/", "--nx", "--buckets-complete")
        self.assertIn("3 written, 4502 skipped", done.stdout)
        self.assertIn('no key begins with "none/"', done.stderr)
        self.assertAlmostEqual(self.new.json("get", "sessions/a")["ttl_ms"], 3_600_000, delta=300_000)

    def test_a_short_scan_proves_nothing_and_every_node_is_listed(self) -> None:
        urls = []
        for keys in ["jobs/1", "jobs/2", "jobs/deep/1", "jobs-old/1"], ["jobs/3"]:
            node = self.enterContext(MockNode(keys))
            threading.Thread(target=node.serve_forever, daemon=True).start()
            self.addCleanup(node.shutdown)
            urls.append(f"http://127.0.0.1:{node.server_port}")
        self.assertIn("name the URLs of all", self.new.run("import", urls[0], "jobs/", check=False).stderr)
        done = self.new.run("import", ",".join(urls), "jobs/", check=False)
        self.assertEqual((done.returncode, done.stdout.split(",")[0]), (1, "3 written"))
        self.assertRegex(done.stderr, '(?s)further buckets may be missing.*"jobs/".*--buckets-complete')
        said = self.new.json("import", ",".join(urls), "jobs/", "jobs/deep/", "--buckets-complete")
        self.assertTrue(said["complete"])
        exported = [json.loads(line)["key"] for line in self.new.run("export").stdout.splitlines()]
        self.assertEqual(sorted(exported), ["jobs/1", "jobs/2", "jobs/3", "jobs/deep/1"])

    def test_fencing_tokens_go_on_above_those_of_the_source(self) -> None:
        def tokens(cluster: Cluster, names: str) -> list[int]:
            taken = []
            for name, kind in itertools.product(names, ([], ["--ephemeral"])):
                taken.append(cluster.json("lock", name, "--owner", "ada", *kind)["token"])
                cluster.run("unlock", name, "--owner", "ada", *kind)
            return taken

        old = self.enterContext(Cluster(PROGRAM, 1, protocols=["http"], flags=["--partitions", 2]))
        before = [tokens(old, "abcd") for _ in range(3)][-1]
        tokens(self.new, "ab")  # a rehearsal has used these locks
        self.new.run("import", f"http://127.0.0.1:{old.ports('http')[0]}", "orders/", "--buckets-complete")
        for _ in range(2):
            after = tokens(self.new, "abcd")
            self.assertTrue(all(earlier < later < 2**53 for earlier, later in zip(before, after, strict=True)), after)
            before = after
            self.new.kill()  # it loses the ephemeral locks
            self.new.start()
        self.new.run("keyspace", "create", "fresh")
        self.assertEqual(self.new.json("keyspace", "list")["keyspaces"][0]["revision"], 1)

    def test_sequences_go_on_and_never_go_back(self) -> None:
        sequences = {
            "orders": {"currentValue": 40, "initialValue": 0, "increment": 5, "maxValue": None},
            "full": {"currentValue": 9, "initialValue": 0, "increment": 1, "maxValue": 9},
        }
        source = self.enterContext(MockSource(sequences))
        threading.Thread(target=source.serve_forever, daemon=True).start()
        self.addCleanup(source.shutdown)
        for number in "45", "50":
            self.assertIn(
                "2 sequences", self.new.run("import", f"http://127.0.0.1:{source.server_port}", "--sequences").stdout
            )
            self.assertEqual(self.new.run("seq", "next", "orders").stdout.strip(), number)
            self.assertNotEqual(self.new.run("seq", "next", "full", check=False).returncode, 0)


if __name__ == "__main__":
    unittest.main()
