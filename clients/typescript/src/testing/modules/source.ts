// Infers the state of a test from the text of its file. These are patterns and no parser, so the
// option `reload` overrides them.
import { existsSync, readFileSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { isOwn } from '../failures';
import { codeOf, contains, Declaration, namesIn, Outline, Span } from './outline';

const IMPORTS = /(?:\bfrom|\bimport\s*\(?|\brequire\s*\()\s*['"]([^'"\n]+)['"]/g;
const COMPUTED_IMPORTS = /\b(?:import|require)\([^'"\s].*/g;
const HARMLESS = /^(kahuna-client|vitest|mocha|chai|@jest\/globals)(\/|$)/;
const CLOCKS_AND_RANDOM =
  /\b(Date|Temporal|performance|hrtime|uptime|random\w*|pid|(exec\w*|spawn)Sync)\b/;
const REDIS_LIBRARY = /^(io)?(redis|valkey)$/;
const CONTAINER = /^([[{]|new |[\w.]+\.(fn|spy|spyOn|stub|method)\()/;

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

/** A call finds the substitute, and so does a named import. Any other mention may keep the original. */
function boundName(text: string): string | undefined {
  const code = codeOf(text.replace(/\bimport\s[^'"]*/g, ''));
  return CLOCKS_AND_RANDOM.exec(code.replace(/\b[\w.]+(?<!\.bind)\(/g, '('))?.[0];
}

/** Follows the application's own files. Any package may bind. */
function mayBind(name: string, importer: string, seen = new Set<string>()): boolean {
  if (!name.startsWith('.')) return true;
  for (const candidate of [name, name.replace(/js$/, 'ts'), `${name}.ts`]) {
    let file: string;
    try {
      file = createRequire(importer).resolve(candidate);
    } catch {
      continue;
    }
    if (seen.has(file)) return false;
    seen.add(file);
    const text = readSource(file);
    return (
      Boolean(boundName(text)) || foreignImports(text).some((each) => mayBind(each, file, seen))
    );
  }
  return true;
}

/** Names something that may have bound a real clock or real random numbers before this package. */
export function boundEarly(file: string): string | undefined {
  const text = readSource(file);
  const before = text.slice(0, Math.max(text.search(/['"]kahuna-client\/testing/), 0));
  const isUnused = (name: string) => REDIS_LIBRARY.test(name) && testsRealRedis(text);
  return (
    foreignImports(before).find((name) => !isUnused(name) && mayBind(name, file)) ??
    boundName(before) ??
    earlierModules.find((each) => boundName(readSource(each)))
  );
}

/** Whether only ordinary tests seem to use Redis, while all processes take Kahuna's client. */
export function testsRealRedis(text: string): boolean {
  const file = new Outline(text);
  const takesClient = (call: Span) => {
    const argument = file.read(call).replace(/^spawn\(\s*/, '');
    const body = file.lookUp(/^\w+(?=\s*[,)])/.exec(argument)?.[0] ?? '', call)?.value ?? argument;
    return /^(async\s*)?(function\s*\w*)?(\(\s*[a-z]|[a-z]\w*\s*=>)/.test(body);
  };
  const usesRedis = (code: string, place: Span) =>
    namesIn(code).some((name) =>
      /redis|valkey|createClient/i.test(name + file.lookUp(name, place)?.value),
    );
  const codes = file.tests.map((test) => [file.withCallees(file.read(test), test), test] as const);
  const simulated = codes.filter(([code]) => /\bsimulate\(/.test(code));
  const spawns = file.calls('spawn');
  return (
    simulated.length < codes.length &&
    spawns.length > 0 &&
    spawns.every(takesClient) &&
    !simulated.some((each) => usesRedis(...each))
  );
}

/** Each HOST:PORT that a literal option `hosts` maps to the Redis port. */
export function redisAliasesIn(text: string): string[] {
  return text.match(/(?<=['"])[\w.-]+:\d+(?=['"]\s*:\s*['"][\w.]+:6379['"])/g) ?? [];
}

function changes(code: string, name: string): boolean {
  const operation =
    /\+\+|--|(?:[-+*|&]|\|\||&&|\?\?)?=(?![=>])|\.(?:push|unshift|add|set|delete|clear)\(/;
  const target = `(?<![.\\w]|(?:const|let|var) )${name}\\b(?:\\.\\w+|\\[.*?\\])*`;
  return RegExp(`${target}\\s*(?:${operation.source})|(?:\\+\\+|--)${name}\\b`).test(code);
}

/** The code in `span` that no run executes, with the functions that it calls. */
function outsideOfRuns(file: Outline, span: Span, place: Span): string {
  const functions = file.declarations.filter(
    (each) => each.isFunction && !contains(each.span, place),
  );
  const code = file.read(span, [...file.simulations, ...functions.map((each) => each.span)]);
  return file.withCallees(code, place).replace(/\w+\??\.(quit|close|disconnect|destroy)\(/g, '(');
}

function assertedNames(code: string): string[] {
  return namesIn(code.match(/\b(assert|expect)\b[^;\n]*(?:(?<=\()\n.*)?/g)?.join());
}

/** Whether an `after` hook or a later test checks the variable. */
function isCheckedElsewhere(file: Outline, variable: Declaration, call: Span): boolean {
  const { name } = variable;
  const isReset = file.calls('(?:before|after)Each').some((hook) => changes(file.read(hook), name));
  const tests = file.tests.filter(([start]) => start > call[1] && !isReset);
  return [...tests, ...file.calls('after(?:Each|All)?')].some((span) => {
    const code = outsideOfRuns(file, span, span);
    const isShadowed = RegExp(`\\b(const|let|var) ${name}\\b`).test(code);
    const isRead = namesIn(code).includes(name) && /\b(assert|expect|throw)\b/.test(code);
    return isRead && !isShadowed && file.lookUp(name, span) === variable;
  });
}

function collectedAt(file: Outline, call: Span, imported: string[]): string | undefined {
  const functions = file.declarations.filter((each) => each.isFunction).map(({ span }) => span);
  const owners = [...file.tests, ...functions].filter((each) => contains(each, call));
  const end = Math.min(file.code.length, ...owners.map((each) => each[1]));
  const run = file.withCallees(file.read(call), call);
  const after = outsideOfRuns(file, [call[1], end], call);
  const isCollected = (name: string) => {
    const variable = file.lookUp(name, call);
    if (!variable || variable.isFunction || contains(variable.span, call)) return false;
    const isChanged =
      changes(run, name) || /^(\[\]|\{\}|new (Map|Set)\b[^(]*\(\))/.test(variable.value);
    if (isChanged) return namesIn(after).includes(name) || isCheckedElsewhere(file, variable, call);
    const isObject = CONTAINER.test(variable.value) || !variable.value;
    return isObject && assertedNames(after).includes(name);
  };
  return (
    [...new Set(namesIn(run))].find(isCollected) ??
    assertedNames(after).find((name) => imported.includes(name))
  );
}

/**
 * Names a variable through which the file seems to read the runs' effects after simulate().
 * `lines` are those of the file on the stack of that call.
 */
export function collectedVariable(text: string, lines: number[]): string | undefined {
  const file = new Outline(text);
  const imports = text.matchAll(
    /\b(?:import|const)\b([\w\s{},*:]+?)(?:from\s*|=\s*require\()['"]\./g,
  );
  const imported = [...imports]
    .flatMap(([, list]) => namesIn(list))
    .filter((name) => !/^([A-Z]|as$)/.test(name));
  const isOnStack = (call: Span) => lines.includes(file.lineOf(call));
  const known = file.simulations.filter(isOnStack);
  // The file may call simulate() under another name, or through another file.
  const calls = known.length > 0 ? known : file.calls('(?<=await )[\\w.]+').filter(isOnStack);
  return calls.map((call) => collectedAt(file, call, imported)).find(Boolean);
}
