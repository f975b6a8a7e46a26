// Leases: keys that are deleted together when their holder stops renewing.
import { checkSignal, throwIfAborted } from './aborts';
import type { Call, Dispatcher, PartialRequest, Sender } from './dispatcher';
import { InvalidRequest, LeaseLost, Unavailable, UnknownOutcome } from './errors';
import { Hold, HoldTerms, WITHDRAW_MS } from './holds';
import { Kind, Outcome } from './protocol';
import { randomBytes } from './runtime';
import * as schema from './schema';
import { EMPTY } from './tables';
import { checkOptions, millis, toBytes, toText } from './values';

const ATTACHMENTS_MAX = 4;

export interface LeaseOptions {
  /** The keys outlive a holder that has died by so long. Default: 10,000; at least 1,000. */
  ttlMs?: number;
  /** Ends the wait for the grant with the signal's reason. A lease that is held stays. */
  signal?: AbortSignal;
}

export interface LeaseInfo {
  grantedMs: number;
  /** The time that is left unless it is renewed. */
  ttlMs: number;
  /** The keys that belong to it now. */
  keys: string[];
}

/** It renews itself until its release(), which deletes its keys. */
export class Lease extends Hold {
  /** @internal */
  constructor(
    /** Other processes, and the command line, name the lease by this. */
    readonly id: string,
    terms: HoldTerms,
    sent: number,
  ) {
    super(terms, sent, terms.ttlMs);
  }
}

/** @internal */
export function keyOfLease(lease: Lease | string): Buffer {
  const id = lease instanceof Lease ? lease.id : lease;
  if (typeof id !== 'string' || !/^[0-9a-f]{1,16}$/i.test(id.trim()))
    throw new InvalidRequest(`lease is '${id}'; pass a Lease or its id`);
  return toBytes(id.trim().toLowerCase().padStart(16, '0'));
}

async function change(
  sender: Sender,
  kind: Kind,
  id: Lease | string,
  ttlMs = 0,
  options: { timeoutMs?: number; isRelease?: boolean; signal?: AbortSignal } = {},
) {
  const request = {
    kind,
    key: keyOfLease(id),
    body: schema.Grant.encode({ ttlMs: BigInt(ttlMs) }),
  };
  return (await sender.call(request, options)).outcome === Outcome.Done;
}

/** @internal */
export async function grantLease(dispatcher: Dispatcher, options: LeaseOptions): Promise<Lease> {
  checkOptions(options, 'ttlMs', 'signal');
  const { signal } = options;
  checkSignal(signal);
  throwIfAborted(signal);
  const { runtime, timeoutMs } = dispatcher;
  const id = (randomBytes(runtime, 8).readBigUInt64LE() | 1n).toString(16).padStart(16, '0');
  const ttlMs = millis('ttlMs', options.ttlMs ?? 10_000, 1000);
  let lease: Lease | undefined;
  const terms: HoldTerms = {
    runtime,
    title: `the lease ${id}`,
    ttlMs,
    timeoutMs,
    Loss: LeaseLost,
    taken: 'it expired or was revoked',
    renew: (timeoutMs) => change(dispatcher, Kind.LeaseRenew, id, 0, { timeoutMs }),
    end: (timeoutMs) => change(dispatcher, Kind.LeaseRevoke, id, 0, { timeoutMs, isRelease: true }),
    unregister: dispatcher.register((timeoutMs) => {
      lease?.onClose();
      return terms.end(timeoutMs);
    }),
  };
  try {
    let sent = runtime.now();
    await change(dispatcher, Kind.LeaseGrant, id, ttlMs, { signal });
    while (runtime.now() - sent > ttlMs / 2) {
      // Too little of it is certain.
      sent = runtime.now();
      if (!(await change(dispatcher, Kind.LeaseRenew, id, 0, { timeoutMs: ttlMs / 2, signal })))
        throw new LeaseLost(`${terms.title} expired before its grant arrived; raise ttlMs`);
    }
    dispatcher.checkOpen();
    lease = new Lease(id, terms, sent);
    return lease;
  } catch (error) {
    if (signal?.aborted) await terms.end(WITHDRAW_MS).catch(() => {});
    terms.unregister();
    throwIfAborted(signal);
    dispatcher.checkOpen();
    throw error;
  }
}

/** @internal */
export function revokeLease(sender: Sender, lease: Lease | string): Promise<boolean> {
  return change(sender, Kind.LeaseRevoke, lease);
}

/** @internal */
export async function showLease(
  sender: Sender,
  lease: Lease | string,
): Promise<LeaseInfo | undefined> {
  const keys: string[] = [];
  for (let from = EMPTY; ;) {
    const body = schema.Show.encode({ from });
    const response = await sender.call({ kind: Kind.LeaseShow, key: keyOfLease(lease), body });
    if (response.outcome !== Outcome.Done && response.outcome !== Outcome.Found) return undefined;
    const page = schema.Shown.decode(response.body);
    if (page.ended) return undefined;
    keys.push(...page.keys.map(({ bytes }) => toText(bytes)));
    from = page.next;
    if (from.length === 0)
      return { grantedMs: Number(page.ttlMs), ttlMs: Number(page.leftMs), keys };
  }
}

/** @internal The lease lists the key before its write. The write carries the returned proof. */
export async function attach(
  call: Call,
  name: Buffer,
  key: Buffer,
  signal?: AbortSignal,
): Promise<schema.Attached> {
  const request = { kind: Kind.LeaseAttach, key: name, body: schema.Attach.encode({ key }) };
  const response = await call(request).catch((error) => {
    throwIfAborted(signal);
    if (!(error instanceof UnknownOutcome)) throw error;
    throw new Unavailable('the lease did not answer in time; the key was not written');
  });
  if (response.outcome !== Outcome.Done) throw new LeaseLost(`the lease ${name} has ended`);
  return schema.Attached.decode(response.body);
}

/** @internal */
export async function putUnder(
  sender: Sender,
  lease: Lease | string,
  put: PartialRequest,
): Promise<schema.Response> {
  const name = keyOfLease(lease);
  for (let attachments = 0; attachments < ATTACHMENTS_MAX; attachments++) {
    const { place, stamp } = await attach(
      (request) => sender.call(request),
      name,
      put.key!,
      sender.signal,
    );
    const body = schema.Put.encode({ lease: BigInt(`0x${name}`), place, attached: stamp });
    try {
      return await sender.call({ ...put, kind: Kind.Put, body });
    } catch (error) {
      // After a merge, the key's partition refuses earlier attachments of a living lease too.
      if (!(error instanceof InvalidRequest && error.reason === 'lease-ended')) throw error;
    }
  }
  // Only a failed attachment shows that the lease has ended.
  throw new Unavailable(
    "the key's attachment to its lease was too old at each attempt; the key was not written",
  );
}
