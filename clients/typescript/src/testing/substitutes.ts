// Replaces the clocks, timers, random numbers and sockets of Node.js during a test. Each substitute
// calls the original unless a simulated machine calls it.
import childProcess from 'node:child_process';
import crypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import net from 'node:net';
import timers from 'node:timers';
import timerPromises from 'node:timers/promises';
import { NODE } from '../runtime';
import { recorders } from './calls';
import { context, Machine, Timer } from './kernel';

// eslint-disable-next-line @typescript-eslint/no-explicit-any -- the originals have many signatures
type Untyped = any;
type Substitute = (machine: Machine, ...args: Untyped[]) => unknown;
export type Change = [owner: Untyped, key: string, wrap: (original: Untyped) => unknown];

class Timeout {
  private timer?: Timer;

  constructor(
    private readonly machine: Machine,
    private readonly task: () => void,
    private readonly ms: number,
    private readonly repeats: boolean,
  ) {
    this.refresh();
  }

  refresh(): this {
    this.close();
    this.timer = this.machine.setTimer(this.ms, () => {
      if (this.repeats) this.refresh();
      this.task();
    });
    return this;
  }

  close(): this {
    if (this.timer) this.machine.timers.delete(this.timer);
    return this;
  }

  ref = (): this => this;
  unref = (): this => this;
  hasRef = (): boolean => true;
}

function simulated(owner: object, key: string, substitute: Substitute): Change {
  const wrap = (original: Untyped) =>
    new Proxy(original, {
      apply(target, self, args) {
        const machine = context.getStore();
        return machine ? substitute(machine, ...args) : Reflect.apply(target, self, args);
      },
    });
  return [owner, key, wrap];
}

function* timerChanges(owner: object): Generator<Change> {
  for (const key of ['setTimeout', 'setInterval'])
    yield simulated(owner, key, (machine, task, ms, ...args) => {
      return new Timeout(machine, () => task(...args), Math.max(ms || 1, 1), key === 'setInterval');
    });
  yield simulated(owner, 'setImmediate', (machine, task, ...args) => {
    return new Timeout(machine, () => task(...args), 0, false);
  });
  const clear = (original: Untyped) => (timer: unknown) =>
    timer instanceof Timeout ? void timer.close() : original(timer);
  for (const key of ['clearTimeout', 'clearInterval', 'clearImmediate']) yield [owner, key, clear];
}

function delay(machine: Machine, ms: number, value: unknown, signal?: AbortSignal) {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    signal?.addEventListener('abort', () => reject(signal.reason), { once: true });
    machine.setTimer(ms, () => resolve(value));
  });
}

function uuid(machine: Machine): string {
  const hex = machine.randomBytes(15).toString('hex');
  return hex.replace(/(.{8})(.{4})(.{3})(.{3})/, '$1-$2-4$3-8$4-');
}

function refusal(what: string): Substitute {
  return (machine) => {
    throw machine.kernel.refuse(`the application ${what}`);
  };
}

function* changes(): Generator<Change> {
  yield* timerChanges(globalThis);
  yield* timerChanges(timers);
  yield* recorders();
  yield simulated(timerPromises, 'setTimeout', (m, ms, value, o) => delay(m, ms, value, o?.signal));
  yield simulated(timerPromises, 'setImmediate', (m, value, o) => delay(m, 0, value, o?.signal));
  yield simulated(AbortSignal, 'timeout', (machine, ms) => {
    const controller = new AbortController();
    const reason = Object.assign(new Error('the operation timed out'), { name: 'TimeoutError' });
    machine.setTimer(ms, () => controller.abort(reason));
    return controller.signal;
  });
  yield simulated(Date, 'now', (machine) => machine.wallMs);
  const construct = (target: Untyped, args: unknown[], kind: Untyped): object =>
    Reflect.construct(target, args.length > 0 ? args : [Date.now()], kind);
  yield [globalThis, 'Date', (original) => new Proxy(original, { construct })];
  yield simulated(performance, 'now', (machine) => machine.monotonicNs / 1e6);
  yield simulated(process.hrtime, 'bigint', (machine) => BigInt(machine.monotonicNs));
  yield simulated(Math, 'random', (machine) => machine.randomBytes(6).readUIntLE(0, 6) / 2 ** 48);
  yield simulated(crypto, 'randomUUID', uuid);
  yield simulated(crypto.webcrypto, 'randomUUID', uuid);
  for (const owner of [crypto, NODE])
    yield simulated(owner, 'randomBytes', (machine, count) => machine.randomBytes(count));
  yield simulated(NODE, 'processName', (machine) => machine.name);
  yield simulated(NODE, 'setTimer', (machine, ms, task, keepsAlive) => {
    const timer = machine.setTimer(ms, task, !keepsAlive);
    return () => machine.timers.delete(timer);
  });
  yield simulated(NODE, 'connect', (machine, { host, port }, tls, events) =>
    machine.connect(host, port, Boolean(tls), events),
  );
  const socket = refusal('opens a real socket; replace other services by plain objects');
  yield simulated(net.Socket.prototype, 'connect', socket);
  yield simulated(globalThis, 'fetch', socket);
  for (const key of ['spawn', 'spawnSync', 'exec', 'execSync', 'execFile', 'execFileSync', 'fork'])
    yield simulated(childProcess, key, refusal('starts a real process; use sim.spawn()'));
}

let tests = 0;
let originals: [Untyped, string, unknown][] = [];

/** Tests may overlap. */
export async function withSubstitutes<T>(work: () => Promise<T>): Promise<T> {
  if (tests++ === 0) {
    const all = [...changes()].filter(([owner, key]) => owner[key]);
    originals = all.map(([owner, key]) => [owner, key, owner[key]]);
    for (const [owner, key, wrap] of all) owner[key] = wrap(owner[key]);
    syncBuiltinESMExports();
  }
  try {
    return await work();
  } finally {
    if (--tests === 0) {
      for (const [owner, key, original] of originals) owner[key] = original;
      syncBuiltinESMExports();
    }
  }
}
