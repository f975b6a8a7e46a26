"""Draws latency against load, beside etcd.

The clusters are those of `compare`. Each point is a closed loop of so many connections, at the medians of its rounds.
"""

import importlib
import statistics
import sys
from argparse import ArgumentParser
from pathlib import Path
from typing import Any

from harness.packages import python_packages

from .. import options, servers
from ..bench import Bench
from ..loads import etcd_load, etcd_load_program, kahuna_bench, title_of
from ..rounds import Sample, column

WORKLOADS = {"put": "durable put", "get": "linearizable get"}
Points = list[dict[str, list[Sample]]]  # the samples of each system, by rising load


def declare(parser: ArgumentParser) -> None:
    options.add_program(parser)
    parser.add_argument(
        "--connections", type=options.count, nargs="+", default=[1, 4, 16, 64, 256], help="(1 4 16 64 256)"
    )
    parser.add_argument("--chart", type=Path, default="latency.svg", help="an SVG file (%(default)s)")
    options.add_keys(parser)
    options.add_etcd(parser)
    options.add_rounds(parser, 4)
    options.add_servers(parser)


def draw(axes: Any, title: str, points: Points) -> None:
    for name, colour in zip(points[0], ("#666666", "#0072b2", "#d55e00")):
        rates, p50, p99 = (
            [statistics.median(column(point[name], figure)) / 1000 for point in points]
            for figure in ("rate", "p50_us", "p99_us")
        )
        axes.plot(rates, p50, "o-", color=colour, label=name)
        axes.plot(rates, p99, ".:", color=colour)
    axes.set(title=title, xlabel="thousand requests a second", ylabel="ms: p50 solid, p99 dotted", yscale="log", xlim=0)
    axes.yaxis.set_major_formatter("{x:g}")
    axes.grid(alpha=0.3)


def measure(bench: Bench) -> None:
    given = bench.options
    if not given.chart.parent.is_dir():
        raise options.Failure(f"--chart {given.chart}: name a file in a directory that exists")
    sys.path.insert(0, str(python_packages(options.BUILD / "bench/packages", "matplotlib==3.11.2")))
    importlib.import_module("matplotlib").rcParams.update({"svg.fonttype": "none", "svg.hashsalt": "kahuna"})
    chart = importlib.import_module("matplotlib.figure").Figure(figsize=(10, 4), layout="constrained")
    etcd_load_program(given)
    etcd, kahuna = servers.etcd(bench), servers.Kahuna(bench, protocols=["etcd"])
    for axes, (workload, title) in zip(chart.subplots(1, len(WORKLOADS)), WORKLOADS.items()):
        draw(
            axes,
            title,
            [
                bench.compare(
                    title_of(workload, count),
                    {
                        "etcd": etcd_load(given, etcd, workload, "--connections", count),
                        "Kahuna": kahuna_bench(given, kahuna, workload, "--connections", count),
                        "Kahuna by etcd's protocol": etcd_load(given, kahuna, workload, "--connections", count),
                    },
                )
                for count in sorted(given.connections)
            ],
        )
    chart.legend(*chart.axes[0].get_legend_handles_labels(), loc="outside upper center", ncols=3, frameon=False)
    chart.savefig(given.chart, format="svg", metadata={"Date": None})
    print(f"chart: {given.chart}")
