"""Queues, and the workers of libraries that take their jobs from them.

A worker is a thread that runs only a library's code, and waits for a queue. Real processes would
each have their own. So a process that puts a job into the queue of another's workers gets a copy of
the queue, and its own threads that run the workers' functions.
"""

import queue
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from .._callers import current_caller
from .._kernel import Machine, Thread
from .locks import notify_of, wait_on
from .patching import replaces

__tracebackhide__ = True
_take_now = queue.SimpleQueue.get_nowait


@dataclass
class _Workers:
    home: Machine  # it uses the queue itself
    bodies: list[Callable[[], None]] = field(default_factory=list)
    threads: dict[Machine, list[Thread]] = field(default_factory=dict)


_workers: dict[object, _Workers] = {}  # by queue


def _note_worker(thread: Thread, jobs: object) -> None:
    """A thread serves the first queue for which it waits. A LifoQueue holds idle connections."""
    if not thread.body or isinstance(jobs, queue.LifoQueue):
        return
    body, thread.body = thread.body, None
    if current_caller().place:
        return
    workers = _workers.setdefault(jobs, _Workers(thread.machine))
    workers.bodies.append(body)
    workers.threads.setdefault(thread.machine, []).append(thread)


def _own(thread: Thread, jobs: Any) -> Any:
    if jobs not in _workers or _workers[jobs].home is thread.machine:
        return jobs
    return thread.machine.copy_of(jobs, _empty_copy)


def _empty_copy(jobs: Any) -> Any:
    return type(jobs)(jobs.maxsize) if isinstance(jobs, queue.Queue) else queue.SimpleQueue()


def _start_workers(thread: Thread, jobs: object) -> None:
    """A library may choose a worker that is idle in one process, and has retired in this one."""
    if not (workers := _workers.get(jobs)):
        return
    own = workers.threads.setdefault(thread.machine, [])
    if len(workers.threads) > 1 and all(each.has_ended for each in own):
        own.clear()
        for body in workers.bodies:
            own.append(thread.kernel.start(thread.machine, threading.Thread(daemon=True), body))


@replaces(queue.Queue, "get")
def _get(thread: Thread, original: Any, self: Any, block: bool = True, timeout: Any = None) -> Any:
    if block:
        _note_worker(thread, self)
    return original(_own(thread, self), block, timeout)


@replaces(queue.Queue, "put")
def _put(thread: Thread, original: Any, self: Any, *args: Any, **kwargs: Any) -> None:
    _start_workers(thread, self)
    original(_own(thread, self), *args, **kwargs)


@replaces(queue.Queue, "task_done", "join", "qsize", "empty", "full")
@replaces(queue.SimpleQueue, "get_nowait", "qsize", "empty")
def _use(thread: Thread, original: Any, self: Any) -> Any:
    return original(_own(thread, self))


@replaces(queue.SimpleQueue, "get")
def _take(thread: Thread, _: Any, self: Any, block: bool = True, timeout: Any = None) -> Any:
    if block:
        _note_worker(thread, self)
        wait_on(thread, _own(thread, self), self.qsize, timeout)
    return _take_now(_own(thread, self))


@replaces(queue.SimpleQueue, "put", "put_nowait")
def _add(thread: Thread, original: Any, self: Any, *args: Any, **kwargs: Any) -> None:
    _start_workers(thread, self)
    original(_own(thread, self), *args, **kwargs)
    notify_of(_own(thread, self))
