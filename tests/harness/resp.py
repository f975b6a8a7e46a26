"""A client of RESP2 and RESP3 that distinguishes a refused command from an unanswered one."""

import socket
import ssl
from typing import Any, Self

from .polling import TIMEOUT_S
from .ports import HOST

Argument = bytes | str | int | float
Frame = tuple[str, Any]  # the type character, and bytes, a list of frames or None


class ErrorReply(Exception):
    """The server has answered with an error."""


class Refused(ErrorReply):
    """The server is unavailable, and the command had no effect."""


class Unanswered(Exception):
    """The command may have taken effect."""


def encode(*arguments: Argument) -> bytes:
    parts = [each if isinstance(each, bytes) else str(each).encode() for each in arguments]
    return b"*%d\r\n" % len(parts) + b"".join([b"$%d\r\n%b\r\n" % (len(part), part) for part in parts])


def value_of(frame: Frame) -> Any:
    """A status is a str, a bulk string is bytes, and a map is a flat list. An error is raised."""
    kind, content = frame
    if isinstance(content, list):
        return list(map(value_of, content))
    if kind == "-":
        text = content.decode(errors="replace")
        if text.startswith("ERR outcome unknown"):
            raise Unanswered(text)
        raise Refused(text) if text.startswith(("TRYAGAIN", "CLUSTERDOWN", "LOADING")) else ErrorReply(text)
    return content.decode(errors="replace") if kind == "+" else int(content) if kind == ":" else content


def recorded(frame: Frame) -> Any:
    """The notation of recordings: "+OK", "-ERR text", a number, {"bulk": text}, None, a list or {"map": pairs}."""
    kind, content = frame
    if content is None:
        return None
    if kind in "*%":
        items = list(map(recorded, content))
        return items if kind == "*" else {"map": [items[i : i + 2] for i in range(0, len(items), 2)]}
    assert kind in "+-:$", f"recordings have no notation for {frame}"
    if kind == "$":
        return {"bulk": content.decode(errors="backslashreplace")}
    return int(content) if kind == ":" else kind + content.decode(errors="replace")


class Client:
    """One connection to a port of this machine, or to HOST:PORT."""

    def __init__(self, server: int | str, tls: ssl.SSLContext | None = None, timeout_s: float = TIMEOUT_S) -> None:
        host, _, port = str(server).rpartition(":")
        try:
            self.socket = socket.create_connection((host or HOST, int(port)), timeout_s)
        except ConnectionError as error:
            raise Refused(str(error)) from error
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=host or HOST)
        self.file = self.socket.makefile("rb")

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.file.close()
        self.socket.close()

    def __call__(self, *arguments: Argument) -> Any:
        self.send(*arguments)
        return self.reply()

    def record(self, *arguments: Argument) -> Any:
        """Sends a command, and returns the reply in the notation of `recorded`, or "closed"."""
        self.send(*arguments)
        return recorded(self.frame()) if self.file.peek(1) else "closed"

    def send(self, *arguments: Argument) -> None:
        try:
            self.socket.sendall(encode(*arguments))
        except ConnectionError as error:
            raise Unanswered(str(error)) from error

    def reply(self) -> Any:
        return value_of(self.frame())

    def frame(self) -> Frame:
        """The next reply, with its types. An error is a frame too."""
        try:
            line = self.file.readline()
            if not line.endswith(b"\r\n"):
                raise Unanswered("the connection was closed")
            kind, rest = chr(line[0]), line[1:-2]
            if kind in "+-:,#(":
                return kind, rest
            assert kind in "_$=*~>%", f"no reply begins like {line!r}"
            if kind == "_" or (count := int(rest)) == -1:
                return kind, None
            if kind not in "$=":
                return kind, [self.frame() for _ in range(2 * count if kind == "%" else count)]
            if len(bulk := self.file.read(count + 2)) < count + 2:
                raise Unanswered("the connection was closed")
            return kind, bulk[:-2]
        except ConnectionError as error:
            raise Unanswered(str(error)) from error
