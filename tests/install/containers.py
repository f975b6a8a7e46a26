#!/usr/bin/env -S python3 -B
"""Runs the commands, variables and probes of the image, the compose file and the Kubernetes manifest, without containers."""

import json
import os
import pathlib
import shutil
import sys
import tempfile

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import reserve_range
from harness import run as attempt
from harness.packages import Missing, python_packages
from install.pods import CMD, ENTRYPOINT, ENV, HEALTHCHECK, VOLUME, Network, variables_of
from install.steps import BUILD, PLACE, SOURCE, run, start, until_success

try:
    sys.path.insert(0, str(python_packages(BUILD / "tests/install-pip", "PyYAML==6.0.5")))
except Missing as why:
    print(f"PyYAML is missing: {why}")
    sys.exit(77)

import yaml  # noqa: E402


def check(containers, volume, probes=(), founders=3, restores=False):
    """`containers` maps each host name to its arguments and variables. `probes` are (port, path)."""
    network = Network()
    environments = {
        host: network.environment(host, variables, {volume: PLACE / host})
        for host, (_, variables) in containers.items()
    }

    def start_all():
        nodes = []
        for host, (arguments, _) in containers.items():
            env = environments[host]
            assert env["KAHUNA_DATA"].startswith(str(PLACE)), "the data is outside the volume"
            (PLACE / host / "lost+found").mkdir(parents=True)
            nodes.append(start("env", *ENTRYPOINT, *(network.translate(host, word, {}) for word in arguments), env=env))
            if len(nodes) < min(len(containers), founders) and not os.path.exists(PLACE / "backups"):
                until_success(
                    "curl", "-f", env["KAHUNA_HTTP"] + "/livez", env=env
                )  # a waiting founder is alive, but not healthy
                run(*HEALTHCHECK, env=env, status=1)
        return nodes

    def serve(nodes, done):
        for count, (host, env) in enumerate(environments.items(), done + 1):
            until_success(*HEALTHCHECK, env=env)
            for port, path in probes:
                until_success("curl", "-f", network.translate(host, f"{host}:{port}{path}", {}), env=env)
            assert run("kahuna", "add", "nodes", "1", "--timeout", "60", env=env) == f"{count}\n"
        members = json.loads(run("kahuna", "members", "list", "--json", env=env))
        assert len(members) == len(containers), members
        assert "not checked" not in attempt("env", "kahuna", "doctor", "machine", env=env, check=False).stdout
        if restores and done == 0:
            run("kahuna", "backup", PLACE / "backups", env=env)
        for node in nodes:
            node.kill()
            node.wait()

    serve(start_all(), 0)
    if restores:  # as docs/guides/install.md says
        first = next(iter(containers))
        for host in containers:
            shutil.rmtree(PLACE / host)
        run("env", *ENTRYPOINT, "restore", PLACE / "backups", "--name", first, env=environments[first])
        serve(start_all(), len(containers))
        shutil.rmtree(PLACE / "backups")


def check_compose():
    services = yaml.safe_load((SOURCE / "deploy/container/compose.yaml").read_text())["services"]
    [volume] = {service["volumes"][0].removeprefix(name + ":") for name, service in services.items()}
    containers = {}
    for name, service in services.items():
        variables = {
            key: value.replace("${COMPOSE_PROJECT_NAME:-kahuna}", "kahuna")
            for key, value in service["environment"].items()
        }
        assert f"kahuna-{name}-1" in variables["KAHUNA_HOST_WHITELIST"].split(","), (
            "Prometheus may use the container's name"
        )
        assert service["command"][-1] + ":6379" in service["ports"], "Sentinel names a published port"
        containers[name] = service["command"], variables
    check(containers, volume, restores=True)


def check_kubernetes():
    *_, stateful = yaml.safe_load_all((SOURCE / "deploy/kubernetes/kahuna.yaml").read_text())
    spec, pods = stateful["spec"], {}
    assert "kubernetes.io/arch" not in str(spec), "the image exists for both processors"
    assert (SOURCE / "deploy/helm/kahuna/files/alerts.yml").read_text() == (
        SOURCE / "deploy/prometheus/alerts.yml"
    ).read_text(), "run deploy/helm/generate"
    [container] = spec["template"]["spec"]["containers"]
    for number in range(spec["replicas"] + 2):  # as after `kubectl scale`
        name = f"{stateful['metadata']['name']}-{number}"
        pods[f"{name}.{spec['serviceName']}.shop.svc"] = container["args"], variables_of(container, name, "shop")
    ports = {port["name"]: port["containerPort"] for port in container["ports"]}
    probes = [container[kind + "Probe"]["httpGet"] for kind in ("startup", "liveness", "readiness")]
    check(pods, container["volumeMounts"][0]["mountPath"], [(ports[probe["port"]], probe["path"]) for probe in probes])


def check_local():
    """The published ports of a container reach another address than its loopback."""
    port = reserve_range(10).start
    local = start(
        "env",
        *ENTRYPOINT,
        "local",
        "--nodes=1",
        f"--base-port={port}",
        f"--data={PLACE}/local",
        env=Network().environment("local", {}, {VOLUME: PLACE}),
    )
    until_success(BUILD / "bin/kahuna", "put", "a", "b", f"--endpoints=127.0.0.2:{port}")
    until_success("curl", "-f", "--noproxy", "*", f"127.0.0.2:{port + 2}/v1/keys/a")
    local.terminate()
    local.wait()


def check_limits():
    """Root has all permissions and no limit of processes, so it becomes another user."""
    if os.geteuid() != 0:
        return
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o755)
        program = shutil.copy(BUILD / "bin/kahuna", folder)
        server = [
            "setpriv",
            "--reuid=48211",
            "--regid=0",
            "--clear-groups",
            program,
            "server",
            "--listen=127.0.0.1:0",
            f"--data={folder}/data",
        ]
        said = attempt(*server, check=False).stderr
        assert "belongs to user 0" in said and "chown -R 48211:0" in said, said
        os.chmod(folder, 0o775)
        ended = attempt("prlimit", "--nproc=2", *server, check=False)
        assert ended.returncode == 1 and "raise the limit of processes" in ended.stderr, ended


def check_closed():
    """The image listens on all addresses, so it needs users or a word of consent."""
    ended = attempt("env", *ENTRYPOINT, "--check", env=ENV | {"PATH": f"{BUILD}/bin:{os.defpath}"}, check=False)
    assert ended.returncode == 2 and "KAHUNA_INSECURE=1" in ended.stderr, ended


check_closed()
check({"alone": (CMD, {})}, VOLUME)
check({"flags": (["--name", "solo"], {})}, VOLUME)
check_compose()
check_kubernetes()
check_local()
check_limits()
