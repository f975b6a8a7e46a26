"""Replaces functions of CPython in place, so that every earlier reference reaches the substitute.

A default argument, a closure or native code may hold `time.monotonic` itself. So install() changes
that object, not the name: its C function becomes PyObject_Call, and its `self` the substitute.
Nothing undoes this.
"""

import ctypes
import gc
import platform
import sys
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from types import BuiltinFunctionType, ClassMethodDescriptorType, FrameType, ModuleType
from typing import Any

from .._failures import SimulationError
from .._kernel import local

__tracebackhide__ = True
_TAKES_ANY_ARGUMENTS, _IMMUTABLE = 0x3, 0x100  # flags of a PyMethodDef, and of a type
# Words behind the header of a PyCFunctionObject, and of a PyTypeObject.
_DEFINITION, _SELF, _VECTORCALL = 0, 1, 4
_TYPE_FLAGS, _TYPE_BASES, _TYPE_VECTORCALL = 19, 40, 48

_registered: list[tuple[Any, str, Any, Callable[..., Any], bool]] = []
_preparations: list[Callable[[list[Any]], None]] = []
_adapters: list[tuple[str, Callable[[ModuleType], None]]] = []  # their modules are not loaded yet
_kept: list[object] = []


class _Definition(ctypes.Structure):
    _fields_ = (
        ("name", ctypes.c_char_p),
        ("function", ctypes.c_void_p),
        ("flags", ctypes.c_int),
        ("doc", ctypes.c_char_p),
    )


def replaces[F: Callable[..., Any]](
    owner: Any, *names: str, always: bool = False
) -> Callable[[F], F]:
    """Simulated threads call `substitute(thread, original, ...)`, and others call the original.

    `owner` is a module or a class. A name that this build of Python lacks is left out.
    With `always`, all threads call `substitute(...)` directly, which is faster.
    """

    def register(substitute: F) -> F:
        members = vars(owner)
        _registered.extend(
            (owner, n, members[n], substitute, always) for n in names if n in members
        )
        return substitute

    return register


def replace_attribute(
    owner: type, name: str, get: Callable[..., Any], change: Callable[..., None] | None = None
) -> None:
    """Simulated threads call `get(thread, object)` and `change(thread, object, value)`."""
    if name not in vars(owner):
        return
    original: Any = vars(owner)[name]

    def read(self: object) -> Any:
        return get(local.thread, self) if local.thread else original.__get__(self)

    def write(self: object, value: object) -> None:
        if local.thread and change:
            return change(local.thread, self, value)
        original.__set__(self, value)

    _preparations.append(lambda _: _set_method(owner, name, property(read, write)))


def adapts[F: Callable[..., Any]](*names: str) -> Callable[[F], F]:
    """The function gets each of these modules of libraries, as soon as it is loaded."""

    def register(adapter: F) -> F:
        _adapters.extend((name, adapter) for name in names)
        return adapter

    return register


def adapt_libraries() -> None:
    for entry in [each for each in _adapters if each[0] in sys.modules]:
        module = sys.modules[entry[0]]
        is_loading = getattr(getattr(module, "__spec__", None), "_initializing", False)
        if entry in _adapters and not is_loading:
            _adapters.remove(entry)
            with suppress(AttributeError):  # another release of the library runs unadapted
                entry[1](module)


def prepares(function: Callable[[list[Any]], None]) -> Callable[[list[Any]], None]:
    """install() calls the function with all objects that the garbage collector knows."""
    _preparations.append(function)
    return function


def caller() -> FrameType:
    """In a substitute: the frame that has called the replaced function."""
    return sys._getframe(3)


def drop_references(value: object) -> None:
    """Breaks a cycle as the garbage collector does. Nothing may use the object afterwards."""
    clear_slot = 51  # Py_tp_clear
    get_slot = ctypes.PYFUNCTYPE(ctypes.c_void_p, ctypes.py_object, ctypes.c_int)
    address = get_slot(("PyType_GetSlot", ctypes.pythonapi))(type(value), clear_slot)
    ctypes.PYFUNCTYPE(ctypes.c_int, ctypes.py_object)(address)(value)


def check_interpreter() -> None:
    if (
        platform.python_implementation() != "CPython"
        or _words(len)[_SELF] != id(sys.modules["builtins"])
        or _words(list)[_TYPE_FLAGS] != list.__flags__
        or _words(list)[_TYPE_BASES] != id(list.__bases__)
    ):
        raise SimulationError(f"Python {sys.version} cannot be simulated; use CPython 3.15")


def install() -> None:
    gc.unfreeze()
    objects = gc.get_objects()
    methods: dict[str, list[tuple[type, Callable[..., Any]]]] = {}
    for owner, name, original, substitute, always in _registered:
        if isinstance(original, BuiltinFunctionType):
            _redirect(original, _dispatcher(_copy(original), substitute))
            continue
        call: Any = substitute if always else _dispatcher(original, substitute)
        if isinstance(owner, type):
            is_of_class = isinstance(original, ClassMethodDescriptorType)
            _set_method(owner, name, classmethod(call) if is_of_class else call)
            methods.setdefault(name, []).append((owner, call))
        else:
            setattr(owner, name, call)
    for bound in [each for each in objects if issubclass(type(each), BuiltinFunctionType)]:
        target = bound.__self__
        for owner, call in methods.get(bound.__name__, ()):
            if issubclass(target if isinstance(target, type) else type(target), owner):
                _redirect(bound, partial(call, target))
    for prepare in _preparations:
        prepare(objects)
    adapt_libraries()


def _dispatcher(original: Any, substitute: Callable[..., Any]) -> Callable[..., Any]:
    def call(*args: Any, **kwargs: Any) -> Any:
        if thread := local.thread:
            return substitute(thread, original, *args, **kwargs)
        return original(*args, **kwargs)

    call.__name__ = getattr(original, "__name__", "call")
    return call


def _set_method(kind: type, name: str, method: object) -> None:
    _words(kind)[_TYPE_FLAGS] &= ~_IMMUTABLE
    if name == "__init__":
        _words(kind)[_TYPE_VECTORCALL] = 0
    # setattr() misses the dictionary of a built-in class. It sets the slots.
    gc.get_referents(vars(kind))[0][name] = method
    setattr(kind, name, method)


def _words(value: object) -> Any:
    return ctypes.cast(id(value) + object.__basicsize__, ctypes.POINTER(ctypes.c_size_t))


def _copy(function: BuiltinFunctionType) -> Any:
    signature = ctypes.PYFUNCTYPE(ctypes.py_object, *[ctypes.c_size_t] * 3)
    words = _words(function)
    return signature(("PyCFunction_NewEx", ctypes.pythonapi))(words[_DEFINITION], words[_SELF], 0)


def _redirect(function: BuiltinFunctionType, target: Callable[..., Any]) -> None:
    entry = ctypes.cast(ctypes.pythonapi.PyObject_Call, ctypes.c_void_p)
    definition = _Definition(function.__name__.encode(), entry, _TAKES_ANY_ARGUMENTS, None)
    _kept.append(definition)
    ctypes.pythonapi.Py_IncRef(ctypes.py_object(target))
    words = _words(function)
    words[_DEFINITION] = ctypes.addressof(definition)
    words[_SELF], words[_VECTORCALL] = id(target), 0
