"""A delay between servers on 127.0.0.1. It needs neither root nor netem.

A relay process listens on a second port for each server, and passes the bytes of both directions on after the delay.
etcd's members advertise the relay's ports to each other. A Kahuna node advertises one address to peers and clients alike,
so a preloaded library redirects the nodes' own connections instead, and clients still reach the nodes directly.
"""

import asyncio
import selectors
import shutil
import socket
import subprocess
import sys
from collections import deque
from collections.abc import Iterable
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import cast

HOST = "127.0.0.1"


class Delay:
    """Runs the relay until `close`. `milliseconds` is for one direction. `ports` maps a server's port to the relay's."""

    def __init__(self, ports: Iterable[int], milliseconds: float) -> None:
        with ExitStack() as stack:
            listeners = {port: stack.enter_context(socket.create_server((HOST, 0))) for port in ports}
            self.ports: dict[int, int] = {port: each.getsockname()[1] for port, each in listeners.items()}
            routes = [f"{each.fileno()}:{port}" for port, each in listeners.items()]
            self.process = subprocess.Popen(
                [sys.executable, "-I", __file__, str(milliseconds), *routes],
                stdin=subprocess.PIPE,
                pass_fds=[each.fileno() for each in listeners.values()],
                start_new_session=True,
            )

    def close(self) -> None:
        self.process.communicate()

    def bypassed_by(self, pids: Iterable[int]) -> bool:
        """Whether one of these processes has a direct connection to a server's port."""
        rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()[1:]]
        direct = {f"socket:[{row[9]}]" for row in rows if int(row[2].partition(":")[2], 16) in self.ports}
        for descriptor in (each for pid in pids for each in Path(f"/proc/{pid}/fd").iterdir()):
            with suppress(FileNotFoundError):  # it was closed meanwhile
                if str(descriptor.readlink()) in direct:
                    return True
        return False

    def environment(self, directory: Path) -> dict[str, str]:
        """Variables that make a dynamically linked program connect through the relay. Builds a library in `directory`."""
        return redirect(self.ports, directory)


def redirect(ports: dict[int, int], directory: Path) -> dict[str, str]:
    """Variables that send a program's connections for each port to another. Builds a library in `directory`."""
    if not shutil.which("cc"):
        raise FileNotFoundError("a delay between nodes needs a C compiler: apt install gcc")
    library = directory.resolve() / "redirect.so"
    routes = ",".join(f"{{{port},{relay}}}" for port, relay in ports.items())
    subprocess.run(
        ["cc", "-shared", "-fPIC", f"-DROUTES={routes}", "-o", library, Path(__file__).with_name("redirect.c")],
        check=True,
    )
    return {"LD_PRELOAD": str(library)}


class _End(asyncio.Protocol):
    """One of the two sockets of a relayed connection."""

    transport: asyncio.Transport
    other: "_End"

    def __init__(self, seconds: float) -> None:
        self.seconds = seconds
        self.received: deque[bytes] = deque()  # keeps the order, which timers of equal time do not; b"" is the end

    def itself(self) -> "_End":
        """asyncio takes a factory."""
        return self

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)
        transport.get_extra_info("socket").setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def data_received(self, data: bytes) -> None:
        self.received.append(data)
        asyncio.get_running_loop().call_later(self.seconds, self.forward)

    def connection_lost(self, _: Exception | None) -> None:
        self.data_received(b"")

    def forward(self) -> None:
        data = self.received.popleft()
        if not data:
            self.other.transport.close()
        elif not self.other.transport.is_closing():
            self.other.transport.write(data)

    def pause_writing(self) -> None:
        self.other.transport.pause_reading()

    def resume_writing(self) -> None:
        self.other.transport.resume_reading()


async def _relay(listener: socket.socket, port: int, seconds: float) -> None:
    loop = asyncio.get_running_loop()
    listener.setblocking(False)
    # Connections wait for the server's first start. They have succeeded already, so a peer may not dial again.
    while True:
        with suppress(OSError), socket.create_connection((HOST, port), timeout=1):
            break
        await asyncio.sleep(0.05)
    while True:
        accepted, _ = await loop.sock_accept(listener)
        try:
            dialed = socket.create_connection((HOST, port), timeout=1)
        except OSError:
            accepted.close()
            continue
        near, far = _End(seconds), _End(seconds)
        near.other, far.other = far, near
        # Both ends get their transports in one turn of the loop, before either reads.
        await asyncio.gather(
            *(loop.create_connection(end.itself, sock=its) for end, its in ((near, accepted), (far, dialed)))
        )


async def _main(milliseconds: str, *routes: str) -> None:
    relays = asyncio.gather(
        *(
            _relay(socket.socket(fileno=int(descriptor)), int(port), float(milliseconds) / 1000)
            for descriptor, port in (route.split(":") for route in routes)
        )
    )
    asyncio.get_running_loop().add_reader(sys.stdin, relays.cancel)  # the owner has closed the pipe, or has died
    with suppress(asyncio.CancelledError):
        await relays


if __name__ == "__main__":
    # select() waits for microseconds, whereas epoll rounds up to milliseconds.
    asyncio.SelectorEventLoop(selectors.SelectSelector()).run_until_complete(_main(*sys.argv[1:]))
