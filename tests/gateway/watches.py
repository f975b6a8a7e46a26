#!/usr/bin/env python3
"""watches.py KAHUNA [-k NAME]: watches of real servers that restart, are cut off, or are replaced by a restore."""

import http.client
import json
import pathlib
import signal
import subprocess
import sys
import unittest
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import TIMEOUT_S, Cluster, spawn

PROGRAM = sys.argv.pop(1)


class Watches(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = self.enterContext(Cluster(PROGRAM, protocols=["http"], client_flags=["--timeout", 60]))

    def cli(self, *arguments: str, feed: str = "") -> str:
        return str(self.cluster.run(*arguments, input=feed).stdout)

    def request(self, node: int, method: str, path: str, **more: Any) -> http.client.HTTPResponse:
        connection = http.client.HTTPConnection("127.0.0.1", self.cluster.ports("http")[node], timeout=TIMEOUT_S)
        self.addCleanup(connection.close)
        connection.request(method, path, **more)
        return connection.getresponse()

    def watch(self, node: int, last: str = "", path: str = "/v1/keys?prefix=w/&watch") -> http.client.HTTPResponse:
        return self.request(node, "GET", path, headers={"last-event-id": last} if last else {})

    def block(self, stream: http.client.HTTPResponse) -> dict[str, str]:
        """The fields of the next server-sent event. Empty at the end of the stream."""
        lines = iter(lambda: stream.readline().decode().rstrip("\n"), "")
        return dict(line.split(": ", 1) for line in lines)

    def events(self, stream: http.client.HTTPResponse, count: int) -> list[dict[str, str]]:
        found: list[dict[str, str]] = []
        while len(found) < count:
            block = self.block(stream)
            self.assertTrue(block, "the stream has ended")
            found += [block] if "data" in block else []
        return found

    def keys(self, stream: http.client.HTTPResponse, count: int) -> list[str]:
        return [json.loads(each["data"])["key"] for each in self.events(stream, count)]

    def follow(self) -> "subprocess.Popen[str]":
        """Returns a `kahuna watch` that has begun."""
        arguments = self.cluster.command("watch", "w/", "--prefix", "--progress", "--json")
        command = self.enterContext(spawn(arguments, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
        self.addCleanup(command.kill)
        assert command.stdout and "progress" in command.stdout.readline()
        return command

    def test_every_id_resumes_without_loss(self) -> None:
        stream = self.watch(0)
        opening = self.block(stream)
        self.assertNotIn("data", opening)
        self.cli("txn", feed="\nput w/1 a\nput w/2 b\n")
        self.cli("put", "w/3", "c")
        first, second, _ = self.events(stream, 3)
        self.assertEqual(self.keys(self.watch(1, opening["id"]), 3), ["w/1", "w/2", "w/3"])
        self.assertEqual(self.keys(self.watch(2, first["id"]), 3), ["w/1", "w/2", "w/3"])
        self.assertEqual(self.keys(self.watch(2, second["id"]), 1), ["w/3"])

    def test_a_token_outlives_restarts(self) -> None:
        token, command, written = self.block(self.watch(0))["id"], self.follow(), []
        for how, nodes in (
            (signal.SIGTERM, [0]),
            (signal.SIGTERM, [1]),
            (signal.SIGTERM, [2]),
            (signal.SIGKILL, [0, 1, 2]),
            (signal.SIGTERM, [0, 1, 2]),
        ):
            written.append(f"w/{len(written)}")
            self.cli("put", written[-1], "1")
            if len(written) == 2:
                self.cli("split", "w/1")
            for node in nodes:
                self.cluster.nodes[node].send_signal(how)
            for node in nodes:
                self.cluster.nodes[node].wait(TIMEOUT_S)
            self.cluster.start()
        self.cluster.nodes[2].kill()
        self.cluster.await_ready()
        self.assertCountEqual(self.keys(self.watch(0, token), len(written)), written)
        assert command.stdout
        seen = (each["key"] for each in map(json.loads, command.stdout) if "key" in each)
        self.assertCountEqual([next(seen) for _ in written], written)

    def test_a_node_that_is_cut_off_ends_its_watches(self) -> None:
        for partition in range(1, 17):  # a quiet leader has no timer that would depose it
            self.cli("move-leader", str(partition), "n1")
        streams = [self.watch(0), self.watch(0, path="/v1/keys/w/1?watch")]
        frames = self.request(
            0, "POST", "/v1/kv/watch", body='{"scopeValue":"w/1"}', headers={"content-type": "application/json"}
        )
        token = self.block(streams[0])["id"]
        self.block(streams[0])  # the next one comes after an idle time
        for node in 1, 2:
            self.cluster.nodes[node].pause()
        for stream in streams:
            self.assertEqual(self.events(stream, 1)[0]["event"], "end")
        self.assertEqual([json.loads(each["data"])["frame"] for each in self.events(frames, 2)], [6, 3])
        self.assertEqual(self.watch(0, token).status, 503)

    def test_a_restore_ends_every_watch(self) -> None:
        backups = f"{self.cluster.directory}/backups"
        self.cli("backup", backups)
        token, command = self.block(self.watch(0))["id"], self.follow()
        version = json.loads(self.cli("put", "w/lost", "1", "--json"))["version"]
        self.cluster.restore(backups)
        self.assertIn("another cluster", command.communicate(timeout=TIMEOUT_S)[0])
        self.assertNotEqual(command.returncode, 0)
        # The first release's tokens name no cluster, and their positions may lie ahead of the new logs.
        released = token.split(".")[0] + "".join(f".{partition:x}-ffff" for partition in range(1, 17))
        for old in token, released:
            self.assertEqual(self.watch(1, old).status, 410)
        ended = self.cluster.run("watch", "w/lost", "--from", version, check=False)
        self.assertIn("restored", ended.stderr)
        stream = self.watch(2)
        self.cli("put", "w/new", "1")
        self.assertEqual(self.keys(stream, 1), ["w/new"])


if __name__ == "__main__":
    unittest.main(warnings="ignore")
