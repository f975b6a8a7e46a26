// Moves each timer that a machine creates to the machine's clock.
//
// All timer functions of Node.js create a Timeout, which an async hook sees. So it does not matter
// when a function was bound, and timers/promises and the timeouts of sockets need no substitutes.
import { AsyncResource } from 'node:async_hooks';
import { clearTimeout } from 'node:timers';
import { callSite } from '../failures';
import type { Kernel } from '../kernel';
import { context, local, Machine, Timer } from '../machine';
import { loadingPackage } from '../modules/packages';
import { intercept } from './intercept';
import { onResource } from './resources';

const NEVER_MS = 2 ** 31 - 1;
/** In one turn. Further ones take a millisecond, so that a loop of them lets time pass. */
const IMMEDIATES_MAX = 100;

type Callback = (...args: unknown[]) => void;

interface Timeout extends NodeJS.Timeout {
  _idleTimeout: number;
  _onTimeout: Callback;
  _timerArgs?: unknown[];
  _repeat: number | null;
}

interface Immediate {
  _onImmediate: Callback | null;
  _destroyed: boolean;
}

const timeoutsOf = local((kernel: Kernel) => {
  const timeouts = new Set<Timeout>();
  kernel.cleanups.push(() => timeouts.forEach((each) => clearTimeout(each)));
  return timeouts;
});

function adoptTimeout(creator: Machine, timeout: Timeout): void {
  const [ms, scope] = [Math.trunc(timeout._idleTimeout), new AsyncResource('SimulatedTimeout')];
  const timeouts = timeoutsOf(creator.kernel).add(timeout);
  let [machine, isCleared] = [creator, false];
  let timer: Timer | undefined;
  const cancel = () => timer && machine.timers.delete(timer);
  const sites = creator.kernel.usesNet ? [callSite()] : [];
  const fire = () => {
    machine.kernel.cause ??= { kind: 'timer', sites };
    if (timeout._repeat) refresh();
    const call = () => timeout._onTimeout(...(timeout._timerArgs ?? []));
    scope.runInAsyncScope(() => context.run(machine, call));
  };
  const refresh = () => {
    cancel();
    if (!machine.isAlive) machine = context.getStore() ?? machine;
    if (!isCleared) timer = machine.setTimer(ms, fire);
    return timeout;
  };
  Object.assign(timeout, { _idleTimeout: NEVER_MS, refresh });
  // Every way to clear a timer sets this field.
  Object.defineProperty(timeout, '_destroyed', {
    get: () => isCleared,
    set(value: boolean) {
      isCleared = value;
      if (isCleared && timeouts.delete(timeout)) cancel();
    },
  });
  // node:http caches its Date header for all machines and runs until this timer fires.
  if (timeout._onTimeout.name === 'resetCache' && !timeout.hasRef()) queueMicrotask(fire);
  // Only one run loads a package, so a timer from its loading would make that run differ.
  else if (!loadingPackage()) refresh();
}

function adoptImmediate(machine: Machine, immediate: Immediate): void {
  const [{ kernel }, task] = [machine, immediate._onImmediate as Callback];
  kernel.realWork.add(() => immediate._destroyed);
  if (++kernel.immediates <= IMMEDIATES_MAX) return;
  immediate._onImmediate = (...args) =>
    machine.setTimer(
      1,
      AsyncResource.bind(() => task(...args)),
    );
}

/** The garbage collector must not decide whether a timer fires, or when a finalizer runs. */
function retainWeakTargets(): void {
  const retainedBy = local((kernel: Kernel) => {
    const targets = new Set<unknown>();
    kernel.cleanups.push(() => targets.clear());
    return targets;
  });
  intercept(AbortSignal, 'timeout', ({ machine, original }) => {
    const signal = original();
    retainedBy(machine.kernel).add(signal);
    return signal;
  });
  for (const [owner, key] of [
    [globalThis, 'WeakRef'],
    [FinalizationRegistry.prototype, 'register'],
  ] as const)
    intercept(owner, key, ({ machine, args, original }) => {
      retainedBy(machine.kernel).add(args[0]);
      return key === 'WeakRef' ? original() : undefined;
    });
}

/** A package may set timers in the context of its import, which belongs to no run or an old one. */
function keepScopesInRun(): void {
  intercept(
    AsyncResource.prototype,
    'runInAsyncScope',
    ({ machine: { kernel }, args, original }) => {
      const [task, self, ...rest] = args;
      const call = () => Reflect.apply(task, self, rest);
      args[0] = () =>
        context.getStore()?.kernel === kernel ? call() : context.run(kernel.test, call);
      return original();
    },
  );
}

export function substituteTimers(): void {
  onResource((machine, type, resource) => {
    if (!machine.kernel.turn) return;
    if (type === 'Timeout') adoptTimeout(machine, resource);
    if (type === 'Immediate') adoptImmediate(machine, resource);
  });
  retainWeakTargets();
  keepScopesInRun();
}
