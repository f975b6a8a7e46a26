"""A real etcd to compare with. `python3 -m harness.etcd`, run in tests/, builds the current one and prints its path."""

import contextlib
import http.client
import os
import shutil
import sys
import tempfile
from collections.abc import Iterable
from functools import partial
from pathlib import Path
from typing import Self

from .delay import Delay
from .packages import Missing, install, once
from .ports import HOST, address, release_ports, reserve_port
from .process import Process, run

VERSION = "3.7.5"
MODULE = "go.etcd.io/etcd/server/v3"


def current_etcd() -> Path:
    """The program of VERSION. The first call builds it into the user's cache. Raises Missing."""
    folder = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "kahuna" / f"etcd-{VERSION}"

    def build() -> None:
        if not shutil.which("go"):
            raise Missing(f"etcd {VERSION} is built from its Go module: install a current Go")
        print(f"building etcd {VERSION} in {folder}, which takes some minutes", file=sys.stderr)
        # `go install` refuses the module for its replace directives, which do not apply to a dependency.
        (folder / "go.mod").write_text("module etcd\n", encoding="ascii")
        install(["go", "get", f"{MODULE}@v{VERSION}"], folder)
        install(["go", "build", "-trimpath", "-o", "etcd", MODULE], folder, CGO_ENABLED="0")

    once(folder, [VERSION], build)
    return folder / "etcd"


def debian_etcd(place: Path) -> Path:
    """Only unpacks the package into `place`: to install it would start a service on etcd's port. Raises Missing."""
    if found := shutil.which("etcd"):
        return Path(found)
    if (
        run(
            "sh", "-c", "apt-get download -q etcd-server && dpkg -x etcd-server*.deb .", cwd=place, check=False
        ).returncode
        != 0
    ):
        raise Missing("needs etcd (Debian: etcd-server)")
    return place / "usr/bin/etcd"


def version_of(program: Path | str) -> str:
    return str(run(program, "--version").stdout.partition("\n")[0].rpartition(" ")[2])


def _is_healthy(port: int) -> bool:
    with contextlib.closing(http.client.HTTPConnection(HOST, port, timeout=10)) as connection:
        connection.request("GET", "/health")
        return connection.getresponse().status == 200


class EtcdCluster:
    """Has the members m1, m2 and so on. `with` starts them and waits until they serve on `ports`.

    delay_ms: between members, in each direction. The other arguments are those of `Cluster`.
    """

    def __init__(
        self,
        program: Path | str,
        size: int = 3,
        *,
        flags: Iterable[object] = (),
        directory: Path | str | None = None,
        first_port: int | None = None,
        delay_ms: float = 0,
    ) -> None:
        self.cleanups = contextlib.ExitStack()
        self.directory = Path(
            directory or self.cleanups.enter_context(tempfile.TemporaryDirectory(prefix="kahuna-etcd-"))
        )
        self.directory.mkdir(parents=True, exist_ok=True)
        ports = [first_port + i if first_port else reserve_port() for i in range(2 * size)]
        if not first_port:
            self.cleanups.callback(release_ports, ports)
        self.ports, peers = ports[:size], ports[size:]
        self.delay = self.cleanups.enter_context(contextlib.closing(Delay(peers, delay_ms))) if delay_ms else None
        urls = {
            f"m{i + 1}": f"http://{address(self.delay.ports[port] if self.delay else port)}"
            for i, port in enumerate(peers)
        }
        shared = ["--initial-cluster", ",".join(map("=".join, urls.items())), *flags]
        self.nodes = [
            Process(
                program,
                "--name",
                name,
                "--data-dir",
                self.directory / name,
                "--listen-client-urls",
                f"http://{address(port)}",
                "--advertise-client-urls",
                f"http://{address(port)}",
                "--listen-peer-urls",
                f"http://{address(peer)}",
                "--initial-advertise-peer-urls",
                urls[name],
                *shared,
                name=name,
                log_file=self.directory / f"{name}.log",
            )
            for name, port, peer in zip(urls, self.ports, peers)
        ]
        for node in self.nodes:
            self.cleanups.callback(node.close)

    def __enter__(self) -> Self:
        with self.cleanups as cleanups:
            for node in self.nodes:
                node.start()
            for node, port in zip(self.nodes, self.ports):
                node.until(
                    f"{node.name} serves", partial(_is_healthy, port), ignoring=(OSError, http.client.HTTPException)
                )
            self.cleanups = cleanups.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        with self.cleanups:
            for node in self.nodes:
                node.check()

    def endpoints(self) -> str:
        return ",".join(map(address, self.ports))


if __name__ == "__main__":
    print(current_etcd())
