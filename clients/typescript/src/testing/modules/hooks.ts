// The resolve hook for ES modules, which Node.js runs on another thread.
// A query in a module's URL names its copy, and its imports inherit the query.
import { fileURLToPath } from 'node:url';
import { scopeOf } from './packages';

/** Begins a specifier that has a name and its importer's URL, as JSON. */
export const IMPORT_FROM = 'kahuna-import:';
export const NODE_TEST = 'kahuna.nodeTest';

const NODE_TEST_SOURCE = `const runner = globalThis[Symbol.for('${NODE_TEST}')]();
  export default runner;
  export const { test, it, describe, suite, before, after, beforeEach, afterEach } = runner;
  export const { mock, only, skip, todo } = runner;`;

interface Context {
  parentURL?: string;
}
interface Resolved {
  url: string;
  shortCircuit?: boolean;
}
type Next = (specifier: string, context: Context) => Promise<Resolved>;

export async function resolve(specifier: string, context: Context, next: Next): Promise<Resolved> {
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
  const resolved = await next(name, { ...context, parentURL });
  if (!resolved.url.startsWith('file:')) return resolved;
  const url = new URL(resolved.url);
  const scope = scopeOf(fileURLToPath(url), copy.split(',').slice(1));
  if (scope !== 'process') url.searchParams.set('kahuna', scope === 'copy' ? copy : 'runs');
  return { ...resolved, url: url.href };
}
