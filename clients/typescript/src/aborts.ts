// The `signal` of a call.
//
// 1. An aborted call throws the signal's reason only if it has changed nothing. Once one of its
//    writes may have been executed, it throws UnknownOutcome.
// 2. Releases take no signal, so an aborted call still frees its locks.
import { InvalidRequest } from './errors';

export interface AbortOptions {
  /** Ends the call with the signal's reason, or with UnknownOutcome if a write was sent. */
  signal?: AbortSignal;
}

// A signal gets one listener, since Node.js warns of more than ten.
const LISTENERS = new WeakMap<AbortSignal, Set<() => void>>();

/** @internal */
export function checkSignal(signal: AbortSignal | undefined): void {
  if (signal && typeof signal.addEventListener !== 'function')
    throw new InvalidRequest('signal is no AbortSignal; pass the `signal` of an AbortController');
}

/** @internal */
export function throwIfAborted(signal: AbortSignal | undefined): void {
  if (signal?.aborted) throw signal.reason;
}

/** @internal Returns the function that removes the listener. The signal is not aborted yet. */
export function onAbort(signal: AbortSignal | undefined, listener: () => void): () => void {
  if (!signal) return () => {};
  const listeners = LISTENERS.get(signal) ?? listenTo(signal);
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

function listenTo(signal: AbortSignal): Set<() => void> {
  const listeners = new Set<() => void>();
  LISTENERS.set(signal, listeners);
  signal.addEventListener('abort', () => [...listeners].forEach((each) => each()), { once: true });
  return listeners;
}

/** @internal Rejects at the abort. `work` goes on, and its result is then ignored. */
export function untilAborted<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (!signal) return work;
  return new Promise((resolve, reject) => {
    if (signal.aborted) reject(signal.reason);
    const remove = onAbort(signal, () => reject(signal.reason));
    void work.then(resolve, reject).finally(remove);
  });
}
