#!/usr/bin/env python3
"""record.py PROGRAM COMMIT: makes the recording of a release with its program. README.md describes the recording."""

import argparse
import contextlib
import dataclasses
import functools
import http.client
import itertools
import json
import pathlib
import shutil
import signal
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from etcd.caller import Caller, Refused, put
from harness import ProcessError, run, until
from harness.resp import Argument, Client, ErrorReply, Unanswered
from released.content import BUCKETS, SCRIPT, Content, Expected, keyspace_caller, without_kinds
from released.log_tail import count_tails
from released.recording import KEYSPACE, KEYSPACE_PORT, RecordedCluster, Recording, enter_network_namespace
from released.releases import RELEASES, Release

DECADES_S = 50 * 365 * 86_400
CACHE_BYTES = 64 * 1024
ATTEMPTS_MAX = 20
STEPS_MIN = 5  # of each steady writer
PAUSE_S = 0.2  # after each frozen node; no election begins so soon
# With a lease, a leader that has lost its followers still serves the reads that precede a Prepare. The next start waits
# for the end of that lease, so a longer election timeout slows each test.
FLAGS = ["--partitions", 3, "--reads", "lease", "--election-timeout-ms-min", 1000, "--election-timeout-ms-max", 1300]
OUTAGES = (ProcessError, ErrorReply, Unanswered, Refused, OSError, http.client.HTTPException)


@dataclasses.dataclass
class Writer:
    """Repeats a write of its own keys until the first error. `state(n)` is their content after n writes."""

    write: Callable[[int], object]
    state: Callable[[int], Content]
    acknowledged: int = 0
    is_in_flight: bool = False
    pause_s: float = 0.05  # keeps the logs small

    def run(self, begin: threading.Event, killed: threading.Event) -> None:
        begin.wait()
        try:
            while not killed.is_set():
                self.write(self.acknowledged + 1)
                self.acknowledged += 1
                time.sleep(self.pause_s)
        except OUTAGES:
            if not killed.is_set():
                raise
            self.is_in_flight = True


def written(key: str, count: int, value: object, kind: str = "string") -> Content:
    """A key after `count` writes."""
    return {f"key {key}": {"type": kind, "value": value, "expires": False, "revision": count - 1}} if count else {}


def counters(keys: list[str]) -> Callable[[int], Content]:
    return lambda count: {name: item for key in keys for name, item in written(key, count, str(count)).items()}


class Recorder:
    def __init__(self, program: pathlib.Path, release: Release, cluster: RecordedCluster) -> None:
        self.program, self.release, self.cluster = program, release, cluster
        self.n1, self.n2, self.n3 = cluster.nodes
        self.recording = Recording(cluster.directory)
        self.lease = ""  # the first one
        self.child = 0  # the partition to be merged; it is too narrow for an ephemeral key
        self.names = itertools.count()  # of the writers' keys

    def verb(self, *words: object, **options: Any) -> str:
        return str(self.cluster.run(*words, **options).stdout)

    def redis(self, *commands: list[Argument]) -> None:
        with Client(self.n1.ports["redis"]) as client:
            for command in commands:
                client(*command)

    def etcd(self, port: int | None = None) -> Caller:
        return keyspace_caller(self.cluster, self.n1, port)

    def start(self) -> None:
        self.cluster.serve(self.cluster.nodes, self.program, self.release, *FLAGS)
        if self.release.has_features:
            self.cluster.await_keyspaces(self.n1)

    def lead(self, partition: int, name: str) -> None:
        until(f"{name} leads {partition}", lambda: self.verb("move-leader", partition, name), ignoring=(ProcessError,))

    def is_gone(self, key: str) -> bool:
        return self.cluster.run("exists", key, check=False).returncode == 1

    def fill(self, part: str) -> None:
        """Runs twice: for the store, and for the log alone. The second run also changes what the first has written."""
        self.fill_keys(part)
        if self.release.has_features:
            self.fill_deadlines(part)
            self.fill_coordination(part)
            self.fill_keyspaces(part)
            self.redis(["HSET", "user:1", part, "ada"], ["SET", f"session:{part}", "s", "EX", DECADES_S])
        if self.release.has_collections:
            self.fill_collections(part)
        if self.release.has_streams:
            self.fill_streams_and_large_values(part)
        if self.release.has_field_expiry:
            self.fill_fields_and_bits(part)

    def fill_keys(self, part: str) -> None:
        for number in range(20):
            self.verb("put", f"cfg/{part}{number}", f"value {number}")
            self.verb("put", "plain/counter", number)
        self.verb("put", f"plain/empty-{part}", "")
        self.verb("put", f"naïve/clé-{part}", "été")
        self.cluster.run("put", f"plain/binary-{part}", "-", input=bytes(range(256)))
        self.verb("put", f"plain/long-{part}", "-", input=part * 20_000)
        self.verb("delete", "cfg/stored3" if part == "stored" else "cfg/stored4")
        self.verb("delete", "cfg/stored5")
        self.verb("put", "cfg/stored5", f"again, {part}")

    def fill_deadlines(self, part: str) -> None:
        self.verb("put", f"ttl/{part}", "expires", "--ttl", DECADES_S)
        self.verb("put", f"ttl/{part}", "still expires", "--keep-ttl")
        self.verb("put", f"ttl/persisted-{part}", "stays", "--ttl", DECADES_S)
        self.verb("persist", f"ttl/persisted-{part}")
        self.verb("extend", f"cfg/{part}6", DECADES_S)
        self.verb("put", f"ttl/expired-{part}", "gone", "--ttl", "50ms")
        kept, revoked = (self.cluster.json("lease", "grant", DECADES_S)["lease"] for _ in range(2))
        self.lease = self.lease or kept
        for key, lease in ("first", self.lease), ("own", kept), ("revoked", revoked):
            self.verb("put", f"workers/{key}-{part}", "10.0.0.7", "--lease", lease)
        self.verb("lease", "revoke", revoked)
        for key in f"ttl/expired-{part}", f"workers/revoked-{part}":
            until(f"{key} is gone", functools.partial(self.is_gone, key))
        for price in 10, 11, 12:
            self.verb("put", "past/price", price)
        self.verb("add", "plain/sum", 21)

    def fill_coordination(self, part: str) -> None:
        holder = ["--ttl", DECADES_S, "--as", "web-1", "--owner"]
        self.verb("lock", "passed", *holder, part)
        if part == "stored":
            self.verb("unlock", "passed", "--owner", part)
            self.verb("seq", "create", "invoices", "--gapless")
        self.verb("lock", f"held-{part}", *holder, part)
        self.verb("lock", "shared", "--shared", *holder, part)
        self.verb("seq", "reserve", "invoices", 3)
        self.verb("seq", "create", f"orders-{part}", "--start", 100, "--increment", 5, "--max", 10**9)
        self.verb("seq", "next", f"orders-{part}")

    def fill_keyspaces(self, part: str) -> None:
        if part == "stored":
            self.verb("keyspace", "create", KEYSPACE, "--port", KEYSPACE_PORT, "--history", 0)
            self.cluster.await_keyspaces(self.n1)
        for etcd in self.etcd(), self.etcd(KEYSPACE_PORT):
            etcd.put("/leader", part)
            etcd.put("/deleted")
            etcd("kv/deleterange", key="/deleted")
            etcd.put(f"/members/{part}", "\0\xff", lease=etcd.grant(DECADES_S))
            etcd("kv/txn", success=[put(f"/config/{part}/{number}", str(number)) for number in range(10)])

    def fill_collections(self, part: str) -> None:
        """The large ones lie in pages."""
        for size, count in ("small", 3), ("large", 300):
            members = [f"{part}{number}".ljust(count // 5, ".") for number in range(count)]
            self.redis(
                ["RPUSH", f"list:{size}", *members],
                ["LPOP", f"list:{size}"],
                ["SADD", f"set:{size}", *members],
                ["SREM", f"set:{size}", members[1]],
                ["ZADD", f"zset:{size}", *(word for at, member in enumerate(members) for word in (at / 2, member))],
                ["HSET", f"hash:{size}", *(word for at, member in enumerate(members) for word in (member, at))],
                ["EXPIRE", f"set:{size}", DECADES_S],
            )
        self.redis(["SELECT", 3], ["SET", b"\xff" + part.encode(), "three"], ["RPUSH", "list", part])
        self.redis(["SELECT", 5], ["SET", "flushed", part], ["FLUSHDB"], ["SCRIPT", "LOAD", SCRIPT])
        self.verb("quota", "set", "10MiB", "--prefix", f"team-{part}/")

    def fill_streams_and_large_values(self, part: str) -> None:
        first = 1 if part == "stored" else 201
        for start in range(first, first + 200, 50):
            entries: list[list[Argument]] = [["XADD", "events", f"{start + at}-1", "n", part * 10] for at in range(50)]
            self.redis(["MULTI"], *entries, ["EXEC"])
        self.redis(
            ["XGROUP", "CREATE", "events", part, 0],
            ["XREADGROUP", "GROUP", "stored", part, "COUNT", 5, "STREAMS", "events", ">"],
            ["XACK", "events", "stored", "2-1"],
            ["XDEL", "events", f"{first + 50}-1"],
            ["APPEND", "huge", part * 100_000],
        )

    def fill_fields_and_bits(self, part: str) -> None:
        self.redis(
            ["HSET", "fields", part, 1, "lasting", 2],
            ["HEXPIRE", "fields", DECADES_S, "FIELDS", 1, part],
            ["PFADD", "visitors", *(f"{part}{number}" for number in range(100))],
            ["SETBIT", "bits", 1_000_000 + ord(part[0]), 1],
        )
        self.verb("quota", "set", "--prefix", f"short-{part}/", "--retention", "3s", "--revisions", 1)

    def hand_over(self) -> None:
        """Ends with the leaders that `kill_under_load` needs."""
        if self.release.has_features:
            self.verb("put", *(word for number in range(12) for word in (f"page{number}/a", number)), "--ephemeral")
            self.verb("lock", "in-memory", "--ttl", DECADES_S, "--ephemeral")
        for name in "n2", "n1":
            for partition in range(max(3, self.child) + 1):
                self.lead(partition, name)
        self.lead(3, "n3")

    def evict(self) -> None:
        self.verb("quota", "set", CACHE_BYTES, "--prefix", "cache:", "--evict", "allkeys-lru")
        with Client(self.n1.ports["redis"]) as client:
            for number in range(100):
                write = functools.partial(client, "SET", f"cache:{number}", "c" * 1000)
                until("the cache has room", write, ignoring=(ErrorReply,))
            until("the cache has evicted", lambda: len(client("KEYS", "cache:*")) * 1000 < CACHE_BYTES)
        time.sleep(3)  # for further evictions; `check_with_release` notices a late one

    def save(self, content: Content) -> None:
        self.verb("backup", self.recording.backup)
        for form in "jsonl", "csv":
            self.recording.export(f"keys.{form}").write_bytes(
                self.cluster.run("export", "--format", form, input=b"").stdout
            )
        self.recording.export("keyspace.jsonl").write_text(self.verb("export", "--keyspace", KEYSPACE))
        Expected(content).save(self.recording.at_backup)

    def writers(self, buckets: Iterator[str], content: Content, has_etcd: bool) -> Iterator[Writer]:
        """Each writes through n1. A transaction spans two buckets, and so often two partitions."""

        def keys(count: int) -> list[str]:
            return [f"{next(buckets)}/{next(self.names)}" for _ in range(count)]

        def native(*words: object, **options: Any) -> None:
            self.cluster.run(*words, "--timeout", 3, at=self.n1, **options)

        def plain(key: str) -> Writer:
            return Writer(lambda n: native("put", key, n), counters([key]))

        def transaction(keys: list[str]) -> Writer:
            return Writer(lambda n: native("txn", input="".join(f"\nput {key} {n}" for key in keys)), counters(keys))

        def script(keys: list[str]) -> Writer:
            return Writer(lambda _: native("run", "-", input="\n".join(f"add '{k}' 1" for k in keys)), counters(keys))

        def mset(keys: list[str]) -> Writer:
            return Writer(lambda n: self.redis(["MSET", *(word for key in keys for word in (key, n))]), counters(keys))

        def multi(counter: str, jobs: str) -> Writer:
            return Writer(
                lambda n: self.redis(["MULTI"], ["INCR", counter], ["RPUSH", jobs, n], ["EXEC"]),
                lambda n: counters([counter])(n) | written(jobs, n, [str(job + 1) for job in range(n)], "list"),
            )

        yield from (plain(key) for key in keys(3))
        if self.release.has_features:
            yield from (transaction(keys(2)), script(keys(2)), *(mset(keys(2)) for _ in range(4)), mset(keys(4)))
        if self.release.has_collections:
            yield multi(*keys(2))
        if self.release.has_features and has_etcd:
            yield self.etcd_writer(content["keyspace default"])

    def etcd_writer(self, keyspace: dict[str, Any]) -> Writer:
        keys, first = ["/load/a", "/load/b"], keyspace["revision"] + 1

        def state(count: int) -> Content:
            last = first + count - 1
            pair = {"value": str(count), "create_revision": first, "mod_revision": last, "writes": count}
            return {f"etcd default {key}": pair for key in keys if count} | {
                "keyspace default": keyspace | {"revision": last}
            }

        return Writer(lambda n: self.etcd()("kv/txn", success=[put(key, str(n)) for key in keys]), state)

    def kill_under_load(self, content: Content) -> Expected:
        """n3 freezes first, so that transactions with its partition stay undecided. Then n2 freezes, so that n1 alone
        gets the last entries."""
        buckets = itertools.cycle(bucket for bucket in BUCKETS if bucket.startswith("load"))
        steady, late = list(self.writers(buckets, content, True)), list(self.writers(buckets, content, False))
        begun, alone, killed = threading.Event(), threading.Event(), threading.Event()
        with ThreadPoolExecutor(len(steady + late)) as pool:
            threads = [pool.submit(writer.run, begun, killed) for writer in steady]
            threads += [pool.submit(writer.run, alone, killed) for writer in late]
            try:
                begun.set()
                until(
                    "each writer has written",
                    lambda: any(each.done() for each in threads) or min(w.acknowledged for w in steady) >= STEPS_MIN,
                )
                if self.child:
                    self.verb("merge", self.child)  # so late, because each store is flushed soon afterwards
                for writer in steady:
                    writer.pause_s = 0
                time.sleep(PAUSE_S / 2)
                self.n3.pause()
                time.sleep(PAUSE_S)
                self.n2.pause()
                alone.set()
                time.sleep(PAUSE_S)
            finally:
                killed.set()
                alone.set()
                for node in self.cluster.nodes:
                    node.send_signal(signal.SIGKILL)
                self.cluster.kill()
        for thread in threads:
            thread.result()
        # Each side of a write that was not in flight is the acknowledged state.
        sides = [(w.state(w.acknowledged), w.state(w.acknowledged + w.is_in_flight)) for w in steady + late]
        names = {name for _, after in sides for name in after}
        return Expected({name: item for name, item in content.items() if name not in names}, sides)

    def check_reading(self, content: Content) -> None:
        """A verb of the release may omit a field, which the recording would then expect to be absent."""
        assert {"ephemeral page0/a", "ephemeral lock in-memory", "lock shared", "sequence invoices"} <= content.keys()
        assert content["key ttl/stored"]["expires"] and content["key session:logged"]["expires"]
        assert content["key workers/first-logged"]["lease"] == self.lease
        assert len(content[f"lease {self.lease}"]["keys"]) == 3 and len(content["history past/price"]["versions"]) == 6
        assert f"etcd-past {KEYSPACE} 2" in content and "lease" in content[f"etcd {KEYSPACE} /members/stored"]
        assert not self.release.has_streams or content["quota cache:"]["policy"] == "allkeys-lru"

    def record(self) -> None:
        self.start()
        if self.release.has_streams:
            self.verb("level", "hold")
        self.fill("stored")
        if self.release.has_features:
            self.verb("split", "cfg/stored18")
            self.child = self.cluster.json("split", "cfg/stored15")["partition"]
            self.verb("backup", self.recording.backup)
        for node in self.cluster.nodes:
            assert node.stop() == 0
        self.start()
        self.fill("logged")
        if self.release.has_streams:
            self.evict()
        self.hand_over()
        content = self.cluster.content(self.n1)
        if self.release.has_features:
            self.check_reading(content)
        content = without_kinds(content, ["ephemeral"])  # a full stop loses them
        if self.release.has_features:
            self.save(content)
        self.kill_under_load(content).save(self.recording.after_kill)


def lacks(tails: dict[str, dict[str, int]], release: Release) -> list[str]:
    """What the logs should have, and have not."""
    wanted = {"beyond the commit index": "n1", "uncommitted": "n1"}
    if release.has_features:
        wanted |= {"uncommitted Prepares": "n1", "undecided Prepares": "n1 n2", "merges": "n1 n2 n3"}
        wanted |= {"decided, unresolved Prepares": "n1 n2"}
        wanted |= {"parts of hand-overs": "n2 n3"}  # n1 may flush its store for the merge
    if release.has_streams:
        wanted |= {"evictions": "n2 n3"}
    return [f"{what} of {name}" for what, names in wanted.items() for name in names.split() if not tails[name][what]]


def pack(directory: pathlib.Path, archive: pathlib.Path) -> None:
    for segment in directory.glob("n?/journal*/[0-9]*"):
        run("fallocate", "--dig-holes", segment)
    options = ["--exclude=n?.log", "--owner=0", "--group=0", "--sort=name", "-I", "zstd -19 --long=24"]
    run("tar", *options, "-cSf", archive, "-C", directory, ".")


def check_with_release(program: pathlib.Path, release: Release, archive: pathlib.Path) -> None:
    """The release itself must serve the expected content from a copy."""
    with tempfile.TemporaryDirectory(prefix="kahuna-record-") as scratch:
        recording = Recording.unpack(archive, pathlib.Path(scratch))
        with contextlib.closing(RecordedCluster(recording.directory)) as cluster:
            cluster.serve(cluster.nodes, program, release)
            recording.expected().check(cluster.content(cluster.nodes[0]))
            if release.has_streams:
                assert cluster.json("level") == {"level": release.level, "held": True}


def attempt(program: pathlib.Path, release: Release, scratch: pathlib.Path) -> bool:
    with contextlib.closing(RecordedCluster(scratch / "cluster")) as cluster:
        Recorder(program, release, cluster).record()
    pack(cluster.directory, archive := scratch / "archive")
    tails = count_tails([node.data for node in cluster.nodes])
    print(json.dumps(tails))
    if lacking := lacks(tails, release):
        print("the logs lack:", ", ".join(lacking))
        return False
    check_with_release(program, release, archive)
    target = Recording.archive(release)
    target.parent.mkdir(exist_ok=True)
    shutil.copyfile(archive, target)
    target.with_name("tails.json").write_text(json.dumps(tails, indent=2) + "\n")
    print(f"{target}: {target.stat().st_size} bytes")
    return True


def main() -> int:
    parser = argparse.ArgumentParser(description="Records the directories, a backup and exports of a release.")
    parser.add_argument("program", type=pathlib.Path, help="of the release")
    parser.add_argument("commit", choices=RELEASES, help="add a new release to releases.py first")
    options = parser.parse_args()
    enter_network_namespace()
    for _ in range(ATTEMPTS_MAX):
        with tempfile.TemporaryDirectory(prefix="kahuna-record-") as scratch:
            if attempt(options.program.absolute(), RELEASES[options.commit], pathlib.Path(scratch)):
                return 0
    print(f"none of {ATTEMPTS_MAX} attempts has left the wanted entries in the logs")
    return 1


if __name__ == "__main__":
    sys.exit(main())
