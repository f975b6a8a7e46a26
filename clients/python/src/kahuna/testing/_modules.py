"""A process's own copies of an application's modules, for Simulation.load()."""

import builtins
import importlib.util
import sys
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

__tracebackhide__ = True


class OwnModules:
    """The copies import each other by an __import__ of their own."""

    def __init__(self) -> None:
        self.packages: set[str] = set()  # their top-level names
        self._modules: dict[str, ModuleType] = {}

    def load(self, name: str) -> ModuleType:
        parent_name, _, last = name.rpartition(".")
        parent = self.load(parent_name) if parent_name else None
        if name in self._modules:
            return self._modules[name]
        spec = _find(name, parent)
        if not spec:
            raise ModuleNotFoundError(f"No module named {name!r}", name=name)
        module = self._modules[name] = importlib.util.module_from_spec(spec)
        vars(module)["__builtins__"] = vars(builtins) | {"__import__": self._import}
        sys.modules.setdefault(name, module)  # dataclasses look their module up
        try:
            assert spec.loader
            spec.loader.exec_module(module)
        except BaseException:
            del self._modules[name]
            raise
        if parent:
            setattr(parent, last, module)
        return module

    def _import(
        self, name: str, globals: Any = None, locals: Any = None, fromlist: Any = (), level: int = 0
    ) -> ModuleType:
        if level:
            name = importlib.util.resolve_name("." * level + name, globals["__package__"])
        package = name.partition(".")[0]
        if package not in self.packages:
            return builtins.__import__(name, globals, locals, fromlist)
        module = self.load(name)
        for member in fromlist or ():
            if not hasattr(module, member) and _find(f"{name}.{member}", module):
                setattr(module, member, self.load(f"{name}.{member}"))
        return module if fromlist else self.load(package)


def _find(name: str, parent: ModuleType | None) -> ModuleSpec | None:
    path = getattr(parent, "__path__", None)
    if parent and path is None:
        return None
    return next(filter(None, (finder.find_spec(name, path) for finder in sys.meta_path)), None)
