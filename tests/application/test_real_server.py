"""The fixture for ordinary tests, and the plugin in runs that do not use it."""

import os
import pathlib
import signal
import socket
import subprocess
import sys
import time
import urllib.request

import pytest
import redis
from kahuna.testing import Server

import kahuna


@pytest.mark.parametrize("_", range(2))
def test_each_test_gets_an_empty_server_with_all_protocols(kahuna_server, _):
    with kahuna.Client() as db, redis.Redis.from_url(kahuna_server.redis_url) as cache:
        assert db.add("n") == 1 and cache.incr("n") == 2
    assert kahuna_server.client().get("n").text == "2"
    web = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    for url in f"{kahuna_server.http_url}/v1/keys/n", f"{kahuna_server.etcd_url}/version":
        web.open(url).close()


def test_a_wrong_flag_shows_the_servers_message():
    with pytest.raises(RuntimeError, match="--flood"):
        Server("--flood")


def test_the_server_and_its_data_end_with_a_killed_test(tmp_path):
    script = (
        "import kahuna.testing, os; print((s := kahuna.testing.Server()).endpoint, flush=True); os.kill(os.getpid(), 9)"
    )
    done = subprocess.run(
        [sys.executable, "-c", script], env=os.environ | {"TMPDIR": str(tmp_path)}, stdout=subprocess.PIPE, check=False
    )
    assert done.returncode == -signal.SIGKILL
    while any(tmp_path.iterdir()):
        time.sleep(0.01)
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", int(done.stdout.partition(b":")[2])))


ORDINARY = """
def test_sum(request):
    request.node.user_properties.append("no pair")
"""


@pytest.mark.parametrize(
    ("is_old", "options"), [(True, []), (False, ["-p", "no:terminal"]), (False, ["--doctest-modules"])]
)
def test_the_plugin_leaves_other_runs_alone(tmp_path: pathlib.Path, is_old, options):
    (tmp_path / "test_it.py").write_text(ORDINARY)
    path = f"{os.environ['OLD_PYTEST']}:" * is_old + os.environ["PYTHONPATH"]
    command = sys.executable, "-m", "pytest", "-p", "kahuna.testing.plugin", *options
    subprocess.run(command, cwd=tmp_path, env=os.environ | {"PYTHONPATH": path}, check=True)
