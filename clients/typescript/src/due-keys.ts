// A snapshot may show a key whose time to live had ended before it (kahuna/txn/due_keys.h).
import type { Entry } from './values';

export const DUE_ROUNDS_MAX = 5;

/** The pages of a scan at one timestamp. */
export interface Pass {
  at: bigint;
  found: Map<string, [Buffer, Entry]>;
  cursor: Buffer;
  uncertain: boolean;
  hasDueKeys: boolean;
}

/**
 * Removes the keys from `snapshot` that have expired by the later pass.
 * Returns whether that pass differs in nothing else, as in kahuna/txn/attempt_scans.cc.
 */
export function dropExpired(snapshot: Pass, { at, found, cursor }: Pass): boolean {
  // The cluster's clock may be slower than the leader's.
  const endedMs = 2 * (Number((at >> 16n) - (snapshot.at >> 16n)) + 1);
  let isSame = [...found.values()].every(([, { version }]) => version <= snapshot.at);
  for (const [name, [key, { version, ttlMs = Infinity }]] of snapshot.found) {
    if (found.get(name)?.[1].version === version) continue;
    if (ttlMs <= endedMs) snapshot.found.delete(name);
    else isSame &&= cursor.length > 0 && key.compare(cursor) > 0;
  }
  return isSame;
}
