"""The numbers and the frame of the native protocol."""

import struct
from enum import IntEnum

from ._crc32c import crc32c

PROTOCOL = 1
LEVEL = 13  # written by clients/generate.py
NODE_LEVEL_MIN = 12  # that of 0.5.0; a node below it would ignore fields, such as a commit's leases
CLOSED_TIMESTAMP = 2  # as a request's limit: no later write gets a version below the timestamp
FRESH = 2**64 - 2  # as `at` of a read: the node picks a new timestamp
LATEST = 2**64 - 1
EPHEMERAL = 128  # added to the kind of a request for ephemeral keys or locks
PAYLOAD_BYTES_MAX = 8 << 20
_MAGIC = b"KHN1"
_HEADER = struct.Struct("<IIHH4s")  # length, checksum, kind, flags, magic


class Frame(IntEnum):
    HELLO = 1
    REQUEST = 2
    RESPONSE = 3
    PING = 5
    PONG = 6


class Kind(IntEnum):
    """Requests, as in kahuna/partition/state/kinds.cc."""

    SET = 1
    DELETE = 2
    GET = 3
    TIMESTAMP = 10
    HOLD = 11
    LIST = 12
    WATCH = 13
    SCRIPT = 14
    ADD = 16
    PUT = 17
    EXTEND = 18
    READ = 20
    HISTORY = 21
    RANGE = 22
    LEASE_GRANT = 24
    LEASE_RENEW = 25
    LEASE_REVOKE = 26
    LEASE_ATTACH = 27
    LEASE_SHOW = 28
    LOCK = 31
    RENEW = 32
    UNLOCK = 33
    LOCK_SHOW = 34
    SEQUENCE_CREATE = 35
    SEQUENCE_ALTER = 36
    SEQUENCE_NEXT = 37
    SEQUENCE_DELETE = 38
    COMMIT = 42
    TXN_LOCK = 49
    TXN_UNLOCK = 50
    TXN_READ = 51
    STAGE = 52
    CONFIRM = 60
    CLAIM = 62


READS = {
    *(Kind.GET, Kind.TIMESTAMP, Kind.LIST, Kind.WATCH, Kind.READ, Kind.HISTORY, Kind.RANGE),
    *(Kind.LEASE_SHOW, Kind.LOCK_SHOW, Kind.TXN_READ, Kind.CONFIRM, Kind.CLAIM, Kind.STAGE),
}


class Outcome(IntEnum):
    DONE = 1
    FOUND = 4


class Keeps(IntEnum):
    """The part of a key that a write of a transaction leaves, as in partition::Keeps."""

    NOTHING = 0
    EXPIRY = 1
    NEW_LEASE = 6
    TAKEN = 7


class Queued(IntEnum):
    """The result of a read that may queue, as in kahuna/txn/queued.h."""

    NO = 0
    LOCKED = 1
    RESTART = 2


class Code(IntEnum):
    """Errors, as in runtime/error.h."""

    INVALID = 1
    TOO_LARGE = 2
    NOT_LEADER = 3
    UNAVAILABLE = 4
    OVERLOADED = 5
    TIMEOUT = 6
    UNKNOWN = 7
    TOO_OLD = 8
    WRONG_PARTITION = 9
    NO_SPACE = 13
    CLOSED = 16
    UNAUTHENTICATED = 20
    DENIED = 21


def _checksum(frame: bytearray) -> int:
    """Of all but the checksum field."""
    return crc32c(bytes(frame[:4]) + memoryview(frame)[8:])


def make_frame(kind: Frame, payload: bytes) -> bytearray:
    frame = bytearray(_HEADER.pack(len(payload), 0, kind, 0, _MAGIC))
    frame += payload + bytes(-len(payload) % 8)
    struct.pack_into("<I", frame, 4, _checksum(frame))
    return frame


def take_frame(received: bytearray) -> tuple[int, bytes] | None:
    """Removes the first frame if it is complete, and returns its kind and payload."""
    if len(received) < _HEADER.size:
        return None
    length, checksum, kind, flags, magic = _HEADER.unpack_from(received)
    if magic != _MAGIC or flags or length > PAYLOAD_BYTES_MAX:
        raise ConnectionError("this port speaks another protocol; use the node's --listen address")
    size = _HEADER.size + length + -length % 8
    if len(received) < size:
        return None
    frame = received[:size]
    del received[:size]
    if _checksum(frame) != checksum:
        raise ConnectionError("a frame has a wrong checksum")
    return kind, bytes(frame[_HEADER.size : _HEADER.size + length])
