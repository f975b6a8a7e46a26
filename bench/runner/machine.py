"""Reads the kernel's counters."""

import contextlib
import mmap
import os
import platform
import time
from collections.abc import Iterable
from pathlib import Path

from harness import run


def cpu_seconds(pid: int) -> float:
    """Reads the clock of clock_getcpuclockid(3), since /proc counts in steps of 10 ms."""
    return time.clock_gettime(~pid << 3 | 2)


def thread_seconds(pid: int) -> dict[str, float]:
    seconds = {}
    for task in Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has ended
            seconds[task.name] = int((task / "schedstat").read_bytes().split()[0]) / 1e9
    return seconds


def thread_names(pid: int) -> dict[str, str]:
    """By the keys of `thread_seconds`."""
    names = {}
    for task in Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            names[task.name] = "main" if task.name == str(pid) else (task / "comm").read_text().strip()
    return names


def written_bytes(pid: int) -> int:
    counters = Path(f"/proc/{pid}/io")
    return int(counters.read_bytes().partition(b"write_bytes:")[2].split()[0]) if counters.exists() else 0


def foreign_seconds(children: Iterable[int]) -> float:
    """Grows by the processor time of other programs, and of other virtual machines. `children` are the running ones."""
    user, nice, system, _, _, _, _, stolen = map(int, Path("/proc/stat").read_bytes().split()[1:9])
    return (
        (user + nice + system + stolen) / os.sysconf("SC_CLK_TCK")
        - sum(os.times()[:4])
        - sum(map(cpu_seconds, children))
    )


def disk_counts(directory: Path) -> tuple[int, int]:
    """Writes and flushes of the directory's disk, and their bytes, by all programs."""
    device = directory.stat().st_dev
    counters = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    fields = counters.read_bytes().split() if counters.exists() else [b"0"] * 7
    return int(fields[4]), 512 * int(fields[6])


def synced_write_us(directory: Path, rate: int, seconds: float) -> list[float]:
    """The sorted times of a bare program's durable writes of 4 KiB, which overwrite a file as a journal does."""
    pages, path = 1024, directory / "synced"
    times: list[float] = []
    path.write_bytes(bytes(pages * mmap.PAGESIZE))
    try:
        file = os.open(path, os.O_WRONLY | os.O_DSYNC | os.O_DIRECT)
    except OSError:  # the file system has no direct writes
        file = os.open(path, os.O_WRONLY | os.O_DSYNC)
    os.fsync(file)
    page, start = mmap.mmap(-1, mmap.PAGESIZE), time.monotonic()
    while (began := time.monotonic()) < start + seconds:
        os.pwrite(file, page, len(times) % pages * mmap.PAGESIZE)
        times.append((time.monotonic() - began) * 1e6)
        time.sleep(max(start + len(times) / rate - time.monotonic(), 0))
    os.close(file)
    return sorted(times)


def kernel_counts(directory: Path) -> dict[str, int]:
    """Of all programs, by the names of the fields of a Sample."""
    writes, written = disk_counts(directory)
    return {
        "disk_writes": writes,
        "disk_bytes": written,
        "switches": int(Path("/proc/stat").read_bytes().partition(b"ctxt")[2].split()[0]),
        "packets": int(Path("/proc/net/dev").read_bytes().partition(b" lo:")[2].split()[1]),
    }


def loopback_bytes() -> int:
    return int(Path("/proc/net/dev").read_bytes().partition(b" lo:")[2].split()[0])


def file_sizes(directory: Path) -> dict[Path, int]:
    sizes = {}
    for top, _, names in os.walk(directory):
        for name in names:
            with contextlib.suppress(FileNotFoundError):  # a compaction has deleted it
                sizes[Path(top, name)] = Path(top, name).stat().st_size
    return sizes


def file_system(directory: Path) -> str:
    return str(run("stat", "--file-system", "--format=%T", directory).stdout.strip())


def description() -> dict[str, object]:
    model = Path("/proc/cpuinfo").read_text().partition("model name")[2].partition("\n")[0].strip("\t :")
    return {"cpus": len(os.sched_getaffinity(0)), "cpu": model or platform.machine(), "kernel": platform.release()}
