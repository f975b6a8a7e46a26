#!/usr/bin/python3 -B
"""chart.py BUILD: installs the chart with helm into a real kube-apiserver, and runs its pods as processes.

The test stands in for the kubelet and for the controllers of StatefulSets and Jobs. The store of the API server is a node of
Kahuna. The objects of cert-manager and of the Prometheus Operator are only rendered.
"""

import base64
import contextlib
import datetime
import json
import os
import pathlib
import re
import shlex
import shutil
import sys
import threading
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import yaml

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, Process, ProcessError, reserve_port, run, until
from install.pods import ENTRYPOINT, Network, variables_of
from install.steps import BUILD, PLACE, SOURCE

sys.argv[1:] = [str(BUILD / "bin/kahuna")] * 2  # each of these modules takes the program
from operations.seaweed import BUCKET, KEY_ID, SECRET, find_weed, seaweed  # noqa: E402
from security.secured import issue  # noqa: E402

CHART, NAMESPACE = SOURCE / "deploy/helm/kahuna", "default"
RELEASE = "961ec42"  # 0.5.0
Object = Mapping[str, Any]


def kubectl(*words: object) -> str:
    return str(run("kubectl", *words).stdout)


def start_api_server(stack: contextlib.ExitStack) -> None:
    store = stack.enter_context(Cluster(BUILD / "bin/kahuna", 1, protocols=["etcd"], flags=["--partitions", 1]))
    port = reserve_port()
    issue("accounts", "/CN=accounts", None)
    pathlib.Path("tokens").write_text("secret,admin,1,system:masters\n")
    server = stack.enter_context(
        Process(
            "kube-apiserver",
            f"--etcd-servers=http://{store.endpoints('etcd')}",
            "--bind-address=127.0.0.1",
            "--advertise-address=127.0.0.1",
            "--endpoint-reconciler-type=none",
            f"--secure-port={port}",
            "--cert-dir=api",
            "--token-auth-file=tokens",
            "--authorization-mode=RBAC",
            "--service-account-issuer=local",
            "--service-account-key-file=accounts.pem",
            "--service-account-signing-key-file=accounts.key",
            "--service-cluster-ip-range=10.0.0.0/24",
        )
    )
    os.environ |= {"KUBECONFIG": str(PLACE / "kubeconfig"), "HOME": str(PLACE), "KUBERNETES_PORT": str(port)}
    kubectl("config", "set-cluster", "local", f"--server=https://127.0.0.1:{port}", "--insecure-skip-tls-verify")
    kubectl("config", "set-credentials", "admin", "--token=secret")
    kubectl("config", "set-context", "local", "--cluster=local", "--user=admin")
    kubectl("config", "use-context", "local")
    server.until("the API server is ready", lambda: kubectl("get", "--raw=/readyz"), ignoring=(ProcessError,))


def secret_of(name: str, is_optional: bool = False) -> dict[str, bytes]:
    found = kubectl("get", "secret", name, "-ojson", f"--ignore-not-found={is_optional}")
    return {key: base64.b64decode(value) for key, value in json.loads(found)["data"].items()} if found else {}


def render(*values: str) -> dict[tuple[str, str], Object]:
    """The objects of `helm template`, by kind and name."""
    text = run("helm", "template", "kahuna", CHART, *(f"--set={each}" for each in values)).stdout
    return {(each["kind"], each["metadata"]["name"]): each for each in yaml.safe_load_all(text) if each}


class Container:
    def __init__(self, network: Network, name: str, pod: Object, spec: Object) -> None:
        self.network, self.spec, self.host = network, spec, f"{name}.kahuna-nodes.{NAMESPACE}.svc"
        self.paths = {
            mount["mountPath"]: PLACE / "pods" / name / mount["name"] for mount in spec.get("volumeMounts", [])
        }
        for volume in pod.get("volumes", []):
            (folder := PLACE / "pods" / name / volume["name"]).mkdir(parents=True, exist_ok=True)
            for key, content in secret_of(volume["secret"]["secretName"], "optional" in volume["secret"]).items():
                (folder / key).write_bytes(content)
        if account := pod.get("serviceAccountName"):
            self.paths["/var/run/secrets/kubernetes.io/serviceaccount"] = folder = PLACE / "pods" / name / "account"
            folder.mkdir(parents=True, exist_ok=True)
            (folder / "token").write_text(kubectl("create", "token", account).strip())
            shutil.copy(PLACE / "api/apiserver.crt", folder / "ca.crt")
        zone = "zone-" + "abc"[int(name[-1]) % 3] if name[-1].isdigit() else ""
        self.env = network.environment(self.host, variables_of(spec, name, NAMESPACE, zone), self.paths)
        self.env |= {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": os.environ["KUBERNETES_PORT"]}
        for source in spec.get("envFrom", []):
            self.env |= {key: value.decode() for key, value in secret_of(source["secretRef"]["name"]).items()}

    def words(self, *command: str) -> list[str]:
        command = command or (*self.spec.get("command", ENTRYPOINT), *self.spec.get("args", []))
        return ["env", *(self.network.translate(self.host, word, self.paths) for word in command)]

    def execute(self, *command: str) -> str:
        return str(run(*self.words(*command), env=self.env, timeout_s=600).stdout)

    def passes(self, kind: str) -> bool:
        probe = self.spec[kind + "Probe"]["httpGet"]
        [port] = [each["containerPort"] for each in self.spec["ports"] if each["name"] == probe["port"]]
        url = f"{probe['scheme'].lower()}://{self.host}:{port}{probe['path']}"
        return run(*self.words("curl", "-fk", "--noproxy", "*", url), check=False).returncode == 0


class Controllers:
    def __init__(self, stack: contextlib.ExitStack) -> None:
        self.stack, self.network = stack, Network()
        self.pods: list[tuple[Object, Container, Process]] = []

    def start_pod(self, number: int, pod: Object) -> tuple[Object, Container, Process]:
        for spec in pod.get("initContainers", []):
            Container(self.network, f"kahuna-{number}", pod, spec).execute()
        container = Container(self.network, f"kahuna-{number}", pod, pod["containers"][0])
        return (
            pod,
            container,
            self.stack.enter_context(Process(*container.words(), name=f"kahuna-{number}", environment=container.env)),
        )

    def stop_pod(self, number: int) -> None:
        _, container, process = self.pods[number]
        if process.runs():  # a removed member has ended by itself
            said = container.execute(*container.spec["lifecycle"]["preStop"]["exec"]["command"])
            assert said.startswith("yes"), said
            process.stop()

    def await_ready(self) -> None:
        for _, container, process in self.pods:
            for kind in "startup", "liveness", "readiness":
                process.until(f"the {kind} probe passes", lambda each=container, probe=kind: each.passes(probe))

    def reconcile(self) -> None:
        found = kubectl("get", "statefulset", "kahuna", "-ojson", "--ignore-not-found")
        if not found:
            return
        spec = json.loads(found)["spec"]
        while len(self.pods) > spec["replicas"]:
            self.stop_pod(len(self.pods) - 1)
            self.pods.pop()
        self.pods += [
            self.start_pod(number, spec["template"]["spec"]) for number in range(len(self.pods), spec["replicas"])
        ]
        self.await_ready()
        for number in reversed(range(len(self.pods))):
            if self.pods[number][0] != spec["template"]["spec"]:
                self.stop_pod(number)
                self.pods[number] = self.start_pod(number, spec["template"]["spec"])
                self.await_ready()

    def run_jobs(self) -> None:
        for job in json.loads(kubectl("get", "jobs", "-ojson"))["items"]:
            if job["status"]:
                continue
            name, pod = job["metadata"]["name"], job["spec"]["template"]["spec"]
            if "post" in job["metadata"]["annotations"]["helm.sh/hook"]:
                self.reconcile()
            print(Container(self.network, name, pod, pod["containers"][0]).execute(), end="")
            now = datetime.datetime.now(datetime.UTC).strftime("%FT%TZ")
            status = {
                "startTime": now,
                "completionTime": now,
                "succeeded": 1,
                "conditions": [{"type": kind, "status": "True"} for kind in ("SuccessCriteriaMet", "Complete")],
            }
            kubectl("patch", "job", name, "--subresource=status", "--type=merge", "-p", json.dumps({"status": status}))

    def helm(self, *values: str) -> None:
        self.run_helm(["helm", "upgrade", "--install", "kahuna", str(CHART), "--reuse-values"], values)

    def run_helm(self, command: list[str], values: tuple[str, ...]) -> None:
        print("helm", *values, flush=True)
        with Process(*command, *(f"--set={each}" for each in values), cwd=SOURCE) as helm:
            until("helm has ended", lambda: self.run_jobs() or not helm.runs(), timeout_s=600)
            assert helm.wait() == 0, helm.log()
        self.reconcile()

    def install_as_the_guide_does(self, *values: str) -> None:
        example = re.findall(r"(?s)```sh\n(.*?)```", (SOURCE / "docs/guides/kubernetes.md").read_text())[0]
        install, check = map(shlex.split, example.splitlines())
        install.remove("--wait")  # no controller reports the pods' state; `reconcile` waits for them
        self.run_helm(install, values)
        assert check[:4] == ["kubectl", "exec", "kahuna-0", "--"], check
        self.pods[0][1].execute(*check[4:])

    def lose_pods_and_volumes(self) -> None:
        for _, _, process in self.pods:
            process.kill()
        self.pods.clear()
        shutil.rmtree(PLACE / "pods")

    def kahuna(self, *words: str) -> str:
        return self.pods[0][1].execute("kahuna", *words, "--timeout=30")


class Writer:
    """Adds to a counter until the end of the `with`. No request may fail."""

    def __init__(self, controllers: Controllers) -> None:
        self.client, self.stop = controllers.pods[0][1], threading.Event()
        self.endpoints = ",".join(f"{container.host}:2073" for _, container, _ in controllers.pods[:3])
        self.pool = ThreadPoolExecutor(1)
        self.work = self.pool.submit(self.repeat)

    def repeat(self) -> None:
        while not self.stop.wait(0.1):
            self.client.execute("kahuna", "add", "counter", "1", "--endpoints", self.endpoints, "--timeout=15")

    def close(self) -> None:
        self.stop.set()
        self.work.result()


def check_rendering() -> None:
    before = (SOURCE / "deploy/kubernetes/kahuna.yaml").read_text()
    run(SOURCE / "deploy/helm/generate")
    assert (SOURCE / "deploy/kubernetes/kahuna.yaml").read_text() == before, (
        "the manifest was outdated, and is rewritten"
    )
    kubectl("apply", "--dry-run=server", "--validate=strict", "-f", SOURCE / "deploy/kubernetes/kahuna.yaml")
    run("helm", "lint", "--strict", CHART)
    assert render() == render() and not any(kind == "Secret" for kind, _ in render())
    monitoring = "monitoring.podMonitor=true,monitoring.alerts=true,monitoring.tokenSecret=token"
    objects = {kind: each.get("spec") for (kind, _), each in render("tls.issuerRef.name=ca", monitoring).items()}
    volumes = {each["name"]: each["secret"] for each in objects["StatefulSet"]["template"]["spec"]["volumes"]}
    assert objects["Certificate"]["secretName"] == volumes["tls"]["secretName"]
    assert objects["PodMonitor"]["podMetricsEndpoints"][0]["scheme"] == "https"
    assert objects["PrometheusRule"] == yaml.safe_load((SOURCE / "deploy/prometheus/alerts.yml").read_text())
    # Tools that render without a cluster need the Job that removes members too.
    jobs = render("nodeSelector=null,backups.target=s3://a/b,backups.every=3600")
    assert "3600" in jobs["Job", "kahuna-schedule"]["spec"]["template"]["spec"]["containers"][0]["command"]
    assert ("Job", "kahuna-scale-down") in jobs
    policy = render("clients[0].ipBlock.cidr=10.1.0.0/16")["NetworkPolicy", "kahuna"]["spec"]
    assert policy["ingress"] == [{"from": [{"podSelector": {}}, {"ipBlock": {"cidr": "10.1.0.0/16"}}]}]
    # A cluster that was closed under an earlier chart gets nothing new.
    closed = render("tls.secretName=tls,users.rootPasswordSecret=root")
    assert ("NetworkPolicy", "kahuna") not in closed and ("Job", "kahuna-secrets") not in closed
    without_tls = "--set=insecure=true,users.rootPasswordSecret=root"
    assert "users need TLS" in run("helm", "template", CHART, without_tls, check=False).stderr


def create_secrets(s3_port: int) -> None:
    issue("ca", "/CN=ca", None)
    issue("nodes", "/OU=kahuna-node/CN=kahuna")
    kubectl(
        "create",
        "secret",
        "generic",
        "tls",
        "--from-file=tls.crt=nodes.pem",
        "--from-file=tls.key=nodes.key",
        "--from-file=ca.crt=ca.pem",
    )
    kubectl("create", "secret", "generic", "root", "--from-literal=password=a password of root")
    kubectl("create", "secret", "generic", "key", f"--from-literal=key={os.urandom(32).hex()}")
    kubectl(
        "create",
        "secret",
        "generic",
        "s3",
        f"--from-literal=AWS_ACCESS_KEY_ID={KEY_ID}",
        f"--from-literal=AWS_SECRET_ACCESS_KEY={SECRET}",
        f"--from-literal=AWS_ENDPOINT_URL=http://127.0.0.1:{s3_port}",
        "--from-literal=AWS_REGION=us-east-1",
    )


def check_closed_default(cluster: Controllers) -> None:
    cluster.install_as_the_guide_does("extraArgs={--partitions=4}")
    cluster.kahuna("put", "closed", "yes")
    pod = cluster.pods[0][1]
    stranger = {name: value for name, value in pod.env.items() if name not in ("KAHUNA_USER", "KAHUNA_PASSWORD_FILE")}
    refusal = run(*pod.words("kahuna", "get", "closed"), env=stranger, check=False)
    assert refusal.returncode != 0 and "this cluster has users" in refusal.stderr, refusal
    kubectl("get", "networkpolicy", "kahuna")
    secrets = [secret_of("kahuna-tls"), secret_of("kahuna-root")]
    assert [sorted(each) for each in secrets] == [["ca.crt", "tls.crt", "tls.key"], ["password"]]
    cluster.helm()
    run("helm", "uninstall", "kahuna")
    assert [secret_of("kahuna-tls"), secret_of("kahuna-root")] == secrets
    cluster.lose_pods_and_volumes()
    kubectl("delete", "secret", "kahuna-tls", "kahuna-root")


def check_upgrade_of_open_release(cluster: Controllers) -> None:
    """Leaves an open cluster under today's chart. The pods of the old chart run today's program."""
    run("git", "-C", SOURCE, "archive", "--prefix=released/", "-o", PLACE / "old.tar", f"{RELEASE}:deploy/helm/kahuna")
    run("tar", "-xf", "old.tar")
    cluster.run_helm(["helm", "install", "kahuna", str(PLACE / "released")], ("extraArgs={--partitions=4}",))
    before = kubectl("get", "statefulset", "kahuna", "-ojson")
    for flags in [], ["--reuse-values"]:
        assert "--set insecure=true" in run("helm", "upgrade", "kahuna", CHART, *flags, check=False).stderr
    # A tool that applies the output of `helm template` gets the refusal from the Job.
    hooks = {kind: each for (kind, name), each in render().items() if name == "kahuna-secrets"}
    pod = hooks.pop("Job")["spec"]["template"]["spec"]
    pathlib.Path("account.yaml").write_text(yaml.safe_dump_all(hooks.values()))
    kubectl("apply", "-f", "account.yaml")
    job = Container(cluster.network, "kahuna-secrets", pod, pod["containers"][0])
    refusal = run(*job.words(), env=job.env, check=False)
    assert refusal.returncode == 1 and "--set insecure=true" in refusal.stderr, refusal
    assert kubectl("get", "statefulset", "kahuna", "-ojson") == before
    assert not secret_of("kahuna-tls", is_optional=True)
    with contextlib.closing(Writer(cluster)):
        cluster.helm("insecure=true", "ports.redis=true", "ports.etcd=true")
    assert not kubectl("get", "networkpolicy", "-oname")


def main() -> None:
    with contextlib.ExitStack() as stack:
        stack.enter_context(contextlib.chdir(PLACE))
        start_api_server(stack)
        check_rendering()
        create_secrets(stack.enter_context(seaweed(find_weed() or "weed", PLACE / "s3")))
        cluster = Controllers(stack)
        check_closed_default(cluster)
        check_upgrade_of_open_release(cluster)
        with contextlib.closing(Writer(cluster)):
            cluster.helm("tls.secretName=tls", "tls.optional=true")
        until("TLS is required", lambda: cluster.kahuna("tls", "require"), ignoring=(ProcessError,))
        for words in ("add", "anonymous"), ("grant", "anonymous", "write", ""):
            cluster.kahuna("role", *words)
        backups = [f"backups.target=s3://{BUCKET}/chart", "backups.credentialsSecret=s3", "backups.keySecret=key"]
        with contextlib.closing(Writer(cluster)):
            cluster.helm("tls.optional=false", "users.rootPasswordSecret=root", "insecure=false", *backups)
            cluster.helm("replicas=5")
            cluster.run_helm(["helm", "rollback", "kahuna"], ())
        assert [each["state"] for each in json.loads(cluster.kahuna("members", "list", "--json"))] == ["member"] * 3 + [
            "removed"
        ] * 2
        assert {each["status"]["zone"] for each in json.loads(cluster.kahuna("status", "--json"))} == {
            "zone-a",
            "zone-b",
            "zone-c",
        }
        counter = cluster.kahuna("get", "counter")
        cluster.kahuna("backup", f"s3://{BUCKET}/chart", "--key-file=/etc/kahuna/backup/key")

        cluster.lose_pods_and_volumes()
        kubectl("delete", "statefulset", "kahuna")
        cluster.helm(f"restore.from=s3://{BUCKET}/chart")
        assert cluster.kahuna("get", "counter") == counter
        assert "paused" not in cluster.kahuna("backup", "schedule")
        print(f"the counter is {counter.strip()}, before and after the restore")


main()
