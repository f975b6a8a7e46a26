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


def eventually(what, holds):
    until = time.time() + 60
    while not holds():
        if time.time() > until:
            sys.exit(f"never seen: {what}")
        time.sleep(0.1)


def compare_under_load(cluster, up):
    """Compares /metrics and the dashboard's data with `kahuna status` and `kahuna bench`. The first `up` nodes run."""
    ports, names = cluster.ports[:up], ["n1", "n2", "n3"][:up]
    connect = ["--json", "--endpoints", f"127.0.0.1:{cluster.peers[0]}"]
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

        eventually("the dashboard shows which nodes are up", is_whole)
        return shown

    def roles(nodes):
        return {name: (sum(each["role"] == "leader" for each in status["partitions"]),
                       sum(peer["connected"] for peer in status["peers"])) for name, status in nodes.items()}

    def roles_agree():
        status = by_name(json.loads(subprocess.check_output([cluster.program, "status", *connect])))
        scraped = {name: (total([port], "kahuna_partitions", role="leader"), total([port], "kahuna_peer_connected"))
                   for name, port in zip(names, ports)}
        return (roles(status) == roles(dashboard()) == scraped
                and sum(leads for leads, _ in scraped.values()) == len(status["n1"]["partitions"]))

    def requests(**labels):
        return total(ports, "kahuna_request_duration_seconds_count", protocol="native", outcome="ok", **labels)

    eventually("all partitions are led", roles_agree)
    before = requests(operation="set")
    bench = subprocess.Popen([*load, "--stages", "--duration", "600"], stdout=subprocess.PIPE)
    try:
        eventually("load", lambda: requests(operation="set") > before + 2000)
        # Leaders may move between two looks.
        eventually("status, dashboard and /metrics agree on leaders and peers", roles_agree)
        least = requests()
        shown = sum(each["ok"] for status in dashboard().values() for each in status["requests"] if each["protocol"] == "native")
        expect(f"the dashboard's {shown} requests lie between two scrapes", True, least <= shown <= requests())
    finally:
        bench.terminate()
    counted = json.loads(bench.communicate()[0])
    wanted, scraped = counted["operations"], requests(operation="set") - before
    # The bench does not count the puts that are under way at its end.
    if not wanted <= scraped <= wanted + 16 + counted["unknown"]:
        sys.exit(f"bench counted {wanted} puts, the nodes {scraped}")

    expect("nodes with stages", names, counted["stages"]["nodes"])
    expect("nodes without", ["n3"][:3 - up], counted["stages"]["left_out"])
    stages = counted["stages"]["since_received_us"]
    expect("stages", ["proposed", "queued", "writing", "synced", "followed", "committed", "applied", "sent"], list(stages))
    for name, stage in stages.items():
        # The cluster writes a little itself, and a leader that steps down forgets the writes under way.
        expect(f"{name}: {stage} is about {wanted} puts", True, 0.9 * wanted <= stage["count"] <= 1.25 * wanted)
        expect(f"/metrics has {name}", True, total(ports, "kahuna_write_stage_seconds_count", stage=name) >= stage["count"])
    means = [stages[name]["mean"] for name in ("proposed", "writing", "synced")]
    expect("the order of stages", sorted(means), means)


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

        compare_under_load(cluster, 3)
        eventually("pings to both peers", lambda: all(
            total(http[:1], "kahuna_peer_round_trip_seconds_sum", peer=peer) > 0 for peer in ("n2", "n3")))
        subprocess.run([program, "backup", "schedule", f"{cluster.place}/backups", "--every=1h", "--keep=1", "--timeout=60",
                        f"--endpoints=127.0.0.1:{cluster.peers[0]}"], stdout=subprocess.DEVNULL, check=True)
        eventually("the metrics of backups", lambda: "kahuna_backup_age_seconds" in metrics(http[0]))
        known = metrics(http[0])
        text = "".join(open(os.path.join(deploy, folder, name)).read()
                       for folder in ("prometheus", "grafana") for name in os.listdir(os.path.join(deploy, folder)))
        for name in sorted(set(re.findall(r"kahuna_[a-z_]+", text))):
            expect(f"{name}, which {deploy} names, is a metric", True, name in known)

        # One is down: the others lead all, and say that it is gone.
        cluster.kill(2)
        eventually("n3 is missed", lambda: total(http[:2], "kahuna_peer_connected", peer="n3") == 0)
        compare_under_load(cluster, 2)
        wait(http[0], "/readyz", 200)
    finally:
        cluster.end()
    print("operators: what the nodes tell agrees with what was asked of them")


if __name__ == "__main__":
    main()
