// ES modules that require() loads. Node.js caches them by their plain URL, so all copies would
// share them. require() therefore gets a facade, which imports the module into the copy.
import Module from 'node:module';
import { compileFunction } from 'node:vm';
import { intercept, Untyped } from '../substitutes/intercept';
import { currentCopy } from './copies';
import { specifierIn } from './hooks';
import { scopeOf } from './packages';

/** Without a format from the file's name or package.json, the syntax decides. */
function isEsModule(code: string, format?: string): boolean {
  if (format && format !== 'typescript') return format.startsWith('module');
  if (!/^\s*(import|export)\b/m.test(code)) return false;
  try {
    compileFunction(code);
    return false;
  } catch (error) {
    return /Cannot use import statement|Unexpected token 'export'/.test(String(error));
  }
}

/** The result of require(), by the rules of Node.js. */
function exportsOf(namespace: Untyped): unknown {
  if ('module.exports' in namespace) return namespace['module.exports'];
  if (!('default' in namespace) || '__esModule' in namespace) return namespace;
  const exports = Object.create(null, { __esModule: { value: true, enumerable: true } });
  for (const key of Object.keys(namespace))
    Object.defineProperty(exports, key, { get: () => namespace[key], enumerable: true });
  return exports;
}

export function copyRequiredEsModules(): void {
  intercept(Module.prototype, '_compile', ({ self, args, original }) => {
    const [[code, file, format], copy] = [args, currentCopy()];
    if (!copy || scopeOf(file, copy.stateful) === 'process') return original();
    if (!isEsModule(code, format)) return original();
    const facade = `export * as namespace from ${JSON.stringify(specifierIn(copy, file, file))};`;
    args.splice(0, 3, facade, `${file}.copy-${copy.id}.mjs`, 'module');
    original();
    self.exports = exportsOf(self.exports.namespace);
  });
}
