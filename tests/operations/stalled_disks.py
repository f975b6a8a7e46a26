#!/usr/bin/env python3
"""A node's log says why its disk makes no progress.

stalled_disks.py KAHUNA
"""

import os
import pathlib
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import run
from operations.servers import WithNodes


class StalledDisks(WithNodes):
    def setUp(self) -> None:
        super().setUp()
        self.node, self.hang, self.full = self.founders[0], self.place / "hang", self.place / "full"
        library = self.place / "faulty_syncs.so"
        run("cc", "-shared", "-fPIC", "-o", library, pathlib.Path(__file__).with_name("faulty_syncs.c"))
        self.node.wrapper = [
            "env",
            f"LD_PRELOAD={library}",
            f"HANG_FILE={self.hang}",
            f"FULL_FILE={self.full}",
            f"ASAN_OPTIONS={os.environ.get('ASAN_OPTIONS', '')}:verify_asan_link_order=0",
        ]
        self.start_single("--io", "epoll", "--flush-mib", "1")
        self.await_cluster()

    def test_a_hung_write_is_named(self) -> None:
        self.hang.touch()
        self.kahuna("put", "key", "1", "--timeout=3")
        self.node.await_log("event=disk-stalled")
        self.node.await_log('check the device" operation=log-write last_error=none')
        self.hang.unlink()
        self.node.await_log("event=disk-responds")

    def test_a_warning_of_rocksdb_reaches_the_log(self) -> None:
        self.full.touch()
        for number in range(3):
            self.kahuna("put", f"key{number}", "-", "--timeout=3", feed="x" * 600_000)
        self.node.await_log("event=rocksdb")
        self.node.await_log("background flush error")
        self.full.unlink()
        self.node.await_log("event=disk-has-room")


if __name__ == "__main__":
    unittest.main()
