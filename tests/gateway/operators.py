#!/usr/bin/env python3
"""The figures that three nodes report to their operators agree with the requests they got, also while a node is down.

    operators.py KAHUNA DEPLOY

KAHUNA is the program, DEPLOY the folder whose dashboard and alert rules must name metrics that there are.
"""

import collections
import contextlib
import json
import os
import pathlib
import re
import subprocess
import sys
import urllib.error
import urllib.request

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import TIMEOUT_S, Cluster, spawn, until

SAMPLE = re.compile(r"([a-z_]+)(?:\{(.*)\})? ([0-9.e+-]+)")
LABEL = re.compile(r'([a-z]+)="((?:[^"\\]|\\.)*)"')


def get(port, path):
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=TIMEOUT_S) as answer:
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
            found[name] = {}  # a node without TLS has no sample of a certificate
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


def compare_under_load(cluster, up):
    """Compares /metrics and the dashboard's data with `kahuna status` and `kahuna bench`. The first `up` nodes run."""
    ports, names = cluster.ports("http")[:up], ["n1", "n2", "n3"][:up]
    connect = ["--json", "--endpoints", cluster.nodes[0].address()]
    load = [cluster.program, "bench", "--workload", "put", "--connections", "8", "--warmup", "0", *connect]

    def by_name(nodes):
        return {node["status"]["name"]: node["status"] for node in nodes if "status" in node}

    def dashboard():
        shown = {}

        def is_whole():
            nodes = json.loads(get(ports[0], "/dashboard/summary")[1])["nodes"]
            shown.clear()
            shown.update(by_name(nodes))
            return len(nodes) == 3 and sorted(shown) == names

        until("the dashboard shows which nodes are up", is_whole)
        return shown

    def roles(nodes):
        return {
            name: (
                sum(each["role"] == "leader" for each in status["partitions"]),
                sum(peer["connected"] for peer in status["peers"]),
            )
            for name, status in nodes.items()
        }

    def roles_agree():
        status = by_name(json.loads(subprocess.check_output([cluster.program, "status", *connect])))
        scraped = {
            name: (total([port], "kahuna_partitions", role="leader"), total([port], "kahuna_peer_connected"))
            for name, port in zip(names, ports)
        }
        return roles(status) == roles(dashboard()) == scraped and sum(leads for leads, _ in scraped.values()) == len(
            status["n1"]["partitions"]
        )

    def requests(**labels):
        return total(ports, "kahuna_request_duration_seconds_count", protocol="native", outcome="ok", **labels)

    until("all partitions are led", roles_agree)
    before = requests(operation="set")
    bench = spawn([*load, "--stages", "--duration", "600"], stdout=subprocess.PIPE)
    try:
        until("load", lambda: requests(operation="set") > before + 2000)
        # Leaders may move between two looks.
        until("status, dashboard and /metrics agree on leaders and peers", roles_agree)
        least = requests()
        shown = sum(
            each["ok"] for status in dashboard().values() for each in status["requests"] if each["protocol"] == "native"
        )
        expect(f"the dashboard's {shown} requests lie between two scrapes", True, least <= shown <= requests())
    finally:
        bench.terminate()
    counted = json.loads(bench.communicate()[0])
    wanted, scraped = counted["operations"], requests(operation="set") - before
    # The bench does not count the puts that are under way at its end.
    if not wanted <= scraped <= wanted + 16 + counted["unknown"]:
        sys.exit(f"bench counted {wanted} puts, the nodes {scraped}")

    expect("nodes with stages", names, counted["stages"]["nodes"])
    expect("nodes without", ["n3"][: 3 - up], counted["stages"]["left_out"])
    stages = counted["stages"]["since_received_us"]
    expect(
        "stages", ["proposed", "queued", "writing", "synced", "followed", "committed", "applied", "sent"], list(stages)
    )
    for name, stage in stages.items():
        # The cluster writes a little itself, and a leader that steps down forgets the writes under way.
        expect(f"{name}: {stage} is about {wanted} puts", True, 0.9 * wanted <= stage["count"] <= 1.25 * wanted)
        expect(
            f"/metrics has {name}", True, total(ports, "kahuna_write_stage_seconds_count", stage=name) >= stage["count"]
        )
    means = [stages[name]["mean"] for name in ("proposed", "writing", "synced")]
    expect("the order of stages", sorted(means), means)


def main():
    program, deploy = sys.argv[1:3]
    cluster = Cluster(program, protocols=["http"])
    http = cluster.ports("http")

    def wait(port, path, wanted):
        def answer():
            status, text = get(port, path)
            return status == wanted and text

        return until(f"{path} of port {port} answers {wanted}", answer, ignoring=(OSError,))

    with contextlib.closing(cluster):
        # One node alone lives, is not ready, and says why.
        cluster.nodes[0].start()
        expect("/livez", "ok\n", wait(http[0], "/livez", 200))
        expect("a reason", True, "founded" in wait(http[0], "/readyz", 503))
        cluster.start()
        for port in http:
            wait(port, "/readyz", 200)

        compare_under_load(cluster, 3)
        until(
            "pings to both peers",
            lambda: all(total(http[:1], "kahuna_peer_round_trip_seconds_sum", peer=peer) > 0 for peer in ("n2", "n3")),
        )
        cluster.run("backup", "schedule", cluster.directory / "backups", "--every=1h", "--keep=1", "--timeout=60")
        until("the metrics of backups", lambda: "kahuna_backup_age_seconds" in metrics(http[0]))
        known = metrics(http[0])
        text = "".join(
            open(os.path.join(deploy, folder, name)).read()
            for folder in ("prometheus", "grafana")
            for name in os.listdir(os.path.join(deploy, folder))
        )
        for name in sorted(set(re.findall(r"kahuna_[a-z_]+", text))):
            expect(f"{name}, which {deploy} names, is a metric", True, name in known)

        # One is down: the others lead all, and say that it is gone.
        cluster.nodes[2].kill()
        until("n3 is missed", lambda: total(http[:2], "kahuna_peer_connected", peer="n3") == 0)
        compare_under_load(cluster, 2)
        wait(http[0], "/readyz", 200)
        cluster.check()
    print("operators: the figures agree with the requests")


if __name__ == "__main__":
    main()
