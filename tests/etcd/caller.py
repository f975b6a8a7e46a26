"""A client of one keyspace, by JSON and by etcdctl. Its messages have text for bytes, and numbers for int64."""

import base64
import contextlib
import http.client
import itertools
import json
import os
import queue
import re
import signal
import subprocess
import threading

from harness import TIMEOUT_S, spawn

ALL = {"key": "\0", "range_end": "\0"}
BYTES = ("key", "keys", "range_end", "value")


def b64(text):
    return base64.b64encode(text.encode("latin-1")).decode()


def leaves(change, value, name=None):
    if isinstance(value, dict):
        return {key: leaves(change, item, key) for key, item in value.items()}
    if isinstance(value, list):
        return [leaves(change, item, name) for item in value]
    return change(name, value)


def encode(message):
    return (
        json.dumps(leaves(lambda name, value: b64(value) if name in BYTES and value is not True else value, message))
        + "\n"
    )


def decode(text):
    def plain(name, value):
        if name in BYTES:
            return base64.b64decode(value, validate=True).decode("latin-1")
        return int(value) if re.fullmatch(r"-?\d+", str(value)) else value

    return leaves(plain, json.loads(text))


def put(key, value="v", **more):
    return {"request_put": {"key": key, "value": value, **more}}


class Refused(Exception):
    """Its arguments are the gRPC code and the text."""


class Interactive:
    """A program with pipes for lines. It and its children end with the `with`."""

    def __init__(self, words, **how):
        self.process = spawn(
            words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, start_new_session=True, **how
        )
        self.output = queue.Queue()
        threading.Thread(target=self.collect, daemon=True).start()

    def collect(self):
        with self.process.stdout:
            for line in self.process.stdout:
                self.output.put(line.rstrip("\n"))
        self.output.put(None)

    def line(self, timeout_s=TIMEOUT_S):
        line = self.output.get(timeout=timeout_s)
        assert line is not None, f"{self.process.args} has ended"
        return line

    def lines(self, count):
        return [self.line() for _ in range(count)]

    def send(self, text):
        self.process.stdin.write(text)
        self.process.stdin.flush()

    def kill(self):
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()
        self.process.stdin.close()


def events(replies, count):
    found = []
    while len(found) < count:
        reply = next(replies)
        assert "events" in reply, reply
        found += reply["events"]
    return found


class Caller:
    """Takes its addresses in turn. `flags` go to etcdctl, `tls` and `token` to HTTP."""

    def __init__(self, addresses, name="default", flags=(), tls=None, token=None):
        self.addresses, self.name, self.flags, self.tls, self.token = addresses, name, flags, tls, token
        self.turn = itertools.cycle(addresses)

    def at(self, *nodes):
        return Caller([self.addresses[node % 3] for node in nodes], self.name, self.flags, self.tls, self.token)

    @contextlib.contextmanager
    def open(self, path, body=None):
        address = next(self.turn)
        connection = (
            http.client.HTTPSConnection(address, timeout=TIMEOUT_S, context=self.tls)
            if self.tls
            else http.client.HTTPConnection(address, timeout=TIMEOUT_S)
        )
        with contextlib.closing(connection):
            connection.request(
                "GET" if body is None else "POST",
                path,
                body and body.encode(),
                {"Authorization": self.token} if self.token else {},
            )
            with connection.getresponse() as response:
                yield response

    def __call__(self, path, **request):
        with self.open(f"/v3/{path}", encode(request)) as response:
            reply = decode(response.read())
        if response.status != 200:
            raise Refused(reply["code"], reply["message"])
        return reply

    @contextlib.contextmanager
    def stream(self, path, *requests):
        with self.open(f"/v3/{path}", "".join(map(encode, requests))) as response:
            yield (line.get("result", line) for line in map(decode, response))

    @contextlib.contextmanager
    def watch(self, **request):
        with self.stream("watch", {"create_request": request}) as replies:
            first = next(replies)
            assert first.get("created") and not first.get("canceled"), first
            yield replies

    def put(self, key, value="v", **more):
        return self("kv/put", key=key, value=value, **more)["header"]["revision"]

    def get(self, key, **more):
        return self("kv/range", key=key, **more).get("kvs", [None])[0]

    def pairs(self, **more):
        return self("kv/range", **ALL, **more).get("kvs", [])

    def revision(self):
        return self("kv/range", key="x")["header"]["revision"]

    def grant(self, seconds):
        return self("lease/grant", TTL=seconds)["ID"]

    def serves(self):
        try:
            return all(self.at(node).revision() for node in range(len(self.addresses)))
        except (OSError, http.client.HTTPException, Refused):
            return False

    def leaders(self):
        """The nodes that claim to lead."""
        statuses = [self.at(node)("maintenance/status") for node in range(3)]
        return [node for node in range(3) if statuses[node].get("leader") == statuses[node]["header"]["member_id"]]

    def words(self, *words):
        endpoints = ",".join(("https://" if self.tls else "") + address for address in self.addresses)
        return [
            "etcdctl",
            f"--endpoints={endpoints}",
            f"--dial-timeout={TIMEOUT_S}s",
            f"--command-timeout={TIMEOUT_S}s",
            *self.flags,
            *map(str, words),
        ]

    def ctl(self, *words, given="", fails=False):
        """Standard output; of a failure, standard error too."""
        done = subprocess.run(self.words(*words), input=given, capture_output=True, text=True, timeout=2 * TIMEOUT_S)
        assert (done.returncode != 0) == fails, (words, done.stdout[-2000:], done.stderr[-2000:])
        return done.stdout + (done.stderr if fails else "")

    def json(self, *words, **how):
        return decode(self.ctl(*words, "-w", "json", **how))

    def spawn(self, *words):
        return Interactive(self.words(*words))
