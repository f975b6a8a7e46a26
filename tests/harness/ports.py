"""Reserves TCP ports, until `release_ports` or the end of this process.

A reservation is a socket that binds exclusively, then sets SO_REUSEADDR and never listens. A server with SO_REUSEADDR
can listen on the port, also after a restart. The kernel gives the port to no other reservation or outgoing connection.
"""

import atexit
import errno
import random
import resource
import socket
from collections.abc import Iterable

HOST = "127.0.0.1"
RANGES = range(10_000, 32_768)  # below the ports of outgoing connections, which would break up each long range
_reservations: dict[int, socket.socket] = {}


def address(port: int) -> str:
    return f"{HOST}:{port}"


def accepts(port: int) -> bool:
    """Whether a server listens on the port."""
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0


def reserve_port(port: int = 0) -> int:
    """Reserves a free port, or the given one. Raises OSError if the given one is taken."""
    with socket.socket() as reservation:
        reservation.bind(("", port))
        reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        port = int(reservation.getsockname()[1])
        _reservations[port] = reservation.dup()
    return port


def reserve_range(count: int) -> range:
    """Reserves consecutive ports. Each takes a file descriptor, so the limit of open files may rise."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard, max(soft, 1024 + len(_reservations) + count)), hard))
    starts = list(RANGES[:-count:count])
    random.Random().shuffle(starts)
    for first in starts:
        reserved = []
        try:
            for port in range(first, first + count):
                reserved.append(reserve_port(port))
            return range(first, first + count)
        except OSError as error:
            release_ports(reserved)
            if error.errno != errno.EADDRINUSE:
                raise
    raise OSError(errno.EADDRINUSE, f"no {count} consecutive ports are free in {RANGES}: run fewer tests at once")


def release_ports(ports: Iterable[int]) -> None:
    for port in list(ports):
        _reservations.pop(port).close()


atexit.register(release_ports, _reservations)
