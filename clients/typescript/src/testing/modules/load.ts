// Imports a module into a copy of the application, with the loader of Node.js or of Vitest.
import { existsSync, readFileSync } from 'node:fs';
import Module, { createRequire } from 'node:module';
import { dirname, isAbsolute, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { SimulationError } from '../failures';
import { current, local, outside } from '../machine';
import type { Untyped } from '../substitutes/intercept';
import { copies, Copy } from './copies';
import { IMPORT_FROM, NODE_TEST } from './hooks';
import { vitestWorker } from './runners';
import { nodeTest } from './suites';
import { VitestLoader } from './vitest';

let hasHooks = false;

function registerHooks(): void {
  const { register } = Module as Untyped;
  if (!register) throw new SimulationError('loading ES modules again needs Node.js 18.19 or 20.6');
  Object.defineProperty(globalThis, Symbol.for(NODE_TEST), { value: nodeTest, configurable: true });
  register(pathToFileURL(require.resolve('./hooks')));
  hasHooks = true;
}

function importInto(copy: Copy, name: string, importer: string): Promise<unknown> {
  if (!hasHooks) outside(registerHooks);
  const parent = `${pathToFileURL(importer)}?kahuna=${[copy.id, ...copy.stateful]}`;
  const specifier = isAbsolute(name) ? pathToFileURL(name) : name;
  return import(IMPORT_FROM + encodeURIComponent(JSON.stringify([specifier, parent])));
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
