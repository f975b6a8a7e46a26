// The client: operations on keys, and the way to all other features.
import { deleteMany, getMany, Items, putMany } from './batches';
import type { Dispatcher } from './dispatcher';
import { Election } from './elections';
import { InvalidRequest } from './errors';
import { during } from './holds';
import { grantLease, Lease, LeaseInfo, LeaseOptions, revokeLease, showLease } from './leases';
import { Bounds, boundsOf, Change, listHistory, listKeys, scanBucket } from './listings';
import { acquireLock, listLocks, Lock, LockInfo, LockOptions, showLock } from './locks';
import { ClientOptions, dispatcherFor, TIMEOUT_MS_MAX } from './options';
import { CLOSED_TIMESTAMP, FRESH, Kind, Outcome } from './protocol';
import * as schema from './schema';
import { runScript, ScriptParameters, ScriptResult } from './scripts';
import { Sequence } from './sequences';
import { Isolation, Transaction } from './transactions';
import {
  checkOptions,
  Entry,
  integer,
  Integer,
  isRecord,
  millis,
  toBytes,
  ttl,
  Value,
  version,
} from './values';
import { Watch, WatchOptions } from './watches';
import { Conditions, PutOptions, writeKey } from './writes';

const CONDITIONS = ['ifValue', 'ifRevision', 'ifLock'] as const;

export interface CloseOptions {
  /** With false, locks and leases stay until their ttl is over. Default: true. */
  release?: boolean;
}

export interface ReadOptions {
  /** Read as of this version from now(). */
  at?: bigint;
}

export interface GetOptions extends ReadOptions {
  /** Read this earlier revision of the key. */
  revision?: Integer;
}

export interface ScanOptions extends ReadOptions, Bounds {
  reverse?: boolean;
}

export interface RetryOptions {
  /** No further attempt begins after so long. Default: the client's timeout. */
  timeoutMs?: number;
}

export interface TransactionOptions extends RetryOptions {
  /** With 'snapshot' only writes of the same key conflict, which allows write skew. */
  isolation?: Isolation;
}

/** A client of one cluster. It connects at its first request. Calls may run concurrently. */
export class Client {
  readonly #dispatcher: Dispatcher;

  constructor(options: ClientOptions = {}) {
    this.#dispatcher = dispatcherFor(options);
  }

  /**
   * Ends all calls and watches, releases this client's locks and leases, and disconnects.
   * The releases get 3 seconds at most; the holds then expire by their ttl. It never rejects.
   */
  close(options: CloseOptions = {}): Promise<void> {
    // As an event listener it gets arguments that are no options.
    if (!isRecord(options)) return this.#dispatcher.close();
    checkOptions(options, 'release');
    return this.#dispatcher.close(options.release ?? true);
  }

  /** The node that gets the next request whose leader is not known. */
  get endpoint(): string {
    return this.#dispatcher.endpoint;
  }

  /** Returns a version for `at` and `after` between all completed writes and all later ones. */
  async now(): Promise<bigint> {
    return (await this.#dispatcher.call({ kind: Kind.Timestamp, limit: CLOSED_TIMESTAMP })).version;
  }

  /** Returns undefined if there is no such key. */
  async get(key: string, options: GetOptions = {}): Promise<Entry | undefined> {
    checkOptions(options, 'at', 'revision');
    const at = versionOf(options);
    const revision =
      options.revision === undefined ? -1n : integer('revision', options.revision, 0n);
    if (at && revision >= 0n) throw new InvalidRequest('at and revision exclude each other');
    const how =
      at || revision >= 0n
        ? { kind: Kind.Read, at, body: schema.Read.encode({ revision }) }
        : { kind: Kind.Get };
    const found = await this.#dispatcher.call({ ...how, key: toBytes(key) });
    if (found.outcome !== Outcome.Found) return undefined;
    const ttlMs = found.body.length > 0 ? schema.Details.decode(found.body).ttlMs : 0n;
    return new Entry(key, found.value, found.revision, found.version, ttlMs);
  }

  /** Returns the key's new revision. Throws ConditionFailed unless all `if` options hold. */
  async put(key: string, value: Value, options: PutOptions = {}): Promise<bigint> {
    checkOptions(options, 'ttlMs', 'keepTtl', 'lease', 'ifAbsent', 'ifExists', ...CONDITIONS);
    return (await writeKey(this.#dispatcher, toBytes(key), toBytes(value), options)).revision;
  }

  /** Returns false if there was no such key. Throws ConditionFailed as put() does. */
  async delete(key: string, options: Conditions = {}): Promise<boolean> {
    checkOptions(options, ...CONDITIONS);
    const response = await writeKey(this.#dispatcher, toBytes(key), undefined, options);
    return response.outcome === Outcome.Done;
  }

  /** Adds to a decimal 64-bit number and returns the sum. An absent key counts as 0. */
  async add(key: string, amount: Integer = 1): Promise<bigint> {
    const body = schema.Add.encode({ amount: integer('amount', amount) });
    const response = await this.#dispatcher.call({ kind: Kind.Add, key: toBytes(key), body });
    return schema.Added.decode(response.body).value;
  }

  /** Lets the key expire in `ttlMs`, or never. Returns false if there is no such key. */
  async extend(key: string, ttlMs: number | null): Promise<boolean> {
    if (ttlMs === undefined)
      throw new InvalidRequest('ttlMs is undefined; pass milliseconds, or null for never');
    const body = schema.Extend.encode({ ttlMs: ttl(ttlMs) });
    const response = await this.#dispatcher.call({ kind: Kind.Extend, key: toBytes(key), body });
    return response.outcome === Outcome.Done;
  }

  /** Reads the keys in batches, and returns an entry or undefined for each. */
  getMany(keys: Iterable<string>): Promise<(Entry | undefined)[]> {
    return getMany(this.#dispatcher, keys);
  }

  /** Writes the keys in batches. After UnknownOutcome only some may be written. */
  async putMany(items: Items, options: { ttlMs?: number } = {}): Promise<void> {
    checkOptions(options, 'ttlMs');
    return putMany(this.#dispatcher, items, ttl(options.ttlMs));
  }

  /** Deletes the keys in batches. After UnknownOutcome only some may be deleted. */
  async deleteMany(keys: Iterable<string>): Promise<void> {
    return deleteMany(this.#dispatcher, keys);
  }

  /** Yields all keys that begin with `prefix`, in order, as of one moment. */
  async *keys(prefix = '', options: ReadOptions = {}): AsyncGenerator<string, void> {
    checkOptions(options, 'at');
    const at = versionOf(options) ?? (this.#dispatcher.ephemeral ? 0n : FRESH);
    yield* listKeys(this.#dispatcher, toBytes(prefix), at);
  }

  /**
   * Yields the entries directly in a bucket, in order, as of one moment.
   * The buckets "a" and "a/" hold "a/b", but not "a/b/c".
   */
  async *scan(bucket: string, options: ScanOptions = {}): AsyncGenerator<Entry, void> {
    checkOptions(options, 'at', 'start', 'end', 'reverse');
    const at = versionOf(options) ?? (this.#dispatcher.ephemeral ? 0n : FRESH);
    const [name, range] = boundsOf(toBytes(bucket), options);
    yield* scanBucket(this.#dispatcher, name, { ...range, descending: options.reverse }, at);
  }

  /** Yields the writes of the key that the cluster still keeps, the newest first. */
  async *history(key: string): AsyncGenerator<Change, void> {
    yield* listHistory(this.#dispatcher, toBytes(key));
  }

  /** Grants a lease, which renews itself until its release(). It takes keys by put(). */
  lease(options: LeaseOptions = {}): Promise<Lease> {
    return grantLease(this.#dispatcher, options);
  }

  /** Runs `body` under a lease. Throws the error of `body`, or LeaseLost if it ended early. */
  async withLease<T>(
    body: (lease: Lease) => T | Promise<T>,
    options: LeaseOptions = {},
  ): Promise<T> {
    if (typeof body !== 'function')
      throw new InvalidRequest('pass the function first, then the options');
    return during(await this.lease(options), body);
  }

  /** Returns undefined if the lease has ended. */
  leaseInfo(lease: Lease | string): Promise<LeaseInfo | undefined> {
    return showLease(this.#dispatcher, lease);
  }

  /** Ends anybody's lease, and deletes its keys. Returns false if it had ended before. */
  revoke(lease: Lease | string): Promise<boolean> {
    return revokeLease(this.#dispatcher, lease);
  }

  /** Acquires a lock, which renews itself until its release(). Throws LockBusy after `waitMs`. */
  lock(name: string, options: LockOptions = {}): Promise<Lock> {
    return acquireLock(this.#dispatcher, name, options);
  }

  /** Runs `body` under a lock. Throws the error of `body`, or LockLost if the hold ended early. */
  async withLock<T>(
    name: string,
    body: (lock: Lock) => T | Promise<T>,
    options: LockOptions = {},
  ): Promise<T> {
    return during(await this.lock(name, options), body);
  }

  /** Returns the lock's holders and the number of its waiters. */
  async lockInfo(name: string): Promise<LockInfo> {
    return (await showLock(this.#dispatcher, name))[0];
  }

  /** Yields the held locks whose names begin with `prefix`, in order. */
  locks(prefix = ''): AsyncGenerator<LockInfo, void> {
    return listLocks(this.#dispatcher, prefix);
  }

  /** Returns a handle of the election, without a request. */
  election(name: string): Election {
    return new Election(this.#dispatcher, name);
  }

  /** Returns a handle of the sequence, without a request. */
  sequence(name: string): Sequence {
    return new Sequence(this.#dispatcher, name);
  }

  /**
   * Runs `body` as a transaction and returns its result. After a conflict `body` runs
   * again, until the timeout: then Conflict is thrown. An error from `body` discards its writes.
   */
  async transaction<T>(
    body: (transaction: Transaction) => T | Promise<T>,
    options: TransactionOptions = {},
  ): Promise<T> {
    checkOptions(options, 'isolation', 'timeoutMs');
    const { isolation = 'serializable' } = options;
    return Transaction.run(this.#dispatcher, body, isolation, this.#timeoutMs(options));
  }

  /**
   * Runs a script, which sees each parameter as the text `@name`. Throws ScriptError.
   * Conflicts are retried as in transaction().
   */
  async run(
    script: string,
    parameters: ScriptParameters = {},
    options: RetryOptions = {},
  ): Promise<ScriptResult> {
    checkOptions(options, 'timeoutMs');
    return runScript(this.#dispatcher, script, parameters, this.#timeoutMs(options));
  }

  /** Reports all changes that are made after this call has resolved, or after `after`. */
  watch(key: string, options: WatchOptions = {}): Promise<Watch> {
    return Watch.open(this.#dispatcher, key, options);
  }

  #timeoutMs(options: RetryOptions): number {
    return millis('timeoutMs', options.timeoutMs ?? this.#dispatcher.timeoutMs, 1, TIMEOUT_MS_MAX);
  }
}

function versionOf(options: ReadOptions): bigint | undefined {
  return options.at === undefined ? undefined : version('at', options.at);
}
