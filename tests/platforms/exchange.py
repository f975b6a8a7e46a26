#!/usr/bin/python3 -B
"""exchange.py FIRST SECOND: two builds of the program share a cluster, its directories and its backups.

Three nodes of FIRST lose one to kill -9. Then SECOND takes over their directories one by one, and FIRST takes them back.
Every step writes, and every acknowledged write must stay. Each program restores a backup of the other.
"""
import json
import os
import random
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from nodes import free_ports


def run(program: str, *words: str, feed: str = "") -> str:
    done = subprocess.run([program, *words], input=feed, capture_output=True, text=True, timeout=600, check=False)
    assert done.returncode == 0, (program, words, done.returncode, done.stderr)
    return done.stdout


class Cluster:
    def __init__(self, data: str) -> None:
        self.data = data
        self.addresses = {f"n{i + 1}": f"127.0.0.1:{port}" for i, port in enumerate(free_ports(3))}
        self.founders = ["--founders", ",".join(f"{name}={address}" for name, address in self.addresses.items())]
        self.connect = ["--endpoints", ",".join(self.addresses.values()), "--timeout", "120"]
        self.servers: dict[str, subprocess.Popen[bytes]] = {}

    def __enter__(self) -> "Cluster":
        return self

    def __exit__(self, *_: object) -> None:
        for name in self.servers:
            self.kill(name)

    def start(self, program: str, name: str) -> None:
        self.servers[name] = subprocess.Popen([program, "server", "--name", name, "--listen", self.addresses[name],
                                               "--data", f"{self.data}/{name}", *self.founders, "--partitions", "3",
                                               "--io", "epoll", "--flush-mib", "1", "--log-level", "error"])

    def kill(self, name: str) -> None:
        assert self.servers[name].poll() in (None, -9), f"{name} has ended by itself"
        self.servers[name].kill()
        self.servers[name].wait()

    def write(self, client: str, written: dict[str, str]) -> None:
        """The values have every length around the limits at which the checksums change their method."""
        new = {f"k{size % 7}/é{len(written) + size}": random.randbytes(size).hex()[:size] for size in range(600)}
        lines = "".join(json.dumps({"key": key, "value": value}) + "\n" for key, value in new.items())
        run(client, "import", "-", *self.connect, feed=lines)
        written.update(new)
        self.check(client, written)

    def check(self, client: str, written: dict[str, str]) -> None:
        found = {entry["key"]: entry["value"] for entry in map(json.loads, run(client, "export", *self.connect).splitlines())}
        assert found == written, f"{len(found.items() ^ written.items())} entries differ"

    def tables(self, name: str) -> set[Path]:
        return set(Path(self.data, name).rglob("*.sst"))

    def await_new_tables(self, client: str, written: dict[str, str]) -> None:
        """The next program must read table files, and not only the journal."""
        before = {name: self.tables(name) for name in self.addresses}
        end = time.monotonic() + 300
        while not all(self.tables(name) - before[name] for name in self.addresses):
            assert time.monotonic() < end, "the nodes write no table files"
            self.write(client, written)


def main(first: str, second: str) -> None:
    written: dict[str, str] = {}
    with Cluster("shared") as cluster:
        for name in cluster.addresses:
            cluster.start(first, name)
        cluster.write(first, written)
        cluster.kill("n1")
        cluster.write(first, written)
        cluster.start(first, "n1")
        for number, (old, new) in enumerate([(first, second), (second, first)]):
            cluster.await_new_tables(new, written)
            run(old, "backup", f"backup{number}", *cluster.connect)
            with Cluster(f"restored{number}") as restored:
                run(new, "restore", f"backup{number}", "--data", restored.data, *restored.founders, "--partitions", "3")
                for name in restored.addresses:
                    restored.start(new, name)
                restored.check(new, written)
            for name in cluster.addresses:
                cluster.kill(name)
                cluster.write(old, written)  # needs the node that was replaced last
                cluster.start(new, name)
        cluster.kill("n1")
        cluster.write(first, written)
    print(f"exchange: {len(written)} keys are whole")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    programs = [os.path.abspath(path) for path in sys.argv[1:]]
    with tempfile.TemporaryDirectory() as place:
        os.chdir(place)
        main(*programs)
