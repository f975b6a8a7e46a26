// Positions order the keys among the partitions, as in kahuna/partition/format/position.h.
import { xxh3 } from './xxh3';

export const SLASH = Buffer.from('/');
export const BUCKET_START_BYTES = 10;
const KEY_END = Buffer.of(0, 1);

export function bucketOf(key: Buffer): Buffer {
  return key.includes(SLASH) ? key.subarray(0, key.lastIndexOf(SLASH)) : key;
}

export function bucketStart(bucket: Buffer): Buffer {
  const start = Buffer.of(0, 1, 0, 0, 0, 0, 0, 0, 0, 0);
  start.writeBigUInt64BE(xxh3(bucket), 2);
  return start;
}

/** A bound between the keys of a bucket. */
export function positionIn(bucket: Buffer, bound: Buffer): Buffer {
  if (bound.includes(0))
    bound = Buffer.from(bound.toString('latin1').replaceAll('\0', '\0\xff'), 'latin1');
  return Buffer.concat([bucketStart(bucket), bound]);
}

export function positionOf(key: Buffer): Buffer {
  return Buffer.concat([positionIn(bucketOf(key), key), KEY_END]);
}

/** The inverse of positionOf(). */
export function keyOf(position: Buffer): Buffer {
  const escaped = position.subarray(BUCKET_START_BYTES, -KEY_END.length).toString('latin1');
  return Buffer.from(escaped.replaceAll('\0\xff', '\0'), 'latin1');
}

/** Names a range of positions in a Map. Without an end it is one key. */
export function idOf(from: Buffer, to?: Buffer): string {
  return `${from.toString('hex')}-${to?.toString('hex') ?? ''}`;
}
