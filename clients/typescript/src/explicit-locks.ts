// The explicit locks of one attempt, which form a session of schemas/txn.fbs.
//
// 1. A lock only makes others wait. An older transaction or a new leader ends it silently, so the
//    commit still validates all reads.
// 2. A range is noted before its request is sent, so release() covers each lock that may exist.
//    A request that ends after release() sends another release.
import { untilAborted } from './aborts';
import type { Claims, LockedSpan, Span } from './claims';
import { Deadline, GRACE_MS } from './deadline';
import { ATTEMPT_MS, Sender } from './dispatcher';
import { Conflict, KahunaError, Unavailable, UnknownOutcome, WrongCluster } from './errors';
import { BUCKET_START_BYTES, idOf } from './positions';
import { Kind, Outcome } from './protocol';
import { randomBytes } from './runtime';
import { Response, TxnLock } from './schema';
import { toText } from './values';

/** Without a renewal. */
const LASTS_MS = 2000n;
const WAIT_MS_MIN = 50;
/** So many buckets reach nearly all partitions, and the other locks expire. */
const UNLOCKS_MAX = 512;

/** With a key of the range's bucket. */
type Requested = Span & { key: Buffer };

export class ExplicitLocks {
  /** 0 until the first lock. */
  session = 0n;
  /** The granted locks of keys by idOf(); true: exclusive. */
  private readonly keys = new Map<string, boolean>();
  private readonly ranges: LockedSpan[] = [];
  private readonly requested = new Map<string, Requested>();
  private hasEnded = false;
  private unregister = () => {};

  constructor(
    private readonly sender: Sender,
    private readonly deadline: Deadline,
    private readonly claims: Claims,
  ) {}

  covers({ from, to }: Span, exclusive = false): boolean {
    const mode = this.keys.get(idOf(from, to));
    if (mode || (mode === false && !exclusive)) return true;
    return this.ranges.some(
      (range) =>
        (range.exclusive || !exclusive) &&
        range.from.compare(from) <= 0 &&
        from.compare(range.to) < 0 &&
        to.compare(range.to) <= 0,
    );
  }

  /** Waits for older holders. False: the leader has refused the lock, or the attempt has ended. */
  async take(key: Buffer, lock: LockedSpan): Promise<boolean> {
    const { sender, deadline, claims } = this;
    // The oldest transaction wins.
    if (!claims.age) claims.setAge((await deadline.call({ kind: Kind.Timestamp })).version);
    deadline.check();
    if (this.hasEnded) return false;
    if (!this.session) {
      this.unregister = sender.register((ms) => this.unlock([...this.requested.values()], ms));
      this.session = randomBytes(sender.runtime, 8).readBigUInt64LE() | 1n;
    }
    const id = idOf(lock.from, lock.to);
    this.requested.set(id, { ...lock, key });
    if (!(await this.wait(key, lock))) return false;
    if (lock.to.length > 0) this.ranges.push(lock);
    else this.keys.set(id, this.keys.get(id) || lock.exclusive);
    return true;
  }

  /** The commit has released the lock of a key that it has written. */
  onWritten(position: Buffer): void {
    this.requested.delete(idOf(position));
  }

  async release(): Promise<void> {
    this.hasEnded = true;
    if (this.requested.size > 0)
      await this.unlock([...this.requested.values()], this.deadline.releaseMs);
    this.requested.clear();
    this.unregister();
  }

  /** A leader cannot drop a waiter, so each request is short. The age keeps its place. */
  private async wait(key: Buffer, lock: LockedSpan): Promise<boolean> {
    const { runtime, signal, timeoutMs } = this.sender;
    const end = runtime.now() + (this.deadline.totalMs() ?? timeoutMs);
    for (let isHeld = false; !this.hasEnded;) {
      try {
        const allowedMs = Math.min(end - runtime.now(), ATTEMPT_MS);
        const { outcome } = await untilAborted(this.ask(key, lock, allowedMs), signal);
        return outcome === Outcome.Done && !this.hasEnded;
      } catch (error) {
        const mayPass = error instanceof Unavailable || error instanceof UnknownOutcome;
        if (!mayPass || error instanceof WrongCluster || signal?.aborted) throw error;
        isHeld ||= error.reason === 'queue-timeout';
        if (end - runtime.now() <= WAIT_MS_MIN) throw this.timedOut(key, isHeld, error);
      }
    }
    return false;
  }

  private timedOut(key: Buffer, isHeld: boolean, { reason }: KahunaError): KahunaError {
    const lock = `the lock on ${JSON.stringify(toText(key))}`;
    if (isHeld)
      return new Conflict(
        `another transaction held ${lock} until the timeout; nothing was written`,
        { reason: 'queue-timeout' },
      );
    if (this.deadline.conflict && this.deadline.leftMs <= 0) return this.deadline.error();
    return new Unavailable(`no node served ${lock} in time; nothing was written`, { reason });
  }

  /** It outlives an abort, since only its answer shows that the waiter has left the leader. */
  private async ask(key: Buffer, lock: LockedSpan, timeoutMs: number): Promise<Response> {
    const { session, claims, sender } = this;
    const body = TxnLock.encode({ ...lock, session, age: claims.age, lastsMs: LASTS_MS });
    try {
      return await sender.call({ kind: Kind.TxnLock, key, body }, { timeoutMs, signal: undefined });
    } finally {
      if (this.hasEnded) await this.unlock([{ ...lock, key }], GRACE_MS);
    }
  }

  /** A request covers one bucket, and frees all locks of the session in its partitions. */
  private async unlock(spans: Requested[], timeoutMs: number): Promise<void> {
    const buckets = new Map<string, Requested>();
    for (const { key, from, to: end } of spans) {
      const to = end.length > 0 ? end : Buffer.concat([from, Buffer.of(0)]);
      const id = from.toString('latin1', 0, BUCKET_START_BYTES);
      const all = buckets.get(id) ?? { key, from, to };
      if (from.compare(all.from) < 0) all.from = from;
      if (to.compare(all.to) > 0) all.to = to;
      buckets.set(id, all);
    }
    const { session, claims, sender } = this;
    const send = ({ key, from, to }: Requested) => {
      const body = TxnLock.encode({ session, age: claims.age, from, to });
      return sender.call({ kind: Kind.TxnUnlock, key, body }, { timeoutMs, isRelease: true });
    };
    await Promise.allSettled([...buckets.values()].slice(0, UNLOCKS_MAX).map(send));
  }
}
