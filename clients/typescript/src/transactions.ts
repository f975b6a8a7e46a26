// Transactions, by the protocol of kahuna/txn/attempt.h.
//
// All reads see one snapshot, which an explicit lock moves to the present. The commit writes only
// if the reads still hold. A transaction that only reads ends without a request, unless it has
// several snapshots or an uncertain read (kahuna/node/transactions/read_confirmation.h). Ephemeral
// keys have no snapshots, so each of their reads checks the earlier ones. Contended keys are locked
// (claims.ts). A read that shows a due key is repeated at a later timestamp (due-keys.ts).
import { throwIfAborted, untilAborted } from './aborts';
import { Claims, LockedSpan, QUEUED_READS_MAX, Span } from './claims';
import { Deadline } from './deadline';
import type { Call, PartialRequest, Sender } from './dispatcher';
import { dropExpired, DUE_ROUNDS_MAX, Pass } from './due-keys';
import { Closed, Conflict, InvalidRequest, LockLost, Unavailable, UnknownOutcome } from './errors';
import { ExplicitLocks } from './explicit-locks';
import type { Lease } from './leases';
import { Bounds, boundsOf, entryOf, PAGE_KEYS } from './listings';
import { lockKey, showLock } from './locks';
import { idOf, positionIn, positionOf, SLASH } from './positions';
import { FRESH, Keeps, Kind, LATEST, Outcome, Queued } from './protocol';
import { Renewal } from './renewal';
import * as schema from './schema';
import { nextUnlessGapless, noSequence, sequenceKey } from './sequences';
import { EMPTY } from './tables';
import { Commit, ENTRY_KEYS_MAX, extraMsFor, KEYS_MAX, tooLarge } from './uploads';
import { checkOptions, Entry, integer, Integer, toBytes, toText, Value } from './values';
import { ANY_REVISION, entryAfter, WriteSet } from './write-set';

const ATTEMPT_MS_MAX = 300_000;
/** Further reads wait, so that their timeouts do not run in a queue. */
const READS_AT_ONCE = 512;
const CONFLICT = 4; // partition::Verdict; the key follows

type KeyRequest = PartialRequest & { key: Buffer };

export type Isolation = 'serializable' | 'snapshot';

export interface TransactionMode {
  /** With 'snapshot' only writes of the same key conflict, which allows write skew. */
  isolation?: Isolation;
  /** Lock each key and range before it is read, so that other writers wait. */
  locks?: boolean;
  /** Take no lock. A write throws InvalidRequest. */
  readOnly?: boolean;
}

export interface ExpiryOptions {
  /** The key expires after so long. Default: never. */
  ttlMs?: number;
  /** The key expires when it would have anyway. */
  keepTtl?: boolean;
  /** The key is deleted when this lease ends. */
  lease?: Lease | string;
}

/** A Lock, or a lock's name and a token. */
export interface Fence {
  readonly name: string;
  readonly token: Integer;
  readonly ephemeral?: boolean;
}

/** The start of the next attempt. */
interface Restart {
  /** Of confirmations. */
  failures: number;
  /** 0: the attempt takes a new timestamp. */
  at: bigint;
  /** Reads that need no confirmation at `at`. */
  certain: ReadonlySet<string>;
  hasClaimed?: boolean;
  /** The leaders keep the keys of a large attempt, so it needs no claims. */
  isReserved?: boolean;
}
const FIRST: Restart = { failures: 0, at: 0n, certain: new Set() };

/** The keys of a bucket from `low` and below `high`. */
interface Part {
  bucket: Buffer;
  range: { from: Buffer; to: Buffer };
  low: Buffer;
  high: Buffer;
  span: Span;
}

/** The bucket "a/" means "a", unless it has keys such as "a//1". So it yields both. */
function* partsOf(name: Buffer, bounds: Bounds): Generator<Part> {
  const [first, range] = boundsOf(name, bounds);
  for (let bucket = first; ; bucket = bucket.subarray(0, -1)) {
    const low = range.from.length > 0 ? range.from : Buffer.concat([bucket, SLASH]);
    const high = range.to.length > 0 ? range.to : Buffer.concat([bucket, toBytes('0')]);
    const span = { from: positionIn(bucket, low), to: positionIn(bucket, high) };
    yield { bucket, range, low, high, span };
    if (bounds.start || bounds.end || bucket.at(-1) !== SLASH[0]) return;
  }
}

function checkMode({ isolation, locks, readOnly }: TransactionMode, isEphemeral: boolean): void {
  if (isolation !== undefined && isolation !== 'serializable' && isolation !== 'snapshot')
    throw new InvalidRequest(`isolation is ${isolation}; pass 'serializable' or 'snapshot'`);
  if (locks && readOnly) throw new InvalidRequest('locks and readOnly exclude each other');
  if (locks && isEphemeral)
    throw new InvalidRequest('ephemeral keys take only automatic locks; leave out `locks`');
}

function readOf(from: Buffer, to: Buffer, at: bigint, revision = ANY_REVISION): schema.TxnRead {
  return { from, to, at, revision, hasSum: false, sum: 0n, identity: 0n, start: EMPTY, end: EMPTY };
}

/** As in kahuna/partition/format/identity.h. */
function identityOf(found: schema.Response): bigint {
  if (found.outcome !== Outcome.Found) return found.revision + 2n;
  const details = found.body.length > 0 ? schema.Checked.decode(found.body) : undefined;
  return details?.ttlMs ? details.identity : found.version;
}

/** One attempt of Client.transaction(). Reads see its own writes, and may run concurrently. */
export class Transaction {
  readonly #sender: Sender;
  readonly #mode: TransactionMode;
  readonly #deadline: Deadline;
  readonly #claims: Claims;
  readonly #explicit: ExplicitLocks;
  readonly #renewal: Renewal;
  readonly #call: Call = (request) => this.#deadline.call(request);
  /** Each with the time of its first read. */
  readonly #reads = new Map<string, schema.TxnRead>();
  /** The reads that an explicit lock has covered from the start. */
  readonly #lockedReads = new Set<string>();
  readonly #fences = new Map<string, schema.TxnRead>();
  /** `locks` is #locksTaken at the last read. */
  readonly #found = new Map<string, { response: schema.Response; locks: number }>();
  readonly #writes = new WriteSet();
  readonly #checks: Promise<void>[] = [];
  #start: Restart;
  /** The snapshot of the next read. 0: it takes a new one. */
  #at: bigint;
  #firstRead?: Promise<unknown>;
  #readsBegun = 0;
  #readsOpen = 0;
  #locksTaken = 0;
  readonly #waitingReads: (() => void)[] = [];
  #anchor?: Buffer;
  #uncertain = false;
  #hasSeveralTimes = false;
  /** They follow an expiry, and the snapshot moves no more. */
  #hasLaterReads = false;
  #overtaken = false;
  #mayWrite = true;
  #ended = false;
  #hasSentCommit = false;

  private constructor(
    sender: Sender,
    mode: TransactionMode,
    deadline: Deadline,
    claims: Claims,
    start: Restart,
  ) {
    this.#sender = sender;
    this.#mode = mode;
    this.#deadline = deadline;
    this.#claims = claims;
    this.#start = start;
    this.#at = start.at;
    this.#explicit = new ExplicitLocks(sender, deadline, claims);
    this.#renewal = new Renewal(sender, deadline, claims);
  }

  /** @internal `timeoutMs` is that of the caller. */
  static async run<T>(
    sender: Sender,
    body: (transaction: Transaction) => T | Promise<T>,
    mode: TransactionMode = {},
    timeoutMs?: number,
  ): Promise<T> {
    checkMode(mode, sender.ephemeral);
    const deadline = new Deadline(sender, timeoutMs);
    const claims = new Claims(sender, deadline);
    try {
      for (let start = FIRST; ;) {
        deadline.check();
        const attempt = new Transaction(sender, mode, deadline, claims, start);
        const ended = await attempt.#attempt(body).finally(() => attempt.#explicit.release());
        if ('result' in ended) return ended.result;
        start = await attempt.#awaitRestart(ended);
      }
    } finally {
      await claims.close();
    }
  }

  async #attempt<T>(
    body: (transaction: Transaction) => T | Promise<T>,
  ): Promise<{ result: T } | Restart> {
    const { runtime, signal } = this.#sender;
    const began = runtime.now();
    const start = async () => body(this);
    const renewsClaims = this.#start.hasClaimed && this.#claims.areLong;
    let result: T;
    try {
      let running: Promise<T>;
      if (renewsClaims) running = this.#renewal.withClaims(start);
      else running = this.#start.isReserved ? this.#renewal.withReservation(start) : start();
      result = await untilAborted(running, signal).finally(() => this.#end());
    } catch (error) {
      throwIfAborted(signal);
      if (this.#overtaken) return FIRST;
      // These errors say nothing about the keys.
      const isTransient = [Closed, Conflict, Unavailable].some((kind) => error instanceof kind);
      const restart = !isTransient && (await this.#checkReads());
      if (restart) return restart;
      throw error;
    }
    try {
      if (runtime.now() - began > ATTEMPT_MS_MAX)
        throw new Conflict(`the transaction took more than ${ATTEMPT_MS_MAX} ms; do it in parts`);
      if (this.#overtaken) return FIRST;
      return (await this.#commit()) ?? { result };
    } catch (error) {
      if (!this.#overtaken) throw error;
      return FIRST;
    }
  }

  #end(): void {
    this.#ended = true;
    this.#renewal.stop();
    this.#deadline.onBodyEnded();
  }

  async #awaitRestart(next: Restart): Promise<Restart> {
    const claims = this.#claims;
    this.#deadline.conflict ??= EMPTY;
    if (next.isReserved) claims.isReserved = true;
    // A reader whose confirmation has failed gets a certain snapshot, and needs no locks.
    const hasSnapshot = this.#mode.readOnly && !this.#sender.ephemeral;
    if (next.failures > 0 || next.isReserved || hasSnapshot) {
      await claims.pause();
      return next;
    }
    claims.areLong ||= this.#writes.size > 0;
    // The body takes its explicit locks again.
    const want = (span: Span, exclusive: boolean) => {
      if (!this.#lockedReads.has(idOf(span.from, span.to))) claims.want(span, exclusive);
    };
    for (const { key } of this.#writes.values()) want({ from: positionOf(key), to: EMPTY }, true);
    if (this.#validatesReads || !this.#mayWrite)
      for (const read of this.#reads.values()) want(read, false);
    const at = await claims.awaitTurn();
    if (at === undefined) return next;
    return { ...next, at: this.#sender.ephemeral ? 0n : at, hasClaimed: true };
  }

  get #validatesReads(): boolean {
    return (
      this.#mode.isolation !== 'snapshot' || !!this.#explicit.session || this.#sender.ephemeral
    );
  }

  /** Returns undefined if there is no such key. */
  async get(key: string): Promise<Entry | undefined> {
    const name = this.#name(key);
    const own = this.#writes.get(toText(name));
    if (!own) return this.#stored(name);
    const stored = own.keeps === Keeps.Expiry ? await this.#stored(name) : undefined;
    return own.deletes ? undefined : entryAfter(own, stored);
  }

  /**
   * Returns the first `limit` entries of a bucket, as Client.scan() yields them.
   * A key that another writer adds to the range makes a serializable transaction run again.
   */
  async scan(bucket: string, options: Bounds & { limit?: number } = {}): Promise<Entry[]> {
    checkOptions(options, 'start', 'end', 'limit');
    if (this.#sender.ephemeral)
      throw new InvalidRequest('ephemeral keys have no snapshots; read their bucket in a script');
    const limit =
      options.limit === undefined ? Infinity : Number(integer('limit', options.limit, 1n));
    for (const part of partsOf(this.#name(bucket), options)) {
      if (this.#mode.locks && !this.#explicit.covers(part.span)) await this.#lockPart(part, true);
      const entries = await this.#runRead(() => this.#scan(part, limit));
      if (entries.length > 0) return entries;
    }
    return [];
  }

  /**
   * Writes the key at the commit.
   * If the lease has ended, the transaction throws LeaseLost and writes nothing.
   */
  put(key: string, value: Value, options: ExpiryOptions = {}): void {
    checkOptions(options, 'ttlMs', 'keepTtl', 'lease');
    if (options.lease !== undefined && this.#sender.ephemeral)
      throw new InvalidRequest('ephemeral keys take no lease; pass ttlMs');
    this.#writes.put(this.#nameTo('write', key), toBytes(value), options);
  }

  /** Deletes the key at the commit. */
  delete(key: string): void {
    this.#writes.add(this.#nameTo('write', key), { deletes: true });
  }

  /** Adds to the key's integer, or to 0, and returns the sum. The key keeps its expiry. */
  async add(key: string, amount: number | bigint = 1): Promise<bigint> {
    const [name, added] = [this.#nameTo('write', key), integer('amount', amount)];
    const stored = this.#writes.has(toText(name)) ? undefined : await this.#stored(name);
    return this.#writes.addTo(name, stored, added);
  }

  /** Takes a number. That of a gapless sequence commits or aborts with the transaction. */
  async next(sequence: string): Promise<bigint> {
    this.#nameTo('take a number of', sequence);
    const key = sequenceKey(sequence);
    if (!this.#writes.has(toText(key))) {
      const number = await nextUnlessGapless(this.#call, sequence);
      if (number !== undefined) return number;
    }
    const record = await this.look(key);
    if (record.outcome !== Outcome.Found) throw noSequence(sequence);
    return this.#writes.takeNumber(key, record.value);
  }

  /**
   * Makes other writers of the key wait until the transaction ends. An exclusive lock makes other
   * locks wait too. Later reads are as new as the lock. An older transaction takes the lock of a
   * younger one, which then runs again, so none deadlocks.
   */
  async lock(key: string, options: { shared?: boolean } = {}): Promise<void> {
    checkOptions(options, 'shared');
    const name = this.#nameTo('lock', key);
    await this.#lock(name, { from: positionOf(name), to: EMPTY, exclusive: !options.shared });
  }

  /** Locks the range that scan() reads, as lock() does. That includes its absent keys. */
  async lockBucket(bucket: string, options: Bounds & { shared?: boolean } = {}): Promise<void> {
    checkOptions(options, 'start', 'end', 'shared');
    for (const part of partsOf(this.#nameTo('lock', bucket), options))
      await this.#lockPart(part, !options.shared);
  }

  /** Commits only while that hold lasts. Throws LockLost if it has ended. */
  require(lock: Fence): Promise<void> {
    const checked = this.#check(lock);
    checked.catch(() => {}); // the commit throws it, even if the caller does not await it
    this.#checks.push(checked);
    return checked;
  }

  async #check(lock: Fence): Promise<void> {
    if (typeof lock?.name !== 'string')
      throw new InvalidRequest('pass a Lock, or an object with its name and token');
    if (this.#sender.ephemeral || lock.ephemeral)
      throw new InvalidRequest('only durable locks can guard writes, and only durable keys');
    const token = integer('token', lock.token);
    this.#name(lock.name);
    const [{ holders }, revision] = await showLock(this.#call, lock.name, false);
    if (!holders.some((holder) => holder.token === token))
      throw new LockLost(`the lock '${lock.name}' is not held with the token ${token}`);
    // As in kahuna/partition/format/fence.h.
    const read = readOf(positionOf(lockKey(lock.name)), EMPTY, LATEST, revision);
    this.#fences.set(`${token} ${lock.name}`, { ...read, identity: token + 1n });
  }

  /** @internal The stored state of a key. A deleted key has a revision too. */
  async look(key: Buffer): Promise<schema.Response> {
    if (this.#mode.locks) {
      const span = { from: positionOf(key), to: EMPTY };
      if (!this.#explicit.covers(span)) await this.#lock(key, { ...span, exclusive: true });
    }
    return this.#known(key) ?? this.#runRead(() => this.#readKey(key));
  }

  /** @internal Without a value, it deletes the key. */
  write(key: Buffer, value: Buffer | undefined, ttlMs: bigint, keepTtl = false): void {
    const keeps = keepTtl ? Keeps.Expiry : Keeps.Nothing;
    this.#writes.add(key, { value: value ?? EMPTY, deletes: !value, ttlMs, keeps });
  }

  async #stored(key: Buffer): Promise<Entry | undefined> {
    const { outcome, value, revision, version, body } = await this.look(key);
    if (outcome !== Outcome.Found) return undefined;
    const table = this.#sender.ephemeral ? schema.Checked : schema.Details;
    const details = body.length > 0 ? table.decode(body) : undefined;
    return new Entry(toText(key), value, revision, version, details?.ttlMs, details?.lease);
  }

  /** The earlier read of the key, unless a lock has followed it. */
  #known(key: Buffer): schema.Response | undefined {
    const found = this.#found.get(toText(key));
    return found?.locks === this.#locksTaken ? found.response : undefined;
  }

  async #lockPart({ low, high, span }: Part, exclusive: boolean): Promise<void> {
    if (low.compare(high) < 0) await this.#lock(low, { ...span, exclusive });
  }

  async #lock(key: Buffer, lock: LockedSpan): Promise<void> {
    if (this.#sender.ephemeral)
      throw new InvalidRequest('ephemeral keys take only automatic locks; read the key instead');
    if (this.#explicit.covers(lock, lock.exclusive)) return;
    if (!(await this.#explicit.take(key, lock))) return this.#overtake(key);
    this.#renewal.add(lock);
    [this.#at, this.#start] = [0n, { ...this.#start, certain: FIRST.certain }];
    this.#locksTaken++;
  }

  #nameTo(verb: string, key: string): Buffer {
    const name = this.#name(key);
    if (!this.#mode.readOnly) return name;
    const text = `a read-only transaction cannot ${verb} ${JSON.stringify(key)}`;
    throw new InvalidRequest(`${text}; leave out readOnly`, { reason: 'read-only' });
  }

  #name(key: string): Buffer {
    if (this.#ended)
      throw new InvalidRequest(
        'the transaction has ended; await all of its work inside its function',
      );
    return toBytes(key);
  }

  #note(key: Buffer, read: schema.TxnRead, uncertain: boolean): void {
    const [id, reads] = [idOf(read.from, read.to), this.#reads];
    if (!reads.has(id)) {
      if (reads.size >= KEYS_MAX) throw tooLarge('reads', `${KEYS_MAX} keys and ranges`);
      if (reads.size >= ENTRY_KEYS_MAX) this.#deadline.extend(extraMsFor(reads.size, 0));
      if (this.#explicit.session && this.#explicit.covers(read)) this.#lockedReads.add(id);
      reads.set(id, read);
    }
    this.#anchor ??= key;
    if (this.#hasLaterReads || read.at !== reads.values().next().value!.at)
      this.#hasSeveralTimes ||= this.#validatesReads;
    if (uncertain && !this.#start.certain.has(id)) this.#uncertain = true;
  }

  /** Runs a get or a scan. Without a snapshot, concurrent ones wait for it. */
  async #runRead<T>(read: () => Promise<T>): Promise<T> {
    while (this.#firstRead) await this.#firstRead;
    this.#readsBegun++;
    if (++this.#readsOpen > READS_AT_ONCE)
      await new Promise<void>((resume) => this.#waitingReads.push(resume));
    const takesTime = !this.#at;
    const result = read().finally(() => {
      this.#readsOpen--;
      this.#waitingReads.pop()?.();
      if (takesTime) this.#firstRead = undefined;
    });
    if (takesTime) this.#firstRead = result.catch(() => {});
    return result;
  }

  async #readKey(key: Buffer): Promise<schema.Response> {
    const [known, locks] = [this.#known(key), this.#locksTaken];
    if (known) return known;
    if (this.#sender.ephemeral) return this.#readEphemeral(key, false);
    const body = schema.Read.encode({});
    let found = await this.#read({ kind: Kind.Read, key, value: this.#queueFor(key), body });
    if (this.#showsDueKey(found, found.at)) {
      const [position, { version, at }] = [positionOf(key), found];
      const hasShown = (read: schema.TxnRead) =>
        position.compare(read.from) >= 0 && position.compare(read.to) < 0 && read.at <= at;
      if ([...this.#reads.values()].some(hasShown)) this.#overtake(key); // by a scan
      this.#hasLaterReads = true;
      // The node commits the expiry before it answers at a new timestamp.
      found = await this.#read({ kind: Kind.Read, key, body, at: FRESH });
      if (found.outcome === Outcome.Found && found.version !== version) {
        this.#overtake(key); // a new value does not fit the other reads
        found.outcome = Outcome.NotFound;
      }
    }
    this.#note(key, readOf(positionOf(key), EMPTY, found.at), found.uncertain);
    const first = this.#found.get(toText(key))?.response ?? found;
    if (first.outcome !== found.outcome || first.revision !== found.revision) this.#overtake(key);
    this.#found.set(toText(key), { response: found, locks });
    return found;
  }

  /** Reads the snapshot. The first read gets its timestamp, and a queued read may move it. */
  async #read(request: KeyRequest): Promise<schema.Response> {
    const [at, begun, locks] = [request.at || this.#at, this.#readsBegun, this.#locksTaken];
    // With an age it aborts younger transactions, which may be waiting for its keys.
    const { held } = this.#claims;
    const holdsOthers = held.size > 0 && !held.has(idOf(positionOf(request.key)));
    const hasLocks = this.#start.isReserved || this.#explicit.session || holdsOthers;
    const age = hasLocks ? this.#claims.age : 0n;
    const response = await this.#callQueued({ ...request, age, at: at || FRESH });
    if (response.queued === Queued.Restart) return this.#readWithoutLocks(request, response.value);
    if (!at || at === FRESH) {
      this.#claims.setAge(response.at);
      // The time may be older than a lock that was granted meanwhile.
      if (locks === this.#locksTaken) this.#at ||= response.at;
    } else if (response.queued && response.at !== at) {
      // The leader has not validated the later reads.
      if (begun !== this.#readsBegun || locks !== this.#locksTaken)
        return this.#readWithoutLocks(request, request.key);
      this.#at = response.at;
      for (const read of this.#reads.values()) read.at = this.#at;
    } else response.at = at;
    return response;
  }

  #showsDueKey({ queued, age: mark }: schema.Response, firstSnapshot: bigint): boolean {
    // Keys that keep falling due must not starve a reader, so its first attempt counts.
    if (this.#mode.readOnly && mark >= (this.#claims.age | 0xffffn)) return false;
    return !queued && mark > 0n && mark < firstSnapshot;
  }

  /** The value of the key's read request. Empty: the read does not queue. */
  #queueFor(key: Buffer): Buffer {
    const { age, held } = this.#claims;
    const { certain, hasClaimed } = this.#start;
    if (this.#readsOpen > 1 || this.#reads.size > QUEUED_READS_MAX || certain.size > 0)
      return EMPTY;
    if (!this.#mayWrite || this.#overtaken || this.#ended || this.#start.isReserved) return EMPTY;
    if (this.#mode.readOnly || this.#explicit.session || this.#hasLaterReads) return EMPTY;
    if (held.has(idOf(positionOf(key)))) return EMPTY;
    const earlier = this.#sender.ephemeral ? [] : [...this.#reads.values()];
    return schema.Queue.encode({ age, earlier, locks: held.size, hasClaimed });
  }

  async #callQueued(request: KeyRequest): Promise<schema.Response> {
    const response = await this.#call(request);
    if (response.queued) this.#claims.onQueued(positionOf(request.key), response);
    return response;
  }

  /**
   * Repeats a read that has met a conflict over `key`, at the earlier snapshot. An error would end
   * a program that awaits the read only later, so the commit reports the conflict.
   */
  async #readWithoutLocks(request: KeyRequest, key: Buffer): Promise<schema.Response> {
    this.#mayWrite = false;
    this.#deadline.conflict = key;
    // Once the attempt has ended, the locks belong to its commit or to the next attempt.
    const released = this.#ended || this.#claims.release();
    return (await Promise.all([this.#read({ ...request, value: EMPTY }), released]))[0];
  }

  /** The body will run again, whatever its result. */
  #overtake(key: Buffer): void {
    // A read that the body did not await must not repeat a commit whose outcome is unknown.
    if (!this.#hasSentCommit) this.#overtaken = true;
    this.#deadline.conflict = key;
  }

  #conflictOn(key: Buffer): Conflict {
    this.#overtake(key);
    const text = 'another writer has changed a key that the transaction has read';
    return new Conflict(text, { reason: 'conflict' });
  }

  async #readEphemeral(key: Buffer, checksOnly: boolean): Promise<schema.Response> {
    const found = await this.#callQueued({
      kind: Kind.TxnRead,
      key,
      value: checksOnly ? EMPTY : this.#queueFor(key),
      body: schema.LocalRead.encode({ earlier: [...this.#reads.values()], checksOnly }),
      limit: Number(checksOnly),
    });
    if (found.queued === Queued.Restart) throw this.#conflictOn(found.value);
    this.#claims.age ||= found.age;
    const checked = found.body.length > 0 ? schema.Checked.decode(found.body) : undefined;
    if (checked && !checked.holds) throw this.#conflictOn(checked.conflict);
    const revision = found.outcome === Outcome.Found ? found.revision : -1n;
    const read = readOf(positionOf(key), EMPTY, LATEST, revision);
    this.#note(key, { ...read, identity: identityOf(found) }, false);
    this.#found.set(toText(key), { response: found, locks: 0 });
    return found;
  }

  /** Reads the snapshot, or at a new timestamp if it repeats the pass `first`. */
  async #readPages({ bucket, range }: Part, wanted: number, first?: Pass): Promise<Pass> {
    const body = schema.Range.encode({ ...range, inTransaction: true });
    const found: Pass['found'] = new Map();
    let [cursor, uncertain, hasDueKeys, at] = [EMPTY, false, false, first ? FRESH : 0n];
    do {
      const limit = Math.min(wanted - found.size, PAGE_KEYS);
      const request = { kind: Kind.Range, key: bucket, body, cursor, limit };
      const page = await this.#read({ ...request, at });
      if (this.#showsDueKey(page, (first ?? page).at)) {
        hasDueKeys = true;
        await this.#call(request); // the newest state follows their expiry
      }
      for (const item of page.items) found.set(toText(item.key), [item.key, entryOf(item)]);
      [cursor, uncertain, at] = [page.cursor, uncertain || page.uncertain, page.at];
      if (found.size > ENTRY_KEYS_MAX) this.#deadline.extend(extraMsFor(found.size, 0));
    } while (cursor.length > 0 && found.size < wanted);
    return { at, found, cursor, uncertain, hasDueKeys };
  }

  async #readRange(part: Part, wanted: number): Promise<Pass> {
    const first = await this.#readPages(part, wanted);
    if (!first.hasDueKeys) return first;
    let scan = first;
    for (let round = 1; scan.hasDueKeys && round < DUE_ROUNDS_MAX; round++)
      scan = await this.#readPages(part, wanted, first);
    if (this.#readsBegun === 1 && this.#firstRead && !this.#locksTaken) {
      this.#at = scan.at; // no other read depends on the snapshot
      return scan;
    }
    this.#hasLaterReads = true;
    if (dropExpired(first, scan)) return scan;
    this.#overtake(Buffer.concat([part.bucket, SLASH]));
    return first;
  }

  async #scan(part: Part, limit: number): Promise<Entry[]> {
    const { bucket, low, high, span } = part;
    const own = this.#writes.within(bucket, low, high);
    const wanted = limit + own.length; // own deletions take their place in a page
    const { at, found, cursor, uncertain } = await this.#readRange(part, wanted);
    // The keys behind the last one do not matter to the transaction.
    const isWhole = cursor.length === 0;
    const end = isWhole ? span.to : Buffer.concat([positionIn(bucket, cursor), Buffer.of(0, 2)]);
    if (low.compare(high) < 0)
      this.#note(Buffer.concat([bucket, SLASH]), readOf(span.from, end, at), uncertain);
    for (const write of own) {
      const [name, stored] = [toText(write.key), found.get(toText(write.key))?.[1]];
      found.delete(name);
      if (!write.deletes && (isWhole || write.key.compare(cursor) <= 0))
        found.set(name, [write.key, entryAfter(write, stored)]);
    }
    const sorted = [...found.values()].sort(([a], [b]) => a.compare(b));
    return sorted.slice(0, limit).map(([, entry]) => entry);
  }

  /** After an error of the body. Returns undefined if its reads have held at one instant. */
  async #checkReads(): Promise<Restart | undefined> {
    if (!this.#hasSeveralTimes && !this.#uncertain) return undefined;
    try {
      return await this.#confirm();
    } catch (failure) {
      if (!this.#hasSeveralTimes) return undefined; // it has read one snapshot
      if (!(failure instanceof UnknownOutcome)) throw failure;
      throw new Unavailable('the reads of the transaction could not be checked');
    }
  }

  /** Ends a transaction that has only read. One key alone is linearizable anyway. */
  async #confirm(): Promise<Restart | undefined> {
    const key = this.#anchor;
    if (!key) return undefined;
    if (this.#sender.ephemeral) await this.#readEphemeral(key, true);
    const reads = [...this.#reads.values()];
    if (this.#hasSeveralTimes) return this.#send(new Commit(reads, []));
    const isOneKey = reads.length === 1 && reads[0]!.to.length === 0;
    if (!this.#validatesReads || isOneKey) return undefined;
    // One request confirms only so many reads, and ends no reservation.
    const commit = new Commit(reads, []);
    if (commit.isLarge && (this.#uncertain || this.#start.isReserved)) return this.#send(commit);
    if (!this.#uncertain) return undefined;
    const failures = this.#start.failures + 1;
    const body = schema.Confirm.encode({ at: reads[0]!.at, reads, attempt: failures });
    const confirm = { kind: Kind.Confirm, key, age: this.#claims.age, body };
    const { outcome, version } = await this.#call(confirm);
    if (outcome === Outcome.Done) return undefined;
    return { failures, at: version, certain: new Set(version ? this.#reads.keys() : []) };
  }

  /** Returns undefined if it has committed. */
  async #commit(): Promise<Restart | undefined> {
    await Promise.all(this.#checks);
    if (this.#writes.size === 0 && this.#fences.size === 0) return this.#confirm();
    if (!this.#mayWrite) return FIRST;
    if (this.#reads.size > 0) this.#dateWrites();
    const reads = [...(this.#validatesReads ? this.#reads.values() : []), ...this.#fences.values()];
    const commit = new Commit(reads, [...this.#writes.values()]);
    this.#deadline.extend(commit.extraMs);
    // A timestamp orders it after all transactions that have ended.
    if (!this.#at && this.#reads.size === 0 && !this.#sender.ephemeral)
      this.#claims.setAge((await this.#call({ kind: Kind.Timestamp })).version);
    await this.#writes.attachLeases(this.#call, this.#sender.signal);
    return this.#send(commit);
  }

  /** A write depends on the first read of its key, perhaps in a range. */
  #dateWrites(): void {
    const earlier = [...this.#reads.values()].filter(
      ({ to, at }) => to.length > 0 && at !== this.#at,
    );
    for (const write of this.#writes.values()) {
      const position = positionOf(write.key);
      const read = this.#reads.get(idOf(position));
      [write.at, write.revision] = [read?.at ?? this.#at, read?.revision ?? ANY_REVISION];
      for (const { from, to, at } of earlier)
        if (from.compare(position) <= 0 && position.compare(to) < 0 && (!write.at || at < write.at))
          write.at = at;
    }
  }

  async #send(commit: Commit): Promise<Restart | undefined> {
    if (this.#overtaken) return FIRST; // by a read that the body did not await
    this.#hasSentCommit = true;
    const [claims, { session }] = [this.#claims, this.#explicit];
    // The key only chooses the partition that decides.
    const key = commit.writes[0]?.key ?? this.#anchor ?? SLASH;
    // A large attempt gets its reservation only if it restarts.
    const header = { age: claims.age, session, restarts: !session || commit.isLarge };
    const response = await commit.send(this.#sender, this.#deadline, key, header);
    if (response.outcome !== Outcome.Done) {
      if (response.body[0] === CONFLICT) this.#deadline.conflict = response.body.subarray(1);
      claims.age ||= response.age;
      return { ...FIRST, isReserved: commit.isLarge && response.age > 0n };
    }
    // The commit has released the locks of its writes.
    if (claims.held.size > 0 || session)
      for (const position of commit.writes.map((write) => positionOf(write.key))) {
        claims.held.delete(idOf(position));
        this.#explicit.onWritten(position);
      }
    return undefined;
  }
}
