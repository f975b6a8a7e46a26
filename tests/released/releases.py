"""The releases, and the levels of this tree."""

import dataclasses
import pathlib
import re

FOLDER = pathlib.Path(__file__).resolve().parent
ROOT = FOLDER.parents[1]


@dataclasses.dataclass(frozen=True)
class Release:
    commit: str  # names its folder
    version: str
    level: int

    @property
    def has_features(self) -> bool:
        """Times to live, leases, locks, sequences, transactions, merges, Redis, etcd, backups and exports."""
        return self.level >= 5

    @property
    def has_collections(self) -> bool:
        """Also the databases and scripts of Redis, and quotas."""
        return self.level >= 8

    @property
    def has_streams(self) -> bool:
        """Also large values, caches that evict, and `kahuna level hold`."""
        return self.level >= 11

    @property
    def has_field_expiry(self) -> bool:
        """Also HyperLogLogs, paged bitmaps and rules of retention."""
        return self.level >= 12

    @property
    def exports_leases_as_ttls(self) -> bool:
        return self.level >= 13


RELEASES = {
    release.commit: release
    for release in (
        Release("7ba4d46", "0.1.0", 2),
        Release("ec29909", "0.2.0", 5),
        Release("57fcf90", "0.3.0", 8),
        Release("c04ad0b", "0.4.0", 11),
        Release("961ec42", "0.5.0", 12),
    )
}
LAST = list(RELEASES.values())[-1]


def _level(constant: str) -> int:
    return int(re.findall(constant + r"\{(\d+)\}", (ROOT / "runtime/levels.h").read_text())[0])


OLDEST_LIVE_LEVEL, CURRENT_LEVEL = _level("kOldestLiveLevel"), _level("kCurrentSemanticLevel")
