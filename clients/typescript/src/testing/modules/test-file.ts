// Gives each run its test function.
//
// Node.js cannot fork. To start from the same state, a run loads a copy of the test's file on the
// test's machine, runs it up to the same call of simulate(), and takes that call's function.
// A file without state needs no copy, and its function is called in place.
import { extendMessage, framesOf, SimulationError } from '../failures';
import type { Kernel } from '../kernel';
import { current } from '../machine';
import { earlyConnection } from '../network/early';
import type { Test } from '../simulation';
import { isolateGlobals, unrefFirstImport } from './globals';
import { jestState, loadWithJest } from './jest';
import { loadOwnCopy } from './load';
import { statefulPackages } from './packages';
import { currentPosition, Position, usesGlobals } from './runners';
import { boundEarly, collectedVariable, importsState, readSource } from './source';
import { isInWantedTest, runOnly, substituteRunnerGlobals } from './suites';

const LOAD_MS_MAX = 600_000;
const NO_RUNNER =
  'only scripts and sequential tests of node:test, Vitest, Jest and Mocha can be loaded again';

/** Of the calls of simulate() so far, by the key of their test. A copy gets the same results. */
const results = new Map<string, Promise<string>[]>();
const callHandlers = new WeakMap<Kernel, (test: Test) => Promise<string>>();
const loading = new WeakSet<Kernel>();

/** Whether the run repeats the code before simulate(). */
export function isReloading(kernel: Kernel): boolean {
  return loading.has(kernel);
}

export function onReloadedCall(test: Test): Promise<string> {
  const handler = callHandlers.get(current().kernel);
  if (!handler) throw new SimulationError('a simulated test cannot call simulate()');
  return handler(test);
}

async function loadFiles(kernel: Kernel, { file, setupFiles = [] }: Position): Promise<void> {
  if (usesGlobals()) substituteRunnerGlobals(kernel);
  if (jestState()) return loadWithJest(kernel, [...setupFiles, file]);
  for (const each of [...setupFiles, file]) await loadOwnCopy(each, file);
}

export class TestFile {
  private readonly position = currentPosition();
  private readonly earlier = results.get(this.position?.key ?? '') ?? [];
  private readonly file: string;
  private readonly text: string;
  /** Why the runs must call the function in place. */
  private readonly inPlaceReason?: string;
  private reloads: boolean;

  constructor(
    private readonly given: Test,
    option?: boolean | readonly string[],
  ) {
    const isList = Array.isArray(option) && option.every((each) => typeof each === 'string');
    if (!isList && typeof (option ?? true) !== 'boolean')
      throw new SimulationError('reload is true, false or a list of packages');
    if (option && !this.position) throw new SimulationError(NO_RUNNER);
    if (isList) for (const name of option) statefulPackages.add(name);
    const frames = framesOf(new Error());
    this.file = this.position?.file ?? frames[0]?.file ?? '';
    this.text = readSource(this.file);
    const lines = frames.filter(({ file }) => file === this.file).map(({ line }) => Number(line));
    const variable = !option && collectedVariable(this.text, lines);
    if (!this.position) this.inPlaceReason = NO_RUNNER;
    else if (option === false) this.inPlaceReason = 'reload is false';
    else if (this.position.limitation) this.inPlaceReason = this.position.limitation;
    else if (variable) this.inPlaceReason = `the test reads '${variable}' after simulate()`;
    this.reloads = Boolean(option);
  }

  /** For a test that is not deterministic. */
  get advice(): string {
    if (this.reloads) return "If a package keeps the state, name it in { reload: ['package'] }.";
    return this.inPlaceReason
      ? this.sharingAdvice
      : 'To reset the variables of the file, pass { reload: true }.';
  }

  remember(result: Promise<string>): Promise<string> {
    results.set(this.position?.key ?? '', [...this.earlier, result]);
    return result;
  }

  /** Throws if the runs could reach a real clock or a real server. */
  async prepare(): Promise<void> {
    await new Promise((resolve) => setImmediate(resolve)); // a client connects in a later tick
    const [bound, connection] = [boundEarly(this.file), earlyConnection()];
    this.reloads ||= !this.inPlaceReason && Boolean(bound || connection || importsState(this.text));
    if (this.reloads) return unrefFirstImport();
    if (connection)
      throw new SimulationError(
        `a connection to ${connection} was opened before the test. ${this.sharingAdvice}`,
      );
    if (bound)
      throw new SimulationError(
        `import kahuna-client/testing before ${bound}, which may bind real clocks or randomness`,
      );
  }

  /** Runs on the test's machine. */
  async load(): Promise<Test> {
    if (!this.reloads || !this.position) return this.given;
    const [machine, position] = [current(), this.position];
    const { kernel } = machine;
    isolateGlobals(kernel);
    loading.add(kernel);
    kernel.cleanups.push(() => this.explainFailure(kernel));
    const timer = machine.setTimer(LOAD_MS_MAX, () =>
      kernel.fail(new SimulationError('the file does not reach its call of simulate() again')),
    );
    const test = await new Promise<Test>((resolve, reject) => {
      const earlier = [...this.earlier];
      callHandlers.set(kernel, async (test) => {
        if (!isInWantedTest()) return '';
        return earlier.shift() ?? new Promise(() => resolve(test));
      });
      runOnly(position.path, () => loadFiles(kernel, position)).catch(reject);
    });
    if (String(test.body) !== String(this.given.body))
      throw new SimulationError('the file reaches another call of simulate()');
    machine.timers.delete(timer);
    loading.delete(kernel);
    return test;
  }

  private get sharingAdvice(): string {
    const remedy =
      this.position && !this.position.limitation
        ? 'Assert inside the function and pass { reload: true }'
        : 'Make clients and other state inside the function';
    return `The runs share the file's modules, since ${this.inPlaceReason}. ${remedy}.`;
  }

  private explainFailure(kernel: Kernel): void {
    if (!isReloading(kernel) || !kernel.failure) return;
    extendMessage(
      kernel.failure,
      "\nEach run repeats the file's code before simulate(), unless you pass { reload: false }.",
    );
  }
}
