#!/usr/bin/env python3
"""Has a real Redis server run the scripts of lock libraries, and writes down what it answers.

    record_scripts.py HOST:PORT

The server is emptied. Texts and arguments come from vectors/redis_scripts.jsonl, which is rewritten. Times are
rounded to 100 seconds, since some pass while the server works.

The texts are those of redlock and redis-py (MIT), redsync (BSD) and redislock (Apache 2.0).
"""

import json
import pathlib
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness.resp import Client
from resp import as_recorded

FILE = pathlib.Path(__file__).parent / "vectors/redis_scripts.jsonl"
MINE, FOREVER, OTHER = ["mine", 500_000], ["mine", None], ["other", 500_000]
STATES = [
    {},
    {"a": MINE},
    {"a": FOREVER},
    {"a": OTHER},
    {"b": MINE},
    {"a": MINE, "b": ["mine", 300_000]},
    {"a": FOREVER, "b": MINE},
    {"a": MINE, "b": OTHER},
]


class Server(Client):
    """Answers as the protocol has them: ":1", "+OK", "$-1", but a text alone."""

    def ask(self, *arguments):
        return as_recorded(self.record(*arguments))


def rounded(ttl):
    return round(int(ttl) / 100_000) * 100_000 if int(ttl) > 1_000 else int(ttl)


def run(server, script, keys, before):
    server.ask("FLUSHALL")
    for key, (value, ttl) in before.items():
        server.ask("SET", key, value, *([] if ttl is None else ["PX", str(ttl)]))
    reply = server.ask("EVAL", script["text"], str(len(keys)), *keys, *script["args"])
    after = {}
    for key in "ab":
        if server.ask("EXISTS", key) == ":1":
            ttl = rounded(server.ask("PTTL", key)[1:])
            after[key] = [server.ask("GET", key), None if ttl < 0 else ttl]
    return {
        "keys": keys,
        "before": before,
        "reply": f":{rounded(reply[1:])}" if reply[0] == ":" else reply,
        "after": after,
    }


def main():
    server = Server(sys.argv[1])
    lines = []
    for line in FILE.read_text().splitlines():
        script = json.loads(line)
        script["sha1"] = server.ask("SCRIPT", "LOAD", script["text"])
        script["runs"] = [
            run(server, script, keys, before)
            for keys in (["a"], ["a", "b"])
            for before in STATES
            if len(keys) == 2 or "b" not in before
        ]
        lines.append(json.dumps(script) + "\n")
    FILE.write_text("".join(lines))


if __name__ == "__main__":
    main()
