// Keeps the locks of one attempt while its body runs.
//
// 1. The first renewal follows the first lock after RENEWAL_MS, so a quick body sends none.
// 2. One renewal is in flight at a time, and none begins after the transaction's timeout.
// 3. Claims and the reservation are left out while a write of the body may be waiting for them
//    (outside-writes.ts).
import { Claims, fitting, LockedSpan } from './claims';
import type { Deadline } from './deadline';
import type { Sender } from './dispatcher';
import { OUTSIDE_WRITES } from './outside-writes';

const RENEWAL_MS = 100;

export class Renewal {
  private claimed: LockedSpan[] = [];
  private readonly explicit: LockedSpan[] = [];
  private readonly outsideWrites = new Set<{ began: number }>();
  /** More locks than one request takes are renewed in turns. */
  private first = 0;
  private cancelTimer?: () => void;
  private hasEnded = false;
  private hasReservation = false;

  constructor(
    private readonly sender: Sender,
    private readonly deadline: Deadline,
    private readonly claims: Claims,
  ) {}

  /** Starts `body`, and renews the claims that the attempt began with. */
  withClaims<T>(body: () => T): T {
    this.claimed = [...this.claims.wanted.values()];
    this.schedule(RENEWAL_MS);
    return OUTSIDE_WRITES.run(this.outsideWrites, body);
  }

  /** Starts `body`, and renews the reservation that the attempt began with. */
  withReservation<T>(body: () => T): T {
    this.hasReservation = true;
    this.schedule(RENEWAL_MS);
    return OUTSIDE_WRITES.run(this.outsideWrites, body);
  }

  add(lock: LockedSpan): void {
    this.explicit.push(lock);
    if (!this.cancelTimer) this.schedule(RENEWAL_MS);
  }

  stop(): void {
    this.hasEnded = true;
    this.cancelTimer?.();
  }

  private schedule(ms: number): void {
    if (!this.hasEnded)
      this.cancelTimer = this.sender.runtime.setTimer(ms, () => this.renew(), false);
  }

  private async renew(): Promise<void> {
    if (this.deadline.leftMs <= 0) return;
    const { sender } = this;
    const [oldest] = this.outsideWrites;
    const isBlocked = oldest && sender.runtime.now() - oldest.began >= RENEWAL_MS;
    const due = sender.runtime.now() + RENEWAL_MS;
    const goOn = () => this.schedule(Math.max(0, due - sender.runtime.now()));
    if (this.hasReservation && !isBlocked && !(await this.claims.renew([]))) return;
    const locks = isBlocked ? this.explicit : [...this.explicit, ...this.claimed];
    if (locks.length === 0) return goOn();
    const part = fitting([...locks.slice(this.first), ...locks.slice(0, this.first)]);
    this.first = (this.first + part.length) % locks.length;
    if (await this.claims.renew(part)) goOn();
  }
}
