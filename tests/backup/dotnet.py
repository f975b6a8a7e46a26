#!/usr/bin/env python3
"""`kahuna import URL PREFIX`. The source is a cluster with the routes of Kahuna for .NET, or a mock for its sequences."""

import http.server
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


class MockHandler(http.server.BaseHTTPRequestHandler):
    server: MockSource

    def do_POST(self) -> None:
        body = json.dumps(
            self.server.answer(self.path, json.loads(self.rfile.read(int(self.headers["content-length"]))))
        ).encode()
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
        self.assertIn("4502 written", self.new.run("import", url, "orders/").stdout)
        self.assertEqual(self.new.run("export").stdout, exported)
        done = self.new.run("import", url, "sessions/", "orders/", "user:", "none/", "--nx")
        self.assertIn("3 written, 4502 skipped", done.stdout)
        self.assertIn('no key begins with "none/"', done.stderr)
        self.assertAlmostEqual(self.new.json("get", "sessions/a")["ttl_ms"], 3_600_000, delta=300_000)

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
