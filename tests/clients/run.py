#!/usr/bin/env python3
"""run.py KAHUNA python|typescript|go: checks the types of a client, and installs it from its archive and from a git URL.

The copy from git runs the examples of the READMEs and of examples/. The other copy runs the client's tests, against three nodes and against
a node with TLS and users.
"""

import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import tempfile

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, address, python_client, reserve_port, spawn
from harness.packages import Missing, python_packages, setuptools
from harness.toolchains import skip_without
from packed import CACHE, typescript_client
from security.secured import PASSWORD, PROGRAM, issue, read, write

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent
os.environ.update(
    npm_config_audit="false",
    npm_config_fund="false",
    npm_config_prefer_offline="true",
    npm_config_update_notifier="false",
    PIP_ROOT_USER_ACTION="ignore",
)


def run(*words, cwd=None, **variables):
    done = subprocess.run(words, cwd=cwd, env=os.environ | variables, stdout=subprocess.PIPE, text=True, timeout=500)
    if done.returncode:
        sys.exit(f"{done.stdout}\nfailed: {' '.join(map(str, words))}")
    return done.stdout


def make_repository():
    """Commits the clients as they are in the working tree. Returns the URL."""
    shutil.copytree(
        ROOT / "clients", "repo/clients", ignore=shutil.ignore_patterns("node_modules", "dist", "build", "*.tgz")
    )
    for name in ("package.json", ".gitignore"):
        shutil.copy(ROOT / name, "repo")
    for words in (["init", "-q"], ["add", "."], ["commit", "-qm", "clients", "--no-gpg-sign"]):
        run("git", "-c", "user.name=test", "-c", "user.email=test@example.invalid", *words, cwd="repo")
    return "git+" + pathlib.Path("repo").resolve().as_uri()


def write_examples(language, ending):
    """Returns the first example of each README as a file, with the output that its comments promise."""
    examples = {}
    for number, page in enumerate([ROOT / "README.md", ROOT / "clients" / language / "README.md"]):
        code = re.search(f"```{language}\n(.*?)```", read(page), re.S)[1]
        write(f"from-git/example{number}{ending}", code)
        examples[f"from-git/example{number}{ending}"] = re.findall(r"(?:#|//) prints (.*)", code)
    return examples


@contextlib.contextmanager
def started(*words):
    with spawn(words, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield process
        finally:
            process.kill()


def await_line(process, line):
    assert line + "\n" in process.stdout, f"{process.args} ended before it printed {line!r}"


def try_scheduler():
    scheduler = sys.executable, "from-git/scheduler.py"
    with started(*scheduler, "run", "a") as first:
        await_line(first, "a leads")
        run(*scheduler, "add", "now", "0")
        await_line(first, "runs now")
        with started(*scheduler, "run", "b") as second:
            first.kill()
            run(*scheduler, "add", "later", "0.5")
            await_line(second, "runs later")


def try_registry():
    registry = "node", "from-git/registry.mts"
    with started(*registry, "serve", "api", "a:1") as first, started(*registry, "follow", "api") as follower:
        with started(*registry, "serve", "api", "b:1"):
            await_line(follower, "api: a:1 b:1")
            first.kill()
            await_line(follower, "api: b:1")


def install_python(url):
    """Returns the command of each example with its output, and the command of the tests."""
    python_client.skip_if_unmet()
    try:
        builder = setuptools(CACHE / "pip")
        mypy = python_packages(
            CACHE / "pip", *re.findall(r"(?m)^(?!ruff)\w+==.*", read(ROOT / "tests/lint/requirements.txt"))
        )
    except Missing as why:
        print(why)
        sys.exit(77)
    pip, offline = [sys.executable, "-m", "pip", "-q"], ["--no-index", "--no-build-isolation", "--no-cache-dir"]
    run(*pip, "wheel", *offline, "repo/clients/python", PYTHONPATH=builder)
    run(*pip, "install", *offline, "--target", "from-archive", *pathlib.Path().glob("*.whl"))
    run(*pip, "install", *offline, "--target", "from-git", f"{url}#subdirectory=clients/python", PYTHONPATH=builder)
    assert os.path.exists("from-archive/kahuna/py.typed")
    examples = write_examples("python", ".py")
    run(
        sys.executable,
        "-m",
        "mypy",
        "--strict",
        "--cache-dir",
        CACHE / "mypy",
        "from-git/kahuna",
        ROOT / "clients/generate.py",
        *examples,
        shutil.copy(ROOT / "examples/scheduler.py", "from-git"),
        PYTHONPATH=str(mypy),
    )
    tests = shutil.copy(HERE / "python_test.py", "from-archive")
    return {(sys.executable, name): output for name, output in examples.items()}, [sys.executable, tests]


def install_typescript(url):
    skip_without("node")
    package = typescript_client()
    outer, inner = (json.loads(read(folder / "package.json")) for folder in (ROOT, package))
    for field in ("name", "version", "engines", "devDependencies"):
        assert outer[field] == inner[field], f"the two package.json files differ in {field}"
    for folder, source in (("from-archive", *package.glob("*.tgz")), ("from-git", url)):
        os.mkdir(folder)
        write(f"{folder}/package.json", "{}")
        run("npm", "install", source, cwd=folder)
    examples = write_examples("typescript", ".mts")
    run(
        package / "node_modules/.bin/tsc",
        "--strict",
        "--noEmit",
        "--skipDefaultLibCheck",
        "--module",
        "nodenext",
        "--target",
        "es2026",
        *examples,
        shutil.copy(ROOT / "examples/registry.mts", "from-git"),
    )
    tests = shutil.copy(HERE / "typescript_test.mjs", "from-archive")
    return {("node", name): output for name, output in examples.items()}, ["node", tests]


@contextlib.contextmanager
def secured_node(protocol):
    """The user ada may write below shop/. Only the CN of the node's certificate says localhost, which must not count."""
    issue("ca", "/CN=ca", None)
    issue("other-ca", "/CN=other", None)
    issue("n1", "/OU=kahuna-node/CN=localhost")
    issue("ada", "/CN=ada")
    write("password", PASSWORD)
    cluster = Cluster(
        PROGRAM,
        1,
        protocols=["http"],
        flags="--partitions 1 --tls-cert n1.pem --tls-key n1.key --tls-ca ca.pem --root-password-file password".split(),
        client_flags="--tls-ca ca.pem --user root --password-file password --timeout 60".split(),
    )
    cluster.nodes[0].name = "localhost"
    with cluster:
        for command in (
            "role add shop",
            "role grant shop write shop/",
            "user add ada --no-password",
            "user grant ada shop",
        ):
            cluster.run(*command.split())
        write("token", cluster.run("user", "add-token", "ada", "test").stdout)
        yield cluster.endpoints(protocol)


def try_client(examples, tests, try_application):
    from relay import OldNode, Relay  # it uses the Python client, which the test of Go does not need

    with Cluster(PROGRAM, protocols=["http"]) as cluster, secured_node("native") as secured:
        pids = {node.address(): node.pid for node in cluster.nodes}
        os.environ["KAHUNA_ENDPOINTS"] = ",".join(pids)
        for command, promised in examples.items():
            printed = run(*command).splitlines()
            assert promised and printed == promised, (command, printed, promised)
        try_application()
        relay, old = Relay(cluster.ports()[0]), OldNode()
        world = {
            "program": PROGRAM,
            "pids": pids,
            "secured": secured,
            "http": cluster.nodes[0].address("http"),
            "lossy": "%s:%d" % relay.server_address,
            "old": "%s:%d" % old.server_address,
            "spare": address(reserve_port()),
        }
        print(run(*tests, WORLD=json.dumps(world)))
        assert len(relay.lost) >= 10, "the relay has lost too few answers"
        assert not old.requests, "a node from before 0.5.0 has got a request"
        [level] = re.findall(r"kCurrentSemanticLevel\{(\d+)", read(ROOT / "runtime/levels.h"))
        assert old.levels == {int(level)}, old.levels
        assert [node.wait() for node in cluster.nodes if not node.runs()] == [-signal.SIGKILL], (
            "the tests must kill one node"
        )


def try_orders(orders):
    run(orders, "stock", "tea", "5")
    run(orders, "stock", "jam", "9")
    buyers = [
        subprocess.Popen([orders, "order", "jam", "tea"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        for _ in range(8)
    ]
    printed = [each.communicate()[0] for each in buyers]
    assert printed.count("tea is sold out\n") == 3 and len(set(printed)) == 6, printed
    assert run(PROGRAM, "get", "stock/jam").strip() == "4"


def try_go(url):
    """The example of the README uses a clone. The order service and the tests use an archive."""
    run("git", "clone", "-q", url.removeprefix("git+"), "clone")
    run("git", "archive", "--prefix=archive/", "-o", "../archive.tar", "HEAD", cwd="repo")
    shutil.unpack_archive("archive.tar")
    os.mkdir("from-git")
    page = read(ROOT / "clients/go/README.md")
    write("from-git/main.go", re.search("```go\n(.*?)```", page, re.S)[1])
    run(
        "sh",
        "-ec",
        "go mod init example 2>&1\n" + re.search("```sh\n(.*?)```", page, re.S)[1].replace("PATH", "../clone"),
        cwd="from-git",
    )
    orders, package = shutil.copytree(ROOT / "examples/orders", "archive/examples/orders"), "archive/clients/go"
    for folder in package, orders, HERE / "drivers/go":
        run("go", "vet", "./...", cwd=folder)
        assert not run("gofmt", "-l", folder)
    run("go", "build", "-o", "orders", ".", cwd=orders)
    spare = address(reserve_port())
    with Cluster(PROGRAM, protocols=["http"]) as cluster, secured_node("http") as secured:
        os.environ.update(KAHUNA_ENDPOINTS=cluster.endpoints(), KAHUNA_HTTP_ENDPOINTS=cluster.endpoints("http"))
        assert run("go", "run", ".", cwd="from-git").splitlines() == re.findall("// prints (.*)", page)
        try_orders(f"{orders}/orders")
        print(
            run(
                "go",
                "test",
                "-count=1",
                "-v",
                ".",
                cwd=package,
                SECURED=secured,
                SPARE=spare,
                CA=read("ca.pem"),
                TOKEN=read("token"),
            )
        )


if __name__ == "__main__" and sys.argv[1] == "go":
    skip_without("go")
    with tempfile.TemporaryDirectory(prefix="kahuna-clients-") as place, contextlib.chdir(place):
        try_go(make_repository())
elif __name__ == "__main__":
    install, application = {
        "python": (install_python, try_scheduler),
        "typescript": (install_typescript, try_registry),
    }[sys.argv[1]]
    run(sys.executable, ROOT / "clients/generate.py", "--check")
    with tempfile.TemporaryDirectory(prefix="kahuna-clients-") as place, contextlib.chdir(place):
        try_client(*install(make_repository()), application)
