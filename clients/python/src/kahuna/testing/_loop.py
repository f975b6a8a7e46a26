"""An event loop for asyncio on a simulated machine. It waits as any simulated thread does."""

import asyncio
import contextvars
from collections.abc import Callable, Coroutine
from contextlib import suppress
from typing import Any

from ._failures import Unwind
from ._kernel import Socket, Thread, current, notify

__tracebackhide__ = True
_SPINS_MAX = 100  # iterations without a wait, after which a millisecond passes


class _Task(asyncio.Task[Any]):
    """Sets of tasks have the same order in every run."""

    def __init__(self, loop: "Loop", work: Any, **options: Any) -> None:
        self._number = next(loop.kernel.ids)
        super().__init__(work, loop=loop, **options)

    def __hash__(self) -> int:
        return self._number


class _Transport(asyncio.Transport):
    def __init__(self, loop: "Loop", socket: Socket, protocol: Any, peer: tuple[str, int]) -> None:
        super().__init__({"peername": peer})
        self._loop, self._socket, self._protocol = loop, socket, protocol
        self._is_closing = self._is_paused = False
        self._context = contextvars.copy_context()
        socket.on_event = self._read_soon

    def write(self, data: Any) -> None:
        if data:
            self._socket.send(bytes(data))

    def close(self) -> None:
        self._lose(None)

    abort = close

    def is_closing(self) -> bool:
        return self._is_closing

    def is_reading(self) -> bool:
        return not self._is_paused

    def pause_reading(self) -> None:
        self._is_paused = True

    def resume_reading(self) -> None:
        self._is_paused = False
        self._read_soon()

    def can_write_eof(self) -> bool:
        return False

    def get_write_buffer_size(self) -> int:
        return 0

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        """The simulator takes all bytes at once."""

    def get_protocol(self) -> Any:
        return self._protocol

    def set_protocol(self, protocol: Any) -> None:
        self._protocol = protocol

    def _read_soon(self) -> None:
        if not self._loop.is_closed():
            self._loop.call_soon(self._read, context=self._context)

    def _read(self) -> None:
        if self._is_closing or self._is_paused:
            return
        if data := self._socket.take():
            self._protocol.data_received(data)
        if self._socket.error:
            self._lose(self._socket.error)

    def _lose(self, error: OSError | None) -> None:
        if not self._is_closing and not self._loop.is_closed():
            self._loop.call_soon(self._protocol.connection_lost, error)
        self._is_closing = True
        self._socket.close()


class Loop(asyncio.BaseEventLoop):
    def __init__(self) -> None:
        super().__init__()
        self.kernel, self._machine = current().kernel, current().machine
        self._selector = self
        self._waiters: list[Thread] = []
        self._has_work, self._spins = False, 0
        self.set_task_factory(lambda _, work, **options: self._new_task(work, **options))
        self.set_exception_handler(lambda _, context: self._on_error(context.get("exception")))

    def time(self) -> float:
        return self._machine.monotonic_ns / 1e9

    def select(self, timeout: float | None) -> list[None]:
        self._spins = self._spins + 1 if timeout == 0 else 0
        if timeout != 0:
            self._has_work = False
            current().wait(lambda: self._has_work, self._waiters, timeout)
        elif self._spins % _SPINS_MAX == 0:
            current().sleep(0.001)
        return []

    def _wake_and_call_soon(self, callback: Any, *args: Any, context: Any = None) -> asyncio.Handle:
        self._write_to_self()
        return super().call_soon(callback, *args, context=context)

    call_soon: Any = _wake_and_call_soon  # the versions of mypy disagree on its signature

    async def create_connection(  # type: ignore[override]
        self, protocol_factory: Callable[[], Any], host: str = "", port: int = 0, **options: Any
    ) -> tuple[asyncio.Transport, Any]:
        socket = Socket(current(), host, int(port), has_tls=bool(options.get("ssl")))
        answered = asyncio.Event()
        socket.on_event = answered.set
        try:
            await answered.wait()
            if socket.error and not socket.is_connected:
                raise socket.error
        except BaseException:
            socket.close()
            raise
        protocol = protocol_factory()
        transport = _Transport(self, socket, protocol, (host, port))
        protocol.connection_made(transport)
        transport.resume_reading()
        return transport, protocol

    def discard(self) -> None:
        """Ends the remaining tasks after the run."""
        for _ in range(10):
            tasks = asyncio.all_tasks(self)
            if not tasks:
                break
            for task in tasks:
                task.cancel()
            with suppress(Unwind):
                self.run_forever()
        self.close()

    def _write_to_self(self) -> None:
        self._has_work = True
        notify(self._waiters)

    def _process_events(self, events: list[None]) -> None:
        """Transports schedule their own reads."""

    def _new_task(self, work: Coroutine[Any, Any, Any], **options: Any) -> _Task:
        task = _Task(self, work, **options)
        task.add_done_callback(self._on_task_end)
        return task

    def _on_task_end(self, task: "asyncio.Task[Any]") -> None:
        """A failed assertion counts even if nobody awaits its task."""
        error = getattr(task, "_exception", None)  # exception() would mark it as retrieved
        if isinstance(error, AssertionError):
            self._on_error(error)

    def _on_error(self, error: BaseException | None) -> None:
        if error:
            self.kernel.on_uncaught(error)
