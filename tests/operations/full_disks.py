#!/usr/bin/env python3
"""Another program fills one disk of three, and then all of them.

full_disks.py KAHUNA
"""

import base64
import contextlib
import json
import os
import pathlib
import sys
import unittest
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Node, run, until
from harness.resp import Client, ErrorReply
from operations.servers import WithNodes, fetch


def fill_disk(node: Node) -> None:
    with open(pathlib.Path(node.data).parent / "other", "ab", buffering=0) as other, contextlib.suppress(OSError):
        while True:
            other.write(bytes(1 << 20))


class FullDisks(WithNodes):
    def setUp(self) -> None:
        super().setUp()
        for node in self.founders:
            volume = self.place / f"{node.name}.volume"
            volume.mkdir()
            # The journals, the store and the reserve of a healthy node need up to 130 MiB.
            if run("mount", "-t", "tmpfs", "-o", "size=192m", "tmpfs", volume, check=False).returncode != 0:
                self.skipTest("only root can mount a small file system")
            self.addCleanup(run, "umount", "-l", volume)
            node.data = volume / "data"
            node.flags += ["--retention-s", "10"]
        self.start_cluster()

    def etcd(self, call: str, **body: object) -> Any:
        status, text = fetch(self.founders[0].ports["etcd"], f"/v3/{call}", body)
        self.assertEqual(status, 200, text)
        return json.loads(text)

    def test_one_full_disk_refuses_nothing_and_three_take_deletions(self) -> None:
        first = self.founders[0]
        for number in range(40):
            self.done("put", f"junk/{number}", "-", feed=base64.b64encode(os.urandom(375_000)).decode())
        fill_disk(first)
        first.await_log("event=disk-full")
        until("a balancer avoids it", lambda: "not ready:\n- disk full" in fetch(first.ports["http"], "/readyz")[1])
        self.assertIn("stop if one more node fails", self.kahuna("doctor", "cluster").stdout)
        first.kill()
        fill_disk(first)
        first.start()
        until("the full node serves", lambda: self.kahuna("list", "junk/", at=first).returncode == 0)
        redis = self.enterContext(Client(first.ports["redis"]))
        redis("SELECT", 1)
        redis("MSET", "a", 1, "b", 2, "c", 3)
        redis("RPUSH", "list", *range(5000))
        redis("RPUSH", "short", *range(3))
        lease = self.etcd("lease/grant", TTL=600)["ID"]
        self.etcd("kv/put", key="YQ==", lease=lease)
        self.etcd("kv/put", key="Yg==")

        for node in self.founders[1:]:
            fill_disk(node)
        until("writes are refused", lambda: "no-space" in self.kahuna("put", "more", "1", "--timeout=300ms").stderr)
        until(
            "a balancer uses it again", lambda: fetch(first.ports["http"], "/readyz")[1].startswith("ok\n- disk full")
        )
        self.assertEqual(fetch(first.ports["http"], "/readyz/NOSPACE")[0], 503)
        self.assertEqual(len(self.done("list", "junk/").splitlines()), 40)
        self.assertIn("ready", self.done("export", "ready"))
        self.done("backup", str(self.place / "saved"))
        self.assertEqual([redis("LPOP", "list"), redis("RPOP", "short")], [b"0", b"2"])
        self.assertEqual(redis("LMOVE", "list", "short", "LEFT", "RIGHT"), b"1")
        self.assertRaisesRegex(ErrorReply, "is full", redis, "RPUSH", "short", 1)
        self.assertEqual(redis("DEL", "a", "list", "short"), 3)
        self.assertEqual(redis("PEXPIRE", "b", 1), 1)
        until("the key expires", lambda: redis("DBSIZE") == 1)
        redis("FLUSHDB")
        self.assertEqual(redis("DBSIZE"), 0)
        self.etcd("lease/revoke", ID=lease)
        deleted = self.etcd("kv/deleterange", key="AA==", range_end="AA==")
        self.assertEqual(deleted["deleted"], "1")
        self.etcd("kv/compaction", revision=deleted["header"]["revision"])
        self.done("delete", "--prefix", "junk/")
        self.done("put", "more", "1")


if __name__ == "__main__":
    unittest.main()
