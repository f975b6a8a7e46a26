"""Converts between the caller's values and those of the protocol."""

from dataclasses import dataclass, field

from ._errors import InvalidRequest
from ._schema import Range

SECONDS_MAX = 100 * 365 * 86400


def to_bytes(value: str | bytes) -> bytes:
    if isinstance(value, str):
        try:
            return value.encode("utf-8", "surrogateescape")
        except UnicodeEncodeError as error:
            raise InvalidRequest(f"the text has half a surrogate pair at {error.start}") from None
    if isinstance(value, (bytes, bytearray, memoryview)):
        return bytes(value)
    raise InvalidRequest(f"keys and values are str or bytes; convert the {type(value).__name__}")


def to_text(data: bytes) -> str:
    """The inverse of to_bytes, also for bytes that are not UTF-8."""
    return data.decode("utf-8", "surrogateescape")


def seconds(name: str, value: float, least: float = 0.001, most: float = SECONDS_MAX) -> float:
    if isinstance(value, bool) or not isinstance(value, (int, float)) or not least <= value <= most:
        raise InvalidRequest(f"{name} is {value!r}; pass {least} to {most} seconds, as a number")
    return value


def check_flags(**flags: object) -> None:
    """Refuses a text such as "false", which Python would take for true."""
    for name, value in flags.items():
        if value not in (True, False, None):
            raise InvalidRequest(f"{name} is {value!r}; pass True or False")


def version(at: int) -> int:
    if not isinstance(at, int) or at <= 1:
        raise InvalidRequest(f"at is {at!r}; pass a version from now()")
    return at


def ttl_ms(ttl: float | None) -> int:
    return 0 if ttl is None else round(seconds("ttl", ttl) * 1000)


def check_expiry(ttl: float | None, keep_ttl: bool, lease: object) -> None:
    check_flags(keep_ttl=keep_ttl)
    if (ttl is not None) + bool(keep_ttl) + (lease is not None) > 1:
        raise InvalidRequest("ttl, keep_ttl and lease exclude each other")


def bounds_of(bucket: bytes, start: str, end: str) -> tuple[bytes, Range]:
    """Returns the bucket that the bounds lie in, which may be `bucket` without its final slash."""
    bounds = Range(to_bytes(start), to_bytes(end))
    for name, bound in (("start", bounds.from_), ("end", bounds.to)):
        while bound and bucket.endswith(b"/") and not bound.startswith(bucket + b"/"):
            bucket = bucket[:-1]
        if bound and not bound.startswith(bucket + b"/"):
            example = to_text(bucket + b"/" + bound)
            raise InvalidRequest(
                f"{name} lies outside of the bucket; pass a key such as {example!r}"
            )
    return bucket, bounds


@dataclass(frozen=True)
class Entry:
    """A key with its value. Revisions count the key's writes from 0; -1 means not stored."""

    key: str
    value: bytes
    revision: int
    version: int = field(default=0, compare=False, repr=False, kw_only=True)
    """When it was written, for `at` and `after`; 0 if that is not reported."""
    ttl: float | None = field(default=None, compare=False, repr=False, kw_only=True)
    """The seconds that are left; None if it does not expire. Events and scripts report none."""
    lease: str | None = field(default=None, compare=False, repr=False, kw_only=True)
    """The id of the lease that the key belongs to. Events and scripts report none."""

    @property
    def text(self) -> str:
        """The value, decoded as UTF-8."""
        return self.value.decode()


def lease_name(lease: int) -> str | None:
    return f"{lease:016x}" if lease else None


def make_entry(
    key: bytes, value: bytes, revision: int, version: int, ttl_ms: int, lease: int
) -> Entry:
    ttl, name = ttl_ms / 1000 or None, lease_name(lease)
    return Entry(to_text(key), value, revision, version=version, ttl=ttl, lease=name)
