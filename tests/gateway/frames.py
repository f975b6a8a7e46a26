#!/usr/bin/env python3
"""Watches by REST: POST /v1/kv/watch answers with server-sent events.

    frames.py KAHUNA [FIRST_PORT]

KAHUNA is the program.
"""

import base64
import http.client
import json
import pathlib
import sys
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster

EVENT, REFUSED, OPENED = 0, 5, 6
GOT, INVALID, ON_EPHEMERAL = 3, 100, 109
PREFIX, RANGE = 1, 2


class Watch:
    """The frames of one watch, and the comments between them."""

    def __init__(self, port, **body):
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=40)
        self.connection.request("POST", "/v1/kv/watch", json.dumps(body), {"content-type": "application/json"})
        self.response = self.connection.getresponse()
        assert self.response.status == 200, self.response.read()
        assert self.response.getheader("content-type") == "text/event-stream"

    def line(self):
        line = self.response.readline().decode()
        assert line.endswith("\n") and self.response.readline() == b"\n", line
        return line[:-1]

    def frame(self):
        line = self.line()
        assert line.startswith("data: "), line
        return json.loads(line[len("data: ") :])

    def event(self):
        frame = self.frame()
        assert (frame["frame"], frame["type"]) == (EVENT, GOT) and frame["commitTimestamp"]["l"] > 0, frame
        value = frame["value"]
        return frame["key"], frame["kind"], frame["revision"], value and base64.b64decode(value).decode()


def post(port, path, **body):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
    connection.request("POST", f"/v1/kv/{path}", json.dumps(body), {"content-type": "application/json"})
    return json.loads(connection.getresponse().read())


def run(ports):
    def put(key, value):
        assert post(ports[2], "try-set", key=key, value=base64.b64encode(value.encode()).decode())["type"] == 0

    began = int(time.time() * 1000)
    all_keys = Watch(ports[0], scopeKind=PREFIX, scopeValue="w/")
    some = Watch(ports[1], scopeKind=RANGE, scopeValue="w", startKey="w/b", endKey="w/d", keysOnly=True)
    one = Watch(ports[1], scopeValue="w/a", durability=1)
    for watch in (all_keys, some, one):
        opened = watch.frame()
        assert (opened["frame"], opened["type"], opened["partitionId"]) == (OPENED, GOT, -1) and opened["partitions"], (
            opened
        )
    for key in ("w/a", "w/b", "w/c/deep", "w/d"):
        put(key, "1")
    assert post(ports[2], "try-delete", key="w/b")["type"] == 4
    put("w/a", "")

    # Keys of several buckets come in any order.
    assert sorted(all_keys.event() for _ in range(6)) == [
        ("w/a", 0, 0, "1"),
        ("w/a", 0, 1, ""),
        ("w/b", 0, 0, "1"),
        ("w/b", 1, 1, None),
        ("w/c/deep", 0, 0, "1"),
        ("w/d", 0, 0, "1"),
    ]
    assert [some.event() for _ in range(2)] == [("w/b", 0, 0, None), ("w/b", 1, 1, None)]
    assert [one.event() for _ in range(2)] == [("w/a", 0, 0, "1"), ("w/a", 0, 1, "")]

    again = Watch(ports[2], scopeValue="w/a", resumeFrom={"n": 0, "l": began, "c": 0})
    assert again.frame()["frame"] == OPENED
    assert [again.event() for _ in range(2)] == [("w/a", 0, 0, "1"), ("w/a", 0, 1, "")]

    for body, why in (
        ({"scopeValue": "w/a", "durability": 0}, ON_EPHEMERAL),
        ({"scopeValue": ""}, INVALID),
        ({"scopeValue": "w/a", "scopeKind": 7}, INVALID),
    ):
        refused = Watch(ports[0], **body)
        frame = refused.frame()
        assert (frame["frame"], frame["type"]) == (REFUSED, why), frame
        assert refused.response.read() == b""
    connection = http.client.HTTPConnection("127.0.0.1", ports[0], timeout=30)
    connection.request("POST", "/v1/kv/watch", '{"partitions": "all"}', {"content-type": "application/json"})
    assert connection.getresponse().status == 400

    assert one.line().startswith(":")  # a heartbeat


def main():
    with Cluster(
        sys.argv[1], protocols=["http"], first_port=int(sys.argv[2]) if len(sys.argv) > 2 else None
    ) as cluster:
        run(cluster.ports("http"))


if __name__ == "__main__":
    main()
