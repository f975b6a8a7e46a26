"""CRC-32C, from the package google-crc32c or crc32c if one is installed."""

from collections.abc import Callable
from contextlib import suppress
from functools import cache
from importlib import import_module

_TABLE_BYTES_MAX = 128  # longer messages are folded first


def _crc_of_byte(crc: int) -> int:
    for _ in range(8):
        crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc


_TABLE = [_crc_of_byte(byte) for byte in range(256)]


@cache
def _shifts(size: int) -> list[int]:
    """The terms of x^(8 * size + 32) modulo the polynomial, as shifts."""
    remainder = _remainder(0x80, size + 1)
    return [bit + 1 for bit in range(32) if remainder >> bit & 1]


def _remainder(message: int, size: int) -> int:
    """Folds the message's front into its rest, since Python shifts long integers quickly."""
    while size > _TABLE_BYTES_MAX:
        folded = 1 << (size - 4).bit_length() - 2
        front, message = message & (1 << 8 * folded) - 1, message >> 8 * folded
        for shift in _shifts(folded):
            message ^= front << shift
        size -= folded
    crc, table = 0, _TABLE
    for byte in message.to_bytes(size, "little"):
        crc = table[crc & 255 ^ byte] ^ crc >> 8
    return crc


def plain_crc32c(data: bytes) -> int:
    """`data` has four bytes at least."""
    return _remainder(int.from_bytes(data, "little") ^ 0xFFFFFFFF, len(data)) ^ 0xFFFFFFFF


def _fastest() -> Callable[[bytes], int]:
    for module, name in (("google_crc32c.cext", "value"), ("crc32c", "crc32c")):
        with suppress(ImportError, AttributeError):
            function: Callable[[bytes], int] = getattr(import_module(module), name)
            return function
    return plain_crc32c


crc32c = _fastest()
