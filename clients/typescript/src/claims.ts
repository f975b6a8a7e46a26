// The automatic locks of a transaction, as in kahuna/txn/attempt_claims.cc.
//
// They only save attempts, and they expire. So a failed request for them is no error.
import { Backoff, Dispatcher } from './dispatcher';
import { Conflict, KahunaError } from './errors';
import { idOf, keyOf, SLASH } from './positions';
import { Kind, Outcome } from './protocol';
import * as schema from './schema';
import { EMPTY } from './tables';
import { toText } from './values';

/** An attempt with more reads queues no more. */
export const QUEUED_READS_MAX = 16;
const CLAIMS_MAX = 4096 - QUEUED_READS_MAX - 1;
const CLAIM_BYTES_MAX = 1 << 20;
const REQUEST_MS_MIN = 1000;
const IMMEDIATE_RETRIES_MAX = 8; // locks do not help against a condition that never holds

type Range = Pick<schema.Claim, 'from' | 'to'>;

/** All attempts of a transaction share it. */
export class Claims {
  /** Names the owner of the locks. An older transaction has priority. */
  age = 0n;
  /** The key of the last conflict, if it is known. */
  conflict = EMPTY;
  /** The leaders may keep the keys of a large attempt. */
  isReserved = false;
  /** By idOf(). */
  readonly held = new Set<string>();
  private readonly wanted = new Map<string, Range & { exclusive: boolean }>();
  readonly backoff: Backoff;
  private bytes = 0;
  private retries = 0;
  private closed = false;
  private readonly unregister: () => void;

  constructor(
    private readonly dispatcher: Dispatcher,
    private readonly timeoutMs: number,
  ) {
    this.backoff = new Backoff(dispatcher.runtime, timeoutMs);
    this.unregister = dispatcher.register(() => {
      // The close may have cut off a request that got the locks.
      for (const id of this.wanted.keys()) this.held.add(id);
      return this.close();
    });
  }

  want({ from, to }: Range, exclusive: boolean): void {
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
   * them, as on an older cluster, it pauses and returns undefined. Throws Conflict at the timeout.
   */
  async awaitTurn(): Promise<bigint | undefined> {
    while (this.wanted.size > 0) {
      if (++this.retries > IMMEDIATE_RETRIES_MAX) await this.pause();
      this.checkDeadline();
      const response = await this.send(false, this.backoff.leftMs);
      if (!response) break;
      this.age ||= response.age;
      if (response.outcome === Outcome.Done) {
        for (const id of this.wanted.keys()) this.held.add(id);
        return response.version;
      }
      this.conflict = response.value;
    }
    this.retries = 0; // one pause is enough for a retry
    await this.pause();
    return undefined;
  }

  /** Releases the locks and waits a growing time. Throws Conflict at the timeout. */
  async pause(): Promise<void> {
    await this.release();
    await this.backoff.pause();
    this.checkDeadline();
  }

  /** The transaction has ended. */
  async close(): Promise<void> {
    this.closed = true;
    await this.release();
    // A release without claims ends the reservation.
    if (this.isReserved) await this.send(true, REQUEST_MS_MIN);
    this.unregister();
  }

  private checkDeadline(): void {
    if (this.backoff.leftMs > 0) return;
    const key = JSON.stringify(toText(this.conflict));
    const place = this.conflict.length > 0 ? `, last on the key ${key}` : '';
    throw new Conflict(
      `other writers overtook the transaction for ${this.timeoutMs} ms${place}; nothing was written`,
    );
  }

  async release(): Promise<void> {
    if (this.held.size > 0) await this.send(true, REQUEST_MS_MIN);
  }

  /** The node first releases the held locks. Returns undefined if the request has failed. */
  private async send(releases: boolean, timeoutMs: number): Promise<schema.Response | undefined> {
    const claims = [...this.wanted]
      .map(([id, claim]) => ({ ...claim, held: this.held.has(id) }))
      .filter(({ held }) => held || !releases)
      .sort((a, b) => a.from.compare(b.from));
    this.held.clear();
    const snapshot = !this.dispatcher.ephemeral;
    const listed = claims.length > 0 ? { claims } : {};
    const body = schema.Claims.encode({ age: this.age, ...listed, snapshot, releases });
    // The key only chooses the node that sends the claims to their partitions.
    const first = claims.find(({ to }) => to.length === 0);
    const request = { kind: Kind.Claim, key: first ? keyOf(first.from) : SLASH, body };
    try {
      const options = { timeoutMs: Math.max(timeoutMs, REQUEST_MS_MIN), isRelease: releases };
      return await this.dispatcher.call(request, options);
    } catch (error) {
      if (error instanceof KahunaError) return undefined;
      throw error;
    }
  }
}
