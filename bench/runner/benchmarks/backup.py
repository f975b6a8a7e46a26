"""The rates of a backup and a restore, and the latency of puts beside a backup.

The values have 4 KiB of random text each. The disk needs room for eight times --mib. Puts run at 1,000 a second,
in turn alone and beside a backup at 16 MiB a second. The restored keys are compared.
"""

import base64
import contextlib
import itertools
import os
import random
import time
from argparse import ArgumentParser
from collections.abc import Iterator
from pathlib import Path

from harness import Cluster, run

from .. import options
from ..bench import Bench
from ..loads import Load, Report, background, kahuna_bench
from ..servers import Kahuna


def declare(parser: ArgumentParser) -> None:
    options.add_program(parser)
    parser.add_argument("--mib", type=options.count, default=2048, help="(%(default)s)")
    options.add_rounds(parser, 4, warmup=0.3)
    options.add_servers(parser)


def entries(mib: int) -> Iterator[tuple[bytes, bytes]]:
    """The same ones each time, in the order of an export."""
    draws = random.Random(1)
    for number in range(mib * 256):
        yield b"data-%08d/%d" % divmod(number, 8), base64.b64encode(draws.randbytes(3072))


@contextlib.contextmanager
def timed(bench: Bench, name: str) -> Iterator[None]:
    began = time.monotonic()
    yield
    took = time.monotonic() - began
    bench.results.say(name, f"{took:.1f} s, {bench.options.mib / took:.0f} MiB/s", seconds=took)


def compare_puts(bench: Bench, kahuna: Kahuna) -> None:
    puts, target = (
        kahuna_bench(bench.options, kahuna, "put", "--rate", 1000, "--connections", 16),
        bench.directory() / "slow",
    )

    def beside_backup(seconds: float, warmup: float) -> Report:
        with background(*kahuna.command("backup", target, "--full", "--mib-per-second", 16)) as backup:
            report = puts.drive(seconds, warmup)
            if backup.poll() is not None:
                raise options.Failure("the backup ended before the puts: raise --mib, or lower --seconds")
        return report

    bench.compare("puts", {"alone": puts, "beside a backup": Load(kahuna, beside_backup)})


def compare_keys(kahuna: Kahuna, mib: int) -> None:
    with background(*kahuna.command("export", "data-")) as export:
        assert export.stdout
        for line, expected in itertools.zip_longest(
            export.stdout, (b'{"key":"%s","value":"%s"}\n' % each for each in entries(mib))
        ):
            if line != expected:
                raise options.Failure(f"the restored cluster differs at {(expected or line)[:24]!r}")
    print(f"all {mib * 256:,} restored keys are equal")


def damage(program: Path, directory: Path) -> None:
    (path,) = directory.iterdir()
    with path.open("r+b") as file:
        middle = path.stat().st_size // 2
        os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, middle)[0] ^ 1]), middle)
    if run(program, "backup", "check", directory, check=False, timeout_s=None).returncode != 1:
        raise options.Failure("a damaged backup has passed")
    print("a backup with one flipped bit is refused")


def measure(bench: Bench) -> None:
    given, saved = bench.options, bench.directory() / "saved"
    with bench.scope():
        kahuna, left = Kahuna(bench), entries(given.mib)
        with timed(bench, "import"):
            while rows := b"".join(b'%s,"%s"\n' % entry for entry in itertools.islice(left, 8192)):
                run(*kahuna.command("import", "-"), input=b"key,value\n" + rows)
        bench.settle(kahuna)
        with timed(bench, "backup"):
            kahuna.run("backup", saved)
        compare_puts(bench, kahuna)

    def restore(cluster: Cluster) -> None:
        os.sync()  # the deletion of the cluster above would count otherwise
        with timed(bench, "restore"):
            run(
                given.program,
                "restore",
                saved,
                "--data",
                cluster.nodes[0].data,
                *cluster.nodes[0].membership(),
                timeout_s=None,
            )

    restored = Kahuna(bench, size=1, prepare=restore)
    with timed(bench, "export"):
        compare_keys(restored, given.mib)
    damage(given.program, saved)
