// Reads and writes many keys with few requests. Each batch is one transaction.
import { throwIfAborted } from './aborts';
import { attempts, Sender } from './dispatcher';
import { Conflict, InvalidRequest, Unavailable, UnknownOutcome } from './errors';
import { bucketOf } from './positions';
import { Kind, Outcome } from './protocol';
import { unknownOutcome } from './refusals';
import * as schema from './schema';
import { EMPTY } from './tables';
import { Entry, isRecord, toBytes, toText, Value } from './values';

const [GET, PUT, DELETE] = [0, 1, 2]; // kahuna/partition/state/steps.h
const [BATCH_KEYS, BATCH_BYTES] = [1000, 1 << 20];

export type Items = Record<string, Value> | Iterable<readonly [string, Value]>;

function listOf<T>(items: Iterable<T>, advice: string): T[] {
  if (typeof items !== 'object' || !items?.[Symbol.iterator]) throw new InvalidRequest(advice);
  return [...items];
}

function stepsOf(what: number, keys: Iterable<string>): schema.Step[] {
  const names = listOf(keys, 'pass the keys as an array');
  return names.map((key) => ({ what, key: toBytes(key), value: EMPTY, ttlMs: 0n }));
}

/** The last step of a key counts. The ephemeral keys of a transaction lie in one bucket. */
function* batchesOf(sender: Sender, steps: schema.Step[]): Generator<schema.Step[]> {
  const open = new Map<string, { steps: schema.Step[]; bytes: number }>();
  for (const step of new Map(steps.map((each) => [toText(each.key), each])).values()) {
    const group = sender.ephemeral ? toText(bucketOf(step.key)) : '';
    const bytes = step.key.length + step.value.length;
    let batch = open.get(group);
    if (!batch || batch.steps.length === BATCH_KEYS || batch.bytes + bytes > BATCH_BYTES) {
      if (batch) yield batch.steps;
      open.set(group, (batch = { steps: [], bytes: 0 }));
    }
    batch.steps.push(step);
    batch.bytes += bytes;
  }
  for (const batch of open.values()) yield batch.steps;
}

async function commit(sender: Sender, steps: schema.Step[]): Promise<schema.Response> {
  const { key, what } = steps[0]!;
  const body = schema.Transaction.encode({ then: steps });
  for await (const _ of attempts(sender.runtime, sender.timeoutMs, sender.signal)) {
    const response = await sender.call({ kind: Kind.Commit, key, body });
    // A replayed reply lacks the values.
    if (response.outcome === Outcome.Done && !(response.replayed && what === GET)) return response;
  }
  throw new Conflict(`other writers overtook a batch for ${sender.timeoutMs} ms`, {
    reason: 'conflict',
  });
}

async function read(sender: Sender, steps: schema.Step[]): Promise<schema.Found[]> {
  try {
    return schema.Results.decode((await commit(sender, steps)).body).results;
  } catch (error) {
    throwIfAborted(sender.signal);
    if (error instanceof UnknownOutcome) throw new Unavailable('no node served the reads in time');
    // The values may exceed one reply.
    if (!(error instanceof InvalidRequest) || steps.length === 1) throw error;
  }
  const first = await read(sender, steps.slice(0, steps.length >> 1));
  return first.concat(await read(sender, steps.slice(steps.length >> 1)));
}

/** After the first batch, each error is an UnknownOutcome. */
async function write(sender: Sender, steps: schema.Step[]): Promise<void> {
  let written = 0;
  for (const batch of batchesOf(sender, steps)) {
    await commit(sender, batch).catch((error) => {
      throw written ? unknownOutcome(error, `${written} keys were changed before`) : error;
    });
    written += batch.length;
  }
}

/** @internal */
export async function getMany(
  sender: Sender,
  keys: Iterable<string>,
): Promise<(Entry | undefined)[]> {
  const [steps, entries] = [stepsOf(GET, keys), new Map<string, Entry>()];
  for (const batch of batchesOf(sender, steps))
    (await read(sender, batch)).forEach(({ done, value, revision, version, ttlMs, lease }, i) => {
      const key = toText(batch[i]!.key);
      if (done) entries.set(key, new Entry(key, value, revision, version, ttlMs, lease));
    });
  return steps.map(({ key }) => entries.get(toText(key)));
}

/** @internal */
export function putMany(sender: Sender, items: Items, ttlMs: bigint): Promise<void> {
  const advice = 'pass the keys and their values as an object, a Map or an array of pairs';
  const pairs = isRecord(items)
    ? Object.entries(items)
    : listOf(items as Iterable<[string, Value]>, advice);
  if (!pairs.every((pair) => Array.isArray(pair))) throw new InvalidRequest(advice);
  const steps = pairs.map(([key, value]) => ({
    what: PUT,
    key: toBytes(key),
    value: toBytes(value),
    ttlMs,
  }));
  return write(sender, steps);
}

/** @internal */
export function deleteMany(sender: Sender, keys: Iterable<string>): Promise<void> {
  return write(sender, stepsOf(DELETE, keys));
}
