"""Clusters that serve etcd's protocol, and the base of the test classes."""
import concurrent.futures
import contextlib
import itertools
import json
import pathlib
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import unittest

HERE = pathlib.Path(__file__).resolve().parent
sys.path += [str(HERE.parent), str(HERE.parent / "security")]
from caller import PATIENCE, Caller  # noqa: E402
from nodes import Cluster  # noqa: E402
from secured import PROGRAM, certificate_of, context, issue, until, write  # noqa: E402

IS_ETCD = pathlib.Path(PROGRAM).name == "etcd"
only_kahuna = unittest.skipIf(IS_ETCD, "etcd differs here")
PORTS_OF_NODE = 250
PASSWORD = "a-long-password"


def reserve_ports():
    """A socket that holds the first of a block of free ports. They lie below those of outgoing connections."""
    for first in range(10_000, 19_000, 3 * PORTS_OF_NODE):
        with contextlib.suppress(OSError), socket.create_server(("127.0.0.1", first)) as held:
            for port in range(first + 1, first + 3 * PORTS_OF_NODE):
                socket.create_server(("127.0.0.1", port)).close()
            return held.dup()
    sys.exit("no block of ports is free between 10000 and 19000")


class Kahuna(Cluster):
    def __init__(self, *flags):
        self.block = reserve_ports()
        first = self.block.getsockname()[1] + 1
        super().__init__(PROGRAM, first, door="etcd")
        self.flags, self.login = flags, []
        self.spare_ports = iter(range(first + 6, first + PORTS_OF_NODE - 1))
        self.default = Caller([f"127.0.0.1:{port}" for port in self.ports])

    def words(self, node):
        return [*super().words(node), "--etcd-port-offset", str(node * PORTS_OF_NODE), *self.flags]

    def await_ready(self):
        until("the cluster serves", lambda: self.ended() or self.default.serves())
        assert not self.ended()

    def end(self):
        super().end()
        self.block.close()

    def run(self, *words, given="", fails=False):
        endpoints = ",".join(f"127.0.0.1:{port}" for port in self.peers)
        done = subprocess.run([PROGRAM, *map(str, words), "--endpoints", endpoints, "--timeout", str(PATIENCE), *self.login],
                              input=given, capture_output=True, text=True, timeout=3 * PATIENCE)
        assert done.returncode in ((1, 2, 3, 6) if fails else (0,)), done
        return done.stderr if fails else done.stdout

    def listing(self):
        return {each["name"]: each for each in json.loads(self.run("keyspace", "list", "--json"))["keyspaces"]}

    def create(self, *flags, port=None):
        port = port or next(self.spare_ports)
        self.run("keyspace", "create", f"k{port}", "--port", port, *flags)
        return Caller([f"127.0.0.1:{port + node * PORTS_OF_NODE}" for node in range(3)], f"k{port}", self.default.flags,
                      self.default.tls)

    def keyspace(self, *flags, **how):
        """An empty keyspace that answers on all nodes."""
        made = self.create(*flags, **how)
        until("the keyspace serves", made.serves)
        return made

    @contextlib.contextmanager
    def without(self, node, keyspace):
        self.kill(node)
        try:
            until("the other nodes serve", keyspace.at(node + 1, node + 2).serves)
            yield
        finally:
            self.start(node)
            until("the node is back", keyspace.serves)


class Guarded(Kahuna):
    """With TLS and users. It writes its certificates to the working directory."""

    def __init__(self):
        super().__init__("--tls-ca", "trusted.pem", "--root-password-file", "password", "--audit-log", "audit")
        issue("trusted", "/CN=ca", None)
        issue("root", "/CN=root", "trusted")
        for node in range(3):
            issue(f"n{node + 1}", f"/OU=kahuna-node/CN=n{node + 1}", "trusted")
        write("password", PASSWORD)
        self.login = ["--tls-ca", "trusted.pem", *certificate_of("root")]
        self.default.flags, self.default.tls = ["--cacert=trusted.pem", "--cert=root.pem", "--key=root.key"], context("root")

    def words(self, node):
        return super().words(node) + certificate_of(f"n{node + 1}")

    def add_user(self, name, right, prefix, keyspace="default"):
        self.run("user", "add", name, "--new-password-file", "password")
        self.run("role", "add", name)
        self.run("role", "grant", name, right, prefix, "--keyspace", keyspace)
        self.run("user", "grant", name, name)


class Etcd(Kahuna):
    """Three members of a real etcd, which check the tests."""

    def words(self, node):
        peers, url = [f"http://127.0.0.1:{port}" for port in self.peers], f"http://127.0.0.1:{self.ports[node]}"
        return [PROGRAM, f"--name=n{node}", f"--data-dir={self.place}/data/{node}", f"--listen-peer-urls={peers[node]}",
                f"--initial-advertise-peer-urls={peers[node]}", f"--listen-client-urls={url}", f"--advertise-client-urls={url}",
                "--initial-cluster=" + ",".join(f"n{i}={peer}" for i, peer in enumerate(peers))]

    def create(self, *_):
        for node in range(3):
            self.kill(node)
        shutil.rmtree(f"{self.place}/data")
        for node in range(3):
            self.start(node)
        return self.default


def leader(keyspace):
    found = []
    until("a node leads", lambda: found.append(keyspace.leaders()) or len(found[-1]) == 1)
    return found[-1][0]


def together(count, work):
    with concurrent.futures.ThreadPoolExecutor(count) as pool:
        return list(pool.map(work, range(count)))


@contextlib.contextmanager
def meanwhile(step):
    """Calls step(0), step(1), … during the `with`."""
    ended = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        work = pool.submit(list, map(step, itertools.takewhile(lambda _: not ended.wait(0.002), itertools.count())))
        try:
            yield
        finally:
            ended.set()
            work.result()


class Case(unittest.TestCase):
    """The tests of a class share a cluster. Each has an empty keyspace, `self.k`."""
    maxDiff = 4000
    make_cluster = Etcd if IS_ETCD else Kahuna
    flags = ()

    @classmethod
    def setUpClass(cls):
        cls.enterClassContext(contextlib.chdir(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="kahuna-etcd-"))))
        cls.cluster = cls.enterClassContext(cls.make_cluster(*cls.flags))

    def setUp(self):
        self.assertFalse(self.cluster.ended())
        self.k = self.cluster.keyspace()

    def tearDown(self):
        self.assertFalse(self.cluster.ended())

    def refuses(self, text, *words, **how):
        self.assertIn(text, self.k.ctl(*words, fails=True, **how))

    def spawn(self, *words):
        return self.enterContext(self.k.spawn(*words))
