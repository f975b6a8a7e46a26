"""Sends a request to one node after another until it has an answer. Safe for threads and fork.

1. All attempts of a write carry one operation id, so the cluster executes it at most once.
2. Once an attempt may have been executed, the write ends with its result or UnknownOutcome.
3. A watch has no timeout, so it also tries the other members when all endpoints have failed.
"""

import os
import random
import ssl
import struct
import threading
from collections.abc import Callable, Iterator
from time import monotonic, sleep

from ._connection import Connection, ForeignNode
from ._errors import (
    AccessDenied,
    Closed,
    InvalidRequest,
    KahunaError,
    Unavailable,
    UnknownOutcome,
    WrongCluster,
)
from ._protocol import LEVEL, PAYLOAD_BYTES_MAX, PROTOCOL, READS, Code, Kind
from ._schema import Hello, Request, Response
from ._values import to_text

ATTEMPT_S = 3.0
REPLACED_S = 5.0  # one endpoint may be wrong while our own nodes restart
PAUSE_S_MIN, PAUSE_S_MAX = 0.002, 0.2
IDLE_CONNECTIONS_MAX = 16
REQUEST_BYTES_MAX = PAYLOAD_BYTES_MAX - 1024
_RANDOM = random.SystemRandom()  # the program's own seed must not make two client ids equal
_ERRORS: dict[int, type[KahunaError]] = {
    Code.INVALID: InvalidRequest,
    Code.TOO_LARGE: InvalidRequest,
    Code.UNAUTHENTICATED: AccessDenied,
    Code.DENIED: AccessDenied,
}
_TRANSIENT = {code for code in Code if code not in _ERRORS}


def attempts(timeout: float) -> Iterator[float]:
    """Yields the seconds that are left, with growing pauses, until `timeout` is over."""
    deadline, pause = monotonic() + timeout, PAUSE_S_MIN
    while timeout > 0:
        yield timeout
        sleep(max(0, min(pause * _RANDOM.uniform(0.5, 1), deadline - monotonic())))
        timeout, pause = deadline - monotonic(), min(pause * 2, PAUSE_S_MAX)


class Dispatcher:
    def __init__(
        self,
        endpoints: list[str],
        timeout: float,
        tls: ssl.SSLContext | None,
        credentials: tuple[bytes, bytes],
    ) -> None:
        self.timeout = timeout
        self.endpoint = _RANDOM.choice(endpoints)
        self._endpoints, self._tls, self._credentials = endpoints, tls, credentials
        self._closed = False
        self._cluster = self._watermark = self._heard = self._sequence = 0
        self._idle: list[Connection] = []
        self._members: list[str] = []  # that are no endpoints
        self._watched_member: str | None = None  # it has served the last request of a watch
        self._replaced_since: float | None = None  # only another cluster has answered since then
        self._enter_process()

    def _enter_process(self) -> None:
        """A forked child must share neither sockets nor operation ids with its parent."""
        self._mutex = threading.Lock()
        self._drop_idle()
        self._client = _RANDOM.randrange(1, 2**64)
        self._pid = os.getpid()

    def close(self) -> None:
        if self._pid != os.getpid():
            self._enter_process()
        with self._mutex:
            self._closed = True
            self._drop_idle()

    def ask(
        self,
        request: Request,
        timeout: float | None = None,
        waits: float = 0,
        stop: threading.Event | None = None,
    ) -> Response:
        """Consumes `request`. The node may hold it for `waits` seconds, on top of `timeout`."""
        size = sum(map(len, (request.key, request.value, request.compare_value, request.body)))
        if size > REQUEST_BYTES_MAX:
            raise InvalidRequest(f"the request has {size} bytes; the limit is {REQUEST_BYTES_MAX}")
        if self._pid != os.getpid():
            self._enter_process()

        def stopped() -> bool:
            return self._closed or bool(stop and stop.is_set())

        try:
            timeout = self.timeout if timeout is None else timeout
            return self._retry(request, timeout + waits, ATTEMPT_S + waits, stopped)
        except KahunaError as error:
            if not request.again:
                raise
            raise UnknownOutcome(f"{error}; the write may have happened or may yet") from None

    def _retry(
        self, request: Request, timeout: float, patience: float, stopped: Callable[[], bool]
    ) -> Response:
        reasons: dict[str, str] = {}
        is_watch, member = request.kind == Kind.WATCH, self._watched_member
        members = [member] if is_watch and member else []
        for left in attempts(timeout):
            if stopped():
                raise Closed("the client or watch was closed")
            endpoint = members.pop() if members else self.endpoint
            # Later attempts get more time, so that a slow request can finish.
            allowed = min(left, patience + timeout - left)
            try:
                response = self._attempt(endpoint, request, allowed, stopped)
            except TimeoutError as error:  # an earlier reason says more
                reasons.setdefault(endpoint, str(error))
            except (OSError, UnicodeError, struct.error) as error:
                reasons[endpoint] = str(error)
                if isinstance(error, ForeignNode) and endpoint in self._endpoints:
                    self._check_replaced(endpoint)
            else:
                self._replaced_since = None
                if not response.error:
                    if is_watch:
                        self._watched_member = None if endpoint in self._endpoints else endpoint
                    return response
                reasons[endpoint] = to_text(response.text)
                _judge(request, response)
            if not stopped():
                self._leave(endpoint)
            if is_watch and endpoint in self._endpoints and reasons.keys() >= set(self._endpoints):
                members = _RANDOM.sample(self._members, len(self._members))
        told = "".join(f"; {endpoint}: {reason}" for endpoint, reason in reasons.items())
        raise Unavailable(f"no node served the request in time{told}")

    def _check_replaced(self, endpoint: str) -> None:
        since = self._replaced_since = self._replaced_since or monotonic()
        if monotonic() - since >= REPLACED_S:
            raise WrongCluster(
                f"{endpoint} is of another cluster, and no node of this client's cluster answers; "
                "check the endpoints, or make a new client if the cluster was restored"
            )

    def _attempt(
        self, endpoint: str, request: Request, patience: float, stopped: Callable[[], bool]
    ) -> Response:
        deadline = monotonic() + patience
        connection = self._reuse(endpoint) or self._connect(endpoint, min(patience, ATTEMPT_S))
        with self._mutex:
            self._sequence += 1
            request.id = self._sequence
            request.watermark, request.heard = self._watermark, self._heard
        if request.kind not in READS and not request.client:
            request.client, request.sequence = self._client, request.id
            request.birth = request.watermark
        # An eighth of the time is kept for the answer's way back.
        request.timeout_us = max(1, int((deadline - monotonic()) * 875_000))
        try:
            response = connection.ask(request, deadline, stopped)
        except BaseException as error:
            if not isinstance(error, InvalidRequest):  # the encoder raises it before any send
                request.again = request.kind not in READS
            connection.close()
            raise
        with self._mutex:
            stamps = [item.stamp for item in response.items]
            versions = [item.version for item in response.items]
            self._watermark = max(self._watermark, response.watermark, response.stamp, *stamps)
            self._heard = max(self._heard, response.version, response.at, *versions)
            if self._closed or len(self._idle) >= IDLE_CONNECTIONS_MAX:
                connection.close()
            else:
                self._idle.append(connection)
        return response

    def _reuse(self, endpoint: str) -> Connection | None:
        with self._mutex:
            while self._idle:
                connection = self._idle.pop()
                if connection.endpoint == endpoint and connection.is_usable():
                    return connection
                connection.close()
        return None

    def _connect(self, endpoint: str, patience: float) -> Connection:
        deadline = monotonic() + patience
        hello = Hello(protocol=PROTOCOL, level=LEVEL, cluster=self._cluster)
        hello.user, hello.secret = self._credentials
        connection = Connection(endpoint, self._tls, deadline)
        try:
            answer = connection.greet(hello, deadline)
            with self._mutex:
                self._cluster = self._cluster or answer.cluster
                if answer.cluster not in (0, self._cluster):
                    raise ForeignNode
                if answer.members:
                    addresses = (to_text(each.address) for each in answer.members)
                    self._members = [each for each in addresses if each not in self._endpoints]
                self._watermark = max(self._watermark, answer.watermark)
        except BaseException:
            connection.close()
            raise
        return connection

    def _leave(self, endpoint: str) -> None:
        with self._mutex:
            if self.endpoint == endpoint:
                following = self._endpoints.index(endpoint) + 1
                self.endpoint = self._endpoints[following % len(self._endpoints)]

    def _drop_idle(self) -> None:
        while self._idle:
            self._idle.pop().close()


def _judge(request: Request, refusal: Response) -> None:
    """Prepares `request` for another attempt, or raises the refusal if it is final."""
    code = refusal.error
    if code == Code.UNKNOWN or code > max(Code):  # a newer code may mean anything
        request.again = request.kind not in READS
    if code not in _TRANSIENT or (code == Code.TOO_OLD and request.again):
        raise _ERRORS.get(code, KahunaError)(to_text(refusal.text) or f"error {code}")
    if code == Code.TOO_OLD:
        request.client = 0  # no attempt was executed, so a new operation id is safe
