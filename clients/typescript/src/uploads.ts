// Sends a commit. A large one goes in pieces, as in kahuna/txn/upload.h.
import { throwIfAborted } from './aborts';
import { Deadline, GRACE_MS } from './deadline';
import type { Sender } from './dispatcher';
import { InvalidRequest, Unavailable, UnknownOutcome } from './errors';
import { Kind, Outcome } from './protocol';
import { randomBytes } from './runtime';
import { Response, Transaction, TxnRead, Write } from './schema';

export const KEYS_MAX = 100_000;
const BYTES_MAX = 80 << 20;
export const ENTRY_KEYS_MAX = 4096;
const ENTRY_BYTES_MAX = 2 << 20;
const [PIECE_ITEMS_MAX, PIECE_BYTES_MAX] = [1024, 256 << 10];
const ITEM_BYTES = 96; // of the encoding

export function tooLarge(verb: string, limit: string): InvalidRequest {
  return new InvalidRequest(`the transaction ${verb} more than ${limit}; do it in parts`);
}

/** The time that a large transaction adds to its timeout, as in kahuna/txn/limits.h. */
export function extraMsFor(items: number, bytes: number): number {
  return Math.floor(items / 4 + bytes / 4096);
}

function sizeOf(item: TxnRead | Write): number {
  if ('key' in item) return ITEM_BYTES + 2 * item.key.length + item.value.length;
  return ITEM_BYTES + item.from.length + item.to.length;
}

export class Commit {
  readonly isLarge: boolean;
  readonly extraMs: number;
  private readonly bytes: number;

  constructor(
    private readonly reads: TxnRead[],
    readonly writes: Write[],
  ) {
    if (writes.length > KEYS_MAX) throw tooLarge('writes', `${KEYS_MAX} keys`);
    if (writes.reduce((sum, { key, value }) => sum + key.length + value.length, 0) > BYTES_MAX)
      throw tooLarge('writes', `${BYTES_MAX} bytes`);
    const items = [...reads, ...writes];
    this.bytes = items.reduce((sum, item) => sum + sizeOf(item), 0);
    this.isLarge = items.length > ENTRY_KEYS_MAX || this.bytes > ENTRY_BYTES_MAX;
    this.extraMs = this.isLarge ? extraMsFor(items.length, this.bytes) : 0;
  }

  /** `header` has the fields that are no lists. */
  async send(
    sender: Sender,
    deadline: Deadline,
    key: Buffer,
    header: Partial<Transaction>,
  ): Promise<Response> {
    deadline.extend(this.extraMs);
    const content =
      this.isLarge && !sender.ephemeral
        ? { upload: await this.upload(sender, deadline, key) }
        : { reads: this.reads, writes: this.writes };
    const body = Transaction.encode({ ...content, ...header });
    const how = { waitsMs: this.extraMs, graceMs: GRACE_MS };
    return deadline.call({ kind: Kind.Commit, key, body }, how).catch((error) => {
      if (this.writes.length > 0 || !(error instanceof UnknownOutcome)) throw error;
      throwIfAborted(sender.signal);
      throw new Unavailable('no node validated the reads in time', { reason: error.reason });
    });
  }

  private *pieces(): Generator<Pick<Transaction, 'reads' | 'writes'>> {
    let [reads, writes, size]: [TxnRead[], Write[], number] = [[], [], 0];
    for (const item of [...this.reads, ...this.writes]) {
      const count = reads.length + writes.length;
      if (count === PIECE_ITEMS_MAX || (count > 0 && size + sizeOf(item) > PIECE_BYTES_MAX)) {
        yield { reads, writes };
        [reads, writes, size] = [[], [], 0];
      }
      if ('key' in item) writes.push(item);
      else reads.push(item);
      size += sizeOf(item);
    }
    yield { reads, writes };
  }

  /** Returns the Upload of schemas/txn.fbs. The commit of lost pieces is a conflict. */
  private async upload(sender: Sender, deadline: Deadline, key: Buffer): Promise<bigint[]> {
    const id = randomBytes(sender.runtime, 8).readBigUInt64LE() | 1n;
    const totals = [BigInt(this.writes.length), BigInt(this.bytes)];
    let [number, hash] = [0n, 0n];
    for (const piece of this.pieces()) {
      const body = Transaction.encode({ ...piece, upload: [id, number++, hash, ...totals] });
      const staged = await deadline.call(
        { kind: Kind.Stage, key, body },
        { extraMs: this.extraMs },
      );
      if (staged.outcome !== Outcome.Found) return [0n, number, hash, ...totals];
      hash = BigInt(staged.value.toString());
    }
    return [id, number, hash, ...totals];
  }
}
