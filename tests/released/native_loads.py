"""Transactions and scripts of the Python client."""

from collections.abc import Sequence

from harness import TIMEOUT_S, Cluster, Node
from released.load import Bank

import kahuna  # `harness` has put it on the path


def number(entry: kahuna.Entry | None) -> int:
    return int(entry.value) if entry else 0


class NativeBank(Bank):
    outages = ()  # the client retries at another node, so no request may fail

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        addresses = cluster.addresses()
        self.clients = {
            node: cluster.cleanups.enter_context(kahuna.Client(addresses[i:] + addresses[:i], timeout=TIMEOUT_S))
            for i, node in enumerate(cluster.nodes)
        }

    def is_refusal(self, outage: Exception) -> bool:
        return not isinstance(outage, kahuna.UnknownOutcome)

    def read(self, node: Node, keys: Sequence[str]) -> list[int]:
        return self.clients[node].transaction(lambda txn: [number(txn.get(key)) for key in keys])


class Transactions(NativeBank):
    def add(self, node: Node, amounts: dict[str, int]) -> None:
        def attempt(txn: kahuna.Transaction) -> None:
            for key, amount in amounts.items():
                txn.put(key, str(number(txn.get(key)) + amount))

        self.clients[node].transaction(attempt)


class Scripts(NativeBank):
    def add(self, node: Node, amounts: dict[str, int]) -> None:
        self.clients[node].run("\n".join(f"add '{key}' {amount}" for key, amount in amounts.items()))
