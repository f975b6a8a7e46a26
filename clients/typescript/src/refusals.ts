// Reads the error of a response.
import type { PartialRequest } from './dispatcher';
import { AccessDenied, InvalidRequest, KahunaError, Unavailable, UnknownOutcome } from './errors';
import { Code, Kind, READS } from './protocol';
import { Reason, REASONS } from './reasons';
import type { Response } from './schema';
import { EMPTY } from './tables';
import { toText } from './values';

/** With these codes the request has had no effect. */
const AFTER_A_WAIT = new Set([Code.Overloaded, Code.Timeout]);
const OF_SEVERAL_KEYS = new Set([Kind.Commit, Kind.Script, Kind.List]);

/** Undefined for 0, and for the numbers of later versions. */
export function reasonNamed(number: number): Reason | undefined {
  return (REASONS as Record<number, Reason>)[number];
}

export function isQueueTimeout(refusal: Response): boolean {
  return AFTER_A_WAIT.has(refusal.error) && reasonNamed(refusal.reason) === 'queue-timeout';
}

export function mayHaveRun(refusal: Response): boolean {
  return refusal.error === Code.Unknown || refusal.error > Code.Denied; // a newer code may mean anything
}

/** Every copy gets a stored refusal, and a lost store leaves nothing of an earlier one. */
export function speaksForAllCopies(refusal: Response): boolean {
  return refusal.replayed || reasonNamed(refusal.reason) === 'store-lost';
}

/** Prepares `request` for another attempt, or throws the refusal if it is final. */
export function checkRefusal(
  request: PartialRequest,
  refusal: Response,
  hasOpenCopies: boolean,
): void {
  const code = refusal.error;
  const text = refusal.text.toString() || `error ${code}`;
  const cause = { reason: reasonNamed(refusal.reason) };
  if (mayHaveRun(refusal)) request.again = !READS.has(request.kind);
  if (speaksForAllCopies(refusal)) request.again = false;
  if (code === Code.Invalid || code === Code.TooLarge) throw new InvalidRequest(text, cause);
  if (code === Code.Unauthenticated || code === Code.Denied) throw new AccessDenied(text, cause);
  if (!(code in Code) || (code === Code.TooOld && (request.again || hasOpenCopies)))
    throw new KahunaError(text, cause);
  // No attempt was executed, so a new operation id is safe.
  if (code === Code.TooOld) request.client = 0n;
}

export function queueTimeout(request: PartialRequest, cause: string): Unavailable {
  const key = JSON.stringify(toText(request.key ?? EMPTY));
  const place = OF_SEVERAL_KEYS.has(request.kind) ? '' : ` for the key ${key}`;
  const text = `the request${place} timed out, and nothing was written: ${cause}`;
  return new Unavailable(text, { reason: 'queue-timeout' });
}

/** `cause` has ended a call that may have written. It may be any reason of a signal. */
export function unknownOutcome(cause: unknown, effect: string): UnknownOutcome {
  const text = (cause as Error | undefined)?.message ?? String(cause);
  const reason = cause instanceof KahunaError ? cause.reason : undefined;
  // A queue's timeout promises that nothing was written.
  if (reason === 'queue-timeout')
    return new UnknownOutcome(`${effect}; one attempt has timed out behind other requests`, {
      cause,
    });
  return new UnknownOutcome(`${effect}; one attempt has ended with: ${text}`, { cause, reason });
}
