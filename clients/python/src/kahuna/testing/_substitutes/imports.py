"""An import during a run has the effect of an import before it.

A library draws no random numbers of the run, so later runs can start with it loaded. A module of
the application loads on the test's machine, so that no crash leaves it half done.
"""

import importlib
import sys
import threading
from concurrent.futures import Future
from contextlib import suppress
from importlib.machinery import PathFinder
from random import Random
from types import ModuleType
from typing import Any

from .._kernel import Thread, current
from .._origins import is_library
from .entropy import seed_numpy
from .patching import adapt_libraries, adapts, replaces

__tracebackhide__ = True
preloadable: list[str] = []


def _is_of_library(package: str) -> bool:
    if package in sys.stdlib_module_names:
        return True
    spec = getattr(sys.modules.get(package), "__spec__", None) or PathFinder.find_spec(package)
    paths = [spec.origin or "", *(spec.submodule_search_locations or ())] if spec else ["<"]
    return any(map(is_library, paths))


@replaces(vars(importlib)["_bootstrap"], "_find_and_load")
def _import(thread: Thread, original: Any, name: str, *args: Any) -> Any:
    package = name.partition(".")[0]
    if name in sys.modules:
        return original(name, *args)
    if _is_of_library(package):
        return _import_library(thread, original, name, *args)
    if thread.machine.number == 0 or thread.imports:
        return original(name, *args)
    module: Future[Any] = Future()

    def load() -> None:
        try:
            module.set_result(original(name, *args))
        except BaseException as error:  # noqa: BLE001
            module.set_exception(error)

    thread.kernel.start(thread.kernel.machines[0], threading.Thread(name="import"), load)
    return module.result()


def _import_library(thread: Thread, original: Any, name: str, *args: Any) -> Any:
    machine, last_id = thread.machine, thread.kernel.last_id
    generators = machine.entropy, machine.random
    machine.entropy = machine.random = Random(name)
    thread.imports += 1
    try:
        module = original(name, *args)
    finally:
        thread.imports -= 1
        machine.entropy, machine.random = generators
    adapt_libraries()
    if name == "numpy.random":
        seed_numpy()
    # A package's inner modules may read settings that the test has made.
    is_plain = "." not in name or name.partition(".")[0] in sys.stdlib_module_names
    if is_plain and last_id == thread.kernel.last_id:
        preloadable.append(name)
    return module


@adapts("kombu.common")
def _hide_addresses(module: ModuleType) -> None:
    """Celery names its reply queues after id(), which differs between runs."""

    def number_of(value: object) -> Any:
        return current().machine.copy_of(value, lambda _: current().kernel.new_id())

    vars(module)["id"] = number_of


def preload(names: list[str]) -> None:
    for name in names:
        with suppress(Exception):  # the run imports it again, and shows the error
            importlib.import_module(name)
    adapt_libraries()
