#!/usr/bin/env python3
"""The figures that three nodes tell their operators agree with the requests they got, also while a node is down.

    operators.py KAHUNA DEPLOY

KAHUNA is the program, DEPLOY the folder whose dashboard and alert rules must name metrics that there are.
"""
import collections
import json
import os
import re
import subprocess
import sys
import time
import urllib.error
import urllib.request

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from nodes import Cluster  # noqa: E402

SAMPLE = re.compile(r'([a-z_]+)(?:\{(.*)\})? ([0-9.e+-]+)')
LABEL = re.compile(r'([a-z]+)="((?:[^"\\]|\\.)*)"')


def get(port, path):
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=10) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


def metrics(port):
    """{name: {labels: value}}, checked for what Prometheus would refuse."""
    status, text = get(port, "/metrics")
    assert status == 200, text
    found, kinds = collections.defaultdict(dict), {}
    for line in text.splitlines():
        if line.startswith("# TYPE "):
            name, kind = line.split()[2:]
            assert name not in kinds, f"{name} is there twice"
            kinds[name] = kind
        elif not line.startswith("#"):
            match = SAMPLE.fullmatch(line)
            assert match, f"not a sample: {line}"
            labels = frozenset(LABEL.findall(match[2] or ""))
            assert labels not in found[match[1]], f"twice: {line}"
            found[match[1]][labels] = float(match[3])
            assert re.sub("_(bucket|sum|count)$", "", match[1]) in kinds or match[1] in kinds, line
    return found


def total(ports, name, **labels):
    wanted = set(labels.items())
    return sum(value for port in ports for its, value in metrics(port)[name].items() if wanted <= its)


def expect(what, wanted, found):
    if wanted != found:
        sys.exit(f"{what}: expected {wanted}, found {found}")


def main():
    program, deploy = sys.argv[1:3]
    cluster = Cluster(program)
    http = cluster.ports

    def wait(port, path, wanted):
        until = time.time() + 60
        while time.time() < until:
            try:
                status, text = get(port, path)
                if status == wanted:
                    return text
            except OSError:
                pass
            time.sleep(0.2)
        sys.exit(f"{path} of port {port} did not answer {wanted}")

    try:
        # One node alone lives, is not ready, and says why.
        cluster.start(0)
        expect("/livez", "ok\n", wait(http[0], "/livez", 200))
        expect("a reason", True, "founded" in wait(http[0], "/readyz", 503))
        cluster.start(1)
        cluster.start(2)
        for port in http:
            wait(port, "/readyz", 200)

        before = total(http, "kahuna_request_duration_seconds_count", protocol="native", operation="set")
        endpoints = ",".join(f"127.0.0.1:{port}" for port in cluster.peers)
        done = subprocess.run([program, "bench", "--json", "--workload", "put", "--connections", "8", "--warmup", "0",
                               "--duration", "2", "--endpoints", endpoints], capture_output=True, text=True, check=True)
        counted = json.loads(done.stdout.splitlines()[-1])
        after = total(http, "kahuna_request_duration_seconds_count", protocol="native", operation="set")
        wanted = counted["operations"]
        # Those at the very end are not counted by the bench.
        if not wanted <= after - before <= wanted + 16:
            sys.exit(f"bench counted {wanted} puts, the nodes {after - before}")

        def leaders(ports):
            return total(ports, "kahuna_partitions", role="leader")

        status = json.loads(subprocess.run([program, "status", "--json", "--endpoints", endpoints], capture_output=True,
                                           text=True, check=True).stdout.splitlines()[0])
        partitions = len(status[0]["status"]["partitions"])
        expect("leaders", partitions, leaders(http))
        known = metrics(http[0])
        text = "".join(open(os.path.join(folder, name)).read() for folder, _, names in os.walk(deploy) for name in names)
        for name in sorted(set(re.findall(r"kahuna_[a-z_]+", text))):
            expect(f"{name}, which {deploy} names, is a metric", True, name in known)

        # One is down: the others lead all, and say that it is gone.
        cluster.kill(2)
        until = time.time() + 30
        while leaders(http[:2]) != partitions or total(http[:2], "kahuna_peer_connected", peer="n3") != 0:
            if time.time() > until:
                sys.exit(f"{leaders(http[:2])} of {partitions} partitions are led")
            time.sleep(0.2)
        expect("/readyz", 200, get(http[0], "/readyz")[0])
    finally:
        cluster.end()
    print("operators: what the nodes tell agrees with what was asked of them")


if __name__ == "__main__":
    main()
