#!/usr/bin/python3 -B
"""exchange.py FIRST SECOND: two builds of the program share a cluster, its directories and its backups.

Three nodes of FIRST lose one to kill -9. Then SECOND takes over their directories one by one, and FIRST takes them back.
Every step writes, and every acknowledged write must stay. Each program restores a backup of the other.
"""

import json
import os
import random
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from harness import Cluster, Node, run, until


class Mixed(Cluster):
    def __init__(self, program: str, data: str) -> None:
        super().__init__(program, flags=["--partitions", 3, "--io", "epoll", "--flush-mib", 1])
        for node in self.nodes:
            node.data = Path(data, node.name)

    def call(self, client: str, *arguments: str, feed: str = "") -> str:
        return run(
            client, *arguments, "--endpoints", self.endpoints(), "--timeout", 120, input=feed, timeout_s=600
        ).stdout

    def crash(self, node: Node) -> None:
        self.check()
        node.kill()

    def write(self, client: str, written: dict[str, str]) -> None:
        """The values have every length around the limits at which the checksums change their method."""
        new = {f"k{size % 7}/é{len(written) + size}": random.randbytes(size).hex()[:size] for size in range(600)}
        lines = "".join(json.dumps({"key": key, "value": value}) + "\n" for key, value in new.items())
        self.call(client, "import", "-", feed=lines)
        written.update(new)
        self.compare(client, written)

    def compare(self, client: str, written: dict[str, str]) -> None:
        found = {entry["key"]: entry["value"] for entry in map(json.loads, self.call(client, "export").splitlines())}
        assert found == written, f"{len(found.items() ^ written.items())} entries differ"

    def await_new_tables(self, client: str, written: dict[str, str]) -> None:
        """The next program must read table files, and not only the journal."""
        before = {file for node in self.nodes for file in node.data.rglob("*.sst")}

        def has_flushed() -> bool:
            self.write(client, written)
            return all(set(node.data.rglob("*.sst")) - before for node in self.nodes)

        until("the nodes write table files", has_flushed, timeout_s=300)


def main(first: str, second: str) -> None:
    written: dict[str, str] = {}
    with Mixed(first, "shared") as cluster:
        n1 = cluster.nodes[0]
        cluster.write(first, written)
        cluster.crash(n1)
        cluster.write(first, written)
        n1.start()
        for number, (old, new) in enumerate([(first, second), (second, first)]):
            cluster.await_new_tables(new, written)
            cluster.call(old, "backup", f"backup{number}")
            restored = Mixed(new, f"restored{number}")
            run(
                new,
                "restore",
                f"backup{number}",
                "--data",
                f"restored{number}",
                *restored.nodes[0].membership(),
                "--partitions",
                3,
                timeout_s=600,
            )
            with restored:
                restored.compare(new, written)
            for node in cluster.nodes:
                cluster.crash(node)
                cluster.write(old, written)  # needs the node that was replaced last
                node.program = new
                node.start()
        cluster.crash(n1)
        cluster.write(first, written)
    print(f"exchange: {len(written)} keys are whole")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    programs = [os.path.abspath(path) for path in sys.argv[1:]]
    with tempfile.TemporaryDirectory() as place:
        os.chdir(place)
        main(*programs)
