"""A connection for redis_random.py, and its replies in both versions of the protocol."""
import re
import socket
from typing import Any

from redis_patterns import Command

Reply = tuple[str, Any]  # the byte that it begins with, and a text, a list of replies or None


class Connection:
    def __init__(self, address: str) -> None:
        host, port = address.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), timeout=30)
        self.file = self.socket.makefile("rb")

    def send(self, commands: list[Command]) -> list[Reply]:
        text = "".join(f"*{len(words)}\r\n" + "".join(f"${len(w)}\r\n{w}\r\n" for w in words) for words in commands)
        self.socket.sendall(text.encode("latin-1"))
        return [self.reply() for _ in commands]

    def call(self, *words: str) -> Reply:
        return self.send([list(words)])[0]

    def reply(self) -> Reply:
        line = self.file.readline().decode("latin-1")
        if not line:
            raise ConnectionError("the server has closed the connection")
        kind, rest = line[0], line[1:-2]
        if kind not in "$=*~%":
            return kind, rest
        if rest == "-1":
            return kind, None
        if kind in "$=":
            return kind, self.file.read(int(rest) + 2)[:-2].decode("latin-1")
        return kind, [self.reply() for _ in range(int(rest) * (2 if kind == "%" else 1))]


def texts(reply: Reply) -> list[str]:
    if isinstance(reply[1], list):
        return [text for each in reply[1] for text in texts(each)]
    return [] if reply[1] is None or reply[0] in "_-" else [reply[1]]


def pairs(items: list[Any]) -> list[tuple[Any, Any]]:
    return list(zip(items[::2], items[1::2]))


def shape(reply: Reply) -> Reply:
    kind, value = reply
    return kind, [shape(each) for each in value] if isinstance(value, list) else value if kind == "-" else value is None


def shown(reply: Reply) -> str:
    kind, value = reply
    if isinstance(value, list):
        return f"{kind}{len(value)}[{' '.join(map(shown, value))}]"
    return kind + ("nil" if value is None else ascii(value))


def typed(command: Command) -> str:
    words = [w if re.fullmatch(r"[!-~]{1,30}", w) else f"{w[0]}*{len(w)}" if len(w) > 30 and len(set(w)) == 1 else ascii(w)
             for w in command[:16]]
    return " ".join(words) + (f" ... ({len(command)} words)" if len(command) > 16 else "")


def shortest(text: str) -> str:
    if text == "-0":  # Redis keeps that score in some encodings, and Kahuna stores 0
        return "0"
    return repr(float(text)) if re.fullmatch(r"-?\d+\.\d+(e[-+]\d+)?", text) else text
