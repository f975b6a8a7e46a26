"""Carries an exception from a run's process to the test's, with its class and its traceback."""

import ast
import io
import pickle
import sys
import traceback
from collections.abc import Iterator
from contextlib import suppress
from types import TracebackType
from typing import Any

from ._failures import text_of

_CHAIN_MAX = 10


class PackedError:
    def __init__(self, error: BaseException, depth: int = 0) -> None:
        def pack(other: BaseException | None) -> PackedError | None:
            return PackedError(other, depth + 1) if other and depth < _CHAIN_MAX else None

        # A class from before the fork has the same address in both processes.
        self._classes = [(id(each), each.__name__) for each in type(error).__mro__]
        self._module, self._text = type(error).__module__, text_of(error)
        self._args = _dump(error.args)
        self._attributes = {name: _dump(value) for name, value in vars(error).items()}
        self._cause = pack(error.__cause__)
        self._context = None if error.__suppress_context__ else pack(error.__context__)
        group = error.exceptions if isinstance(error, BaseExceptionGroup) else ()
        self._group = [PackedError(each, depth + 1) for each in group]
        self._frames = [
            (frame.f_code.co_filename, frame.f_code.co_name, frame.f_code.co_firstlineno, line or 1)
            for frame, line in traceback.walk_tb(error.__traceback__)
            if not frame.f_locals.get("__tracebackhide__", frame.f_globals.get("__tracebackhide__"))
        ]

    def unpack(self) -> BaseException:
        known = {(id(each), each.__name__): each for each in _subclasses(BaseException)}
        error = next(filter(None, (self._create(known[c]) for c in self._classes if c in known)))
        error.__context__ = self._context.unpack() if self._context else None
        if self._cause:
            error.__cause__ = self._cause.unpack()
        chain = None
        for frame in reversed(self._frames):
            chain = _traceback(*frame, chain)
        return error.with_traceback(chain)

    def _create(self, base: Any) -> BaseException | None:
        """An instance of `base`, or of a subclass that has the original's name and text."""
        args, (_, name), text = _load(self._args) or (), self._classes[0], self._text
        if self._group:
            args = text.rpartition(" (")[0], [each.unpack() for each in self._group]
        with suppress(Exception):
            members = {"__str__": lambda _: text, "__module__": self._module}
            for is_exact in True, False:
                kind: Any = base if is_exact else type(name, (base,), members)
                error: BaseException = kind.__new__(kind, *args)
                error.args = args
                vars(error).update({key: _load(data) for key, data in self._attributes.items()})
                if kind.__name__ == name and text_of(error) == text:
                    return error
        return None


def _dump(value: object) -> bytes:
    with suppress(Exception):
        return pickle.dumps(value)
    return b""


class _Unpickler(pickle.Unpickler):
    def find_class(self, module: str, name: str) -> Any:
        """Imports nothing, since a module may connect to a real server when it loads."""
        if module not in sys.modules:
            raise pickle.UnpicklingError(module)
        return super().find_class(module, name)


def _load(data: bytes) -> Any:
    with suppress(Exception):
        return _Unpickler(io.BytesIO(data)).load()
    return None


def _subclasses(kind: type) -> Iterator[type]:
    yield kind
    children: list[type] = type.__subclasses__(kind)
    for each in children:
        yield from _subclasses(each)


def _traceback(
    path: str, name: str, first_line: int, line: int, inner: TracebackType | None
) -> TracebackType:
    """Python makes a frame only by running code, so this runs a statement at that line."""
    tree: Any = ast.parse("raise LookupError")
    for node in tree.body[0], tree.body[0].exc:
        node.lineno = node.end_lineno = max(line - first_line, 0) + 1
        node.col_offset = node.end_col_offset = -1
    code = compile(tree, path, "exec")
    code = code.replace(co_name=name, co_firstlineno=first_line + code.co_firstlineno - 1)
    try:
        exec(code, {})  # noqa: S102
    except LookupError as error:
        made = error.__traceback__ and error.__traceback__.tb_next
    assert made
    return TracebackType(inner, made.tb_frame, made.tb_lasti, line)
