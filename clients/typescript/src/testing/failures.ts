// The place of a failure, and what makes two failures the same.
import { basename, dirname, isAbsolute, relative, sep } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The test cannot be simulated as it is written, or it shows nothing. */
export class SimulationError extends Error {
  override readonly name = 'SimulationError';
}

/** The program kahuna is too old or too new for this package. */
export class WrongProgram extends SimulationError {}

const FRAMES_MAX = 100;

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

/** Its stack is deep enough to reach the application's line below a library. */
export function callSite(): Error {
  const limit = Error.stackTraceLimit;
  Error.stackTraceLimit = FRAMES_MAX;
  const site = new Error();
  Error.stackTraceLimit = limit;
  return site;
}

export interface Frame {
  file: string;
  line: string;
  /** The function awaits the inner ones, and has not called them in this task. */
  isAsync: boolean;
}

/** The frames outside of Node.js and this package, the innermost first. */
export function framesOf(error: Error): Frame[] {
  const frames = String(error.stack).matchAll(
    /^\s+at (?:.*? \(|async )?(.+?)(?:\?.*)?:(\d+):\d+\)?$/gm,
  );
  return [...frames]
    .map(([text, file = '', line = '']) => ({
      file: file.startsWith('file:') ? fileURLToPath(file) : file,
      line,
      isAsync: text.trimStart().startsWith('at async '),
    }))
    .filter(({ file }) => !file.startsWith('node:') && !isOwn(file));
}

/** Whether the file belongs to this package. */
export function isOwn(file: string): boolean {
  return file.startsWith(dirname(__dirname) + sep);
}

/** The application's innermost line for the timeline, such as "app.js:12"; or ''. */
export function lineOf(site: Error): string {
  const own = framesOf(site).find(({ file }) => isAbsolute(file) && !file.includes('node_modules'));
  if (!own) return '';
  const path = relative(process.cwd(), own.file);
  return `${path.startsWith('..') ? basename(path) : path}:${own.line}`;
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

export function extendMessage(error: Error, more: string): Error {
  const { message, stack = '' } = error;
  const fields = { message: message + more, stack: stack.replace(message, () => message + more) };
  for (const [key, value] of Object.entries(fields))
    Object.defineProperty(error, key, { value, configurable: true, writable: true });
  return error;
}
