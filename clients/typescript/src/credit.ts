// The bytes of requests that may be on their way to one node. kahuna/client/internal/credit.h has the reasons.
import { Code } from './protocol';
import type { Response } from './schema';

const REQUEST_BYTES = 256; // a request counts for so much beside its bytes
const WINDOW_MIN = 64 << 10;
const WINDOW_MAX = 16 << 20;

/** The place of a request among the bytes that were sent. */
export interface Spent {
  end: number;
  bytes: number;
}

/** A request that waits for credit. */
export interface Held {
  bytes: number;
  /** From then on it is about to time out. */
  lateAt: number;
}

export class Credit {
  /** Each function gets the credit of its request. */
  readonly waiters = new Map<unknown, (result: Spent | Error) => void>();
  /** From `first` on. Some of them have timed out. */
  private order: Held[] = [];
  private first = 0;
  private sent = 0;
  private taken = 0;
  private window = WINDOW_MIN;

  /** Undefined: the request must wait. */
  spend(bytes: number): Spent | undefined {
    if (this.sent - this.taken >= this.window) return undefined;
    this.sent += bytes + REQUEST_BYTES;
    return { end: this.sent, bytes: bytes + REQUEST_BYTES };
  }

  /** The caller adds `held` to `waiters`. */
  enqueue(held: Held): void {
    this.order.push(held);
  }

  onAnswer(spent: Spent, response: Response, isLate: boolean, now: number): void {
    const isRefused = response.error === Code.Overloaded && !response.waited;
    if (isRefused || (isLate && !response.waited))
      this.window = Math.max(this.window - spent.bytes / 2, WINDOW_MIN);
    else if (!response.waited && 2 * (this.sent - this.taken) >= this.window)
      this.window = Math.min(this.window + spent.bytes / 4, WINDOW_MAX);
    if (spent.end > this.taken)
      this.taken = isRefused ? Math.min(this.taken + spent.bytes, spent.end) : spent.end;
    this.grant(now);
  }

  /** The request has no answer in time. Its bytes may still be on their way. */
  onTimeout(spent: Spent): void {
    this.window = Math.max(this.window - spent.bytes, WINDOW_MIN);
  }

  onPong(now: number): void {
    this.taken = this.sent;
    this.grant(now);
  }

  /** Under lasting overload the oldest request would leave its node no time, so the newest goes. */
  private grant(now: number): void {
    while (this.first < this.order.length) {
      const oldest = this.order[this.first]!;
      const takesNewest = this.waiters.has(oldest) && now >= oldest.lateAt;
      const next = takesNewest ? this.order.at(-1)! : oldest;
      const settle = this.waiters.get(next);
      const spent = settle && this.spend(next.bytes);
      if (settle && !spent) break;
      if (takesNewest) this.order.pop();
      else this.first++;
      if (spent) settle(spent);
    }
    if (this.first > 0 && 2 * this.first >= this.order.length)
      [this.order, this.first] = [this.order.slice(this.first), 0];
  }
}
