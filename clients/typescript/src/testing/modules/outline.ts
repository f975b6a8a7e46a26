// The calls and declarations of a source file, found by patterns and by matching brackets.

const LITERALS =
  /(['"])(?:\\.|(?!\1)[^\\\n])*\1|`(?:\\[^]|[^\\`])*`|\/\/.*|\/\*[^]*?\*\/|(?<=[(,=:]\s*)\/(?:\\.|[^\\/\n])+\//g;
const STATEMENT_END = /;|(?<![=>,|&?:+]\s*)\n(?!\s*[.?:|&])/y;

/** Half-open offsets. */
export type Span = readonly [start: number, end: number];

export interface Declaration {
  name: string;
  /** The parameters and body of a function, or the code after `=`. */
  value: string;
  isFunction: boolean;
  span: Span;
  scope: Span;
}

export const contains = (outer: Span, inner: Span) => outer[0] <= inner[0] && inner[1] <= outer[1];
export const namesIn = (code = ''): string[] => code.match(/(?<!\w|[^.]\.)[a-z_]\w*/gi) ?? [];
const blank = (text: string) => text.replace(/./g, ' ');

/** Blanks strings, patterns and comments, but keeps all offsets and the expressions of templates. */
export function codeOf(text: string): string {
  return text.replace(LITERALS, (each) =>
    each.startsWith('`')
      ? each.replace(/(\$\{[^{}]*\})|./g, (_, kept) => kept ?? ' ')
      : blank(each),
  );
}

export class Outline {
  readonly code: string;
  readonly declarations: Declaration[];
  /** The calls of simulate(), and of the file's functions that call it. */
  readonly simulations: Span[];
  readonly tests: Span[];

  constructor(text: string) {
    this.code = codeOf(text);
    this.declarations = [...this.functions(), ...this.variables()];
    const wrappers = this.declarations.filter(
      (each) => each.isFunction && /\bsimulate\(/.test(this.withCallees(each.value, each.span)),
    );
    this.simulations = this.calls(['simulate', ...wrappers.map(({ name }) => name)].join('|'));
    this.tests = this.calls('(?<!\\.)(?:test|it)(?:\\.\\w+)*');
  }

  /** `callee` is a pattern. A chain such as `each(rows)(body)` is one call. */
  calls(callee: string): Span[] {
    return [...this.code.matchAll(RegExp(`(?<!function )\\b(?:${callee})(?=\\()`, 'g'))].map(
      ({ index, 0: name }) => {
        let end = index + name.length;
        while (this.code[end] === '(') end = this.endFrom(end + 1) + 1;
        return [index, end];
      },
    );
  }

  lineOf([start]: Span): number {
    return this.code.slice(0, start).split('\n').length;
  }

  read(span: Span, without: Span[] = []): string {
    let { code } = this;
    for (const [start, end] of without)
      code = code.slice(0, start) + blank(code.slice(start, end)) + code.slice(end);
    return code.slice(...span);
  }

  /** Returns the innermost declaration that is visible at `place`. */
  lookUp(name: string, place: Span): Declaration | undefined {
    return this.declarations
      .filter((each) => each.name === name && contains(each.scope, place))
      .sort((a, b) => b.scope[0] - a.scope[0])[0];
  }

  /** Appends the file's functions that `code` names, directly or not, also those in objects. */
  withCallees(code: string, place: Span): string {
    const parts = new Set([code]);
    for (const part of parts)
      for (const name of new Set(namesIn(part))) {
        const { value = '', isFunction } = this.lookUp(name, place) ?? {};
        if (isFunction || /^(?!await\b)[^]*(=>|\)\s*\{)/.test(value)) parts.add(value);
      }
    return [...parts].join(';\n');
  }

  private *functions(): Iterable<Declaration> {
    for (const { index, 0: head, 1: name = '' } of this.code.matchAll(/\bfunction\s+(\w+)\s*\(/g)) {
      const body = this.code.indexOf('{', this.endFrom(index + head.length));
      const span: Span = [index + head.length - 1, this.endFrom(body + 1) + 1];
      yield { name, value: this.read(span), isFunction: true, span, scope: this.blockAt(index) };
    }
  }

  private *variables(): Iterable<Declaration> {
    for (const { index, 0: keyword } of this.code.matchAll(/\b(?:const|let|var)\s/g)) {
      const [scope, last] = [this.blockAt(index), this.endFrom(index, STATEMENT_END)];
      for (let start = index + keyword.length, end; start < last; start = end + 1) {
        end = Math.min(this.endFrom(start, /,(?![\w\s,[\]]*>)/y), last);
        const span: Span = [start, end];
        const [target = '', value = ''] = this.read(span).split(/=(?!>)\s*([^]*)/);
        const isFunction = /^(async\s*)?(function\b|(\w+|\([^)]*\)[^=]*)\s*=>)/.test(value);
        for (const name of namesIn(target.replace(/^(\s*\w+):[^]*/, '$1')))
          yield { name, value, isFunction, span, scope };
      }
    }
  }

  /** Returns the offset of the closing bracket, or of an earlier `stop` outside of brackets. */
  private endFrom(start: number, stop?: RegExp): number {
    for (let at = start, depth = 0; at < this.code.length; at++) {
      if (stop) stop.lastIndex = at;
      if (depth === 0 && stop?.test(this.code)) return at;
      if ((depth += this.nestingAt(at)) < 0) return at;
    }
    return this.code.length;
  }

  private blockAt(offset: number): Span {
    let start = offset;
    for (let depth = 0; start > 0 && depth <= 0;) depth += this.nestingAt(--start);
    return [start, this.endFrom(offset)];
  }

  private nestingAt(offset: number): number {
    const letter = this.code.charAt(offset);
    return Number('([{'.includes(letter)) - Number(')]}'.includes(letter));
  }
}
