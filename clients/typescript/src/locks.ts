// Locks and their holders.
import { checkSignal } from './aborts';
import type { Call, Dispatcher, PartialRequest, Sender } from './dispatcher';
import { InvalidRequest, LockBusy, LockLost } from './errors';
import { Hold, HoldTerms, WITHDRAW_MS } from './holds';
import { jsonOf, withJson } from './json';
import { listKeys } from './listings';
import { Kind, Outcome } from './protocol';
import { randomBytes } from './runtime';
import { Acquire, Granted, Held, LockQuery, Owner } from './schema';
import { checkOptions, millis, toBytes, toText } from './values';

const PREFIX = '__kahuna:~lock:';
const HOLDERS_MAX = 1000;
const WAIT_MS_MAX = 30_000; // of one request; the next request keeps its place in the queue

export interface LockOptions {
  /** The lock outlives a holder that has died by so long. Default: 10,000. */
  ttlMs?: number;
  /** How long to wait for other holders; 0 tries once. Default: no limit. */
  waitMs?: number;
  /** Hold it together with other shared holders. */
  shared?: boolean;
  /** A semaphore: share it among so many holders at most. All give the same limit. */
  limit?: number;
  /** Describes this holder to others. Default: the host and the process id. */
  about?: string;
  /** Ends the wait with the signal's reason. It does not affect a lock that is held. */
  signal?: AbortSignal;
}

/** One hold of a lock. It is not reentrant. */
export class Lock extends Hold {
  /** @internal */
  constructor(
    readonly name: string,
    /** The fencing token. Each new holder gets a higher one. */
    readonly token: bigint,
    readonly ephemeral: boolean,
    ...hold: [terms: HoldTerms, sent: number, lastsMs: number]
  ) {
    super(...hold);
  }

  /** For JSON.stringify(). BigInt() restores the token. */
  toJSON(): Record<string, unknown> {
    return jsonOf(this);
  }
}

/** @internal */
export function lockKey(name: string): Buffer {
  return Buffer.concat([toBytes(PREFIX), toBytes(name)]);
}

/** @internal */
export async function acquireLock(
  dispatcher: Dispatcher,
  name: string,
  options: LockOptions,
): Promise<Lock> {
  checkOptions(options, 'ttlMs', 'waitMs', 'shared', 'limit', 'about', 'signal');
  const { runtime, timeoutMs } = dispatcher;
  const { limit, signal } = options;
  if (limit !== undefined && !(Number.isInteger(limit) && limit >= 1 && limit <= HOLDERS_MAX))
    throw new InvalidRequest(`limit is ${String(limit)}; pass 1 to ${HOLDERS_MAX} holders`);
  const shared = options.shared && !limit;
  checkSignal(signal);
  if (typeof (options.about ?? '') !== 'string')
    throw new InvalidRequest(
      'about is no string; pass a description of the holder, then the options',
    );
  const [key, about] = [lockKey(name), toBytes(options.about ?? runtime.processName())];
  const owner = toBytes(randomBytes(runtime, 16).toString('hex'));
  const ttlMs = millis('ttlMs', options.ttlMs ?? 10_000, 100, 86_400_000);
  const deadline = runtime.now() + millis('waitMs', options.waitMs ?? Infinity, 0, Infinity);
  const call =
    (kind: Kind, newTtlMs: number, signal?: AbortSignal) => async (timeoutMs: number) => {
      const body = Owner.encode({ owner, ttlMs: BigInt(newTtlMs) });
      const how = { timeoutMs, signal, isRelease: kind === Kind.Unlock };
      return (await dispatcher.call({ kind, key, body }, how)).outcome === Outcome.Done;
    };
  const bodyFor = (waitMs: number) =>
    Acquire.encode({ owner, ttlMs: BigInt(ttlMs), shared, limit, about, waitMs: BigInt(waitMs) });
  let wasGranted = false;
  let holders = '';
  let lock: Lock | undefined;
  let unanswered: PartialRequest | undefined;
  const unregister = dispatcher.register(async (timeoutMs) => {
    lock?.onClose();
    if (unanswered?.client) {
      // The request could arrive after the unlock. A copy that does not wait fixes its outcome.
      const copy = { ...unanswered, body: bodyFor(0), again: true };
      await dispatcher.call(copy, { timeoutMs, isRelease: true }).catch(() => {});
    }
    if (wasGranted || unanswered?.client) await terms.end(timeoutMs);
  });
  const terms: HoldTerms = {
    runtime,
    title: `the lock '${name}'`,
    ttlMs,
    timeoutMs,
    Loss: LockLost,
    taken: 'it expired or was unlocked by force',
    renew: call(Kind.Renew, ttlMs),
    end: call(Kind.Unlock, 0),
    unregister,
  };
  try {
    do {
      let sent = runtime.now();
      const waitsMs = Math.ceil(Math.max(0, Math.min(deadline - sent, WAIT_MS_MAX)));
      unanswered = { kind: Kind.Lock, key, body: bodyFor(waitsMs) };
      const response = await dispatcher.call(unanswered, { waitsMs, signal, inPlace: true });
      unanswered = undefined;
      if (response.outcome !== Outcome.Done) {
        holders = response.body.length > 0 ? `; it is ${toText(response.body)}` : '';
        continue;
      }
      wasGranted = true;
      let lastsMs = Math.min(ttlMs, Number(Granted.decode(response.body).leftMs));
      if (runtime.now() - sent > lastsMs / 10) {
        // The time of the grant is too uncertain.
        [sent, lastsMs] = [runtime.now(), ttlMs];
        if (!(await call(Kind.Renew, ttlMs, signal)(timeoutMs))) continue;
      }
      dispatcher.checkOpen();
      lock = new Lock(name, response.revision, dispatcher.ephemeral, terms, sent, lastsMs);
      if (lock.held) return lock;
    } while (runtime.now() < deadline);
    throw new LockBusy(`the lock '${name}' was not free within ${options.waitMs} ms${holders}`);
  } catch (error) {
    if (!signal?.aborted) dispatcher.checkOpen(); // the close withdraws the request
    if (wasGranted || !(error instanceof LockBusy)) await terms.end(WITHDRAW_MS).catch(() => {});
    unregister();
    throw signal?.aborted ? signal.reason : error;
  }
}

/** A holder of a lock, or the leader of an election. */
export interface Holder {
  about: string;
  token: bigint;
  shared: boolean;
  /** The time that is left unless it renews. */
  ttlMs: number;
  /** Of a semaphore. */
  limit?: number;
}

export interface LockInfo {
  name: string;
  /** Empty if the lock is free. */
  holders: Holder[];
  waiting: number;
  /** The description of each, the next one first. */
  waiters: string[];
}

/** @internal Also returns the revision of the lock's record. */
export async function showLock(
  call: Call,
  name: string,
  namesWaiters = true,
): Promise<[LockInfo, bigint]> {
  const body = LockQuery.encode({ namesWaiters });
  const response = await call({ kind: Kind.LockShow, key: lockKey(name), body });
  const held = Held.decode(response.body);
  const holders = held.holders.map(({ about, token, shared, leftMs, limit }) =>
    withJson({
      about: toText(about),
      token,
      shared,
      ttlMs: Number(leftMs),
      ...(limit > 0 && { limit }),
    }),
  );
  const waiters = held.waiters.map(({ about }) => toText(about));
  return [{ name, holders, waiting: held.waiting, waiters }, response.revision];
}

/** @internal */
export async function* listLocks(sender: Sender, prefix: string): AsyncGenerator<LockInfo, void> {
  for await (const key of listKeys(sender, lockKey(prefix), 0n)) {
    const [info] = await showLock((request) => sender.call(request), key.slice(PREFIX.length));
    if (info.holders.length > 0) yield info;
  }
}
