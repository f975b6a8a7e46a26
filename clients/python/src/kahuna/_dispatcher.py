"""Sends a request to one node after another until it has an answer. Safe for threads and fork.

1. All attempts of a write carry one operation id, so the cluster executes it at most once.
2. Once an attempt may have been executed, the write ends with its result or UnknownOutcome.
3. A watch has no timeout, so it also tries the other members when all endpoints have failed.
4. Each attempt has the whole timeout. If its connection makes no progress, a copy goes to another
   node. A refusal speaks only for its own copy, so the others' answers are awaited at the end.
5. A write that was not executed is not sent in the last fifth of its timeout, or in its last second
   if that is shorter. Nodes end their waits then too, so their refusals arrive in time.
"""

import math
import os
import ssl
import threading
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field, replace
from functools import partial

from ._connection import FAILURES, Connection, ForeignNode, OldNode, Overtaken, Unanswered, Wait
from ._errors import (
    AccessDenied,
    Closed,
    InvalidRequest,
    KahunaError,
    Unavailable,
    WrongCluster,
)
from ._outside_writes import OUTSIDE_WRITES
from ._pool import Pool
from ._protocol import EPHEMERAL, LATEST, LEVEL, PAYLOAD_BYTES_MAX, PROTOCOL, READS, Code, Kind
from ._refusals import (
    AFTER_A_WAIT,
    QUEUE_TIMEOUT,
    check_refusal,
    may_have_run,
    queue_timeout,
    reason_of,
    speaks_for_all_copies,
    unknown_outcome,
)
from ._resources import Resource, Resources
from ._routes import Routes
from ._runtime import MAIN_THREAD, Runtime, Signal
from ._schema import Hello, Request, Response
from ._slots import Slots
from ._values import to_text

Call = Callable[[Request], Awaitable[Response]]  # sends a request, as Dispatcher.call() does
ATTEMPT_S = 3.0  # without progress, until another copy is sent
MARGIN_S_MAX = 1.0
REPLACED_S = 5.0  # one endpoint may be wrong while our own nodes restart
WATERMARK_S_MAX = 5.0  # replies are stored for 15 s, so a new id outlasts the default timeout
PAUSE_S_MIN, PAUSE_S_MAX = 0.002, 0.2
REQUEST_BYTES_MAX = PAYLOAD_BYTES_MAX - 1024
_NEVER_EPHEMERAL = {Kind.TIMESTAMP, Kind.HOLD, Kind.SCRIPT}
_OF_A_BODY = READS | {Kind.TXN_LOCK}  # the other kinds come from outside of a running transaction
_CUT_OFF = {Code.NOT_LEADER, Code.UNAVAILABLE, Code.TIMEOUT, Code.UNKNOWN, Code.CLOSED}


class Attempts:
    """`while await attempts.next()` repeats with growing pauses until the timeout is over."""

    def __init__(self, runtime: Runtime, timeout: float) -> None:
        self.left = timeout
        self.end = runtime.now() + timeout
        self._runtime = runtime
        self._pause = self._extra = 0.0

    def extend(self, extra: float) -> None:
        """Adds the time of a large transaction. Only the longest one counts."""
        self.end += max(0, extra - self._extra)
        self._extra = max(extra, self._extra)

    async def next(self) -> bool:
        if self._pause:
            pause = self._pause * self._runtime.random.uniform(0.5, 1)
            await self._runtime.sleep(max(0, min(pause, self.end - self._runtime.now())))
            self.left = self.end - self._runtime.now()
        self._pause = min(max(self._pause * 2, PAUSE_S_MIN), PAUSE_S_MAX)
        return self.left > 0

    def next_at_once(self) -> bool:
        self.left = self.end - self._runtime.now()
        return self.left > 0


@dataclass(slots=True)
class _Operation:
    """One request over all its attempts. `request.again` says that a copy has ended in doubt."""

    request: Request
    attempts: Attempts
    margin: float
    idle_max: float
    stopped: Callable[[], bool]
    open_copies: list[tuple[Connection, int]] = field(default_factory=list)

    def is_too_late(self, now: float) -> bool:
        return now >= self.attempts.end - self.margin and not self.request.again

    def forget_copies(self) -> None:
        while self.open_copies:
            connection, request_id = self.open_copies.pop()
            connection.forget(request_id)


class Dispatcher:
    def __init__(
        self,
        runtime: Runtime,
        endpoints: list[str],
        timeout: float,
        tls: ssl.SSLContext | None,
        credentials: tuple[bytes, bytes],
        ephemeral: bool,
    ) -> None:
        self.runtime, self.timeout, self.ephemeral = runtime, timeout, ephemeral
        self.endpoint = runtime.random.choice(endpoints)
        self._routes = Routes(endpoints, ephemeral)
        self._endpoints, self._tls, self._credentials = endpoints, tls, credentials
        self._closed = self._is_disconnected = False  # between the two, only releases are sent
        self._cluster = self._watermark = self._version = self._sequence = 0
        self._has_written = False
        self._watermark_at = runtime.now()  # when a node has last named one
        self._members: list[str] = []  # that are no endpoints
        self._watched_member: str | None = None  # it has served the last request of a watch
        self._replaced_since: float | None = None  # only another cluster has answered since then
        self._enter_process()

    def _enter_process(self) -> None:
        """A forked child must share no sockets, operation ids or resources with its parent."""
        self._mutex = threading.Lock()
        self._pools: dict[object, Pool] = {}  # by scope
        self._slots, self._resources = Slots(self.runtime), Resources(self.runtime)
        self._client = self.runtime.random.randrange(1, 2**64)
        self._pid = os.getpid()

    @property
    def is_closed(self) -> bool:
        return self._closed

    def register(self, resource: Resource) -> None:
        """close() will release the resource. Raises Closed."""
        if self._pid != os.getpid():
            self._enter_process()
        self._resources.add(resource)
        if self._closed:
            self._resources.discard(resource)
            raise Closed("the client was closed")

    def unregister(self, resource: Resource) -> None:
        if not self._closed:  # otherwise the close may have cut off its release
            self._resources.discard(resource)

    def close(self, release: bool = True) -> Resources:
        if self._pid != os.getpid():
            self._enter_process()
        self._closed = True
        self._resources.close(self.timeout if release else 0, self._disconnect)
        return self._resources

    def _disconnect(self) -> None:
        self._is_disconnected = True
        pools, self._pools = self._pools, {}
        for pool in list(pools.values()):
            pool.close()

    def is_saturated(self) -> bool:
        """Whether a request that is not urgent would queue behind others."""
        return self._slots.are_taken()

    async def call(
        self,
        request: Request,
        timeout: float | None = None,
        waits: float = 0,
        stop: Signal | None = None,
        is_urgent: bool = False,
        is_release: bool = False,
        until: float | None = None,
    ) -> Response:
        """Consumes `request`. The node may hold it for `waits` seconds, on top of `timeout`.

        An urgent request does not queue behind others. A release goes on while the client closes.
        `until` is a time of the runtime's clock. It replaces the timeout, and ends every wait.
        """
        size = sum(map(len, (request.key, request.value, request.compare_value, request.body)))
        if size > REQUEST_BYTES_MAX:
            raise InvalidRequest(f"the request has {size} bytes; the limit is {REQUEST_BYTES_MAX}")
        if self._pid != os.getpid():
            self._enter_process()

        def stopped() -> bool:
            has_ended = self._is_disconnected if is_release else self._closed
            return has_ended or bool(stop and stop.is_set())

        timeout = self.timeout if timeout is None else timeout
        slots, was_served = None if is_urgent else self._slots, False
        if slots:
            began = self.runtime.now()
            await slots.take(timeout, until)
            # A request that has queued during an outage must not wait for a second timeout.
            timeout = max(timeout - (self.runtime.now() - began), min(timeout, ATTEMPT_S))
        timeout = timeout + waits if until is None else until - self.runtime.now()
        # A claim that is urgent only renews or releases.
        is_outside = request.kind not in _OF_A_BODY or (
            request.kind == Kind.CLAIM and not is_urgent
        )
        outside = OUTSIDE_WRITES.get() if is_outside else None
        if outside is not None:
            outside.append(sent := self.runtime.now())
        attempts, margin = Attempts(self.runtime, timeout), min(timeout / 5, MARGIN_S_MAX)
        operation = _Operation(request, attempts, margin, ATTEMPT_S + waits, stopped)
        try:
            response = await self._retry(operation)
            was_served = True
            return response
        except KahunaError as error:
            was_served = isinstance(error, (InvalidRequest, AccessDenied))
            was_served |= error.reason == QUEUE_TIMEOUT
            if not request.again and not operation.open_copies:
                raise
            raise unknown_outcome(error, "the write may have happened or may yet") from None
        finally:
            if operation.open_copies:
                request.again = True
                operation.forget_copies()
            if outside is not None:
                outside.remove(sent)
            if slots:
                slots.give_back(was_served)

    async def _retry(self, operation: _Operation) -> Response:
        request, attempts, stopped = operation.request, operation.attempts, operation.stopped
        queued: Response | None = None  # the last attempt's timeout in a queue
        reasons: dict[str, str] = {}  # for people, by endpoint
        cause: str | None = None  # the last one that a node has named
        old_nodes: set[str] = set()
        is_watch, member = request.kind == Kind.WATCH, self._watched_member
        members = [member] if is_watch and member else []
        with self._mutex:
            leader = self._routes.find(request, self.runtime.now())
        members += [leader] if leader else []
        while await attempts.next():
            if stopped():
                raise Closed("the client or watch was closed")
            sent = self.runtime.now()
            if (queued or request.kind not in READS) and operation.is_too_late(sent):
                break
            endpoint, queued = members.pop() if members else self.endpoint, None
            try:
                response = await self._attempt(endpoint, operation, bool(reasons))
            except FAILURES as error:
                # An earlier reason says more than a timeout.
                if endpoint not in reasons or not isinstance(error, TimeoutError):
                    reasons[endpoint] = str(error)
                if not stopped():
                    with self._mutex:
                        self._routes.on_failure(endpoint, self.runtime.now())
                if isinstance(error, Overtaken):
                    members = []
                    continue
                if isinstance(error, ForeignNode) and endpoint in self._endpoints:
                    self._check_replaced(endpoint)
                if isinstance(error, OldNode):
                    old_nodes.add(endpoint)
                    if old_nodes.issuperset(self._endpoints):
                        raise KahunaError(f"{endpoint}: {error}", reason="unknown-kind") from None
            else:
                self._replaced_since = None
                if not response.error:
                    if is_watch:
                        self._watched_member = None if endpoint in self._endpoints else endpoint
                    return response
                is_first = not reasons
                reasons[endpoint] = to_text(response.text)
                if speaks_for_all_copies(response):
                    operation.forget_copies()
                check_refusal(request, response, bool(operation.open_copies))
                if _is_queue_timeout(response):
                    queued = response
                    if request.kind not in READS:  # the age keeps its place in the queue
                        request.age = response.age or request.age
                    members.append(endpoint)
                    continue
                cause = reason_of(response) or cause
                # The next endpoint may be the silent leader whose successor this node has found.
                if is_first and _names_leader(response) and self.runtime.now() - sent < ATTEMPT_S:
                    members.append(endpoint)
                    continue
            if not stopped():
                self._leave(endpoint)
            if is_watch and endpoint in self._endpoints and reasons.keys() >= set(self._endpoints):
                members = self.runtime.random.sample(self._members, len(self._members))
        collected = await self._collect(operation)
        if collected and not collected.error:
            return collected
        if queued := queued or collected:
            raise queue_timeout(request, queued)
        details = "".join(f"; {endpoint}: {reason}" for endpoint, reason in reasons.items())
        raise Unavailable(f"no node served the request in time{details}", reason=cause)

    def _check_replaced(self, endpoint: str) -> None:
        since = self._replaced_since = self._replaced_since or self.runtime.now()
        if self.runtime.now() - since >= REPLACED_S:
            raise WrongCluster(
                f"{endpoint} is of another cluster, and no node of this client's cluster answers; "
                "check the endpoints, or make a new client if the cluster was restored"
            )

    async def _collect(self, operation: _Operation) -> Response | None:
        """Awaits the answers to earlier copies. Returns a result, or else a timeout in a queue."""
        queued = None
        wait = Wait(operation.attempts.end, math.inf, operation.stopped, lambda _: None)
        while operation.open_copies:
            connection, request_id = operation.open_copies[-1]
            scope, pool = self._take_pool()
            try:
                response = await connection.collect(request_id, wait)
            except FAILURES:
                return None
            finally:
                self._put_back(scope, pool)
            operation.open_copies.pop()
            self._learn(response)
            if not response.error and not response.provisional:
                return response
            operation.request.again |= may_have_run(response)
            if _is_queue_timeout(response):
                queued = response
        return queued

    def _take_pool(self) -> tuple[object, Pool]:
        scope = self.runtime.scope()
        # A signal handler's call cannot share the connections of the call that it interrupts.
        known = self._pools.pop(scope, None) if scope is MAIN_THREAD else self._pools.get(scope)
        return scope, known or self._new_pool(scope)

    def _put_back(self, scope: object, pool: Pool) -> None:
        if self._pools.setdefault(scope, pool) is not pool or self._is_disconnected:
            pool.close()

    async def _attempt(self, endpoint: str, operation: _Operation, is_retry: bool) -> Response:
        scope, pool = self._take_pool()
        wait = Wait(
            operation.attempts.end,
            operation.idle_max,
            operation.stopped,
            lambda silent: pool.search(silent, self._dial, self._move_to),
        )
        try:
            connection = pool.get(endpoint, self._dial)
            if not connection.hello:
                await connection.wait_for_handshake(wait)
            elif self._needs_watermark(operation.request):
                watermark = await connection.ask_for_watermark(wait)
                with self._mutex:
                    self._observe(watermark)
            elif is_retry:
                await connection.ping_early()
            response = await self._exchange(connection, operation, wait)
            is_cut_off = response.error in _CUT_OFF and not _is_queue_timeout(response)
            if is_cut_off and (is_retry or not _names_leader(response)):
                pool.on_refusal(connection)
            return response
        finally:
            self._put_back(scope, pool)

    def _needs_watermark(self, request: Request) -> bool:
        """An id with an old watermark could be too old for a retry."""
        takes_id = request.kind not in READS and not request.client
        return takes_id and self.runtime.now() - self._watermark_at > WATERMARK_S_MAX

    def _observe(self, watermark: int) -> None:
        """The calling thread holds the mutex."""
        self._watermark, self._watermark_at = max(self._watermark, watermark), self.runtime.now()

    async def _exchange(
        self, connection: Connection, operation: _Operation, wait: Wait
    ) -> Response:
        request, now = operation.request, self.runtime.now()
        if request.kind not in READS and operation.is_too_late(now):
            raise TimeoutError("the connection was ready too late")
        with self._mutex:
            self._sequence += 1
            request.id = self._sequence
            request.watermark, request.heard = self._watermark, self._version
        if request.kind not in READS and not request.client:
            request.sequence, request.birth = request.id, request.watermark
            request.client = self._client
            self._has_written = True
        # Such a read takes only the turns that the conflicts of this client have earned.
        if request.kind in (Kind.GET, Kind.READ) and self._has_written:
            request.sequence = self._client
        # This check follows the id, so a close knows the id of each request that is sent.
        if wait.stopped():
            raise Closed("the client or watch was closed")
        # The node's waits end with ours. It has half of the margin for work that has begun by then.
        left = wait.deadline - now
        way_back = min(operation.margin, left) / 2
        request.timeout_us = max(1, int((left - way_back) * 1e6))
        request.margin_us = int(way_back * 1e6) if left > operation.margin else 0
        sent = replace(request, again=True) if operation.open_copies else request
        if self.ephemeral and request.kind not in _NEVER_EPHEMERAL:
            sent = replace(sent, kind=request.kind | EPHEMERAL)
        try:
            response = await connection.call(sent, wait)
        except Unanswered:
            operation.idle_max *= 2
            if request.kind in READS:
                connection.forget(request.id)
            else:
                operation.open_copies.append((connection, request.id))
            raise
        except BaseException as error:
            if not isinstance(error, InvalidRequest):  # the encoder raises it before any send
                request.again = request.kind not in READS
            raise
        self._learn(response)
        return response

    def _learn(self, response: Response) -> None:
        with self._mutex:
            stamps = [item.stamp for item in response.items]
            versions = [response.version, response.at, *(item.version for item in response.items)]
            self._observe(max(response.watermark, response.stamp, *stamps))
            # A listing of ephemeral keys names LATEST, which is no time.
            self._version = max(self._version, *(each for each in versions if each != LATEST), 0)
            if response.route:
                self._routes.learn(response.route)

    def _new_pool(self, scope: object) -> Pool:
        for each in list(self._pools):
            if self.runtime.has_ended(each) and (ended := self._pools.pop(each, None)):
                ended.close()
        pool = Pool(self.runtime, self._endpoints)
        return pool if scope is MAIN_THREAD else self._pools.setdefault(scope, pool)

    def _dial(self, endpoint: str) -> Connection:
        hello = Hello(protocol=PROTOCOL, level=LEVEL, cluster=self._cluster)
        hello.user, hello.secret = self._credentials
        connection = Connection(self.runtime, endpoint)
        opening = partial(connection.open, self._tls, hello, partial(self._accept, endpoint))
        self.runtime.spawn_short(opening, f"kahuna: connects to {endpoint}")
        return connection

    def _accept(self, endpoint: str, answer: Hello) -> None:
        with self._mutex:
            self._cluster = self._cluster or answer.cluster
            if answer.cluster != self._cluster:
                raise ForeignNode
            if answer.members:
                addresses = (to_text(each.address) for each in answer.members)
                self._members = [each for each in addresses if each not in self._endpoints]
            self._observe(answer.watermark)
            self._routes.on_connected(endpoint, answer.node)

    def _move_to(self, endpoint: str) -> None:
        self.endpoint = endpoint

    def _leave(self, endpoint: str) -> None:
        with self._mutex:
            if self.endpoint == endpoint:
                self.endpoint = self._routes.following(endpoint, self.runtime.now())


def _is_queue_timeout(refusal: Response) -> bool:
    return refusal.error in AFTER_A_WAIT and reason_of(refusal) == QUEUE_TIMEOUT


def _names_leader(refusal: Response) -> bool:
    return refusal.error in _CUT_OFF and bool(refusal.route and refusal.route.leader)
