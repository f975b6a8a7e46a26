#!/usr/bin/env python3
"""Starts a cluster of three nodes, and has them answer the recorded requests of one file, each the next one.

    rest.py KAHUNA FILE.jsonl [FIRST_PORT]

KAHUNA is the program. Each file needs an empty cluster, which is gone afterwards.
"""
import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE, os.path.dirname(HERE)]
import replay  # noqa: E402
from nodes import Cluster  # noqa: E402


class Everywhere(replay.Replay):
    """Any node takes any request, also of a session that another one has begun."""

    def __init__(self, addresses):
        super().__init__(addresses[0], original=False)
        self.others = [replay.Replay(address, original=False).connection for address in addresses[1:]]

    def send(self, line):
        self.others.append(self.connection)
        self.connection = self.others.pop(0)
        return super().send(line)


def main():
    program, path = sys.argv[1:3]
    with Cluster(program, int(sys.argv[3]) if len(sys.argv) > 3 else None) as cluster:
        wrong = Everywhere([f"127.0.0.1:{port}" for port in cluster.ports]).run(path)
        return 1 if wrong + cluster.ended() else 0


if __name__ == "__main__":
    sys.exit(main())
