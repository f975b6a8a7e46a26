// Errors. A request that throws any of them but UnknownOutcome has changed nothing.
import type { Reason } from './reasons';

/** The base of all errors of this package. */
export class KahunaError extends Error {
  override readonly name: string = 'KahunaError';
  /** The cause, for programs, such as 'queue-timeout'. Undefined if none is known. */
  readonly reason?: Reason;

  constructor(message?: string, options?: { cause?: unknown; reason?: Reason }) {
    super(message, options);
    this.reason = options?.reason;
  }
}

/** The write may have happened, or may yet happen, at most once. Do not repeat it blindly. */
export class UnknownOutcome extends KahunaError {
  override readonly name = 'UnknownOutcome';
}

/** No node served the request in time. It is safe to repeat. */
export class Unavailable extends KahunaError {
  override readonly name: string = 'Unavailable';
}

/** Another cluster has taken the endpoints, as after a restore. Make a new client. */
export class WrongCluster extends Unavailable {
  override readonly name = 'WrongCluster';
  override readonly reason = 'other-cluster';
}

/** An argument is wrong or beyond a limit. */
export class InvalidRequest extends KahunaError {
  override readonly name = 'InvalidRequest';
}

/** The credentials are missing or wrong, or the user lacks a right. */
export class AccessDenied extends KahunaError {
  override readonly name = 'AccessDenied';
}

/** The client was closed. */
export class Closed extends KahunaError {
  override readonly name = 'Closed';
  override readonly reason = 'client-closed';
}

/** The condition of a put or delete does not hold. */
export class ConditionFailed extends KahunaError {
  override readonly name = 'ConditionFailed';
}

/** The sequence does not exist. */
export class NotFound extends KahunaError {
  override readonly name = 'NotFound';
}

/** A transaction or script could not commit before its timeout. */
export class Conflict extends KahunaError {
  override readonly name = 'Conflict';
}

/** The script is malformed, threw an error or rolled back. */
export class ScriptError extends KahunaError {
  override readonly name = 'ScriptError';
  /** The value of `throw`. An array or object is JSON. */
  thrown?: string;
}

/** The lock could not be acquired within `waitMs`. */
export class LockBusy extends KahunaError {
  override readonly name = 'LockBusy';
}

/** The hold ended before its release. Another owner may have the lock. */
export class LockLost extends KahunaError {
  override readonly name = 'LockLost';
}

/** The lease ended before its release, and its keys are deleted. */
export class LeaseLost extends KahunaError {
  override readonly name = 'LeaseLost';
  override readonly reason = 'lease-ended';
}

/** The cluster no longer keeps all events that the watch needs. */
export class Compacted extends KahunaError {
  override readonly name = 'Compacted';
}
