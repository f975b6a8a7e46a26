#!/usr/bin/env python3
"""Starts a cluster of three nodes, and has them answer the recorded commands of a real Redis.

    resp.py KAHUNA [FIRST_PORT]          KAHUNA is the program
    resp.py --server HOST:PORT           a server that runs already, with an empty store

vectors/redis.jsonl has what a Redis has answered, vectors/redis_8.jsonl what Redis 8.8 has, and vectors/redis_own.jsonl
what it would answer in a later version, or not at all. A command is a line: {"send": ["SET", "a", "1"], "reply": "+OK"}. Replies are written as "+text",
"-ERR text", numbers, {"bulk": "text"}, null and lists. "wait_ms" is waited before; "on": 2 is a second connection, to
another node; "about": 5 allows a number that far off; "order": false takes a list in any order; "any" takes whatever comes,
but no error. Where this product answers otherwise on purpose, "ours" has the reply and "why" the reason.
"""

import json
import pathlib
import sys
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster
from harness.resp import Client

HERE = pathlib.Path(__file__).resolve().parent


def in_order(reply):
    return sorted(map(in_order, reply), key=json.dumps) if isinstance(reply, list) else reply


def same(want, got, about=0):
    if want == "any":
        return not (isinstance(got, str) and got[:1] == "-")
    if isinstance(want, int) and isinstance(got, int):
        return abs(want - got) <= about
    if isinstance(want, list) and isinstance(got, list):
        return len(want) == len(got) and all(same(a, b, about) for a, b in zip(want, got))
    return want == got


def replay(addresses):
    """How many replies differ."""
    connections, wrong, count = {}, 0, 0
    files = [f"{HERE}/vectors/{name}.jsonl" for name in ("redis", "redis_8", "redis_own")]
    for text in (text for file in files for text in open(file, encoding="utf-8")):
        line = json.loads(text)
        time.sleep(line.get("wait_ms", 0) / 1000)
        number = line.get("on", 1)
        if number not in connections:
            connections[number] = Client(addresses[(number - 1) % len(addresses)])
        got = connections[number].record(*line["send"])
        if got == "closed":
            del connections[number]
        want = line.get("ours", line["reply"])
        count += 1
        ordered = line.get("order", True)
        if same(want, got, line.get("about", 0)) or (not ordered and in_order(want) == in_order(got)):
            continue
        wrong += 1
        print(f"{' '.join(line['send'])[:120]}\n    {json.dumps(got)[:200]}, not {json.dumps(want)[:200]}")
    print(f"{count - wrong} of {count} commands answered as expected")
    return wrong if count > 0 else 1


def as_recorded(reply):
    if isinstance(reply, dict):
        return reply["bulk"]
    return "$-1" if reply is None else f":{reply}" if isinstance(reply, int) else reply


def replay_scripts(address):
    """How many runs of the scripts of lock libraries differ from those of record_scripts.py."""
    send, wrong = Client(address).record, 0
    for script in map(json.loads, open(f"{HERE}/vectors/redis_scripts.jsonl", encoding="utf-8")):
        assert send("SCRIPT", "LOAD", script["text"]) == {"bulk": script["sha1"]}
        for run in script["runs"]:
            send("DEL", "a", "b")
            for key, (value, ms) in run["before"].items():
                send("SET", key, value, *(["PX", str(ms)] if ms else []))
            reply = send("EVALSHA", script["sha1"], str(len(run["keys"])), *run["keys"], *script["args"])
            reply = round(reply, -5) if isinstance(reply, int) and reply > 1000 else reply
            left = {key: send("PTTL", key) for key in "ab"}
            after = {
                key: [send("GET", key)["bulk"], round(ms, -5) if ms > 0 else None]
                for key, ms in left.items()
                if ms != -2
            }
            if (as_recorded(reply), after) != (run["reply"], run["after"]):
                wrong += 1
                print(f"{script['library'][0]}: {reply} and {after}, not {run}")
    return wrong


def main():
    if sys.argv[1] == "--server":
        return 1 if replay([sys.argv[2]]) else 0
    with Cluster(
        sys.argv[1], protocols=["redis"], first_port=int(sys.argv[2]) if len(sys.argv) > 2 else None
    ) as cluster:
        return 1 if replay(cluster.ports("redis")) + replay_scripts(cluster.ports("redis")[0]) else 0


if __name__ == "__main__":
    sys.exit(main())
