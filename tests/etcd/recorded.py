#!/usr/bin/env python3
"""recorded.py KAHUNA: the recorded answers of etcd 3.4.23."""

import contextlib
import json
import pathlib
import sys
import time
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from etcd.caller import Refused, b64, events, leaves
from etcd.servers import HERE, Case
from harness import until

PATHS = {"KV/Compact": "kv/compaction", "Watch/Watch": "watch", "Cluster/MemberList": "cluster/member/list"}
SERVERS_OWN = ("cluster_id", "member_id", "raft_term")


def read(name, **how):
    return [json.loads(line, **how) for line in (HERE / "vectors" / name).read_text().splitlines()]


def path_of(rpc):
    return PATHS.get(rpc, rpc.replace("/Lease", "/").lower())


def comparable(value):
    if isinstance(value, dict):
        return {
            name: sorted(item) if name == "keys" else comparable(item)
            for name, item in value.items()
            if name not in SERVERS_OWN
        }
    return [*map(comparable, value)] if isinstance(value, list) else value


def shape(value):
    """Names and types. All items of a list must be alike."""
    if isinstance(value, dict):
        return {name: shape(item) for name, item in sorted(value.items()) if name not in SERVERS_OWN}
    return {str(shape(item)) for item in value} if isinstance(value, list) else type(value).__name__


def in_order_of_sending(lines):
    """A watch stands behind the calls that it has seen. It opens before the first of them."""
    steps = []
    for line in lines:
        if "stream" in line:
            opened = line["replies"][0]["header"]["revision"]
            later = [
                place
                for place, (_, each) in enumerate(steps)
                if each.get("reply", {}).get("header", {}).get("revision", 0) > opened
            ]
            steps.insert(min(later, default=len(steps)), ("open", line))
        steps.append(("close" if "stream" in line else "call", line))
    return steps


class Replay:
    """Sends etcd.jsonl as JSON, and collects (request, answer, recorded answer)."""

    def __init__(self, keyspace):
        self.keyspace, self.names, self.results = keyspace.at(0), {}, []
        self.stack = contextlib.ExitStack()
        self.stalled, self.awaited = False, []

    def ask(self, rpc, request):
        return self.keyspace(path_of(rpc), **request)

    def begin(self, line):
        if "cancel_request" in line["send"][-1]:  # the whole body goes first, so the cancellation overtakes the event
            line["replies"].insert(-1, line["replies"].pop() | {"header": line["replies"][0]["header"]})
        return self.stack.enter_context(self.keyspace.stream(path_of(line["stream"]), *line["send"]))

    def known(self, message):
        return leaves(lambda _, value: self.names.get(value, value), message)

    def run(self):
        with self.stack:
            for step, line in in_order_of_sending(read("etcd.jsonl")):
                getattr(self, step)(line)
        return self

    def open(self, line):
        line["send"] = self.known(line["send"])
        self.replies = self.begin(line)
        self.awaited = [(line["send"], reply) for reply in line["replies"]]
        self.receive(line["replies"][0]["header"]["revision"])

    def receive(self, revision):
        while self.awaited and self.awaited[0][1]["header"].get("revision", 0) <= revision:
            sent, recorded = self.awaited.pop(0)
            self.results.append((sent, comparable(next(self.replies)), recorded))

    def close(self, _):
        assert not self.awaited
        self.stack.close()

    def call(self, line):
        if "id" in line.get("capture", {}):
            self.granted = time.monotonic()
        if "wait_ms" in line:
            self.stalled = time.monotonic() - self.granted > 1  # the lease had less time left than recorded
            time.sleep(line["wait_ms"] / 1000)
            until("the lease ends", lambda: not self.keyspace.get(line["request"]["key"]))
        recorded = line.get("reply", line.get("error"))
        try:
            answer = self.ask(line["call"], self.known(line["request"]))
        except Refused as refusal:
            answer = dict(zip(("code", "text"), refusal.args))
        for name, field in line.get("capture", {}).items():
            self.names["$" + name] = answer["ID"] if field == "ID" else answer["header"]["revision"]
        if isinstance(recorded.get("ID"), str):
            self.names.setdefault(recorded["ID"], answer["ID"])
        self.receive(recorded.get("header", {}).get("revision", 0))
        if "members" in recorded:
            answer["members"] = [member | {"ID": str(member["ID"])} for member in answer["members"]]
            answer, recorded = shape(answer), shape(recorded)
        elif "version" in recorded:
            answer, recorded = answer["header"], recorded["header"]
        elif not recorded:  # later releases of etcd add a header
            answer.pop("header", None)
        else:
            recorded = self.known(recorded)
        self.results.append((line["request"], comparable(answer), comparable(recorded)))


def check(case, make_replay):
    for _ in range(5):
        replay = make_replay(case.cluster.keyspace()).run()
        if not replay.stalled:
            break
    case.assertEqual(len(replay.results), sum(len(line.get("replies", [1])) for line in read("etcd.jsonl")))
    for request, answer, recorded in replay.results:
        with case.subTest(request):
            case.assertEqual(answer, recorded)


class Recorded(Case):
    def test_42_answers_of_etcd(self):
        check(self, Replay)

    def test_42_shapes_for_patroni(self):
        lines = read("patroni.jsonl", object_hook=lambda each: b64(each["$text"]) if "$text" in each else each)
        for lease in {line["body"].get("lease") for line in lines} - {None}:
            self.k("lease/grant", TTL=600, ID=lease)
        for line in lines:
            method, path = line["request"].split()
            if path == "/v3/kv/txn":  # the recording leaves out the end of the first leader
                self.k("kv/deleterange", key="/service/demo/leader")
            response = self.enterContext(self.k.open(path, json.dumps(line["body"]) if method == "POST" else None))
            self.assertEqual(response.status, line["status"], line)
            if path == "/v3/watch":
                watch, awaited = response, line["reply"]
            else:
                answer = json.load(response)
                answer.pop("storage", None)  # new in 3.6
                self.assertEqual(shape(answer), shape(line["reply"]), line)
        self.assertEqual(comparable(json.loads(next(watch))), awaited[0])
        seen = events((json.loads(line)["result"] for line in watch), 3)
        self.assertEqual([*map(shape, seen[:3])], [shape(reply["result"]["events"][0]) for reply in awaited[1:]])


if __name__ == "__main__":
    unittest.main()
