"""Sends a request to one node after another until it has an answer. Safe for threads and fork.

1. All attempts of a write carry one operation id, so the cluster executes it at most once.
2. Once an attempt may have been executed, the write ends with its result or UnknownOutcome.
3. A watch has no timeout, so it also tries the other members when all endpoints have failed.
4. A write that a node refuses late is not sent again. The answer to that attempt could miss the
   deadline, and a certain refusal would become an UnknownOutcome.
"""

import os
import ssl
import threading
from collections.abc import Awaitable, Callable
from dataclasses import replace
from functools import partial

from ._connection import FAILURES, Connection, ForeignNode, OldNode, Overtaken, Wait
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
    queue_timeout,
    reason_of,
    unknown_outcome,
)
from ._resources import Resource, Resources
from ._routes import Routes
from ._runtime import MAIN_THREAD, Runtime, Signal
from ._schema import Hello, Request, Response
from ._slots import Slots
from ._values import to_text

Call = Callable[[Request], Awaitable[Response]]  # sends a request, as Dispatcher.call() does
ATTEMPT_S = 3.0
WAY_BACK_S_MAX = 1.0  # an answer gets an eighth of the attempt's time, up to this
REQUEUE_S_MIN = 1.0  # with less time, a request does not return to its queue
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
        try:
            response = await self._retry(request, timeout, ATTEMPT_S + waits, stopped)
            was_served = True
            return response
        except KahunaError as error:
            was_served = isinstance(error, (InvalidRequest, AccessDenied))
            was_served |= error.reason == QUEUE_TIMEOUT
            if not request.again:
                raise
            raise unknown_outcome(error, "the write may have happened or may yet") from None
        finally:
            if outside is not None:
                outside.remove(sent)
            if slots:
                slots.give_back(was_served)

    async def _retry(
        self, request: Request, timeout: float, attempt_timeout: float, stopped: Callable[[], bool]
    ) -> Response:
        reasons: dict[str, str] = {}  # for people, by endpoint
        cause: str | None = None  # the last one that a node has named
        old_nodes: set[str] = set()
        is_watch, member = request.kind == Kind.WATCH, self._watched_member
        members = [member] if is_watch and member else []
        with self._mutex:
            leader = self._routes.find(request, self.runtime.now())
        members += [leader] if leader else []
        attempts = Attempts(self.runtime, timeout)
        while await attempts.next():
            if stopped():
                raise Closed("the client or watch was closed")
            endpoint = members.pop() if members else self.endpoint
            # Later attempts get more time, so that a slow request can finish.
            allowed = min(attempts.left, attempt_timeout + timeout - attempts.left)
            sent = self.runtime.now()
            try:
                response = await self._attempt(endpoint, request, allowed, stopped, bool(reasons))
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
                check_refusal(request, response)
                left = attempts.end - self.runtime.now()
                # As in kahuna/node/client/late_refusal.h.
                is_late = response.error in AFTER_A_WAIT and left < allowed / 4
                if _is_queue_timeout(response):
                    is_last = left < REQUEUE_S_MIN or (is_late and allowed == attempts.left)
                    if is_last and not request.again:
                        raise queue_timeout(request, response)
                    if request.kind not in READS:  # the age keeps its place in the queue
                        request.age = response.age or request.age
                    members.append(endpoint)
                    continue
                cause = reason_of(response) or cause
                if is_late and request.kind not in READS and not request.again:
                    break
                # The next endpoint may be the silent leader whose successor this node has found.
                if (
                    is_first
                    and _names_leader(response)
                    and self.runtime.now() - sent < allowed * 0.75
                ):
                    members.append(endpoint)
                    continue
            if not stopped():
                self._leave(endpoint)
            if is_watch and endpoint in self._endpoints and reasons.keys() >= set(self._endpoints):
                members = self.runtime.random.sample(self._members, len(self._members))
        details = "".join(f"; {endpoint}: {reason}" for endpoint, reason in reasons.items())
        raise Unavailable(f"no node served the request in time{details}", reason=cause)

    def _check_replaced(self, endpoint: str) -> None:
        since = self._replaced_since = self._replaced_since or self.runtime.now()
        if self.runtime.now() - since >= REPLACED_S:
            raise WrongCluster(
                f"{endpoint} is of another cluster, and no node of this client's cluster answers; "
                "check the endpoints, or make a new client if the cluster was restored"
            )

    async def _attempt(
        self,
        endpoint: str,
        request: Request,
        attempt_timeout: float,
        stopped: Callable[[], bool],
        is_retry: bool,
    ) -> Response:
        scope = self.runtime.scope()
        # A signal handler's call cannot share the connections of the call that it interrupts.
        known = self._pools.pop(scope, None) if scope is MAIN_THREAD else self._pools.get(scope)
        pool = known or self._new_pool(scope)
        wait = Wait(
            self.runtime.now() + attempt_timeout,
            stopped,
            lambda silent: pool.search(silent, self._dial, self._move_to),
        )
        try:
            connection = pool.get(endpoint, self._dial)
            if not connection.hello:
                await connection.wait_for_handshake(wait)
            elif self._needs_watermark(request):
                watermark = await connection.ask_for_watermark(wait)
                with self._mutex:
                    self._observe(watermark)
            elif is_retry:
                await connection.ping_early()
            response = await self._exchange(connection, request, wait)
            is_cut_off = response.error in _CUT_OFF and not _is_queue_timeout(response)
            if is_cut_off and (is_retry or not _names_leader(response)):
                pool.on_refusal(connection)
            return response
        finally:
            if self._pools.setdefault(scope, pool) is not pool or self._is_disconnected:
                pool.close()

    def _needs_watermark(self, request: Request) -> bool:
        """An id with an old watermark could be too old for a retry."""
        takes_id = request.kind not in READS and not request.client
        return takes_id and self.runtime.now() - self._watermark_at > WATERMARK_S_MAX

    def _observe(self, watermark: int) -> None:
        """The calling thread holds the mutex."""
        self._watermark, self._watermark_at = max(self._watermark, watermark), self.runtime.now()

    async def _exchange(self, connection: Connection, request: Request, wait: Wait) -> Response:
        with self._mutex:
            self._sequence += 1
            request.id = self._sequence
            request.watermark, request.heard = self._watermark, self._version
        if request.kind not in READS and not request.client:
            request.sequence, request.birth = request.id, request.watermark
            request.client = self._client
        # This check follows the id, so a close knows the id of each request that is sent.
        if wait.stopped():
            raise Closed("the client or watch was closed")
        left = wait.deadline - self.runtime.now()
        request.timeout_us = max(1, int((left - min(left / 8, WAY_BACK_S_MAX)) * 1e6))
        sent = request
        if self.ephemeral and request.kind not in _NEVER_EPHEMERAL:
            sent = replace(request, kind=request.kind | EPHEMERAL)
        try:
            response = await connection.call(sent, wait)
        except BaseException as error:
            if not isinstance(error, InvalidRequest):  # the encoder raises it before any send
                request.again = request.kind not in READS
            raise
        with self._mutex:
            stamps = [item.stamp for item in response.items]
            versions = [response.version, response.at, *(item.version for item in response.items)]
            self._observe(max(response.watermark, response.stamp, *stamps))
            # A listing of ephemeral keys names LATEST, which is no time.
            self._version = max(self._version, *(each for each in versions if each != LATEST), 0)
            if response.route:
                self._routes.learn(response.route)
        return response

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
