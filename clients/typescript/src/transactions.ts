// Optimistic transactions, by the protocol of kahuna/txn/attempt.h.
//
// All reads see one snapshot. The commit is one request, which writes only if the reads still hold.
// A transaction that only reads ends without a request, unless a read was uncertain
// (kahuna/node/transactions/read_confirmation.h). Ephemeral keys have no snapshots, so each of
// their reads checks the earlier ones.
import { attempts, Dispatcher } from './dispatcher';
import { Conflict, InvalidRequest, LockLost } from './errors';
import { Bounds, boundsOf, entryOf, PAGE_KEYS } from './listings';
import { lockKey, showLock } from './locks';
import { bucketOf, positionIn, positionOf, SLASH } from './positions';
import { Kind, LATEST, Outcome } from './protocol';
import { randomBytes } from './runtime';
import * as schema from './schema';
import { EMPTY } from './tables';
import { checkOptions, Entry, integer, Integer, toBytes, toText, ttl, Value } from './values';

const ATTEMPT_MS_MAX = 300_000;
const ANY_REVISION = -2n;
const KEEPS_EXPIRY = 1; // partition::Keeps

export type Isolation = 'serializable' | 'snapshot';

/** A Lock, or a lock's name and a token. */
export interface Fence {
  readonly name: string;
  readonly token: Integer;
  readonly ephemeral?: boolean;
}

/** The start of the next attempt. */
interface Restart {
  /** An older transaction has priority. 0: this attempt is the first. */
  age: bigint;
  /** Of confirmations. */
  failures: number;
  /** 0: the attempt takes a new timestamp. */
  at: bigint;
  /** Reads that need no confirmation at `at`. */
  certain: ReadonlySet<string>;
}
const FIRST: Restart = { age: 0n, failures: 0, at: 0n, certain: new Set() };

function readOf(from: Buffer, to: Buffer, at: bigint, revision = ANY_REVISION): schema.TxnRead {
  return { from, to, at, revision, hasSum: false, sum: 0n, identity: 0n };
}

/** As in kahuna/partition/identity.h. */
function identityOf(found: schema.Response): bigint {
  if (found.outcome !== Outcome.Found) return found.revision + 2n;
  const details = found.body.length > 0 ? schema.Checked.decode(found.body) : undefined;
  return details?.ttlMs ? details.identity : found.version;
}

function idOf(from: Buffer, to = EMPTY): string {
  return `${from.toString('hex')}-${to.toString('hex')}`;
}

/** One attempt of Client.transaction(). Reads see its own writes, and may run concurrently. */
export class Transaction {
  readonly #dispatcher: Dispatcher;
  readonly #isSerializable: boolean;
  readonly #start: Restart;
  readonly #reads = new Map<string, schema.TxnRead>();
  readonly #locks = new Map<string, schema.TxnRead>();
  readonly #found = new Map<string, schema.Response>();
  readonly #writes = new Map<string, schema.Write>();
  readonly #checks: Promise<void>[] = [];
  #lastRead: Promise<unknown> = Promise.resolve();
  #anchor?: Buffer;
  #uncertain = false;
  #overtaken = false;
  #ended = false;

  private constructor(dispatcher: Dispatcher, isSerializable: boolean, start: Restart) {
    this.#dispatcher = dispatcher;
    this.#isSerializable = isSerializable;
    this.#start = start;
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
    const { runtime } = dispatcher;
    let start = FIRST;
    for await (const _ of attempts(runtime, timeoutMs)) {
      const began = runtime.now();
      if (!dispatcher.ephemeral) {
        const at = start.at || (await dispatcher.ask({ kind: Kind.Timestamp })).version;
        // Many transactions begin at one moment, but their ages must differ.
        const age = start.age || (at & ~0xffffn) | BigInt(randomBytes(runtime, 2).readUInt16LE());
        start = { ...start, at, age };
      }
      const transaction = new Transaction(dispatcher, isolation === 'serializable', start);
      try {
        const result = await (async () => body(transaction))().finally(
          () => (transaction.#ended = true),
        );
        if (runtime.now() - began > ATTEMPT_MS_MAX)
          throw new Conflict(`the transaction took more than ${ATTEMPT_MS_MAX} ms; do it in parts`);
        const next = transaction.#overtaken ? FIRST : await transaction.#commit();
        if (!next) return result;
        start = next;
      } catch (error) {
        if (!transaction.#overtaken) throw error;
      }
    }
    throw new Conflict(
      `other writers overtook the transaction for ${timeoutMs} ms; nothing was written`,
    );
  }

  /** Returns undefined if there is no such key. */
  async get(key: string): Promise<Entry | undefined> {
    const name = this.#name(key);
    const own = this.#writes.get(toText(name));
    if (own) return own.deletes ? undefined : new Entry(key, toBytes(own.value), -1n);
    const { outcome, value, revision, version } = await this.look(name);
    return outcome === Outcome.Found ? new Entry(key, value, revision, version) : undefined;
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
    let entries = await this.#scan(name, range, limit);
    // "a/" means "a", unless it has keys such as "a//1".
    while (entries.length === 0 && name.at(-1) === SLASH[0] && !options.start && !options.end)
      entries = await this.#scan((name = name.subarray(0, -1)), range, limit);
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
    // As in kahuna/partition/fence.h.
    const read = readOf(positionOf(lockKey(lock.name)), EMPTY, LATEST, revision);
    this.#locks.set(`${token} ${lock.name}`, { ...read, identity: token + 1n });
  }

  /** @internal The stored state of a key. A deleted key has a revision too. */
  async look(key: Buffer): Promise<schema.Response> {
    const known = this.#found.get(toText(key));
    if (known) return known;
    if (this.#dispatcher.ephemeral) {
      const read = this.#lastRead.then(() => this.#readEphemeral(key, false));
      this.#lastRead = read.catch(() => {});
      return read;
    }
    const { at, age } = this.#start;
    const found = await this.#dispatcher.ask({
      kind: Kind.Read,
      key,
      at,
      age,
      body: schema.Read.encode({}),
    });
    this.#note(key, readOf(positionOf(key), EMPTY, at), found.uncertain);
    this.#found.set(toText(key), found);
    return found;
  }

  /** @internal Without a value, it deletes the key. */
  write(key: Buffer, value: Buffer | undefined, ttlMs = 0n, keepTtl = false): void {
    const write = {
      key,
      value: value ?? EMPTY,
      deletes: !value,
      ttlMs,
      keeps: keepTtl ? KEEPS_EXPIRY : 0,
      fromRedis: false,
      identity: 0n,
    };
    this.#writes.set(toText(key), { ...write, at: this.#start.at, revision: ANY_REVISION });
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
    this.#anchor ??= key;
    this.#reads.set(id, read);
    if (uncertain && !this.#start.certain.has(id)) this.#uncertain = true;
  }

  async #readEphemeral(key: Buffer, checksOnly: boolean): Promise<schema.Response> {
    const body = schema.Near.encode({ earlier: [...this.#reads.values()], checksOnly });
    const found = await this.#dispatcher.ask({
      kind: Kind.TxnRead,
      key,
      body,
      limit: Number(checksOnly),
    });
    if (found.body.length > 0 && !schema.Checked.decode(found.body).holds) {
      this.#overtaken = true;
      throw new Conflict('another writer has changed a key that the transaction has read');
    }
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
    const { at, age } = this.#start;
    const request = {
      kind: Kind.Range,
      key: bucket,
      at,
      age,
      body: schema.Range.encode({ ...range, inTransaction: true }),
    };
    const found = new Map<string, [Buffer, Entry]>();
    let [cursor, uncertain] = [EMPTY, false];
    do {
      const page = await this.#dispatcher.ask({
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
        readOf(positionIn(bucket, low), end, at),
        uncertain,
      );
    for (const { key, value, deletes } of own) {
      found.delete(toText(key));
      if (!deletes && (isWhole || key.compare(cursor) <= 0))
        found.set(toText(key), [key, new Entry(toText(key), toBytes(value), -1n)]);
    }
    const sorted = [...found.values()].sort(([a], [b]) => a.compare(b));
    return sorted.slice(0, limit).map(([, entry]) => entry);
  }

  /** Ends a transaction that has only read. One key alone is linearizable anyway. */
  async #confirm(key: Buffer): Promise<Restart | undefined> {
    if (this.#dispatcher.ephemeral && this.#anchor) await this.#readEphemeral(key, true);
    const isOneKey = this.#reads.size === 1 && this.#found.size === 1;
    if (!this.#uncertain || !this.#isSerializable || isOneKey) return undefined;
    const { at, age } = this.#start;
    const failures = this.#start.failures + 1;
    const body = schema.Confirm.encode({ at, reads: [...this.#reads.values()], attempt: failures });
    const { outcome, version } = await this.#dispatcher.ask({ kind: Kind.Confirm, key, age, body });
    if (outcome === Outcome.Done) return undefined;
    return { age, failures, at: version, certain: new Set(version ? this.#reads.keys() : []) };
  }

  /** Returns undefined if it has committed. */
  async #commit(): Promise<Restart | undefined> {
    await Promise.all(this.#checks);
    const writes = [...this.#writes.values()].map((write) => {
      const read = this.#reads.get(idOf(positionOf(write.key)));
      if (read) return { ...write, at: read.at, revision: read.revision };
      return this.#reads.size > 0 ? write : { ...write, at: 0n };
    });
    // The key only chooses the partition that decides.
    const key = writes[0]?.key ?? this.#anchor ?? SLASH;
    if (writes.length === 0 && this.#locks.size === 0) return this.#confirm(key);
    const validates = this.#isSerializable || this.#dispatcher.ephemeral;
    const reads = [...(validates ? this.#reads.values() : []), ...this.#locks.values()];
    const { age } = this.#start;
    const body = schema.Transaction.encode({ age, reads, writes });
    const { outcome } = await this.#dispatcher.ask({ kind: Kind.Commit, key, body });
    return outcome === Outcome.Done ? undefined : { ...FIRST, age };
  }
}
