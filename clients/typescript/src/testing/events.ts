// Reads the simulator's events. Async iterators would cost several promises for each one.
import type { Socket } from 'node:net';

export interface Event {
  verb: string;
  numbers: number[];
  payload: Buffer;
}

export class EventReader {
  private bytes: Buffer = Buffer.alloc(0);
  private deliver?: (event?: Event) => void;

  constructor(private readonly link: Socket) {
    link.on('data', (chunk: Buffer) => {
      this.bytes = this.bytes.length > 0 ? Buffer.concat([this.bytes, chunk]) : chunk;
      this.poll();
    });
    link.on('error', () => {}).on('close', () => this.poll());
  }

  /** Returns nothing once the connection has ended. */
  next(): Promise<Event | undefined> {
    return new Promise((resolve) => {
      this.deliver = resolve;
      this.poll();
    });
  }

  private poll(): void {
    const event = this.deliver && this.parse();
    if (!event && !this.link.destroyed) return;
    this.deliver?.(event);
    this.deliver = undefined;
  }

  private parse(): Event | undefined {
    const { bytes } = this;
    const start = bytes.indexOf('\n') + 1;
    if (start === 0) return undefined;
    const [verb = '', ...words] = bytes.toString('latin1', 0, start - 1).split(' ');
    const numbers = words.map(Number);
    const end = start + (numbers[5] ?? 0);
    if (bytes.length < end) return undefined;
    this.bytes = bytes.subarray(end);
    return { verb, numbers, payload: bytes.subarray(start, end) };
  }
}
