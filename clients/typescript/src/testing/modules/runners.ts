// Finds the running test of node:test or Vitest, and its place in its file.
import { executionAsyncResource } from 'node:async_hooks';
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import type { Untyped } from '../substitutes/intercept';
import { onRealResource } from '../substitutes/resources';

/** A suite or test: its position among its siblings, or among those that have this name. */
export interface Step {
  name?: string;
  index: number;
}

export interface Position {
  file: string;
  /** Empty in a script. */
  path: Step[];
  /** The same for all calls of simulate() in one attempt of a test. */
  key: string;
}

const OWNER = Symbol('test');

export function vitestWorker(): Untyped {
  return (globalThis as Untyped).__vitest_worker__;
}

/** A test of node:test is the async resource in which its function runs. */
function currentNodeTest(): Untyped {
  const resource: Untyped = executionAsyncResource();
  return resource.subtests ? resource : resource[OWNER];
}

export function trackTests(): void {
  onRealResource((_type, resource) => {
    const test = currentNodeTest();
    if (test) Reflect.set(resource, OWNER, test);
  });
}

function positionInVitest({ current, filepath }: Untyped): Position | undefined {
  // Vitest does not say which of several concurrent tests is running.
  if (current?.type !== 'test' || current.concurrent) return undefined;
  const path: Step[] = [];
  for (let task = current; task && !task.filepath; task = task.suite)
    path.unshift({ index: (task.suite ?? task.file).tasks.indexOf(task) });
  const { retryCount, repeatCount } = current.result ?? {};
  return { file: filepath, path, key: `${current.id} ${retryCount} ${repeatCount}` };
}

/** Returns nothing under another test runner. */
export function currentPosition(): Position | undefined {
  if (vitestWorker()) return positionInVitest(vitestWorker());
  const script = process.argv[1] ?? '';
  const file = existsSync(script) ? require.resolve(resolve(script)) : require.main?.filename;
  if (!file || file.includes('node_modules')) return undefined;
  const path: Step[] = [];
  for (let test = currentNodeTest(); test?.parent; test = test.parent) {
    const { name, parent } = test;
    path.unshift({
      name,
      index: parent.subtests.filter((each: Step) => each.name === name).indexOf(test),
    });
  }
  return { file, path, key: JSON.stringify(path) };
}
