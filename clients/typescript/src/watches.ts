// Watches. Each request names a position in every partition's log, so any node can continue.
import { checkSignal, onAbort, throwIfAborted } from './aborts';
import type { Dispatcher } from './dispatcher';
import { Closed, Compacted, InvalidRequest, Unavailable, WrongCluster } from './errors';
import { Kind } from './protocol';
import * as schema from './schema';
import { checkOptions, Entry, toBytes, toText, version } from './values';

const WAIT_MS = 15_000; // of one request
const TYPES = ['put', 'delete', 'expire'] as const;
const TOKEN = /^w[0-9a-f]{1,16}(\.[0-9a-f]{1,16}-[0-9a-f]{1,16})*$/;

export interface WatchOptions {
  /** Watch all keys that begin with the given one. */
  prefix?: boolean;
  /** An event's token, or a version from now(). */
  after?: string | bigint;
  /** Ends the start with the signal's reason. Later it ends the iteration, as close() does. */
  signal?: AbortSignal;
}

/** A change of a key. */
export interface WatchEvent extends Entry {
  readonly type: 'put' | 'delete' | 'expire';
  /** A new watch with this as `after` continues behind the event. */
  readonly token: string;
  /** The put wrote a collection or a large string of Redis, so `value` is empty. */
  readonly valueOmitted?: true;
}

/** Events for one reader. The watch holds no resources while the reader does not wait. */
export class Watch implements AsyncIterableIterator<WatchEvent> {
  readonly #dispatcher: Dispatcher;
  readonly #key: Buffer;
  readonly #prefix: boolean;
  readonly #positions = new Map<bigint, bigint>();
  readonly #events: WatchEvent[] = [];
  readonly #closing = new AbortController();
  readonly #signal?: AbortSignal;
  #version = 0n;
  #fetching?: Promise<void>;

  private constructor(
    dispatcher: Dispatcher,
    key: string,
    { prefix, after, signal }: WatchOptions,
  ) {
    this.#signal = signal;
    this.#dispatcher = dispatcher;
    this.#key = toBytes(key);
    this.#prefix = prefix ?? false;
    if (typeof after === 'string') this.#readToken(after);
    else if (after !== undefined) this.#version = version('after', after);
    this.#version -= this.#version % 2n; // later writes can share an odd version
  }

  /** @internal */
  static async open(dispatcher: Dispatcher, key: string, options: WatchOptions): Promise<Watch> {
    checkOptions(options, 'prefix', 'after', 'signal');
    checkSignal(options.signal);
    throwIfAborted(options.signal);
    const watch = new Watch(dispatcher, key, options);
    await watch.#fetch(0).finally(() => throwIfAborted(options.signal));
    return watch;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  /** Waits for the next event, also through an outage. Throws Compacted or WrongCluster. */
  async next(): Promise<IteratorResult<WatchEvent, undefined>> {
    while (!this.#closing.signal.aborted && !this.#signal?.aborted) {
      const value = this.#events.shift();
      if (value) return { done: false, value };
      try {
        await (this.#fetching ??= this.#fetch(WAIT_MS).finally(() => (this.#fetching = undefined)));
      } catch (error) {
        if (error instanceof Closed) break;
        if (error instanceof WrongCluster || !(error instanceof Unavailable)) throw error;
      }
    }
    return { done: true, value: undefined };
  }

  /** Ends the iteration, also for a reader that waits. */
  close(): void {
    this.#closing.abort(new Closed('the watch was closed'));
  }

  async #fetch(waitsMs: number): Promise<void> {
    const body = schema.Watch.encode({
      prefix: this.#prefix,
      positions: [...this.#positions].sort(([a], [b]) => Number(a - b)),
      from: this.#version,
      waitMs: BigInt(waitsMs),
    });
    const request = { kind: Kind.Watch, key: this.#key, body };
    const { signal } = this.#closing;
    const removeListener = onAbort(this.#signal, () => this.close());
    const response = await this.#dispatcher
      .call(request, { waitsMs, signal })
      .finally(removeListener);
    const answer = schema.Events.decode(response.body);
    if (answer.compacted) {
      const why = answer.otherCluster
        ? 'the watch began in another cluster, or before this one was restored'
        : 'the events are gone';
      throw new Compacted(`${why}; read the keys at now(), and watch after that`);
    }
    const { from, events, positions } = answer;
    this.#version = from;
    // The position of partition 0 names the cluster, and belongs in every token.
    for (const [partition, index] of positions) if (!partition) this.#positions.set(0n, index);
    events.forEach(({ what, key, value, revision, version, partition, index }, i) => {
      // Only the last event of a log entry moves past that entry.
      const ends = events[i + 1]?.partition !== partition || events[i + 1]?.index !== index;
      if (index) this.#positions.set(partition, ends ? index : index - 1n);
      const entry = new Entry(toText(key), value, revision, version);
      if (events[i]!.valueOmitted) Object.assign(entry, { valueOmitted: true });
      this.#events.push(Object.assign(entry, { type: TYPES[what]!, token: this.#token() }));
    });
    for (const [partition, index] of positions) if (index) this.#positions.set(partition, index);
  }

  #token(): string {
    const places = [...this.#positions].map((pair) => pair.map((n) => n.toString(16)).join('-'));
    return [`w${this.#version.toString(16)}`, ...places].join('.');
  }

  #readToken(token: string): void {
    if (!TOKEN.test(token))
      throw new InvalidRequest(
        `after is '${token}'; pass an event's token or a version from now()`,
      );
    const [from, ...places] = token.slice(1).split('.');
    this.#version = BigInt(`0x${from}`);
    for (const [partition, index] of places.map((place) => place.split('-')))
      this.#positions.set(BigInt(`0x${partition}`), BigInt(`0x${index}`));
  }
}
