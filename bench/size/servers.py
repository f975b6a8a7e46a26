"""Starts Kahuna and etcd on 127.0.0.1, and sends them load."""

import contextlib
import json
import math
import os
import random
import socket
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

VALUE_BYTES = 128
TIMEOUT_S = 30  # of one request
START_S, SETTLE_S = 300, 60
# Each server has a block of ports, with these places in it. etcd's peers use the first.
NATIVE, REDIS, ETCD, PORTS_OF_SERVER = range(4)


class Failure(Exception):
    """A row cannot be measured."""


def address(port: int) -> str:
    return f"127.0.0.1:{port}"


def key(prefix: str, number: int) -> str:
    """The name that `kahuna bench` gives this key."""
    return f"{prefix}{number:08}"


@contextlib.contextmanager
def spawn(*words: object, stdin: int | None = None) -> Iterator[subprocess.Popen[bytes]]:
    """Runs a program until the block ends."""
    with subprocess.Popen(list(map(str, words)), stdin=stdin, stdout=subprocess.PIPE) as process:
        try:
            yield process
        finally:
            process.kill()


def output_of(*words: object) -> str:
    done = subprocess.run(list(map(str, words)), capture_output=True, check=False, text=True)
    if done.returncode != 0:
        raise Failure(f"{' '.join(map(str, words))}: {done.stdout}{done.stderr}".strip())
    return done.stdout


def retry(attempt: Callable[[], object], servers: list["Server"]) -> None:
    """Repeats the attempt until the servers have started."""
    end = time.monotonic() + START_S
    while True:
        try:
            attempt()
            return
        except (Failure, OSError):
            if time.monotonic() > end or any(each.process.poll() is not None for each in servers):
                raise
            time.sleep(0.02)


def report_of(bench: subprocess.Popen[bytes], stop: bool = False) -> Any:
    """The JSON of a `kahuna bench`."""
    if stop:
        bench.terminate()  # a job in the background ignores SIGINT
    output = bench.communicate()[0]
    if bench.returncode not in (0, 3, 4):  # with 3 and 4, the report shows that requests failed
        raise Failure(f"{bench.args!r}: {output.decode()}")
    return json.loads(output)


def latency_ms(report: Any, percentile: str) -> float:
    """Infinite if requests failed or were still waiting, since the percentiles leave those out."""
    if not report.get("operations") or report["failed"] or report["unknown"]:
        return math.inf
    if report["operations"] < 0.9 * report["rate"] * report["seconds"]:
        return math.inf
    return float(report["latency_us"][percentile]) / 1000


class Redis:
    """One connection in Redis' protocol."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), TIMEOUT_S)
        self.input = self.socket.makefile("rb")
        self.cursor = "0"

    def close(self) -> None:
        self.input.close()
        self.socket.close()

    def ask(self, command: str) -> Any:
        self.socket.sendall(command.encode() + b"\r\n")
        return self.read()

    def read(self) -> Any:
        line = self.input.readline()
        kind, text = line[:1], line[1:-2]
        if kind == b"*":
            return [self.read() for _ in range(int(text))]
        if kind == b"$":
            return None if int(text) < 0 else self.input.read(int(text) + 2)[:-2]
        if kind not in (b":", b"+"):
            raise Failure(text.decode() or "the server has closed the connection")
        return int(text) if kind == b":" else text

    def dbsize(self) -> int:
        return int(self.ask("DBSIZE"))

    def scan(self) -> None:
        """Reads the next page of 100 keys."""
        self.cursor = self.ask(f"SCAN {self.cursor} COUNT 100")[0].decode()


class Server:
    """A running process of Kahuna or etcd."""

    def __init__(self, process: subprocess.Popen[bytes], port: int, data: Path) -> None:
        self.process, self.port, self.data = process, port, data

    def cpu_seconds(self) -> float:
        fields = Path(f"/proc/{self.process.pid}/stat").read_bytes().rpartition(b")")[2].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def peak_mib(self) -> float:
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        return int(status.partition("VmHWM:")[2].split()[0]) / 1024

    def settle(self) -> None:
        """Waits until flushes and compactions leave the processor alone."""
        end, before = time.monotonic() + SETTLE_S, -math.inf
        while (used := self.cpu_seconds()) - before > 0.03 and time.monotonic() < end:
            before = used
            time.sleep(0.3)

    def redis(self) -> contextlib.closing[Redis]:
        return contextlib.closing(Redis(self.port + REDIS))

    def read_everywhere(self) -> None:
        """Reads enough keys to reach each partition, with high probability."""
        with self.redis() as redis:
            for number in range(500):
                redis.ask(f"EXISTS {key('user:', number)}")

    def load(
        self, prefix: str, numbers: range, size: int = VALUE_BYTES, expiry: float | None = None
    ) -> None:
        """Writes random values. With `expiry`, keys expire in the second after that Unix time."""
        words = "redis-cli", "-h", "127.0.0.1", "-p", self.port + REDIS, "--pipe"
        with spawn(*words, "--pipe-timeout", 300, stdin=subprocess.PIPE) as pipe:
            assert pipe.stdin
            for number in numbers:
                name, count, tail = key(prefix, number).encode(), 3, b""
                if expiry:
                    at_ms = int(expiry * 1000) + number % 1000
                    count, tail = 5, b"$4\r\nPXAT\r\n$13\r\n%d\r\n" % at_ms
                pipe.stdin.write(
                    b"*%d\r\n$3\r\nSET\r\n$%d\r\n%b\r\n$%d\r\n%b\r\n%b"
                    % (count, len(name), name, size, random.randbytes(size), tail)
                )
            output = pipe.communicate()[0].decode()
        if f"errors: 0, replies: {len(numbers)}" not in output:
            raise Failure(f"redis-cli --pipe: {output[-300:]}")

    def engine_files(self) -> list[Path]:
        return [
            Path(top, name) for top, _, names in os.walk(self.data / "engine") for name in names
        ]

    def engine_mib(self) -> float:
        size = 0
        for path in self.engine_files():
            with contextlib.suppress(FileNotFoundError):  # a compaction has deleted it
                size += path.stat().st_size
        return size / 2**20

    def evict(self) -> None:
        """Drops the engine's files from the page cache."""
        for path in self.engine_files():
            with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


@contextlib.contextmanager
def kahuna(program: Path, data: Path, port: int, *flags: object) -> Iterator[Server]:
    """A node that may not serve yet."""
    with spawn(
        program,
        "server",
        "--loops=1",
        f"--data={data}",
        f"--listen={address(port)}",
        f"--redis={address(port + REDIS)}",
        "--log-level=error",
        *flags,
    ) as process:
        yield Server(process, port, data)


def kahuna_member(
    program: Path, place: Path, ports: list[int], index: int
) -> contextlib.AbstractContextManager[Server]:
    founders = ",".join(f"n{i}={address(port)}" for i, port in enumerate(ports))
    flags = f"--name=n{index}", f"--founders={founders}", f"--etcd={address(ports[index] + ETCD)}"
    return kahuna(program, place / f"n{index}", ports[index], *flags)


@contextlib.contextmanager
def etcd_member(place: Path, ports: list[int], index: int) -> Iterator[Server]:
    peers = [f"http://{address(port)}" for port in ports]
    url, data = f"http://{address(ports[index] + ETCD)}", place / f"m{index}"
    with spawn(
        "etcd",
        f"--name=m{index}",
        f"--data-dir={data}",
        f"--listen-client-urls={url}",
        f"--advertise-client-urls={url}",
        f"--listen-peer-urls={peers[index]}",
        f"--initial-advertise-peer-urls={peers[index]}",
        "--initial-cluster=" + ",".join(f"m{i}={peer}" for i, peer in enumerate(peers)),
        f"--quota-backend-bytes={8 << 30}",
        "--logger=zap",
        "--log-level=error",
    ) as process:
        yield Server(process, ports[index], data)
