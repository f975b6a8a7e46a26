// One run on the simulator's clocks and sockets (docs/reference/driver-protocol.md).
//
// An event begins a turn of one machine. The turn ends when no promise can go on and all real work,
// such as the reading of a file, is done. A crashed machine gets no more events.
import type { Socket as Link } from 'node:net';
import { Event, EventReader } from './events';
import { describe, refusal, SimulationError, toError, WrongProgram } from './failures';
import { context, Machine } from './machine';
import type { Hosts } from './network/hosts';
import type { Cause } from './outages';

const PROTOCOL = 1;
const REVISION_MIN = 1;
const TASKS_MAX = 100; // of one turn, so that a loop of them lets time pass
const SPINS_MAX = 200; // a longer wait for real work sleeps 1 ms between its checks
const REAL_WORK_MS_MAX = 60_000;
const [realImmediate, realTimeout] = [setImmediate, setTimeout];

export class Kernel {
  seed = '';
  nodes: string[] = [];
  nowNs = 0;
  failure?: Error;
  turn?: Machine;
  cause?: Cause;
  /** Whether an error only ends a process. */
  isTolerated: (error: unknown) => boolean = () => false;
  readonly machines = new Map<number, Machine>();
  /** Each function says whether its work is done. */
  readonly realWork = new Set<() => boolean>();
  /** They undo the run's effects on this process. */
  readonly cleanups: (() => void)[] = [];
  /** Refusals that a later event may withdraw. One that remains is the run's failure. */
  readonly pendingRefusals = new Map<unknown, Error>();
  /** Whether any machine has connected with node:net. */
  usesNet = false;
  /** In this turn. */
  immediates = 0;
  /** The turn ends after it. */
  afterTurn?: (machine: Machine) => void | Promise<void>;
  private lastId = 0;

  constructor(readonly hosts: Hosts) {}

  get test(): Machine {
    return this.machines.get(0) as Machine;
  }

  /** The turn lasts until `work` is settled, so it must not wait for the simulation. */
  waitFor<T>(work: Promise<T>): Promise<T> {
    let isDone = false;
    this.realWork.add(() => isDone);
    const finish = () => void (isDone = true);
    work.then(finish, finish);
    return work;
  }

  nextId(): number {
    return ++this.lastId;
  }

  addMachine(number: number, name: string, life: number): void {
    this.machines.set(number, new Machine(this, number, name, life));
  }

  /** The run ends with this turn. */
  fail(thrown: unknown): void {
    if (this.failure) return;
    this.failure = [...this.pendingRefusals.values()][0] ?? toError(thrown);
    this.turn?.command('fail', 0, 0, describe(this.failure));
  }

  /** The run fails even if the application catches the error. */
  refuse(what: string, advice: string): SimulationError {
    const error = refusal(what, advice);
    this.fail(error);
    return error;
  }

  /** `onEvent` runs in the context of the event's machine. */
  async serve(link: Link, onEvent: (verb: string, machine: Machine) => void): Promise<void> {
    try {
      const events = new EventReader(link);
      for (let event; (event = await events.next()) && event.verb !== 'end';) {
        if (event.verb === 'begin') this.begin(event);
        else link.write(await this.runTurn(event, onEvent));
      }
    } finally {
      link.destroy();
      this.turn = undefined;
      for (const cleanup of this.cleanups.splice(0).reverse()) cleanup();
    }
  }

  private begin({ numbers, payload }: Event): void {
    if (numbers[1] !== PROTOCOL)
      throw new WrongProgram('the program kahuna is newer than this package; upgrade it');
    if (numbers[0]! < REVISION_MIN)
      throw new WrongProgram(
        'the program kahuna is from before 0.5.0; upgrade it, or use the client of that release',
      );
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
    this.immediates = 0;
    if (verb === 'crashed') {
      machine.commands = [];
      machine.stop('killed');
    }
    const dispatch = () => {
      const socket = machine.sockets.get(id);
      if (verb === 'connected' || verb === 'accepted') socket?.onConnect();
      else if (verb === 'data') socket?.onData(payload);
      else if (verb === 'ended') socket?.onClose();
      else socket?.onClose(new Error(payload.toString()));
      onEvent(verb, machine);
    };
    // This event runs no code of the application, so it needs no round of the event loop.
    if (verb === 'timer') context.run(machine, dispatch);
    else await this.settle(machine, dispatch);
    const due = [...machine.timers].filter((timer) => timer.deadlineNs <= monotonicNs);
    for (const timer of due.sort((a, b) => a.deadlineNs - b.deadlineNs))
      if (machine.isAlive && machine.timers.delete(timer)) await this.settle(machine, timer.task);
    let tasks = 0;
    for (; machine.isAlive && machine.posted.length > 0 && tasks < TASKS_MAX; tasks++)
      await this.settle(machine, machine.posted.shift() as () => void);
    if (tasks === TASKS_MAX) machine.setTimer(1, () => {});
    const delay = this.afterTurn?.(machine);
    if (delay) await delay;
    let deadline = 0;
    for (const timer of machine.timers) deadline = Math.min(deadline || Infinity, timer.deadlineNs);
    const isBackground =
      verb === 'timer' && tasks === 0 && due.every((timer) => timer.isBackground);
    machine.command('idle', Number(isBackground), deadline);
    return Buffer.concat(machine.commands.splice(0));
  }

  private async settle(machine: Machine, task: () => void): Promise<void> {
    this.cause = undefined;
    try {
      context.run(machine, task);
    } catch (error) {
      machine.terminate(toError(error));
    }
    let spins = 0;
    do {
      await new Promise((resolve) => (spins++ < SPINS_MAX ? realImmediate : realTimeout)(resolve));
      for (const isDone of this.realWork) if (isDone()) this.realWork.delete(isDone);
      if (spins > SPINS_MAX + REAL_WORK_MS_MAX && this.realWork.size > 0)
        return this.fail(new SimulationError(`${machine.name} waits a minute for real work`));
    } while (this.realWork.size > 0);
  }
}
