"""The subset of FlatBuffers that Kahuna's messages use."""

import struct
from typing import Any, ClassVar, Self

from ._errors import InvalidRequest

# A letter of `struct`, "bytes", "pairs", a table, or a vector of the one table in the list.
# A "struct" consists of ulongs, and only requests have one.
type Shape = str | type[Table] | list[type[Table]]


class Table:
    """A message. Its subclasses are dataclasses with the defaults of the schema."""

    LAYOUT: ClassVar[tuple[tuple[str, int, Shape], ...]]  # name, slot and shape

    def encode(self) -> bytes:
        out = bytearray(4)
        _link(out, 0, _write_table(out, self))
        return bytes(out)

    @classmethod
    def decode(cls, data: bytes) -> Self:
        """Raises struct.error if an offset points outside of `data`."""
        return _read_table(cls, data, _follow(data, 0))


def _link(out: bytearray, at: int, target: int) -> None:
    struct.pack_into("<I", out, at, target - at)


def _begin(out: bytearray) -> int:
    """Pads so that the bytes after a 4-byte header are 8-aligned. Returns the header's offset."""
    out += bytes((4 - len(out)) % 8)
    return len(out)


def _write_table(out: bytearray, table: Table) -> int:
    values, defaults = vars(table), vars(type(table))
    present, slots = [], 0
    for name, slot, shape in table.LAYOUT:
        if (value := values[name]) is defaults[name]:
            continue
        if isinstance(value, bool) and shape in ("q", "Q"):
            raise InvalidRequest(f"{name} is {value}; pass an integer")
        if value != defaults[name]:
            present.append((name, slot, shape))
            if slot >= slots:
                slots = slot + 1
    # Every number gets 8 bytes, which aligns all types.
    offsets, size = [0] * slots, 4
    for name, slot, shape in present:
        offsets[slot] = size
        size += 8 * len(values[name]) if shape == "struct" else 8
    vtable = _begin(out)
    out += struct.pack(f"<HH{len(offsets)}H", 4 + 2 * len(offsets), size, *offsets)
    start = _begin(out)
    out += struct.pack("<i", start - vtable) + bytes(size - 4)
    for name, slot, shape in present:
        value, at = values[name], start + offsets[slot]
        if isinstance(shape, str) and len(shape) == 1:
            try:
                struct.pack_into("<" + shape, out, at, value)
            except struct.error:
                kind = "a signed" if shape == "q" else "an unsigned"
                raise InvalidRequest(f"{name} is {value!r}; pass {kind} 64-bit integer") from None
        elif shape == "struct":
            struct.pack_into(f"<{len(value)}Q", out, at, *value)
        elif isinstance(shape, type):
            _link(out, at, _write_table(out, value))
        else:
            _link(out, at, _write_vector(out, shape, value))
    return start


def _write_vector(out: bytearray, shape: Shape, items: Any) -> int:
    start = _begin(out)
    out += struct.pack("<I", len(items))
    if shape == "bytes":
        out += items + b"\0"  # strings need the terminator
    elif shape == "pairs":
        out += b"".join(struct.pack("<QQ", *pair) for pair in items)
    else:
        out += bytes(4 * len(items))
        for index, item in enumerate(items):
            _link(out, start + 4 + 4 * index, _write_table(out, item))
    return start


def _number(letter: str, data: bytes, at: int) -> int:
    number: int = struct.unpack_from("<" + letter, data, at)[0]
    return number


def _follow(data: bytes, at: int) -> int:
    return at + _number("I", data, at)


def _read_table[T: Table](kind: type[T], data: bytes, start: int) -> T:
    vtable = start - _number("i", data, start)
    offsets = struct.unpack_from(f"<{_number('H', data, vtable) // 2 - 2}H", data, vtable + 4)
    table = kind()
    for name, slot, shape in kind.LAYOUT:
        if slot < len(offsets) and offsets[slot]:
            setattr(table, name, _read_field(shape, data, start + offsets[slot]))
    return table


def _read_field(shape: Shape, data: bytes, at: int) -> object:
    if isinstance(shape, str) and len(shape) == 1:
        return _number(shape, data, at)
    if isinstance(shape, type):
        return _read_table(shape, data, _follow(data, at))
    first = _follow(data, at) + 4
    count = _number("I", data, first - 4)
    if not isinstance(shape, str):
        starts = (_follow(data, first + 4 * i) for i in range(count))
        return tuple(_read_table(shape[0], data, start) for start in starts)
    if shape == "pairs":
        return tuple(struct.unpack_from("<QQ", data, first + 16 * i) for i in range(count))
    return struct.unpack_from(f"{count}s", data, first)[0]
