// The client: operations on keys, and the way to all other features.
import type { Dispatcher, Question } from './dispatcher';
import { ConditionFailed, InvalidRequest } from './errors';
import { listKeys, scanBucket } from './listings';
import { Lock, LockOptions } from './locks';
import { ClientOptions, dispatcherFor, TIMEOUT_MS_MAX } from './options';
import { FRESH, Kind, Outcome } from './protocol';
import * as schema from './schema';
import { runScript, ScriptParameters, ScriptResult } from './scripts';
import { Sequence } from './sequences';
import { Transaction } from './transactions';
import {
  checkOptions,
  Entry,
  integer,
  Integer,
  millis,
  toBytes,
  ttl,
  Value,
  version,
} from './values';
import { Watch, WatchOptions } from './watches';

const [IF_EXISTS, IF_ABSENT, IF_VALUE, IF_REVISION] = [1, 2, 4, 8];

export interface ReadOptions {
  /** Read as of this version from now(). */
  at?: bigint;
}

export interface Conditions {
  ifValue?: Value;
  ifRevision?: Integer;
}

export interface PutOptions extends Conditions {
  /** The key expires after so long. Default: never. */
  ttlMs?: number;
  /** The key expires when it would have anyway. */
  keepTtl?: boolean;
  ifAbsent?: boolean;
  ifExists?: boolean;
}

export interface RetryOptions {
  /** No further attempt begins after so long. Default: the client's timeout. */
  timeoutMs?: number;
}

/** A client of one cluster. It connects at its first request. Calls may run concurrently. */
export class Client {
  readonly #dispatcher: Dispatcher;

  constructor(options: ClientOptions = {}) {
    this.#dispatcher = dispatcherFor(options);
  }

  /** Closes the connections and ends all watches. Locks that are still held expire. */
  close(): void {
    this.#dispatcher.close();
  }

  /** The node that gets the next request. */
  get endpoint(): string {
    return this.#dispatcher.endpoint;
  }

  /** Returns a version for `at` and `after` that follows all completed writes. */
  async now(): Promise<bigint> {
    return (await this.#dispatcher.ask({ kind: Kind.Timestamp })).version;
  }

  /** Returns undefined if there is no such key. */
  async get(key: string, options: ReadOptions = {}): Promise<Entry | undefined> {
    const at = versionOf(options);
    const how = at ? { kind: Kind.Read, at, body: schema.Read.encode({}) } : { kind: Kind.Get };
    const { outcome, value, revision } = await this.#dispatcher.ask({ ...how, key: toBytes(key) });
    return outcome === Outcome.Found ? new Entry(key, value, revision) : undefined;
  }

  /** Returns the key's new revision. Throws ConditionFailed unless all `if` options hold. */
  async put(key: string, value: Value, options: PutOptions = {}): Promise<bigint> {
    checkOptions(options, 'ttlMs', 'keepTtl', 'ifAbsent', 'ifExists', 'ifValue', 'ifRevision');
    const expiry = { ttlMs: ttl(options.ttlMs), keepTtl: options.keepTtl };
    if (expiry.ttlMs && expiry.keepTtl)
      throw new InvalidRequest('ttlMs and keepTtl exclude each other');
    if (options.ifAbsent && options.ifExists)
      throw new InvalidRequest('ifAbsent and ifExists exclude each other');
    const body = expiry.ttlMs || expiry.keepTtl ? schema.Put.encode(expiry) : undefined;
    const request = {
      kind: body ? Kind.Put : Kind.Set,
      key: toBytes(key),
      value: toBytes(value),
      body,
    };
    return (await this.#writeIf(request, options)).revision;
  }

  /** Returns false if there was no such key. Throws ConditionFailed as put() does. */
  async delete(key: string, options: Conditions = {}): Promise<boolean> {
    checkOptions(options, 'ifValue', 'ifRevision');
    const response = await this.#writeIf({ kind: Kind.Delete, key: toBytes(key) }, options);
    return response.outcome === Outcome.Done;
  }

  /** Adds to a decimal 64-bit number and returns the sum. An absent key counts as 0. */
  async add(key: string, amount: Integer = 1): Promise<bigint> {
    const body = schema.Add.encode({ amount: integer('amount', amount) });
    const response = await this.#dispatcher.ask({ kind: Kind.Add, key: toBytes(key), body });
    return schema.Added.decode(response.body).value;
  }

  /** Lets the key expire in `ttlMs`, or never. Returns false if there is no such key. */
  async extend(key: string, ttlMs: number | null): Promise<boolean> {
    if (ttlMs === undefined)
      throw new InvalidRequest('ttlMs is undefined; pass milliseconds, or null for never');
    const body = schema.Extend.encode({ ttlMs: ttl(ttlMs) });
    const response = await this.#dispatcher.ask({ kind: Kind.Extend, key: toBytes(key), body });
    return response.outcome === Outcome.Done;
  }

  /** Yields all keys that begin with `prefix`, in order, as of one moment. */
  async *keys(prefix = '', options: ReadOptions = {}): AsyncGenerator<string, void> {
    const at = versionOf(options) ?? (await this.now());
    yield* listKeys(this.#dispatcher, toBytes(prefix), at);
  }

  /**
   * Yields the entries directly in a bucket, in order, as of one moment.
   * The buckets "a" and "a/" hold "a/b", but not "a/b/c".
   */
  async *scan(bucket: string, options: ReadOptions = {}): AsyncGenerator<Entry, void> {
    yield* scanBucket(this.#dispatcher, toBytes(bucket), versionOf(options) ?? FRESH);
  }

  /** Acquires a lock, which renews itself until its release(). Throws LockBusy after `waitMs`. */
  lock(name: string, options: LockOptions = {}): Promise<Lock> {
    return Lock.acquire(this.#dispatcher, name, options);
  }

  /** Runs `body` under a lock. Throws the error of `body`, or LockLost if the hold ended early. */
  async withLock<T>(
    name: string,
    body: (lock: Lock) => T | Promise<T>,
    options: LockOptions = {},
  ): Promise<T> {
    const lock = await this.lock(name, options);
    let result: T;
    try {
      result = await body(lock);
    } catch (error) {
      await lock.release().catch(() => {});
      throw error;
    }
    await lock.release();
    return result;
  }

  /** Returns a handle of the sequence, without a request. */
  sequence(name: string): Sequence {
    return new Sequence(this.#dispatcher, name);
  }

  /**
   * Runs `body` as a serializable transaction and returns its result. After a conflict `body` runs
   * again, until the timeout: then Conflict is thrown. An error from `body` discards its writes.
   */
  async transaction<T>(
    body: (transaction: Transaction) => T | Promise<T>,
    options: RetryOptions = {},
  ): Promise<T> {
    return Transaction.run(this.#dispatcher, body, this.#timeoutMs(options));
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
    return runScript(this.#dispatcher, script, parameters, this.#timeoutMs(options));
  }

  /** Reports all changes that are made after this call has resolved, or after `after`. */
  watch(key: string, options: WatchOptions = {}): Promise<Watch> {
    return Watch.open(this.#dispatcher, key, options);
  }

  #timeoutMs(options: RetryOptions): number {
    checkOptions(options, 'timeoutMs');
    return millis('timeoutMs', options.timeoutMs ?? this.#dispatcher.timeoutMs, 1, TIMEOUT_MS_MAX);
  }

  async #writeIf(request: Question, options: PutOptions): Promise<schema.Response> {
    request.flags = (options.ifAbsent ? IF_ABSENT : 0) | (options.ifExists ? IF_EXISTS : 0);
    if (options.ifValue !== undefined) {
      request.flags |= IF_VALUE;
      request.compareValue = toBytes(options.ifValue);
    }
    if (options.ifRevision !== undefined) {
      request.flags |= IF_REVISION;
      request.compareRevision = integer('ifRevision', options.ifRevision);
    }
    const response = await this.#dispatcher.ask(request);
    if (!request.flags || response.outcome === Outcome.Done) return response;
    throw new ConditionFailed(`the condition on ${JSON.stringify(`${request.key}`)} does not hold`);
  }
}

function versionOf(options: ReadOptions): bigint | undefined {
  checkOptions(options, 'at');
  return options.at === undefined ? undefined : version('at', options.at);
}
