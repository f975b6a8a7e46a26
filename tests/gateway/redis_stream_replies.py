"""Reduces the replies of commands on streams to the parts that redis_random.py can compare."""

from redis_patterns import Command
from redis_replies import Reply, pairs

FIELDS = {
    "length",
    "last-generated-id",
    "max-deleted-entry-id",
    "entries-added",
    "recorded-first-entry-id",
    "groups",
    "first-entry",
    "last-entry",
    "entries",
    "name",
    "consumers",
    "pending",
    "pel-count",
    "last-delivered-id",
}
# Older versions miscount these after a deletion.
COUNTS, COUNTS_SINCE = {"entries-read", "lag"}, (8, 4)
# Older versions create a consumer only when it gets an entry.
IDLE_CONSUMERS_SINCE = 7, 2


def without_times(rows: Reply) -> Reply:
    """The time of a pending entry is the last item but one."""
    return rows[0], [(kind, [*row[:-2], row[-1]]) for kind, row in rows[1]]


def info(reply: Reply, version: tuple[int, ...]) -> Reply:
    kept = []
    for name, value in pairs(reply[1]):
        if name[1] == "pending" and value[0] == "*":
            kept += [name, without_times(value)]
        elif name[1] in ("groups", "consumers") and value[0] == "*":
            kept += [name, infos(name[1], value, version)]
        elif name[1] == "consumers" and version < IDLE_CONSUMERS_SINCE:
            continue
        elif name[1] in FIELDS or (name[1] in COUNTS and version >= COUNTS_SINCE):
            kept += [name, value]
    return reply[0], kept


def infos(what: str, reply: Reply, version: tuple[int, ...]) -> Reply:
    rows = [info(row, version) for row in reply[1]]
    return reply[0], [
        row for row in rows if what == "groups" or version >= IDLE_CONSUMERS_SINCE or (":", "0") not in row[1]
    ]


def without_idle_times(reply: Reply) -> Reply:
    """Of XREADGROUP with CLAIM. Entries of one millisecond have no order."""
    kind, items = reply
    if not isinstance(items, list):
        return reply
    if len(items) == 4 and items[2][0] == ":":
        return kind, [*items[:2], items[3]]
    items = [without_idle_times(item) for item in items]
    return kind, sorted(items, key=str) if all(item[0] == "*" and len(item[1] or []) == 3 for item in items) else items


def comparable(command: Command, reply: Reply, version: tuple[int, ...]) -> Reply:
    if reply[0] == "-" and "ERR Unbalanced" in reply[1] and version < COUNTS_SINCE:
        return "-", "ERR Unbalanced"
    if not isinstance(reply[1], list):
        return reply
    if "CLAIM" in command:
        return without_idle_times(reply)
    if command[0] == "XINFO":
        return info(reply, version) if command[1] == "STREAM" else infos(command[1].lower(), reply, version)
    return without_times(reply) if command[0] == "XPENDING" and len(command) > 3 else reply
