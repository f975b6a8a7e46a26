// The client: operations on keys, and the way to all other features.
import type { Dispatcher, Question } from './dispatcher';
import { ConditionFailed } from './errors';
import { Lock, LockOptions } from './locks';
import { ClientOptions, dispatcherFor, TIMEOUT_MS_MAX } from './options';
import { Kind, Outcome } from './protocol';
import * as schema from './schema';
import { runScript, ScriptParameters, ScriptResult } from './scripts';
import { Sequence } from './sequences';
import { EMPTY } from './tables';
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

const PAGE_KEYS = 1000;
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
    const body = schema.Extend.encode({ ttlMs: ttl(ttlMs) });
    const response = await this.#dispatcher.ask({ kind: Kind.Extend, key: toBytes(key), body });
    return response.outcome === Outcome.Done;
  }

  /** Yields all keys that begin with `prefix`, in order, as of one moment. */
  async *keys(prefix = '', options: ReadOptions = {}): AsyncGenerator<string, void> {
    const at = versionOf(options) ?? (await this.now());
    let from = EMPTY;
    do {
      const body = schema.List.encode({ prefix: toBytes(prefix), from });
      const response = await this.#dispatcher.ask({ kind: Kind.List, limit: PAGE_KEYS, at, body });
      const listing = schema.Listing.decode(response.body);
      for (const item of listing.items) yield item.key.toString();
      from = listing.next;
    } while (from.length > 0);
  }

  /** Yields the entries directly in a bucket ("a" holds "a/b"), in order, as of one moment. */
  async *scan(bucket: string, options: ReadOptions = {}): AsyncGenerator<Entry, void> {
    const at = versionOf(options) ?? (await this.now());
    const request = { kind: Kind.Range, key: toBytes(bucket), body: schema.Range.encode({}), at };
    let cursor = EMPTY;
    do {
      const page = await this.#dispatcher.ask({ ...request, limit: PAGE_KEYS, cursor });
      for (const item of page.items)
        yield new Entry(item.key.toString(), item.value, item.revision);
      cursor = page.cursor;
    } while (cursor.length > 0);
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
    if (request.flags && response.outcome !== Outcome.Done)
      throw new ConditionFailed(`the condition on '${request.key}' does not hold`);
    return response;
  }
}

function versionOf(options: ReadOptions): bigint | undefined {
  checkOptions(options, 'at');
  return options.at === undefined ? undefined : version('at', options.at);
}
