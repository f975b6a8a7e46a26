#!/usr/bin/env python3
"""contended_upgrade.py KAHUNA: upgrades a cluster of the last release while 64 clients contend for ten keys."""

import json
import pathlib
import signal
import subprocess
import sys
import tempfile

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import TIMEOUT_S, Cluster, until
from released.mixed_upgrade import Upgrade
from released.programs import require_program
from released.releases import CURRENT_LEVEL, LAST

WORKLOADS = "txn", "txn-spread", "script", "transfer"


def start_bench(cluster: Cluster, workload: str) -> subprocess.Popen[str]:
    """Runs until SIGINT. All requests count, since there is no warm-up."""
    options = {"workload": workload, "keys": 10, "connections": 8, "duration": "1h", "warmup": 0, "timeout": TIMEOUT_S}
    flags = [f"--{name}={value}" for name, value in options.items()]
    bench = subprocess.Popen(cluster.command("bench", "--json", *flags), stdout=subprocess.PIPE, text=True)
    cluster.cleanups.enter_context(bench)
    cluster.cleanups.callback(bench.kill)
    return bench


def main() -> int:
    with tempfile.TemporaryDirectory(prefix="kahuna-released-") as scratch:
        old = require_program(LAST.commit, pathlib.Path(scratch))
        with Cluster(old, protocols=["redis", "etcd"], flags=["--partitions", 2, "--balance", "off"]) as cluster:
            benches = [(f"{each}, old client", start_bench(cluster, each)) for each in WORKLOADS]
            upgrade = Upgrade(cluster, pathlib.Path(sys.argv[1]).absolute(), loads=[])
            benches += [(f"{each}, new client", start_bench(cluster, each)) for each in WORKLOADS]
            upgrade.go_forward()
            until(f"all nodes have level {CURRENT_LEVEL}", lambda: upgrade.levels() == {CURRENT_LEVEL})
            for name, bench in benches:
                bench.send_signal(signal.SIGINT)
                report = json.loads(bench.communicate(timeout=TIMEOUT_S)[0])
                print(f"{name}: {report['ops_per_second']:.0f} a second", flush=True)
                assert report["ops_per_second"] > 0 and report["failed"] == report["unknown"] == 0, report
    return 0


if __name__ == "__main__":
    sys.exit(main())
