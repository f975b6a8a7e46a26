"""A real server for ordinary tests."""

import os
import socket
import subprocess
import tempfile
import time
from contextlib import ExitStack, suppress
from typing import Any, Self

from .. import aio
from .._blocking import Client
from ._failures import SimulationError
from ._kernel import local
from ._program import find_program

__tracebackhide__ = True
_HOST, _START_S_MAX, _ATTEMPTS_MAX = "127.0.0.1", 60, 5
# A line on its input, or the death of the test's process, ends the server and removes its folder.
_SUPERVISOR = """
exec 3<&0
"$@" </dev/null &
server=$!
{ read -r _ <&3; kill -9 $server; } >/dev/null 2>&1 &
wait $server
kill $! 2>/dev/null
rm -rf "$0"
"""


class Server:
    """Starts one node with an empty store, on free ports of 127.0.0.1. It is ready on return.

    `flags` go to `kahuna server`. Use it in a `with` block, or call stop().
    """

    def __init__(self, *flags: str) -> None:
        if local.thread:
            raise SimulationError("a simulated test has its own cluster; use sim.client()")
        self._clients: list[Client] = []
        for attempt in range(1, _ATTEMPTS_MAX + 1):
            native, redis, http, etcd = _free_addresses(4)
            log = self._start(
                http, [f"--listen={native}", f"--redis={redis}", f"--etcd={etcd}", *flags]
            )
            if log is None:
                break
            if "in use" not in log or attempt == _ATTEMPTS_MAX:  # another program took a port
                raise RuntimeError(f"kahuna server did not start:\n{log}")
        self.endpoint = native
        """HOST:PORT for Kahuna's clients."""
        self.redis_url = f"redis://{redis}"
        self.http_url = f"http://{http}"
        self.etcd_url = f"http://{etcd}"

    def client(self, **options: Any) -> Client:
        """Returns a blocking client, which stop() closes."""
        self._clients.append(Client(self.endpoint, **options))
        return self._clients[-1]

    def async_client(self, **options: Any) -> aio.Client:
        """Returns a client for asyncio."""
        return aio.Client(self.endpoint, **options)

    def stop(self) -> None:
        """Ends the server, and removes its data."""
        try:
            while self._clients:
                self._clients.pop().close()
        finally:
            if self._process.returncode is None:
                self._process.communicate(b"\n")

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def _start(self, http: str, flags: list[str]) -> str | None:
        """Returns the server's log if it has not become ready."""
        command = [find_program(), "server", f"--http={http}", *flags]
        defaults = {"KAHUNA_DISK_RESERVE_MIB": "0", "KAHUNA_LOOPS": "1"}
        variables = {key: text for key, text in os.environ.items() if not key.startswith("KAHUNA_")}
        folder = tempfile.mkdtemp(prefix="kahuna-server-")
        with open(os.path.join(folder, "log"), "ab+") as log:
            self._process = subprocess.Popen(
                ["/bin/sh", "-c", _SUPERVISOR, folder, *command],
                stdin=subprocess.PIPE,
                stdout=log,
                stderr=log,
                env=variables | defaults | {"KAHUNA_DATA": os.path.join(folder, "data")},
                start_new_session=True,
            )
            deadline = _clock() + _START_S_MAX
            while self._process.poll() is None and _clock() < deadline:
                if _is_ready(http):
                    return None
                time.sleep(0.005)
            self._process.communicate(b"\n")
            log.seek(0)
            return log.read().decode(errors="replace").strip()


def _clock() -> float:
    """Libraries that freeze the time in tests leave this one alone."""
    return os.times().elapsed


def _free_addresses(count: int) -> list[str]:
    with ExitStack() as stack:
        sockets = [stack.enter_context(socket.create_server((_HOST, 0))) for _ in range(count)]
        ports = [each.getsockname()[1] for each in sockets]
    return [f"{_HOST}:{port}" for port in ports]


def _is_ready(http: str) -> bool:
    with (
        suppress(OSError),
        socket.create_connection((_HOST, int(http.partition(":")[2])), 5) as link,
    ):
        link.sendall(f"GET /readyz HTTP/1.1\r\nHost: {http}\r\n\r\n".encode())
        return link.recv(4096).startswith(b"HTTP/1.1 200")
    return False
