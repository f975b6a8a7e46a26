"""Reads all that a cluster serves, and compares it with what is expected.

No item depends on the date: a time to live shows only as `expires`.
"""

import base64
import dataclasses
import json
import pathlib
from collections.abc import Collection, Iterator, Mapping
from typing import Any

from etcd.caller import ALL, Caller, Refused
from harness import TIMEOUT_S, Cluster, Node, address
from harness.resp import Client
from released.releases import Release

Item = dict[str, Any]  # of JSON; bytes are text in Latin-1
Content = dict[str, Item]  # by names such as "key a/b", "db3 a" or "lock job"

DATABASES = 16
OUT_OF_RANGE = 11  # the code of gRPC for a revision that a keyspace lacks
NATIVE_BYTES_MAX = 2**20  # only Redis' clients read a longer string
PAST_REVISIONS = range(2, 6)  # of each keyspace
BUCKETS = ["plain", "cfg", "naïve", *(f"load{number}" for number in range(24))]  # 0.1.0 cannot list its buckets
SCRIPT, SCRIPT_HASH = "return 7", "59b6ab2fbe0ee4b25733de0f62e6cda4899ef8e9"


def as_text(reply: Any) -> Any:
    if isinstance(reply, list):
        return list(map(as_text, reply))
    return reply.decode("latin-1") if isinstance(reply, bytes) else reply


def as_map(flat: list[Any]) -> dict[str, Any]:
    return dict(zip(flat[::2], flat[1::2]))


def only(item: Mapping[str, Any], *fields: str) -> Item:
    return {field: item[field] for field in fields if field in item}


def value_of(entry: Item) -> str:
    """Of a verb's JSON."""
    raw = base64.b64decode(entry["value_base64"]) if "value_base64" in entry else entry["value"].encode()
    return raw.decode("latin-1")


def keyspace_caller(cluster: Cluster, node: Node, port: int | None) -> Caller:
    """Each node adds its position to the port of a keyspace. The keyspace `default` has no port."""
    return Caller([address(port + cluster.nodes.index(node)) if port else node.address("etcd")])


class Reader:
    """Reads through one node, with the verbs of the cluster's program, which has the features of `release`."""

    def __init__(self, cluster: Cluster, node: Node, release: Release) -> None:
        self.cluster, self.node, self.release = cluster, node, release

    def read(self) -> Content:
        if not self.release.has_features:
            return dict(self.scanned_keys())
        with Client(self.node.ports["redis"]) as self.client:
            content = dict(self.keys()) | dict(self.databases())
        for items in self.leases(content), self.locks(), self.sequences(), self.keyspaces(), self.quotas():
            content |= dict(items)
        return content

    def verb(self, *words: object) -> Any:
        return self.cluster.json(*words, "--timeout", int(TIMEOUT_S), at=self.node)

    def redis(self, *words: str | bytes | int) -> Any:
        return as_text(self.client(*words))

    def scanned_keys(self) -> Iterator[tuple[str, Item]]:
        for bucket in BUCKETS:
            for entry in self.verb("scan", bucket)["items"]:
                item = {"type": "string", "value": value_of(entry), "expires": False, "revision": entry["revision"]}
                yield f"key {entry['key']}", item

    def keys(self) -> Iterator[tuple[str, Item]]:
        """Those of database 0. The native and the Redis frontend must agree about them."""
        listed = {entry["key"]: entry for entry in self.verb("list")["items"]}
        items = {key.decode(): item for key, item in self.redis_keys().items()}
        assert listed.keys() == items.keys(), f"`list` and SCAN differ in {listed.keys() ^ items.keys()}"
        strings = [key for key, item in items.items() if item["type"] == "string"]
        strings = [key for key in strings if len(items[key]["value"]) <= NATIVE_BYTES_MAX]
        for entry in self.verb("get", *strings)["items"]:
            item = items[entry["key"]]
            assert value_of(entry) == item["value"], f"`get` and GET differ in {entry['key']}"
            assert entry["revision"] == listed[entry["key"]]["revision"], f"`get` and `list` differ in {entry['key']}"
            if not only(entry, "ttl_ms", "lease") and (item["expires"] or entry["key"].startswith("workers/")):
                entry = self.verb("get", entry["key"])  # up to 0.5.0, a `get` of several keys shows neither
            item |= only(entry, "lease") | {"expires": "ttl_ms" in entry and "lease" not in entry}
        for key, item in items.items():
            yield f"key {key}", item | only(listed[key], "revision", "version")
            if key.startswith("past/"):
                versions = self.verb("history", key)["versions"]
                yield f"history {key}", {"versions": [only(each, "revision", "value", "deleted") for each in versions]}
        for entry in self.verb("list", "--ephemeral")["items"]:
            yield f"ephemeral {entry['key']}", {"value": value_of(self.verb("get", entry["key"], "--ephemeral"))}

    def databases(self) -> Iterator[tuple[str, Item]]:
        if not self.release.has_collections:
            return
        for number in range(1, DATABASES):
            self.redis("SELECT", number)
            for key, item in self.redis_keys().items():
                yield f"db{number} {as_text(key)}", item
        if self.redis("SCRIPT", "EXISTS", SCRIPT_HASH) == [1]:
            yield f"script {SCRIPT_HASH}", {"result": self.redis("EVALSHA", SCRIPT_HASH, 0)}

    def redis_names(self) -> set[bytes]:
        names, cursor = set(), b"0"
        while True:
            cursor, page = self.client("SCAN", cursor, "COUNT", 1000)
            names.update(page)
            if cursor == b"0":
                return names

    def for_each(self, command: str, keys: Collection[bytes]) -> dict[bytes, Any]:
        """One pipeline."""
        for key in keys:
            self.client.send(command, key)
        return {key: as_text(self.client.reply()) for key in keys}

    def redis_keys(self) -> dict[bytes, Item]:
        """Of the selected database."""
        types = self.for_each("TYPE", self.redis_names())
        left_ms = self.for_each("PTTL", types)
        strings = self.for_each("GET", [key for key, kind in types.items() if kind == "string"])
        return {
            key: {"type": kind, "expires": left_ms[key] > 0}
            | ({"value": strings[key]} if key in strings else self.collection(key, kind))
            for key, kind in types.items()
        }

    def collection(self, key: bytes, kind: str) -> Item:
        match kind:
            case "list":
                return {"value": self.redis("LRANGE", key, 0, -1)}
            case "set":
                return {"value": sorted(self.redis("SMEMBERS", key))}
            case "zset":
                return {"value": self.redis("ZRANGE", key, 0, -1, "WITHSCORES")}
            case "hash":
                fields = as_map(self.redis("HGETALL", key))
                return {"value": fields} | self.expiring_fields(key, sorted(fields))
            case "stream":
                return {"value": self.redis("XRANGE", key, "-", "+")} | self.stream_state(key)
        raise AssertionError(f"{key!r} has the type {kind}")

    def expiring_fields(self, key: bytes, fields: list[str]) -> Item:
        if not self.release.has_field_expiry:
            return {}
        deadlines = self.redis("HPEXPIRETIME", key, "FIELDS", len(fields), *fields)
        expiring = {field: deadline for field, deadline in zip(fields, deadlines) if deadline != -1}
        return {"deadlines": expiring} if expiring else {}

    def stream_state(self, key: bytes) -> Item:
        groups = {}
        for group in map(as_map, self.redis("XINFO", "GROUPS", key)):
            rows = self.redis("XPENDING", key, group["name"], "-", "+", 10_000)
            pending = [[entry, consumer, deliveries] for entry, consumer, _, deliveries in rows]
            groups[group["name"]] = only(group, "consumers", "last-delivered-id") | {"pending": pending}
        about = as_map(self.redis("XINFO", "STREAM", key))
        return only(about, "last-generated-id", "max-deleted-entry-id", "entries-added") | {"groups": groups}

    def leases(self, content: Content) -> Iterator[tuple[str, Item]]:
        leases = {item["lease"] for item in content.values() if "lease" in item}
        if self.release.has_collections:
            leases |= {each["lease"] for each in self.verb("lease", "list")["leases"]}
        for lease in leases:
            shown = self.verb("lease", "show", lease)
            yield f"lease {lease}", {"ttl_ms": shown["ttl_ms"], "keys": sorted(each["key"] for each in shown["keys"])}

    def locks(self) -> Iterator[tuple[str, Item]]:
        for kind, flags in ("lock", []), ("ephemeral lock", ["--ephemeral"]):
            for lock in self.verb("locks", *flags)["locks"]:
                holders = {each["owner"]: only(each, "about", "token", "shared") for each in lock["holders"]}
                yield f"{kind} {lock['name']}", holders

    def sequences(self) -> Iterator[tuple[str, Item]]:
        for each in self.verb("seq", "list")["names"]:
            shown = self.verb("seq", "get", each["name"])
            yield f"sequence {each['name']}", only(shown, "increment", "min", "max", "cycle", "gapless", "next")

    def keyspaces(self) -> Iterator[tuple[str, Item]]:
        for keyspace in self.verb("keyspace", "list")["keyspaces"]:
            name, call = keyspace["name"], keyspace_caller(self.cluster, self.node, keyspace["port"])
            now = call("kv/range", **ALL)
            if name == "default" and now["header"]["revision"] == 1:
                continue  # each node with a port for etcd creates it
            yield f"keyspace {name}", only(keyspace, "port", "history_s") | only(now["header"], "revision")
            for pair in now.get("kvs", []):
                fields = only(pair, "value", "create_revision", "mod_revision", "lease")
                yield f"etcd {name} {pair['key']}", fields | {"writes": pair["version"]}
            for lease in call("lease/leases").get("leases", []):
                shown = call("lease/timetolive", ID=lease["ID"], keys=True)
                yield f"etcd-lease {name} {lease['ID']}", only(shown, "grantedTTL", "keys")
            yield from self.past(name, call)

    @staticmethod
    def past(name: str, call: Caller) -> Iterator[tuple[str, Item]]:
        for revision in PAST_REVISIONS:
            try:
                yield f"etcd-past {name} {revision}", {"kvs": call.pairs(revision=revision)}
            except Refused as error:
                assert error.args[0] == OUT_OF_RANGE, error

    def quotas(self) -> Iterator[tuple[str, Item]]:
        for quota in self.verb("quota", "list")["quotas"] if self.release.has_collections else []:
            yield f"quota {quota['name']}", only(quota, "quota_bytes", "policy", "retention_ms", "revisions")


@dataclasses.dataclass
class Expected:
    """`certain` holds as it is. Of each pair in `undecided` one side holds as a whole: a write was in flight."""

    certain: Content
    undecided: list[tuple[Content, Content]] = dataclasses.field(default_factory=list)

    def differences(self, found: Content) -> list[str]:
        rest, differences = dict(found), []
        for before, after in self.undecided:
            # No client has learned the version of such a write.
            part = without_fields({name: rest.pop(name) for name in before | after if name in rest}, "version")
            if part not in (before, after):
                differences.append(f"neither before nor after a write in flight: {list(_compare(before, part))}")
        return [*differences, *_compare(self.certain, rest)]

    def check(self, found: Content) -> None:
        differences = self.differences(found)
        assert not differences, "\n".join([f"{len(differences)} differences:", *differences[:20]])

    def applied(self, found: Content) -> int:
        """How many of the writes in flight have taken effect."""
        bare = without_fields(found, "version")
        return sum(all(bare.get(name) == item for name, item in after.items()) for _, after in self.undecided)

    def save(self, file: pathlib.Path) -> None:
        file.write_text(json.dumps(dataclasses.asdict(self), indent=1, sort_keys=True))

    @classmethod
    def load(cls, file: pathlib.Path) -> "Expected":
        return cls(**json.loads(file.read_text()))


def _compare(expected: Content, found: Content) -> Iterator[str]:
    for name in sorted(expected.keys() | found.keys()):
        if name not in expected or name not in found:
            yield f"{name} is {'missing' if name in expected else 'unexpected'}"
            continue
        for field in sorted(expected[name].keys() | found[name].keys()):
            if (wanted := expected[name].get(field)) != (got := found[name].get(field)):
                yield f"{name} has the {field} {got!r:.200} instead of {wanted!r:.200}"


def without_fields(content: Content, *fields: str, of: str = "") -> Content:
    """Drops the fields from the items whose names begin with `of`."""
    return {
        name: only(item, *(item.keys() - set(fields))) if name.startswith(of) else item
        for name, item in content.items()
    }


def without_kinds(content: Content, kinds: Collection[str]) -> Content:
    """The kind of an item is the first word of its name."""
    return {name: item for name, item in content.items() if name.split()[0] not in kinds}
