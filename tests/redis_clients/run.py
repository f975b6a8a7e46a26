#!/usr/bin/env python3
"""Has clients of Redis in several languages, as released, work with a cluster of three nodes.

    run.py KAHUNA FOLDER [--only NAME] [--quick] [--first-port N] [--server HOST:PORT]

KAHUNA is the program. Packages are installed into FOLDER, and stay there. A client whose toolchain or packages are
missing or too old is left out, and named; tests/runner reports it. With --server, another server of Redis' protocol is checked instead.
With --quick, the job queues get 200 jobs in place of 5,000, and lose no node.
Ends with 77 when no client can be installed.
"""

import argparse
import os
import pathlib
import shutil
import subprocess
import sys
import time
from collections.abc import Callable

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from failover import check_failover, master_of
from harness import Cluster, Process, run
from harness.packages import Missing, install, npm_packages, once, python_packages
from harness.toolchains import require

HERE = pathlib.Path(__file__).resolve().parent
REDIS_PY = "redis==8.2.1"
QUICK_JVM = "-XX:TieredStopAtLevel=1"  # short programs do not repay the optimizing compiler
CLIENT_TIMEOUT_S = 900

Words = list[str | pathlib.Path]
Prepare = Callable[[pathlib.Path], Words]


def need(*tools):
    for tool in tools:
        if not shutil.which(tool):
            raise Missing(f"{tool} is not installed")


# Each makes a client ready, and returns the words that run it but for the address.
def redis_cli(_):
    need("redis-cli", "redis-benchmark")
    return [HERE / "cli.sh"]


def python(program: str, *requirements: str) -> Prepare:
    def prepare(folder: pathlib.Path) -> Words:
        packages = python_packages(folder, REDIS_PY, *requirements)
        return ["env", f"PYTHONPATH={packages}", sys.executable, HERE / program]

    return prepare


def node(program):
    def prepare(folder):
        require("node")
        need("npm")
        return ["node", HERE / "node" / program, npm_packages(folder / "node", HERE / "node")]

    return prepare


def go(package: str = "") -> Prepare:
    def prepare(folder: pathlib.Path) -> Words:
        require("go")
        program = folder / f"go-{package or 'client'}"
        install(
            ["go", "build", "-buildvcs=false", "-o", program, f"./{package}"],
            HERE / "go",
            GOTOOLCHAIN="local",
            GOFLAGS="-mod=readonly",
        )
        return [program]

    return prepare


def sidekiq(_: pathlib.Path) -> Words:
    need("ruby", "sidekiq")
    return ["ruby", HERE / "ruby/sidekiq_jobs.rb"]


def predis(_: pathlib.Path) -> Words:
    need("php")
    return ["php", HERE / "php/failover.php"]


def java(program: str) -> Prepare:
    def prepare(folder: pathlib.Path) -> Words:
        require("javac")
        need("java")
        jars, classes, source = folder / "java/jars", folder / "java" / program, HERE / "java" / f"{program}.java"
        project = HERE / "java/pom.xml"

        def download() -> None:
            require("mvn")
            shutil.rmtree(jars, ignore_errors=True)
            install(
                [
                    "mvn",
                    "--quiet",
                    "--batch-mode",
                    "-f",
                    project,
                    "dependency:copy-dependencies",
                    f"-DoutputDirectory={jars}",
                ],
                folder,
                MAVEN_OPTS=f"{os.environ.get('MAVEN_OPTS', '')} {QUICK_JVM}",
            )

        once(folder / "java", [project], download)
        once(
            classes,
            [project, source],
            lambda: run("javac", f"-J{QUICK_JVM}", "-cp", f"{jars}/*", "-d", classes, source),
        )
        return ["java", QUICK_JVM, "-cp", f"{classes}:{jars}/*", program]

    return prepare


CLIENTS = {
    "redis-cli": redis_cli,
    "redis-py": python("redis_py.py"),
    "Flask-Limiter": python("python/limiter.py", "Flask-Limiter==4.1.1", "limits==5.8.0", "Flask==3.1.3"),
    "django-redis": python("python/cache.py", "django-redis==7.0.0", "Django==6.1.4"),
    "python-redis-lock, pottery": python("python/locks.py", "python-redis-lock==4.0.1", "pottery==3.0.1"),
    "Celery": python("python/celery_tasks.py", "celery==5.7.0", "kombu==5.7.0"),
    "Dramatiq": python("python/dramatiq_actors.py", "dramatiq==2.2.1"),
    "ioredis, redlock": node("ioredis.js"),
    "node-redis": node("node_redis.js"),
    "rate-limiter-flexible, redis-semaphore": node("limits.js"),
    "rate-limit-redis, connect-redis": node("express.js"),
    "socket.io": node("socket_io.js"),
    "go-redis, redsync, redislock": go(),
    "Jedis": java("Jedis"),
    "Redisson": java("RedissonObjects"),
    "Bull": node("bull.js"),
    "BullMQ": node("bullmq.js"),
    "RQ": python("python/rq_jobs.py", "rq==3.1.0"),
    "Sidekiq": sidekiq,
    "asynq": go("asynq"),
}
SENTINEL_CLIENTS = {
    "Sentinel redis-py": python("python/sentinel_counter.py"),
    "Sentinel ioredis": node("failover.js"),
    "Sentinel go-redis": go("failover"),
    "Sentinel Jedis": java("Failover"),
    "Sentinel Predis": predis,
}
SURVIVORS = "BullMQ", "asynq"


def check(name, words, address):
    began = time.monotonic()
    try:
        done = subprocess.run(
            [*map(str, words), address[0], str(address[1])],
            timeout=CLIENT_TIMEOUT_S,
            text=True,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
        )
    except subprocess.TimeoutExpired as late:
        print(f"FAILED   {name}: no end after {CLIENT_TIMEOUT_S} s\n{late.stdout}", flush=True)
        return False
    if done.returncode != 0:
        print(f"FAILED   {name}\n{done.stdout}", flush=True)
        return False
    print(f"works    {name} ({time.monotonic() - began:.1f} s)", flush=True)
    return True


def check_with_kill(name: str, words: Words, cluster: Cluster) -> bool:
    began, ports = time.monotonic(), cluster.ports("redis")
    with Process(*words, "127.0.0.1", ports[0], *ports, name=name) as client:
        client.until("half of the jobs have run", lambda: "halfway" in client.log(), timeout_s=CLIENT_TIMEOUT_S)
        master = master_of(cluster)
        master.kill()
        try:
            works = client.wait(CLIENT_TIMEOUT_S) == 0
        except subprocess.TimeoutExpired:
            works = False
        print(
            f"works    {name} with kill -9 ({time.monotonic() - began:.1f} s)"
            if works
            else f"FAILED   {name} with kill -9\n{client.log()}",
            flush=True,
        )
    master.start()
    cluster.await_ready()
    return works


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program")
    parser.add_argument("folder", type=pathlib.Path)
    parser.add_argument("--only", choices=[*CLIENTS, "Sentinel"])
    parser.add_argument("--first-port", type=int, default=0)
    parser.add_argument("--server")
    parser.add_argument("--quick", action="store_true")
    options = parser.parse_args()
    os.environ["JOBS"] = "200" if options.quick else "5000"
    folder = options.folder.resolve()
    folder.mkdir(parents=True, exist_ok=True)

    ready = {}
    for name, prepare in (CLIENTS | SENTINEL_CLIENTS).items():
        if options.only in (None, "Sentinel" if name in SENTINEL_CLIENTS else name):
            try:
                ready[name] = prepare(folder)
            except Missing as why:
                print(f"left out {name}: {why}", flush=True)
    if not ready:
        print("no client can be installed")
        sys.exit(77)
    counters = {name.split()[1]: ready.pop(name) for name in SENTINEL_CLIENTS if name in ready}
    if options.server:
        host, _, port = options.server.rpartition(":")
        sys.exit(0 if all([check(name, words, (host, port)) for name, words in ready.items()]) else 1)
    with Cluster(options.program, protocols=["redis"], first_port=options.first_port) as cluster:
        works = [
            check(name, words, ("127.0.0.1", cluster.ports("redis")[place % 3]))
            for place, (name, words) in enumerate(ready.items())
        ]
        works += [
            check_with_kill(name, ready[name], cluster) for name in SURVIVORS if name in ready and not options.quick
        ]
        if counters:
            check_failover(cluster, counters)
        sys.exit(0 if all(works) else 1)


if __name__ == "__main__":
    main()
