// The client: operations on keys, and the way to all other features.
import type { AbortOptions } from './aborts';
import { deleteMany, getMany, Items, putMany } from './batches';
import { Dispatcher, Sender, senderFor } from './dispatcher';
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
import { Transaction, TransactionMode } from './transactions';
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
const PUT_OPTIONS = ['ttlMs', 'keepTtl', 'lease', 'ifAbsent', 'ifExists', ...CONDITIONS] as const;

export interface CloseOptions {
  /** With false, locks and leases stay until their ttl is over. Default: true. */
  release?: boolean;
}

export interface ReadOptions extends AbortOptions {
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

export interface RetryOptions extends AbortOptions {
  /**
   * Bounds the whole call. A commit that was sent gets one more second.
   * Without it each request has the client's timeout, and no attempt begins after that time.
   */
  timeoutMs?: number;
}

export interface TransactionOptions extends RetryOptions, TransactionMode {}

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
  async now(options: AbortOptions = {}): Promise<bigint> {
    return (await this.#sender(options).call({ kind: Kind.Timestamp, limit: CLOSED_TIMESTAMP }))
      .version;
  }

  /** Returns undefined if there is no such key. */
  async get(key: string, options: GetOptions = {}): Promise<Entry | undefined> {
    const sender = this.#sender(options, 'at', 'revision');
    const at = versionOf(options);
    const revision =
      options.revision === undefined ? -1n : integer('revision', options.revision, 0n);
    if (at && revision >= 0n) throw new InvalidRequest('at and revision exclude each other');
    const how =
      at || revision >= 0n
        ? { kind: Kind.Read, at, body: schema.Read.encode({ revision }) }
        : { kind: Kind.Get };
    const found = await sender.call({ ...how, key: toBytes(key) });
    if (found.outcome !== Outcome.Found) return undefined;
    const details = found.body.length > 0 ? schema.Details.decode(found.body) : undefined;
    return new Entry(
      key,
      found.value,
      found.revision,
      found.version,
      details?.ttlMs,
      details?.lease,
    );
  }

  /** Returns the key's new revision. Throws ConditionFailed unless all `if` options hold. */
  async put(key: string, value: Value, options: PutOptions = {}): Promise<bigint> {
    const sender = this.#sender(options, ...PUT_OPTIONS);
    return (await writeKey(sender, toBytes(key), toBytes(value), options)).revision;
  }

  /** Returns false if there was no such key. Throws ConditionFailed as put() does. */
  async delete(key: string, options: Conditions = {}): Promise<boolean> {
    const sender = this.#sender(options, ...CONDITIONS);
    const response = await writeKey(sender, toBytes(key), undefined, options);
    return response.outcome === Outcome.Done;
  }

  /** Adds to a decimal 64-bit number and returns the sum. An absent key counts as 0. */
  async add(key: string, amount: Integer = 1, options: AbortOptions = {}): Promise<bigint> {
    const body = schema.Add.encode({ amount: integer('amount', amount) });
    const response = await this.#sender(options).call({ kind: Kind.Add, key: toBytes(key), body });
    return schema.Added.decode(response.body).value;
  }

  /** Lets the key expire in `ttlMs`, or never. Returns false if there is no such key. */
  async extend(key: string, ttlMs: number | null, options: AbortOptions = {}): Promise<boolean> {
    if (ttlMs === undefined)
      throw new InvalidRequest('ttlMs is undefined; pass milliseconds, or null for never');
    const body = schema.Extend.encode({ ttlMs: ttl(ttlMs) });
    const response = await this.#sender(options).call({
      kind: Kind.Extend,
      key: toBytes(key),
      body,
    });
    return response.outcome === Outcome.Done;
  }

  /** Reads the keys in batches, and returns an entry or undefined for each. */
  async getMany(
    keys: Iterable<string>,
    options: AbortOptions = {},
  ): Promise<(Entry | undefined)[]> {
    return getMany(this.#sender(options), keys);
  }

  /** Writes the keys in batches. After UnknownOutcome only some may be written. */
  async putMany(items: Items, options: AbortOptions & { ttlMs?: number } = {}): Promise<void> {
    return putMany(this.#sender(options, 'ttlMs'), items, ttl(options.ttlMs));
  }

  /** Deletes the keys in batches. After UnknownOutcome only some may be deleted. */
  async deleteMany(keys: Iterable<string>, options: AbortOptions = {}): Promise<void> {
    return deleteMany(this.#sender(options), keys);
  }

  /** Yields all keys that begin with `prefix`, in order, as of one moment. */
  async *keys(prefix = '', options: ReadOptions = {}): AsyncGenerator<string, void> {
    const sender = this.#sender(options, 'at');
    const at = versionOf(options) ?? (this.#dispatcher.ephemeral ? 0n : FRESH);
    yield* listKeys(sender, toBytes(prefix), at);
  }

  /**
   * Yields the entries directly in a bucket, in order, as of one moment.
   * The buckets "a" and "a/" hold "a/b", but not "a/b/c".
   */
  async *scan(bucket: string, options: ScanOptions = {}): AsyncGenerator<Entry, void> {
    const sender = this.#sender(options, 'at', 'start', 'end', 'reverse');
    const at = versionOf(options) ?? (this.#dispatcher.ephemeral ? 0n : FRESH);
    const [name, range] = boundsOf(toBytes(bucket), options);
    yield* scanBucket(sender, name, { ...range, descending: options.reverse }, at);
  }

  /** Yields the writes of the key that the cluster still keeps, the newest first. */
  async *history(key: string, options: AbortOptions = {}): AsyncGenerator<Change, void> {
    yield* listHistory(this.#sender(options), toBytes(key));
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
  async leaseInfo(
    lease: Lease | string,
    options: AbortOptions = {},
  ): Promise<LeaseInfo | undefined> {
    return showLease(this.#sender(options), lease);
  }

  /** Ends anybody's lease, and deletes its keys. Returns false if it had ended before. */
  async revoke(lease: Lease | string, options: AbortOptions = {}): Promise<boolean> {
    return revokeLease(this.#sender(options), lease);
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
  async lockInfo(name: string, options: AbortOptions = {}): Promise<LockInfo> {
    const sender = this.#sender(options);
    return (await showLock((request) => sender.call(request), name))[0];
  }

  /** Yields the held locks whose names begin with `prefix`, in order. */
  locks(prefix = '', options: AbortOptions = {}): AsyncGenerator<LockInfo, void> {
    return listLocks(this.#sender(options), prefix);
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
   * An abort frees the locks at once, and does not wait for `body`.
   */
  async transaction<T>(
    body: (transaction: Transaction) => T | Promise<T>,
    options: TransactionOptions = {},
  ): Promise<T> {
    const sender = this.#sender(options, 'isolation', 'locks', 'readOnly', 'timeoutMs');
    return Transaction.run(sender, body, { ...options }, timeoutOf(options));
  }

  /**
   * Runs a script, which sees each parameter as the text `@name`. Throws ScriptError.
   * Conflicts and `timeoutMs` are as in transaction().
   */
  async run(
    script: string,
    parameters: ScriptParameters = {},
    options: RetryOptions = {},
  ): Promise<ScriptResult> {
    return runScript(this.#sender(options, 'timeoutMs'), script, parameters, timeoutOf(options));
  }

  /** Reports all changes that are made after this call has resolved, or after `after`. */
  watch(key: string, options: WatchOptions = {}): Promise<Watch> {
    return Watch.open(this.#dispatcher, key, options);
  }

  /** Checks the options of a call, and returns the sender of its requests. */
  #sender<T extends AbortOptions>(options: T, ...known: (keyof T)[]): Sender {
    checkOptions(options, ...known, 'signal');
    return senderFor(this.#dispatcher, options);
  }
}

function timeoutOf({ timeoutMs }: RetryOptions): number | undefined {
  if (timeoutMs === undefined || timeoutMs === null) return undefined;
  return millis('timeoutMs', timeoutMs, 1, TIMEOUT_MS_MAX);
}

function versionOf(options: ReadOptions): bigint | undefined {
  return options.at === undefined ? undefined : version('at', options.at);
}
