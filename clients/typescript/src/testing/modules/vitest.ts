// Evaluates the modules that Vitest has transformed, for one copy of the application.
// Vitest's own loader has a single cache, so it cannot hold several copies at once.
import { readFileSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { dirname } from 'node:path';
import { setImmediate as nextImmediate } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { runInThisContext } from 'node:vm';
import { isOwn } from '../failures';
import type { Kernel } from '../kernel';
import { current, local, outside } from '../machine';
import type { Untyped } from '../substitutes/intercept';
import { vitestWorker } from './runners';
import { vitestFunctions } from './suites';

interface Source {
  file: string;
  /** Without it, Node.js loads the file. */
  code?: string;
}

const sources = new Map<string, Promise<Source>>();

async function fetchSource(name: string, importer: string): Promise<Source> {
  const { rpc, evaluatedModules: hasModuleRunner } = vitestWorker(); // from Vitest 4 on
  const resolved = await rpc[hasModuleRunner ? 'resolve' : 'resolveId'](name, importer, 'ssr');
  if (!resolved || isOwn(resolved.id)) return { file: resolved?.id ?? name };
  const result = await (hasModuleRunner
    ? rpc.fetch(resolved.url, importer, 'ssr', {})
    : rpc.fetch(resolved.id, 'ssr'));
  if (result.externalize) return { file: result.externalize };
  return { file: resolved.id, code: result.code ?? readFileSync(result.tmp ?? result.id, 'utf8') };
}

/** It always takes a round of the event loop, so that the first run has the order of later ones. */
function sourceOf(name: string, importer: string): Promise<Source> {
  const [key, { kernel }] = [`${importer}\n${name}`, current()];
  return outside(() => {
    const source = sources.get(key) ?? fetchSource(name, importer);
    sources.set(key, source);
    return kernel.waitFor(source.then((each) => nextImmediate(each)));
  });
}

/** Vitest shows all members of a CommonJS module as named exports. */
function withInterop(namespace: Untyped): unknown {
  const inner = namespace.default;
  return new Proxy(
    { ...namespace },
    {
      get: (_, key) =>
        key === 'default' && inner?.__esModule
          ? (inner.default ?? inner)
          : (namespace[key] ?? inner?.[key]),
    },
  );
}

export class VitestLoader {
  private readonly modules = new Map<string, { exports: unknown; evaluated?: Promise<unknown> }>();

  constructor(
    private readonly importByNode: (name: string, importer: string) => Promise<unknown>,
  ) {}

  /** `chain` has the modules that wait for this import. */
  async import(name: string, importer: string, chain: string[] = []): Promise<unknown> {
    if (isBuiltin(name)) return withInterop({ default: createRequire(importer)(name) });
    if (/^vitest$|\/vitest\/dist\/index\.js/.test(name)) return vitestFor(importer);
    const source = await sourceOf(name, importer);
    const original = () => this.load(source, importer, chain);
    for (const mock of mocksOf(current().kernel))
      if ((await sourceOf(mock.name, mock.importer)).file === source.file)
        return (mock.exports ??= mock.factory(original));
    return original();
  }

  private async load({ file, code }: Source, importer: string, chain: string[]): Promise<unknown> {
    if (code === undefined) return withInterop(await this.importByNode(file, importer));
    const module = this.modules.get(file) ?? { exports: {} };
    this.modules.set(file, module);
    if (!chain.includes(file))
      await (module.evaluated ??= this.evaluate(file, code, module, [...chain, file]));
    return module.exports;
  }

  private async evaluate(
    file: string,
    code: string,
    module: { exports: Untyped },
    chain: string[],
  ) {
    const { exports } = module;
    const commonJs = { exports: {} };
    const define = (key: string, get: () => unknown) =>
      Object.defineProperty(exports, key, { get, enumerable: true, configurable: true });
    const scope = {
      __vite_ssr_import__: (name: string) => this.import(name, file, chain),
      __vite_ssr_dynamic_import__: (name: string) => this.import(String(name), file, chain),
      __vite_ssr_exports__: exports,
      __vite_ssr_exportName__: define,
      __vite_ssr_exportAll__(other: Untyped) {
        for (const key in other)
          if (key !== 'default' && !(key in exports)) define(key, () => other[key]);
      },
      __vite_ssr_import_meta__: {
        url: pathToFileURL(file).href,
        filename: file,
        dirname: dirname(file),
        env: process.env,
      },
      __filename: file,
      __dirname: dirname(file),
      require: createRequire(file),
      module: commonJs,
      exports: commonJs.exports,
      ...(vitestWorker().config.globals && { ...vitestFunctions, vi: vitestFor(file).vi }),
    };
    const head = `'use strict';async (${Object.keys(scope)})=>{{`;
    const body = runInThisContext(`${head}${code.replace(/^#!.*/, '')}\n}}`, {
      filename: file,
      columnOffset: -head.length,
    });
    await body(...Object.values(scope));
    if (Object.keys(exports).length === 0)
      module.exports = withInterop({ default: commonJs.exports });
  }
}

interface Mock {
  name: string;
  importer: string;
  factory: (original: () => Promise<unknown>) => unknown;
  exports?: unknown;
}

/** They stand for the world outside, so all copies of a run share them. */
const mocksOf = local<Kernel, Mock[]>(() => []);

/** The module 'vitest' as a copy sees it. */
function vitestFor(importer: string): Untyped {
  const real = (globalThis as Untyped).__vitest_index__;
  const mock = (name: string, factory: Mock['factory']) => {
    const { kernel } = current();
    if (typeof factory !== 'function')
      throw kernel.refuse(`calls vi.mock('${name}') without a factory`, 'pass one');
    mocksOf(kernel).unshift({ name, importer, factory });
  };
  return { ...real, ...vitestFunctions, vi: { ...real.vi, mock, doMock: mock } };
}
