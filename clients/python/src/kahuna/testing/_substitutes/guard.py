"""Refuses what cannot be simulated, and keeps a run from every real server."""

import ctypes
import faulthandler
import importlib
import os
import platform
import signal
import socket
import ssl
import stat
import struct
import sys
from contextlib import suppress
from typing import Any

from .._endpoints import EarlierEndpoint, attach
from .._kernel import Thread, local
from .patching import prepares, replaces

__tracebackhide__ = True
_DATAGRAM = "sends a datagram", "Replace that service by a plain object"
_PROCESS = "starts a real process", "Use sim.spawn()"
_SIGNAL = "sends a signal", "Use sim.crash()"
_FORBIDDEN = {
    **dict.fromkeys(("socket.sendto", "socket.sendmsg"), _DATAGRAM),
    **dict.fromkeys(("subprocess.Popen", "os.system", "os.posix_spawn", "os.exec"), _PROCESS),
    **dict.fromkeys(("os.fork", "os.forkpty"), _PROCESS),
    **dict.fromkeys(("os.kill", "os.killpg", "signal.pthread_kill"), _SIGNAL),
}
_SET_DEATH_SIGNAL, _SET_SECCOMP, _SET_NO_NEW_PRIVILEGES = 1, 22, 38  # of prctl(2)
_CONNECT_CALL = {"x86_64": 42, "aarch64": 203}.get(platform.machine())
_LIBC = ctypes.CDLL(None)


def _note_file(thread: Thread, file: Any) -> None:
    """A later run finds the file, and may behave differently."""
    path = "" if isinstance(file, int) else os.path.abspath(os.fsdecode(file))
    is_own = path.startswith(thread.kernel.options.folder) or "__pycache__" in path
    if path and not is_own and not os.path.exists(path):
        thread.kernel.created_files.append(path)


@prepares
def _add_audit_hook(_: list[Any]) -> None:
    def audit(event: str, args: tuple[Any, ...]) -> None:
        if event == "open" and args[2] & os.O_CREAT and (thread := local.thread):
            _note_file(thread, args[0])
        if event in _FORBIDDEN and (thread := local.thread):
            raise thread.kernel.refuse(*_FORBIDDEN[event])

    sys.addaudithook(audit)


@replaces(importlib.import_module("_posixsubprocess"), "fork_exec")
def _spawn(thread: Thread, original: Any, *args: Any) -> Any:
    """multiprocessing calls it without an audit event."""
    raise thread.kernel.refuse(*_PROCESS)


@replaces(ssl.SSLContext, "wrap_socket", "wrap_bio")
def _use_tls(thread: Thread, *_: Any, **__: Any) -> None:
    raise thread.kernel.refuse("uses TLS", "The simulated cluster has none: turn it off in tests")


def _prctl(option: int, first: int, second: Any = None) -> None:
    _LIBC.prctl(option, ctypes.c_ulong(first), second, None, None)


def die_with_parent() -> None:
    _prctl(_SET_DEATH_SIGNAL, signal.SIGKILL)


def forbid_native_connections(stack_descriptor: int) -> None:
    """connect(2) then writes Python's stack, and ends the process with SIGSYS.

    The C library still reaches its own services, by Unix addresses of the full length.
    """
    load, jump_if_equal, end, trap, allow = 0x20, 0x15, 0x06, 0x30000, 0x7FFF0000
    call_number, third_argument, unix_address_length = 0, 32, 110
    program = [
        (load, 0, 0, call_number),
        (jump_if_equal, 0, 3, _CONNECT_CALL),
        (load, 0, 0, third_argument),
        (jump_if_equal, 1, 0, unix_address_length),
        (end, 0, 0, trap),
        (end, 0, 0, allow),
    ]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *each) for each in program))
    faulthandler.enable(stack_descriptor, all_threads=False)
    faulthandler.register(signal.SIGSYS, stack_descriptor, all_threads=False, chain=True)
    _prctl(_SET_NO_NEW_PRIVILEGES, 1)
    _prctl(_SET_SECCOMP, 2, struct.pack("HP", len(program), ctypes.addressof(code)))


class EarlierConnections:
    """Cuts the sockets from before the test. They look closed by their server, so pools reconnect."""

    def __init__(self, keep: int) -> None:
        self._sinks: list[tuple[socket.socket, EarlierEndpoint]] = []
        descriptors = [each for each in map(int, os.listdir("/proc/self/fd")) if 2 < each != keep]
        for descriptor, address in [(each, _address_of(each)) for each in descriptors]:
            if address:
                sink, cut = socket.socketpair()
                sink.shutdown(socket.SHUT_WR)
                cut.setblocking(False)
                os.dup2(cut.fileno(), descriptor)
                cut.close()
                self._sinks.append((sink, attach(descriptor, EarlierEndpoint(address))))

    def written(self) -> EarlierEndpoint | None:
        """One to which native code has written."""
        for sink, endpoint in self._sinks:
            sink.setblocking(False)
            with suppress(OSError):
                if sink.recv(1):
                    return endpoint
        return None


def _address_of(descriptor: int) -> Any:
    """False unless it is a socket that reaches out of this process."""
    with suppress(OSError):
        if stat.S_ISSOCK(os.fstat(descriptor).st_mode):
            # With a default timeout, this would make the parent's socket nonblocking.
            timeout = socket.getdefaulttimeout()
            socket.setdefaulttimeout(None)
            with socket.socket(fileno=os.dup(descriptor)) as sock:
                socket.setdefaulttimeout(timeout)
                with suppress(OSError):
                    return sock.getpeername() or sock.getsockname()
                own = sock.getsockname()
                return own if isinstance(own, (str, bytes)) or own[1] else None
    return None
