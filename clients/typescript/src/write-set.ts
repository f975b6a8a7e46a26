// The writes of one attempt, which wait in the client until its commit.
import type { Call } from './dispatcher';
import { InvalidRequest } from './errors';
import { attach, keyOfLease, Lease } from './leases';
import { bucketOf } from './positions';
import { Keeps } from './protocol';
import type { Write } from './schema';
import { numberAfter } from './sequences';
import { EMPTY } from './tables';
import { tooLarge } from './uploads';
import { checkExpiry, Entry, leaseName, toBytes, toText, ttl } from './values';

export const ANY_REVISION = -2n;
/** A lease detaches a key that is not written within two seconds. */
const LEASED_KEYS_MAX = 1000;

/** The key as its own transaction reads it. */
export function entryAfter(write: Write, stored: Entry | undefined): Entry {
  const kept = write.keeps === Keeps.Expiry ? stored : undefined;
  const ttlMs = kept ? BigInt(kept.ttlMs ?? 0) : write.ttlMs;
  const lease = kept?.lease ? BigInt(`0x${kept.lease}`) : write.lease;
  return new Entry(toText(write.key), toBytes(write.value), -1n, 0n, ttlMs, lease);
}

/** The last write of each key, by the key's text. */
export class WriteSet extends Map<string, Write> {
  put(
    key: Buffer,
    value: Buffer,
    options: { ttlMs?: number; keepTtl?: boolean; lease?: Lease | string },
  ): void {
    const [{ keepTtl, lease }, ttlMs] = [options, ttl(options.ttlMs)];
    checkExpiry(ttlMs, keepTtl, lease);
    if (lease !== undefined) {
      const id = BigInt(`0x${keyOfLease(lease)}`);
      if (!id) throw new InvalidRequest(`lease is '${lease}'; pass a Lease or its id`);
      return this.add(key, { value, keeps: Keeps.NewLease, lease: id });
    }
    if (!keepTtl) return this.add(key, { value, ttlMs });
    const earlier = this.get(toText(key)) ?? { keeps: Keeps.Expiry, ttlMs, lease: 0n };
    this.add(key, { value, keeps: earlier.keeps, ttlMs: earlier.ttlMs, lease: earlier.lease });
  }

  add(key: Buffer, fields: Partial<Write>): void {
    this.set(toText(key), {
      key,
      value: EMPTY,
      deletes: false,
      ttlMs: 0n,
      at: 0n,
      revision: ANY_REVISION,
      keeps: Keeps.Nothing,
      flushable: false,
      identity: 0n,
      follows: false,
      events: EMPTY,
      lease: 0n,
      place: 0n,
      attached: 0n,
      drains: false,
      importEpoch: 0n,
      ...fields,
    });
  }

  /** `stored` counts unless the key has been written. */
  addTo(key: Buffer, stored: Entry | undefined, amount: bigint): bigint {
    const own = this.get(toText(key));
    const text = (own ? (own.deletes ? undefined : toText(own.value)) : stored?.text) ?? '0';
    const fits = (number: bigint) => BigInt.asIntN(64, number) === number;
    if (!/^(0|-?[1-9]\d{0,18})$/.test(text) || !fits(BigInt(text)))
      throw new InvalidRequest(`the value of '${toText(key)}' is not an integer of 64 bits`);
    const sum = BigInt(text) + amount;
    if (!fits(sum)) throw new InvalidRequest('the sum would not fit into 64 bits');
    this.put(key, toBytes(String(sum)), { keepTtl: true });
    return sum;
  }

  /** `key` and `record` are those of a sequence. */
  takeNumber(key: Buffer, record: Buffer): bigint {
    const own = this.get(toText(key));
    const taken = own ? BigInt(toText(own.value)) : 0n;
    const number = numberAfter(record, taken);
    this.add(key, { value: toBytes(String(taken + 1n)), keeps: Keeps.Taken });
    return number;
  }

  within(bucket: Buffer, low: Buffer, high: Buffer): Write[] {
    return [...this.values()].filter(
      ({ key }) => low.compare(key) <= 0 && key.compare(high) < 0 && bucketOf(key).equals(bucket),
    );
  }

  /**
   * Throws LeaseLost.
   * A lease that ends after this makes the commit a conflict, so the next attempt throws it.
   */
  async attachLeases(call: Call, signal?: AbortSignal): Promise<void> {
    const leased = [...this.values()].filter(({ lease }) => lease);
    if (leased.length > LEASED_KEYS_MAX)
      throw tooLarge('writes', `${LEASED_KEYS_MAX} keys with a lease`);
    const prove = async (write: Write) => {
      const { place, stamp } = await attach(
        call,
        toBytes(leaseName(write.lease)),
        write.key,
        signal,
      );
      [write.place, write.attached] = [place, stamp];
    };
    await Promise.all(leased.map(prove));
  }
}
