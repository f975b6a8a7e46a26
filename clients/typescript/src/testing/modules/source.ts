// What the text of a test's file says about its state. These are patterns and no parser, so the
// option `reload` overrides them.
import { existsSync, readFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { isOwn } from '../failures';

const IMPORTS = /(?:\bfrom|\bimport\s*\(?|\brequire\s*\()\s*['"]([^'"\n]+)['"]/g;
const COMPUTED_IMPORTS = /\b(?:import|require)\([^'"\s].*/g;
const HARMLESS = /^(kahuna-client|vitest|mocha|chai|@jest\/globals)(\/|$)/;
const CLOCKS_AND_RANDOM = /\b(Date|performance|hrtime|uptime|random\w*|pid|(exec\w*|spawn)Sync)\b/;
const STRINGS_AND_COMMENTS = /(['"`])(?:\\.|(?!\1).)*\1|\/\/.*/g;

/** The application's CommonJS modules that have run before this package. */
const earlierModules = Object.keys(require.cache).filter(
  (file) => require.cache[file]?.loaded && !isOwn(file) && !file.includes('node_modules'),
);

export function readSource(file: string): string {
  return existsSync(file) ? readFileSync(file, 'utf8') : '';
}

function foreignImports(text: string): string[] {
  const code = text.replace(/^\s*(import type |\/\/).*/gm, '');
  const names = [...code.matchAll(IMPORTS)].map(([, name = '']) => name);
  names.push(...(code.match(COMPUTED_IMPORTS) ?? []));
  return names.filter((name) => !isBuiltin(name) && !HARMLESS.test(name));
}

export function importsState(text: string): boolean {
  return foreignImports(text).length > 0;
}

/** Names something that may have bound a real clock or real random numbers before this package. */
export function boundEarly(text: string): string | undefined {
  const before = text.slice(0, Math.max(text.search(/['"]kahuna-client\/testing/), 0));
  // Named imports of Node.js's modules follow their substitutes.
  const code = before.replace(/\bimport\b[^'"]*/g, '').replace(STRINGS_AND_COMMENTS, '');
  return (
    foreignImports(before)[0] ??
    CLOCKS_AND_RANDOM.exec(code)?.[0] ??
    earlierModules.find((file) => CLOCKS_AND_RANDOM.test(readSource(file)))
  );
}

/** Splits the text around the call of simulate() in `line`. The last part ends with its block. */
function splitAtCall(text: string, line: number): [before: string, call: string, after: string] {
  const lines = text
    .replace(STRINGS_AND_COMMENTS, (each) =>
      each.startsWith('`') ? each.replace(/[()]/g, '') : '',
    )
    .split('\n');
  const rest = lines.slice(line - 1).join('\n');
  let end = rest.indexOf('(', rest.indexOf('simulate')) + 1;
  for (let depth = 1; depth > 0 && end < rest.length; end++)
    depth += Number(rest[end] === '(') - Number(rest[end] === ')');
  const [after = ''] = rest.slice(end).split(/\b(?:test|it|describe|simulate)[.(]|\n\}\)/);
  return [lines.slice(0, line - 1).join('\n'), rest.slice(0, end), after];
}

/** Names a variable through which the file seems to read the runs' effects after simulate(). */
export function collectedVariable(text: string, line: number): string | undefined {
  const [before, call, after] = splitAtCall(text, line);
  return changedVariable(before, call, after) ?? assertedObject(text, before, call, after);
}

/** An export of the application, or an object that the runs get, in a later assertion. */
function assertedObject(
  text: string,
  before: string,
  call: string,
  after: string,
): string | undefined {
  const namesIn = (code = ''): string[] => code.match(/(?<![.\w])[a-z_]\w*/g) ?? [];
  const imports = text.matchAll(/\b(?:import|const)\b([\w\s{},*:]+?)(?:from |= require\()['"]\./g);
  const objects = before.matchAll(/\bconst (\w+)[^=\n]*= (?:[[{]|new |[\w.]+\.fn\()/g);
  const names = [
    ...[...imports].flatMap(([, list]) => namesIn(list)),
    ...[...objects].map(([, name = '']) => name).filter((name) => namesIn(call).includes(name)),
  ];
  const asserted = namesIn(after.match(/\b(assert|expect)\b[^;\n]*(?:(?<=\()\n.*)?/g)?.join());
  return names.find((name) => name !== 'as' && asserted.includes(name));
}

function changedVariable(before: string, call: string, after: string): string | undefined {
  const declarations =
    /\b(?:let|var)\s+(\w+)|(?:\bconst|,)\s+(\w+)(?=\s*(?::[^=\n]+)?=\s*(?:[[{\d]|new (?:Map|Set)\b))/g;
  const names = [...before.matchAll(declarations)].map(([, first, second]) => first ?? second);
  return names.find((name) => {
    const use = `(?<![.\\w])${name}\\b`;
    const change = `${use}(\\.\\w+|\\[.*?\\])*\\s*(\\+\\+|--|[-+|&?]=|\\|\\|=|\\.(push|add|set)\\()|\\+\\+${name}\\b`;
    const isChanged =
      RegExp(change).test(before + call) || RegExp(`${use}\\S*\\s*=[^=>]`).test(call);
    return isChanged && RegExp(`${use}(?!\\.(quit|close|disconnect)\\()`).test(after);
  });
}
