// Which errors fail a test, and what makes two failures the same.
import { basename, dirname, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import * as errors from '../errors';

/** The test cannot be simulated as it is written, or it shows nothing. */
export class SimulationError extends Error {
  override readonly name = 'SimulationError';
}

const OUTAGES = [
  errors.Compacted,
  errors.Conflict,
  errors.LeaseLost,
  errors.LockBusy,
  errors.LockLost,
  errors.Unavailable,
  errors.UnknownOutcome,
];

// Libraries report a lost connection or a timeout by a code, by a class, or only by a message.
const OUTAGE_CODES =
  /^(ECONN(RESET|REFUSED|ABORTED)|EPIPE|ETIMEDOUT|UND_ERR_(SOCKET|\w+_TIMEOUT))$/;
const OUTAGE_CLASSES =
  /Timeout|Connection\w*Error|SocketClosed|ClientOffline|MaxRetriesPerRequest|ReconnectStrategy/;
const OUTAGE_MESSAGES = [
  /^(TRYAGAIN|CLUSTERDOWN|LOADING|ERR outcome unknown)\b/,
  /^(Connection is closed|Command timed out|Command aborted due to|Stream isn't writeable)/,
];
const CAUSES_MAX = 5;
const FRAMES_MAX = 100;

/** Whether faults alone explain the error, so that it only ends its process. */
export function isOutage(thrown: unknown, depth = 0): boolean {
  const error: NodeJS.ErrnoException & { errors?: unknown } = toError(thrown);
  if (error.name === 'AssertionError' || depth > CAUSES_MAX) return false;
  const causes = Array.isArray(error.errors) ? error.errors : error.cause ? [error.cause] : [];
  return (
    OUTAGES.some((each) => error instanceof each) ||
    OUTAGE_CODES.test(String(error.code)) ||
    OUTAGE_CLASSES.test(`${error.name} ${error.constructor?.name}`) ||
    OUTAGE_MESSAGES.some((each) => each.test(error.message)) ||
    (causes.length > 0 && causes.every((each) => isOutage(each, depth + 1)))
  );
}

/** Says that the calling code does `what`, and where. */
export function refusal(what: string, advice: string): SimulationError {
  const limit = Error.stackTraceLimit;
  Error.stackTraceLimit = FRAMES_MAX;
  const place = placeOf(new Error()).replace(/^./, ' at $&');
  const error = new SimulationError(`the application ${what}${place}; ${advice}`);
  Error.stackTraceLimit = limit;
  return error;
}

export function toError(thrown: unknown): Error {
  return typeof thrown === 'object' && thrown && 'message' in thrown
    ? (thrown as Error)
    : new Error(String(thrown));
}

/** The frames outside of Node.js and this package, the innermost first. */
export function framesOf(error: Error): { file: string; line: string }[] {
  const frames = String(error.stack).matchAll(
    /^\s+at (?:.*? \(|async )?(.+?)(?:\?.*)?:(\d+):\d+\)?$/gm,
  );
  return [...frames]
    .map(([, file = '', line = '']) => ({
      file: file.startsWith('file:') ? fileURLToPath(file) : file,
      line,
    }))
    .filter(({ file }) => !file.startsWith('node:') && !isOwn(file));
}

/** Whether the file belongs to this package. */
export function isOwn(file: string): boolean {
  return file.startsWith(dirname(__dirname) + sep);
}

/** The user's innermost frame, or else a library's, as "FILE line N". */
export function placeOf(error: Error): string {
  const frames = framesOf(error);
  const own = frames.find(({ file }) => !file.includes('node_modules'));
  if (own) return `${basename(own.file)} line ${own.line}`;
  return frames[0] ? `${frames[0].file.replace(/.*node_modules./, '')} line ${frames[0].line}` : '';
}

/** The text before the first colon is the minimiser's class: the name and the user's line. */
export function describe(error: Error): string {
  const where = placeOf(error).replace(/^./, ' at $&');
  return `${error.name}${where}: ${error.message.split('\n')[0]?.slice(0, 300)}`;
}

/** For the timeline. Many libraries name all their errors "Error". */
export function summarize(error: Error & { code?: string }): string {
  if (error.name !== 'Error') return error.name;
  if (error.constructor.name !== 'Error') return error.constructor.name;
  return isOutage(error) ? (error.code ?? error.message) : error.name;
}

export function extendMessage(error: Error, more: string): Error {
  const { message, stack = '' } = error;
  const fields = { message: message + more, stack: stack.replace(message, () => message + more) };
  for (const [key, value] of Object.entries(fields))
    Object.defineProperty(error, key, { value, configurable: true, writable: true });
  return error;
}
