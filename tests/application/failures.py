"""The tests of the Python driver share these functions."""

from collections.abc import Callable
from typing import Any

import pytest
from kahuna.testing import Simulation, simulate


def failure_of(test: Callable[[Simulation], Any], **options: Any) -> str:
    with pytest.raises(BaseException) as caught:
        simulate(**{"seeds": 3} | options)(test)()
    notes = getattr(caught.value, "__notes__", [])
    return "\n".join([f"{caught.type.__name__}: {caught.value}", *notes])


def run_alone(function: Callable[..., Any]) -> Callable[[Simulation], None]:
    def test(sim: Simulation) -> None:
        sim.spawn(function)
        sim.run()

    return test


def results_of(function: Callable[[], Any], copies: int = 1, **options: Any) -> list[Any]:
    """Of each process in each seed, without faults. Every process must return."""
    results: list[list[Any]] = []

    @simulate(**{"seeds": 1, "faults": False, "results": results} | options)
    def test(sim: Simulation) -> list[Any]:
        processes = [sim.spawn(function) for _ in range(copies)]
        sim.spawn(lambda db: db.get("any"))
        sim.run()
        assert [each.error for each in processes] == [None] * copies
        return [each.result for each in processes]

    test()
    return [result for seed in results for result in seed]
