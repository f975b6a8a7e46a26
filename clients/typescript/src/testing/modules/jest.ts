// Loads a run's copy of the test's file with Jest's own loader, which copies all packages too.
import type { Kernel } from '../kernel';
import type { Untyped } from '../substitutes/intercept';
import { readSource } from './source';

/** Jest passes it to each CommonJS module. */
declare const jest: Untyped;

const unpinnedEntries = ['../index', '../../index'];

/** Returns nothing outside of Jest. */
export function jestState(): Untyped {
  const key = Object.getOwnPropertySymbols(globalThis).find(
    (each) => each.description === 'JEST_STATE_SYMBOL',
  );
  return key && typeof jest === 'object' ? (globalThis as Untyped)[key] : undefined;
}

/** The next file in this worker gets the same built-in modules, with this file's substitutes. */
export function hasJestFileEnded(): boolean {
  return typeof jest === 'object' && Boolean(jest.isEnvironmentTornDown?.());
}

/** require() uses a new registry until the run ends. Only this package stays the same. */
export function loadWithJest(kernel: Kernel, files: string[]): void {
  for (const entry of unpinnedEntries.splice(0)) jest.setMock(entry, jest.requireActual(entry));
  // An isolated registry would reuse the mocks of the outer one.
  if (files.some((file) => readSource(file).includes('jest.mock('))) jest.resetModules();
  jest.isolateModulesAsync(() => new Promise<void>((resolve) => kernel.cleanups.push(resolve)));
  for (const file of files) jest.requireActual(file);
}
