// Random numbers, from a stream for each life of a process.
import crypto from 'node:crypto';
import { framesOf } from '../failures';
import { local, Machine } from '../machine';
import { loadingPackage, markStateful } from '../modules/packages';
import { intercept, substitute } from './intercept';

const streamOf = local(({ kernel, number, life }: Machine) => ({
  seed: `${kernel.seed}/${number}/${life}`,
  draws: 0,
}));

export function randomBytes(machine: Machine, count: number): Buffer {
  const stream = loadingPackage() ?? streamOf(machine);
  const hash = crypto.createHash('shake128', { outputLength: count });
  return hash.update(`${stream.seed}/${stream.draws++}`).digest();
}

/** From 0, and below 1. */
export function random(machine: Machine): number {
  return randomBytes(machine, 6).readUIntLE(0, 6) / 2 ** 48;
}

function fill(
  machine: Machine,
  target: ArrayBuffer | NodeJS.TypedArray,
  offset = 0,
  size?: number,
) {
  // A package that fills its own buffer may keep the bytes for later calls, as nanoid does.
  if (!loadingPackage()) markStateful(framesOf(new Error())[0]?.file);
  const view = ArrayBuffer.isView(target) ? target : new Uint8Array(target);
  const width = view.BYTES_PER_ELEMENT ?? 1;
  const length = size === undefined ? view.byteLength - offset * width : size * width;
  new Uint8Array(view.buffer, view.byteOffset, view.byteLength).set(
    randomBytes(machine, length),
    offset * width,
  );
  return target;
}

function uuid(machine: Machine): string {
  const hex = randomBytes(machine, 15).toString('hex');
  return hex.replace(/(.{8})(.{4})(.{3})(.{3})/, '$1-$2-4$3-8$4-');
}

/** RFC 9562, version 7: the first 48 bits are the time in milliseconds. */
function orderedUuid(machine: Machine): string {
  const time = machine.wallMs.toString(16).padStart(12, '0');
  return `${time.slice(0, 8)}-${time.slice(8)}-7${uuid(machine).slice(15)}`;
}

function integer(machine: Machine, first: number, second?: number): number {
  const [min, max] = second === undefined ? [0, first] : [first, second];
  return min + Number(randomBytes(machine, 8).readBigUInt64LE() % BigInt(max - min));
}

/** The original runs first, to check the arguments. A last argument may be a callback. */
function substituteDraw(owner: object, key: string, draw: Parameters<typeof substitute>[2]): void {
  intercept(owner, key, ({ machine, args, original }) => {
    const callback = typeof args.at(-1) === 'function' && args.pop();
    if (key !== 'randomFill') original();
    const result = draw(machine, ...args);
    return callback ? process.nextTick(callback, null, result) : result;
  });
}

export function substituteRandom(): void {
  const web = Object.getPrototypeOf(crypto.webcrypto);
  substitute(Math, 'random', random);
  for (const key of ['randomBytes', 'pseudoRandomBytes', 'prng', 'rng'])
    substituteDraw(crypto, key, randomBytes);
  for (const key of ['randomFill', 'randomFillSync']) substituteDraw(crypto, key, fill);
  for (const owner of [crypto, web]) substituteDraw(owner, 'randomUUID', uuid);
  substituteDraw(crypto, 'randomUUIDv7', orderedUuid);
  substituteDraw(web, 'getRandomValues', fill);
  substituteDraw(crypto, 'randomInt', integer);
}
