// The base of locks and leases: a hold that a timer renews.
//
// A hold counts from the moment when its request left, so it ends here before it ends in the cluster.
import { KahunaError, Unavailable, UnknownOutcome } from './errors';
import type { Runtime } from './runtime';

const SAFE_SHARE = 0.9; // of the ttl; the rest allows for clocks that run at different rates
export const WITHDRAW_MS = 1000;
const TOO_LATE = 'the cluster did not confirm it in time';

export interface HoldTerms {
  runtime: Runtime;
  /** Such as "the lock 'a'". */
  title: string;
  ttlMs: number;
  timeoutMs: number;
  Loss: new (message: string) => KahunaError;
  /** The reason when the cluster refuses a renewal. */
  taken: string;
  /** Both return false if the cluster knows no such hold. */
  renew(timeoutMs: number): Promise<boolean>;
  end(timeoutMs: number): Promise<boolean>;
  /** Called when the client's close() has nothing left to release. */
  unregister(): void;
}

export class Hold {
  readonly #terms: HoldTerms;
  readonly #loss = new AbortController();
  #safeUntil: number;
  #released = false;
  #isClosed = false;
  #cancelTimer = () => {};

  /** @internal The hold lasts for `lastsMs` from the time `sent`. */
  constructor(terms: HoldTerms, sent: number, lastsMs: number) {
    this.#terms = terms;
    this.#safeUntil = sent + lastsMs * SAFE_SHARE;
    if (this.held) this.#keep();
  }

  /** Aborts with a LockLost or LeaseLost when the hold ends before its release. */
  get signal(): AbortSignal {
    return this.#loss.signal;
  }

  /** Whether the hold lasts, by this machine's clock and the latest renewal. */
  get held(): boolean {
    return !this.#released && !this.signal.aborted && this.#safeMs() > 0;
  }

  /** Throws LockLost or LeaseLost unless the hold lasts. */
  check(): void {
    if (!this.held)
      throw this.signal.reason ?? new this.#terms.Loss(`${this.#terms.title} is not held`);
  }

  /**
   * Ends the hold. Throws LockLost or LeaseLost if it had ended before.
   * If the cluster cannot be reached, the hold expires after its ttl, and nothing is thrown.
   * It does nothing if the client's close() has released the hold.
   */
  async release(): Promise<void> {
    if (this.#released) return;
    const [held, terms] = [this.held, this.#terms];
    this.#released = true;
    this.#cancelTimer();
    if (!held) this.#lose(TOO_LATE);
    const timeoutMs = held ? Math.min(terms.ttlMs, terms.timeoutMs) : WITHDRAW_MS;
    const ended = await terms.end(timeoutMs).catch(() => undefined);
    terms.unregister();
    // A request that arrives after the expiry says nothing about the time of the hold.
    if (ended === false && !this.#isClosed && this.#safeMs() > 0) this.#lose(terms.taken);
    this.signal.throwIfAborted();
  }

  /** @internal The client is about to release the hold. */
  onClose(): void {
    this.#isClosed = true;
    this.#cancelTimer();
    if (this.#released) return;
    this.#released = this.held; // release() reports an earlier loss
    this.#lose(this.#released ? 'the client was closed' : TOO_LATE);
  }

  #safeMs(): number {
    return this.#safeUntil - this.#terms.runtime.now();
  }

  #keep(): void {
    const renew = async () => {
      const reason = await this.#renew();
      if (this.#released) return;
      if (!reason) return this.#keep();
      this.#terms.unregister();
      this.#lose(reason);
    };
    this.#cancelTimer = this.#terms.runtime.setTimer(Math.max(0, this.#safeMs()) / 3, renew, true);
  }

  /** Returns the reason if the hold is lost. */
  async #renew(): Promise<string | undefined> {
    const sent = this.#terms.runtime.now();
    try {
      if (!(await this.#terms.renew(this.#safeUntil - sent))) return this.#terms.taken;
      if (this.held) this.#safeUntil = sent + this.#terms.ttlMs * SAFE_SHARE;
    } catch (error) {
      if (!(error instanceof Unavailable || error instanceof UnknownOutcome)) return String(error);
    }
    return this.held ? undefined : TOO_LATE;
  }

  #lose(reason: string): void {
    this.#loss.abort(new this.#terms.Loss(`${this.#terms.title} was lost: ${reason}`));
  }
}

/** Runs `body`, and releases the hold. Throws the error of `body`, or else that of the release. */
export async function during<H extends Hold, T>(
  hold: H,
  body: (hold: H) => T | Promise<T>,
): Promise<T> {
  let result: T;
  try {
    result = await body(hold);
  } catch (error) {
    await hold.release().catch(() => {});
    throw error;
  }
  await hold.release();
  return result;
}
