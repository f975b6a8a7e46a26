"""A search for a failing seed, and then the replay of its fewest faults."""

import os
import re
import shlex
from dataclasses import replace

from ._driver import Driver, Outcome
from ._failures import SimulationError
from ._settings import settings

__tracebackhide__ = True
_FAILED, _ERRORS_MAX = 1, 8
_DIFFERS = "is not deterministic"


def run(driver: Driver, options: list[str], seeds: range, name: str) -> Outcome:
    """Raises the error of a failing run."""
    if token := settings.replay or os.environ.get("KAHUNA_REPLAY", "").strip():
        return _replay(driver, options, token, name)
    span = f"{seeds.start}..{seeds.stop - 1}"
    outcome = _search(driver, options, span)
    if _DIFFERS in outcome.text and outcome.created_files:
        # A library may create a cache or an id at its first use, which all later runs find.
        outcome.text += f"\nA run has created the file {outcome.created_files[0]}."
        if _DIFFERS not in (again := _search(driver, options, span)).text:
            outcome = again
    if outcome.status == _FAILED and (found := re.fullmatch(r"replay: (\S+)", outcome.text)):
        conclude(_replay(driver, options, found[1], name))
        raise SimulationError(f"the test is not deterministic: {found[1]} failed only once")
    return outcome


def _search(driver: Driver, options: list[str], seeds: str) -> Outcome:
    if requested := (settings.seeds or os.environ.get("KAHUNA_SEEDS") or "").strip():
        if not re.fullmatch(r"0*[1-9]\d*|\d+\.\.\d+", requested):
            raise SimulationError(
                f"the seeds are {requested!r}; pass a count, or a range such as 1..10"
            )
        seeds = f"1..{requested}" if requested.isdigit() else requested
    options = [*options, f"--seeds={seeds}"]
    options += ["--twin"] * settings.twin + ["--minimize-limit=0"] * (not settings.minimize)
    return replace(driver, jobs=settings.jobs).run(options)


def _replay(driver: Driver, options: list[str], token: str, name: str) -> Outcome:
    line, test_id = f"KAHUNA_REPLAY={token}", settings.test_id()
    if test_id:
        faults = [f"--kahuna-faults={settings.faults}"] if settings.faults else []
        line = shlex.join(
            [
                "pytest",
                test_id,
                f"--kahuna-replay={token}",
                *faults,
                *settings.pytest_options(),
            ]
        )
    if os.environ.get("PYTHONHASHSEED", "").isdigit():
        line = f"PYTHONHASHSEED={os.environ['PYTHONHASHSEED']} {line}"
    page = re.sub(r"[^\w.-]+", "-", test_id or name).strip("-.")[-200:] + ".html"
    options = [*options, f"--replay={token}", f"--replay-line={line}"]
    path = os.path.abspath(os.path.join(settings.reports, page))
    try:
        os.makedirs(settings.reports, exist_ok=True)
        open(path, "w").close()
        options.append(f"--report={path}")
    except OSError as error:  # the failure matters more
        print(f"the report cannot be written: {error}")
    outcome = replace(driver, plan=replace(driver.plan, is_replay=True)).run(options)
    if outcome.status != _FAILED or not outcome.failure:
        return outcome
    report = "\n" + outcome.text.partition("\n")[2].strip()
    report += "".join(f"\nWarning: {text}." for text in sorted(outcome.warnings))
    outcome.failure.add_note(report)
    raise outcome.failure


def conclude(outcome: Outcome) -> None:
    warnings = [f"Warning: {text}." for text in sorted(outcome.warnings)]
    if outcome.status != 0:
        text = outcome.text or f"kahuna sim has exited with {outcome.status}"
        raise SimulationError("\n".join([text, *warnings]))
    errors = {text: name for name, text in outcome.endings.items() if text}
    warnings += [
        f"Warning: {name} has returned in no seed: {text}" for text, name in errors.items()
    ]
    counts = [f"{count} {error}" for error, count in outcome.frequent_errors()[:_ERRORS_MAX]]
    endings = [f"Errors that ended processes: {', '.join(counts)}."] if counts else []
    settings.show_summary("\n".join([outcome.text, *endings, *warnings]))
