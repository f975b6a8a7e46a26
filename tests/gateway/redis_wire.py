"""A Redis client for tests that keeps bytes as they are, and tells a refused command from an unanswered one."""
import socket
import time
from collections.abc import Callable
from typing import Any, Self

Word = bytes | str | int
TIMEOUT_S = 90


class ErrorReply(Exception):
    pass


class Refused(ErrorReply):
    """Nothing was done."""


class Unanswered(Exception):
    """The command may have taken effect."""


class Client:
    def __init__(self, port: int) -> None:
        try:
            self.socket = socket.create_connection(("127.0.0.1", port), timeout=TIMEOUT_S)
        except ConnectionError as error:
            raise Refused(str(error)) from error
        self.file = self.socket.makefile("rb")

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.file.close()
        self.socket.close()

    def __call__(self, *words: Word) -> Any:
        self.send(*words)
        return self.reply()

    def send(self, *words: Word) -> None:
        parts = [word if isinstance(word, bytes) else str(word).encode() for word in words]
        try:
            self.socket.sendall(b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%s\r\n" % (len(p), p) for p in parts))
        except ConnectionError as error:
            raise Unanswered(str(error)) from error

    def reply(self) -> Any:
        """A status is a str, and a bulk string is bytes. Errors are raised."""
        try:
            line = self.file.readline()
            if not line.endswith(b"\r\n"):
                raise Unanswered("the connection was closed")
            kind, text = line[:1], line[1:-2].decode(errors="replace")
            if kind == b"+":
                return text
            if kind == b"-":
                raise error_of(text)
            number = int(text)
            if kind == b":":
                return number
            if number < 0:
                return None
            if kind == b"*":
                return [self.reply() for _ in range(number)]
            bulk = self.file.read(number + 2)
            if len(bulk) < number + 2:
                raise Unanswered("the connection was closed")
            return bulk[:-2]
        except ConnectionError as error:
            raise Unanswered(str(error)) from error


def error_of(text: str) -> Exception:
    if text.startswith("ERR outcome unknown"):
        return Unanswered(text)
    return Refused(text) if text.startswith(("TRYAGAIN", "CLUSTERDOWN", "LOADING")) else ErrorReply(text)


def await_true(what: str, condition: Callable[[], object]) -> None:
    """Asks again after a failure of the cluster too."""
    until = time.monotonic() + TIMEOUT_S
    failure: Exception | None = None
    while time.monotonic() < until:
        try:
            if condition():
                return
        except (Refused, Unanswered) as error:
            failure = error
        time.sleep(0.02)
    raise AssertionError(f"waited in vain for {what}") from failure
