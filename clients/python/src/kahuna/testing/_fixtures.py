"""Fixtures, subtests and clean-ups live in the test's process, while each run is a fork of it."""

import os
import re
import socket
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext, suppress
from types import SimpleNamespace
from typing import Any

from ._failures import SimulationError, place_of
from ._hosts import Hosts
from ._kernel import current

__tracebackhide__ = True
_CREATES_DATA = re.compile(
    rb"(?i)\*\d+\r\n\$\d+\r\n(\w*(SET|ADD|PUSH|INCR|DECR)\w*(?<!RESET)|APPEND|RESTORE)\r\n"
    rb"|^(PUT /v1/|POST /v3\w*/kv/put)"
)


@contextmanager
def refusing_real_data(hosts: Hosts) -> Iterator[None]:
    """A set-up would put its data on a real server, and the runs would pass without it."""
    kind: Any = socket.socket
    process = os.readlink("/proc/self")  # a run has simulated pids

    def checked(name: str) -> Callable[..., Any]:
        def send(sock: socket.socket, data: Any, *args: Any) -> Any:
            is_own = os.readlink("/proc/self") == process and sock.family != socket.AF_UNIX
            if is_own and _CREATES_DATA.search(data) and hosts.has_port(sock.getpeername()[1]):
                raise SimulationError(
                    f"the set-up at {place_of(sys._getframe())} would write to a real server. "
                    "Each run has a new, empty cluster: write its data inside the test"
                )
            return getattr(super(kind, sock), name)(data, *args)

        return send

    names = [name for name in ("send", "sendall") if name not in vars(kind)]
    for name in names:
        setattr(kind, name, checked(name))
    try:
        yield
    finally:
        for name in names:
            delattr(kind, name)


@contextmanager
def checks_inside(test: Any, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Iterator[None]:
    """In a run: a failing subtest or clean-up fails it, since their reports would be lost."""
    unittest = sys.modules.get("unittest")
    case = args[0] if unittest and args and isinstance(args[0], unittest.TestCase) else None
    if case:
        case._outcome, case._cleanups = None, []
    if hasattr(kwargs.get("subtests"), "test"):
        kwargs["subtests"] = SimpleNamespace(test=lambda *_, **__: nullcontext())
    outer = dict(kwargs)
    with suppress(AttributeError, ValueError):  # it is no function, or a variable is unbound
        cells = zip(test.__code__.co_freevars, test.__closure__ or ())
        outer |= {name: cell.cell_contents for name, cell in cells}
    sizes = {name: len(each) for name, each in outer.items() if isinstance(each, (list, set, dict))}
    yield
    while case and case._cleanups:
        function, its_args, its_kwargs = case._cleanups.pop()
        function(*its_args, **its_kwargs)
    for name, size in sizes.items():
        if len(outer[name]) != size:
            current().kernel.warn(
                f"the runs change {name}, and code after the test does not see that; "
                "assert inside the test, or use results="
            )
