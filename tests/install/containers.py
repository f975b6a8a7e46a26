#!/usr/bin/python3 -B
"""Runs the commands, variables and probes of the image, the compose file and the Kubernetes manifests, without containers.

Only host names, ports and the volume's path are replaced: by loopback, free ports and a temporary directory.
"""
import json
import os
import pathlib
import re
import sys

import yaml

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import reserve_port
from install.steps import BUILD, PLACE, SOURCE, run, start, until_success

IMAGE = (SOURCE / "deploy/container/Dockerfile").read_text().replace("\\\n", "")
ENV = dict(re.findall(r"^ENV (\w+)=(.*)", IMAGE, re.MULTILINE))
ENTRYPOINT, CMD, HEALTHCHECK = (json.loads(re.search(rf"^{word} .*?(\[.*)", IMAGE, re.MULTILINE)[1])
                                for word in ("ENTRYPOINT", "CMD", "HEALTHCHECK"))


def check(containers, volume, probes=(), founders=3):
    """`containers` maps each host name to its arguments and variables. `probes` are (port, path)."""
    ports = {(host, port): reserve_port() for host in containers for port in ("2073", "8081")}

    def here(host, text):
        def address(match):
            return f"127.0.0.1:{ports[host if match[1] in ('0.0.0.0', '127.0.0.1') else match[1], match[2]]}"
        return re.sub(r"([\w.-]+):(\d+)", address, text).replace(volume, str(PLACE / host))

    nodes, environments = [], {}
    for host, (arguments, variables) in containers.items():
        env = environments[host] = {name: here(host, value) for name, value in (ENV | variables).items()}
        env["PATH"] = f"{BUILD}/bin:{os.defpath}"
        assert env["KAHUNA_DATA"].startswith(str(PLACE)), "the data is outside the volume"
        (PLACE / host / "lost+found").mkdir(parents=True)
        nodes.append(start("env", *ENTRYPOINT, *(here(host, word) for word in arguments), env=env))
        if len(nodes) < min(len(containers), founders):  # a waiting founder is alive, but not healthy
            until_success("curl", "-f", env["KAHUNA_HTTP"] + "/livez", env=env)
            run(*HEALTHCHECK, env=env, status=1)
    for count, (host, env) in enumerate(environments.items(), 1):
        until_success(*HEALTHCHECK, env=env)
        for port, path in probes:
            until_success("curl", "-f", here(host, f"{host}:{port}{path}"), env=env)
        assert run("kahuna", "add", "nodes", "1", "--timeout", "60", env=env) == f"{count}\n"
    members = json.loads(run("kahuna", "members", "list", "--json", env=env))
    assert len(members) == len(containers), members
    for node in nodes:
        node.kill()


def check_compose():
    services = yaml.safe_load((SOURCE / "deploy/container/compose.yaml").read_text())["services"]
    [volume] = {service["volumes"][0].removeprefix(name + ":") for name, service in services.items()}
    check({name: (service["command"], service["environment"]) for name, service in services.items()}, volume)


def check_kubernetes():
    *_, stateful = yaml.safe_load_all((SOURCE / "deploy/kubernetes/kahuna.yaml").read_text())
    spec, pods = stateful["spec"], {}
    assert "kubernetes.io/arch" not in str(spec), "the image exists for both processors"
    [container] = spec["template"]["spec"]["containers"]
    for number in range(spec["replicas"] + 2):  # as after `kubectl scale`
        name, env = f"{stateful['metadata']['name']}-{number}", {}
        fields = {"metadata.name": name, "metadata.namespace": "shop"}
        for each in container["env"]:
            value = each.get("value") or fields[each["valueFrom"]["fieldRef"]["fieldPath"]]
            env[each["name"]] = re.sub(r"\$\((\w+)\)", lambda match, env=env: env[match[1]], value)
        pods[f"{name}.{spec['serviceName']}.shop.svc"] = (container["args"], env)
    ports = {port["name"]: port["containerPort"] for port in container["ports"]}
    probes = [container[kind + "Probe"]["httpGet"] for kind in ("startup", "liveness", "readiness")]
    check(pods, container["volumeMounts"][0]["mountPath"], [(ports[probe["port"]], probe["path"]) for probe in probes])


check({"alone": (CMD, {})}, re.search(r"^VOLUME (.*)", IMAGE, re.MULTILINE)[1])
check_compose()
check_kubernetes()
