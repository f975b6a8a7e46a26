#!/usr/bin/env python3
"""Backups, restores, exports, the doctor and recovery, on real servers.

stories.py KAHUNA
"""

import concurrent.futures
import http.client
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import threading
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, spawn, until

PROGRAM = os.path.abspath(sys.argv[1])


def run(*words, status=0, feed=b""):
    """Standard output; after a failure, standard error too."""
    done = subprocess.run([PROGRAM, *words], input=feed, capture_output=True, timeout=200)
    assert status in (None, done.returncode), (words, done.returncode, done.stdout[:2000], done.stderr)
    return done.stdout + (done.stderr if done.returncode else b"")


class Nodes:
    """The servers run inside a `with`, and keep their ports and data for the next one."""

    def __init__(self, data, count=1, flags=(), login=(), protocols=()):
        self.cluster = Cluster(
            PROGRAM, count, protocols=protocols, flags=["--partitions", 4, *flags], directory=f"{data}.logs"
        )
        self.servers = {node.name: node for node in self.cluster.nodes}
        for name, node in self.servers.items():
            node.data = pathlib.Path(data, name if count > 1 else "")
        self.target = ["--data", data, *self.servers["n1"].membership(), "--partitions", "3"]
        self.connect = ["--endpoints", self.cluster.endpoints(), "--timeout", "60", *login]

    def __enter__(self):
        for node in self.cluster.nodes:
            node.start()
        return self

    def __exit__(self, *_):
        try:
            self.cluster.check()
        finally:
            self.cluster.kill()

    def failed_start(self):
        """The log of n1, which must refuse to start."""
        node = self.servers["n1"].start()
        assert node.wait() == 1, node.log()
        return node.log()

    def __call__(self, *words, **how):
        return run(*words, *self.connect, **how)

    def json(self, *words, **how):
        return json.loads(self(*words, "--json", **how))

    def content(self, *words):
        """Values, revisions and versions."""
        return self("export", "k", *words), self.json("list", "k", *words)["items"]


def fill(nodes):
    entries = [{"key": f"k{i % 7}/{i}", "value": f"{i} " * 500} for i in range(900)]
    entries += [
        {"key": "k-large", "value": "x" * 2**20},
        {"key_base64": "awD/", "value_base64": "AP8NCg=="},
        {"key": "k-odd/quotes", "value": '"a",\n;😀'},
        {"key": "k-odd/formula", "value": "=1+1"},
        {"key": "k-odd/empty", "value": ""},
    ]
    assert nodes.json("import", "-", feed="\r\n".join(map(json.dumps, entries)).encode("utf-8-sig"))["written"] == len(
        entries
    )
    assert sorted(map(json.loads, nodes("export").splitlines()), key=str) == sorted(entries, key=str)


def exports(nodes):
    table = nodes("export", "--format", "csv")
    assert b"=1+1" not in table and run("import", "-", "--dry-run", feed=table) == nodes("export")
    assert nodes.json("import", "-", "--nx", feed="Value;Key\r\nnew;k0/0".encode("utf-16")) == {
        "written": 0,
        "skipped": 1,
    }
    for wrong in (b'b,"2', b"b,2,3,4", b"a,2", b"b,2,1.5", b"__kahuna:users,2", b"b"):
        assert b"line 3" in nodes("import", "-", feed=b"key,value,ttl_ms\na,1\n" + wrong, status=2)
    nodes("get", "a", status=1)
    hour_ago = int(time.time() - 3600) * 1000
    aged = f"key,value,ttl_ms,exported_ms\naged/over,1,600000,{hour_ago}\naged/left,1,7200000,{hour_ago}\n".encode()
    assert nodes.json("import", "-", feed=aged) == {"written": 1, "skipped": 1, "expired": 1}
    assert 3_000_000 < nodes.json("get", "aged/left")["ttl_ms"] <= 3_600_000
    assert nodes.json("import", "-", "--keep-ttls", feed=aged) == {"written": 2, "skipped": 0}
    assert all(json.loads(line)["exported_ms"] > hour_ago for line in nodes("export", "aged/").splitlines())
    nodes("delete", "aged/over")
    nodes("delete", "aged/left")


def back_up_under_writes(nodes):
    ended = threading.Event()

    def write():
        nodes("split", "k1/500")
        while not ended.wait(0.05):
            nodes("txn", feed=b"\nput k-left %d\nput k-right 1\n" % time.time_ns())

    with concurrent.futures.ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            began = time.monotonic()
            taken = nodes.json("backup", "saved", "--mib-per-second", "4", "--keep-history", "1h")
            assert time.monotonic() - began > 0.5
            return taken
        finally:
            ended.set()
            writer.result()


def restores(old):
    lease = old.json("lease", "grant", "1h")["lease"]
    old("put", "leased", "1", "--lease", lease)
    old("put", "mortal", "1", "--ttl", "1h")
    old("seq", "create", "orders")
    number = int(old("seq", "next", "orders"))
    token = old.json("lock", "door", "--ttl", "1h", "--owner", "ada")["token"]
    fleeting = old.json("lock", "fleeting", "--ephemeral")["token"]
    first = back_up_under_writes(old)
    old("put", "k0/0", "midway")
    middle = old("hold", "middle").decode().strip()
    old("get", "k0/0", "--as-of", middle)  # later writes of this partition get later versions
    time.sleep(0.01)  # a time in the millisecond of a backup names that backup
    old("put", "k0/0", "last")
    old("delete", "k1/1")
    old("put", "brief", "1", "--ttl", "1s")
    second = old.json("backup", "saved")
    assert second["parent"] == first["id"] and second["bytes"] < first["bytes"] / 10, second
    assert run("backup", "check", "saved").count(b" ok") == 2

    new = Nodes("new", 3)
    run("restore", "saved", *new.target, "--skip-tokens", "100", "--skip-sequences", "0")
    with new:
        assert new.content() == old.content()
        assert 3_000_000 < new.json("get", "mortal")["ttl_ms"] < 3_660_000
        assert int(new("seq", "next", "orders")) > number
        new("unlock", "door", "--owner", "ada")
        assert new.json("lock", "door")["token"] > token + 100
        assert new.json("lock", "fleeting", "--ephemeral")["token"] > fleeting
        new("get", "leased")
        new("lease", "revoke", lease)
        until("the lease and the brief key end", lambda: not new("list", "leased") and not new("list", "brief"))
        assert int(new.json("put", "later", "1")["version"]) > int(second["version"])
    assert b"empty directory" in run("restore", "saved", *new.target, status=1)

    for moment, choice in ((first["version"], ["--backup", first["id"]]), (middle, ["--as-of", middle])):
        then = Nodes(moment)
        run("restore", "saved", *then.target, *choice)
        with then:
            assert then.content() == old.content("--as-of", moment) != old.content()
    uncovered = old("hold", "middle").decode().strip()
    time.sleep(0.01)
    old("backup", "saved")
    assert b"--keep-history" in run("restore", "saved", "--data", "never", "--as-of", uncovered, status=2)
    assert b"incremental" in run("restore", f"saved/{second['id']}.backup", "--data", "never", status=2)
    os.remove(f"saved/{first['id']}.backup")
    assert first["id"].encode() in run("backup", "check", "saved", status=1)
    run("restore", "saved", "--data", "never", status=1)
    assert old.json("backup", "saved")["kind"] == "full"


def damage(old):
    whole = old("backup", "-")
    flipped = [
        whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1 :] for at in (3, 9, 50, 113, len(whole) // 2, len(whole) - 1)
    ]
    for wrong in (b"", whole[:-96], whole[:-1], whole + b"x", *flipped):
        run("backup", "check", "-", feed=wrong, status=1)
    new = Nodes("streamed")
    assert b"damaged" in run("restore", "-", *new.target, feed=whole[:-1], status=1)
    assert "unfinished-restore" in new.failed_start()
    run("restore", "-", *new.target, feed=whole)
    with new:
        assert new.content() == old.content()


def recovery(old):
    until("the doctor finds no problem", lambda: b"problem" not in old("doctor", "cluster", status=None))
    assert b"in use" in run("recover", "--new-cluster", "old/n1", "--data", "never", status=1)
    # From here on every acknowledged write is in the log of n1.
    old.servers["n3"].kill()
    old("split", "k-odd/")
    old("split", "k-odd/g")
    old("txn", feed=b"\n" + b"".join(b"put k%d/last 1\n" % i for i in range(7)) + b"put k-odd/z 1\n")
    content = old.content()
    old.servers["n2"].kill()
    assert b"Lost quorum" in old("doctor", status=1)
    old.servers["n1"].kill()
    new = Nodes("recovered")
    run("recover", "old/n1", *new.target, status=2)
    assert json.loads(run("recover", "--new-cluster", "old/n3", "old/n1", *new.target, "--json"))["lost"] == []
    assert "removed" in old.failed_start()
    with new:
        assert new.content() == content
        new("put", "goes", "on")
    with new:
        assert new("get", "goes") == b"on\n" and new.content() == content


def crash_in_transactions():
    with Nodes("busy", flags=["--engine", "memory", "--loops", "2"]) as old:
        shells = []
        try:
            for writer in range(4):
                script = pathlib.Path(f"script-{writer}")
                script.write_text(
                    "".join(
                        f"begin {' '.join(f'set `k{j}/{writer}` {i}' for j in range(6))} commit end\n"
                        for i in range(3000)
                    )
                )
                with script.open() as lines:
                    shells.append(spawn([PROGRAM, "shell", *old.connect], stdin=lines, stdout=subprocess.DEVNULL))
            until("every writer has committed", lambda: len(old("list").split()) == 24)
            old.servers["n1"].kill()
        finally:
            for shell in shells:
                shell.kill()
                shell.wait()
    new = Nodes("settled")
    run("recover", "--new-cluster", "busy", *new.target)
    with new:
        found = [json.loads(line) for line in new("export").splitlines()]
        assert len(found) == 24 and len({(each["key"][-1], each["value"]) for each in found}) == 4, found


def loss():
    with Nodes("thin", 2) as old:
        old("put", *[word for i in range(40) for word in (f"k{i}", "1")])
        old("partitions", "move", "2", "n2")

        def hosted():
            return next(node["status"]["partitions"] for node in old.json("status") if node["status"]["name"] == "n1")

        until("the partition leaves n1", lambda: all(each["id"] != 2 for each in hosted()))
        old.servers["n1"].stop()
    new = Nodes("rest")
    assert b"lost: keys from 4" in run("recover", "--new-cluster", "thin/n1", *new.target, status=1)
    run("recover", "--new-cluster", "thin/n1", *new.target, "--accept-loss")
    with new:
        assert 20 < len(new("list").split()) < 40


def nothing_repeats():
    """One backup is restored twice, and the result is recovered."""

    def tokens(nodes, other="unknown"):
        taken = []
        for name, kind in (("known", []), (other, []), ("known", ["--ephemeral"])):
            taken.append(nodes.json("lock", name, "--owner", "ada", *kind)["token"])
            nodes("unlock", name, "--owner", "ada", *kind)
        return taken

    def rise(nodes, before):
        taken = tokens(nodes)
        assert all(earlier < later < 2**53 for earlier, later in zip(before, taken)), (before, taken)
        return taken

    with Nodes("first") as old:
        tokens(old, "known")
        old("seq", "create", "invoices")
        old("seq", "create", "short", "--max", "50")
        old("seq", "create", "round", "--max", "50", "--cycle")
        old("backup", "once")
        taken, number = tokens(old), int(old("seq", "next", "invoices"))
    new = Nodes("second")
    warning = subprocess.run([PROGRAM, "restore", "once", *new.target], capture_output=True, check=True).stderr
    assert b'repeat some: "invoices", "short".' in warning, warning
    with new:
        refusal = subprocess.run([PROGRAM, "seq", "next", "invoices", *new.connect], capture_output=True, check=False)
        assert b"'kahuna seq alter invoices --start NUMBER'" in refusal.stderr and not refusal.stdout, refusal
        assert int(new("seq", "next", "round")) == 1
        new("seq", "alter", "invoices", "--start", "70")
        assert int(new("seq", "next", "invoices")) == 70
    for _ in range(3):  # each crash loses the ephemeral locks
        with new:
            taken = rise(new, taken)
    new = Nodes("third")
    said = json.loads(run("restore", "once", *new.target, "--skip-sequences", "5000", "--json"))
    assert (said["repeating_sequences"], said["exhausted_sequences"]) == ([], ["short"]), said
    with new:
        taken = rise(new, taken)
        assert int(new("seq", "next", "invoices")) == number + 5000
    new = Nodes("fourth")
    assert json.loads(run("recover", "--new-cluster", "third", *new.target, "--json"))["repeating_sequences"] == [
        "invoices"
    ]
    with new:
        rise(new, taken)


def routes():
    pathlib.Path("password").write_text("a long password")
    nodes = Nodes(
        "frontend",
        protocols=["http"],
        flags=["--backup-dir", "served", "--root-password-file", "password"],
        login=["--user", "root", "--password-file", "password"],
    )

    def call(path, body=None, status=200, login="Basic cm9vdDphIGxvbmcgcGFzc3dvcmQ="):
        connection = http.client.HTTPConnection(nodes.cluster.endpoints("http"), timeout=100)
        connection.request(
            "GET" if body is None else "POST",
            "/v1/" + path,
            body and json.dumps(body) or None,
            {"authorization": login},
        )
        answer = connection.getresponse()
        assert answer.status == status, (path, answer.status, answer.read())
        return json.load(answer)

    with nodes:
        nodes("user", "add", "ada", "--no-password")
        token = nodes.json("user", "add-token", "ada", "laptop")["token"]
        pathlib.Path("token").write_text(token)
        call("backups/full", {}, 403, "Bearer " + token)
        run("backup", "-", *nodes.connect[:4], "--token-file", "token", status=6)
        full = call("backups/full", {})
        nodes("put", "k", "1")
        leaf = {"leafBackupId": call("backups/incremental", {"parentBackupId": full["backupId"]})["backupId"]}
        chain = call(f"backups/{leaf['leafBackupId']}/chain")
        assert [each["type"] for each in chain] == ["Full", "Incremental"]
        assert chain == call("backups") == call("backups/validate-chain", leaf)
        assert call("backups/incremental", {"parentBackupId": "../x"}, 404)["outcome"] == "ParentMissing"
        pathlib.Path("served/x.backup.partial").write_text("cut")
        assert [call(f"backups/gc?dryRun={dry}", {})["bytesReclaimed"] for dry in ("true", "false", "true")] == [
            3,
            3,
            0,
        ]
        call("restore", {**leaf, "targetDir": "../out"}, 403)
        nodes.servers["n1"].data = call("restore", {**leaf, "targetDir": "again"})["targetDir"]
        call("restore", {**leaf, "targetDir": "again"}, 409)
    with nodes:
        assert nodes("get", "k") == b"1\n" and b"laptop" in nodes("user", "list")


def main():
    place = tempfile.mkdtemp(prefix="kahuna-backup-")
    os.chdir(place)
    try:
        with Nodes("old", 3) as old:
            for story in (fill, exports, restores, damage, recovery):
                print(story.__name__, flush=True)
                story(old)
        for story in (nothing_repeats, routes, crash_in_transactions, loss):
            print(story.__name__, flush=True)
            story()
        assert b"No such file" in run("doctor", "machine", "--data", "absent", status=1)
    finally:
        shutil.rmtree(place)


if __name__ == "__main__":
    main()
