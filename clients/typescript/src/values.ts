// Converts between the caller's values and those of the protocol.
import { InvalidRequest } from './errors';
import { jsonOf } from './json';

/** A string is stored as UTF-8. */
export type Value = string | Uint8Array;
/** A signed 64-bit integer. A `number` must be a safe integer. */
export type Integer = number | bigint;

/** A key with its value. */
export class Entry {
  readonly #version: bigint;
  readonly #ttlMs: bigint;
  readonly #lease: bigint;

  constructor(
    readonly key: string,
    readonly value: Uint8Array,
    /** Counts the key's writes from 0; -1 means not stored. */
    readonly revision: bigint,
    version = 0n,
    ttlMs = 0n,
    lease = 0n,
  ) {
    this.#version = version;
    this.#ttlMs = ttlMs;
    this.#lease = lease;
  }

  /** When it was written, for `at` and `after`; 0 if that is not reported. */
  get version(): bigint {
    return this.#version;
  }

  /** The time that is left; undefined if it does not expire. Events and scripts report none. */
  get ttlMs(): number | undefined {
    return Number(this.#ttlMs) || undefined;
  }

  /** The id of the lease that the key belongs to. Events and scripts report none. */
  get lease(): string | undefined {
    return this.#lease ? leaseName(this.#lease) : undefined;
  }

  /** The value, decoded as UTF-8. */
  get text(): string {
    return Buffer.from(this.value).toString();
  }

  /** For JSON.stringify(). BigInt() restores the numbers, and Buffer.from() the value. */
  toJSON(): Record<string, unknown> {
    return jsonOf({ ...this, version: this.version, ttlMs: this.ttlMs, lease: this.lease });
  }
}

const MS_MAX = 100 * 365 * 86_400_000;
const LONE_SURROGATE = /\p{Surrogate}/u;
const FLAGS = [
  'keepTtl',
  'ifAbsent',
  'ifExists',
  'shared',
  'prefix',
  'cycle',
  'gapless',
  'ephemeral',
  'reverse',
  'release',
  'locks',
  'readOnly',
];

function characterBytes(character: string): Buffer {
  if (!LONE_SURROGATE.test(character)) return Buffer.from(character);
  const code = character.charCodeAt(0);
  if (code >= 0xdc80 && code <= 0xdcff) return Buffer.of(code - 0xdc00);
  throw new InvalidRequest('the text has half a surrogate pair, which UTF-8 cannot hold');
}

/** @internal The inverse of toBytes. A byte that is not UTF-8 becomes U+DC80 to U+DCFF. */
export function toText(bytes: Buffer): string {
  const decoded = bytes.toString();
  if (!decoded.includes('\ufffd')) return decoded;
  let text = '';
  for (let at = 0; at < bytes.length;) {
    const first = bytes[at]!;
    const length = first < 0xc0 ? 1 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    const part = bytes.subarray(at, at + length);
    const isValid = Buffer.from(part.toString()).equals(part);
    text += isValid ? part.toString() : String.fromCharCode(0xdc00 + first);
    at += isValid ? part.length : 1;
  }
  return text;
}

/** @internal Copies the value, so that a retry sends the same bytes. */
export function toBytes(value: Value): Buffer {
  if (typeof value === 'string' && LONE_SURROGATE.test(value))
    return Buffer.concat([...value].map(characterBytes));
  if (typeof value === 'string' || value instanceof Uint8Array) return Buffer.from(value);
  throw new InvalidRequest(
    `keys and values are strings or Uint8Array; convert the ${typeof value}`,
  );
}

/** @internal */
export function integer(name: string, value: Integer, least = -(2n ** 63n)): bigint {
  const exact = typeof value === 'bigint' || Number.isSafeInteger(value);
  if (exact && value >= least && value < 2n ** 63n) return BigInt(value);
  throw new InvalidRequest(`${name} is ${value}; pass an exact integer from ${least} to 2^63 - 1`);
}

/** @internal */
export function version(name: string, value: bigint): bigint {
  if (typeof value === 'bigint' && value > 1n && value < 2n ** 64n) return value;
  throw new InvalidRequest(`${name} is ${value}; pass a version from now()`);
}

/** @internal */
export function millis(name: string, value: number, least = 1, most = MS_MAX): number {
  if (typeof value === 'number' && value >= least && value <= most) return Math.ceil(value);
  throw new InvalidRequest(`${name} is ${value}; pass ${least} to ${most} milliseconds`);
}

/** @internal */
export function ttl(ttlMs: number | null | undefined): bigint {
  return ttlMs === undefined || ttlMs === null ? 0n : BigInt(millis('ttlMs', ttlMs));
}

/** @internal */
export function checkExpiry(ttlMs: bigint, keepTtl: boolean | undefined, lease: unknown): void {
  if ([ttlMs, keepTtl, lease !== undefined].filter(Boolean).length > 1)
    throw new InvalidRequest('ttlMs, keepTtl and lease exclude each other');
}

/** @internal */
export function leaseName(lease: bigint): string {
  return lease.toString(16).padStart(16, '0');
}

/** @internal Refuses unknown options, because a misspelt condition must not be ignored. */
export function checkOptions<T extends object>(options: T, ...known: (keyof T)[]): void {
  const advice = `pass an object with any of ${known.join(', ')}`;
  if (!isRecord(options)) throw new InvalidRequest(`as options, ${advice}`);
  const unknown = Object.keys(options).find((name) => !known.includes(name as keyof T));
  if (unknown) throw new InvalidRequest(`there is no option '${unknown}'; ${advice}`);
  // A text such as 'false' would count as true.
  for (const [name, value] of Object.entries(options))
    if (FLAGS.includes(name) && ![true, false, 1, 0, undefined, null].includes(value))
      throw new InvalidRequest(`${name} is ${JSON.stringify(String(value))}; pass true or false`);
}

/** @internal False for a Map, an array or a Promise, whose content Object.keys() would miss. */
export function isRecord(value: unknown): boolean {
  return Object.prototype.toString.call(value) === '[object Object]';
}
