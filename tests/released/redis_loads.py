"""Counters, transactions, scripts, lists and streams of Redis."""

import collections
from collections.abc import Sequence
from typing import Any

from harness import Cluster, Node
from harness.resp import Argument, Client, Refused, Unanswered
from released.load import Bank, Load


def call(node: Node, *arguments: Argument) -> Any:
    with Client(node.ports["redis"]) as client:
        return client(*arguments)


def padded(ticket: int) -> str:
    """Long enough for a collection to grow into pages during the upgrade."""
    return str(ticket).ljust(500)


class RedisLoad(Load):
    outages = (Refused, Unanswered)

    def is_refusal(self, outage: Exception) -> bool:
        return isinstance(outage, Refused)


class RedisCounter(RedisLoad):
    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self.replies: list[int] = []

    def step(self, node: Node, ticket: int) -> None:
        before = max(self.replies, default=0)
        with self.recording(ticket):
            reply = call(node, "INCR", "counter")
        assert reply > before, f"INCR returned {reply} after {before}"
        self.replies.append(reply)

    def check(self, node: Node) -> None:
        assert len(set(self.replies)) == len(self.replies), f"INCR returned a number twice: {self.replies}"
        least, most = max(self.replies), len(self.acknowledged) + len(self.unknown)
        count = int(call(node, "GET", "counter"))
        assert least <= count <= most, f"the counter is {count}, not {least} to {most}"


class RedisBank(RedisLoad, Bank):
    def read(self, node: Node, keys: Sequence[str]) -> list[int]:
        return [int(value or 0) for value in call(node, "MGET", *keys)]


class RedisMulti(RedisBank):
    def add(self, node: Node, amounts: dict[str, int]) -> None:
        with Client(node.ports["redis"]) as client:
            client("MULTI")
            for key, amount in amounts.items():
                client("INCRBY", key, amount)
            client("EXEC")


class RedisScripts(RedisBank):
    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self.hash = call(
            cluster.nodes[0], "SCRIPT", "LOAD", "for i, key in ipairs(KEYS) do redis.call('INCRBY', key, ARGV[i]) end"
        )

    def add(self, node: Node, amounts: dict[str, int]) -> None:
        call(node, "EVALSHA", self.hash, len(amounts), *amounts, *amounts.values())


class RedisLists(RedisLoad):
    """Each step pushes a job, and every other step moves the oldest one to a second list."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self.pushed: dict[Node, list[int]] = {node: [] for node in cluster.nodes}
        self.moves_sent: list[int] = []
        self.moved: list[int] = []

    def step(self, node: Node, ticket: int) -> None:
        with self.recording(ticket):
            call(node, "RPUSH", "waiting", padded(ticket))
        self.pushed[node].append(ticket)
        if ticket % 2:
            self.moves_sent.append(ticket)
            self.moved.append(int(call(node, "LMOVE", "waiting", "done", "LEFT", "RIGHT")))

    def check(self, node: Node) -> None:
        with Client(node.ports["redis"]) as client:
            done, waiting = ([int(job) for job in client("LRANGE", key, 0, -1)] for key in ("done", "waiting"))
        self.check_applied_once(done + waiting)
        assert collections.Counter(self.moved) <= collections.Counter(done), (
            f"LMOVE returned {self.moved}, but moved {done}"
        )
        assert len(done) <= len(self.moves_sent), f"{len(self.moves_sent)} calls of LMOVE moved {len(done)} jobs"
        for pushed in self.pushed.values():
            assert [job for job in done + waiting if job in pushed] == pushed, (
                f"{done + waiting} lacks the order {pushed}"
            )


class RedisStream(RedisLoad):
    """Each step adds an entry and reads one for a group. Every other step acknowledges that one."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self.added: dict[bytes, int] = {}  # tickets by id
        self.delivered: list[bytes] = []
        self.acks_sent: set[bytes] = set()
        self.acks_done: set[bytes] = set()
        call(cluster.nodes[0], "XGROUP", "CREATE", "events", "workers", 0, "MKSTREAM")

    def step(self, node: Node, ticket: int) -> None:
        with self.recording(ticket):
            self.added[call(node, "XADD", "events", "*", "ticket", padded(ticket))] = ticket
        [[_, [[entry, _]]]] = call(
            node, "XREADGROUP", "GROUP", "workers", node.name, "COUNT", 1, "STREAMS", "events", ">"
        )
        self.delivered.append(entry)
        if ticket % 2:
            self.acks_sent.add(entry)
            assert call(node, "XACK", "events", "workers", entry) == 1, f"{entry} was not pending"
            self.acks_done.add(entry)

    def check(self, node: Node) -> None:
        entries = [(entry, int(fields[1])) for entry, fields in call(node, "XRANGE", "events", "-", "+")]
        self.check_applied_once(ticket for _, ticket in entries)
        assert self.added.items() <= set(entries), f"XADD returned {self.added}, but the stream has {entries}"
        # The group takes the rest, so that each entry is pending or acknowledged.
        rest = call(node, "XREADGROUP", "GROUP", "workers", "last", "STREAMS", "events", ">")
        delivered = self.delivered + [entry for _, batch in rest or [] for entry, _ in batch]
        assert len(set(delivered)) == len(delivered), f"the group got an entry twice: {delivered}"
        pending = {row[0] for row in call(node, "XPENDING", "events", "workers", "-", "+", len(entries))}
        assert not pending & self.acks_done, f"still pending after XACK: {pending & self.acks_done}"
        skipped = {entry for entry, _ in entries} - pending - self.acks_sent
        assert not skipped, f"neither pending nor acknowledged: {skipped}"
