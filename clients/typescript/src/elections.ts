// Elections. An election is a lock, and its leader is the holder.
import type { AbortOptions } from './aborts';
import { Dispatcher, senderFor } from './dispatcher';
import { Closed, Unavailable, WrongCluster } from './errors';
import { acquireLock, Holder, Lock, LockOptions, showLock } from './locks';
import { sleep } from './runtime';
import { checkOptions, millis } from './values';

export type CampaignOptions = Pick<LockOptions, 'ttlMs' | 'waitMs' | 'signal'>;

export interface ObserveOptions {
  /** The pause between two reads of the leader. Default: 200. */
  intervalMs?: number;
  /** Ends the iteration. */
  signal?: AbortSignal;
}

export class Election {
  readonly name: string;
  readonly #dispatcher: Dispatcher;

  /** @internal */
  constructor(dispatcher: Dispatcher, name: string) {
    this.#dispatcher = dispatcher;
    this.name = name;
  }

  /** Waits until this candidate leads, as Client.lock() does. Others then see `about`. */
  async campaign(about?: string, options: CampaignOptions = {}): Promise<Lock> {
    checkOptions(options, 'ttlMs', 'waitMs', 'signal');
    return acquireLock(this.#dispatcher, this.name, { ...options, about });
  }

  /** Returns undefined if nobody leads. */
  async leader(options: AbortOptions = {}): Promise<Holder | undefined> {
    checkOptions(options, 'signal');
    const sender = senderFor(this.#dispatcher, options);
    return (await showLock((request) => sender.call(request), this.name, false))[0].holders[0];
  }

  /**
   * Yields the leader or undefined, now and after each change, until the client is closed.
   * It may miss a leadership that is shorter than its interval.
   */
  async *observe(options: ObserveOptions = {}): AsyncGenerator<Holder | undefined, void> {
    checkOptions(options, 'intervalMs', 'signal');
    const intervalMs = millis('intervalMs', options.intervalMs ?? 200);
    const { signal } = options;
    let leader: Holder | undefined;
    for (let isFirst = true; !signal?.aborted; isFirst = false) {
      const earlier = leader;
      try {
        leader = await this.leader({ signal });
      } catch (error) {
        if (signal?.aborted || (error instanceof Closed && !isFirst)) return;
        if (isFirst || error instanceof WrongCluster || !(error instanceof Unavailable))
          throw error;
      }
      if (isFirst || leader?.token !== earlier?.token) yield leader;
      await sleep(this.#dispatcher.runtime, intervalMs, signal);
    }
  }
}
