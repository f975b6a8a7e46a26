// Copies of the application's modules. require() finds those of the calling machine in its cache.
import Module from 'node:module';
import { context, Machine } from '../machine';
import { intercept, Untyped } from '../substitutes/intercept';
import { scopeOf, statefulPackages, whileLoading } from './packages';
import { nodeTest } from './suites';

type Cache = Record<string | symbol, unknown>;

let lastId = 0;

export class Copy {
  readonly id = ++lastId;
  readonly stateful = [...statefulPackages];
  readonly cache: Cache = Object.create(null);
}

/** A process without its own copy uses that of the test. */
export const copies = new WeakMap<Machine, Copy>();

/** The real process may have loaded a package before the substitutes, so runs load it once more. */
const cacheOfRuns: Cache = Object.create(null);

export function currentCopy(): Copy | undefined {
  const machine = context.getStore();
  return machine && (copies.get(machine) ?? copies.get(machine.kernel.test));
}

export function watchCopies(): void {
  const loader: Untyped = Module;
  const cacheOf = (real: Cache, file: string | symbol): Cache => {
    const copy = currentCopy();
    if (!copy) return real;
    return { process: real, runs: cacheOfRuns, copy: copy.cache }[
      scopeOf(String(file), copy.stateful)
    ];
  };
  loader._cache = new Proxy<Cache>(loader._cache ?? {}, {
    get: (real, file) => cacheOf(real, file)[file],
    set: (real, file, module) => Reflect.set(cacheOf(real, file), file, module),
    deleteProperty: (real, file) => delete cacheOf(real, file)[file],
  });
  const begun = new WeakSet<object>();
  intercept(loader.prototype, 'load', ({ machine, self, args: [file], original }) => {
    begun.add(self);
    // A shared package may capture its context, which must not depend on the first importer.
    const { test } = machine.kernel;
    const isShared = cacheOfRuns[file] === self;
    if (isShared && !copies.has(test)) copies.set(test, new Copy());
    return context.run(isShared ? test : machine, () => whileLoading(file, original));
  });
  intercept(loader, '_load', ({ args, original }) => {
    const [name, parent] = args;
    if (!currentCopy()) return original();
    if (name === 'node:test') return nodeTest();
    // An import caches the modules that its target re-exports before they run. For a name that it
    // has resolved before, require() would take such a module for a cycle, unless it has no parent.
    const file = loader._resolveFilename(name, parent);
    const cached = loader._cache[file];
    if (cached && !cached.loaded && !begun.has(cached)) args.splice(0, 2, file, undefined);
    return original();
  });
}
