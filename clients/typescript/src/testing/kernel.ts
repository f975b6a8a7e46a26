// One run on the simulator's clocks and sockets (docs/driver-protocol.md).
//
// An event begins a turn of one machine, which ends when no promise can go on. Asynchronous context
// names the machine of the running code. A crashed machine gets no more events.
import { AsyncLocalStorage } from 'node:async_hooks';
import { createHash } from 'node:crypto';
import type { Socket as Link } from 'node:net';
import type { Socket, SocketEvents } from '../runtime';
import { describe, SimulationError, toError } from './failures';

const PROTOCOL = 1;
const DELAY_MS_MAX = 1e9;
const realImmediate = setImmediate;

export const context = new AsyncLocalStorage<Machine>();

export function current(): Machine {
  const machine = context.getStore();
  if (machine) return machine;
  throw new SimulationError('use the simulation only inside its test and its processes');
}

export interface Timer {
  deadlineNs: number;
  task: () => void;
  /** A turn that runs only such timers is no step for the faults. */
  isBackground: boolean;
}

/** One life of a process. */
export class Machine {
  isAlive = true;
  isNotified = false;
  /** Those of an invariant, which shows them if it fails. */
  hiddenCalls?: string[];
  commands: Buffer[] = [];
  readonly timers = new Set<Timer>();
  readonly sockets = new Map<number, SocketEvents>();
  /** As of its last event. */
  clocks = { trueNs: 0, monotonicNs: 0, wallMs: 0 };
  private draws = 0;

  constructor(
    readonly kernel: Kernel,
    readonly number: number,
    readonly name: string,
    private readonly seed: string,
  ) {}

  get monotonicNs(): number {
    return this.clocks.monotonicNs + this.kernel.nowNs - this.clocks.trueNs;
  }

  get wallMs(): number {
    return Math.floor(this.clocks.wallMs + (this.kernel.nowNs - this.clocks.trueNs) / 1e6);
  }

  randomBytes(count: number): Buffer {
    const hash = createHash('shake128', { outputLength: count });
    return hash.update(`${this.seed}/${this.draws++}`).digest();
  }

  command(verb: string, id = 0, number = 0, payload: string | Uint8Array = ''): void {
    const bytes = Buffer.from(payload);
    this.commands.push(Buffer.from(`${verb} ${id} ${number} ${bytes.length}\n`), bytes);
    this.notify();
  }

  setTimer(ms: number, task: () => void, isBackground = false): Timer {
    const delayNs = Math.ceil(Math.min(Math.max(ms || 0, 0), DELAY_MS_MAX) * 1e6);
    const timer = { deadlineNs: this.monotonicNs + delayNs, task, isBackground };
    this.timers.add(timer);
    this.notify();
    return timer;
  }

  connect(host: string, port: number, hasTls: boolean, events: SocketEvents): Socket {
    const { kernel } = this;
    if (!kernel.nodes.includes(host) || hasTls)
      throw kernel.refuse(
        `the application opens a real socket to ${host}:${port}; use sim.endpoints, without TLS`,
      );
    const id = kernel.nextId();
    this.sockets.set(id, events);
    this.command('connect', id, 0, `${host}:${port}`);
    return {
      write: (data) => {
        if (current() !== this)
          throw kernel.refuse(
            `a client of ${this.name} is used by ${current().name}; use the client that spawn passes`,
          );
        if (this.sockets.has(id)) this.command('send', id, 0, data);
      },
      destroy: () => void (this.sockets.delete(id) && this.command('close', id)),
    };
  }

  /** Code of this machine has run in the turn of another, after a promise that they share. */
  private notify(): void {
    const { turn } = this.kernel;
    if (!turn || turn === this || !this.isAlive || this.isNotified) return;
    this.isNotified = true;
    turn.command('wake', this.number);
  }
}

interface Event {
  verb: string;
  numbers: number[];
  payload: Buffer;
}

async function* readEvents(link: Link): AsyncGenerator<Event> {
  let bytes = Buffer.alloc(0);
  for await (const chunk of link) {
    bytes = Buffer.concat([bytes, chunk]);
    for (let end; (end = bytes.indexOf('\n') + 1);) {
      const [verb = '', ...words] = bytes.toString('latin1', 0, end - 1).split(' ');
      const numbers = words.map(Number);
      const next = end + (numbers[5] ?? 0);
      if (bytes.length < next) break;
      yield { verb, numbers, payload: bytes.subarray(end, next) };
      bytes = bytes.subarray(next);
    }
  }
}

export class Kernel {
  seed = '';
  nodes: string[] = [];
  nowNs = 0;
  failure?: Error;
  turn?: Machine;
  readonly machines = new Map<number, Machine>();
  private lastId = 0;

  nextId(): number {
    return ++this.lastId;
  }

  addMachine(number: number, name: string, life: number): void {
    this.machines.set(number, new Machine(this, number, name, `${this.seed}/${number}/${life}`));
  }

  /** The run ends with this turn. */
  fail(thrown: unknown): void {
    if (this.failure) return;
    this.failure = toError(thrown);
    this.turn?.command('fail', 0, 0, describe(this.failure));
  }

  /** The run fails even if the application catches the error. */
  refuse(text: string): SimulationError {
    const error = new SimulationError(text);
    this.fail(error);
    return error;
  }

  /** `onEvent` runs in the context of the event's machine. */
  async serve(link: Link, onEvent: (verb: string, machine: Machine) => void): Promise<void> {
    for await (const event of readEvents(link)) {
      if (event.verb === 'end') break;
      if (event.verb === 'begin') this.begin(event);
      else link.write(await this.runTurn(event, onEvent));
    }
    this.turn = undefined;
  }

  private begin({ numbers, payload }: Event): void {
    if (numbers[1] !== PROTOCOL)
      throw new SimulationError('the program kahuna is newer than this package; upgrade it');
    [this.seed = '', ...this.nodes] = payload.toString().split(' ');
    this.addMachine(0, 'test', 0);
  }

  private async runTurn(
    { verb, numbers, payload }: Event,
    onEvent: (verb: string, machine: Machine) => void,
  ): Promise<Buffer> {
    const [number = 0, id = 0, trueNs = 0, monotonicNs = 0, wallNs = 0] = numbers;
    const machine = (this.turn = this.machines.get(number) as Machine);
    machine.clocks = { trueNs: (this.nowNs = trueNs), monotonicNs, wallMs: wallNs / 1e6 };
    machine.isNotified = false;
    if (verb === 'crashed') [machine.isAlive, machine.commands] = [false, []];
    await this.settle(machine, () => {
      const socket = machine.sockets.get(id);
      if (verb === 'connected') socket?.onConnect();
      else if (verb === 'data') socket?.onData(payload);
      else socket?.onClose(new Error(payload.toString()));
      onEvent(verb, machine);
    });
    const due = [...machine.timers].filter((timer) => timer.deadlineNs <= monotonicNs);
    for (const timer of due.sort((a, b) => a.deadlineNs - b.deadlineNs))
      if (machine.isAlive && machine.timers.delete(timer)) await this.settle(machine, timer.task);
    let deadline = 0;
    for (const timer of machine.timers) deadline = Math.min(deadline || Infinity, timer.deadlineNs);
    const isBackground = verb === 'timer' && due.every((timer) => timer.isBackground);
    machine.command('idle', Number(isBackground), deadline);
    return Buffer.concat(machine.commands.splice(0));
  }

  private settle(machine: Machine, task: () => void): Promise<void> {
    try {
      context.run(machine, task);
    } catch (error) {
      this.fail(error);
    }
    return new Promise((resolve) => realImmediate(resolve));
  }
}
