// Sequences of 64-bit numbers.
import type { AbortOptions } from './aborts';
import { Dispatcher, senderFor } from './dispatcher';
import { NotFound } from './errors';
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
    throw new NotFound(`there is no sequence '${this.name}'; call create() first`);
  }

  #call(kind: Kind, options: AbortOptions, body?: Buffer): Promise<schema.Response> {
    const key = Buffer.concat([toBytes('__kahuna:~seq:'), toBytes(this.name)]);
    return senderFor(this.#dispatcher, options).call({ kind, key, body });
  }
}
