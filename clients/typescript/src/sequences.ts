// Sequences of 64-bit numbers.
import type { AbortOptions } from './aborts';
import { Call, Dispatcher, senderFor } from './dispatcher';
import { InvalidRequest, NotFound, Unavailable, UnknownOutcome } from './errors';
import { withJson } from './json';
import { Kind, Outcome } from './protocol';
import * as schema from './schema';
import { checkOptions, integer, Integer, toBytes } from './values';

export interface SequenceOptions extends AbortOptions {
  /** Default: 1. Below 0 the sequence counts down. */
  increment?: Integer;
  min?: Integer;
  max?: Integer;
  /** Start again at the other bound when no number is left. */
  cycle?: boolean;
  /** Skip no numbers at a failover. Each request is then a write to disk. */
  gapless?: boolean;
}

export interface NextOptions extends AbortOptions {
  /** A key that is repeated within ten minutes gets the same numbers. */
  idempotencyKey?: string;
}

const SETTINGS = ['increment', 'min', 'max', 'cycle', 'gapless', 'signal'] as const;

/** Gives out each number once. */
export class Sequence {
  readonly name: string;
  readonly #dispatcher: Dispatcher;

  /** @internal */
  constructor(dispatcher: Dispatcher, name: string) {
    this.#dispatcher = dispatcher;
    this.name = name;
  }

  /** Returns false if it exists. The first number is `start`, by default 1. */
  async create(options: SequenceOptions & { start?: Integer } = {}): Promise<boolean> {
    checkOptions(options, 'start', ...SETTINGS);
    const next = integer('start', options.start ?? 1);
    const increment = integer('increment', options.increment ?? 1);
    const min = integer('min', options.min ?? (increment > 0n ? next : -(2n ** 63n)));
    const max = integer('max', options.max ?? (increment > 0n ? 2n ** 63n - 1n : next));
    const body = schema.Sequence.encode({ ...options, next, increment, min, max });
    return (await this.#call(Kind.SequenceCreate, options, body)).outcome === Outcome.Done;
  }

  /** Changes the given settings. Throws NotFound. */
  async alter(options: SequenceOptions & { next?: Integer }): Promise<void> {
    checkOptions(options, 'next', ...SETTINGS);
    const change: Partial<schema.Alter> = { cycle: options.cycle, gapless: options.gapless };
    for (const name of ['next', 'increment', 'min', 'max'] as const)
      if (options[name] !== undefined) change[name] = integer(name, options[name]);
    await this.#use(Kind.SequenceAlter, options, schema.Alter.encode(change));
  }

  /** Takes a number. Throws NotFound. */
  async next(options: NextOptions = {}): Promise<bigint> {
    return (await this.reserve(1, options)).first;
  }

  /** Takes `count` consecutive numbers, `last` included. Throws NotFound. */
  async reserve(
    count: Integer,
    options: NextOptions = {},
  ): Promise<{ first: bigint; last: bigint }> {
    checkOptions(options, 'idempotencyKey', 'signal');
    const idempotency = toBytes(options.idempotencyKey ?? '');
    const body = schema.Next.encode({ count: integer('count', count, 1n), idempotency });
    const { first, last } = schema.Values.decode(await this.#use(Kind.SequenceNext, options, body));
    return withJson({ first, last });
  }

  /** Returns false if it did not exist. */
  async delete(options: AbortOptions = {}): Promise<boolean> {
    checkOptions(options, 'signal');
    return (await this.#call(Kind.SequenceDelete, options)).outcome === Outcome.Done;
  }

  async #use(kind: Kind, options: AbortOptions, body: Buffer): Promise<Buffer> {
    const response = await this.#call(kind, options, body);
    if (response.outcome === Outcome.Done) return response.body;
    throw noSequence(this.name);
  }

  #call(kind: Kind, options: AbortOptions, body?: Buffer): Promise<schema.Response> {
    return senderFor(this.#dispatcher, options).call({ kind, key: sequenceKey(this.name), body });
  }
}

/** @internal */
export function sequenceKey(name: string): Buffer {
  return Buffer.concat([toBytes('__kahuna:~seq:'), toBytes(name)]);
}

/** @internal */
export function noSequence(name: string): NotFound {
  return new NotFound(`there is no sequence '${name}'; call create() first`);
}

/** @internal For a transaction. Undefined: the sequence is gapless, so the commit takes the number. */
export async function nextUnlessGapless(call: Call, name: string): Promise<bigint | undefined> {
  const body = schema.Next.encode({ count: 1n, unlessGapless: true });
  const request = { kind: Kind.SequenceNext, key: sequenceKey(name), body };
  const response = await call(request).catch((cause: unknown) => {
    // The transaction itself has changed nothing.
    if (!(cause instanceof UnknownOutcome)) throw cause;
    throw new Unavailable(`the sequence '${name}' gave no number in time`, { cause });
  });
  if (response.outcome === Outcome.Done) return schema.Values.decode(response.body).first;
  if (response.body.toString() !== 'gapless') throw noSequence(name);
  return undefined;
}

/** @internal The number that a sequence gives once so many others were taken. */
export function numberAfter(record: Buffer, taken: bigint): bigint {
  const { next, increment, min, max, cycle, exhausted } = schema.Sequence.decode(record);
  const [first, end] = increment > 0n ? [min, max] : [max, min];
  const left = exhausted ? 0n : (end - next) / increment + 1n;
  if (taken < left) return next + taken * increment;
  if (!cycle)
    throw new InvalidRequest('the sequence has no more values', { reason: 'sequence-exhausted' });
  return first + ((taken - left) % ((end - first) / increment + 1n)) * increment;
}
