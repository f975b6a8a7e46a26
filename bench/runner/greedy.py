"""Loads that send as much as a node accepts."""

from argparse import Namespace

from .loads import Generator, etcd_load, kahuna_bench
from .system import System

# The workload, the flags and the arguments of kahuna_bench.
LOADS: dict[str, tuple[str, tuple[object, ...], dict[str, int]]] = {
    "puts": ("put", ("--pipeline", 256), {}),
    "large": ("put", ("--connections", 32), {"keys": 200, "value_size": 500_000}),
    "lists": ("list", ("--pipeline", 16), {}),
    "transactions": ("txn-spread", ("--pipeline", 64), {}),
}
ETCD_CONNECTIONS = {"puts": 1024, "large": 32}  # each has one request in flight


def greedy_load(options: Namespace, system: System, name: str, protocol: str) -> Generator:
    """Only puts use `protocol`. The other workloads need the native one."""
    workload, flags, data = LOADS[name]
    if protocol == "etcd" and workload == "put":
        size = ("--value-size", data["value_size"]) if data else ()
        return etcd_load(
            options, system, "put", "--connections", ETCD_CONNECTIONS[name], *size, keys=data.get("keys", 0)
        )
    return kahuna_bench(
        options,
        system,
        workload,
        *flags,
        prefix="large-" if data else "bench-",
        protocol=protocol if workload == "put" else "native",
        keys=data.get("keys", 0),
        value_size=data.get("value_size", 0),
    )
