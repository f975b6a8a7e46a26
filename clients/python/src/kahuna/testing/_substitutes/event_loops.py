"""asyncio's own event loop runs on the simulated sockets. This lets processes share its objects.

A client at module level has streams and locks that belong to one loop. Real processes would each
have a copy, so a stream moves to the process that uses it, and each process has its own locks.
"""

import asyncio
import copy
import socket
import sys
from asyncio import events, mixins, selector_events
from collections import deque
from typing import Any

from .._failures import place_of
from .._kernel import Thread
from .patching import replaces

__tracebackhide__ = True
_Loop = asyncio.BaseEventLoop
_call_threadsafe = _Loop.call_soon_threadsafe


@replaces(events, "_set_running_loop")
def _enter_loop(thread: Thread, original: Any, loop: Any) -> None:
    if isinstance(loop, _Loop):
        vars(loop).update(_simulated=thread, _clock_resolution=1e-7)
    elif loop:
        raise thread.kernel.refuse(
            f"runs the event loop of {type(loop).__module__}", "Use the loop of asyncio in tests"
        )
    thread.loop = loop
    original(loop)


@replaces(_Loop, "_call_soon", "call_soon_threadsafe")
def _call_soon(thread: Thread, original: Any, loop: Any, *args: Any, **kwargs: Any) -> Any:
    if loop.is_running() and "_simulated" not in vars(loop):
        raise thread.kernel.refuse(
            "uses an event loop whose thread began before the test",
            "Start it inside the process",
        )
    runner: Thread = vars(loop).get("_simulated", thread)
    if runner is not thread:
        if runner.machine.number == 0 and thread.machine.number and original is _call_threadsafe:
            thread.kernel.warn(
                f"a process hands work to the test's event loop at {place_of(sys._getframe())}, "
                "where it never pauses or crashes; start that loop inside the process"
            )
        runner.is_interrupted = True
        thread.kernel.wake(runner)
    return original(loop, *args, **kwargs)


@replaces(_Loop, "getaddrinfo")
async def _getaddrinfo(_: Thread, __: Any, loop: Any, *args: Any, **kwargs: Any) -> Any:
    """Without a thread, so that a refusal names the caller."""
    return socket.getaddrinfo(*args, **kwargs)


@replaces(_Loop, "create_task")
def _create_task(thread: Thread, original: Any, *args: Any, **kwargs: Any) -> Any:
    def on_end(task: Any) -> None:
        """A failed assertion counts even if nobody awaits its task."""
        if isinstance(task._exception, AssertionError):  # exception() would mark it as retrieved
            thread.kernel.on_uncaught(task._exception)

    task = original(*args, **kwargs)
    task.add_done_callback(on_end)
    return task


@replaces(_Loop, "default_exception_handler")
def _on_error(thread: Thread, _: Any, loop: Any, context: dict[str, Any]) -> None:
    if error := context.get("exception"):
        thread.kernel.on_uncaught(error)


def _own_loop(thread: Thread, loop: Any) -> Any:
    """The running loop if `loop` is that of another process."""
    is_foreign = getattr(loop, "_simulated", thread).machine is not thread.machine
    return (is_foreign and events._get_running_loop()) or loop


@replaces(_Loop, "create_future")
def _create_future(thread: Thread, original: Any, loop: Any) -> Any:
    return original(_own_loop(thread, loop))


@replaces(vars(mixins)["_LoopBoundMixin"], "_get_loop")
def _get_loop(thread: Thread, original: Any, primitive: Any) -> Any:
    primitive._loop = _own_loop(thread, primitive._loop)
    return original(primitive)


@replaces(vars(selector_events)["_SelectorSocketTransport"], "write", "writelines")
@replaces(vars(selector_events)["_SelectorTransport"], "close", "abort")
def _use_transport(thread: Thread, original: Any, transport: Any, *args: Any) -> Any:
    earlier, loop = transport._loop, _own_loop(thread, transport._loop)
    if loop is not earlier and not transport.is_closing():
        earlier._remove_reader(transport._sock_fd)
        transport._loop = loop
        if transport.is_reading():
            loop._add_reader(transport._sock_fd, transport._read_ready)
        if isinstance(protocol := transport.get_protocol(), asyncio.StreamReaderProtocol):
            vars(protocol).update(_loop=loop, _closed=loop.create_future())
    return original(transport, *args)


@replaces(asyncio.Lock, "acquire", "release", "locked")
@replaces(asyncio.Semaphore, "acquire", "release", "locked")
@replaces(asyncio.BoundedSemaphore, "release")
def _use_lock(thread: Thread, original: Any, lock: Any) -> Any:
    if "_is_copy" not in vars(lock):
        lock = thread.machine.copy_of(lock, _copy_lock)
    return original(lock)


def _copy_lock(shared: Any) -> Any:
    lock = copy.copy(shared)
    vars(lock).update(_is_copy=True, _waiters=deque(), _loop=None)
    return lock
