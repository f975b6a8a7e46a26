"""Errors. A request that raises any of them but UnknownOutcome has changed nothing."""


class KahunaError(Exception):
    """The base of all errors of this package."""

    reason: str | None = None
    """The cause, for programs, such as "queue-timeout". None: the class says all that is known."""

    def __init__(self, *args: object, reason: str | None = None) -> None:
        super().__init__(*args)
        self.reason = reason or self.reason


class UnknownOutcome(KahunaError):
    """The write may have happened, or may yet happen, at most once. Do not repeat it blindly."""


class Unavailable(KahunaError):
    """No node served the request in time. It is safe to repeat."""


class WrongCluster(Unavailable):
    """Another cluster has taken the endpoints, as after a restore. Make a new client."""

    reason = "other-cluster"


class InvalidRequest(KahunaError, ValueError):
    """An argument is wrong or beyond a limit."""


class AccessDenied(KahunaError):
    """The credentials are missing or wrong, or the user lacks a right."""


class Closed(KahunaError):
    """The client or the watch was closed."""

    reason = "client-closed"


class ConditionFailed(KahunaError):
    """The condition of a put or delete does not hold."""


class NotFound(KahunaError):
    """The sequence does not exist."""


class Conflict(KahunaError):
    """A transaction or script could not commit before its timeout."""


class ScriptError(KahunaError):
    """The script is malformed, threw an error or rolled back."""

    thrown: str | None = None
    """The value of `throw`. An array or object is JSON."""


class LockBusy(KahunaError):
    """The lock could not be acquired within `wait`."""


class LockLost(KahunaError):
    """The hold ended before its release. Another owner may have the lock."""


class LeaseLost(KahunaError):
    """The lease ended before its release, and its keys are deleted."""

    reason = "lease-ended"


class Compacted(KahunaError):
    """The cluster no longer keeps all events that the watch needs."""
