// The automatic locks of a transaction, as in kahuna/txn/attempt_claims.cc.
//
// They only save attempts, and they expire. So a failed request for them is no error.
import { throwIfAborted } from './aborts';
import type { Deadline } from './deadline';
import type { PartialRequest, Sender } from './dispatcher';
import { KahunaError, Unavailable } from './errors';
import { idOf, keyOf, SLASH } from './positions';
import { Kind, Outcome } from './protocol';
import { randomBytes } from './runtime';
import * as schema from './schema';
import { EMPTY } from './tables';

/** An attempt with more reads queues no more. */
export const QUEUED_READS_MAX = 16;
const CLAIMS_MAX = 4096 - QUEUED_READS_MAX - 1;
const CLAIM_BYTES_MAX = 1 << 20;
const REQUEST_MS_MIN = 1000;
const IMMEDIATE_RETRIES_MAX = 8; // locks do not help against a condition that never holds

/** Positions; without an end, one key. */
export type Span = Pick<schema.Claim, 'from' | 'to'>;
export type LockedSpan = Span & { exclusive: boolean };

/** Returns the first locks, as many as one request takes. */
export function fitting(locks: LockedSpan[]): LockedSpan[] {
  let bytes = 0;
  const fits = ({ from, to }: Span) => (bytes += from.length + to.length) <= CLAIM_BYTES_MAX;
  return locks.slice(0, CLAIMS_MAX).filter(fits);
}

/** All attempts of a transaction share it. */
export class Claims {
  /** Names the owner of the locks. An older transaction has priority. */
  age = 0n;
  /** Long claims need an earlier attempt that has written, or keys without snapshots. */
  areLong: boolean;
  /** The leaders may keep the keys of a large attempt. */
  isReserved = false;
  /** By idOf(), as is `wanted`. */
  readonly held = new Set<string>();
  readonly wanted = new Map<string, LockedSpan>();
  private bytes = 0;
  private retries = 0;
  private closed = false;
  private readonly unregister: () => void;

  constructor(
    private readonly sender: Sender,
    private readonly deadline: Deadline,
  ) {
    this.areLong = sender.ephemeral;
    this.unregister = sender.register(() => {
      this.holdWanted(); // the close may have cut off a request that got the locks
      return this.close();
    });
  }

  /** Many transactions begin at one moment, but their ages must differ. */
  setAge(now: bigint): void {
    const tie = BigInt(randomBytes(this.sender.runtime, 2).readUInt16LE());
    this.age ||= (now & ~0xffffn) | tie;
  }

  want({ from, to }: Span, exclusive: boolean): void {
    const id = idOf(from, to);
    const before = this.wanted.get(id);
    if (!before) {
      this.bytes += from.length + to.length;
      if (this.bytes > CLAIM_BYTES_MAX || this.wanted.size >= CLAIMS_MAX) return;
    }
    if (!before?.exclusive) this.wanted.set(id, { from, to, exclusive });
  }

  /** A read has locked its key, or may have. */
  onQueued(position: Buffer, response: schema.Response): void {
    this.age ||= response.age;
    this.wanted.set(idOf(position), { from: position, to: EMPTY, exclusive: true });
    this.held.add(idOf(position));
    if (this.closed) void this.release();
  }

  /**
   * Waits for the wanted locks, and returns the snapshot of the next attempt. If it cannot request
   * them, it pauses and returns undefined. Throws Conflict at the timeout.
   */
  async awaitTurn(): Promise<bigint | undefined> {
    while (this.wanted.size > 0) {
      if (++this.retries > IMMEDIATE_RETRIES_MAX) await this.pause();
      if (this.deadline.leftMs <= 0) throw this.deadline.error();
      const response = await this.take();
      if (!response) break;
      this.age ||= response.age;
      if (response.outcome === Outcome.Done) {
        this.holdWanted();
        return response.version;
      }
      this.deadline.conflict = response.value;
    }
    this.retries = 0; // one pause is enough for a retry
    await this.pause();
    return undefined;
  }

  /** Releases the locks and waits a growing time. Throws Conflict at the timeout. */
  async pause(): Promise<void> {
    await this.release();
    await this.deadline.pause();
    if (this.deadline.leftMs <= 0) throw this.deadline.error();
  }

  /** Renews explicit locks too, or without locks the reservation. False: no later one can. */
  renew(locks: LockedSpan[]): Promise<boolean> {
    const claims = locks.map((lock) => ({ ...lock, held: false }));
    const how = { timeoutMs: REQUEST_MS_MIN, signal: undefined };
    return this.sender.call(this.request({ renews: true }, claims), how).then(
      () => true,
      (error) => error instanceof Unavailable,
    );
  }

  async release(): Promise<void> {
    const locks = [...this.wanted].filter(([id]) => this.held.has(id)).map(([, lock]) => lock);
    this.held.clear();
    if (locks.length > 0) await this.sendRelease(locks);
  }

  /** The transaction has ended. */
  async close(): Promise<void> {
    this.closed = true;
    await this.release();
    // A release without claims ends the reservation.
    if (this.isReserved) await this.sendRelease([]);
    this.unregister();
  }

  private holdWanted(): void {
    for (const id of this.wanted.keys()) this.held.add(id);
  }

  /** The node first releases the held locks. Returns undefined if the request has failed. */
  private async take(): Promise<schema.Response | undefined> {
    const { sender, deadline } = this;
    const claims = [...this.wanted].map(([id, claim]) => ({ ...claim, held: this.held.has(id) }));
    const fields = { snapshot: !sender.ephemeral, hasNoWrites: !this.areLong };
    const timeoutMs = Math.max(deadline.leftMs, REQUEST_MS_MIN);
    this.held.clear();
    try {
      const totalMs = deadline.totalMs();
      return await sender.call(this.request(fields, claims), { timeoutMs, totalMs, isClaim: true });
    } catch (error) {
      if (sender.signal?.aborted) this.holdWanted(); // the wait may have got them
      throwIfAborted(sender.signal);
      if (error instanceof KahunaError) return undefined;
      throw error;
    }
  }

  private async sendRelease(locks: LockedSpan[]): Promise<void> {
    const claims = fitting(locks).map((lock) => ({ ...lock, held: true }));
    const request = this.request({ snapshot: !this.sender.ephemeral, releases: true }, claims);
    const how = { timeoutMs: this.deadline.releaseMs, isRelease: true };
    await this.sender.call(request, how).catch(() => {});
  }

  private request(fields: Partial<schema.Claims>, claims: schema.Claim[]): PartialRequest {
    claims.sort((a, b) => a.from.compare(b.from));
    const listed = claims.length > 0 ? { claims } : {};
    const body = schema.Claims.encode({ ...fields, ...listed, age: this.age });
    // The key only chooses the node that sends the claims to their partitions.
    const first = claims.find(({ to }) => to.length === 0);
    return { kind: Kind.Claim, key: first ? keyOf(first.from) : SLASH, body };
  }
}
