// Listings of keys, which read all their pages from one snapshot.
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Dispatcher } from './dispatcher';
import { AccessDenied, Closed } from './errors';
import { Kind } from './protocol';
import * as schema from './schema';
import { EMPTY } from './tables';
import { Entry, toText } from './values';

const PAGE_KEYS = 1000;
const SLASH = 0x2f;
// As in kahuna/client/snapshot_hold.h.
const [HOLD_MS, RENEWAL_MS, RETRY_MS] = [600_000n, 60_000, 1000];

/** Sets the hold's time. Returns the pause until the next renewal; 0 if the client is closed. */
type Renewal = (ttlMs: bigint) => Promise<number>;

/** Keeps a snapshot readable. A failure is not thrown: the next page reports a lost snapshot. */
class SnapshotHold {
  #renewal?: Renewal;
  isEnded = false;

  async keep(dispatcher: Dispatcher, at: bigint): Promise<void> {
    if (this.#renewal) return;
    this.#renewal = renewalOf(dispatcher, at);
    void renew(new WeakRef(this), this.#renewal, await this.#renewal(HOLD_MS));
  }

  async end(): Promise<void> {
    this.isEnded = true;
    await this.#renewal?.(0n);
  }
}

function renewalOf(dispatcher: Dispatcher, at: bigint): Renewal {
  const key = Buffer.from(`reader-${randomBytes(8).toString('hex')}`);
  return async (ttlMs) => {
    const body = schema.Hold.encode({ at, ttlMs });
    try {
      await dispatcher.ask({ kind: Kind.Hold, key, body }, { timeoutMs: RETRY_MS });
      return RENEWAL_MS;
    } catch (error) {
      return error instanceof Closed ? 0 : error instanceof AccessDenied ? RENEWAL_MS : RETRY_MS;
    }
  };
}

/** The reference is weak, because an iterator that is dropped never runs its `finally`. */
async function renew(hold: WeakRef<SnapshotHold>, renewal: Renewal, pauseMs: number) {
  while (pauseMs > 0) {
    await sleep(pauseMs, undefined, { ref: false });
    if (hold.deref()?.isEnded !== false) return;
    pauseMs = await renewal(HOLD_MS);
  }
}

/** @internal */
export async function* listKeys(
  dispatcher: Dispatcher,
  prefix: Buffer,
  at: bigint,
): AsyncGenerator<string, void> {
  const hold = new SnapshotHold();
  let from = EMPTY;
  try {
    do {
      const body = schema.List.encode({ prefix, from });
      const response = await dispatcher.ask({ kind: Kind.List, limit: PAGE_KEYS, at, body });
      const listing = schema.Listing.decode(response.body);
      from = listing.next;
      if (from.length > 0) await hold.keep(dispatcher, at);
      for (const item of listing.items) yield toText(item.key);
    } while (from.length > 0);
  } finally {
    await hold.end();
  }
}

/** @internal With FRESH the node picks the snapshot, and the first page is strictly serializable. */
export async function* scanBucket(
  dispatcher: Dispatcher,
  key: Buffer,
  at: bigint,
): AsyncGenerator<Entry, void> {
  const hold = new SnapshotHold();
  const request = { kind: Kind.Range, key, body: schema.Range.encode({}), at, limit: PAGE_KEYS };
  let cursor = EMPTY;
  try {
    do {
      const page = await dispatcher.ask({ ...request, cursor });
      // "a/" means "a", unless it has keys such as "a//1".
      if (key.at(-1) === SLASH && cursor.length + page.cursor.length + page.items.length === 0)
        return yield* scanBucket(dispatcher, key.subarray(0, -1), at);
      cursor = page.cursor;
      request.at = page.at;
      if (cursor.length > 0) await hold.keep(dispatcher, page.at);
      for (const item of page.items) yield new Entry(toText(item.key), item.value, item.revision);
    } while (cursor.length > 0);
  } finally {
    await hold.end();
  }
}
