"""Counts what the next start of a killed cluster has to replay or decide. It reads the files alone.

kahuna/journal/format.md describes the journal. The reader expects one that has recycled no segment.
"""

import collections
import dataclasses
import pathlib
import struct
from collections.abc import Iterator

from harness import run

SECTOR_BYTES, SECTOR_PAYLOAD_BYTES, BODY_ZONE = 512, 488, 8192
PREAMBLE, RECORD = struct.Struct("<IHHQ24x"), struct.Struct("<IIQBBHIQQ")
PREAMBLE_MAGIC = 0x4A627562
STATE, ENTRY = 1, 2  # types of records
COMMAND = 2  # a kind of entry
EPHEMERAL_PART, PREPARE, DECIDE, RESOLVE, ABSORB, EVICT = 41, 43, 44, 45, 83, 105  # schemas/kinds.fbs


@dataclasses.dataclass(frozen=True)
class Entry:
    partition: int
    index: int
    term: int
    command: bytes  # schemas/command.fbs; empty for other entries

    def field(self, number: int, size: int) -> bytes:
        if not self.command:
            return bytes(size)
        (table,) = struct.unpack_from("<I", self.command)
        vtable = table - struct.unpack_from("<i", self.command, table)[0]
        has_slot = 4 + 2 * number < struct.unpack_from("<H", self.command, vtable)[0]
        offset = struct.unpack_from("<H", self.command, vtable + 4 + 2 * number)[0] if has_slot else 0
        return self.command[table + offset : table + offset + size] if offset else bytes(size)

    @property
    def kind(self) -> int:
        return self.field(1, 1)[0]

    @property
    def transaction(self) -> bytes:
        """Of a Prepare or a Decide: its client and sequence."""
        return self.field(2, 8) + self.field(3, 8)


def bodies(segment: bytes) -> Iterator[bytes]:
    """The records of each batch."""
    for start in range(BODY_ZONE, len(segment), SECTOR_BYTES):
        magic, _, _, length = PREAMBLE.unpack_from(segment, start)
        if magic == PREAMBLE_MAGIC:
            sectors = range(start, len(segment), SECTOR_BYTES)[: -(-length // SECTOR_PAYLOAD_BYTES)]
            yield b"".join(segment[at : at + SECTOR_PAYLOAD_BYTES] for at in sectors)[PREAMBLE.size : length]


class NodeLog:
    def __init__(self, directory: pathlib.Path) -> None:
        self.logs: dict[int, dict[int, Entry]] = collections.defaultdict(dict)
        self.commit: dict[int, int] = collections.defaultdict(int)
        for segment in sorted(directory.glob("journal*/" + "[0-9]" * 8)):
            for body in bodies(segment.read_bytes()):
                self.replay(body)
        # The store has a row for each partition: 01, the partition : the applied index, its term.
        rows = run(
            "ldb", f"--db={directory}/engine", "--ignore_unknown_options", "--hex", "--from=0x01", "--to=0x02", "scan"
        )
        self.stored = {
            int(key[4:], 16): int(value[2:18], 16) for key, _, value in map(str.split, rows.stdout.splitlines())
        }

    def replay(self, body: bytes) -> None:
        at = 0
        while at + RECORD.size <= len(body):
            _, length, partition, record_type, kind, _, _, term, index = RECORD.unpack_from(body, at)
            payload = body[at + RECORD.size : at + RECORD.size + length]
            at += RECORD.size + -(-length // 8) * 8
            if record_type == STATE:
                self.commit[partition] = index
            elif record_type == ENTRY:
                log = self.logs[partition]
                while log and next(reversed(log)) >= index:
                    log.popitem()
                log[index] = Entry(partition, index, term, payload if kind == COMMAND else b"")

    def entries(self) -> list[Entry]:
        return [entry for log in self.logs.values() for entry in log.values()]

    def tail(self) -> list[Entry]:
        """The entries that the store lacks."""
        return [entry for entry in self.entries() if entry.index > self.stored.get(entry.partition, 0)]


def count_tails(directories: list[pathlib.Path]) -> dict[str, dict[str, int]]:
    """The counts of each node. An entry is uncommitted if only a minority has it."""
    nodes = {directory.name: NodeLog(directory) for directory in directories}
    copies = collections.Counter(entry for node in nodes.values() for entry in node.entries())
    committed = {entry for entry, count in copies.items() if 2 * count > len(nodes)}
    decided = {entry.transaction for entry in copies if entry.kind == DECIDE}
    resolves = [entry for entry in copies if entry.kind in (DECIDE, RESOLVE)]  # a Decide resolves its own partition

    def is_resolved(prepare: Entry) -> bool:
        nearby = [each for each in resolves if each.partition == prepare.partition]
        return any(prepare.transaction == each.transaction or prepare.transaction in each.command for each in nearby)

    def count(node: NodeLog) -> dict[str, int]:
        tail = node.tail()
        kinds = collections.Counter(entry.kind for entry in tail)
        prepares = [entry for entry in tail if entry.kind == PREPARE]
        unresolved = [entry for entry in prepares if entry in committed and not is_resolved(entry)]
        return {
            "entries": len(tail),
            "beyond the commit index": sum(entry.index > node.commit[entry.partition] for entry in tail),
            "uncommitted": sum(entry not in committed for entry in tail),
            "Prepares": len(prepares),
            "uncommitted Prepares": sum(entry not in committed for entry in prepares),
            "undecided Prepares": sum(entry.transaction not in decided for entry in unresolved),
            "decided, unresolved Prepares": sum(entry.transaction in decided for entry in unresolved),
            "merges": kinds[ABSORB],
            "parts of hand-overs": kinds[EPHEMERAL_PART],
            "evictions": kinds[EVICT],
        }

    return {name: count(node) for name, node in nodes.items()}
