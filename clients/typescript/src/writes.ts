// Puts and deletes of one key, with their conditions.
import type { AbortOptions } from './aborts';
import type { PartialRequest, Sender } from './dispatcher';
import { ConditionFailed, InvalidRequest } from './errors';
import { putUnder } from './leases';
import { Kind, Outcome } from './protocol';
import * as schema from './schema';
import { ExpiryOptions, Fence, Transaction } from './transactions';
import { checkExpiry, integer, Integer, toBytes, ttl, Value } from './values';

const [IF_EXISTS, IF_ABSENT, IF_VALUE, IF_REVISION] = [1, 2, 4, 8];

export interface Conditions extends AbortOptions {
  ifValue?: Value;
  ifRevision?: Integer;
  /** The write throws LockLost if that hold has ended. */
  ifLock?: Fence;
}

export interface PutOptions extends Conditions, ExpiryOptions {
  ifAbsent?: boolean;
  ifExists?: boolean;
}

type Written = Pick<schema.Response, 'outcome' | 'revision'>;

/** @internal Without a value, it deletes the key. */
export async function writeKey(
  sender: Sender,
  key: Buffer,
  value: Buffer | undefined,
  options: PutOptions,
): Promise<Written> {
  const { keepTtl, lease, ifAbsent, ifExists, ifValue, ifRevision, ifLock } = options;
  const ttlMs = ttl(options.ttlMs);
  checkExpiry(ttlMs, keepTtl, lease);
  if (ifAbsent && ifExists) throw new InvalidRequest('ifAbsent and ifExists exclude each other');
  if (lease !== undefined && ifLock !== undefined)
    throw new InvalidRequest('lease and ifLock exclude each other');
  const request: PartialRequest = { kind: value ? Kind.Set : Kind.Delete, key, value };
  if (ttlMs || keepTtl)
    [request.kind, request.body] = [Kind.Put, schema.Put.encode({ ttlMs, keepTtl })];
  request.flags = (ifAbsent ? IF_ABSENT : 0) | (ifExists ? IF_EXISTS : 0);
  if (ifValue !== undefined) {
    request.flags |= IF_VALUE;
    request.compareValue = toBytes(ifValue);
  }
  if (ifRevision !== undefined) {
    request.flags |= IF_REVISION;
    request.compareRevision = integer('ifRevision', ifRevision);
  }
  // The lock may lie in another partition, so this needs a transaction.
  const fenced = async (transaction: Transaction): Promise<Written> => {
    await transaction.require(ifLock!);
    const found = await transaction.look(key);
    if (!holds(request, found) || (!value && found.outcome !== Outcome.Found))
      return { outcome: 0, revision: found.revision };
    transaction.write(key, value, ttlMs, keepTtl);
    return { outcome: Outcome.Done, revision: found.revision + 1n };
  };
  let written: Written;
  if (ifLock !== undefined) written = await Transaction.run(sender, fenced);
  else if (lease !== undefined) written = await putUnder(sender, lease, request);
  else written = await sender.call(request);
  if (!request.flags || written.outcome === Outcome.Done) return written;
  throw new ConditionFailed(`the condition on ${JSON.stringify(`${key}`)} does not hold`);
}

function holds(
  { flags = 0, compareValue, compareRevision }: PartialRequest,
  found: schema.Response,
): boolean {
  if (compareRevision !== undefined && compareRevision !== found.revision) return false;
  if (found.outcome !== Outcome.Found) return !(flags & (IF_EXISTS | IF_VALUE));
  return !(flags & IF_ABSENT) && (!compareValue || compareValue.equals(found.value));
}
