#!/usr/bin/env python3
"""An operator sees the history of each prefix, and bounds it. Tools inspect a cache and leave its order alone.

history.py KAHUNA
"""

import base64
import json
import os
import pathlib
import sys
import time
import unittest
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import until
from harness.resp import Client
from operations.servers import WithNodes


class WithOneNode(WithNodes):
    def setUp(self) -> None:
        super().setUp()
        self.start_single("--flush-mib=1")
        self.await_cluster()

    def redis(self) -> Client:
        return self.enterContext(Client(self.founders[0].ports["redis"]))

    def quota(self, name: str) -> Any:
        return next(each for each in self.json("quota", "list")["quotas"] if each["name"] == name)


class History(WithOneNode):
    def test_du_and_quotas_show_history_beside_the_live_bytes(self) -> None:
        self.done("quota", "set", "1MB", "--prefix=team/")
        for _ in range(4):
            self.done("put", "team/a", "x" * 1000)
        self.done("put", "team/gone", "x" * 500)
        self.done("delete", "team/gone")
        report = self.json("du", "team/")
        self.assertEqual((report["bytes"], report["history_bytes"]), (1006, 3500))
        self.assertEqual([self.quota("team/")[field] for field in ("bytes", "history_bytes")], [1006, 3500])

        self.done("quota", "set", "--prefix=team/", "--retention=1s", "--revisions=2")
        self.assertRegex(self.done("quota", "list"), r"976.* KiB .* 1 ?s +2 +ok +team/")
        until("only one revision is left", lambda: self.json("du", "team/")["history_bytes"] == 1000)
        self.done("quota", "set", "2MB", "--prefix=team/")
        self.assertEqual(self.quota("team/")["retention_ms"], 1000)
        self.done("quota", "set", "--prefix=team/", "--retention=default", "--revisions=default")
        self.assertNotIn("retention_ms", self.quota("team/"))
        self.refused(2, "--retention-s", "quota", "set", "--prefix=team/", "--retention=1h")
        self.refused(2, "servers' --revisions", "quota", "set", "--prefix=team/", "--revisions=17")

    def test_a_cache_frees_its_values_and_other_keys_keep_theirs(self) -> None:
        self.done("quota", "set", "64MiB", "--prefix=pages:", "--evict=allkeys-lru")
        self.assertEqual([self.quota("pages:")[field] for field in ("retention_ms", "revisions")], [3000, 1])
        redis = self.redis()
        self.done("put", "config", "old")
        redis("SET", "pages:0", "x" * 1000)
        then = self.done("hold", "moment").strip()
        self.done("hold", "moment", "--release")
        self.done("put", "config", "new")

        def is_refused() -> bool:
            for page in range(8):
                redis("SET", f"pages:{page}", os.urandom(200_000))
            return "short retention" in self.kahuna("get", "pages:0", f"--as-of={then}").stderr

        until("the earlier value is gone", is_refused)
        self.assertIn("pages:0", self.done("list", f"--as-of={then}"))
        self.refused(2, "pages:0.*short retention", "undo", "pages:", f"--as-of={then}")
        self.done("undo", "config", f"--as-of={then}")
        self.assertEqual(self.done("get", "config"), "old\n")
        self.done("backup", str(self.place / "saved"))


class Inspection(WithOneNode):
    def test_inspected_and_exported_keys_are_evicted_first(self) -> None:
        redis, tool = self.redis(), self.redis()
        redis("CONFIG", "SET", "maxmemory", "100000", "maxmemory-policy", "allkeys-lru")

        def fill(name: str, count: int) -> None:
            time.sleep(1.2)  # the order of eviction is timed to about a second
            for number in range(count):
                redis("SET", f"{name}:{number}", "x" * 1000)

        fill("old", 40)
        fill("used", 10)
        fill("newer", 40)
        time.sleep(1.2)
        self.assertEqual(len(self.done("export", "old:").splitlines()), 40)
        tool("SCAN", 0, "MATCH", "old:*", "TYPE", "string", "COUNT", 1000)
        for number in range(40):
            for words in ("OBJECT", "ENCODING"), ("MEMORY", "USAGE"), ("TTL",):
                tool(*words, f"old:{number}")
        tool("CLIENT", "NO-TOUCH", "ON")
        tool("MGET", *(f"old:{number}" for number in range(40)))
        tool("TOUCH", *(f"used:{number}" for number in range(10)))
        fill("newest", 52)
        until("the old keys are gone", lambda: not redis("KEYS", "old:*"))
        self.assertEqual(len(redis("KEYS", "used:*")), 10)

    def test_an_import_that_would_empty_a_cache_is_refused(self) -> None:
        self.done("quota", "set", "10kB", "--prefix=pages:", "--evict=allkeys-lru")
        self.done("put", "pages:hot", "1")
        value = base64.b64encode(os.urandom(750)).decode()
        lines = "\n".join(json.dumps({"key": f"pages:{number}", "value": value}) for number in range(20))
        self.refused(2, "nothing was imported.*pages:.*--evict", "import", "-", feed=lines)
        self.assertEqual(self.done("list", "pages:"), "pages:hot\n")
        self.assertIn("20 written", self.done("import", "-", "--evict", feed=lines))


if __name__ == "__main__":
    unittest.main()
