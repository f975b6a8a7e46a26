#!/usr/bin/env python3
"""No request of any protocol crashes a node while it starts, joins, leaves or stops."""

import collections
import contextlib
import itertools
import pathlib
import random
import socket
import sys
import threading
import time
import unittest
from collections.abc import Iterator

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Node, accepts, until
from operations.servers import WithNodes
from operations.vocabulary import VOCABULARY, resp

OPEN_MAX = 300  # connections; the oldest one is closed, perhaps in the middle of its request
# Rounds of requests by which the sender may be ahead of the node. Without a limit, it starves a node on a busy machine.
AHEAD_MAX = 4


def send(port: int, request: bytes) -> socket.socket | None:
    connection = socket.socket()
    connection.settimeout(60)
    try:
        connection.connect(("127.0.0.1", port))
        connection.sendall(request)
        return connection
    except OSError:
        connection.close()
        return None


@contextlib.contextmanager
def under_requests(node: Node) -> Iterator[collections.Counter[str]]:
    """Sends all protocols in turn, each in a random order, as long as the block runs. Counts what was sent."""
    sent: collections.Counter[str] = collections.Counter()
    has_ended = threading.Event()

    def run() -> None:
        orders = {name: itertools.cycle(random.sample(its, len(its))) for name, (_, its) in VOCABULARY.items()}
        connections: collections.deque[socket.socket] = collections.deque()
        pages: collections.deque[socket.socket] = collections.deque()  # a node answers these in every phase
        while not has_ended.wait(0.002):
            for name, (port, _) in VOCABULARY.items():
                if connection := send(node.ports[port], next(orders[name])):
                    sent[name] += 1
                    (pages if name == "operators" else connections).append(connection)
            if len(pages) > AHEAD_MAX:
                with pages.popleft() as oldest, contextlib.suppress(OSError):
                    oldest.settimeout(1)
                    oldest.recv(1)
            while len(connections) > OPEN_MAX:
                connections.popleft().close()
        for connection in connections + pages:
            connection.close()

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield sent
    finally:
        has_ended.set()
        thread.join()


def await_more(sent: collections.Counter[str], node: Node, count: int) -> None:
    before = sent.copy()
    until(
        "requests are sent", lambda: not node.runs() or all(sent[name] >= before[name] + count for name in VOCABULARY)
    )


class Phases(WithNodes):
    def send_everything(self, node: Node) -> None:
        """Each request gets the first byte of an answer, or is still waiting at the end."""
        until("the last port is open", lambda: accepts(node.ports["etcd"]))
        waiting = []
        for name, (port, requests) in VOCABULARY.items():
            for request in requests:
                connection = send(node.ports[port], request)
                assert connection, f"{name}, ahead of {request!r}: {node.log()}"
                if name in ("native", "redis", "operators"):
                    self.assertTrue(connection.recv(1), f"{request!r}: {node.log()}")
                    connection.close()
                else:
                    waiting.append(connection)
        time.sleep(3)  # so that requests are repeated inside the node, and reach their timeouts
        for connection in waiting:
            connection.close()
        self.assertTrue(node.runs(), node.log())

    def test_a_founder_waits_for_the_others(self) -> None:
        n1 = self.nodes[0]
        n1.start()
        self.send_everything(n1)
        connection = send(n1.ports["redis"], resp(["MULTI"], ["SET", "a", "1"], ["EXEC"], ["EXEC"]))
        assert connection
        with connection, connection.makefile() as replies:
            kinds = [replies.readline().split()[0] for _ in range(4)]
        self.assertEqual(kinds, ["+OK", "+QUEUED", "-LOADING", "-ERR"])
        with under_requests(n1) as sent:
            await_more(sent, n1, 20)
            self.start_others()
            await_more(sent, n1, 20)
            self.assertEqual(n1.stop(), 0, n1.log())

    def start_others(self) -> None:
        for node in self.founders[1:]:
            node.start()
        self.await_cluster()

    def test_a_node_waits_then_joins_then_leaves(self) -> None:
        self.start_cluster()
        n4 = self.nodes[3]
        n4.start("--join=wait", "--loops=2")
        self.send_everything(n4)
        with under_requests(n4) as sent:
            await_more(sent, n4, 20)
            until("it is let in", lambda: self.kahuna("members", "add", n4.address()).returncode in (0, 2))
            self.await_member("n4", "member")
            until("it is removed", lambda: self.kahuna("members", "remove", "n4", "--timeout=60").returncode == 0)
            self.assertEqual(n4.wait(), 1, n4.log())
        self.assertIn("was removed from the cluster", n4.log())

    def test_a_node_starts_and_stops(self) -> None:
        """A new number of loops makes the start longer. Every other stop comes in the middle of the start."""
        self.start_cluster()
        n1 = self.nodes[0]
        with under_requests(n1) as sent:
            for turn in range(12):
                self.assertEqual(n1.stop(), 0, n1.log())
                n1.start(f"--loops={1 + turn % 3}")
                n1.await_log("event=starting")
                if turn % 2 == 0:
                    await_more(sent, n1, 1)
                else:
                    n1.await_log("event=serving")
                    await_more(sent, n1, 30)
        self.assertTrue(all(node.runs() for node in self.founders), [node.log() for node in self.founders])

    def test_a_node_starts_without_a_quorum(self) -> None:
        self.start_cluster()
        for node in self.founders:
            node.kill()
        n1 = self.nodes[0]
        n1.start("--loops=2")
        with under_requests(n1) as sent:
            await_more(sent, n1, max(len(requests) for _, requests in VOCABULARY.values()))
            self.assertEqual(n1.stop(), 0, n1.log())


if __name__ == "__main__":
    unittest.main()
