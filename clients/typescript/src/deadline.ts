// The time of one transaction or script.
//
// 1. A timeout that the caller passes bounds the call. No request begins after it, and only a
//    commit or a release gets GRACE_MS more.
// 2. Otherwise each request has the client's timeout, and no attempt begins after that time. So a
//    slow first attempt still commits.
import { throwIfAborted } from './aborts';
import { Backoff, PartialRequest, Sender } from './dispatcher';
import { Conflict, Unavailable } from './errors';
import type { Response } from './schema';
import { toText } from './values';

export const GRACE_MS = 1000;

export class Deadline extends Backoff {
  /** The key of the last one; empty if it is not known. */
  conflict?: Buffer;
  private bodyEnded: number;

  constructor(
    private readonly sender: Sender,
    private readonly callersMs: number | undefined,
  ) {
    super(sender.runtime, callersMs ?? sender.timeoutMs, sender.signal);
    this.bodyEnded = sender.runtime.now();
  }

  /** The option of Dispatcher.call(). */
  totalMs(graceMs = 0): number | undefined {
    return this.callersMs === undefined ? undefined : this.leftMs + graceMs;
  }

  onBodyEnded(): void {
    this.bodyEnded = this.runtime.now();
  }

  /** A body that has overrun the timeout still gets its locks released. */
  get releaseMs(): number {
    const sinceBodyMs = this.runtime.now() - this.bodyEnded;
    return Math.min(GRACE_MS, GRACE_MS + Math.max(this.totalMs() ?? 0, -sinceBodyMs));
  }

  /** Throws Conflict, or the reason of an abort. */
  check(): void {
    throwIfAborted(this.sender.signal);
    if ((this.totalMs() ?? Infinity) <= 0) throw this.error();
  }

  error(): Conflict {
    const ms = this.callersMs ?? this.sender.timeoutMs;
    if (!this.conflict)
      return new Conflict(`the transaction took more than ${ms} ms; nothing was written`);
    const key = JSON.stringify(toText(this.conflict));
    const place = this.conflict.length > 0 ? `, last on the key ${key}` : '';
    const text = `other writers overtook the transaction for ${ms} ms${place}; nothing was written`;
    return new Conflict(text, { reason: 'conflict' });
  }

  /**
   * Sends a request of a transaction. Throws Conflict if others have used up its time.
   * `extraMs` is added to the client's timeout, and `graceMs` to that of the caller.
   */
  async call(
    request: PartialRequest,
    { extraMs = 0, waitsMs = 0, graceMs = 0 } = {},
  ): Promise<Response> {
    this.check();
    const isShort = (this.totalMs() ?? Infinity) < GRACE_MS;
    const timeoutMs = this.sender.timeoutMs + extraMs;
    try {
      return await this.sender.call(request, {
        timeoutMs,
        waitsMs,
        totalMs: this.totalMs(graceMs),
      });
    } catch (error) {
      if (!(error instanceof Unavailable)) throw error;
      const { message, reason } = error;
      if (reason === 'queue-timeout') throw new Conflict(message, { reason });
      throw isShort && this.conflict && !reason ? this.error() : error;
    }
  }
}
