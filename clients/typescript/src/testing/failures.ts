// Which errors fail a test, and what makes two failures the same.
import { basename, dirname } from 'node:path';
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

/** Whether faults alone explain the error, so that it only ends its process. */
export function isOutage(error: unknown): boolean {
  return OUTAGES.some((each) => error instanceof each);
}

export function toError(thrown: unknown): Error {
  return typeof thrown === 'object' && thrown && 'message' in thrown
    ? (thrown as Error)
    : new Error(String(thrown));
}

/** The user's innermost frame, as "FILE line N". */
export function placeOf(error: Error): string {
  const isLibrary = (line: string) =>
    /node_modules|node:/.test(line) || line.includes(dirname(__dirname));
  const frames = (error.stack ?? '').split('\n').filter((line) => /^\s+at /.test(line));
  const place = /([^(\s]+):(\d+):\d+\)?$/.exec(frames.find((line) => !isLibrary(line)) ?? '');
  return place ? `${basename(place[1] ?? '')} line ${place[2]}` : '';
}

/** The text before the first colon is the minimiser's class: the name and the user's line. */
export function describe(error: Error): string {
  const where = placeOf(error).replace(/^./, ' at $&');
  return `${error.name}${where}: ${error.message.split('\n')[0]?.slice(0, 300)}`;
}
