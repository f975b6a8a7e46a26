// The numbers and the frame of the native protocol.

export const PROTOCOL = 1;
/** Written by clients/generate.py. */
export const LEVEL = 13n;
/** That of 0.5.0. A node below it would ignore fields, such as a commit's leases. */
export const NODE_LEVEL_MIN = 12n;
/** As `at` of a read: the node picks a new timestamp. */
export const FRESH = 2n ** 64n - 2n;
export const LATEST = 2n ** 64n - 1n;
/** Added to the kind of a request for ephemeral keys or locks. */
export const EPHEMERAL = 128;
export const PAYLOAD_BYTES_MAX = 8 << 20;
const HEADER_BYTES = 16; // length, checksum, kind, flags, magic
const MAGIC = 0x314e484b; // "KHN1"

export enum Frame {
  Hello = 1,
  Request = 2,
  Response = 3,
  Ping = 5,
  Pong = 6,
}

/** Requests, as in kahuna/partition/state/kinds.cc. */
export enum Kind {
  Set = 1,
  Delete = 2,
  Get = 3,
  Timestamp = 10,
  Hold = 11,
  List = 12,
  Watch = 13,
  Script = 14,
  Add = 16,
  Put = 17,
  Extend = 18,
  Read = 20,
  History = 21,
  Range = 22,
  LeaseGrant = 24,
  LeaseRenew = 25,
  LeaseRevoke = 26,
  LeaseAttach = 27,
  LeaseShow = 28,
  Lock = 31,
  Renew = 32,
  Unlock = 33,
  LockShow = 34,
  SequenceCreate = 35,
  SequenceAlter = 36,
  SequenceNext = 37,
  SequenceDelete = 38,
  Commit = 42,
  TxnLock = 49,
  TxnUnlock = 50,
  TxnRead = 51,
  Stage = 52,
  Confirm = 60,
  Claim = 62,
}

/** The part of a key that a write of a transaction leaves, as in partition::Keeps. */
export enum Keeps {
  Nothing = 0,
  Expiry = 1,
  NewLease = 6,
  Taken = 7,
}

/** The result of a read that may queue, as in kahuna/txn/queued.h. */
export enum Queued {
  No = 0,
  Locked = 1,
  Restart = 2,
}

export enum Outcome {
  Done = 1,
  NotFound = 3,
  Found = 4,
}

/** Errors, as in runtime/error.h. */
export enum Code {
  Invalid = 1,
  TooLarge = 2,
  NotLeader = 3,
  Unavailable = 4,
  Overloaded = 5,
  Timeout = 6,
  Unknown = 7,
  TooOld = 8,
  WrongPartition = 9,
  NoSpace = 13,
  Closed = 16,
  Unauthenticated = 20,
  Denied = 21,
}

export const READS = new Set([
  Kind.Get,
  Kind.Timestamp,
  Kind.List,
  Kind.Watch,
  Kind.Read,
  Kind.History,
  Kind.Range,
  Kind.LeaseShow,
  Kind.LockShow,
  Kind.TxnRead,
  Kind.Confirm,
  Kind.Claim,
  Kind.Stage,
]);

const CRC_TABLE = Int32Array.from({ length: 256 }, (_, crc) => {
  for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
  return crc;
});

/** CRC-32C of all but the checksum field. */
function checksum(frame: Buffer): number {
  let crc = -1;
  for (let at = 0; at < frame.length; at += at === 3 ? 5 : 1)
    crc = CRC_TABLE[(crc ^ frame[at]!) & 255]! ^ (crc >>> 8);
  return ~crc >>> 0;
}

function frameBytes(payloadBytes: number): number {
  return HEADER_BYTES + ((payloadBytes + 7) & ~7);
}

export function makeFrame(kind: Frame, payload: Buffer): Buffer {
  const frame = Buffer.alloc(frameBytes(payload.length));
  frame.writeUInt32LE(payload.length, 0);
  frame.writeUInt16LE(kind, 8);
  frame.writeUInt32LE(MAGIC, 12);
  payload.copy(frame, HEADER_BYTES);
  frame.writeUInt32LE(checksum(frame), 4);
  return frame;
}

/** Cuts a stream into frames. After it has thrown, the stream is lost. */
export class FrameReader {
  private chunks: Buffer[] = [];
  private missing = HEADER_BYTES;

  get hasPartialFrame(): boolean {
    return this.chunks.length > 1 || Boolean(this.chunks[0]?.length);
  }

  *feed(chunk: Buffer): Generator<[Frame, Buffer]> {
    this.chunks.push(chunk);
    this.missing -= chunk.length;
    if (this.missing > 0) return;
    let data = Buffer.concat(this.chunks);
    while ((this.missing = HEADER_BYTES - data.length) <= 0) {
      const length = data.readUInt32LE(0);
      if (data.readUInt32LE(12) !== MAGIC || data.readUInt16LE(10) || length > PAYLOAD_BYTES_MAX)
        throw new Error("this port speaks another protocol; use the node's --listen address");
      this.missing = frameBytes(length) - data.length;
      if (this.missing > 0) break;
      const frame = data.subarray(0, frameBytes(length));
      if (checksum(frame) !== frame.readUInt32LE(4))
        throw new Error('a frame has a wrong checksum');
      yield [frame.readUInt16LE(8), frame.subarray(HEADER_BYTES, HEADER_BYTES + length)];
      data = data.subarray(frame.length);
    }
    this.chunks = [data];
  }
}

/** As a request's limit: no later write gets a version below the timestamp. */
export const CLOSED_TIMESTAMP = 2;
