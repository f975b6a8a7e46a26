// The resolve hook for ES modules. A query in a module's URL names its copy, and its imports
// inherit the query.
import { registerHooks, type ResolveHookSync } from 'node:module';
import { isAbsolute } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { outside } from '../machine';
import type { Copy } from './copies';
import { scopeOf } from './packages';
import { nodeTest } from './suites';

/** Begins a specifier that has a name and its importer's URL, as JSON. */
const IMPORT_FROM = 'kahuna-import:';
const NODE_TEST = 'kahuna.nodeTest';

const NODE_TEST_SOURCE = `const runner = globalThis[Symbol.for('${NODE_TEST}')]();
  export default runner;
  export const { test, it, describe, suite, before, after, beforeEach, afterEach } = runner;
  export const { mock, only, skip, todo, expectFailure } = runner;`;

const resolve: ResolveHookSync = (specifier, context, next) => {
  const [name, parentURL] = specifier.startsWith(IMPORT_FROM)
    ? JSON.parse(decodeURIComponent(specifier.slice(IMPORT_FROM.length)))
    : [specifier, context.parentURL];
  const copy = parentURL?.startsWith('file:') && new URL(parentURL).searchParams.get('kahuna');
  if (!copy) return next(specifier, context);
  if (name === 'node:test')
    return {
      url: `data:text/javascript,${encodeURIComponent(NODE_TEST_SOURCE)}`,
      shortCircuit: true,
    };
  const resolved = next(name, { ...context, parentURL });
  if (!resolved.url.startsWith('file:')) return resolved;
  const url = new URL(resolved.url);
  const scope = outside(() => scopeOf(fileURLToPath(url), copy.split(',').slice(1)));
  if (scope !== 'process') url.searchParams.set('kahuna', scope === 'copy' ? copy : 'runs');
  return { ...resolved, url: url.href };
};

let hasHook = false;

/** An import of the result loads `name` into the copy, as the file `importer` would find it. */
export function specifierIn(copy: Copy, name: string, importer: string): string {
  if (!hasHook) {
    Object.defineProperty(globalThis, Symbol.for(NODE_TEST), {
      value: nodeTest,
      configurable: true,
    });
    registerHooks({ resolve });
    hasHook = true;
  }
  const parent = `${pathToFileURL(importer)}?kahuna=${[copy.id, ...copy.stateful]}`;
  const specifier = isAbsolute(name) ? pathToFileURL(name) : name;
  return IMPORT_FROM + encodeURIComponent(JSON.stringify([specifier, parent]));
}
