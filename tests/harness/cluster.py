"""A cluster of nodes on reserved ports, and the command line against it."""

import contextlib
import itertools
import json
import shutil
import subprocess
import tempfile
from collections.abc import Iterable
from pathlib import Path
from typing import Any, Self

from .node import Node
from .polling import TIMEOUT_S
from .ports import accepts, release_ports, reserve_port
from .process import run


class Cluster:
    """Has `size` founders, n1, n2 and so on, which the constructor does not start.

    `with` starts all nodes and waits until they serve. Its end closes the cluster, and raises ProcessError if a node
    has ended by itself.

    protocols: any of "http", "redis", "redis-sentinel" and "etcd". Each node also has a "native" port.
    flags: for each node.
    client_flags: for each `run`, such as a certificate or a user.
    directory: holds NAME/ and NAME.log of each node, and stays. The default is a temporary one.
    first_port: the nodes take consecutive ports from this one, without reservation.
    """

    def __init__(
        self,
        program: Path | str,
        size: int = 3,
        *,
        protocols: Iterable[str] = (),
        flags: Iterable[object] = (),
        client_flags: Iterable[object] = (),
        directory: Path | str | None = None,
        first_port: int | None = None,
    ) -> None:
        self.program, self.protocols = program, ["native", *protocols]
        self.flags, self.client_flags = list(flags), list(client_flags)
        self.cleanups = contextlib.ExitStack()
        self.directory = Path(
            directory or self.cleanups.enter_context(tempfile.TemporaryDirectory(prefix="kahuna-"))
        ).absolute()
        self.directory.mkdir(parents=True, exist_ok=True)
        self._given_ports = itertools.count(first_port) if first_port else None
        self.nodes: list[Node] = []
        self.founders: list[Node] = []
        self.founders.extend(self.add() for _ in range(size))

    def __enter__(self) -> Self:
        try:
            self.start()
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        with contextlib.closing(self):
            self.check()

    def close(self) -> None:
        """Kills the nodes, and releases their ports and the temporary directory."""
        self.cleanups.close()

    def add(self, *flags: object, name: str = "") -> Node:
        """A further node, which joins the founders when it is started."""
        ports = {
            protocol: next(self._given_ports) if self._given_ports else reserve_port() for protocol in self.protocols
        }
        if not self._given_ports:
            self.cleanups.callback(release_ports, ports.values())
        node = Node(self.program, name or f"n{len(self.nodes) + 1}", self.directory, ports, [*self.flags, *flags])
        node.founders = self.founders
        self.cleanups.callback(node.close)
        self.nodes.append(node)
        return node

    def start(self) -> None:
        """Starts the nodes that are stopped, and waits until all serve."""
        for node in self.nodes:
            if not node.should_run:
                node.start()
        self.await_ready()

    def kill(self) -> None:
        for node in self.nodes:
            node.kill()

    def restore(self, backup: Path | str) -> None:
        """Replaces a cluster of several founders with a new one, made from the backup."""
        self.kill()
        for node in self.nodes:
            shutil.rmtree(node.data)
        run(self.program, "restore", backup, "--data", self.directory, *self.founders[0].membership())
        self.start()

    def check(self) -> None:
        """Raises ProcessError if a node has ended by itself."""
        for node in self.nodes:
            node.check()

    def await_ready(self, timeout_s: float = TIMEOUT_S) -> None:
        """Waits until each started node serves."""

        def serves() -> bool:
            self.check()
            return self.serves(node)

        for node in self.nodes:
            if node.should_run:
                node.until(f"{node.name} serves", serves, timeout_s=timeout_s)

    def serves(self, node: Node) -> bool:
        """Whether the node listens and knows a leader of each of its partitions. Writes nothing. A subclass may replace it."""
        if not all(map(accepts, node.ports.values())):
            return False
        report = json.loads(self.run("status", "--json", at=node, check=False).stdout or "{}")
        statuses = [each.get("status", {}) for each in report] if isinstance(report, list) else []
        return any(
            status.get("name") == node.name
            and status.get("serving")
            and all(each.get("leader") or each.get("passing") for each in status["partitions"])
            for status in statuses
        )

    def ports(self, protocol: str = "native") -> list[int]:
        return [node.ports[protocol] for node in self.nodes]

    def addresses(self, protocol: str = "native") -> list[str]:
        return [node.address(protocol) for node in self.nodes]

    def endpoints(self, protocol: str = "native") -> str:
        return ",".join(self.addresses(protocol))

    def command(self, *arguments: object, at: Node | None = None) -> list[str]:
        """The command line of a verb that connects to all nodes, or to `at`."""
        end = arguments.index("--") if "--" in arguments else len(arguments)
        connection = ["--endpoints", at.address() if at else self.endpoints(), *self.client_flags]
        return list(map(str, [self.program, *arguments[:end], *connection, *arguments[end:]]))

    def run(self, *arguments: object, at: Node | None = None, **options: Any) -> subprocess.CompletedProcess[Any]:
        """Runs a verb with the options of `process.run`."""
        return run(*self.command(*arguments, at=at), **options)

    def json(self, *arguments: object, **options: Any) -> Any:
        return json.loads(self.run(*arguments, "--json", **options).stdout)

    def cpu_seconds(self) -> float:
        return sum(node.cpu_seconds() for node in self.nodes if node.runs())
