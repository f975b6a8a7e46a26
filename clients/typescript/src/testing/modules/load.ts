// Imports a module into a copy of the application, with the loader of Node.js or of Vitest.
import { existsSync, readFileSync } from 'node:fs';
import Module, { createRequire } from 'node:module';
import { dirname, resolve } from 'node:path';
import { SimulationError } from '../failures';
import { current, local, outside } from '../machine';
import type { Untyped } from '../substitutes/intercept';
import { copies, Copy } from './copies';
import { specifierIn } from './hooks';
import { vitestWorker } from './runners';
import { VitestLoader } from './vitest';

function importInto(copy: Copy, name: string, importer: string): Promise<unknown> {
  return import(specifierIn(copy, name, importer));
}

const vitestLoaderOf = local(
  (copy: Copy) => new VitestLoader((name, importer) => importInto(copy, name, importer)),
);

/** The copy of a script is the main module too. */
function requireMain(file: string): unknown {
  const { mainModule } = process;
  try {
    return (Module as Untyped)._load(file, null, true);
  } finally {
    process.mainModule = mainModule;
  }
}

/** A CommonJS importer gets what require() returns, and any other what import() returns. */
export async function loadOwnCopy(name: string, importer = resolve('test')): Promise<unknown> {
  if (process.env.JEST_WORKER_ID)
    throw new SimulationError(
      'sim.load() cannot copy the modules of Jest; use node:test or Vitest',
    );
  const machine = current();
  const copy = copies.get(machine) ?? new Copy();
  copies.set(machine, copy);
  if (vitestWorker()) return vitestLoaderOf(copy).import(name, importer);
  if (name === require.main?.filename) return requireMain(name);
  const isCommonJs = outside(() => importer in require.cache);
  if (!isCommonJs) return importInto(copy, name, importer);
  const file = createRequire(importer).resolve(name);
  return isEsModule(file) ? importInto(copy, file, importer) : createRequire(importer)(file);
}

function isEsModule(file: string): boolean {
  if (!/\.[jt]s$/.test(file)) return /\.m[jt]s$/.test(file);
  for (let folder = dirname(file); folder !== dirname(folder); folder = dirname(folder)) {
    const manifest = resolve(folder, 'package.json');
    if (existsSync(manifest)) return JSON.parse(readFileSync(manifest, 'utf8')).type === 'module';
  }
  return false;
}
