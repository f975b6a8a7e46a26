"""Name resolution. No query leaves the simulation."""

import _socket
import socket
from typing import Any

from .._hosts import HOSTNAME
from .._kernel import Thread
from .drivers import advice_for
from .patching import replaces

__tracebackhide__ = True


@replaces(_socket, "gethostbyname")
def _address_of(thread: Thread, _: Any, host: str | bytes | None, port: Any = None) -> str:
    name = host.decode(errors="replace") if isinstance(host, bytes) else host or ""
    if address := thread.kernel.hosts.address_of(name):
        return address
    advice = advice_for(thread.kernel.hosts, name, int(port) if str(port).isdigit() else 6379)
    raise thread.kernel.refuse(f"looks up the host {name}", advice)


@replaces(_socket, "getaddrinfo")
def _getaddrinfo(
    thread: Thread,
    original: Any,
    host: Any,
    port: Any,
    family: int = 0,
    type: int = 0,
    proto: int = 0,
    flags: int = 0,
) -> Any:
    if flags & socket.AI_NUMERICHOST:
        return original(host, port, family, type, proto, flags)
    address = _address_of(thread, original, host, port)
    if family == socket.AF_INET6 and ":" not in address:
        address = f"::ffff:{address}"
    return original(address, port, family, type, proto, socket.AI_NUMERICHOST)


@replaces(_socket, "gethostbyname_ex", "gethostbyaddr")
def _entry(thread: Thread, original: Any, host: str) -> tuple[str, list[str], list[str]]:
    return thread.kernel.hosts.name_of(host), [], [_address_of(thread, original, host)]


@replaces(_socket, "getnameinfo")
def _getnameinfo(thread: Thread, original: Any, address: Any, flags: int) -> tuple[str, str]:
    host, service = original(address, flags & ~socket.NI_NAMEREQD | socket.NI_NUMERICHOST)
    return host if flags & socket.NI_NUMERICHOST else thread.kernel.hosts.name_of(host), service


@replaces(_socket, "gethostname")
def _gethostname(*_: Any) -> str:
    return HOSTNAME
