"""A connection for redis_random.py, and its replies in both versions of the protocol."""

import re
from typing import Any

from harness.resp import Client, Frame, encode
from redis_patterns import Command

Reply = tuple[str, Any]  # the byte that it begins with, and a text, a list of replies or None


class Connection:
    def __init__(self, server: int | str) -> None:
        self.client = Client(server)

    def send(self, commands: list[Command]) -> list[Reply]:
        self.client.socket.sendall(
            b"".join(encode(*(each.encode("latin-1") for each in command)) for command in commands)
        )
        return [decoded(self.client.frame()) for _ in commands]

    def call(self, *words: str) -> Reply:
        return self.send([list(words)])[0]


def decoded(frame: Frame) -> Reply:
    kind, content = frame
    if isinstance(content, list):
        return kind, list(map(decoded, content))
    return kind, None if content is None else content.decode("latin-1")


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
    words = [
        w if re.fullmatch(r"[!-~]{1,30}", w) else f"{w[0]}*{len(w)}" if len(w) > 30 and len(set(w)) == 1 else ascii(w)
        for w in command[:16]
    ]
    return " ".join(words) + (f" ... ({len(command)} words)" if len(command) > 16 else "")


def shortest(text: str) -> str:
    if text == "-0":  # Redis keeps that score in some encodings, and Kahuna stores 0
        return "0"
    return repr(float(text)) if re.fullmatch(r"-?\d+\.\d+(e[-+]\d+)?", text) else text
