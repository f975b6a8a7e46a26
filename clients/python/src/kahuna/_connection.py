"""A connection to a node, shared by all requests of a scope.

1. No task reads in the background. One waiting caller reads for all, and wakes another when it leaves.
2. The reader counts silence in ticks, so a pause of this process counts as one tick.
3. The bytes of a slow frame count as signs of life, in both directions (net/codec/slow_frame.h).
"""

import copy
import ipaddress
import ssl
import struct
import threading
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass

from ._endpoints import parse_endpoint
from ._protocol import NODE_LEVEL_MIN, PROTOCOL, Frame, make_frame, take_frame
from ._runtime import Runtime, Socket, Waker
from ._schema import Hello, Request, Response
from ._values import to_text

TICK_S = 0.1
TICKS_TO_PING, TICKS_TO_ANSWER, LAG_TICKS_MAX, SILENT_TICKS_MAX = 2, 2, 10, 25
BYTES_PER_TICK = 1 << 17  # a ping waits behind the requests before it
CONNECT_S = 3.0
STOP_CHECK_S = 0.5
FAILURES = (OSError, UnicodeError, struct.error)
_RECEIVING = b"\x01"  # a pong that answers no ping
_SILENT = "the node does not answer pings"
_ADVICE = " (is it the --listen port? does it need TLS?)"


def _is_listed(host: str, verified: Socket) -> bool:
    """OpenSSL matches the CN if there is no DNS name, so a user could pass for a host."""
    try:
        ipaddress.ip_address(host)
    except ValueError:
        names = verified.certificate().get("subjectAltName", ())
        return any(name[0] == "DNS" for name in names)
    return True


class ForeignNode(ConnectionError):
    """The node belongs to another cluster than the client."""

    def __str__(self) -> str:
        return "the node is of another cluster; check the endpoints"


class OldNode(ConnectionError):
    """The node's program is below NODE_LEVEL_MIN."""

    def __str__(self) -> str:
        return (
            "the node runs a release from before 0.5.0; "
            "upgrade the cluster, or use the client of that release"
        )


class Overtaken(TimeoutError):
    """The node is silent, and a spare connection has answered."""

    def __str__(self) -> str:
        return _SILENT


class Unanswered(TimeoutError):
    """The connection has made no progress. The request's answer may still come."""

    def __str__(self) -> str:
        return "no answer so far"


@dataclass(slots=True)
class Wait:
    """The terms of one attempt."""

    deadline: float
    idle_max: float
    """The wait ends earlier if the connection makes no progress for so many seconds."""
    stopped: Callable[[], bool]
    on_overdue: Callable[[Connection], None]
    """The reader calls it at each tick while an answer is overdue."""


@dataclass(slots=True, eq=False)
class _Caller:
    key: object
    wait: Wait
    sent_at: float
    waker: Waker | None = None
    result: Response | Hello | Exception | None = None

    def end(self, result: Response | Hello | Exception) -> None:
        self.result = self.result or result
        if self.waker:
            self.waker.wake()


class Connection:
    """Its calls raise FAILURES."""

    _socket: Socket  # set with `hello`

    def __init__(self, runtime: Runtime, endpoint: str) -> None:
        self.endpoint, self.opened_at = endpoint, runtime.now()
        self.hello: Hello | None = None
        self.failure: Exception | None = None
        self.spares: list[Connection] = []  # they end with the silence, or with this connection
        self._runtime, self.mutex = runtime, threading.RLock()
        self._callers: OrderedDict[object, _Caller] = OrderedDict()
        """By the request's id. The others wait for the handshake, or for a pong."""
        self._reader: _Caller | None = None
        self._copies: dict[object, Response | None] = {}  # by id, after Unanswered
        self._answered_id, self._answered_at = 0, self.opened_at  # the highest id
        self._frame_began: float | None = None  # of the one that is arriving
        self._slow_frame_at = self.opened_at  # when the bytes of one have last moved
        self._received = bytearray()
        self._is_retired = False
        self._silent_ticks = 0
        self._lag_ticks = 0  # that the last answer took after a ping
        self._sent_bytes = 0  # between the last answer and the ping
        self._next_tick = self._next_stop_check = self.opened_at + TICK_S

    async def open(
        self, tls: ssl.SSLContext | None, hello: Hello, accept: Callable[[Hello], None]
    ) -> None:
        """Runs in the background, so that callers can leave a silent handshake."""
        socket = None
        try:
            host, port = parse_endpoint(self.endpoint)
            socket = await self._runtime.connect(host, port, tls, CONNECT_S)
            if tls and tls.check_hostname and not _is_listed(host, socket):
                raise ConnectionError(f"the server's certificate lacks the alternative name {host}")
            answer = await self._handshake(socket, hello)
            accept(answer)
            with self.mutex:
                if not self.failure:
                    self._socket, self.hello, self._silent_ticks = socket, answer, 0
                    self.release(answer)
        except Exception as error:  # noqa: BLE001  the callers raise it
            self.close(error)
        finally:
            if not self.hello:
                self.close()
                if socket:
                    socket.close()

    async def wait_for_handshake(self, wait: Wait) -> None:
        await self._call(object(), None, wait)

    async def call(self, request: Request, wait: Wait) -> Response:
        response = await self._call(request.id, make_frame(Frame.REQUEST, request.encode()), wait)
        assert isinstance(response, Response)
        return response

    async def collect(self, request_id: int, wait: Wait) -> Response:
        """Waits again for the answer to a request whose call has raised Unanswered."""
        response = await self._call(request_id, None, wait)
        assert isinstance(response, Response)
        return response

    def forget(self, request_id: int) -> None:
        """Each Unanswered is followed by this or by collect()."""
        with self.mutex:
            self._copies.pop(request_id, None)

    async def ask_for_watermark(self, wait: Wait) -> int:
        """Returns 0 if the node's release sends none."""
        pong = await self._call(object(), make_frame(Frame.PING, b""), wait)
        return pong.watermark

    async def ping_early(self) -> None:
        """A retry suggests that some node has failed, so it does not wait for silence."""
        with self.mutex:
            if self._callers or self._silent_ticks >= TICKS_TO_PING:
                return
            self._silent_ticks = TICKS_TO_PING
        await self._send(make_frame(Frame.PING, b""), CONNECT_S)

    def is_usable(self) -> bool:
        """Also notices that the node has closed an idle connection."""
        with self.mutex:
            if self.hello and not self._callers and not self.failure:
                try:
                    while data := self._socket.receive_now():
                        self._take_input(data)
                    if data is None:
                        self.close()
                except FAILURES as error:
                    self.close(error)
            return not self.failure

    def retire(self) -> None:
        """Closes the connection once its callers have left."""
        with self.mutex:
            self._is_retired = True
            if not self._callers:
                self.close()

    def close(self, reason: Exception | None = None) -> None:
        with self.mutex:
            if not self.failure:
                self.failure = copy.copy(reason) or ConnectionAbortedError(
                    "the connection is closed"
                )
                self.release(self.failure)
                if self.hello:
                    self._socket.close()

    def release(self, result: Hello | Exception) -> None:
        """Ends the waits of all callers. The calling thread holds the mutex."""
        self._close_spares()
        for caller in self._callers.values():
            caller.end(result)

    async def _handshake(self, socket: Socket, hello: Hello) -> Hello:
        await socket.send(make_frame(Frame.HELLO, hello.encode()), CONNECT_S)
        ticks = 0
        while not (frame := take_frame(self._received)) or frame[0] != Frame.HELLO:
            if self.failure or ticks == SILENT_TICKS_MAX:
                raise TimeoutError(_SILENT + _ADVICE)
            try:
                self._received += await _receive(socket, TICK_S)
            except TimeoutError:
                ticks += 1
            except ConnectionResetError as error:
                raise ConnectionResetError(f"{error}{_ADVICE}") from None
        answer = Hello.decode(frame[1])
        if hello.cluster and answer.cluster not in (0, hello.cluster):
            raise ForeignNode
        if answer.refused or answer.protocol != PROTOCOL:
            raise ConnectionError(to_text(answer.refused) or "the node needs a newer client")
        if answer.level < NODE_LEVEL_MIN:
            raise OldNode
        if not answer.cluster:  # it may come to serve any cluster on this connection
            raise ConnectionError("the node is still starting, and has no cluster yet")
        return answer

    async def _call(self, key: object, frame: bytearray | None, wait: Wait) -> Response | Hello:
        """Without a frame it waits for the handshake, or for the answer to an earlier request."""
        caller = _Caller(key, wait, self._runtime.now())
        try:
            with self.mutex:
                hello = None if frame or isinstance(key, int) else self.hello
                caller.result = self._copies.pop(key, None) or self.failure or hello
                if frame and not self._callers and not self._sent_bytes:
                    self._next_tick = self._runtime.now() + TICK_S
                if frame and self._silent_ticks < TICKS_TO_PING:
                    self._sent_bytes += len(frame)
                self._callers[key] = caller
            if frame and not caller.result:
                await self._send(frame, wait.deadline - caller.sent_at)
                caller.sent_at = self._runtime.now()
            while not caller.result:
                await self._step(caller)
        except Exception, KeyboardInterrupt, SystemExit:
            self.close()  # a signal handler may have raised it in the middle of a frame
            raise
        finally:
            self._leave(key, caller)
        if isinstance(caller.result, Exception):
            raise copy.copy(caller.result)  # a shared one would collect the tracebacks of all
        return caller.result

    def _leave(self, key: object, caller: _Caller) -> None:
        with self.mutex:
            self._callers.pop(key, None)
            if self._reader is caller:
                self._reader = None
            if not self._callers:
                if self._is_retired:
                    self.close()
            elif not self._reader and (waker := next(iter(self._callers.values())).waker):
                waker.wake()

    async def _step(self, caller: _Caller) -> None:
        now = self._runtime.now()
        with self.mutex:
            left = min(caller.wait.deadline, self._progress_at(caller) + caller.wait.idle_max) - now
            if left <= 0 and not caller.result:
                self._give_up(caller, now)
            if caller.result:
                return
            self._reader = self._reader or caller
            reads, waker = self._reader is caller, None
            if not reads or not self.hello:
                waker = caller.waker = caller.waker or self._runtime.waker()
        timeout = max(0, min(left, self._next_tick - now)) if reads else left
        await (waker.wait(timeout) if waker else self._read(timeout))
        if not reads:
            return
        if now >= self._next_stop_check:
            self._release_stopped()
        if not caller.result and self._runtime.now() >= self._next_tick:
            await self._tick(caller.wait)

    def _progress_at(self, caller: _Caller) -> float:
        """Answers to earlier requests are progress, until one to a later request has come."""
        is_in_line = isinstance(caller.key, int) and self._answered_id < caller.key
        return max(caller.sent_at, self._slow_frame_at, self._answered_at if is_in_line else 0)

    def _give_up(self, caller: _Caller, now: float) -> None:
        if isinstance(caller.key, int) and now < caller.wait.deadline:
            self._copies[caller.key] = None
            caller.end(Unanswered())
        else:
            caller.end(TimeoutError("no answer in time" + ("" if self.hello else _ADVICE)))

    async def _send(self, frame: bytearray, timeout: float) -> None:
        try:
            await self._socket.send(frame, timeout)
        except FAILURES as error:
            self.close(error)

    async def _read(self, timeout: float) -> None:
        try:
            data = await _receive(self._socket, timeout)
            with self.mutex:
                self._take_input(data)
        except TimeoutError:
            pass
        except FAILURES as error:
            self.close(error)

    def _take_input(self, data: bytes) -> None:
        self._received += data
        self._lag_ticks = max(0, min(self._silent_ticks - TICKS_TO_PING, LAG_TICKS_MAX))
        self._silent_ticks = self._sent_bytes = 0
        now = self._runtime.now()
        self._next_tick = now + TICK_S
        self._close_spares()
        while frame := take_frame(self._received):
            self._frame_began = None
            if frame[0] == Frame.RESPONSE:
                self._take_response(Response.decode(frame[1]), now)
            elif frame[0] == Frame.PONG and frame[1] == _RECEIVING:
                self._on_slow_frame(now)
            elif frame[0] == Frame.PONG:
                pong = Response(watermark=int.from_bytes(frame[1][:8], "little"))
                for key, each in self._callers.items():
                    if not isinstance(key, int):
                        each.end(pong)
        if self._received:
            self._frame_began = self._frame_began or now
            if now - self._frame_began >= TICK_S:
                self._on_slow_frame(now)

    def _take_response(self, response: Response, now: float) -> None:
        self._answered_id, self._answered_at = max(self._answered_id, response.id), now
        if response.id in self._copies:
            self._copies[response.id] = response
        elif caller := self._callers.get(response.id):
            caller.end(response)

    def _on_slow_frame(self, now: float) -> None:
        """A lost packet stalls such a link for long."""
        self._slow_frame_at, self._lag_ticks = now, LAG_TICKS_MAX

    def _close_spares(self) -> None:
        while self.spares:
            self.spares.pop().close()

    def _release_stopped(self) -> None:
        self._next_stop_check = self._runtime.now() + STOP_CHECK_S
        with self.mutex:
            for caller in self._callers.values():
                if caller.wait.stopped():
                    caller.end(ConnectionAbortedError("closed while it waited"))

    async def _tick(self, wait: Wait) -> None:
        self._next_tick = self._runtime.now() + TICK_S
        self._silent_ticks += 1
        due = TICKS_TO_ANSWER
        if self.hello:
            due += TICKS_TO_PING + self._lag_ticks + self._sent_bytes // BYTES_PER_TICK
            if self._silent_ticks == TICKS_TO_PING:
                await self._send(make_frame(Frame.PING, b""), CONNECT_S)
            if self._silent_ticks >= SILENT_TICKS_MAX:
                self.close(TimeoutError(_SILENT))
        if self._silent_ticks >= due:
            wait.on_overdue(self)


async def _receive(socket: Socket, timeout: float) -> bytes:
    if data := await socket.receive(timeout):
        return data
    raise ConnectionResetError("the node closed the connection")
