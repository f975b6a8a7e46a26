"""Transactions, leases and watches of etcd, in one keyspace."""

import collections
import contextlib
import http.client
import itertools
import json
from collections.abc import Generator, Iterator, Sequence
from typing import Any

from etcd.caller import ALL, Caller, Refused, put
from harness import Cluster, Node
from released.load import Bank, Load

UNAVAILABLE = 14  # a code of gRPC
LEASE_S = 3600
ATTEMPTS_MAX = 1000
Message = dict[str, Any]


class Unavailable(Exception):
    """The node has answered that it cannot serve now, or has ended a stream."""


def call(node: Node, path: str, **request: object) -> Any:
    try:
        return Caller([node.address("etcd")])(path, **request)
    except Refused as error:
        if error.args[0] == UNAVAILABLE:
            raise Unavailable(error.args[1]) from error
        raise


def stream(node: Node, path: str, **request: object) -> Generator[Message, None, None]:
    """Ends with an outage."""
    # A killed node may cut the last line short.
    with contextlib.suppress(json.JSONDecodeError), Caller([node.address("etcd")]).stream(path, request) as replies:
        for reply in replies:
            if "header" not in reply:
                assert reply.get("error", reply)["code"] == UNAVAILABLE, reply
                break
            yield reply
    raise Unavailable("the stream has ended")


def pairs(node: Node, prefix: str) -> dict[str, Message]:
    return {pair["key"]: pair for pair in call(node, "kv/range", key=prefix, range_end=prefix + "\xff").get("kvs", [])}


class EtcdLoad(Load):
    outages = (Unavailable, ConnectionError, http.client.IncompleteRead)

    def is_refusal(self, outage: Exception) -> bool:
        return isinstance(outage, ConnectionRefusedError) or str(outage).endswith(("leader changed", "no leader"))


class EtcdTransactions(EtcdLoad, Bank):
    def snapshot(self, node: Node, keys: Sequence[str]) -> list[Message]:
        reply = call(node, "kv/txn", success=[{"request_range": {"key": key}} for key in keys])
        return [each["response_range"].get("kvs", [{"value": 0, "mod_revision": 0}])[0] for each in reply["responses"]]

    def read(self, node: Node, keys: Sequence[str]) -> list[int]:
        return [int(pair["value"]) for pair in self.snapshot(node, keys)]

    def add(self, node: Node, amounts: dict[str, int]) -> None:
        for _ in range(ATTEMPTS_MAX):
            found = dict(zip(amounts, self.snapshot(node, list(amounts))))
            unchanged = [
                {"key": key, "target": "MOD", "mod_revision": pair["mod_revision"]} for key, pair in found.items()
            ]
            writes = [put(key, str(int(pair["value"]) + amounts[key])) for key, pair in found.items()]
            if call(node, "kv/txn", compare=unchanged, success=writes).get("succeeded"):
                return
        raise AssertionError(f"the comparisons of {amounts} never held")


class EtcdLeases(EtcdLoad):
    """Each step puts a key under a new lease, whose id is the ticket. It renews its client's oldest lease, and may revoke it."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self.held: dict[Node, collections.deque[int]] = {node: collections.deque() for node in cluster.nodes}
        self.revokes_sent: set[int] = set()
        self.revoked: set[int] = set()

    def step(self, node: Node, ticket: int) -> None:
        call(node, "lease/grant", ID=ticket, TTL=LEASE_S)
        with self.recording(ticket):
            call(node, "kv/put", key=f"leased/{ticket}", value="v", lease=ticket)
        held = self.held[node]
        held.append(ticket)
        with contextlib.closing(stream(node, "lease/keepalive", ID=held[0])) as replies:
            assert next(replies).get("TTL") == LEASE_S, f"lease {held[0]} has ended early"
        if ticket % 2:
            self.revokes_sent.add(oldest := held.popleft())
            call(node, "lease/revoke", ID=oldest)
            self.revoked.add(oldest)

    def check(self, node: Node) -> None:
        found = pairs(node, "leased/").values()
        leases = [pair["lease"] for pair in found for _ in range(pair["version"])]
        self.check_applied_once([*leases, *self.revokes_sent.difference(leases)])
        assert self.revoked.isdisjoint(leases), f"revoked leases have keys: {self.revoked.intersection(leases)}"
        for pair in found:
            lease = call(node, "lease/timetolive", ID=pair["lease"], keys=True)
            assert lease.get("keys") == [pair["key"]], f"{pair} has the lease {lease}"


class EtcdWatches(EtcdLoad):
    """Each node has a watch of the whole keyspace, which resumes after an outage. A step puts a key and waits for its event."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self.events: dict[Node, list[Message]] = {node: [] for node in cluster.nodes}
        self.watches: dict[Node, Iterator[Message]] = {}
        self.puts: dict[int, int] = {}  # tickets by revision

    def position(self, node: Node) -> int:
        """The last revision that the node's watch has shown. An empty keyspace has revision 1."""
        return int(self.events[node][-1]["kv"]["mod_revision"]) if self.events[node] else 1

    def follow(self, node: Node, revision: int) -> None:
        watch = self.watches.pop(node, None) or self.cluster.cleanups.enter_context(
            contextlib.closing(stream(node, "watch", create_request={**ALL, "start_revision": self.position(node) + 1}))
        )
        while (position := self.position(node)) < revision:
            reply = next(watch)
            assert not reply.get("canceled"), f"the watch at {node.name} has ended: {reply}"
            shown = [
                each for each, _ in itertools.groupby(event["kv"]["mod_revision"] for event in reply.get("events", []))
            ]
            assert shown == [position + 1 + i for i in range(len(shown))], (
                f"the watch at {node.name} shows {shown} after {position}"
            )
            self.events[node] += reply.get("events", [])
        self.watches[node] = watch

    def step(self, node: Node, ticket: int) -> None:
        with self.recording(ticket):
            revision = call(node, "kv/put", key="watched", value=str(ticket))["header"]["revision"]
        self.puts[revision] = ticket
        self.follow(node, revision)

    def check(self, node: Node) -> None:
        final = call(node, "kv/range", **ALL)
        for each in self.cluster.nodes:
            self.follow(each, final["header"]["revision"])
        events = self.events[node]
        assert all(other == events for other in self.events.values()), "the watches of the nodes differ"
        puts = [
            (event["kv"]["mod_revision"], int(event["kv"]["value"]))
            for event in events
            if event["kv"]["key"] == "watched"
        ]
        self.check_applied_once(ticket for _, ticket in puts)
        assert self.puts.items() <= set(puts), f"the puts were {self.puts}, but the watch shows {puts}"
        latest = {event["kv"]["key"]: event for event in events}
        replayed = [event["kv"] for _, event in sorted(latest.items()) if event.get("type") != "DELETE"]
        assert replayed == final["kvs"], f"the events give {replayed}, but the keyspace has {final['kvs']}"
