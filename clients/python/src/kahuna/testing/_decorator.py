"""The decorator of a simulated test."""

import functools
import inspect
import sys
from collections.abc import Callable, Iterable
from typing import Any, overload

from ._failures import SimulationError
from ._fixtures import checks_inside
from ._hosts import Hosts, HostsOption
from ._kernel import Options
from ._settings import settings
from ._simulation import to_completion

__tracebackhide__ = True
Test = Callable[..., Any]


@overload
def simulate(test: Test, /) -> Callable[..., None]: ...


@overload
def simulate(
    *,
    seeds: int | range = ...,
    nodes: int = ...,
    faults: bool | str | Iterable[str] = ...,
    tolerate: Iterable[type[BaseException]] = ...,
    hosts: HostsOption = ...,
    results: list[Any] | None = ...,
    spec: str = ...,
    sql: str = ...,
) -> Callable[[Test], Callable[..., None]]: ...


def simulate(
    test: Test | None = None,
    /,
    *,
    seeds: int | range = 200,
    nodes: int = 3,
    faults: bool | str | Iterable[str] = True,
    tolerate: Iterable[type[BaseException]] = (),
    hosts: HostsOption = (),
    results: list[Any] | None = None,
    spec: str = "",
    sql: str = "serializable",
) -> Any:
    """Calls the test in a fork for each seed, with a Simulation as its parameter `sim`.

    Args:
        seeds: how many, from 1 on; or a range.
        nodes: of the cluster, 1 to 7.
        faults: the kinds that may strike; True draws among all, and False allows none.
        tolerate: further errors that only end a process, as Unavailable does.
        hosts: further names of the cluster, or a map such as {"cache:6380": "localhost:6379"}.
        results: if all seeds pass, it receives what the test has returned in each.
        spec: further choices of the simulator, such as "hours=48,engine=rocks".
        sql: the isolation level of SQLite's transactions; or "read committed", as in PostgreSQL.
    """
    span = range(1, seeds + 1) if isinstance(seeds, int) else seeds
    if not isinstance(span, range) or not span or span.step != 1 or span.start < 0:
        raise SimulationError(f"seeds is {seeds!r}; pass a number above 0, or a range")
    if isinstance(faults, bool):
        faults = "on" if faults else "off"
    kinds = faults if isinstance(faults, str) else ",".join(faults) or "off"
    tolerated: Any = (tolerate,) if isinstance(tolerate, type) else tuple(tolerate)
    names = Hosts(hosts, nodes)
    level = str(sql).lower().replace("_", " ")
    if level not in ("serializable", "read committed"):
        raise SimulationError(f"sql is {sql!r}; pass 'serializable' or 'read committed'")
    choices = Options(tolerated, names, reads_committed=level == "read committed")

    def decorate(test: Test) -> Callable[..., None]:
        signature = inspect.signature(test) if callable(test) else None
        if not signature or "sim" not in signature.parameters:
            raise SimulationError("write @simulate(seeds=200) above a test with the parameter sim")
        others = signature.replace(
            parameters=[each for each in signature.parameters.values() if each.name != "sim"]
        )

        if sys.platform == "linux":  # pytest loads this package on every system
            from . import _driver, _runs, _search
        position = list(signature.parameters).index("sim")
        kind = signature.parameters["sim"].kind

        @functools.wraps(test)
        def run(*args: Any, **kwargs: Any) -> None:
            if sys.platform != "linux":
                raise SimulationError("the simulator needs Linux; run this test in a container")

            def call(sim: object) -> Any:
                with checks_inside(test, args, kwargs):
                    if kind == inspect.Parameter.KEYWORD_ONLY or len(args) <= position:
                        return to_completion(test(*args, sim=sim, **kwargs))
                    return to_completion(test(*args[:position], sim, *args[position:], **kwargs))

            plan = _runs.Plan(call, choices, _driver.STALL_S, results is not None, settings.debug)
            options = [f"--nodes={nodes}", f"--faults={settings.faults or kinds}"]
            options += [f"--spec={spec}"] if spec else []
            driver = _driver.Driver(plan, settings.show_progress)
            outcome = _search.run(driver, options, span, test.__name__)
            _search.conclude(outcome)
            if results is not None:
                results.extend(outcome.results[seed] for seed in sorted(outcome.results))

        vars(run).update(__signature__=others, kahuna_hosts=names)
        return run

    return decorate if test is None else decorate(test)
