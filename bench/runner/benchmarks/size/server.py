"""A single node that takes millions of keys by Redis' protocol."""

import contextlib
import os
import random
import shutil
import subprocess
from pathlib import Path

from harness import Cluster
from harness.resp import Client, ErrorReply, Unanswered, encode

from ... import machine
from ...bench import Bench
from ...loads import background
from ...options import Failure
from ...servers import START_S, Kahuna

VALUE_BYTES = 128
TIMEOUT_S = 30  # of one request
REDIS_ERRORS = ErrorReply, Unanswered, OSError


def key(prefix: str, number: int) -> str:
    """The name that `kahuna bench` gives this key."""
    return f"{prefix}{number:08}"


def link_or_copy(source: str, target: str) -> None:
    """RocksDB never changes a table or a blob file, so copies of a directory can share them."""
    if source.endswith((".sst", ".blob")):
        os.link(source, target)
    else:
        shutil.copy2(source, target)


class Server(Kahuna):
    """Starts empty, or on a copy of the directory `source`."""

    def __init__(self, bench: Bench, *flags: str, program: Path | None = None, source: Path | None = None) -> None:
        def prepare(cluster: Cluster) -> None:
            cluster.nodes[0].founders = []
            if source:
                shutil.copytree(source, cluster.nodes[0].data, copy_function=link_or_copy)

        super().__init__(
            bench, "old" if program else "Kahuna", *flags, program=program, size=1, protocols=["redis"], prepare=prepare
        )
        self.process = self.cluster.nodes[0]
        self.await_reads()

    def redis(self) -> Client:
        return Client(self.process.ports["redis"], timeout_s=TIMEOUT_S)

    def await_reads(self) -> None:
        """Reads enough keys to reach each partition, with high probability."""

        def read() -> list[int]:
            with self.redis() as redis:
                return [redis("EXISTS", key("user:", number)) for number in range(500)]

        self.process.until("the node serves reads", read, timeout_s=START_S, interval_s_max=0.02, ignoring=REDIS_ERRORS)

    def load(self, prefix: str, numbers: range, size: int = VALUE_BYTES, expiry: float | None = None) -> None:
        """Writes random values. With `expiry`, keys expire in the second after that Unix time."""
        command = "redis-cli", "-h", "127.0.0.1", "-p", self.process.ports["redis"], "--pipe", "--pipe-timeout", 300
        with background(*command, stdin=subprocess.PIPE) as pipe:
            assert pipe.stdin
            for number in numbers:
                deadline = ["PXAT", str(int(expiry * 1000) + number % 1000)] if expiry else []
                pipe.stdin.write(encode(b"SET", key(prefix, number), random.randbytes(size), *deadline))
            output = pipe.communicate()[0].decode()
        if f"errors: 0, replies: {len(numbers)}" not in output:
            raise Failure(f"redis-cli --pipe: {output[-300:]}")

    def split(self) -> None:
        """A key without a slash is placed by its hash, so this cuts a random partition."""
        self.run("split", f"cut:{random.random()}")

    def engine_mib(self) -> float:
        return sum(machine.file_sizes(self.process.data / "engine").values()) / 2**20

    def evict(self) -> None:
        """Drops the engine's files from the page cache."""
        for path in machine.file_sizes(self.process.data / "engine"):
            with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
