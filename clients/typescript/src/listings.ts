// Listings of keys, which read all their pages from one snapshot, and the history of a key.
import type { Sender } from './dispatcher';
import { AccessDenied, Closed, InvalidRequest } from './errors';
import { withJson } from './json';
import { SLASH } from './positions';
import { FRESH, Kind } from './protocol';
import { randomBytes } from './runtime';
import * as schema from './schema';
import { EMPTY } from './tables';
import { Entry, toBytes, toText } from './values';

export const PAGE_KEYS = 1000;
// As in kahuna/client/snapshot_hold.h.
const [HOLD_MS, RENEWAL_MS, RETRY_MS] = [600_000n, 60_000, 1000];

/** Sets the hold's time. Returns the pause until the next renewal; 0 after a close or an abort. */
type Renewal = (ttlMs: bigint) => Promise<number>;

/** Keeps a snapshot readable. A failure is not thrown: the next page reports a lost snapshot. */
class SnapshotHold {
  #end?: () => Promise<void>;

  async keep(sender: Sender, at: bigint): Promise<void> {
    if (!this.#end && at) this.#end = await keepSnapshot(sender, at, new WeakRef(this));
  }

  async end(): Promise<void> {
    await this.#end?.();
  }
}

function renewalOf(sender: Sender, at: bigint): Renewal {
  const key = Buffer.from(`reader-${randomBytes(sender.runtime, 8).toString('hex')}`);
  return async (ttlMs) => {
    const body = schema.Hold.encode({ at, ttlMs });
    try {
      const options = { timeoutMs: RETRY_MS, isRelease: !ttlMs };
      await sender.call({ kind: Kind.Hold, key, body }, options);
      return RENEWAL_MS;
    } catch (error) {
      if (error instanceof Closed || sender.signal?.aborted) return 0;
      return error instanceof AccessDenied ? RENEWAL_MS : RETRY_MS;
    }
  };
}

/**
 * Returns the function that ends the hold.
 * The reference is weak, because an iterator that is dropped never runs its `finally`.
 */
async function keepSnapshot(
  sender: Sender,
  at: bigint,
  hold: WeakRef<SnapshotHold>,
): Promise<() => Promise<void>> {
  const renewal = renewalOf(sender, at);
  let isEnded = false;
  let cancelTimer = () => {};
  const end = async () => {
    isEnded = true;
    cancelTimer();
    await renewal(0n);
    unregister();
  };
  const renew = async () => {
    const pauseMs = hold.deref() ? await renewal(HOLD_MS) : 0;
    if (!pauseMs) unregister();
    else if (!isEnded) cancelTimer = sender.runtime.setTimer(pauseMs, renew, false);
  };
  const unregister = sender.register(end);
  await renew();
  return end;
}

/** @internal With `at` 0 each page is read at the present. */
export async function* listKeys(
  sender: Sender,
  prefix: Buffer,
  at: bigint,
): AsyncGenerator<string, void> {
  const hold = new SnapshotHold();
  let from = EMPTY;
  try {
    do {
      const body = schema.List.encode({ prefix, from });
      const request = { kind: Kind.List, limit: PAGE_KEYS, at: at === FRESH ? 0n : at, body };
      const response = await sender.call(request);
      if (at === FRESH) at = response.version; // the node's snapshot follows due expiries
      const listing = schema.Listing.decode(response.body);
      from = listing.next;
      if (from.length > 0) await hold.keep(sender, at);
      for (const item of listing.items) yield toText(item.key);
    } while (from.length > 0);
  } finally {
    await hold.end();
  }
}

/** @internal With FRESH the node picks the snapshot, and the first page is strictly serializable. */
export async function* scanBucket(
  sender: Sender,
  key: Buffer,
  range: Partial<schema.Range>,
  at: bigint,
): AsyncGenerator<Entry, void> {
  const hold = new SnapshotHold();
  const request = { kind: Kind.Range, key, body: schema.Range.encode(range), at, limit: PAGE_KEYS };
  let cursor = EMPTY;
  try {
    do {
      const page = await sender.call({ ...request, cursor });
      // "a/" means "a", unless it has keys such as "a//1".
      if (key.at(-1) === SLASH[0] && cursor.length + page.cursor.length + page.items.length === 0)
        return yield* scanBucket(sender, key.subarray(0, -1), range, at);
      cursor = page.cursor;
      request.at &&= page.at;
      if (cursor.length > 0) await hold.keep(sender, request.at);
      yield* page.items.map(entryOf);
    } while (cursor.length > 0);
  } finally {
    await hold.end();
  }
}

/** @internal */
export function entryOf({ key, value, revision, version, ttlMs, lease }: schema.Item): Entry {
  return new Entry(toText(key), value, revision, version, ttlMs, lease);
}

export interface Bounds {
  /** The first key, with its bucket. */
  start?: string;
  /** The key behind the last one. */
  end?: string;
}

/** @internal Returns the bucket that the bounds lie in, which may lack the final slash of `bucket`. */
export function boundsOf(bucket: Buffer, bounds: Bounds): [Buffer, { from: Buffer; to: Buffer }] {
  const range = { from: toBytes(bounds.start ?? ''), to: toBytes(bounds.end ?? '') };
  for (const bound of [range.from, range.to].filter((each) => each.length > 0)) {
    const isInside = () => bound.indexOf(Buffer.concat([bucket, SLASH])) === 0;
    while (bucket.at(-1) === SLASH[0] && !isInside()) bucket = bucket.subarray(0, -1);
    if (!isInside())
      throw new InvalidRequest(
        `a bound lies outside of the bucket; pass a key such as '${bucket}/${bound}'`,
      );
  }
  return [bucket, range];
}

/** A write in the history of a key. */
export interface Change {
  /** Undefined: the key was deleted, or has expired. */
  value: Uint8Array | undefined;
  revision: bigint;
  version: bigint;
  /** The key was a collection or a large string of Redis, so `value` is empty. */
  valueOmitted?: true;
}

/** @internal */
export async function* listHistory(sender: Sender, key: Buffer): AsyncGenerator<Change, void> {
  let from = -1n;
  do {
    const body = schema.History.encode({ from });
    const response = await sender.call({ kind: Kind.History, key, body });
    from = -1n;
    const { versions } = schema.Versions.decode(response.body);
    for (const { alive, value, revision, version, valueOmitted } of versions) {
      from = revision - 1n;
      const change = { value: alive ? value : undefined, revision, version };
      yield withJson(valueOmitted ? { ...change, valueOmitted } : change);
    }
  } while (from >= 0n);
}
