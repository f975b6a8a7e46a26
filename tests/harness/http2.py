"""Encodes HTTP/2 frames, gRPC messages and protobuf fields, also those that a library would refuse to send."""

import struct

MAGIC = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, RESET, SETTINGS, PING, WINDOW_UPDATE = 0, 1, 3, 4, 6, 8
END_STREAM, END_HEADERS = 1, 4


def frame(kind: int, flags: int, stream: int, payload: bytes = b"") -> bytes:
    return len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload


def head(stream: int, method: str, path: str, **headers: str) -> bytes:
    """The HEADERS frame of a request. `_` in a name becomes `-`. Each name and value has fewer than 127 bytes."""
    fields = {":method": method, ":scheme": "http", ":authority": "127.0.0.1", ":path": path, **headers}
    block = b"".join(
        bytes([0, len(name)]) + name.replace("_", "-").encode() + bytes([len(value)]) + value.encode()
        for name, value in fields.items()
    )
    return frame(HEADERS, END_HEADERS, stream, block)


def message(payload: bytes) -> bytes:
    return struct.pack(">BI", 0, len(payload)) + payload


def varint(number: int) -> bytes:
    number &= 2**64 - 1
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number: int, value: int | bytes) -> bytes:
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value
