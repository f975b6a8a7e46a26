// One life of a simulated process. Asynchronous context names the machine of the running code.
import { AsyncLocalStorage } from 'node:async_hooks';
import type { SocketEvents } from '../runtime';
import { SimulationError } from './failures';
import type { Kernel } from './kernel';

const DELAY_MS_MAX = 1e9;

export const context = new AsyncLocalStorage<Machine | undefined>();

export function current(): Machine {
  const machine = context.getStore();
  if (machine) return machine;
  throw new SimulationError('use the simulation only inside its test and its processes');
}

/** Runs `work` on the real clocks and sockets. */
export function outside<T>(work: () => T): T {
  return context.run(undefined, work);
}

export interface Timer {
  deadlineNs: number;
  task: () => void;
  /** A turn that runs only such timers is no step for the faults. */
  isBackground: boolean;
}

export class Machine {
  /** The promises of a killed machine never go on. */
  state: 'running' | 'exited' | 'killed' = 'running';
  isNotified = false;
  /** It has used node:net, so other processes may depend on its sockets and timers. */
  usesNet = false;
  /** Another process has written to one of its sockets. */
  sharesSocket = false;
  /** Those of an invariant, which shows them if it fails. */
  hiddenCalls?: string[];
  commands: Buffer[] = [];
  readonly timers = new Set<Timer>();
  readonly sockets = new Map<number, SocketEvents>();
  readonly posted: (() => void)[] = [];
  readonly onStop = new Set<() => void>();
  /** As of its last event. */
  clocks = { trueNs: 0, monotonicNs: 0, wallMs: 0 };
  /** Ends the process early. Without an error it has succeeded. */
  terminate: (error?: Error) => void = (error) =>
    this.kernel.fail(error ?? new SimulationError('the test itself calls process.exit()'));

  constructor(
    readonly kernel: Kernel,
    readonly number: number,
    readonly name: string,
    /** Counts the restarts. */
    readonly life: number,
  ) {}

  get isAlive(): boolean {
    return this.state === 'running';
  }

  get monotonicNs(): number {
    return this.clocks.monotonicNs + this.kernel.nowNs - this.clocks.trueNs;
  }

  get wallMs(): number {
    return Math.floor(this.clocks.wallMs + (this.kernel.nowNs - this.clocks.trueNs) / 1e6);
  }

  command(verb: string, id = 0, number = 0, payload: string | Uint8Array = ''): void {
    const isInProcess = !['machine', 'start', 'wake', 'note', 'fail', 'idle'].includes(verb);
    if (isInProcess && !this.isAlive) return;
    const bytes = Buffer.from(payload);
    this.commands.push(Buffer.from(`${verb} ${id} ${number} ${bytes.length}\n`), bytes);
    this.notify();
  }

  note(text: string): void {
    this.command('note', 0, 0, text);
  }

  setTimer(ms: number, task: () => void, isBackground = false): Timer {
    const delayNs = Math.ceil(Math.min(Math.max(ms || 0, 0), DELAY_MS_MAX) * 1e6);
    const timer = { deadlineNs: this.monotonicNs + delayNs, task, isBackground };
    this.timers.add(timer);
    this.notify();
    return timer;
  }

  /** Runs `task` in this machine's present or next turn. Tasks keep their order. */
  post(task: () => void): void {
    this.posted.push(task);
    this.notify();
  }

  /** Connects to HOST:PORT of a node. Other machines may write to the socket too. */
  connect(address: string, events: SocketEvents) {
    const socket = this.addSocket(events);
    this.command('connect', socket.id, 0, address);
    return socket;
  }

  /** The next command opens it. `line` is that of the application, for the timeline. */
  addSocket(events: SocketEvents) {
    const id = this.kernel.nextId();
    this.sockets.set(id, events);
    return {
      id,
      write: (data: Uint8Array, line = '') => {
        const sender = context.getStore() ?? this;
        const shownUnder = sender === this || !sender.isAlive ? 0 : sender.number + 1;
        if (!this.sockets.has(id)) return;
        if (line) this.command('at', 0, 0, line);
        this.command('send', id, shownUnder, data);
        if (line) this.command('at');
      },
      end: () => void (this.sockets.has(id) && this.command('shutdown', id)),
      destroy: () => void (this.sockets.delete(id) && this.command('close', id)),
    };
  }

  stop(state: 'exited' | 'killed'): void {
    this.state = state;
    for (const listener of this.onStop) listener();
  }

  /** Code has given this machine work in the turn of another. */
  private notify(): void {
    const { turn } = this.kernel;
    if (!turn || turn === this || !this.isAlive || this.isNotified) return;
    this.isNotified = true;
    turn.command('wake', this.number);
  }
}

/** Returns a function that gives each run or machine its own value, made at the first use. */
export function local<K extends object, V>(make: (key: K) => V): (key: K) => V {
  const values = new WeakMap<K, V>();
  return (key) => {
    if (!values.has(key)) values.set(key, make(key));
    return values.get(key) as V;
  };
}
