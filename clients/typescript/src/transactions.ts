// Optimistic transactions.
//
// All reads see one snapshot. The commit is one request, which writes only if every key that was
// read still has its revision. A transaction that only reads ends without a request, unless a read
// was uncertain (kahuna/node/transactions/read_confirmation.h).
import { attempts, Dispatcher } from './dispatcher';
import { Conflict, InvalidRequest } from './errors';
import { Kind, Outcome } from './protocol';
import * as schema from './schema';
import { EMPTY } from './tables';
import { checkOptions, Entry, toBytes, ttl, Value } from './values';

const [OF_REVISION, EQUAL, PUT, DELETE] = [4, 0, 1, 2]; // kahuna/partition/steps.h
// A deleted key's revisions start again after a day. No attempt may come near that age.
const ATTEMPT_MS_MAX = 300_000;

/** The start of the attempt after one that was not confirmed. */
interface Restart {
  failures: number;
  /** 0: the attempt takes a new timestamp. */
  at: bigint;
  /** Keys that need no confirmation at `at`. */
  certain: ReadonlySet<string>;
}
const FIRST: Restart = { failures: 0, at: 0n, certain: new Set() };

/** One attempt of Client.transaction(). Reads see its own writes, and may run concurrently. */
export class Transaction {
  readonly #dispatcher: Dispatcher;
  readonly #at: bigint;
  readonly #restart: Restart;
  readonly #reads = new Map<string, Entry | undefined>();
  readonly #writes = new Map<string, schema.Step>();
  #next = FIRST;
  #uncertain = false;
  #ended = false;

  private constructor(dispatcher: Dispatcher, at: bigint, restart: Restart) {
    this.#dispatcher = dispatcher;
    this.#at = at;
    this.#restart = restart;
  }

  /** @internal */
  static async run<T>(
    dispatcher: Dispatcher,
    body: (transaction: Transaction) => T | Promise<T>,
    timeoutMs: number,
  ): Promise<T> {
    let restart = FIRST;
    for await (const _ of attempts(timeoutMs)) {
      const began = performance.now();
      const at = restart.at || (await dispatcher.ask({ kind: Kind.Timestamp })).version;
      const transaction = new Transaction(dispatcher, at, restart);
      let result: T;
      try {
        result = await body(transaction);
      } finally {
        transaction.#ended = true;
      }
      if (performance.now() - began > ATTEMPT_MS_MAX)
        throw new Conflict(`the transaction took more than ${ATTEMPT_MS_MAX} ms; do it in parts`);
      if (await transaction.#commit()) return result;
      restart = transaction.#next;
    }
    throw new Conflict(
      `other writers overtook the transaction for ${timeoutMs} ms; nothing was written`,
    );
  }

  /** Returns undefined if there is no such key. */
  async get(key: string): Promise<Entry | undefined> {
    const name = this.#name(key);
    const own = this.#writes.get(key);
    if (own) return own.what === PUT ? new Entry(key, toBytes(own.value), -1n) : undefined;
    if (!this.#reads.has(key)) {
      const request = { kind: Kind.Read, key: name, at: this.#at, body: schema.Read.encode({}) };
      const { outcome, value, revision, uncertain } = await this.#dispatcher.ask(request);
      if (uncertain && !this.#restart.certain.has(key)) this.#uncertain = true;
      this.#reads.set(key, outcome === Outcome.Found ? new Entry(key, value, revision) : undefined);
    }
    return this.#reads.get(key);
  }

  /** Writes the key at the commit. It expires `ttlMs` later. */
  put(key: string, value: Value, options: { ttlMs?: number } = {}): void {
    checkOptions(options, 'ttlMs');
    const ttlMs = ttl(options.ttlMs);
    this.#writes.set(key, { what: PUT, key: this.#name(key), value: toBytes(value), ttlMs });
  }

  /** Deletes the key at the commit. */
  delete(key: string): void {
    this.#writes.set(key, { what: DELETE, key: this.#name(key), value: EMPTY, ttlMs: 0n });
  }

  #name(key: string): Buffer {
    if (this.#ended)
      throw new InvalidRequest(
        'the transaction has ended; await all of its work inside its function',
      );
    return toBytes(key);
  }

  async #confirm(): Promise<boolean> {
    const keys = [...this.#reads.keys()].map((key) => ({ bytes: toBytes(key) }));
    if (!this.#uncertain || !keys[0] || !keys[1]) return true;
    const failures = this.#restart.failures + 1;
    const body = schema.Confirm.encode({ at: this.#at, keys, attempt: failures });
    const request = { kind: Kind.Confirm, key: keys[0].bytes, body };
    const { outcome, version } = await this.#dispatcher.ask(request);
    this.#next = { failures, at: version, certain: new Set(version ? this.#reads.keys() : []) };
    return outcome === Outcome.Done;
  }

  async #commit(): Promise<boolean> {
    const steps = [...this.#writes.values()];
    if (!steps[0]) return this.#confirm();
    const conditions = [...this.#reads].map(([key, entry]) => ({
      key: toBytes(key),
      of: OF_REVISION,
      relation: EQUAL,
      number: entry?.revision ?? -1n,
      value: EMPTY,
    }));
    const body = schema.Transaction.encode({ conditions, then: steps });
    const response = await this.#dispatcher.ask({ kind: Kind.Commit, key: steps[0].key, body });
    return response.outcome === Outcome.Done && schema.Results.decode(response.body).held;
  }
}
