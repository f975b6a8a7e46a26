// Finds the running test of node:test, Vitest, Jest or Mocha, and its place in its file.
import { executionAsyncResource } from 'node:async_hooks';
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { framesOf } from '../failures';
import type { Untyped } from '../substitutes/intercept';
import { onRealResource } from '../substitutes/resources';
import { jestState } from './jest';
import { readSource } from './source';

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
  /** Other files with `before` hooks for this test. */
  setupFiles?: string[];
  /** Why a copy of the file would not repeat the test. */
  limitation?: string;
}

const OWNER = Symbol('test');
const globals: Untyped = globalThis;
const isMocha = /\b_?mocha\b/.test(process.argv[1] ?? '') && 'beforeEach' in globals;
let mochaTest: Untyped;

function noteMochaTest(this: Untyped): void {
  mochaTest = this.currentTest;
}

/** Whether test() and the hooks are globals, and take a callback as their first parameter. */
export function usesGlobals(): boolean {
  return isMocha || Boolean(jestState());
}

function scriptFile(): string | undefined {
  const script = process.argv[1] ?? '';
  const file = existsSync(script) ? require.resolve(resolve(script)) : require.main?.filename;
  return file?.includes('node_modules') ? undefined : file;
}

/** Works before the first test too. Mocha loads all of its files into one process. */
export function testFiles(): string[] {
  if (vitestWorker()) return [vitestWorker().filepath];
  if (jestState()) return [globals.expect?.getState().testPath ?? ''];
  if (!isMocha) return [scriptFile() ?? ''];
  return [...process.argv, ...Object.keys(require.cache)].filter(
    (file) =>
      /\.[cm]?[jt]s$/.test(file) &&
      !file.includes('node_modules') &&
      readSource(file).includes('kahuna-client/testing'),
  );
}

export function vitestWorker(): Untyped {
  return globals.__vitest_worker__;
}

/** A test of node:test is the async resource in which its function runs. */
function currentNodeTest(): Untyped {
  const resource: Untyped = executionAsyncResource();
  return resource.subtests ? resource : resource[OWNER];
}

export function trackTests(): void {
  if (isMocha) globals.beforeEach(noteMochaTest);
  onRealResource((_type, resource) => {
    const test = currentNodeTest();
    if (test) Reflect.set(resource, OWNER, test);
  });
}

function positionInVitest({ current, filepath, config }: Untyped): Position | undefined {
  // Vitest does not say which of several concurrent tests is running.
  if (current?.type !== 'test' || current.concurrent) return undefined;
  const path: Step[] = [];
  for (let task = current; task && !task.filepath; task = task.suite)
    path.unshift({ index: (task.suite ?? task.file).tasks.indexOf(task) });
  const { retryCount, repeatCount } = current.result ?? {};
  const setupFiles = config.setupFiles.filter((file: string) =>
    /\bbefore(Each|All)\(/.test(readSource(file)),
  );
  return { file: filepath, path, key: `${current.id} ${retryCount} ${repeatCount}`, setupFiles };
}

function positionInJest({
  currentlyRunningTest: test,
  rootDescribeBlock,
}: Untyped): Position | undefined {
  const [file] = testFiles();
  if (!file || !test || test.concurrent) return undefined;
  const path: Step[] = [];
  for (let each = test; each.parent; each = each.parent)
    path.unshift({ index: each.parent.children.indexOf(each) });
  const setupFiles = (rootDescribeBlock.hooks as Untyped[])
    .filter(({ type }) => type.startsWith('before'))
    .map(({ asyncError }) => framesOf(asyncError)[0]?.file ?? file)
    .filter((each) => each !== file && !each.includes('node_modules'));
  const canCopy = require.main?.filename === file && !readSource(file).includes('@jest/globals');
  const limitation = canCopy ? undefined : 'Jest loads only CommonJS without @jest/globals again';
  return { file, path, key: JSON.stringify([path, test.invocations]), setupFiles, limitation };
}

function positionInMocha(test: Untyped): Position {
  const { file } = test;
  const path: Step[] = [];
  let task = test.retriedTest() ?? test;
  for (; task.parent; task = task.parent) {
    const { title, parent, type } = task;
    const namesakes = (type === 'test' ? parent.tests : parent.suites).filter(
      (each: Untyped) => each.title === title && each.file === file,
    );
    path.unshift({ name: title, index: Math.max(namesakes.indexOf(task), 0) });
  }
  const isComplete = [...task._beforeAll, ...task._beforeEach].every(
    ({ fn, body }) => fn === noteMochaTest || readSource(file).includes(body),
  );
  const limitation = isComplete ? undefined : 'a run cannot repeat the root hooks of other files';
  return { file, path, key: JSON.stringify([file, path, test.currentRetry()]), limitation };
}

/** Returns nothing under another test runner. */
export function currentPosition(): Position | undefined {
  if (vitestWorker()) return positionInVitest(vitestWorker());
  if (jestState()) return positionInJest(jestState());
  if (mochaTest) return positionInMocha(mochaTest);
  const file = scriptFile();
  if (!file) return undefined;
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
