#!/usr/bin/env python3
"""Sends the same random commands to a Redis and to a cluster of three nodes, and compares the replies and the data.

Only what Redis leaves open may differ: the order of sets and large hashes, random choices, the time that has passed, and
the digits of a double. redis_patterns.py has the commands.
"""

import argparse
import os
import pathlib
import re
import sys
from collections.abc import Iterator
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, redis_server
from redis_patterns import CHOICES, SCANS, TIMES, UNORDERED, UNWATCHED, Command, Draws
from redis_replies import Connection, Reply, pairs, shape, shortest, shown, texts, typed
from redis_stream_replies import comparable

State = dict[tuple[str, str], tuple[str, Reply, Reply]]  # for a database and a key: type, content and PEXPIRETIME
DATABASES = ("0", "1", "15")
READ = {
    "string": ["GET"],
    "hash": ["HGETALL"],
    "list": ["LRANGE", "0", "-1"],
    "set": ["SMEMBERS"],
    "zset": ["ZRANGE", "0", "-1", "WITHSCORES"],
}
TOO_MANY_READS = "-", "ERR a transaction reads at most 4096 keys and ranges"
SECONDS_APART_MAX, NAMES_MAX, COMMANDS_BETWEEN_STATES = 20, 20, 200


def read_of(kind: str, key: str) -> Command:
    name, *rest = READ.get(kind, ["GET"])
    return ["XINFO", "STREAM", key, "FULL", "COUNT", "0"] if kind == "stream" else [name, key, *rest]


class Comparison:
    def __init__(self, redis: int, addresses: list[str], seed: int) -> None:
        self.redis, self.nodes = Connection(redis), [Connection(address) for address in addresses]
        self.node = self.nodes[0]
        version = re.findall(r"redis_version:(\d+)\.(\d+)", self.redis.call("INFO", "server")[1])[0]
        self.version = tuple(map(int, version))
        self.draws = Draws(seed, self.version)
        self.database, self.protocol = "0", "2"
        self.sent, self.differences, self.largest = 0, 0, 0
        self.names: set[str] = set()
        self.history: list[Command] = []  # since the data were last equal

    def normal(self, command: Command, reply: Reply) -> Reply:
        if any(word.startswith("X") for word in command[:4]):
            return comparable(command, reply, self.version)
        kind, value = reply
        if isinstance(value, list):
            items = [self.normal(command, each) for each in value]
            if command[0] not in UNORDERED or command[1] == "small":
                return kind, items
            return kind, [x for pair in sorted(pairs(items)) for x in pair] if command[0] == "HGETALL" else sorted(
                items
            )
        if kind == "$" and value and value.startswith("HYLL"):
            return kind, value[:8] + value[16:]  # without the cached count
        if kind == "$" and value and "ALPHA" in command:
            return kind, value.partition("\0")[
                0
            ]  # Redis compares no further, and leaves the order of such elements open
        if kind in "$," and value and (value == "-0" or (self.version < (7, 2) and "." in value)):
            return kind, shortest(value)
        return reply

    def same(self, command: Command, want: Reply, got: Reply) -> bool:
        if command[0] in TIMES and want[0] == got[0] == "*" and len(want[1]) == len(got[1]):
            return all(self.same(command, *each) for each in zip(want[1], got[1]))
        if command[0] in TIMES and want[0] == got[0] == ":" and min(int(want[1]), int(got[1])) >= 0:
            return abs(int(want[1]) - int(got[1])) <= SECONDS_APART_MAX * TIMES[command[0]]
        if got[0] == "-" and "too long for LCS" in got[1]:  # a stated limit
            return want[0] != "-"
        return want == got or self.normal(command, want) == self.normal(command, got)

    def report(self, command: Command, want: Reply, got: Reply, how: str) -> None:
        self.differences += 1
        name = command[3] if command[0].startswith("EVAL") and "unpack" in command[1] else command[0]
        if name in self.names:
            return
        self.names.add(name)
        a, b = shown(self.normal(command, want)), shown(self.normal(command, got))
        start = max(0, len(os.path.commonprefix([a, b])) - 100)
        print(f"{typed(command)}\n    {how}, near command {self.sent}, database {self.database}, RESP{self.protocol}")
        for who, text in (("Redis ", a), ("Kahuna", b)):
            print(f"    {who} {text[:8] + ' ... ' if start else ''}{text[start : start + 240]}", flush=True)

    def both(self, commands: list[Command]) -> Iterator[tuple[Command, Reply, Reply]]:
        self.sent += len(commands)
        self.history += commands
        got = self.node.send(commands)
        if (
            commands[-1] == ["EXEC"]
            and got[-1] == TOO_MANY_READS
            and any({"SORT", "BY"} <= set(each) for each in commands)
        ):
            # A stated limit, which the patterns of SORT can reach. The data must then be as after a DISCARD.
            return zip(commands[:-1], self.redis.send([*commands[:-1], ["DISCARD"]]), got)
        return zip(commands, self.redis.send(commands), got)

    def batch(self, commands: list[Command]) -> None:
        """Reports the first difference only: the others may follow from it."""
        results, how = list(self.both(commands)), "alone" if len(commands) == 1 else "in a pipeline"
        last, want, got = results[-1]
        if last == ["EXEC"] and want[0] == got[0] == "*" and len(want[1] or []) == len(got[1] or []) > 0:
            queued = [command for command, reply, _ in results if reply == ("+", "QUEUED")]
            results, how = results[:-1] + list(zip(queued, want[1], got[1])), "in MULTI"
        for command, want, got in results:
            if not self.same(command, want, got):
                return self.report(command, want, got, how)
            if command[0] == "SELECT" and want == ("+", "OK"):
                self.database = command[1]

    def scan(self, command: Command) -> None:
        at, found = 1 if command[0] == "SCAN" else 2, []
        for connection in (self.redis, self.node):
            words, items = list(command), set()
            while (reply := connection.call(*words))[0] == "*":
                words[at], *page = texts(reply)
                items.update(
                    page if command[0] in ("SCAN", "SSCAN") else [f"{a}={shortest(b)}" for a, b in pairs(page)]
                )
                if words[at] == "0":
                    reply = "*", [("$", item) for item in sorted(items)]
                    break
            found.append(reply)
        self.sent += 1
        if found[0] != found[1]:
            self.report(command, found[0], found[1], "to its end")

    def choice(self, command: Command) -> None:
        """The replies have one shape, and Kahuna's is a possible one."""
        name, paired = command[0], len(command) == 4
        kind = {"S": "set", "H": "hash", "Z": "zset"}.get(name[0])
        every = texts(self.redis.call(*(read_of(kind, command[1]) if kind else ["KEYS", "*"])))
        _, want, got = next(self.both([command]))
        chosen: list[Any] = [(a, shortest(b)) for a, b in pairs(texts(got))] if paired else texts(got)
        members = every[::2] if name[0] in "HZ" else every
        possible: list[Any] = [(a, shortest(b)) for a, b in pairs(every)] if paired else members
        repeats = len(set(chosen)) < len(chosen) and int(command[2]) > 0
        if shape(want) != shape(got) or not set(chosen) <= set(possible) or repeats:
            self.report(command, want, got, "no possible choice")
        elif name == "SPOP" and set(chosen) != set(texts(want)):
            self.redis.send([["SADD", command[1], *texts(want)], ["SREM", command[1], *chosen]])

    def exchange_dumps(self, key: str) -> None:
        """Each server restores the other's dump of the key. The next comparison of the data checks the result."""
        dumps = [connection.call("DUMP", key)[1] for connection in (self.node, self.redis)]
        if None in dumps or max(map(len, dumps)) > 100_000:
            return
        command = ["RESTORE", key, "0", "...", "REPLACE"]
        want, got = (each.call(*command[:3], dump, "REPLACE") for each, dump in zip((self.redis, self.node), dumps))
        self.sent += 1
        self.history.append(command)
        if want != got:
            self.report(command, want, got, "with the other server's dump")

    def state(self, connection: Connection) -> State:
        state: State = {}
        connection.call("HELLO", "2")
        for database in DATABASES:
            keys = texts(connection.send([["SELECT", database], ["KEYS", "*"]])[1])
            kinds = [reply[1] for reply in connection.send([["TYPE", key] for key in keys])]
            for key, kind in zip(keys, kinds):
                content, expiry = connection.send([read_of(kind, key), ["PEXPIRETIME", key]])
                state[database, key] = kind, content, expiry
                self.largest = max(self.largest, len(content[1]) if kind in ("list", "set") else 0)
        return state

    def settle(self, quietly: bool) -> None:
        """Compares all data, and deletes the keys that differ. Goes on at another node, perhaps in another protocol."""
        self.node = self.draws.random.choice(self.nodes)
        wanted, found = self.state(self.redis), self.state(self.node)
        absent = "none", ("_", None), (":", "-2")
        for self.database, key in sorted(wanted.keys() | found.keys()):
            want, got = wanted.get((self.database, key), absent), found.get((self.database, key), absent)
            checks = [
                (["TYPE", key], ("+", want[0]), ("+", got[0])),
                (read_of(want[0], key), want[1], got[1]),
                (["PEXPIRETIME", key], want[2], got[2]),
            ]
            if wrong := [check for check in checks if not self.same(*check)]:
                if not quietly:
                    last = "".join(
                        f"\n        {typed(command)}" for command in [c for c in self.history if key in c][-6:]
                    )
                    self.report(*wrong[0], f"the data differ after{last}\n    found")
                self.both([["SELECT", self.database], ["DEL", key]])
        self.database, self.protocol = self.draws.random.choice("0001"), self.draws.random.choice("23")
        self.both([["HELLO", self.protocol], ["SELECT", self.database]])
        self.history = []

    def step(self) -> None:
        draws, chance = self.draws, self.draws.random.random()
        if chance < 0.05:
            self.scan(draws.one_of(SCANS))
        elif chance < 0.12:
            self.choice(draws.one_of(CHOICES))
        elif chance < 0.2:
            watch = [draws.one_of("WATCH { key }"), draws.command()] if chance < 0.14 else []
            watch = [command for command in watch if UNWATCHED.isdisjoint(command)]
            queued = [draws.command() for _ in range(draws.random.randrange(8))]
            self.batch(watch + [["MULTI"], *queued, ["DISCARD" if chance > 0.195 else "EXEC"]])
        elif chance > 0.97:
            self.exchange_dumps(draws.word("key"))
        else:
            self.batch([draws.command() for _ in range(draws.random.randint(2, 20) if chance < 0.3 else 1)])

    def run(self, commands: int) -> int:
        self.settle(quietly=True)
        while self.sent < commands and len(self.names) < NAMES_MAX:
            before = self.differences
            self.step()
            if self.differences > before or len(self.history) >= COMMANDS_BETWEEN_STATES:
                self.settle(quietly=self.differences > before)
        self.settle(quietly=False)
        print(f"{self.differences} differences in {self.sent} commands; collections of up to {self.largest} elements")
        return self.differences


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kahuna", nargs="?", help="the program")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--commands", type=int, default=8000)
    parser.add_argument("--redis", default="redis-server", metavar="PATH")
    parser.add_argument("--server", metavar="HOST:PORT", help="in place of a cluster; its data are deleted")
    options = parser.parse_args()
    if not options.kahuna and not options.server:
        parser.error("name the program or a --server")
    with redis_server("--hz", 500, program=options.redis) as (_, redis):
        if options.server:
            return 1 if Comparison(redis, [options.server], options.seed).run(options.commands) else 0
        with Cluster(options.kahuna, protocols=["redis"]) as cluster:
            return 1 if Comparison(redis, cluster.addresses("redis"), options.seed).run(options.commands) else 0


if __name__ == "__main__":
    sys.exit(main())
