// Decides whether an uncaught error only ends its process.
//
// The decision rests on the event in which a library has made the error, and on the state of that
// library's connections. It knows the errors of Node.js and of Kahuna, and those of no library.
import * as errors from '../errors';
import { callSite, framesOf, lineOf, toError } from './failures';
import type { Kernel } from './kernel';
import { context, local, Machine } from './machine';
import type { SocketEvents } from '../runtime';

const OUTAGES = [
  errors.Compacted,
  errors.Conflict,
  errors.LeaseLost,
  errors.LockBusy,
  errors.LockLost,
  errors.Unavailable,
  errors.UnknownOutcome,
];
const OUTAGE_CODES =
  /^(ECONN(RESET|REFUSED|ABORTED)|EPIPE|ETIMEDOUT|UND_ERR_(SOCKET|\w+_TIMEOUT))$/;
const UNAVAILABLE = /(^|\n)-(TRYAGAIN|CLUSTERDOWN|LOADING|ERR outcome unknown)|^HTTP\/1\.1 5/;
const REJECTED = /(^|\n)-[A-Z]{3}|^HTTP\/1\.1 4/;
const MISTAKES = /^(Assertion|Range|Reference|Syntax|Type)Error$/;
const CAUSES_MAX = 5;
const SEARCHED_BYTES_MAX = 4096;
const REQUESTS_MAX = 32;
/** After a connect, until a client is ready. */
export const HANDSHAKE_MS = 100;

/** The event of the present task. A site is where a timer was set, or a request was written. */
export type Cause =
  { kind: 'outage' | 'rejection' } | { kind: 'timer' | 'reply'; sites: readonly Error[] };

interface Connection {
  owner: Machine;
  site: Error;
  packages?: string[];
  /** Infinity while it connects, and after it has been lost. */
  readyAtNs: number;
}

const connectionsOf = local<Kernel, Connection[]>(() => []);
/** The latest ones. A client may send a request again, on another connection. */
const requestsOf = local<Machine, Error[]>(() => []);
const verdicts = new WeakMap<object, boolean>();

const packageOf = (file = '') => /.*node_modules.((?:@[^/]+.)?[^/]+)/.exec(file)?.[1];

/** Those of the library call that has the innermost frame, the innermost first. */
function packagesOf(site: Error): string[] {
  const names = framesOf(site).map(({ file }) => packageOf(file));
  return names.slice(0, [...names, undefined].indexOf(undefined)) as string[];
}

/** Returns the events that note their causes, and a function to call before each write. That
 * returns the application's line, if the stack has one. */
export function watchConnection(owner: Machine, isNode: boolean, events: SocketEvents) {
  const { kernel } = owner;
  const connection: Connection = { owner, site: callSite(), readyAtNs: Infinity };
  connectionsOf(kernel).push(connection);
  const sites = requestsOf(owner);
  const watched: SocketEvents = {
    onConnect() {
      connection.readyAtNs = kernel.nowNs + HANDSHAKE_MS * 1e6;
      events.onConnect();
    },
    onData(chunk) {
      const text = Buffer.from(chunk.subarray(0, SEARCHED_BYTES_MAX)).toString('latin1');
      if (isNode && UNAVAILABLE.test(text)) kernel.cause = { kind: 'outage' };
      else if (isNode && !REJECTED.test(text)) kernel.cause = { kind: 'reply', sites };
      else kernel.cause = { kind: 'rejection' };
      events.onData(chunk);
    },
    onClose(error) {
      // An application's server ends a connection in order after its response.
      if (error || isNode) [kernel.cause, connection.readyAtNs] = [{ kind: 'outage' }, Infinity];
      events.onClose(error);
    },
  };
  let isFirst = true;
  const onWrite = () => {
    const site = callSite();
    if (isNode && sites.push(site) > REQUESTS_MAX) sites.shift();
    // An HTTP client sends its first request when the connection is open.
    const line = lineOf(site) || (isFirst && !isNode ? lineOf(connection.site) : '');
    isFirst = false;
    return line;
  };
  return { events: watched, onWrite };
}

/** Whether the latest connection that the package has opened on some machine is not ready. */
function isDisconnected(kernel: Kernel, name: string): boolean {
  const latest = new Map<Machine, Connection>();
  for (const each of connectionsOf(kernel))
    if ((each.packages ??= packagesOf(each.site)).includes(name)) latest.set(each.owner, each);
  return [...latest.values()].some((each) => each.readyAtNs > kernel.nowNs);
}

function isExplained(kernel: Kernel, error: Error): boolean {
  const { cause } = kernel;
  if (error.name === 'AbortError' && cause?.kind === 'timer') return true;
  const [name] = packagesOf(error);
  if (!name || MISTAKES.test(error.name) || cause?.kind === 'rejection') return false;
  if (isDisconnected(kernel, name)) return true;
  const isCalled = framesOf(error).some(({ file, isAsync }) => !isAsync && !packageOf(file));
  if (isCalled || !cause) return false;
  if (cause.kind === 'timer') return cause.sites.some((site) => packagesOf(site).length > 0);
  // A library that builds on the client reports a busy or a lost lock after its own request.
  if (cause.kind === 'reply') return cause.sites.some((site) => packagesOf(site).includes(name));
  return true;
}

/**
 * Whether faults or other processes explain the error. The first call decides, so it must come in
 * the task that has made the error.
 */
export function isOutage(thrown: unknown, depth = 0): boolean {
  const error: NodeJS.ErrnoException & { errors?: unknown } = toError(thrown);
  if (error.name === 'AssertionError' || depth > CAUSES_MAX) return false;
  const kernel = context.getStore()?.kernel;
  const causes = Array.isArray(error.errors) ? error.errors : error.cause ? [error.cause] : [];
  const verdict =
    verdicts.get(error) ??
    (OUTAGES.some((each) => error instanceof each) ||
      OUTAGE_CODES.test(String(error.code)) ||
      error.name === 'TimeoutError' ||
      UNAVAILABLE.test(`-${error.message}`) ||
      (causes.length > 0 && causes.every((each) => isOutage(each, depth + 1))) ||
      (kernel !== undefined && isExplained(kernel, error)));
  if (kernel) verdicts.set(error, verdict);
  return verdict;
}

/** For the timeline. Many libraries name all their errors "Error". */
export function summarize(error: Error & { code?: string }): string {
  if (error.name !== 'Error') return error.name;
  if (error.constructor.name !== 'Error') return error.constructor.name;
  return isOutage(error) ? (error.code ?? error.message) : error.name;
}
