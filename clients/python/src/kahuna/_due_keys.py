"""A snapshot may show a key whose time to live had ended before it (kahuna/txn/due_keys.h)."""

from dataclasses import dataclass, field

from ._values import Entry

DUE_ROUNDS_MAX = 5


@dataclass
class Pass:
    """The pages of a scan at one timestamp."""

    at: int
    found: dict[bytes, Entry] = field(default_factory=dict)
    cursor: bytes = b""
    is_uncertain: bool = False
    has_due_keys: bool = False

    def differs_by_expiry_alone(self, snapshot: Pass) -> bool:
        """As in kahuna/txn/attempt_scans.cc."""
        # The cluster's clock may be slower than the leader's.
        ended_s = 2 * ((self.at >> 16) - (snapshot.at >> 16) + 1) / 1000
        return all(each.version <= snapshot.at for each in self.found.values()) and all(
            key in self.found or 0 < (each.ttl or 0) <= ended_s or b"" < self.cursor < key
            for key, each in snapshot.found.items()
        )
