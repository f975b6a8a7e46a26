"""A connection to a node. It carries one request at a time, for one caller at a time."""

import ipaddress
import re
import ssl
from collections.abc import Callable, Iterable

from ._errors import InvalidRequest
from ._protocol import PROTOCOL, Frame, make_frame, take_frame
from ._runtime import Runtime, Socket
from ._schema import Hello, Request, Response
from ._values import to_text

SILENCE_S = 1.0  # a node is pinged after this much silence, and given up after as much again


def parse_endpoint(endpoint: str) -> tuple[str, int]:
    match = re.fullmatch(r"(?:\[([\w:.%]+)\]|([\w.-]+)):(\d{1,5})", endpoint)
    if not match or not 0 < int(match[3]) < 65536:
        raise InvalidRequest(f"the endpoint {endpoint!r} is not HOST:PORT, such as 127.0.0.1:2073")
    return match[1] or match[2], int(match[3])


def read_endpoints(endpoints: str | Iterable[str], has_tls: bool) -> list[str]:
    """Returns HOST:PORT of each address or URL, once."""
    parts = list(endpoints) if isinstance(endpoints, Iterable) else None
    if parts is None or not all(isinstance(part, str) for part in parts):
        raise InvalidRequest("pass endpoints as texts, such as '127.0.0.1:2073'")
    listed = endpoints if isinstance(endpoints, str) else ",".join(parts)
    if "@" in listed:
        raise InvalidRequest("an endpoint holds no credentials; pass user and password")
    if "https://" in listed and not has_tls:
        raise InvalidRequest("an endpoint with https:// asks for TLS; pass tls")
    trimmed = (part.replace("\ufeff", "").strip() for part in listed.split(","))
    nodes = [re.sub(r"^(https?|tcp|kahuna)://|/$", "", part) for part in trimmed if part]
    for node in nodes or [""]:
        parse_endpoint(node)
    return list(dict.fromkeys(nodes))


def read_token(typed: str | bytes) -> str:
    """Returns the token without the white space of its file."""
    text = typed.decode(errors="replace") if isinstance(typed, bytes) else typed
    token = text.strip("\ufeff\u200b\xa0 \t\r\n")
    if typed and not token:
        raise InvalidRequest("the token is blank; is its file empty?")
    return token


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

    def __init__(self) -> None:
        super().__init__("the node is of another cluster; check the endpoints")


class Connection:
    """After an OSError or struct.error from any method, the owner must close the connection."""

    def __init__(self, runtime: Runtime, socket: Socket) -> None:
        self._runtime, self._socket = runtime, socket
        self._received = bytearray()

    @classmethod
    async def open(
        cls, runtime: Runtime, endpoint: str, tls: ssl.SSLContext | None, timeout: float
    ) -> "Connection":
        host, port = parse_endpoint(endpoint)
        socket = await runtime.connect(host, port, tls, timeout)
        if tls and tls.check_hostname and not _is_listed(host, socket):
            socket.close()
            raise ConnectionError(f"the server's certificate lacks the alternative name {host}")
        return cls(runtime, socket)

    def close(self) -> None:
        self._socket.close()

    def is_usable(self) -> bool:
        """False if the node has closed this idle connection."""
        data = self._socket.receive_now()
        self._received += data or b""
        return data is not None

    async def greet(self, hello: Hello, deadline: float) -> Hello:
        await self._send(Frame.HELLO, hello.encode(), deadline)
        try:
            answer = Hello.decode(await self._receive(Frame.HELLO, deadline, lambda: False))
        except (ConnectionResetError, TimeoutError) as error:
            raise type(error)(f"{error} (is it the --listen port? does it need TLS?)") from None
        if hello.cluster and answer.cluster not in (0, hello.cluster):
            raise ForeignNode
        if answer.refused or answer.protocol != PROTOCOL:
            raise ConnectionError(to_text(answer.refused) or "the node needs a newer client")
        return answer

    async def ask(self, request: Request, deadline: float, stopped: Callable[[], bool]) -> Response:
        await self._send(Frame.REQUEST, request.encode(), deadline)
        response = Response.decode(await self._receive(Frame.RESPONSE, deadline, stopped))
        if response.id != request.id:
            raise ConnectionError("the node answered another request")
        return response

    def _left(self, deadline: float) -> float:
        left = deadline - self._runtime.now()
        if left <= 0:
            raise TimeoutError("no answer in time")
        return left

    async def _send(self, kind: Frame, payload: bytes, deadline: float) -> None:
        await self._socket.send(make_frame(kind, payload), self._left(deadline))

    async def _receive(self, kind: Frame, deadline: float, stopped: Callable[[], bool]) -> bytes:
        pinged = False
        while True:
            while frame := take_frame(self._received):
                if frame[0] == kind:
                    return frame[1]
            if stopped():
                raise ConnectionAbortedError("closed while it waited")
            timeout = min(SILENCE_S, self._left(deadline))
            try:
                data = await self._socket.receive(timeout)
            except TimeoutError:
                if pinged:
                    raise TimeoutError("the node gives no sign of life") from None
                await self._send(Frame.PING, b"", deadline)
                pinged = True
                continue
            if not data:
                raise ConnectionResetError("the node closed the connection")
            self._received += data
            pinged = False
