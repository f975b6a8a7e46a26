// Shows names and values, which may be any bytes.
import { bytes } from './dom';

// A collection of Redis clients (kahuna/collections/README.md): its type, its size and its first elements.
export function collection(data: Uint8Array): string | undefined {
  const head = /^\xff\0kahuna (hash|list|set|zset|tree) 1\0/.exec(
    String.fromCharCode(...data.subarray(0, 16)),
  );
  if (!head) return undefined;
  const view = new DataView(data.buffer, data.byteOffset, data.length),
    kShown = 20;
  let at = head[0].length;
  const varint = (): number => {
    let number = 0;
    for (let factor = 1; ; factor *= 128) {
      const byte = view.getUint8(at++);
      number += (byte & 127) * factor;
      if (byte < 128) return number;
    }
  };
  const text = (): string => {
    const size = head[1] === 'hash' ? view.getUint32((at += 4) - 4, true) : varint();
    if (at + size > data.length) throw new RangeError();
    return readable(data.subarray(at, (at += size)));
  };
  const score = (): number => {
    const bits = view.getBigUint64((at += 8) - 8),
      sign = 1n << 63n;
    return new Float64Array(BigUint64Array.of(bits & sign ? bits ^ sign : ~bits).buffer)[0];
  };
  try {
    if (head[1] === 'tree') {
      const type = ['', 'hash', 'list', 'set', 'zset'][view.getUint8((at += 9) - 1)];
      return type ? `${type} of ${varint().toLocaleString('en')}` : undefined;
    }
    const items: string[] = [];
    while (at < data.length)
      items.push(
        head[1] === 'hash'
          ? `${text()}: ${text()}`
          : head[1] === 'zset'
            ? `${text()} (${score()})`
            : text(),
      );
    return `${head[1]} of ${items.length}: ${items.slice(0, kShown).join(', ')}${items.length > kShown ? ', …' : ''}`;
  } catch {
    return undefined; // It is damaged.
  }
}
// Text as it is; anything else in hexadecimal.
export function readable(data: Uint8Array): string {
  const kMost = 2000,
    part = data.subarray(0, kMost),
    rest = data.length > kMost ? ` … (${bytes(data.length)})` : '';
  try {
    const text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(part, {
      stream: data.length > kMost,
    });
    // eslint-disable-next-line no-control-regex -- control characters mark a value as binary
    if (!/[\u0000-\u0008\u000e-\u001f\u007f-\u009f\u202a-\u202e\u2066-\u2069]/.test(text))
      return text + rest;
  } catch {
    // It is no text.
  }
  return (
    '0x' +
    [...part.subarray(0, 200)].map((byte) => byte.toString(16).padStart(2, '0')).join('') +
    (data.length > 200 ? ` … (${bytes(data.length)})` : '')
  );
}
export function decoded(base64: string): Uint8Array {
  return Uint8Array.from(atob(base64), (c) => c.charCodeAt(0));
}
// Control characters, and characters that the eye would miss. kahuna/console/names.h describes the quoted form.
const kUnclear =
  /[\p{Cc}\p{Default_Ignorable_Code_Point}\u0300-\u036f\u2800\ufff0-\ufffd]|[^\P{Z} ]/u;
const kEscapes: Record<string, string> = { '\n': 'n', '\t': 't', '\r': 'r', '"': '"', '\\': '\\' };
export function hex(value: number, digits: number): string {
  return value.toString(16).padStart(digits, '0');
}
// The character at the front; "" if the first byte is not UTF-8.
export function firstCharacter(data: Uint8Array): string {
  const length = data[0] < 0xc0 ? 1 : data[0] < 0xe0 ? 2 : data[0] < 0xf0 ? 3 : 4;
  try {
    return textOf(data.subarray(0, length));
  } catch {
    return '';
  }
}
// A name as it is, or in quotes with escapes, so that no two names look the same.
export function shown(data: Uint8Array): string {
  let plain = '',
    quoted = '',
    isClear = true;
  for (let at = 0; at < data.length;) {
    const character = firstCharacter(data.subarray(at)),
      code = character.codePointAt(0) ?? data[at];
    const length = Math.max(1, new TextEncoder().encode(character).length);
    const isUnclear = !character || kUnclear.test(character);
    if (character in kEscapes) quoted += '\\' + kEscapes[character];
    else if (!isUnclear) quoted += character;
    else
      quoted +=
        length === 1
          ? `\\x${hex(code, 2)}`
          : length < 4
            ? `\\u${hex(code, 4)}`
            : `\\U${hex(code, 8)}`;
    isClear &&= !isUnclear;
    plain += character;
    at += length;
  }
  return isClear && !/^[" ]| $/.test(plain) ? plain : `"${quoted}"`;
}
// The inverse of shown(), so that a name from a list can be looked up.
export function bytesOf(typed: string): Uint8Array {
  if (!/^".*"$/.test(typed)) return utf8(typed);
  const parts =
    typed
      .slice(1, -1)
      .match(/\\x[0-9a-f]{2}|\\u[0-9a-f]{4}|\\U00(?:0[0-9a-f]|10)[0-9a-f]{4}|\\?[^]/gu) ?? [];
  return Uint8Array.from(
    parts.flatMap((part) => {
      if (part[0] !== '\\') return [...utf8(part)];
      const code = parseInt(part.slice(2), 16);
      if (part.length > 3) return part[1] === 'x' ? [code] : [...utf8(String.fromCodePoint(code))];
      return [...utf8(Object.keys(kEscapes).find((each) => kEscapes[each] === part[1]) ?? part)];
    }),
  );
}
export function textOf(name: Uint8Array): string {
  return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(name);
}
export function inAddress(name: Uint8Array): string {
  return [...name].map((byte) => `%${hex(byte, 2)}`).join('');
}
export function stored(value: Uint8Array): string {
  return collection(value) ?? readable(value);
}

export function encoded(data: Uint8Array): string {
  return btoa(Array.from(data, (byte) => String.fromCharCode(byte)).join(''));
}
export function utf8(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

// A row of a report (docs/guides/quotas.md).
export interface Named {
  name?: string;
  name_base64?: string;
  database?: number;
  keyspace?: string;
  kind?: string;
}
export function nameOf(named: Named): Uint8Array {
  return named.name_base64 ? decoded(named.name_base64) : utf8(named.name ?? '');
}
export function described(named: Named): string {
  const name = nameOf(named),
    kind = named.kind === 'lock' || named.kind === 'sequence' ? named.kind : '';
  const place = named.keyspace
    ? `keyspace ${named.keyspace}`
    : named.database
      ? `database ${named.database}`
      : kind;
  return name.length === 0
    ? `(${place || 'database 0'})`
    : shown(name) + (place ? ` (${place})` : '');
}
