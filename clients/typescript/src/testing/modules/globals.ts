// State of the application outside of its modules: globalThis, process.env, and the real timers and
// servers of its first import.
import { EventEmitter } from 'node:events';
import { Server } from 'node:net';
import type { Kernel } from '../kernel';
import { outside } from '../machine';
import type { Untyped } from '../substitutes/intercept';
import { onRealResource } from '../substitutes/resources';

const globals: Untyped = globalThis;
const valueOf = (key: string) => Object.getOwnPropertyDescriptor(globals, key)?.value;
const isState = (key: string) =>
  [EventEmitter, Map, Promise].some((each) => valueOf(key) instanceof each);
const ownKeys = new Set(['process', ...Object.keys(globals).filter((key) => !isState(key))]);
const intervals: WeakRef<NodeJS.Timeout>[] = [];

/** Such as `globalThis.redis ??= new Redis()`. Functions are polyfills, which stay. */
function removeAddedGlobals(): object {
  const isAdded = (key: string) =>
    !ownKeys.has(key) &&
    !/^__(vitest|core-js|coverage)/i.test(key) &&
    !['function', 'undefined'].includes(typeof valueOf(key));
  const entries = Object.keys(globals)
    .filter(isAdded)
    .map((key) => [key, globals[key]]);
  for (const [key] of entries) Reflect.deleteProperty(globals, key);
  return Object.fromEntries(entries);
}

/** The run's copy of the package undici then makes its own pool of connections. */
function hideDispatchers(kernel: Kernel): void {
  outside(() => globals.Response); // the built-in undici sets its dispatcher when it loads
  for (const key of Object.getOwnPropertySymbols(globals)) {
    if (!key.description?.startsWith('undici.globalDispatcher')) continue;
    const dispatcher = globals[key];
    globals[key] = undefined;
    kernel.cleanups.push(() => (globals[key] = dispatcher));
  }
}

export function isolateGlobals(kernel: Kernel): void {
  hideDispatchers(kernel);
  const [added, environment] = [removeAddedGlobals(), { ...process.env }];
  kernel.cleanups.push(() => {
    removeAddedGlobals();
    Object.assign(globals, added);
    for (const key of Object.keys(process.env)) if (!(key in environment)) delete process.env[key];
    Object.assign(process.env, environment);
  });
}

export function trackIntervals(): void {
  onRealResource((type, timer) => {
    if (type === 'Timeout' && timer._repeat) intervals.push(new WeakRef(timer));
  });
}

/** No run uses the first import, so its servers and intervals must not keep the process alive. */
export function unrefFirstImport(): void {
  for (const interval of intervals.splice(0)) interval.deref()?.unref();
  for (const handle of (process as Untyped)._getActiveHandles())
    if (handle instanceof Server) handle.unref();
}
