// The subset of FlatBuffers that Kahuna's messages use.

export const EMPTY: Buffer = Buffer.alloc(0);

/**
 * bool, ubyte, uint, long, ulong, a vector of bytes or of ulong pairs, a struct of ulongs (only in
 * requests), a table, or a vector of tables.
 */
type Shape = '?' | 'B' | 'I' | 'q' | 'Q' | 'bytes' | 'pairs' | 'struct' | Nested | [Nested];
type Nested = { readonly layout: Layout };
type Layout = readonly [name: string, slot: number, shape: Shape, absent: unknown][];
type Fields = Record<string, unknown>;

export class Table<T> {
  constructor(readonly layout: Layout) {}

  encode(fields: Partial<T>): Buffer {
    const out = new Writer();
    const root = out.table(this.layout, fields);
    out.data.writeUInt32LE(root, 0);
    return out.data.subarray(0, out.size);
  }

  /** Throws a RangeError if an offset points outside of `data`. */
  decode(data: Buffer): T {
    return readTable(this.layout, data, follow(data, 0)) as T;
  }
}

class Writer {
  data = Buffer.alloc(256);
  size = 4;

  table(layout: Layout, fields: Fields): number {
    const present = layout.filter(([name, , , absent]) => {
      const value = fields[name] ?? absent;
      return value !== absent && !(absent === EMPTY && (value as Buffer).length === 0);
    });
    const slots = Math.max(-1, ...present.map(([, slot]) => slot)) + 1;
    const vtable = this.reserve(2 * slots);
    // Every number gets 8 bytes, which aligns all types.
    const offsets = [4];
    for (const [name, , shape] of present)
      offsets.push(offsets.at(-1)! + (shape === 'struct' ? (fields[name] as []).length * 8 : 8));
    const start = this.reserve(offsets.at(-1)! - 4);
    this.data.writeUInt16LE(4 + 2 * slots, vtable);
    this.data.writeUInt16LE(offsets.at(-1)!, vtable + 2);
    this.data.writeInt32LE(start - vtable, start);
    present.forEach(([name, slot, shape], index) => {
      this.data.writeUInt16LE(offsets[index]!, vtable + 4 + 2 * slot);
      this.field(start + offsets[index]!, shape, fields[name]);
    });
    return start;
  }

  private field(at: number, shape: Shape, value: unknown): void {
    if (shape === 'q') this.data.writeBigInt64LE(value as bigint, at);
    else if (shape === 'Q') this.data.writeBigUInt64LE(value as bigint, at);
    else if (shape === 'struct')
      (value as bigint[]).forEach((number, i) => this.data.writeBigUInt64LE(number, at + 8 * i));
    else if (shape === 'bytes') {
      const bytes = value as Buffer;
      const first = this.vector(at, bytes.length, 1);
      bytes.copy(this.data, first);
    } else if (shape === 'pairs') {
      const pairs = value as bigint[][];
      const first = this.vector(at, pairs.length, 16);
      pairs.flat().forEach((number, i) => this.data.writeBigUInt64LE(number, first + 8 * i));
    } else if (Array.isArray(shape)) {
      const items = value as Fields[];
      const first = this.vector(at, items.length, 4);
      items.forEach((item, i) => this.link(first + 4 * i, this.table(shape[0].layout, item)));
    } else if (typeof shape === 'object') this.link(at, this.table(shape.layout, value as Fields));
    else this.data.writeUInt32LE(Number(value), at);
  }

  /** Adds a vector that the field `at` points to. Returns the offset of its first item. */
  private vector(at: number, count: number, itemBytes: number): number {
    const start = this.reserve(count * itemBytes + 1); // strings need a terminator
    this.data.writeUInt32LE(count, start);
    this.link(at, start);
    return start + 4;
  }

  private link(at: number, target: number): void {
    this.data.writeUInt32LE(target - at, at);
  }

  /** Adds a 4-byte header and `bytes` 8-aligned zeros. Returns the header's offset. */
  private reserve(bytes: number): number {
    const start = this.size + ((4 - this.size) & 7);
    this.size = start + 4 + bytes;
    if (this.size > this.data.length) this.data = Buffer.concat([this.data], 2 * this.size);
    return start;
  }
}

function follow(data: Buffer, at: number): number {
  return at + data.readUInt32LE(at);
}

function readTable(layout: Layout, data: Buffer, start: number): Fields {
  const vtable = start - data.readInt32LE(start);
  const slots = data.readUInt16LE(vtable) / 2 - 2;
  const fields: Fields = {};
  for (const [name, slot, shape, absent] of layout) {
    const offset = slot < slots ? data.readUInt16LE(vtable + 4 + 2 * slot) : 0;
    fields[name] = offset ? readField(shape, data, start + offset) : absent;
  }
  return fields;
}

function readField(shape: Shape, data: Buffer, at: number): unknown {
  if (shape === '?') return data.readUInt8(at) !== 0;
  if (shape === 'B') return data.readUInt8(at);
  if (shape === 'I') return data.readUInt32LE(at);
  if (shape === 'q') return data.readBigInt64LE(at);
  if (shape === 'Q') return data.readBigUInt64LE(at);
  if (shape === 'struct') throw new RangeError('no response has a struct');
  if (typeof shape === 'object' && !Array.isArray(shape))
    return readTable(shape.layout, data, follow(data, at));
  const first = follow(data, at) + 4;
  const length = data.readUInt32LE(first - 4);
  if (first + length > data.length) throw new RangeError('a vector ends outside of its message');
  if (shape === 'bytes') return Buffer.from(data.subarray(first, first + length));
  return Array.from({ length }, (_, i) =>
    shape === 'pairs'
      ? [data.readBigUInt64LE(first + 16 * i), data.readBigUInt64LE(first + 16 * i + 8)]
      : readTable(shape[0].layout, data, follow(data, first + 4 * i)),
  );
}
