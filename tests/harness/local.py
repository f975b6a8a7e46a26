"""`kahuna local` on reserved ports."""

import contextlib
import tempfile
from pathlib import Path
from typing import Self

from .ports import address, release_ports, reserve_range
from .process import Process

PORTS_OF_NODE = 10
OFFSETS = {"native": 0, "redis": 1, "http": 2, "etcd": 3}


class Local(Process):
    """`with` also waits until the cluster is ready. Processor time and memory are those of the nodes."""

    def __init__(self, program: Path | str, *flags: object, size: int = 3, data: Path | str | None = None) -> None:
        self._cleanups = contextlib.ExitStack()
        self.data = Path(data or self._cleanups.enter_context(tempfile.TemporaryDirectory(prefix="kahuna-local-")))
        self._ports = reserve_range(size * PORTS_OF_NODE)
        self._cleanups.callback(release_ports, self._ports)
        super().__init__(program, "local", "--nodes", size, "--data", self.data, "--base-port", self._ports[0], *flags)

    def __enter__(self) -> Self:
        try:
            self.start().await_log('"ready"' if "--json" in self.arguments else "Kahuna is ready")
        except BaseException:
            self.close()
            raise
        return self

    def close(self) -> None:
        with self._cleanups:
            self._cleanups.callback(super().close)
            if self.runs():
                self.stop()  # after SIGKILL the nodes would still write to the directory

    def pids(self) -> list[int]:
        return list(map(int, Path(f"/proc/{self.pid}/task/{self.pid}/children").read_text().split()))

    def ports(self, protocol: str = "native") -> list[int]:
        return list(self._ports[OFFSETS[protocol] :: PORTS_OF_NODE])

    def endpoints(self, protocol: str = "native") -> str:
        return ",".join(map(address, self.ports(protocol)))
