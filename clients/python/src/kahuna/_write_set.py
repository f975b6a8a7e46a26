"""The writes of one attempt, which wait in the client until its commit."""

import re
from collections.abc import Iterator
from dataclasses import replace

from ._dispatcher import Call
from ._errors import InvalidRequest
from ._leases import HasId, attach, key_of_lease
from ._positions import bucket_of, position_of
from ._protocol import Keeps
from ._schema import Write
from ._sequences import number_after
from ._uploads import too_large
from ._values import Entry, check_expiry, make_entry, to_bytes, to_text, ttl_ms

LEASED_KEYS_MAX = 1000  # a lease detaches a key that is not written within two seconds
INTEGER, INTEGERS = re.compile(rb"0|-?[1-9]\d{0,18}"), range(-(2**63), 2**63)


def entry_after(write: Write, stored: Entry | None) -> Entry:
    """The key as its own transaction reads it."""
    entry = make_entry(write.key, write.value, -1, 0, write.ttl_ms, write.lease)
    if stored and write.keeps == Keeps.EXPIRY:
        return replace(entry, ttl=stored.ttl, lease=stored.lease)
    return entry


class WriteSet(dict[bytes, Write]):
    """The last write of each key, in the order of their first writes."""

    def put(
        self,
        key: bytes,
        value: str | bytes,
        ttl: float | None,
        keep_ttl: bool,
        lease: HasId | str | None,
    ) -> None:
        check_expiry(ttl, keep_ttl, lease)
        write = Write(key, to_bytes(value), ttl_ms=ttl_ms(ttl))
        if lease is not None:
            write.keeps, write.lease = Keeps.NEW_LEASE, int(key_of_lease(lease), 16)
            if not write.lease:
                raise InvalidRequest(f"lease is {lease!r}; pass a Lease or its id")
        elif keep_ttl and (earlier := self.get(key)):
            write.keeps, write.ttl_ms, write.lease = earlier.keeps, earlier.ttl_ms, earlier.lease
        elif keep_ttl:
            write.keeps = Keeps.EXPIRY
        self[key] = write

    def delete(self, key: bytes) -> None:
        self[key] = Write(key, deletes=True)

    def add(self, key: bytes, stored: Entry | None, amount: int) -> int:
        """`stored` counts unless the key has been written."""
        own = self.get(key)
        found = (None if own.deletes else own) if own else stored
        text = found.value if found else b"0"
        if not INTEGER.fullmatch(text) or int(text) not in INTEGERS:
            raise InvalidRequest(f"the value of {to_text(key)!r} is not an integer of 64 bits")
        if (total := int(text) + amount) not in INTEGERS:
            raise InvalidRequest("the sum would not fit into 64 bits")
        self.put(key, str(total), None, keep_ttl=True, lease=None)
        return total

    def take_number(self, key: bytes, record: bytes) -> int:
        """`key` and `record` are those of a sequence."""
        taken = int(self[key].value) if key in self else 0
        number = number_after(record, taken)
        self[key] = Write(key, b"%d" % (taken + 1), keeps=Keeps.TAKEN)
        return number

    def within(self, bucket: bytes, low: bytes, high: bytes) -> list[Write]:
        return [w for key, w in self.items() if low <= key < high and bucket_of(key) == bucket]

    def ranges(self) -> Iterator[tuple[bytes, bytes]]:
        return ((position_of(key), b"") for key in self)

    async def attach_leases(self, call: Call) -> None:
        """Raises LeaseLost.

        A lease that ends after this makes the commit a conflict, so the next attempt raises it.
        """
        leased = [write for write in self.values() if write.lease]
        if len(leased) > LEASED_KEYS_MAX:
            raise too_large("writes", f"{LEASED_KEYS_MAX} keys with a lease")
        for write in leased:
            proof = await attach(call, b"%016x" % write.lease, write.key)
            write.place, write.attached = proof.place, proof.stamp
