"""The load generators, `kahuna bench` and etcd_load, and their reports."""

import contextlib
import json
import subprocess
from argparse import Namespace
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from harness import spawn

from .options import Failure, require
from .system import System

Report = dict[str, Any]  # has the fields of `kahuna bench --json`
Child = subprocess.Popen[bytes]
# These workloads use the keys that --fill writes. So do YCSB's mixes.
FILLED = "put", "get", "mixed", "ttl", "lease", "as-of", "list"


@dataclass
class Load:
    system: System
    drive: Callable[[float, float], Report]  # takes the measured seconds, and the unmeasured ones before
    fill: tuple[object, ...] = ()  # the command that writes the keys; equal commands run once
    warmup_s: float = 0  # the least time for handshakes


@contextlib.contextmanager
def background(*arguments: object, stdin: int | None = None) -> Iterator[Child]:
    """Runs a program until the block ends."""
    with spawn(arguments, stdin=stdin, stdout=subprocess.PIPE) as child:
        try:
            yield child
        finally:
            child.kill()


def report_of(generator: Child, stop: bool = False) -> Report:
    """Waits for the generator, or stops it. The report counts failed requests, so they are no error here."""
    if stop:
        generator.terminate()
    output = generator.communicate()[0].decode()
    if '"latency_us"' not in output:
        raise Failure(f"the load generator exited with {generator.returncode}: {output}")
    return {"failed": 0, "unknown": 0, **json.loads(output)}


class Generator(Load):
    """A load that one program sends."""

    def __init__(self, system: System, command: Sequence[object], fill: tuple[object, ...]) -> None:
        super().__init__(system, self._drive, fill)
        self.command = command

    def start(self, seconds: float, warmup: float) -> contextlib.AbstractContextManager[Child]:
        return background(*self.command, "--duration", f"{seconds:.3f}", "--warmup", f"{warmup:.3f}")

    def _drive(self, seconds: float, warmup: float) -> Report:
        with self.start(seconds, warmup) as generator:
            report = report_of(generator)
        if "events_per_second" in report:
            report |= {"seconds": seconds, "operations": round(report["events_per_second"] * seconds)}
        elif report["workload"] in (
            "hand-over",
            "semaphore",
        ):  # the generator reports the changes of the holder as gets
            report |= {"latency_us": report["get_latency_us"], "operations": report["get_latency_us"]["count"]}
        return report


def _data(options: Namespace, keys: int, value_size: int = 0) -> list[object]:
    return [
        "--keys",
        keys or getattr(options, "keys", 10_000),
        "--value-size",
        value_size or getattr(options, "value_size", 128),
    ]


def kahuna_bench(
    options: Namespace,
    system: System,
    workload: str,
    *flags: object,
    protocol: str = "",
    keys: int = 0,
    value_size: int = 0,
    prefix: str = "bench-",
    ephemeral: bool = False,
) -> Generator:
    """The default protocol is the system's first. Options give the default keys and values."""
    protocol = protocol or next(iter(system.endpoints))
    shared = [
        options.program,
        "bench",
        "--json",
        "--timeout",
        60,
        "--protocol",
        protocol,
        "--prefix",
        prefix,
        "--endpoints",
        system.endpoints["http" if protocol in ("grpc", "v1") else protocol],
        *system.client_flags,
        *_data(options, keys, value_size),
        *(["--ephemeral"] if ephemeral else []),
    ]
    fill = (*shared, "--workload", "get", "--fill", "only") if workload in FILLED or workload.startswith("ycsb") else ()
    return Generator(system, [*shared, "--workload", workload, "--fill", "never", *flags], fill)


def etcd_load_program(options: Namespace) -> Path:
    path: Path = options.load or options.program.resolve().parents[1] / "bench/compare/etcd_load"
    require(path, "run ./dev build, or name it with --load")
    return path


def etcd_load(
    options: Namespace, system: System, workload: str, *flags: object, keys: int = 0, ports: Sequence[int] = ()
) -> Generator:
    """Spreads its connections over `ports`, or over the system's ports for etcd's protocol."""
    listed = ",".join(map(str, ports)) or system.endpoints["etcd"].replace("127.0.0.1:", "")
    shared = [etcd_load_program(options), "--ports", listed, *_data(options, keys)]
    fill = (*shared, "--fill", "only") if workload in FILLED else ()
    return Generator(system, [*shared, "--workload", workload, "--fill", "off", *flags], fill)


def title_of(workload: str, connections: int) -> str:
    return f"{workload}, {connections} connection{'s' if connections > 1 else ''}"
