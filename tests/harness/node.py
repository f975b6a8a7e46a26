"""One `kahuna server`."""

from collections.abc import Iterable, Mapping
from pathlib import Path

from .ports import address
from .process import Process


class Node(Process):
    """`Cluster.add` makes one. Each start reads the attributes, so a change of them applies to the next run."""

    def __init__(
        self, program: Path | str, name: str, directory: Path, ports: Mapping[str, int], flags: Iterable[object] = ()
    ) -> None:
        super().__init__(name=name, log_file=directory / f"{name}.log")
        self.program, self.data, self.flags = program, directory / name, list(flags)
        self.ports = dict(ports)  # of "native", and any of "http", "redis", "redis-sentinel" and "etcd"
        self.peer_address = self.address()  # in --founders and --join; a proxy may listen there
        self.founders: list[Node] = []  # of its cluster; the node joins them unless it is one of them
        self.wrapper: list[object] = []  # stands before the program, such as ["taskset", "-c", 0]

    def address(self, protocol: str = "native") -> str:
        return address(self.ports[protocol])

    def membership(self) -> list[str]:
        """The flag --founders or --join with its value. It is empty without `founders`."""
        if self in self.founders:
            return ["--founders", ",".join(f"{node.name}={node.peer_address}" for node in self.founders)]
        return ["--join", ",".join(node.peer_address for node in self.founders)] if self.founders else []

    def command(self) -> list[str]:
        command = [*self.wrapper, self.program, "server", "--name", self.name, "--data", self.data, *self.membership()]
        for protocol in self.ports:
            command += ["--listen" if protocol == "native" else f"--{protocol}", self.address(protocol)]
        if self not in self.founders and self.peer_address != self.address():
            command += ["--advertise", self.peer_address]
        return list(map(str, command + self.flags))
