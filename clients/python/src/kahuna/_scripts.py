"""Scripts, which a node runs as one transaction."""

from collections.abc import Mapping
from dataclasses import dataclass

from ._deadline import GRACE_S, Deadline
from ._dispatcher import Dispatcher
from ._errors import Conflict, ScriptError, UnknownOutcome
from ._protocol import Kind
from ._schema import REASONS, Parameter, Ran, Request, Run
from ._values import Entry, to_bytes, to_text

# ScriptOutcome::Kind of kahuna/client/scripts.h
_STATUSES = {
    0: "set",
    1: "not-set",
    2: "extended",
    3: "get",
    4: "deleted",
    10: "exists",
    103: "not-found",
}
_FAILURES = {99, 100, 102}


@dataclass(frozen=True)
class ScriptResult:
    """The value that a script returned, or else the result of its last command."""

    status: str
    """get (also after `return`), set, not-set, extended, deleted, exists or not-found."""
    entries: tuple[Entry | None, ...]
    """None stands for a result without a value. A computed value has an empty key."""
    forgotten: bool
    """Always False: a lost result raises UnknownOutcome."""
    warning: str = ""
    """About the script's text, for its author."""

    @property
    def text(self) -> str | None:
        """The first value, decoded as UTF-8."""
        first = self.entries[0] if self.entries else None
        return first.text if first else None


async def run_script(
    dispatcher: Dispatcher,
    text: str,
    parameters: Mapping[str, str | bytes | int],
    timeout: float | None,
) -> ScriptResult:
    named = tuple(
        Parameter(
            to_bytes("@" + name.removeprefix("@")),
            to_bytes(str(value).lower() if isinstance(value, int) else value),
        )
        for name, value in parameters.items()
    )
    source = to_bytes(text).removeprefix(b"\xef\xbb\xbf")  # a byte-order mark
    run, ran = Run(text=source, parameters=named, may_extend=True, reports_loss=True), Ran()
    attempts, warning = Deadline(dispatcher, timeout), ""
    while await attempts.next():
        request = Request(kind=Kind.SCRIPT, body=run.encode(), age=ran.age)
        response = await dispatcher.call(
            request, waits=attempts.left, until=attempts.until(GRACE_S)
        )
        ran = Ran.decode(response.body)
        if ran.needs_ms > run.extra_ms:
            run.extra_ms = ran.needs_ms
            attempts.extend(ran.needs_ms / 1000)
        elif not ran.conflict:
            warning = to_text(response.value)
            break
    if ran.conflict or ran.timed_out or ran.needs_ms:
        raise Conflict(to_text(ran.reason), reason="conflict" if ran.conflict else None)
    if ran.kind in _FAILURES:
        error = ScriptError(to_text(ran.reason), reason=REASONS.get(ran.cause))
        error.thrown = to_text(ran.thrown) if ran.has_thrown else None
        raise error
    if ran.forgotten:
        raise UnknownOutcome(
            "the script has taken effect, but its reply was lost, and its result was too large or "
            "too old to be stored; do not run it again"
        )
    entries = tuple(
        Entry(to_text(each.key), each.value, each.revision) if each.has_value else None
        for each in ran.values
    )
    return ScriptResult(_STATUSES.get(ran.kind, str(ran.kind)), entries, ran.forgotten, warning)
