"""The file of budgets, and the comparison of counts with it."""

import re
from dataclasses import dataclass, field

# By operation and then by count, for one call.
Table = dict[str, dict[str, float]]

TOLERANCE = 0.02
# The parts of the toolchain on which a count depends. The other counts hold everywhere.
DEPENDS_ON = {
    "instructions": ("compiler", "libraries", "valgrind"),
    "allocations": ("compiler", "libraries"),
    "allocated_bytes": ("compiler", "libraries"),
    "copied_bytes": ("compiler", "libraries"),
}
HEADING = "# The cost of one operation. `./dev cost --record` writes this file; README.md explains it."


@dataclass
class Budgets:
    toolchain: dict[str, str] = field(default_factory=dict)
    table: Table = field(default_factory=dict)


def format_number(value: float) -> str:
    return f"{value:,.0f}" if value >= 1000 else f"{value:.4g}"


def format_table(table: Table) -> str:
    columns = list(dict.fromkeys(name for row in table.values() for name in row))
    lines = [["operation", *columns]]
    lines += [
        [operation, *(format_number(row[name]) if name in row else "-" for name in columns)]
        for operation, row in table.items()
    ]
    first, *widths = (max(map(len, column)) for column in zip(*lines))
    return "\n".join("  ".join([name.ljust(first), *map(str.rjust, cells, widths)]) for name, *cells in lines)


def format_budgets(budgets: Budgets) -> str:
    toolchain = [f"{part}: {value}" for part, value in budgets.toolchain.items()]
    return "\n".join([HEADING, *toolchain, "", format_table(budgets.table), ""])


def parse_budgets(text: str) -> Budgets:
    """Reads the output of format_budgets(). Raises ValueError for a malformed line."""
    budgets = Budgets()
    columns: list[str] = []
    for number, line in enumerate(text.splitlines(), 1):
        if not line.strip() or line.startswith("#"):
            continue
        name, *cells = line.split()
        if name.endswith(":"):
            budgets.toolchain[name[:-1]] = " ".join(cells)
        elif name == "operation":
            columns = cells
        elif len(cells) == len(columns) > 0 and all(re.fullmatch(r"-|\d[\d,]*(\.\d+)?(e-\d+)?", c) for c in cells):
            budgets.table[name] = {
                column: float(cell.replace(",", "")) for column, cell in zip(columns, cells) if cell != "-"
            }
        else:
            raise ValueError(f"line {number} of the budgets needs a number in each column; restore the file from git")
    return budgets


def incomparable(recorded: dict[str, str], present: dict[str, str]) -> dict[str, str]:
    """The counts that the present toolchain cannot check, each with the reason."""
    reasons: dict[str, str] = {}
    for count, parts in DEPENDS_ON.items():
        for part in parts:
            if recorded.get(part) != present[part]:
                reasons.setdefault(count, f"recorded with {part} '{recorded.get(part)}', not '{present[part]}'")
    return reasons


def compare(measured: Table, budgets: Table) -> tuple[list[str], list[str]]:
    """Describes the counts that fail, and those that are well below their budgets."""
    failures, gains = [], []
    for operation, row in measured.items():
        for count, value in row.items():
            budget = budgets.get(operation, {}).get(count)
            found = f"{operation}: {count} {format_number(value)}"
            if budget is None:
                failures.append(f"{found} has no budget")
            elif value > budget * (1 + TOLERANCE):
                excess = f"{100 * (value / budget - 1):.1f} % " if budget else ""
                failures.append(f"{found} is {excess}over the budget of {format_number(budget)}")
            elif value < budget * (1 - TOLERANCE):
                gains.append(
                    f"{found} is {100 * (1 - value / budget):.1f} % below the budget of {format_number(budget)}"
                )
    return failures, gains
