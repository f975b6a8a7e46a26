#!/usr/bin/env python3
"""Starts a cluster of three nodes, which take turns to answer the recorded requests.

    rest.py KAHUNA FILE.jsonl... [FIRST_PORT]

KAHUNA is the program. The files share the cluster. keys.jsonl and scripts.jsonl use the same keys, so they need separate runs.
ranges.jsonl splits partitions, so it comes last.
"""

import pathlib
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
import replay
from harness import Cluster


class Everywhere(replay.Replay):
    """Any node takes any request, also of a session that another one has begun."""

    def __init__(self, addresses):
        super().__init__(addresses[0], dotnet=False)
        self.others = [replay.Replay(address, dotnet=False).connection for address in addresses[1:]]

    def send(self, line):
        self.others.append(self.connection)
        self.connection = self.others.pop(0)
        return super().send(line)


def main():
    program, *paths = sys.argv[1:]
    first_port = int(paths.pop()) if paths[-1].isdigit() else None
    with Cluster(program, protocols=["http"], first_port=first_port) as cluster:
        return 1 if sum(Everywhere(cluster.addresses("http")).run(path) for path in paths) else 0


if __name__ == "__main__":
    sys.exit(main())
