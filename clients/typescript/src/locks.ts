// Locks that a timer renews.
//
// A hold counts from the moment when its request left, so it ends here before it ends in the cluster.
import { randomBytes } from 'node:crypto';
import { hostname } from 'node:os';
import type { Dispatcher } from './dispatcher';
import { LockBusy, LockLost, Unavailable, UnknownOutcome } from './errors';
import { Kind, Outcome } from './protocol';
import { Acquire, Granted, Owner } from './schema';
import { checkOptions, millis, toBytes } from './values';

const SAFE_SHARE = 0.9; // of the ttl; the rest allows for clocks that run at different rates
const WAIT_MS_MAX = 30_000; // of one request; the next request keeps its place in the queue
const WITHDRAW_MS = 1000;
const TOO_LATE = 'the cluster did not confirm it in time';
const TAKEN = 'it expired or was unlocked by force';

export interface LockOptions {
  /** The lock outlives a holder that has died by so long. Default: 10,000. */
  ttlMs?: number;
  /** How long to wait for other holders; 0 tries once. Default: no limit. */
  waitMs?: number;
  /** Hold it together with other shared holders. */
  shared?: boolean;
  /** Ends the wait with the signal's reason. It does not affect a lock that is held. */
  signal?: AbortSignal;
}

/** One hold of a lock. It is not reentrant. */
export class Lock {
  readonly #dispatcher: Dispatcher;
  readonly #key: Buffer;
  readonly #ttlMs: number;
  readonly #owner = toBytes(randomBytes(16).toString('hex'));
  readonly #loss = new AbortController();
  #token = -1n;
  #safeUntil = -Infinity;
  #released = false;
  #timer?: NodeJS.Timeout;

  private constructor(
    dispatcher: Dispatcher,
    readonly name: string,
    ttlMs: number,
  ) {
    this.#dispatcher = dispatcher;
    this.#key = Buffer.concat([toBytes('__kahuna:~lock:'), toBytes(name)]);
    this.#ttlMs = millis('ttlMs', ttlMs, 100, 86_400_000);
  }

  /** @internal */
  static async acquire(dispatcher: Dispatcher, name: string, options: LockOptions): Promise<Lock> {
    checkOptions(options, 'ttlMs', 'waitMs', 'shared', 'signal');
    const lock = new Lock(dispatcher, name, options.ttlMs ?? 10_000);
    const deadline = performance.now() + millis('waitMs', options.waitMs ?? Infinity, 0, Infinity);
    try {
      while (!(await lock.#take(deadline, options)))
        if (performance.now() >= deadline)
          throw new LockBusy(`the lock '${name}' was not free within ${options.waitMs} ms`);
    } catch (error) {
      const mayBeGranted = lock.#token >= 0n || !(error instanceof LockBusy);
      if (mayBeGranted) await lock.#ask(Kind.Unlock, WITHDRAW_MS).catch(() => {});
      throw options.signal?.aborted ? options.signal.reason : error;
    }
    lock.#keep();
    return lock;
  }

  /** The fencing token. Each new holder gets a higher one. */
  get token(): bigint {
    return this.#token;
  }

  /** Aborts with a LockLost when the hold ends before its release. */
  get signal(): AbortSignal {
    return this.#loss.signal;
  }

  /** Whether the hold lasts, by this machine's clock and the latest renewal. */
  get held(): boolean {
    return !this.#released && !this.signal.aborted && performance.now() < this.#safeUntil;
  }

  /** Throws LockLost unless the lock is held. */
  check(): void {
    if (!this.held) throw this.signal.reason ?? new LockLost(`the lock '${this.name}' is not held`);
  }

  /**
   * Ends the hold. Throws LockLost if it had ended before.
   * If the cluster cannot be reached, the lock expires after its ttl, and nothing is thrown.
   */
  async release(): Promise<void> {
    if (this.#released) return;
    const held = this.held;
    this.#released = true;
    clearTimeout(this.#timer);
    if (!held) this.#lose(TOO_LATE);
    const timeoutMs = held ? Math.min(this.#ttlMs, this.#dispatcher.timeoutMs) : WITHDRAW_MS;
    const unlocked = await this.#ask(Kind.Unlock, timeoutMs).catch(() => undefined);
    // An unlock that arrives after the expiry says nothing about the time of the hold.
    if (unlocked === false && performance.now() < this.#safeUntil) this.#lose(TAKEN);
    this.signal.throwIfAborted();
  }

  async #take(deadline: number, { shared, signal }: LockOptions): Promise<boolean> {
    let sent = performance.now();
    const waitsMs = Math.ceil(Math.max(0, Math.min(deadline - sent, WAIT_MS_MAX)));
    const body = Acquire.encode({
      owner: this.#owner,
      ttlMs: BigInt(this.#ttlMs),
      shared,
      about: toBytes(`${hostname()}:${process.pid}`),
      waitMs: BigInt(waitsMs),
    });
    const request = { kind: Kind.Lock, key: this.#key, body };
    const response = await this.#dispatcher.ask(request, { waitsMs, signal });
    if (response.outcome !== Outcome.Done) return false;
    this.#token = response.revision;
    let lastsMs = Math.min(this.#ttlMs, Number(Granted.decode(response.body).leftMs));
    if (performance.now() - sent > lastsMs / 10) {
      // The time of the grant is too uncertain.
      [sent, lastsMs] = [performance.now(), this.#ttlMs];
      if (!(await this.#ask(Kind.Renew))) return false;
    }
    this.#safeUntil = sent + lastsMs * SAFE_SHARE;
    return this.held;
  }

  async #ask(kind: Kind, timeoutMs?: number): Promise<boolean> {
    const ttlMs = kind === Kind.Renew ? BigInt(this.#ttlMs) : 0n;
    const request = { kind, key: this.#key, body: Owner.encode({ owner: this.#owner, ttlMs }) };
    return (await this.#dispatcher.ask(request, { timeoutMs })).outcome === Outcome.Done;
  }

  #keep(): void {
    const pauseMs = Math.max(0, this.#safeUntil - performance.now()) / 3;
    this.#timer = setTimeout(async () => {
      const reason = await this.#renew();
      if (this.#released) return;
      if (reason) this.#lose(reason);
      else this.#keep();
    }, pauseMs);
  }

  /** Returns the reason if the hold is lost. */
  async #renew(): Promise<string | undefined> {
    const sent = performance.now();
    try {
      if (!(await this.#ask(Kind.Renew, this.#safeUntil - sent))) return TAKEN;
      if (this.held) this.#safeUntil = sent + this.#ttlMs * SAFE_SHARE;
    } catch (error) {
      if (!(error instanceof Unavailable || error instanceof UnknownOutcome)) return String(error);
    }
    return this.held ? undefined : TOO_LATE;
  }

  #lose(reason: string): void {
    this.#loss.abort(new LockLost(`the lock '${this.name}' was lost: ${reason}`));
  }
}
