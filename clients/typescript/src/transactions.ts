// Transactions, by the protocol of kahuna/txn/attempt.h.
//
// All reads see one snapshot. The commit writes only if the reads still hold.
// A transaction that only reads ends without a request, unless a read was uncertain
// (kahuna/node/transactions/read_confirmation.h). Ephemeral keys have no snapshots, so each of
// their reads checks the earlier ones. Contended keys are locked (claims.ts).
import { Claims, QUEUED_READS_MAX } from './claims';
import { Dispatcher, PartialRequest } from './dispatcher';
import { Conflict, InvalidRequest, LockLost } from './errors';
import { Bounds, boundsOf, entryOf, PAGE_KEYS } from './listings';
import { lockKey, showLock } from './locks';
import { bucketOf, idOf, positionIn, positionOf, SLASH } from './positions';
import { FRESH, Kind, LATEST, Outcome, Queued } from './protocol';
import { randomBytes } from './runtime';
import * as schema from './schema';
import { EMPTY } from './tables';
import { Commit, KEYS_MAX, tooLarge } from './uploads';
import { checkOptions, Entry, integer, Integer, toBytes, toText, ttl, Value } from './values';

const ATTEMPT_MS_MAX = 300_000;
/** Further reads wait, so that their timeouts do not run in a queue. */
const READS_AT_ONCE = 512;
const ANY_REVISION = -2n;
const KEEPS_EXPIRY = 1; // partition::Keeps
const CONFLICT = 4; // partition::Verdict; the key follows

type KeyRequest = PartialRequest & { key: Buffer };

export type Isolation = 'serializable' | 'snapshot';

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

function readOf(from: Buffer, to: Buffer, at: bigint, revision = ANY_REVISION): schema.TxnRead {
  return { from, to, at, revision, hasSum: false, sum: 0n, identity: 0n };
}

/** As in kahuna/partition/format/identity.h. */
function identityOf(found: schema.Response): bigint {
  if (found.outcome !== Outcome.Found) return found.revision + 2n;
  const details = found.body.length > 0 ? schema.Checked.decode(found.body) : undefined;
  return details?.ttlMs ? details.identity : found.version;
}

/** One attempt of Client.transaction(). Reads see its own writes, and may run concurrently. */
export class Transaction {
  readonly #dispatcher: Dispatcher;
  readonly #isSerializable: boolean;
  readonly #start: Restart;
  readonly #claims: Claims;
  readonly #reads = new Map<string, schema.TxnRead>();
  readonly #locks = new Map<string, schema.TxnRead>();
  readonly #found = new Map<string, schema.Response>();
  readonly #writes = new Map<string, schema.Write>();
  readonly #checks: Promise<void>[] = [];
  /** The snapshot. 0: it has none. */
  #at: bigint;
  #firstRead?: Promise<unknown>;
  #readsBegun = 0;
  #readsOpen = 0;
  readonly #waitingReads: (() => void)[] = [];
  #anchor?: Buffer;
  #uncertain = false;
  #overtaken = false;
  #mayWrite = true;
  #ended = false;
  #hasSentCommit = false;

  private constructor(
    dispatcher: Dispatcher,
    isSerializable: boolean,
    start: Restart,
    claims: Claims,
  ) {
    this.#dispatcher = dispatcher;
    this.#isSerializable = isSerializable;
    this.#start = start;
    this.#claims = claims;
    this.#at = start.at;
  }

  /** @internal */
  static async run<T>(
    dispatcher: Dispatcher,
    body: (transaction: Transaction) => T | Promise<T>,
    isolation: Isolation,
    timeoutMs: number,
  ): Promise<T> {
    if (isolation !== 'serializable' && isolation !== 'snapshot')
      throw new InvalidRequest(`isolation is ${isolation}; pass 'serializable' or 'snapshot'`);
    const claims = new Claims(dispatcher, timeoutMs);
    try {
      for (let start = FIRST; ;) {
        const attempt = new Transaction(dispatcher, isolation === 'serializable', start, claims);
        const ended = await attempt.#attempt(body);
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
    const { runtime } = this.#dispatcher;
    const began = runtime.now();
    try {
      const result = await (async () => body(this))().finally(() => (this.#ended = true));
      if (runtime.now() - began > ATTEMPT_MS_MAX)
        throw new Conflict(`the transaction took more than ${ATTEMPT_MS_MAX} ms; do it in parts`);
      if (this.#overtaken) return FIRST;
      return (await this.#commit()) ?? { result };
    } catch (error) {
      if (!this.#overtaken) throw error;
      return FIRST;
    }
  }

  async #awaitRestart(next: Restart): Promise<Restart> {
    if (next.isReserved) this.#claims.isReserved = true;
    // A reader whose confirmation has failed gets a certain snapshot, and needs no locks.
    if (next.failures > 0 || next.isReserved) {
      await this.#claims.pause();
      return next;
    }
    const { ephemeral } = this.#dispatcher;
    for (const { key } of this.#writes.values())
      this.#claims.want({ from: positionOf(key), to: EMPTY }, true);
    if (this.#isSerializable || ephemeral || !this.#mayWrite)
      for (const read of this.#reads.values()) this.#claims.want(read, false);
    const at = await this.#claims.awaitTurn();
    return at === undefined ? next : { ...next, at: ephemeral ? 0n : at, hasClaimed: true };
  }

  /** Returns undefined if there is no such key. */
  async get(key: string): Promise<Entry | undefined> {
    const name = this.#name(key);
    const own = this.#writes.get(toText(name));
    if (own) return own.deletes ? undefined : new Entry(key, toBytes(own.value), -1n, 0n, own.ttlMs);
    const { outcome, value, revision, version, body } = await this.look(name);
    if (outcome !== Outcome.Found) return undefined;
    const details = this.#dispatcher.ephemeral ? schema.Checked : schema.Details;
    const ttlMs = body.length > 0 ? details.decode(body).ttlMs : 0n;
    return new Entry(key, value, revision, version, ttlMs);
  }

  /**
   * Returns the first `limit` entries of a bucket, as Client.scan() yields them.
   * A key that another writer adds to the range makes a serializable transaction run again.
   */
  async scan(bucket: string, options: Bounds & { limit?: number } = {}): Promise<Entry[]> {
    checkOptions(options, 'start', 'end', 'limit');
    if (this.#dispatcher.ephemeral)
      throw new InvalidRequest('ephemeral keys have no snapshots; read their bucket in a script');
    const limit =
      options.limit === undefined ? Infinity : Number(integer('limit', options.limit, 1n));
    const [given, range] = boundsOf(this.#name(bucket), options);
    let name = given;
    const scan = () => this.#runRead(() => this.#scan(name, range, limit));
    let entries = await scan();
    // "a/" means "a", unless it has keys such as "a//1".
    while (entries.length === 0 && name.at(-1) === SLASH[0] && !options.start && !options.end) {
      name = name.subarray(0, -1);
      entries = await scan();
    }
    return entries;
  }

  /** Writes the key at the commit. It expires `ttlMs` later. */
  put(key: string, value: Value, options: { ttlMs?: number } = {}): void {
    checkOptions(options, 'ttlMs');
    this.write(this.#name(key), toBytes(value), ttl(options.ttlMs));
  }

  /** Deletes the key at the commit. */
  delete(key: string): void {
    this.write(this.#name(key), undefined);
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
    if (this.#dispatcher.ephemeral || lock.ephemeral)
      throw new InvalidRequest('only durable locks can guard writes, and only durable keys');
    const token = integer('token', lock.token);
    this.#name(lock.name);
    const [{ holders }, revision] = await showLock(this.#dispatcher, lock.name);
    if (!holders.some((holder) => holder.token === token))
      throw new LockLost(`the lock '${lock.name}' is not held with the token ${token}`);
    // As in kahuna/partition/format/fence.h.
    const read = readOf(positionOf(lockKey(lock.name)), EMPTY, LATEST, revision);
    this.#locks.set(`${token} ${lock.name}`, { ...read, identity: token + 1n });
  }

  /** @internal The stored state of a key. A deleted key has a revision too. */
  async look(key: Buffer): Promise<schema.Response> {
    return this.#found.get(toText(key)) ?? this.#runRead(() => this.#readKey(key));
  }

  /** @internal Without a value, it deletes the key. */
  write(key: Buffer, value: Buffer | undefined, ttlMs = 0n, keepTtl = false): void {
    const write = {
      key,
      value: value ?? EMPTY,
      deletes: !value,
      ttlMs,
      keeps: keepTtl ? KEEPS_EXPIRY : 0,
      flushable: false,
      identity: 0n,
      follows: false,
      events: EMPTY,
    };
    this.#writes.set(toText(key), { ...write, at: 0n, revision: ANY_REVISION });
  }

  #name(key: string): Buffer {
    if (this.#ended)
      throw new InvalidRequest(
        'the transaction has ended; await all of its work inside its function',
      );
    return toBytes(key);
  }

  #note(key: Buffer, read: schema.TxnRead, uncertain: boolean): void {
    const id = idOf(read.from, read.to);
    if (this.#reads.size >= KEYS_MAX && !this.#reads.has(id))
      throw tooLarge('reads', `${KEYS_MAX} keys and ranges`);
    this.#anchor ??= key;
    this.#reads.set(id, read);
    if (uncertain && !this.#start.certain.has(id)) this.#uncertain = true;
  }

  /** Runs a get or a scan. Without a snapshot, concurrent ones wait for it. */
  async #runRead<T>(read: () => Promise<T>): Promise<T> {
    while (this.#firstRead) await this.#firstRead;
    this.#readsBegun++;
    if (++this.#readsOpen > READS_AT_ONCE)
      await new Promise<void>((resume) => this.#waitingReads.push(resume));
    const result = read().finally(() => {
      this.#readsOpen--;
      this.#waitingReads.pop()?.();
      this.#firstRead = undefined;
    });
    if (!this.#at) this.#firstRead = result.catch(() => {});
    return result;
  }

  async #readKey(key: Buffer): Promise<schema.Response> {
    const known = this.#found.get(toText(key));
    if (known) return known;
    if (this.#dispatcher.ephemeral) return this.#readEphemeral(key, false);
    const body = schema.Read.encode({});
    const found = await this.#read({ kind: Kind.Read, key, value: this.#queueFor(key), body });
    this.#note(key, readOf(positionOf(key), EMPTY, this.#at), found.uncertain);
    this.#found.set(toText(key), found);
    return found;
  }

  /** Reads the snapshot. The first read gets its timestamp, and a queued read may move it. */
  async #read(request: KeyRequest): Promise<schema.Response> {
    const begun = this.#readsBegun;
    const age = this.#start.isReserved ? this.#claims.age : 0n;
    const response = await this.#callQueued({ ...request, age, at: this.#at || FRESH });
    if (response.queued === Queued.Restart) return this.#readWithoutLocks(request, response.value);
    if (!this.#at) {
      this.#at = response.at;
      this.#assignAge(response.at);
    } else if (response.queued && response.at !== this.#at) {
      // The leader has not validated the later reads.
      if (begun !== this.#readsBegun) return this.#readWithoutLocks(request, request.key);
      this.#at = response.at;
      for (const read of this.#reads.values()) read.at = this.#at;
    }
    return response;
  }

  /** Many transactions begin at one moment, but their ages must differ. */
  #assignAge(now: bigint): void {
    const tie = BigInt(randomBytes(this.#dispatcher.runtime, 2).readUInt16LE());
    this.#claims.age ||= (now & ~0xffffn) | tie;
  }

  /** The value of the key's read request. Empty: the read does not queue. */
  #queueFor(key: Buffer): Buffer {
    const { age, held } = this.#claims;
    const { certain, hasClaimed } = this.#start;
    if (this.#readsOpen > 1 || this.#reads.size > QUEUED_READS_MAX || certain.size > 0)
      return EMPTY;
    if (!this.#mayWrite || this.#overtaken || this.#ended || this.#start.isReserved) return EMPTY;
    if (held.has(idOf(positionOf(key)))) return EMPTY;
    const earlier = this.#dispatcher.ephemeral ? [] : [...this.#reads.values()];
    return schema.Queue.encode({ age, earlier, locks: held.size, hasClaimed });
  }

  async #callQueued(request: KeyRequest): Promise<schema.Response> {
    const response = await this.#dispatcher.call(request);
    if (response.queued) this.#claims.onQueued(positionOf(request.key), response);
    return response;
  }

  /**
   * Repeats a read that has met a conflict over `key`, at the earlier snapshot. An error would end
   * a program that awaits the read only later, so the commit reports the conflict.
   */
  async #readWithoutLocks(request: KeyRequest, key: Buffer): Promise<schema.Response> {
    this.#mayWrite = false;
    this.#claims.conflict = key;
    // Once the attempt has ended, the locks belong to its commit or to the next attempt.
    const released = this.#ended || this.#claims.release();
    return (await Promise.all([this.#read({ ...request, value: EMPTY }), released]))[0];
  }

  #conflictOn(key: Buffer): Conflict {
    // A read that the body did not await must not repeat a commit whose outcome is unknown.
    if (!this.#hasSentCommit) this.#overtaken = true;
    this.#claims.conflict = key;
    return new Conflict('another writer has changed a key that the transaction has read');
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
    const checked = found.body.length > 0 ? schema.Checked.decode(found.body) : undefined;
    if (checked && !checked.holds) throw this.#conflictOn(checked.conflict);
    const revision = found.outcome === Outcome.Found ? found.revision : -1n;
    const read = readOf(positionOf(key), EMPTY, LATEST, revision);
    this.#note(key, { ...read, identity: identityOf(found) }, false);
    this.#found.set(toText(key), found);
    return found;
  }

  async #scan(
    bucket: Buffer,
    range: { from: Buffer; to: Buffer },
    limit: number,
  ): Promise<Entry[]> {
    const low = range.from.length > 0 ? range.from : Buffer.concat([bucket, SLASH]);
    const high = range.to.length > 0 ? range.to : Buffer.concat([bucket, toBytes('0')]);
    const own = [...this.#writes.values()].filter(
      ({ key }) => low.compare(key) <= 0 && key.compare(high) < 0 && bucketOf(key).equals(bucket),
    );
    const wanted = limit + own.length; // own deletions take their place in a page
    const request = {
      kind: Kind.Range,
      key: bucket,
      body: schema.Range.encode({ ...range, inTransaction: true }),
    };
    const found = new Map<string, [Buffer, Entry]>();
    let [cursor, uncertain] = [EMPTY, false];
    do {
      const page = await this.#read({
        ...request,
        cursor,
        limit: Math.min(wanted - found.size, PAGE_KEYS),
      });
      for (const item of page.items) found.set(toText(item.key), [item.key, entryOf(item)]);
      [cursor, uncertain] = [page.cursor, uncertain || page.uncertain];
    } while (cursor.length > 0 && found.size < wanted);
    // The keys behind the last one do not matter to the transaction.
    const isWhole = cursor.length === 0;
    const end = isWhole
      ? positionIn(bucket, high)
      : Buffer.concat([positionIn(bucket, cursor), Buffer.of(0, 2)]);
    if (low.compare(high) < 0)
      this.#note(
        Buffer.concat([bucket, SLASH]),
        readOf(positionIn(bucket, low), end, this.#at),
        uncertain,
      );
    for (const { key, value, deletes, ttlMs } of own) {
      found.delete(toText(key));
      if (!deletes && (isWhole || key.compare(cursor) <= 0))
        found.set(toText(key), [key, new Entry(toText(key), toBytes(value), -1n, 0n, ttlMs)]);
    }
    const sorted = [...found.values()].sort(([a], [b]) => a.compare(b));
    return sorted.slice(0, limit).map(([, entry]) => entry);
  }

  /** Ends a transaction that has only read. One key alone is linearizable anyway. */
  async #confirm(key: Buffer): Promise<Restart | undefined> {
    if (this.#dispatcher.ephemeral && this.#anchor) await this.#readEphemeral(key, true);
    const isOneKey = this.#reads.size === 1 && this.#found.size === 1;
    if (!this.#isSerializable || isOneKey) return undefined;
    // One request confirms only so many reads, and ends no reservation.
    const commit = new Commit([...this.#reads.values()], []);
    if (commit.isLarge && (this.#uncertain || this.#start.isReserved))
      return this.#send(commit, key);
    if (!this.#uncertain) return undefined;
    const [at, age] = [this.#at, this.#claims.age];
    const failures = this.#start.failures + 1;
    const body = schema.Confirm.encode({ at, reads: [...this.#reads.values()], attempt: failures });
    const confirm = { kind: Kind.Confirm, key, age, body };
    const { outcome, version } = await this.#dispatcher.call(confirm);
    if (outcome === Outcome.Done) return undefined;
    return { failures, at: version, certain: new Set(version ? this.#reads.keys() : []) };
  }

  /** Returns undefined if it has committed. */
  async #commit(): Promise<Restart | undefined> {
    await Promise.all(this.#checks);
    if (this.#writes.size === 0 && this.#locks.size === 0)
      return this.#confirm(this.#anchor ?? SLASH);
    if (!this.#mayWrite) return FIRST;
    // A timestamp orders it after all transactions that have ended.
    if (!this.#at && !this.#dispatcher.ephemeral)
      this.#assignAge((await this.#dispatcher.call({ kind: Kind.Timestamp })).version);
    const writes = [...this.#writes.values()].map((write) => {
      if (this.#reads.size === 0) return write;
      const read = this.#reads.get(idOf(positionOf(write.key)));
      if (read) return { ...write, at: read.at, revision: read.revision };
      return { ...write, at: this.#at };
    });
    // The key only chooses the partition that decides.
    const key = writes[0]?.key ?? this.#anchor ?? SLASH;
    const validates = this.#isSerializable || this.#dispatcher.ephemeral;
    const reads = [...(validates ? this.#reads.values() : []), ...this.#locks.values()];
    return this.#send(new Commit(reads, writes), key);
  }

  async #send(commit: Commit, key: Buffer): Promise<Restart | undefined> {
    this.#hasSentCommit = true;
    const response = await commit.send(this.#dispatcher, key, this.#claims.age);
    if (response.outcome !== Outcome.Done) {
      if (response.body[0] === CONFLICT) this.#claims.conflict = response.body.subarray(1);
      this.#claims.age ||= response.age;
      this.#claims.backoff.extend(commit.extraMs);
      return { ...FIRST, isReserved: commit.isLarge && response.age > 0n };
    }
    // The commit has released the locks of its writes.
    const { held } = this.#claims;
    if (held.size > 0)
      for (const write of this.#writes.values()) held.delete(idOf(positionOf(write.key)));
    return undefined;
  }
}
