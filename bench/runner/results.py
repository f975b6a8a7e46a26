"""Prints tables and warnings, and collects them for the JSON file. Progress goes to standard error."""

import dataclasses
import json
import sys
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from .options import ROUND_S
from .rounds import Sample, Spread, column, mean_cpu_us, quotient, ratio

FOREIGN_CORES_MAX = 0.2  # the kernel's own threads use a little
COUNT_COLUMNS = {"switches": "switches", "packets": "packets", "writes": "disk writes", "disk_kb": "disk kB"}
EXTRA_COLUMNS = {**COUNT_COLUMNS, "busiest_thread": "busiest thread", "relay_cores": "relay's cores"}


def note(text: str) -> None:
    print(f"  {time.strftime('%T')} {text}", file=sys.stderr, flush=True)


def print_rows(rows: Sequence[Sequence[str]]) -> None:
    widths = [max(map(len, cells)) for cells in zip(*rows)]
    print()
    for name, *cells in rows:
        print(name.ljust(widths[0]), *map(str.rjust, cells, widths[1:]), sep="  ", flush=True)


class Results:
    def __init__(self) -> None:
        self.figures: dict[str, Any] = {}
        self.versions: dict[str, str] = {}
        self.warnings: list[str] = []
        self.failed = False

    def warn(self, text: str) -> None:
        """The end of the output repeats all warnings."""
        if text not in self.warnings:
            self.warnings.append(text)
            note(f"WARNING: {text}")

    def say(self, name: str, text: str, **figures: object) -> None:
        print(f"{name}: {text}", flush=True)
        self.figures[name] = figures

    def version(self, name: str, text: str) -> None:
        if self.versions.get(name) != text:
            print(f"{name}: {text}", flush=True)
        self.versions[name] = text

    def check_length(self, seconds: float) -> None:
        if seconds < ROUND_S:
            self.warn(f"these numbers are not figures: rounds below {ROUND_S:g} s only show that the benchmark runs")

    def check_requests(self, name: str, reports: Sequence[Mapping[str, Any]]) -> int:
        """Returns how many failed or have an unknown outcome."""
        failed, unknown = (sum(int(report[field]) for report in reports) for field in ("failed", "unknown"))
        if failed or unknown:
            self.failed = True
            self.warn(f"{name}: {failed} requests failed, and {unknown} have an unknown outcome")
        if not all(report["operations"] for report in reports):
            self.warn(f"{name}: a round ended before any request succeeded")
        return failed + unknown

    def latencies(self, name: str, report: Mapping[str, Any]) -> None:
        times = ", ".join(
            f"{each} {report['latency_us'][each] / 1000:.2f} ms" for each in ("p50", "p99", "p99.9", "max")
        )
        self.say(name, f"{report['operations']} puts, {self.check_requests(name, [report])} failed; {times}", **report)

    def table(self, title: str, series: Mapping[str, Sequence[Sample]], extra: Sequence[str] = ()) -> None:
        rows = [
            [
                title,
                "a second",
                "p50 us",
                "p99 us",
                "CPU us",
                "mean CPU",
                "failed",
                *(EXTRA_COLUMNS[each] for each in extra),
            ]
        ]
        self.figures[title] = {"loads": {}, "ratios": {}}
        for name, samples in series.items():
            its = {figure: Spread.of(column(samples, figure)) for figure in samples[0].figures()}
            mean, failed = (
                mean_cpu_us(samples),
                self.check_requests(f"{title}, {name}", [each.report for each in samples]),
            )
            self.figures[title]["loads"][name] = {**its, "mean_cpu_us": mean, "failed": failed, "rounds": samples}
            rows.append(
                [
                    name,
                    f"{its['rate']:,.0f}",
                    f"{its['p50_us'].median:,.0f}",
                    f"{its['p99_us'].median:,.0f}",
                    *([f"{its['cpu_us']:.1f}", f"{mean:.1f}"] if mean else ["-", "-"]),
                    str(failed),
                    *(f"{its[each].median:.2f}" for each in extra),
                ]
            )
            self.check_length(min(each.report["seconds"] for each in samples))
        print_rows(rows)
        cores = [each.foreign_cores for samples in series.values() for each in samples]
        if disturbed := sum(each > FOREIGN_CORES_MAX for each in cores):
            self.warn(
                f"{title}: other programs or virtual machines used up to {max(cores):.1f} cores, "
                f"in {disturbed} of {len(cores)} turns"
            )

    def ratios(self, title: str, series: Mapping[str, Sequence[Sample]], pairs: Sequence[tuple[str, str]]) -> None:
        """Follows the `table` with that title. Each pair names a load and its baseline."""
        rows = [["ratio", "rate", "p50", "p99", "CPU", "mean CPU"]]
        for name, baseline in pairs:
            its = {
                figure: ratio(column(series[name], figure), column(series[baseline], figure))
                for figure in ("rate", "p50_us", "p99_us", "cpu_us")
            }
            means = mean_cpu_us(series[name]), mean_cpu_us(series[baseline])
            self.figures[title]["ratios"][f"{name} / {baseline}"] = dict[str, object](its, mean_cpu_us=quotient(*means))
            rows.append(
                [
                    f"{name} / {baseline}",
                    f"{its['rate']:.2f}",
                    f"{its['p50_us']:.2f}",
                    f"{its['p99_us'].median:.2f}",
                    *([f"{its['cpu_us']:.3f}", f"{quotient(*means):.3f}"] if all(means) else ["-", "-"]),
                ]
            )
        if pairs:
            print_rows(rows)

    def write(self, path: Path, **context: object) -> None:
        text = json.dumps(
            context | vars(self), default=lambda it: vars(it) if dataclasses.is_dataclass(it) else str(it)
        )
        path.write_text(
            json.dumps(json.loads(text, parse_constant=lambda _: None), indent=1) + "\n"
        )  # JSON has no infinity
