// The JSON form of results. BigInt() and Buffer.from() restore their fields without loss.

function fieldOf(value: unknown): unknown {
  if (typeof value === 'bigint') return value.toString();
  if (!(value instanceof Uint8Array)) return value;
  const bytes = Buffer.from(value);
  const text = bytes.toString();
  return Buffer.from(text).equals(bytes) ? text : bytes.toJSON();
}

/** A bigint becomes a decimal string. Bytes become text if they are UTF-8, or else a Buffer's JSON. */
export function jsonOf(result: object): Record<string, unknown> {
  return Object.fromEntries(Object.entries(result).map(([name, value]) => [name, fieldOf(value)]));
}

function toJSON(this: object): Record<string, unknown> {
  return jsonOf(this);
}

/** The method is not enumerable, so the result still equals a plain object with its fields. */
export function withJson<T extends object>(result: T): T {
  const method = { value: toJSON, writable: true, configurable: true };
  return Object.defineProperty(result, 'toJSON', method);
}
