// Which modules each run loads again: the application's, and those of stateful packages.
// All runs share the other packages, since loading one takes longer than a run.
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { isOwn } from '../failures';

const PACKAGE = /^.*[\\/]node_modules[\\/]((?:@[^\\/]+[\\/])?[^\\/]+)/;

/** By name. undici keeps a clock and a timer for all of its requests. */
export const statefulPackages = new Set(['undici']);

/** A module belongs to the real process, to all runs, or to one copy of the application. */
export type Scope = 'process' | 'runs' | 'copy';

export function markStateful(file = ''): void {
  const name = PACKAGE.exec(file)?.[1];
  if (name) statefulPackages.add(name);
}

function readDependencies(folder: string): string[] | undefined {
  try {
    const manifest = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'));
    return Object.keys({ ...manifest.dependencies, ...manifest.peerDependencies });
  } catch {
    return undefined;
  }
}

const closures = new Map<string, Set<string>>();

/** The names of a package and of all that it needs, directly or not. */
function closureOf(root: string, rootName: string): Set<string> {
  const known = closures.get(root);
  if (known) return known;
  const [names, folders] = [new Set([rootName]), new Set([root])];
  for (const folder of folders)
    for (const name of readDependencies(folder) ?? []) {
      const bases = createRequire(join(folder, 'package.json')).resolve.paths(name) ?? [];
      const found = bases.map((base) => join(base, name)).find(existsSync);
      if (!found) continue;
      names.add(name);
      folders.add(realpathSync(found));
    }
  closures.set(root, names);
  return names;
}

export function scopeOf(file: string, stateful: readonly string[]): Scope {
  const [folder, name = ''] = PACKAGE.exec(file) ?? [];
  if (isOwn(file) || file.endsWith('.node') || /^@?vitest\b/.test(name)) return 'process';
  return !folder || stateful.some((each) => closureOf(folder, name).has(each)) ? 'copy' : 'runs';
}

let loading: { seed: string; draws: number } | undefined;

/**
 * Returns a random stream while the top level of a package's module runs. Only one run loads a
 * shared package, so its draws must not come from that run's streams.
 */
export function loadingPackage(): typeof loading {
  return loading;
}

export function whileLoading<T>(file: string, load: () => T): T {
  const outer = loading;
  loading = PACKAGE.test(file) ? { seed: file.replace(/.*node_modules/, ''), draws: 0 } : undefined;
  try {
    return load();
  } finally {
    loading = outer;
  }
}
