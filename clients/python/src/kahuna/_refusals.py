"""Reads the error of a response."""

from ._errors import AccessDenied, InvalidRequest, KahunaError, Unavailable, UnknownOutcome
from ._protocol import READS, Code, Kind
from ._schema import REASONS, Request, Response
from ._values import to_text

QUEUE_TIMEOUT = "queue-timeout"
AFTER_A_WAIT = {Code.OVERLOADED, Code.TIMEOUT}  # with these codes the request has had no effect
_ERRORS: dict[int, type[KahunaError]] = {
    Code.INVALID: InvalidRequest,
    Code.TOO_LARGE: InvalidRequest,
    Code.UNAUTHENTICATED: AccessDenied,
    Code.DENIED: AccessDenied,
}
_TRANSIENT = {code for code in Code if code not in _ERRORS}


def reason_of(response: Response) -> str | None:
    return REASONS.get(response.reason)


def may_have_run(refusal: Response) -> bool:
    return refusal.error == Code.UNKNOWN or refusal.error > max(
        Code
    )  # a newer code may mean anything


def speaks_for_all_copies(refusal: Response) -> bool:
    """Every copy gets a stored refusal, and a lost store leaves nothing of an earlier one."""
    return refusal.replayed or reason_of(refusal) == "store-lost"


def check_refusal(request: Request, refusal: Response, has_open_copies: bool) -> None:
    """Prepares `request` for another attempt, or raises the refusal if it is final."""
    code = refusal.error
    if may_have_run(refusal):
        request.again = request.kind not in READS
    if speaks_for_all_copies(refusal):
        request.again = False
    if code not in _TRANSIENT or (code == Code.TOO_OLD and (request.again or has_open_copies)):
        text = to_text(refusal.text) or f"error {code}"
        raise _ERRORS.get(code, KahunaError)(text, reason=reason_of(refusal))
    if code == Code.TOO_OLD:
        request.client = 0  # no attempt was executed, so a new operation id is safe


def unknown_outcome(cause: KahunaError, effect: str) -> UnknownOutcome:
    """It has neither the reason nor the text of a queue's timeout, which promise that nothing was written."""
    if cause.reason == QUEUE_TIMEOUT:
        return UnknownOutcome(f"{effect}; one attempt has timed out behind other requests")
    return UnknownOutcome(f"{effect}; one attempt has ended with: {cause}", reason=cause.reason)


def queue_timeout(request: Request, refusal: Response) -> Unavailable:
    has_one_key = request.kind not in (Kind.COMMIT, Kind.SCRIPT, Kind.LIST)
    place = f" for the key {to_text(request.key)!r}" if has_one_key else ""
    return Unavailable(
        f"the request{place} timed out, and nothing was written: {to_text(refusal.text)}",
        reason=QUEUE_TIMEOUT,
    )
