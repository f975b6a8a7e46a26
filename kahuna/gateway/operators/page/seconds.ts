// Reads a time to live that a person has typed in seconds, with a decimal point or comma.

// Undefined: the key does not expire.
export function millisIn(typed: string): number | undefined {
  const text = typed.trim();
  if (text === '') return undefined;
  if (/^\+?[1-9]\d{0,2}[.,]\d{3}$/.test(text))
    throw new Error(
      `The time to live "${text}" is ambiguous. Write ${text.replace(/[.,]/, '')}, or ${text}0 for the fraction.`,
    );
  const isDecimal = /^\+?(\d+[.,]?\d*|[.,]\d+)(e[-+]?\d+)?$/i.test(text);
  const ms = Math.round(Number(text.replace(',', '.')) * 1000);
  if (isDecimal && ms > 0 && Number.isSafeInteger(ms)) return ms;
  const cause = !isDecimal
    ? 'is not a number of seconds, such as 3600 or 1.5'
    : ms > 0
      ? 'is too long'
      : 'is below a millisecond';
  throw new Error(
    `The time to live "${text}" ${cause}. Leave it empty for a key that does not expire.`,
  );
}
