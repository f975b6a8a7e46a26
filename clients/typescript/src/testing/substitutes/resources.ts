// Reports the async resources of Node.js as they are created. Each async hook slows down every
// promise, so all listeners share one.
import { createHook } from 'node:async_hooks';
import { context, Machine } from '../machine';
import type { Untyped } from './intercept';

type Listener = (machine: Machine, type: string, resource: Untyped, id: number) => void;
type RealListener = (type: string, resource: Untyped) => void;

const listeners: Listener[] = [];
const realListeners: RealListener[] = [];

/** The id of a resource leaves this set when the resource calls back. */
export const awaitedIds = new Set<number>();

const hook = createHook({
  init(id, type, _trigger, resource) {
    const machine = context.getStore();
    if (!machine) for (const listener of realListeners) listener(type, resource);
    else if (type !== 'PROMISE' && type !== 'TickObject')
      for (const listener of listeners) listener(machine, type, resource, id);
  },
  before: (id) => void awaitedIds.delete(id),
});

/** For those of machines, except promises and ticks. */
export function onResource(listener: Listener): void {
  listeners.push(listener);
  hook.enable();
}

export function onRealResource(listener: RealListener): void {
  realListeners.push(listener);
  hook.enable();
}
