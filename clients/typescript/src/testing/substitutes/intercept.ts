// Replaces functions and properties for simulated machines. Other callers get the originals.
import { context, Machine } from '../machine';

// eslint-disable-next-line @typescript-eslint/no-explicit-any -- overloads and internals of Node.js
export type Untyped = any;

export interface Call {
  machine: Machine;
  self: Untyped;
  args: Untyped[];
  /** Calls the original with `args`. */
  original: () => Untyped;
}

/** Does nothing if the function is absent, as in Jest's sandbox. */
export function intercept(owner: Untyped, key: string, handle: (call: Call) => unknown): void {
  if (typeof owner[key] !== 'function') return;
  const call = (self: unknown, args: unknown[], original: () => unknown): Untyped => {
    const machine = context.getStore();
    return machine ? handle({ machine, self, args, original }) : original();
  };
  owner[key] = new Proxy(owner[key], {
    apply: (target, self, args) => call(self, args, () => Reflect.apply(target, self, args)),
    construct: (target, args, kind) =>
      call(kind, args, () => Reflect.construct(target, args, kind)),
  });
}

export function substitute(
  owner: object,
  key: string,
  work: (machine: Machine, ...args: Untyped[]) => unknown,
): void {
  intercept(owner, key, ({ machine, args }) => work(machine, ...args));
}

export function substituteValue(
  owner: Untyped,
  key: string,
  read: (machine: Machine, real: Untyped) => unknown,
): void {
  let real = owner[key];
  Object.defineProperty(owner, key, {
    configurable: true,
    get() {
      const machine = context.getStore();
      return machine ? read(machine, real) : real;
    },
    set(value) {
      if (this === owner) real = value;
      else
        Object.defineProperty(this, key, {
          value,
          writable: true,
          enumerable: true,
          configurable: true,
        });
    },
  });
}
