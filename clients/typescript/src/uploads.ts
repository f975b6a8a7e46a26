// Sends a commit. A large one goes in pieces, as in kahuna/txn/upload.h.
import { Dispatcher } from './dispatcher';
import { InvalidRequest, KahunaError } from './errors';
import { Kind, Outcome } from './protocol';
import { randomBytes } from './runtime';
import { Response, Transaction, TxnRead, Write } from './schema';

export const KEYS_MAX = 100_000;
const BYTES_MAX = 80 << 20;
const [ENTRY_KEYS_MAX, ENTRY_BYTES_MAX] = [4096, 2 << 20];
const [PIECE_ITEMS_MAX, PIECE_BYTES_MAX] = [1024, 256 << 10];
const ITEM_BYTES = 96; // of the encoding

export function tooLarge(verb: string, limit: string): InvalidRequest {
  return new InvalidRequest(`the transaction ${verb} more than ${limit}; do it in parts`);
}

function sizeOf(item: TxnRead | Write): number {
  if ('key' in item) return ITEM_BYTES + 2 * item.key.length + item.value.length;
  return ITEM_BYTES + item.from.length + item.to.length;
}

export class Commit {
  readonly isLarge: boolean;
  /** In addition to the usual timeout, as in kahuna/txn/limits.h. */
  readonly extraMs: number;
  private readonly bytes: number;

  constructor(
    private readonly reads: TxnRead[],
    private readonly writes: Write[],
  ) {
    if (writes.length > KEYS_MAX) throw tooLarge('writes', `${KEYS_MAX} keys`);
    if (writes.reduce((sum, { key, value }) => sum + key.length + value.length, 0) > BYTES_MAX)
      throw tooLarge('writes', `${BYTES_MAX} bytes`);
    const items = [...reads, ...writes];
    this.bytes = items.reduce((sum, item) => sum + sizeOf(item), 0);
    this.isLarge = items.length > ENTRY_KEYS_MAX || this.bytes > ENTRY_BYTES_MAX;
    this.extraMs = this.isLarge ? Math.floor(items.length / 4 + this.bytes / 4096) : 0;
  }

  async send(dispatcher: Dispatcher, key: Buffer, age: bigint): Promise<Response> {
    let content: Partial<Transaction> = { reads: this.reads, writes: this.writes };
    try {
      if (this.isLarge && !dispatcher.ephemeral)
        content = { upload: await this.upload(dispatcher, key) };
    } catch (error) {
      // A cluster below level 11 may take it whole, and names its limit otherwise.
      const { constructor, message } = error as Error;
      const isRefused = constructor === KahunaError || constructor === InvalidRequest;
      if (!isRefused || this.bytes > 3 * ENTRY_BYTES_MAX || message.includes('memory')) throw error;
    }
    const body = Transaction.encode({ ...content, age, restarts: true });
    return dispatcher.call({ kind: Kind.Commit, key, body }, { waitsMs: this.extraMs });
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
  private async upload(dispatcher: Dispatcher, key: Buffer): Promise<bigint[]> {
    const id = randomBytes(dispatcher.runtime, 8).readBigUInt64LE() | 1n;
    const totals = [BigInt(this.writes.length), BigInt(this.bytes)];
    const timeoutMs = dispatcher.timeoutMs + this.extraMs;
    let [number, hash] = [0n, 0n];
    for (const piece of this.pieces()) {
      const body = Transaction.encode({ ...piece, upload: [id, number++, hash, ...totals] });
      const staged = await dispatcher.call({ kind: Kind.Stage, key, body }, { timeoutMs });
      if (staged.outcome !== Outcome.Found) return [0n, number, hash, ...totals];
      hash = BigInt(staged.value.toString());
    }
    return [id, number, hash, ...totals];
  }
}
