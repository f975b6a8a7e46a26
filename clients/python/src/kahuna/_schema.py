"""Generated from schemas/*.fbs by clients/generate.py. Do not edit."""

from dataclasses import dataclass

from ._tables import Table

REASONS = {
    1: "lease-ended",
    2: "sequence-exhausted",
    3: "versions-not-kept",
    4: "no-memory",
    5: "never-fits",
    6: "reply-too-large",
    7: "queue-timeout",
    8: "queue-full",
    9: "conflict",
    10: "no-leader",
    11: "quota",
    12: "syntax",
    13: "read-only",
    14: "ephemeral-keys-apart",
    15: "unknown-kind",
    16: "last-attempt-unsupported",
    17: "tls",
    18: "other-cluster",
    19: "client-closed",
    20: "tls-mismatch",
    21: "script-failed",
    22: "unknown-field",
    23: "locked",
    24: "wrong-type",
    25: "store-lost",
}


@dataclass
class Member(Table):
    node: int = 0
    name: bytes = b""
    address: bytes = b""
    boot: int = 0
    LAYOUT = (
        ("node", 0, "Q"),
        ("name", 1, "bytes"),
        ("address", 2, "bytes"),
        ("boot", 3, "Q"),
    )


@dataclass
class Hello(Table):
    protocol: int = 0
    role: int = 0
    cluster: int = 0
    node: int = 0
    boot: int = 0
    level: int = 0
    watermark: int = 0
    name: bytes = b""
    refused: bytes = b""
    address: bytes = b""
    members: tuple[Member, ...] = ()
    founded: bool = False
    boot_nonce: int = 0
    refused_code: int = 0
    roster_revision: int = -1
    hears_members: bool = False
    wall_us: int = 0
    user: bytes = b""
    secret: bytes = b""
    loop: int = 0
    progress: bytes = b""
    holds_level: bool = False
    LAYOUT = (
        ("protocol", 0, "I"),
        ("role", 1, "B"),
        ("cluster", 2, "Q"),
        ("node", 3, "Q"),
        ("boot", 4, "Q"),
        ("level", 5, "Q"),
        ("watermark", 6, "Q"),
        ("name", 7, "bytes"),
        ("refused", 8, "bytes"),
        ("address", 9, "bytes"),
        ("members", 10, [Member]),
        ("founded", 11, "?"),
        ("boot_nonce", 12, "Q"),
        ("refused_code", 13, "B"),
        ("roster_revision", 14, "q"),
        ("hears_members", 16, "?"),
        ("wall_us", 17, "Q"),
        ("user", 18, "bytes"),
        ("secret", 19, "bytes"),
        ("loop", 20, "I"),
        ("progress", 21, "bytes"),
        ("holds_level", 22, "?"),
    )


@dataclass
class Request(Table):
    id: int = 0
    kind: int = 0
    key: bytes = b""
    value: bytes = b""
    client: int = 0
    sequence: int = 0
    birth: int = 0
    watermark: int = 0
    flags: int = 0
    compare_value: bytes = b""
    compare_revision: int = 0
    limit: int = 0
    cursor: bytes = b""
    timeout_us: int = 0
    forwarded: bool = False
    partition: int = 0
    body: bytes = b""
    heard: int = 0
    at: int = 0
    age: int = 0
    again: bool = False
    connection: int = 0
    work_us: int = 0
    user: int = 0
    greedy: bool = False
    margin_us: int = 0
    LAYOUT = (
        ("id", 0, "Q"),
        ("kind", 1, "B"),
        ("key", 2, "bytes"),
        ("value", 3, "bytes"),
        ("client", 4, "Q"),
        ("sequence", 5, "Q"),
        ("birth", 6, "Q"),
        ("watermark", 7, "Q"),
        ("flags", 8, "B"),
        ("compare_value", 9, "bytes"),
        ("compare_revision", 10, "q"),
        ("limit", 11, "I"),
        ("cursor", 12, "bytes"),
        ("timeout_us", 13, "Q"),
        ("forwarded", 14, "?"),
        ("partition", 15, "Q"),
        ("body", 16, "bytes"),
        ("heard", 17, "Q"),
        ("at", 18, "Q"),
        ("age", 19, "Q"),
        ("again", 20, "?"),
        ("connection", 22, "I"),
        ("work_us", 23, "I"),
        ("user", 24, "Q"),
        ("greedy", 25, "?"),
        ("margin_us", 26, "I"),
    )


@dataclass
class Route(Table):
    partition: int = 0
    generation: int = 0
    leader: int = 0
    address: bytes = b""
    start: bytes = b""
    end: bytes = b""
    LAYOUT = (
        ("partition", 0, "Q"),
        ("generation", 1, "Q"),
        ("leader", 4, "Q"),
        ("address", 5, "bytes"),
        ("start", 6, "bytes"),
        ("end", 7, "bytes"),
    )


@dataclass
class Item(Table):
    key: bytes = b""
    value: bytes = b""
    revision: int = 0
    stamp: int = 0
    version: int = 0
    ttl_ms: int = 0
    identity: int = 0
    lease: int = 0
    LAYOUT = (
        ("key", 0, "bytes"),
        ("value", 1, "bytes"),
        ("revision", 2, "q"),
        ("stamp", 3, "Q"),
        ("version", 4, "Q"),
        ("ttl_ms", 5, "Q"),
        ("identity", 6, "Q"),
        ("lease", 7, "Q"),
    )


@dataclass
class Response(Table):
    id: int = 0
    error: int = 0
    text: bytes = b""
    outcome: int = 0
    revision: int = -1
    value: bytes = b""
    stamp: int = 0
    watermark: int = 0
    replayed: bool = False
    route: Route | None = None
    items: tuple[Item, ...] = ()
    cursor: bytes = b""
    status: bytes = b""
    body: bytes = b""
    version: int = 0
    at: int = 0
    provisional: bool = False
    uncertain: bool = False
    age: int = 0
    queued: int = 0
    reason: int = 0
    waited: bool = False
    expired: bool = False
    LAYOUT = (
        ("id", 0, "Q"),
        ("error", 1, "B"),
        ("text", 2, "bytes"),
        ("outcome", 3, "B"),
        ("revision", 4, "q"),
        ("value", 5, "bytes"),
        ("stamp", 6, "Q"),
        ("watermark", 7, "Q"),
        ("replayed", 8, "?"),
        ("route", 9, Route),
        ("items", 10, [Item]),
        ("cursor", 11, "bytes"),
        ("status", 12, "bytes"),
        ("body", 13, "bytes"),
        ("version", 14, "Q"),
        ("at", 15, "Q"),
        ("provisional", 16, "?"),
        ("uncertain", 17, "?"),
        ("age", 18, "Q"),
        ("queued", 19, "B"),
        ("reason", 20, "B"),
        ("waited", 21, "?"),
        ("expired", 22, "?"),
    )


@dataclass
class Put(Table):
    ttl_ms: int = 0
    keep_ttl: bool = False
    lease: int = 0
    place: int = 0
    attached: int = 0
    flushable: bool = False
    events: bytes = b""
    LAYOUT = (
        ("ttl_ms", 0, "Q"),
        ("keep_ttl", 1, "?"),
        ("lease", 2, "Q"),
        ("place", 3, "Q"),
        ("attached", 4, "Q"),
        ("flushable", 5, "?"),
        ("events", 6, "bytes"),
    )


@dataclass
class Extend(Table):
    ttl_ms: int = 0
    events: bytes = b""
    LAYOUT = (
        ("ttl_ms", 0, "Q"),
        ("events", 1, "bytes"),
    )


@dataclass
class Read(Table):
    revision: int = -1
    LAYOUT = (
        ("revision", 0, "q"),
    )


@dataclass
class Details(Table):
    ttl_ms: int = 0
    lease: int = 0
    type: int = 0
    created_version: int = 0
    created_revision: int = 0
    identity: int = 0
    LAYOUT = (
        ("ttl_ms", 0, "Q"),
        ("lease", 1, "Q"),
        ("type", 2, "B"),
        ("created_version", 3, "Q"),
        ("created_revision", 4, "q"),
        ("identity", 5, "Q"),
    )


@dataclass
class History(Table):
    from_: int = -1
    LAYOUT = (
        ("from_", 0, "q"),
    )


@dataclass
class Version(Table):
    revision: int = 0
    version: int = 0
    alive: bool = False
    value: bytes = b""
    value_omitted: bool = False
    LAYOUT = (
        ("revision", 0, "q"),
        ("version", 1, "Q"),
        ("alive", 2, "?"),
        ("value", 3, "bytes"),
        ("value_omitted", 4, "?"),
    )


@dataclass
class Versions(Table):
    versions: tuple[Version, ...] = ()
    LAYOUT = (
        ("versions", 0, [Version]),
    )


@dataclass
class Range(Table):
    from_: bytes = b""
    to: bytes = b""
    descending: bool = False
    only: int = 0
    start: bytes = b""
    end: bytes = b""
    in_transaction: bool = False
    LAYOUT = (
        ("from_", 0, "bytes"),
        ("to", 1, "bytes"),
        ("descending", 2, "?"),
        ("only", 3, "B"),
        ("start", 4, "bytes"),
        ("end", 5, "bytes"),
        ("in_transaction", 6, "?"),
    )


@dataclass
class List(Table):
    prefix: bytes = b""
    from_: bytes = b""
    folders: bool = False
    counts: bool = False
    names_only: bool = False
    reports_due: bool = False
    due_before: int = 0
    of_redis: bool = False
    LAYOUT = (
        ("prefix", 0, "bytes"),
        ("from_", 1, "bytes"),
        ("folders", 2, "?"),
        ("counts", 3, "?"),
        ("names_only", 4, "?"),
        ("reports_due", 5, "?"),
        ("due_before", 6, "Q"),
        ("of_redis", 7, "?"),
    )


@dataclass
class Listed(Table):
    key: bytes = b""
    folder: bool = False
    revision: int = 0
    version: int = 0
    LAYOUT = (
        ("key", 0, "bytes"),
        ("folder", 1, "?"),
        ("revision", 2, "q"),
        ("version", 3, "Q"),
    )


@dataclass
class Listing(Table):
    items: tuple[Listed, ...] = ()
    next: bytes = b""
    end: bytes = b""
    count: int = -1
    LAYOUT = (
        ("items", 0, [Listed]),
        ("next", 1, "bytes"),
        ("end", 2, "bytes"),
        ("count", 3, "q"),
    )


@dataclass
class Hold(Table):
    at: int = 0
    ttl_ms: int = 0
    renews: bool = False
    needs_all: bool = False
    LAYOUT = (
        ("at", 0, "Q"),
        ("ttl_ms", 1, "Q"),
        ("renews", 2, "?"),
        ("needs_all", 3, "?"),
    )


@dataclass
class Add(Table):
    amount: int = 0
    flushable: bool = False
    events: bytes = b""
    LAYOUT = (
        ("amount", 0, "q"),
        ("flushable", 1, "?"),
        ("events", 2, "bytes"),
    )


@dataclass
class Added(Table):
    value: int = 0
    LAYOUT = (
        ("value", 0, "q"),
    )


@dataclass
class Acquire(Table):
    owner: bytes = b""
    ttl_ms: int = 0
    shared: bool = False
    about: bytes = b""
    wait_ms: int = 0
    attempt: int = 0
    limit: int = 0
    behind: bytes = b""
    LAYOUT = (
        ("owner", 0, "bytes"),
        ("ttl_ms", 1, "Q"),
        ("shared", 2, "?"),
        ("about", 3, "bytes"),
        ("wait_ms", 4, "Q"),
        ("attempt", 5, "B"),
        ("limit", 6, "I"),
        ("behind", 7, "bytes"),
    )


@dataclass
class Granted(Table):
    left_ms: int = 0
    shared: bool = False
    room: int = 0
    LAYOUT = (
        ("left_ms", 0, "Q"),
        ("shared", 1, "?"),
        ("room", 2, "I"),
    )


@dataclass
class Owner(Table):
    owner: bytes = b""
    ttl_ms: int = 0
    LAYOUT = (
        ("owner", 0, "bytes"),
        ("ttl_ms", 1, "Q"),
    )


@dataclass
class LockQuery(Table):
    names_waiters: bool = False
    LAYOUT = (
        ("names_waiters", 0, "?"),
    )


@dataclass
class Holder(Table):
    owner: bytes = b""
    about: bytes = b""
    token: int = 0
    shared: bool = False
    deadline: int = 0
    left_ms: int = 0
    limit: int = 0
    LAYOUT = (
        ("owner", 0, "bytes"),
        ("about", 1, "bytes"),
        ("token", 2, "q"),
        ("shared", 3, "?"),
        ("deadline", 4, "Q"),
        ("left_ms", 5, "Q"),
        ("limit", 6, "I"),
    )


@dataclass
class Waiter(Table):
    about: bytes = b""
    shared: bool = False
    LAYOUT = (
        ("about", 0, "bytes"),
        ("shared", 1, "?"),
    )


@dataclass
class Held(Table):
    holders: tuple[Holder, ...] = ()
    waiting: int = 0
    waiters: tuple[Waiter, ...] = ()
    LAYOUT = (
        ("holders", 0, [Holder]),
        ("waiting", 1, "I"),
        ("waiters", 2, [Waiter]),
    )


@dataclass
class Grant(Table):
    ttl_ms: int = 0
    LAYOUT = (
        ("ttl_ms", 0, "Q"),
    )


@dataclass
class Attach(Table):
    key: bytes = b""
    waits_at: int = 0
    LAYOUT = (
        ("key", 0, "bytes"),
        ("waits_at", 1, "Q"),
    )


@dataclass
class Attached(Table):
    place: int = 0
    stamp: int = 0
    keys: int = 0
    LAYOUT = (
        ("place", 0, "Q"),
        ("stamp", 1, "Q"),
        ("keys", 2, "Q"),
    )


@dataclass
class Show(Table):
    from_: bytes = b""
    attachments: bool = False
    LAYOUT = (
        ("from_", 0, "bytes"),
        ("attachments", 1, "?"),
    )


@dataclass
class LeaseKey(Table):
    bytes: bytes = b""
    place: int = 0
    version: int = 0
    belongs: bool = False
    LAYOUT = (
        ("bytes", 0, "bytes"),
        ("place", 1, "Q"),
        ("version", 2, "Q"),
        ("belongs", 3, "?"),
    )


@dataclass
class Shown(Table):
    ttl_ms: int = 0
    left_ms: int = 0
    ended: bool = False
    keys: tuple[LeaseKey, ...] = ()
    next: bytes = b""
    LAYOUT = (
        ("ttl_ms", 0, "Q"),
        ("left_ms", 1, "Q"),
        ("ended", 2, "?"),
        ("keys", 3, [LeaseKey]),
        ("next", 4, "bytes"),
    )


@dataclass
class Sequence(Table):
    increment: int = 0
    min: int = 0
    max: int = 0
    cycle: bool = False
    gapless: bool = False
    next: int = 0
    exhausted: bool = False
    is_unconfirmed: bool = False
    has_block: bool = False
    block_next: int = 0
    LAYOUT = (
        ("increment", 0, "q"),
        ("min", 1, "q"),
        ("max", 2, "q"),
        ("cycle", 3, "?"),
        ("gapless", 4, "?"),
        ("next", 5, "q"),
        ("exhausted", 6, "?"),
        ("is_unconfirmed", 7, "?"),
        ("has_block", 8, "?"),
        ("block_next", 9, "q"),
    )


@dataclass
class Alter(Table):
    increment: int | None = None
    min: int | None = None
    max: int | None = None
    cycle: bool | None = None
    gapless: bool | None = None
    next: int | None = None
    exhausted: bool | None = None
    if_revision: int | None = None
    if_created_by: int = 0
    LAYOUT = (
        ("increment", 0, "q"),
        ("min", 1, "q"),
        ("max", 2, "q"),
        ("cycle", 3, "?"),
        ("gapless", 4, "?"),
        ("next", 5, "q"),
        ("exhausted", 6, "?"),
        ("if_revision", 7, "q"),
        ("if_created_by", 8, "Q"),
    )


@dataclass
class Next(Table):
    count: int = 0
    idempotency: bytes = b""
    as_many: bool = False
    unless_gapless: bool = False
    LAYOUT = (
        ("count", 0, "Q"),
        ("idempotency", 1, "bytes"),
        ("as_many", 2, "?"),
        ("unless_gapless", 3, "?"),
    )


@dataclass
class Values(Table):
    first: int = 0
    last: int = 0
    count: int = 0
    created: int = -1
    LAYOUT = (
        ("first", 0, "q"),
        ("last", 1, "q"),
        ("count", 2, "Q"),
        ("created", 3, "q"),
    )


@dataclass
class TxnRead(Table):
    from_: bytes = b""
    to: bytes = b""
    at: int = 0
    revision: int = -2
    has_sum: bool = False
    sum: int = 0
    identity: int = 0
    start: bytes = b""
    end: bytes = b""
    LAYOUT = (
        ("from_", 0, "bytes"),
        ("to", 1, "bytes"),
        ("at", 2, "Q"),
        ("revision", 3, "q"),
        ("has_sum", 4, "?"),
        ("sum", 5, "Q"),
        ("identity", 6, "Q"),
        ("start", 7, "bytes"),
        ("end", 8, "bytes"),
    )


@dataclass
class Write(Table):
    key: bytes = b""
    value: bytes = b""
    deletes: bool = False
    ttl_ms: int = 0
    at: int = 0
    revision: int = -2
    keeps: int = 0
    flushable: bool = False
    identity: int = 0
    follows: bool = False
    events: bytes = b""
    lease: int = 0
    place: int = 0
    attached: int = 0
    drains: bool = False
    import_epoch: int = 0
    LAYOUT = (
        ("key", 0, "bytes"),
        ("value", 1, "bytes"),
        ("deletes", 2, "?"),
        ("ttl_ms", 3, "Q"),
        ("at", 4, "Q"),
        ("revision", 5, "q"),
        ("keeps", 6, "B"),
        ("flushable", 7, "?"),
        ("identity", 8, "Q"),
        ("follows", 9, "?"),
        ("events", 10, "bytes"),
        ("lease", 11, "Q"),
        ("place", 12, "Q"),
        ("attached", 13, "Q"),
        ("drains", 14, "?"),
        ("import_epoch", 15, "Q"),
    )


@dataclass
class Condition(Table):
    key: bytes = b""
    of: int = 0
    relation: int = 0
    number: int = 0
    value: bytes = b""
    LAYOUT = (
        ("key", 0, "bytes"),
        ("of", 1, "B"),
        ("relation", 2, "B"),
        ("number", 3, "q"),
        ("value", 4, "bytes"),
    )


@dataclass
class Step(Table):
    what: int = 0
    key: bytes = b""
    value: bytes = b""
    ttl_ms: int = 0
    LAYOUT = (
        ("what", 0, "B"),
        ("key", 1, "bytes"),
        ("value", 2, "bytes"),
        ("ttl_ms", 3, "Q"),
    )


@dataclass
class Transaction(Table):
    age: int = 0
    reads: tuple[TxnRead, ...] = ()
    writes: tuple[Write, ...] = ()
    conditions: tuple[Condition, ...] = ()
    then: tuple[Step, ...] = ()
    otherwise: tuple[Step, ...] = ()
    session: int = 0
    note: bytes = b""
    records_outcome: bool = False
    restarts: bool = False
    upload: tuple[int, ...] = ()
    ephemeral_reads: tuple[TxnRead, ...] = ()
    ephemeral_writes: tuple[Write, ...] = ()
    LAYOUT = (
        ("age", 0, "Q"),
        ("reads", 1, [TxnRead]),
        ("writes", 2, [Write]),
        ("conditions", 3, [Condition]),
        ("then", 4, [Step]),
        ("otherwise", 5, [Step]),
        ("session", 6, "Q"),
        ("note", 7, "bytes"),
        ("records_outcome", 8, "?"),
        ("restarts", 10, "?"),
        ("upload", 11, "struct"),
        ("ephemeral_reads", 12, [TxnRead]),
        ("ephemeral_writes", 13, [Write]),
    )


@dataclass
class Found(Table):
    done: bool = False
    value: bytes = b""
    revision: int = -1
    version: int = 0
    created: int = 0
    created_revision: int = -1
    ttl_ms: int = 0
    lease: int = 0
    LAYOUT = (
        ("done", 0, "?"),
        ("value", 1, "bytes"),
        ("revision", 2, "q"),
        ("version", 3, "Q"),
        ("created", 4, "Q"),
        ("created_revision", 5, "q"),
        ("ttl_ms", 6, "Q"),
        ("lease", 7, "Q"),
    )


@dataclass
class Results(Table):
    held: bool = False
    results: tuple[Found, ...] = ()
    LAYOUT = (
        ("held", 0, "?"),
        ("results", 1, [Found]),
    )


@dataclass
class LocalRead(Table):
    earlier: tuple[TxnRead, ...] = ()
    checks_only: bool = False
    LAYOUT = (
        ("earlier", 0, [TxnRead]),
        ("checks_only", 1, "?"),
    )


@dataclass
class Checked(Table):
    holds: bool = False
    ttl_ms: int = 0
    sum: int = 0
    flushable: bool = False
    identity: int = 0
    newest: int = 0
    conflict: bytes = b""
    lease: int = 0
    LAYOUT = (
        ("holds", 0, "?"),
        ("ttl_ms", 1, "Q"),
        ("sum", 2, "Q"),
        ("flushable", 3, "?"),
        ("identity", 4, "Q"),
        ("newest", 5, "Q"),
        ("conflict", 6, "bytes"),
        ("lease", 7, "Q"),
    )


@dataclass
class Key(Table):
    bytes: bytes = b""
    LAYOUT = (
        ("bytes", 0, "bytes"),
    )


@dataclass
class Confirm(Table):
    at: int = 0
    reads: tuple[TxnRead, ...] = ()
    keys: tuple[Key, ...] = ()
    attempt: int = 0
    LAYOUT = (
        ("at", 0, "Q"),
        ("reads", 1, [TxnRead]),
        ("keys", 2, [Key]),
        ("attempt", 3, "I"),
    )


@dataclass
class Queue(Table):
    age: int = 0
    earlier: tuple[TxnRead, ...] = ()
    locks: int = 0
    has_claimed: bool = False
    LAYOUT = (
        ("age", 0, "Q"),
        ("earlier", 1, [TxnRead]),
        ("locks", 2, "I"),
        ("has_claimed", 3, "?"),
    )


@dataclass
class Claim(Table):
    from_: bytes = b""
    to: bytes = b""
    exclusive: bool = False
    held: bool = False
    LAYOUT = (
        ("from_", 0, "bytes"),
        ("to", 1, "bytes"),
        ("exclusive", 2, "?"),
        ("held", 3, "?"),
    )


@dataclass
class Claims(Table):
    age: int = 0
    claims: tuple[Claim, ...] = ()
    snapshot: bool = False
    releases: bool = False
    has_locks: bool = False
    is_last: bool = False
    no_wait: bool = False
    renews: bool = False
    has_no_writes: bool = False
    has_lost: bool = False
    is_turn: bool = False
    client: int = 0
    shortens: bool = False
    LAYOUT = (
        ("age", 0, "Q"),
        ("claims", 1, [Claim]),
        ("snapshot", 2, "?"),
        ("releases", 3, "?"),
        ("has_locks", 4, "?"),
        ("is_last", 5, "?"),
        ("no_wait", 6, "?"),
        ("renews", 7, "?"),
        ("has_no_writes", 8, "?"),
        ("has_lost", 9, "?"),
        ("is_turn", 10, "?"),
        ("client", 11, "Q"),
        ("shortens", 12, "?"),
    )


@dataclass
class TxnLock(Table):
    session: int = 0
    age: int = 0
    from_: bytes = b""
    to: bytes = b""
    exclusive: bool = False
    firm: bool = False
    lasts_ms: int = 0
    piece: bytes = b""
    yields: bool = False
    checks: bool = False
    LAYOUT = (
        ("session", 0, "Q"),
        ("age", 1, "Q"),
        ("from_", 2, "bytes"),
        ("to", 3, "bytes"),
        ("exclusive", 4, "?"),
        ("firm", 5, "?"),
        ("lasts_ms", 6, "Q"),
        ("piece", 7, "bytes"),
        ("yields", 8, "?"),
        ("checks", 9, "?"),
    )


@dataclass
class Watch(Table):
    prefix: bool = False
    positions: tuple[tuple[int, int], ...] = ()
    from_: int = 0
    wait_ms: int = 0
    parts: tuple[tuple[int, int], ...] = ()
    id: int = 0
    puts: bool = False
    LAYOUT = (
        ("prefix", 0, "?"),
        ("positions", 1, "pairs"),
        ("from_", 2, "Q"),
        ("wait_ms", 3, "Q"),
        ("parts", 4, "pairs"),
        ("id", 5, "Q"),
        ("puts", 6, "?"),
    )


@dataclass
class Event(Table):
    what: int = 0
    key: bytes = b""
    value: bytes = b""
    revision: int = 0
    version: int = 0
    partition: int = 0
    index: int = 0
    value_omitted: bool = False
    LAYOUT = (
        ("what", 0, "B"),
        ("key", 1, "bytes"),
        ("value", 2, "bytes"),
        ("revision", 3, "q"),
        ("version", 4, "Q"),
        ("partition", 5, "Q"),
        ("index", 6, "Q"),
        ("value_omitted", 7, "?"),
    )


@dataclass
class Events(Table):
    events: tuple[Event, ...] = ()
    positions: tuple[tuple[int, int], ...] = ()
    compacted: bool = False
    from_: int = 0
    needs: tuple[tuple[int, int], ...] = ()
    other_cluster: bool = False
    LAYOUT = (
        ("events", 0, [Event]),
        ("positions", 1, "pairs"),
        ("compacted", 2, "?"),
        ("from_", 3, "Q"),
        ("needs", 4, "pairs"),
        ("other_cluster", 6, "?"),
    )


@dataclass
class Parameter(Table):
    name: bytes = b""
    value: bytes | None = None
    LAYOUT = (
        ("name", 0, "bytes"),
        ("value", 1, "bytes"),
    )


@dataclass
class Run(Table):
    text: bytes = b""
    hash: bytes = b""
    parameters: tuple[Parameter, ...] = ()
    only_compiles: bool = False
    no_wait: bool = False
    may_extend: bool = False
    extra_ms: int = 0
    reports_loss: bool = False
    LAYOUT = (
        ("text", 0, "bytes"),
        ("hash", 1, "bytes"),
        ("parameters", 2, [Parameter]),
        ("only_compiles", 3, "?"),
        ("no_wait", 4, "?"),
        ("may_extend", 5, "?"),
        ("extra_ms", 6, "I"),
        ("reports_loss", 7, "?"),
    )


@dataclass
class Value(Table):
    key: bytes = b""
    value: bytes = b""
    revision: int = -1
    expires_ms: int = 0
    modified_ms: int = 0
    has_value: bool = False
    LAYOUT = (
        ("key", 0, "bytes"),
        ("value", 1, "bytes"),
        ("revision", 2, "q"),
        ("expires_ms", 3, "Q"),
        ("modified_ms", 4, "Q"),
        ("has_value", 5, "?"),
    )


@dataclass
class Ran(Table):
    kind: int = 0
    reason: bytes = b""
    values: tuple[Value, ...] = ()
    hash: bytes = b""
    conflict: bool = False
    age: int = 0
    text: bytes = b""
    timed_out: bool = False
    forgotten: bool = False
    needs_ms: int = 0
    cause: int = 0
    thrown: bytes = b""
    has_thrown: bool = False
    LAYOUT = (
        ("kind", 0, "B"),
        ("reason", 1, "bytes"),
        ("values", 2, [Value]),
        ("hash", 3, "bytes"),
        ("conflict", 4, "?"),
        ("age", 5, "Q"),
        ("text", 7, "bytes"),
        ("timed_out", 8, "?"),
        ("forgotten", 6, "?"),
        ("needs_ms", 9, "I"),
        ("cause", 10, "B"),
        ("thrown", 11, "bytes"),
        ("has_thrown", 12, "?"),
    )
