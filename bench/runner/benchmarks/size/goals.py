"""The table of figures beside their goals."""

import math
import statistics

from ...results import Results, note, print_rows
from ...rounds import ratio

Pairs = list[tuple[float, float]]  # a baseline and a value for each round


def show(value: float, unit: str) -> str:
    if not math.isfinite(value):
        return "timed out"
    return f"{value:,.0f} {unit}" if value >= 100 else f"{value:.3g} {unit}"


class Goals:
    """An infinite figure means no answer in time. A missed goal fails the run."""

    def __init__(self, results: Results) -> None:
        self.results = results
        self.rows = [["", "measured", "baseline", "ratio", "goal", ""]]

    def add(self, cells: list[str], goal: str, met: bool, **figures: object) -> None:
        self.results.failed |= not met
        self.results.figures[cells[0]] = {**figures, "goal": goal, "met": met}
        self.rows.append([*cells, goal, "MISSED" if not met else "met" if goal else ""])
        note("  ".join(filter(None, self.rows[-1])))

    def ratio(self, name: str, pairs: Pairs, unit: str, most: float = 0, least: float = 0) -> None:
        """The medians, and the median of the rounds' ratios. Without a bound there is no goal."""
        baselines, values = zip(*pairs, strict=True)
        its, goal = ratio(values, baselines), f"<= {most:.2g}" if most else f">= {least:.2g}" if least else ""
        met = not goal or (math.isfinite(its.median) and least <= its.median <= (most or math.inf))
        cells = [
            name,
            *(show(statistics.median(each), unit) for each in (values, baselines)),
            f"{its if pairs[1:] else its.median:.2f}",
        ]
        self.add(cells, goal, met, values=values, baselines=baselines, unit=unit, ratio=its)

    def value(self, name: str, value: float, unit: str, most: float = 0) -> None:
        met = math.isfinite(value) and value <= (most or math.inf)
        self.add([name, show(value, unit), "", ""], f"<= {most:g} {unit}" if most else "", met, value=value, unit=unit)

    def print(self) -> None:
        print_rows(self.rows)
