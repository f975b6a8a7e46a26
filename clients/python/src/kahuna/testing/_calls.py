"""Puts the calls of Kahuna's clients on the simulator's timeline.

The texts enter the run's hash, so they show no addresses and no sets.
"""

import inspect
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import wraps
from itertools import islice
from typing import Any

from .. import _blocking, _client
from .._elections import Election
from .._errors import Unavailable, UnknownOutcome
from .._holds import Hold
from .._leases import Lease
from .._locks import Holder, Lock
from .._pages import Pages
from .._scripts import ScriptResult
from .._sequences import Sequence
from .._transactions import Transaction
from .._values import Entry
from .._watches import Watch
from ._callers import current_caller
from ._kernel import local

__tracebackhide__ = True
_OK, _FAILED, _UNKNOWN = 1, 2, 3
_ITEMS_MAX, _TEXT_MAX = 5, 60


def show(value: object) -> str:
    if isinstance(value, (str, bytes)):
        return repr(value[:_TEXT_MAX]) + ("..." if len(value) > _TEXT_MAX else "")
    if value is None or isinstance(value, (int, float, range)):
        return repr(value)
    if isinstance(value, Entry):
        return f"{value.key[:_TEXT_MAX]}={show(value.value).removeprefix('b')}"
    if isinstance(value, (list, tuple, Mapping)):
        more = [f"... {len(value)} in all"] if len(value) > _ITEMS_MAX else []
        first = list(islice(value, _ITEMS_MAX))
        if isinstance(value, Mapping):
            return f"{{{', '.join([f'{show(key)}: {show(value[key])}' for key in first] + more)}}}"
        return f"[{', '.join([*map(show, first), *more])}]"
    if isinstance(value, (Lock, _blocking.Lock, Holder)):
        return f"token {value.token}"
    if isinstance(value, ScriptResult):
        return show(value.entries)
    return str(getattr(value, "__name__", type(value).__name__))


def _text(name: str, args: tuple[Any, ...], kwargs: dict[str, Any]) -> str:
    if name.endswith(".renew"):
        args = ()
    arguments = [*map(show, args), *(f"{key}={show(value)}" for key, value in kwargs.items())]
    return f"{name}({', '.join(arguments)})"


@contextmanager
def _recorded(text: str) -> Iterator[list[str]]:
    """The caller appends the result's text."""
    thread, outcome = local.thread, _OK
    result: list[str] = []
    if not thread or thread.machine.hidden_calls is not None:
        yield result
        if thread and thread.machine.hidden_calls is not None and text.startswith("  "):
            thread.machine.hidden_calls.append(f"{text.strip()} -> {''.join(result)}")
        return
    number = thread.kernel.new_id()
    thread.kernel.locate(thread.machine, current_caller().place)
    thread.machine.command("call", number, 0, text)
    try:
        yield result
    except BaseException as error:
        is_certain = isinstance(error, Exception) and not isinstance(error, UnknownOutcome)
        outcome, result = _FAILED if is_certain else _UNKNOWN, [_error_text(error)]
        raise
    finally:
        thread.machine.command("return", number, outcome, "".join(result))


def _error_text(error: BaseException) -> str:
    is_timeout = isinstance(error, (Unavailable, UnknownOutcome))
    return type(error).__name__ + (" (timeout)" if is_timeout else "")


def _result(name: str, owner: object, value: object) -> str:
    if name == "acquire" and isinstance(owner, Lock):
        return show(owner)
    if name == "renew":
        return "renewed" if value else "lost"
    if name == "put" and value is not None:
        return f"revision {value}"
    return show(value) if value is not None or name in ("get", "poll", "leader") else ""


def _recorder(method: Any, prefix: Callable[[Any], str]) -> Any:
    name = "renew" if method.__name__ == "_extend" else method.__name__

    @wraps(method)
    async def later(self: Any, /, *args: Any, **kwargs: Any) -> Any:
        with _recorded(_text(prefix(self) + name, args, kwargs)) as result:
            value = await method(self, *args, **kwargs)
            result.append(_result(name, self, value))
            return value

    @wraps(method)
    def now(self: Any, /, *args: Any, **kwargs: Any) -> Any:
        with _recorded(_text(prefix(self) + name, args, kwargs)) as result:
            value = method(self, *args, **kwargs)
            result.append(_result(name, self, value))
            return value

    return later if inspect.iscoroutinefunction(method) else now


def _page_recorder(method: Any) -> Any:
    @wraps(method)
    def call(self: Any, /, *args: Any, **kwargs: Any) -> Any:
        pages: Pages[Any] = method(self, *args, **kwargs)
        vars(pages)["_call"] = _text(method.__name__, args, kwargs)
        return pages

    return call


async def _next_page(self: Pages[Any], read: Any = Pages.next_page) -> Any:
    if self._has_ended or "_call" not in vars(self):
        return await read(self)
    with _recorded(vars(self)["_call"]) as result:
        page = await read(self)
        result.append(show(page))
        return page


def recorders() -> Iterator[tuple[type, str, Any]]:
    """Yields a class, the name of a method, and its replacement."""
    requests = [
        name
        for name, method in vars(_client.Client).items()
        if inspect.iscoroutinefunction(method) and not name.startswith("_")
    ]
    recorded: list[tuple[type, list[str], Callable[[Any], str]]] = [
        (_client.Client, requests, lambda _: ""),
        (_blocking.Client, ["transaction"], lambda _: ""),
        (Transaction, ["get", "scan", "put", "delete", "lock", "lock_bucket"], lambda _: "  txn."),
        (Hold, ["acquire", "release"], _titled),
        (Lock, ["_extend"], _titled),
        (Lease, ["_extend"], _titled),
        (Sequence, ["create", "alter", "next", "reserve", "delete"], _named),
        (Election, ["leader"], _named),
        (Watch, ["poll"], lambda watch: f"watch {show(watch._key).removeprefix('b')}."),
    ]
    for owner, names, prefix in recorded:
        for name in names:
            yield owner, name, _recorder(vars(owner)[name], prefix)
    for name in ("keys", "scan", "history", "locks"):
        yield _client.Client, name, _page_recorder(vars(_client.Client)[name])
    yield Pages, "next_page", _next_page


def _titled(hold: Hold[Any]) -> str:
    return f"{hold._title.removeprefix('the ')}."


def _named(owner: Sequence | Election) -> str:
    return f"{type(owner).__name__.lower()} {show(owner.name)}."
