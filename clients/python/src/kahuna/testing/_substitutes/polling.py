"""select, poll and epoll, on which selectors and asyncio build; and reads of pipes."""

import os
import select
from collections.abc import Callable
from select import POLLERR, POLLHUP, POLLIN, POLLNVAL, POLLOUT, POLLPRI
from typing import Any

from .._endpoints import endpoint_of
from .._kernel import Thread, notify
from .patching import replaces

__tracebackhide__ = True
_new_poll: Any = select.poll
_Poll, _Epoll = type(_new_poll()), vars(select).get("epoll", object)
_real_register, _real_poll = _Poll.register, _Poll.poll
_ALWAYS = POLLERR | POLLHUP | POLLNVAL
_interests: dict[object, dict[int, int]] = {}  # masks, by poller and descriptor
real_waiters: list[Thread] = []  # they wait for a descriptor that is not simulated


def _real_events(descriptor: int) -> int:
    poller = _new_poll()
    _real_register(poller, descriptor)
    return sum(events for _, events in _real_poll(poller, 0))


def _wait(thread: Thread, masks: dict[int, int], timeout: float | None) -> list[tuple[int, int]]:
    endpoints = {descriptor: endpoint_of(descriptor) for descriptor in masks}
    found: list[tuple[int, int]] = []

    def is_ready() -> object:
        for descriptor, endpoint in endpoints.items():
            events = endpoint.events(thread.machine) if endpoint else _real_events(descriptor)
            if descriptor in masks and (events := events & (masks[descriptor] | _ALWAYS)):
                found.append((descriptor, events))
        return found or thread.is_interrupted

    lists = [each.waiters if each else real_waiters for each in endpoints.values()]
    thread.is_interrupted = False
    thread.spin()
    thread.wait_for_any(is_ready, lists, timeout)
    return found


def await_real(thread: Thread, descriptor: int, timeout: float | None) -> bool:
    """Waits until a pipe or an earlier pair of sockets is readable."""
    return thread.wait(lambda: _real_events(descriptor) & ~POLLOUT, real_waiters, timeout)


def _descriptor(file: Any) -> int:
    descriptor = file if isinstance(file, int) else int(file.fileno())
    if descriptor < 0:
        raise ValueError(f"file descriptor cannot be a negative integer ({descriptor})")
    return descriptor


@replaces(select, "select")
def _select(thread: Thread, _: Any, read: Any, write: Any, __: Any, timeout: Any = None) -> Any:
    if timeout is not None and timeout < 0:
        raise ValueError("timeout must be non-negative")
    asked = [(each, _descriptor(each), POLLIN) for each in read]
    asked += [(each, _descriptor(each), POLLOUT) for each in write]
    masks: dict[int, int] = {}
    for _, descriptor, mask in asked:
        masks[descriptor] = masks.get(descriptor, 0) | mask
    found = dict(_wait(thread, masks, timeout))
    ready = [(each, mask) for each, at, mask in asked if found.get(at, 0) & (mask | _ALWAYS)]
    return tuple([each for each, mask in ready if mask == kind] for kind in (POLLIN, POLLOUT, 0))


@replaces(_Poll, "register", "modify")
@replaces(_Epoll, "register", "modify")
def _register(
    _: Thread, __: Any, poller: object, fd: Any, eventmask: int = POLLIN | POLLPRI | POLLOUT
) -> None:
    _interests.setdefault(poller, {})[_descriptor(fd)] = eventmask


@replaces(_Poll, "unregister")
@replaces(_Epoll, "unregister")
def _unregister(_: Thread, __: Any, poller: object, fd: Any) -> None:
    _interests.get(poller, {}).pop(_descriptor(fd), None)


@replaces(_Poll, "poll")
def _poll(thread: Thread, _: Any, poller: object, timeout_ms: float | None = None) -> Any:
    timeout = None if timeout_ms is None or timeout_ms < 0 else timeout_ms / 1000
    return _wait(thread, _interests.get(poller, {}), timeout)


@replaces(_Epoll, "poll")
def _epoll(thread: Thread, _: Any, poller: object, timeout: Any = None, maxevents: int = -1) -> Any:
    masks = _interests.get(poller, {})
    found = _wait(thread, masks, None if timeout is None or timeout < 0 else timeout)
    for descriptor, events in found:
        if events & POLLNVAL:  # a closed descriptor leaves an epoll
            del masks[descriptor]
    return [each for each in found if each[0] in masks][: maxevents if maxevents > 0 else None]


@replaces(os, "read")
def _read(thread: Thread, original: Callable[..., bytes], descriptor: int, size: int) -> bytes:
    timeout = None if os.get_blocking(descriptor) else 0
    if endpoint := endpoint_of(descriptor):
        return endpoint.receive(thread, size, 0, timeout)
    if descriptor != 0:  # a debugger reads the terminal
        await_real(thread, descriptor, timeout)
    return original(descriptor, size)


@replaces(os, "readinto")
def _read_into(_: Thread, __: Any, descriptor: int, buffer: Any) -> int:
    with memoryview(buffer).cast("B") as view:
        data = os.read(descriptor, len(view))
        view[: len(data)] = data
    return len(data)


@replaces(os, "write")
def _write(thread: Thread, original: Callable[..., int], descriptor: int, data: Any) -> int:
    if endpoint := endpoint_of(descriptor):
        return endpoint.send(thread, bytes(data))
    notify(real_waiters)
    return original(descriptor, data)


@replaces(os, "close")
def _close(_: Thread, original: Any, fd: int) -> None:
    notify(real_waiters)
    original(fd)
