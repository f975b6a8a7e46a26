// The identity of a process, and the ways in which it ends early.
import { EventEmitter } from 'node:events';
import os from 'node:os';
import { runInThisContext } from 'node:vm';
import { placeOf, toError } from '../failures';
import type { Kernel } from '../kernel';
import { context, Machine } from '../machine';
import { summarize } from '../outages';
import { intercept, substitute, substituteValue } from './intercept';

/** Above all real ids of Linux. */
const FIRST_PID = 5_000_000;

/** Unwinds the stack of a process that has called process.exit(). */
export class Exit extends Error {}

/** Node.js allows no substitute for process.exitCode, so the kernel reads it after each turn. */
export function watchExitCode(kernel: Kernel): void {
  const { exitCode } = process;
  process.exitCode = 0;
  kernel.cleanups.push(() => (process.exitCode = exitCode));
  kernel.afterTurn = ({ name }) => {
    if (Number(process.exitCode))
      kernel.fail(new Error(`${name} sets process.exitCode to ${process.exitCode}`));
  };
}

/** An error of a shared client must not end the test's machine, which all processes need. */
function report(machine: Machine, error: unknown): void {
  machine.note(`a client reports ${summarize(toError(error))}`);
}

function catchUncaught(): void {
  // Under Jest, `process` is a copy that gets no events.
  intercept(runInThisContext('process'), 'emit', ({ machine, args: [event, error], original }) => {
    if (event !== 'uncaughtException' && event !== 'unhandledRejection') return original();
    if (error instanceof Exit) return true;
    if (!machine.kernel.isTolerated(error) && event === 'unhandledRejection')
      machine.kernel.fail(error);
    else if (machine.number === 0 && machine.kernel.isTolerated(error)) report(machine, error);
    else machine.terminate(toError(error));
    return true;
  });
  const { emit } = EventEmitter.prototype;
  EventEmitter.prototype.emit = function (event: string | symbol, ...args: unknown[]) {
    const machine = event === 'error' && this.listenerCount(event) === 0 && context.getStore();
    if (!machine || machine.number !== 0 || !machine.kernel.isTolerated(args[0]))
      return emit.call(this, event, ...args);
    report(machine, args[0]);
    return false;
  };
}

export function substituteProcess(): void {
  substituteValue(process, 'pid', ({ number, life }) => FIRST_PID + 1000 * life + number);
  substituteValue(process, 'ppid', () => FIRST_PID - 1);
  substitute(os, 'hostname', (machine) => machine.name);
  for (const key of ['exit', 'abort'])
    substitute(process, key, (machine, code = process.exitCode) => {
      const text = `${machine.name} calls process.${key}(${code || ''}) at ${placeOf(new Error())}`;
      if (Number(code) || key === 'abort') machine.kernel.fail(new Error(text));
      machine.terminate();
      throw new Exit(text);
    });
  for (const key of ['on', 'addListener', 'prependListener'])
    intercept(process, key, ({ machine, args: [event, listener], original }) => {
      // The real process keeps its own reaction to signals.
      if (String(event).startsWith('SIG')) return process;
      machine.kernel.cleanups.push(() => process.off(event, listener));
      return original();
    });
  catchUncaught();
}
