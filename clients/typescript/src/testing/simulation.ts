// The object that a test gets: its processes, its phases, and the faults that it asks for.
import { Client } from '../client';
import type { ClientOptions } from '../options';
import type { Transaction } from '../transactions';
import { checkOptions, millis } from '../values';
import { framesOf, SimulationError, toError } from './failures';
import type { Kernel } from './kernel';
import { current, Machine } from './machine';
import { loadOwnCopy } from './modules/load';
import { awaitHandshakes } from './network/net';
import { isOutage, summarize } from './outages';
import { Exit } from './substitutes/process';

const FAULTS_MS_MAX = 120_000;
const HEALED_MS_MAX = 600_000;
const EXIT_MS_MAX = 1000;
const [SPARED, NO_CRASH] = [1, 2];

export interface SpawnOptions {
  name?: string;
  /** Whether the simulator may crash the process. Default: true. */
  crash?: boolean;
  /** Whether the function starts again after a crash or an outage. */
  restart?: boolean;
  /** run() does not wait for the process. */
  daemon?: boolean;
}

/** A function on a simulated machine, from Simulation.spawn(). */
export interface Process<T = unknown> {
  readonly name: string;
  /** The function has returned or thrown, or the process has crashed for good. */
  done: boolean;
  /** The function has returned. */
  ok: boolean;
  result?: T;
  /** The outage that has ended the function, such as Unavailable. */
  error?: Error;
  crashes: number;
}

interface Program {
  process: Process;
  body: () => unknown;
  options: SpawnOptions;
  hasStarted: boolean;
  lives: number;
}

/** @internal */
export interface Test {
  body: (sim: Simulation) => unknown;
  tolerate?: (error: unknown) => boolean;
}

type Check = (txn: Transaction) => unknown;

/** One run of a test. The test's own machine suffers no faults. */
export class Simulation {
  readonly #kernel: Kernel;
  readonly #loadTest: () => Promise<Test>;
  readonly #programs: Program[] = []; // that of machine 1 comes first
  readonly #invariants: Check[] = [];
  readonly #predicates = new Set<Check>(); // of these, by their results
  readonly #waiters = new Set<() => void>();
  /** Their functions have ended, well or not, but their servers and shared clients go on. */
  readonly #lingering = new Map<Machine, boolean>();
  #test?: Test;
  #beganNs = 0;
  #replies = 0;
  #isRunning = false;
  #isHealed = false;

  /** @internal */
  constructor(kernel: Kernel, loadTest: () => Promise<Test>) {
    [this.#kernel, this.#loadTest] = [kernel, loadTest];
    kernel.isTolerated = (error) => isOutage(error) || Boolean(this.#test?.tolerate?.(error));
  }

  get seed(): bigint {
    return BigInt(this.#kernel.seed);
  }

  get nodes(): string[] {
    return [...this.#kernel.nodes];
  }

  get endpoints(): string[] {
    return this.nodes.map((node) => `${node}:2073`);
  }

  /** True milliseconds since the test began. Date.now() is the machine's own clock instead. */
  get now(): number {
    return (this.#kernel.nowNs - this.#beganNs) / 1e6;
  }

  /** Returns a client for the calling process. */
  client(options: ClientOptions = {}): Client {
    const timeoutMs = current().number === 0 ? 60_000 : undefined;
    return new Client({ endpoints: this.endpoints, timeoutMs, ...options });
  }

  /** Imports a module. The calling process gets its own copy of the application's modules. */
  // eslint-disable-next-line @typescript-eslint/no-explicit-any -- as import() of a variable
  load<T = any>(name: string): Promise<T> {
    if (typeof name !== 'string') throw new SimulationError("write await sim.load('./app.js')");
    return loadOwnCopy(name, framesOf(new Error())[0]?.file) as Promise<T>;
  }

  /** Runs `body` with a client on a machine of its own, from the next run() on. */
  spawn<T>(body: (db: Client) => T | Promise<T>, options: SpawnOptions = {}): Process<T> {
    if (typeof body !== 'function')
      throw new SimulationError("spawn takes a function: sim.spawn((db) => work(db, 'a'))");
    checkOptions(options, 'name', 'crash', 'restart', 'daemon');
    const words = body.name.replace(/\W/g, '').slice(0, 50) || 'process';
    const name = options.name ?? `${words}-${this.#programs.length + 1}`;
    const flags = options.crash === false ? NO_CRASH : 0;
    return this.#add(name, () => body(this.client()), options, flags) as Process<T>;
  }

  /**
   * Calls `check` on one snapshot, again and again during run() and once at its end.
   * The check fails by an error or by a false result.
   */
  invariant(check: Check): void {
    const watch = async () => {
      for (const db = this.client(); ;) {
        const replies = this.#replies;
        const reads: string[] = (current().hiddenCalls = []);
        await this.#verify(db, check).catch((error) => {
          if (isOutage(error)) return;
          for (const read of reads) this.note(read);
          throw error;
        });
        await this.#wait(() => this.#replies !== replies, 5000);
      }
    };
    this.#add(`invariant-${this.#invariants.push(check)}`, watch, { daemon: true }, SPARED);
  }

  /**
   * Injects faults until the processes end, and then heals everything.
   * With `ms` the faults last that long, and the processes go on afterwards.
   */
  async run(ms?: number): Promise<void> {
    const machine = current();
    if (machine.number !== 0) throw new SimulationError('only the test itself may call sim.run()');
    const limit = ms === undefined ? FAULTS_MS_MAX : millis('ms', ms, 0, 3_000_000);
    const haveEnded = () => this.#unfinished().length === 0;
    [this.#isRunning, this.#isHealed] = [true, false];
    await awaitHandshakes(machine);
    machine.command('faults');
    this.#startPrograms();
    await this.#wait(() => ms === undefined && haveEnded(), limit);
    machine.command('heal');
    await this.#wait(() => this.#isHealed, Infinity);
    if (ms === undefined && !(await this.#wait(haveEnded, HEALED_MS_MAX)))
      throw new SimulationError(
        `${this.#unfinished().join(', ')} did not end within 600 s after the last fault. ` +
          'If that is intended, pass { daemon: true } or call sim.run(ms)',
      );
    this.#isRunning = false;
    for (const check of this.#invariants) await this.#verify(this.client(), check);
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => current().setTimer(millis('ms', ms, 0, Infinity), resolve));
  }

  /** Marks a place at which the process may be paused or crash. */
  point(name = 'point'): Promise<void> {
    current().command('point', 0, 0, name);
    return this.sleep(0.001);
  }

  /** Puts a line on the timeline. */
  note(text: string): void {
    current().note(String(text));
  }

  /** Pauses a process, or a node such as 'n1'. */
  pause(target: Process | string, ms: number): Promise<void> {
    return this.#inject('pause', target, ms);
  }

  /** Cuts all links of a process or a node. */
  cut(target: Process | string, ms: number): Promise<void> {
    return this.#inject('cut', target, ms);
  }

  /** Crashes a process, or a node that then restarts after `ms`. */
  crash(target: Process | string, ms = 1000): Promise<void> {
    return this.#inject('crash', target, ms);
  }

  /** @internal For a failed run that may have waited for a dead process. */
  get advice(): string {
    const { failure, machines } = this.#kernel;
    const isStuck = !failure || isOutage(failure) || failure.message.includes('did not end');
    const hasDied = (each: Machine) => each.usesNet && (each.state === 'killed' || each.life > 0);
    if (!isStuck || ![...machines.values()].some(hasDied)) return '';
    return (
      '\nA shared client that connects at its first use, or a shared promise, dies with the ' +
      'process that has begun it.\nUse such a client once before sim.spawn(), or give each ' +
      'process its own modules with sim.load().'
    );
  }

  /** @internal */
  onEvent(verb: string, machine: Machine): void {
    const program = this.#programs[machine.number - 1];
    if (verb === 'data' && !machine.hiddenCalls) this.#replies++;
    if (verb === 'healed') this.#isHealed = true;
    if (verb === 'start') void (program ? this.#live(machine, program) : this.#runTest(machine));
    if (verb === 'crashed' && program && !program.process.done) {
      program.process.crashes++;
      this.#kernel.pendingRefusals.clear(); // the process may have been about to listen
      this.#end(machine, program);
    }
    this.#notify();
  }

  async #runTest(machine: Machine): Promise<void> {
    try {
      this.#test = await this.#loadTest();
      await awaitHandshakes(machine);
      this.#beganNs = this.#kernel.nowNs;
      await this.#test.body(this);
      if (this.#isRunning || this.#programs.some((program) => !program.hasStarted))
        throw new SimulationError('the test spawns a process, and never awaits sim.run()');
      for (const error of this.#kernel.pendingRefusals.values()) throw error;
      for (const [each, isOk] of this.#lingering) each.post(() => this.#exit(each, 'exited', isOk));
      await this.#wait(
        () => ![...this.#lingering.keys()].some((each) => each.isAlive),
        EXIT_MS_MAX,
      );
      machine.command('done');
    } catch (error) {
      this.#kernel.fail(error);
    }
  }

  #end(machine: Machine, program: Program): void {
    const { process, options } = program;
    process.done = process.ok || !options.restart;
    if (process.done) return;
    this.#kernel.addMachine(machine.number, process.name, program.lives++);
    machine.command('start', machine.number);
  }

  /** A function of assertions returns undefined, and so does `entry && ...` without the key. */
  async #verify(db: Client, check: Check): Promise<void> {
    const result = await db.transaction(async (txn) => check(txn));
    if (result !== undefined) this.#predicates.add(check);
    if (result || !this.#predicates.has(check)) return;
    throw new Error(`invariant-${this.#invariants.indexOf(check) + 1} has returned ${result}`);
  }

  async #live(machine: Machine, program: Program): Promise<void> {
    const { process, body } = program;
    process.error = undefined;
    if (program.lives > 1) this.note('starts again');
    machine.terminate = (error) => this.#terminate(machine, program, error);
    try {
      [process.result, process.ok] = [await body(), true];
    } catch (error) {
      if (!machine.sharesSocket || program.options.restart || !this.#kernel.isTolerated(error))
        return this.#terminate(machine, program, error ?? toError(error));
      process.error = toError(error);
      machine.note(`ends with ${summarize(process.error)}`);
    }
    this.#end(machine, program);
    if (machine.usesNet) this.#lingering.set(machine, process.ok);
    else this.#exit(machine, 'exited', true);
    this.#notify();
  }

  #terminate(machine: Machine, program: Program, thrown: unknown): void {
    if (machine.state === 'killed' || thrown instanceof Exit) return;
    const { process } = program;
    const error = thrown === undefined ? undefined : toError(thrown);
    if (error && !this.#kernel.isTolerated(thrown)) this.#kernel.fail(error);
    if (!machine.isAlive) return;
    if (this.#kernel.turn !== machine)
      return machine.post(() => this.#terminate(machine, program, thrown));
    if (error) machine.note(`ends with ${summarize(error)}`);
    this.#exit(machine, 'killed', !error);
    if (process.done) return;
    [process.error, process.ok] = [error, !error];
    this.#end(machine, program);
    this.#notify();
  }

  #exit(machine: Machine, state: 'exited' | 'killed', isOk: boolean): void {
    machine.command('exit', 0, Number(!isOk));
    machine.stop(state);
    this.#notify();
  }

  async #inject(kind: string, target: Process | string, ms: number): Promise<void> {
    const name = typeof target === 'string' ? target : target.name;
    const lengthNs = Math.ceil(millis('ms', ms, 0, 3_600_000) * 1e6);
    this.note(`${kind} ${name}${kind === 'crash' ? '' : ` for ${ms} ms`}`);
    current().command('fault', 0, lengthNs, `${kind} ${name}`);
    await this.sleep(0.001);
  }

  #add(name: string, body: () => unknown, options: SpawnOptions, flags: number): Process {
    const process = { name, done: false, ok: false, crashes: 0 };
    const number = this.#programs.push({ process, body, options, hasStarted: false, lives: 1 });
    this.#kernel.addMachine(number, name, 0);
    this.#kernel.turn?.command('machine', number, flags, name);
    if (this.#isRunning || current().number !== 0) this.#startPrograms();
    return process;
  }

  #startPrograms(): void {
    this.#programs.forEach((program, index) => {
      if (!program.hasStarted) this.#kernel.turn?.command('start', index + 1);
      program.hasStarted = true;
    });
  }

  #unfinished(): string[] {
    const programs = this.#programs.filter((each) => !each.process.done && !each.options.daemon);
    return programs.map((each) => each.process.name);
  }

  #notify(): void {
    for (const waiter of [...this.#waiters]) waiter();
  }

  /** The caller goes on in a turn of its own machine. */
  #wait(holds: () => boolean, timeoutMs: number): Promise<boolean> {
    const machine = current();
    return new Promise((resolve) => {
      const finish = () => {
        this.#waiters.delete(waiter);
        machine.timers.delete(timer);
        machine.setTimer(0, () => resolve(holds()));
      };
      const waiter = () => void (holds() && finish());
      const timer = machine.setTimer(timeoutMs, finish);
      this.#waiters.add(waiter);
      waiter();
    });
  }
}
