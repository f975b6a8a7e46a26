"""Sets iterate in an order that the seed chooses.

Their own order follows addresses and the interpreter's secret for hashes, so it would differ in the
process that replays a failure. Sets of numbers keep their order.
"""

import enum
import gc
import weakref
from collections.abc import Iterator
from typing import Any
from zlib import crc32

from .._kernel import Thread, outside
from .patching import replaces

__tracebackhide__ = True
_NUMBERS = (int, float, bool, complex)
_PLAIN = (str, bytes, *_NUMBERS)
_SETS = (set, frozenset)
_ranks: dict[int, tuple[int, object]] = {}  # by id; the second keeps the entry valid
_ranked = 0
_to_pop: dict[int, tuple[list[Any], object]] = {}  # by the id of a set


def _key(value: Any, unranked: list[Any]) -> int:
    """Objects count by their rank. Those that have none yet are appended to `unranked`."""
    kind = type(value)
    if issubclass(kind, str):
        return crc32(str.encode(value, errors="surrogatepass"))
    if issubclass(kind, bytes):
        return crc32(value)
    if kind in _NUMBERS:
        return hash(value)
    if issubclass(kind, tuple):
        return hash(tuple([_key(each, unranked) for each in value]))
    if issubclass(kind, frozenset):
        return sum([_key(each, unranked) for each in value])
    if issubclass(kind, weakref.ref):
        return _key(value(), unranked)
    if issubclass(kind, (type, enum.Enum)) or not gc.is_tracked(value):
        return _key(_describe(value), unranked)
    if id(value) not in _ranks:
        unranked.append(value)
        return 0
    return _ranks[id(value)][0]


def _describe(value: Any) -> str:
    """Runs no code of the application, and shows no address."""
    kind: Any = type(value)
    if issubclass(kind, type):
        return f"{value.__module__}.{value.__qualname__}"
    if not gc.is_tracked(value) and kind.__hash__ is not object.__hash__:
        return repr(value)
    parts = gc.get_referents(value)
    parts += [each for part in parts if type(part) is dict for each in part.values()]
    return str(kind.__qualname__) + repr(
        sorted(repr(each) for each in parts if type(each) in _PLAIN)
    )


def _rank(values: list[Any]) -> None:
    """The collector is off, so it lists the objects of this run in the order of their creation."""
    global _ranked
    older, younger = {id(each): each for each in values}, []
    for each in reversed(gc.get_objects() if len(older) > 1 else []):
        if id(each) in older:
            younger.append(older.pop(id(each)))
            if len(older) == 1:
                break
    for each in [*sorted(older.values(), key=_describe), *reversed(younger)]:
        _ranked += 1
        _ranks[id(each)] = _ranked, _keep(each, _ranks)


def _keep(value: Any, table: dict[int, Any]) -> object:
    """Keeps the value alive, or removes its entry when it dies."""
    address = id(value)
    try:
        return weakref.ref(value, lambda _: table.pop(address, None))
    except TypeError:
        return value


def _in_order(seed: int, members: Any) -> list[Any] | None:
    """None if the set's own order repeats."""
    with outside():
        base: Any = set if isinstance(members, set) else frozenset
        values = [*base.__iter__(members)]
        if len(values) < 2 or all(type(each) in _NUMBERS for each in values):
            return None
        unranked: list[Any] = []
        keys = [_key(each, unranked) for each in values]
        if unranked:
            _rank(unranked)
            keys = [_key(each, unranked) for each in values]
        # Only the order of the keys counts, so the ranks in other sets do not matter.
        order = sorted(range(len(values)), key=keys.__getitem__)
        places = sorted(range(len(values)), key=lambda place: hash((seed, place, seed)))
        return [values[order[place]] for place in places]


def _while_unchanged(members: Any, values: list[Any]) -> Iterator[Any]:
    for value in values:
        yield value
        if len(members) != len(values):
            raise RuntimeError("Set changed size during iteration")


@replaces(set, "__iter__")
@replaces(frozenset, "__iter__")
def _iterate(thread: Thread, original: Any, members: Any) -> Any:
    values = _in_order(thread.kernel.seed, members) if members else None
    return _while_unchanged(members, values) if values else original(members)


@replaces(set, "pop")
def _pop(thread: Thread, original: Any, members: set[Any]) -> Any:
    """Remembers the order, so that a loop which empties a set sorts it once."""
    values = _to_pop[id(members)][0] if id(members) in _to_pop else []
    while values and values[-1] not in members:
        values.pop()
    if not values:
        if len(members) < 2:
            return original(members)
        values = [*set.__iter__(members)][::-1]
        _to_pop[id(members)] = values, _keep(members, _to_pop)
    set.remove(members, values[-1])
    return values.pop()


@replaces(dict, "fromkeys")
@replaces(frozendict, "fromkeys")
@replaces(list, "__init__", "extend")
def _take(_: Thread, original: Any, self: Any, *args: Any) -> Any:
    """These read a set's table without an iterator."""
    if args and type(args[0]) in _SETS:
        args = iter(args[0]), *args[1:]
    return original(self, *args)
