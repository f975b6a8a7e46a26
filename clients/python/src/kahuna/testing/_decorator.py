"""The decorator: a search for a failing seed, and then the replay of its fewest faults."""

import functools
import inspect
import os
import re
import shlex
from collections.abc import Callable, Iterable
from contextlib import redirect_stdout
from dataclasses import dataclass, replace
from typing import Any, overload

from ._driver import Driver, Outcome
from ._failures import SimulationError
from ._substitutes import substitutes

__tracebackhide__ = True
Test = Callable[..., Any]
_FAILED = 1


@dataclass
class Settings:
    """Those of the command line. The plugin for pytest sets them."""

    seeds: str | None = None
    replay: str | None = None
    faults: str | None = None
    twin: bool = False
    minimize: bool = True
    jobs: int = 1
    reports: str = "kahuna-reports"
    test_id: str | None = None
    show_progress: Callable[[str], None] = lambda text: None
    show_summary: Callable[[str], None] = print


settings = Settings()


@overload
def simulate(test: Test, /) -> Callable[..., None]: ...


@overload
def simulate(
    *,
    seeds: int | range = ...,
    nodes: int = ...,
    faults: bool | str | Iterable[str] = ...,
    tolerate: Iterable[type[BaseException]] = ...,
) -> Callable[[Test], Callable[..., None]]: ...


def simulate(
    test: Test | None = None,
    /,
    *,
    seeds: int | range = 200,
    nodes: int = 3,
    faults: bool | str | Iterable[str] = True,
    tolerate: Iterable[type[BaseException]] = (),
) -> Any:
    """Calls the test afresh for each seed, with a Simulation as its parameter `sim`.

    Args:
        seeds: how many, from 1 on; or a range.
        nodes: of the cluster, 1 to 7.
        faults: the kinds that may strike; True draws among all, and False allows none.
        tolerate: further errors that only end a process, as Unavailable does.
    """
    span = range(1, seeds + 1) if isinstance(seeds, int) else seeds
    if not isinstance(span, range) or not span or span.step != 1 or span.start < 0:
        raise SimulationError(f"seeds is {seeds!r}; pass a number above 0, or a range")
    if isinstance(faults, bool):
        faults = "on" if faults else "off"
    kinds = faults if isinstance(faults, str) else ",".join(faults) or "off"
    tolerated: Any = (tolerate,) if isinstance(tolerate, type) else tuple(tolerate)

    def decorate(test: Test) -> Callable[..., None]:
        signature = inspect.signature(test) if callable(test) else None
        if not signature or "sim" not in signature.parameters:
            raise SimulationError("write @simulate(seeds=200) above a test with the parameter sim")
        others = signature.replace(
            parameters=[each for each in signature.parameters.values() if each.name != "sim"]
        )

        @functools.wraps(test)
        def run(*args: Any, **kwargs: Any) -> None:
            driver = Driver(
                lambda sim: test(*args, sim=sim, **kwargs), tolerated, settings.show_progress
            )
            options = [f"--nodes={nodes}", f"--faults={settings.faults or kinds}"]
            replay = settings.replay or os.environ.get("KAHUNA_REPLAY", "").strip()
            with substitutes():
                if replay:
                    _replay(driver, options, replay, test.__name__)
                elif found := _search(driver, options, f"{span.start}..{span.stop - 1}"):
                    _replay(driver, options, found, test.__name__)
                    raise SimulationError(
                        f"the test is not deterministic: {found} failed only once"
                    )

        vars(run)["__signature__"] = others
        return run

    return decorate if test is None else decorate(test)


def _search(driver: Driver, options: list[str], seeds: str) -> str | None:
    """Returns the token of a failing run."""
    if requested := (settings.seeds or os.environ.get("KAHUNA_SEEDS") or "").strip():
        if not re.fullmatch(r"0*[1-9]\d*|\d+\.\.\d+", requested):
            raise SimulationError(
                f"the seeds are {requested!r}; pass a count, or a range such as 1..10"
            )
        seeds = f"1..{requested}" if requested.isdigit() else requested
    options = [*options, f"--seeds={seeds}"]
    options += ["--twin"] * settings.twin + ["--minimize-limit=0"] * (not settings.minimize)
    # Only the replay shows what the test prints.
    with open(os.devnull, "w") as nowhere, redirect_stdout(nowhere):
        outcome = replace(driver, jobs=settings.jobs).run(options)
    if outcome.status == _FAILED and (found := re.fullmatch(r"replay: (\S+)", outcome.text)):
        return found[1]
    _conclude(outcome)
    return None


def _replay(driver: Driver, options: list[str], token: str, name: str) -> None:
    line = f"KAHUNA_REPLAY={token}"
    if settings.test_id:
        faults = [f"--kahuna-faults={settings.faults}"] if settings.faults else []
        line = shlex.join(["pytest", settings.test_id, f"--kahuna-replay={token}", *faults])
    page = re.sub(r"[^\w.-]+", "-", settings.test_id or name).strip("-.")[-200:] + ".html"
    options = [*options, f"--replay={token}", f"--replay-line={line}"]
    path = os.path.abspath(os.path.join(settings.reports, page))
    try:
        os.makedirs(settings.reports, exist_ok=True)
        open(path, "w").close()
        options.append(f"--report={path}")
    except OSError as error:  # the failure matters more
        print(f"the report cannot be written: {error}")
    outcome = replace(driver, is_replay=True).run(options)
    if outcome.status != _FAILED or not outcome.failure:
        return _conclude(outcome)
    report = "\n" + outcome.text.partition("\n")[2].strip()
    if add_note := getattr(outcome.failure, "add_note", None):
        add_note(report)
        raise outcome.failure
    raise AssertionError(outcome.text) from outcome.failure  # Python 3.10


def _conclude(outcome: Outcome) -> None:
    if outcome.status != 0:
        raise SimulationError(outcome.text or f"kahuna sim has exited with {outcome.status}")
    settings.show_summary(outcome.text)
