"""Celery's workers keep their state in the globals of modules, so each process gets its own values.

Only known names are swapped. Other libraries pair such a global with state that stays shared.
"""

from functools import partial
from types import ModuleType
from typing import Any

from .._kernel import Machine, on_switch
from .patching import adapts

_GLOBALS = {
    "celery._state": ("_task_join_will_block",),
    "celery.worker.state": ("should_stop", "should_terminate"),
    "kombu.asynchronous.hub": ("_current_loop",),
    "kombu.common": ("_node_id",),
}


def _swap(members: dict[str, Any], first: dict[str, Any], old: Machine, new: Machine) -> None:
    old.copy_of(first, dict).update({name: members[name] for name in first})
    members.update(new.copy_of(first, dict))


@adapts(*_GLOBALS)
def _separate(module: ModuleType) -> None:
    first = {name: getattr(module, name) for name in _GLOBALS[module.__name__]}
    on_switch.append(partial(_swap, vars(module), first))
