// Stands in for the test runner in a run's copy of the test's file.
// It runs one test with its `before` hooks, and skips all others.
import assert from 'node:assert';
import { createRequire } from 'node:module';
import type { Kernel } from '../kernel';
import { current, local, outside } from '../machine';
import type { Untyped } from '../substitutes/intercept';
import { Step, usesGlobals, vitestWorker } from './runners';

type Body = (...args: Untyped[]) => unknown;

/** The file, or a suite or test on the way to the wanted test. */
class Level {
  readonly before: Body[] = [];
  private siblings = 0;
  private child?: { name: string; body: Body; isSuite: boolean };
  private descent?: Promise<void>;

  constructor(
    readonly path: Step[],
    readonly beforeEach: Body[],
  ) {}

  async run(body: () => unknown): Promise<void> {
    levels.set(current().kernel, this);
    await body();
    await this.descend();
  }

  /** Code that awaits the wanted test starts it, so the clean-up after it does not run first. */
  add(name: string, body: Body, isSuite: boolean): PromiseLike<void> {
    const [step] = this.path;
    if (!step || (step.name ?? name) !== name || this.siblings++ !== step.index)
      return Promise.resolve();
    this.child = { name, body, isSuite };
    return { then: (...reactions) => this.descend().then(...reactions) };
  }

  private descend(): Promise<void> {
    return (this.descent ??= this.runChild());
  }

  private async runChild(): Promise<void> {
    if (!this.child) return;
    const { name, body, isSuite } = this.child;
    const argument = testContext(name);
    for (const hook of [...this.before, ...(isSuite ? [] : this.beforeEach)])
      await call(hook, argument);
    await new Level(this.path.slice(1), [...this.beforeEach]).run(() => call(body, argument));
  }
}

const levels = new WeakMap<Kernel, Level>();
const level = () => levels.get(current().kernel);
const ignore = () => {};

/** Ends when the test has returned, which it must not do before its call of simulate(). */
export function runOnly(path: Step[], loadFile: () => unknown): Promise<void> {
  return new Level(path, []).run(loadFile);
}

export function isInWantedTest(): boolean {
  return level()?.path.length === 0;
}

/** Mocha's `this`, which hooks and tests share. */
const receiverOf = local<Kernel, object>(() => ({
  timeout: ignore,
  slow: ignore,
  retries: ignore,
}));

/** A further parameter is a callback, except in Vitest. */
function call(body: Body, argument: unknown): unknown {
  const [self, args] = usesGlobals() ? [receiverOf(current().kernel), []] : [argument, [argument]];
  if (body.length <= args.length || vitestWorker()) return body.call(self, ...args);
  return new Promise<void>((resolve, reject) =>
    body.call(self, ...args, (error?: Error) => (error ? reject(error) : resolve())),
  );
}

/** test() or describe(), with their variants. */
function declarer(isSuite: boolean): Untyped {
  const bodyIn = (args: Untyped[]): Body =>
    args.filter((each) => typeof each === 'function').at(-1) ?? ignore;
  const declare = (...args: Untyped[]) => {
    const name = (typeof args[0] === 'string' && args[0]) || bodyIn(args).name || '<anonymous>';
    const added = level()?.add(name, bodyIn(args), isSuite);
    const chain: object = { timeout: () => chain, slow: () => chain, retries: () => chain };
    return usesGlobals() ? chain : added;
  };
  const table =
    (spreads: boolean) =>
    (rows: unknown[]) =>
    (...args: unknown[]) => {
      if ('raw' in rows) throw current().kernel.refuse('has a table as a template', 'pass a list');
      for (const row of rows)
        declare((...test: unknown[]) => bodyIn(args)(...(spreads ? [row].flat() : [row, ...test])));
    };
  const extend = () => {
    throw current().kernel.refuse('uses test.extend()', 'use beforeEach()');
  };
  for (const key of [
    'only',
    'skip',
    'todo',
    'expectFailure',
    'fails',
    'failing',
    'concurrent',
    'sequential',
    'shuffle',
  ])
    Object.assign(declare, { [key]: declare });
  return Object.assign(declare, {
    each: table(true),
    for: table(false),
    skipIf: () => declare,
    runIf: () => declare,
    extend,
  });
}

const [test, describe] = [declarer(false), declarer(true)];
const hooksIn = (args: Untyped[]): Body[] => args.filter((each) => typeof each === 'function');
const before = (...args: unknown[]) => void level()?.before.push(...hooksIn(args));
const beforeEach = (...args: unknown[]) => void level()?.beforeEach.push(...hooksIn(args));
const functions = { test, it: test, describe, suite: describe, beforeEach, afterEach: ignore };
const vitestEvents = { onTestFinished: ignore, onTestFailed: ignore };

export const vitestFunctions = {
  ...functions,
  ...vitestEvents,
  beforeAll: before,
  afterAll: ignore,
};

/** Replaces the globals of Jest or Mocha until the run ends. */
export function substituteRunnerGlobals(kernel: Kernel): void {
  const tests = { specify: test, xspecify: test, fit: test, xit: test, xtest: test };
  const suites = {
    context: describe,
    xcontext: describe,
    fdescribe: describe,
    xdescribe: describe,
  };
  const all = { ...vitestFunctions, ...tests, ...suites, before, after: ignore };
  for (const [key, value] of Object.entries(all)) {
    const real = Reflect.get(globalThis, key);
    if (!real) continue;
    Reflect.set(globalThis, key, value);
    kernel.cleanups.push(() => Reflect.set(globalThis, key, real));
  }
}

const mockTrackerOf = local((kernel: Kernel) => {
  const tracker = new (outside(() => createRequire(__filename)('node:test')).mock.constructor)();
  kernel.cleanups.push(() => tracker.reset());
  return tracker;
});

const mock = new Proxy(
  {},
  {
    get(_, key) {
      const tracker = mockTrackerOf(current().kernel);
      return tracker[key]?.bind?.(tracker) ?? tracker[key];
    },
  },
);

/** The module 'node:test' as a copy sees it. */
export function nodeTest(): object {
  return Object.assign(declarer(false), functions, { before, after: ignore, mock });
}

function testContext(name: string): object {
  const real = vitestWorker()?.current?.context;
  if (real) return { ...real, expect: real.expect, ...vitestEvents };
  const { signal } = new AbortController();
  return { ...nodeTest(), name, signal, assert, diagnostic: ignore, plan: ignore, todo: ignore };
}
