"""Questions about the machine get the same answers on every machine, and in every run.

Only the architecture is real, since libraries choose their native code by it.
"""

import builtins
import ctypes.util
import os
import platform
import re
import resource
from typing import Any

from .._hosts import HOSTNAME
from .._kernel import Thread, outside
from .patching import prepares, replaces

__tracebackhide__ = True
_CORES, _PAGE_BYTES, _MEMORY_KIB, _PROCESS_KIB, _DISK_PAGES = 4, 4096, 8 << 20, 64 << 10, 25 << 20
_PAGES, _PROCESS_PAGES = _MEMORY_KIB // 4, _PROCESS_KIB // 4
_SETTINGS = {
    "SC_NPROCESSORS_CONF": _CORES,
    "SC_NPROCESSORS_ONLN": _CORES,
    "SC_PHYS_PAGES": _PAGES,
    "SC_AVPHYS_PAGES": _PAGES // 2,
}
_MEMORY = {"MemTotal": _MEMORY_KIB, "MemFree": _MEMORY_KIB // 2, "MemAvailable": _MEMORY_KIB // 2}
_MEMORY |= dict.fromkeys(
    ["Buffers", "Cached", "Active", "Inactive", "Shmem", "Slab", "SwapTotal", "SwapFree"], 0
)
_PROC_FILES = {
    "cpuinfo": "".join(
        f"processor\t: {n}\nmodel name\t: simulated\nphysical id\t: 0\ncpu cores\t: {_CORES}\n\n"
        for n in range(_CORES)
    ),
    "loadavg": "0.00 0.00 0.00 1/1 1\n",
    "meminfo": "".join(f"{name}: {kib} kB\n" for name, kib in _MEMORY.items()),
    "stat": "".join(f"cpu{n} 0 0 0 1 0 0 0 0 0 0\n" for n in ("", *range(_CORES))) + "btime 0\n",
    "uptime": "1.00 1.00\n",
    "self/stat": "1 (python) R 1" + " 0" * 48 + "\n",
    "self/statm": f"{_PROCESS_PAGES} {_PROCESS_PAGES} 0 0 0 0 0\n",
    "self/status": f"Name:\tpython\nTgid:\t1\nVmRSS:\t{_PROCESS_KIB} kB\nThreads:\t1\n",
}
_PROC_PATH = re.compile(r"/proc/(self/|\d{7,}/)?(\w+)")
_LIBC = ctypes.CDLL(None)  # a portable build of Python, as from uv, has no os.memfd_create()
_CLOSE_ON_EXEC = 1


@replaces(os, "uname")
def _uname(_: Thread, original: Any) -> os.uname_result:
    return os.uname_result(("Linux", HOSTNAME, "6.1.0", "#1 SMP", original().machine))


@replaces(os, "cpu_count")
def _cpu_count(*_: Any) -> int:
    return _CORES


@replaces(os, "sched_getaffinity")
def _affinity(*_: Any) -> set[int]:
    return set(range(_CORES))


@replaces(os, "getloadavg")
def _load(*_: Any) -> tuple[float, float, float]:
    return 0.0, 0.0, 0.0


@replaces(os, "getlogin")
def _login(*_: Any) -> str:
    return HOSTNAME


@replaces(os, "sysconf")
def _setting(_: Thread, original: Any, name: Any) -> Any:
    return _SETTINGS[name] if name in _SETTINGS else original(name)


@replaces(os, "statvfs", "fstatvfs")
def _disk(_: Thread, original: Any, *args: Any, **kwargs: Any) -> os.statvfs_result:
    original(*args, **kwargs)  # a missing path raises its usual error
    counts = _DISK_PAGES, _DISK_PAGES // 2, _DISK_PAGES // 2
    return os.statvfs_result((_PAGE_BYTES, _PAGE_BYTES, *counts, *counts, 0, 255))


@replaces(resource, "getrusage")
def _usage(*_: Any) -> resource.struct_rusage:
    return resource.struct_rusage((0.0, 0.0, _PROCESS_KIB, *[0] * 13))


@replaces(platform, "libc_ver")
def _libc(*_: Any, **__: Any) -> tuple[str, str]:
    return "glibc", "2.36"


@replaces(platform, "_syscmd_file")
def _file_type(*_: Any) -> str:
    return "ELF 64-bit executable"


@replaces(ctypes.util, "find_library")
def _find_library(_: Thread, original: Any, name: str) -> Any:
    """It runs the linker's tools, and the answer must load."""
    with outside():
        return original(name)


@replaces(builtins, "open")
def _open(_: Thread, original: Any, file: Any, *args: Any, **kwargs: Any) -> Any:
    path = os.fspath(file) if isinstance(file, os.PathLike) else file
    found = isinstance(path, str) and _PROC_PATH.fullmatch(path)
    if found and (text := _PROC_FILES.get(("self/" if found[1] else "") + found[2])):
        file = _LIBC.memfd_create(b"proc", _CLOSE_ON_EXEC)
        os.pwrite(file, text.encode(), 0)
    return original(file, *args, **kwargs)


@prepares
def _forget_answers(_: list[Any]) -> None:
    vars(platform).update(_uname_cache=None, _platform_cache={})
    vars(platform)["_Processor"].get = platform.machine  # in place of the program uname
