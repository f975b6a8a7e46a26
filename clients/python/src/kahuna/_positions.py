"""Positions order the keys among the partitions, as in kahuna/partition/format/position.h."""

from functools import lru_cache

from ._xxh3 import xxh3


def bucket_of(key: bytes) -> bytes:
    return key.rsplit(b"/", 1)[0]


@lru_cache(maxsize=1024)
def bucket_start(bucket: bytes) -> bytes:
    return b"\0\1" + xxh3(bucket).to_bytes(8, "big")


def position_in(bucket: bytes, bound: bytes) -> bytes:
    """A bound between the keys of a bucket."""
    return bucket_start(bucket) + bound.replace(b"\0", b"\0\xff")


def position_of(key: bytes) -> bytes:
    return position_in(bucket_of(key), key) + b"\0\1"


def key_of(position: bytes) -> bytes:
    """The inverse of position_of()."""
    return position[len(bucket_start(b"")) : -2].replace(b"\0\xff", b"\0")
