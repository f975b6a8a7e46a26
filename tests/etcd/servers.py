"""Clusters that serve etcd's protocol, and the base of the test classes."""

import concurrent.futures
import contextlib
import itertools
import json
import pathlib
import shutil
import tempfile
import threading
import unittest

from etcd.caller import Caller
from harness import TIMEOUT_S, Cluster, release_ports, reserve_range, until
from harness.etcd import EtcdCluster
from security.secured import PROGRAM, certificate_of, context, issue, write

HERE = pathlib.Path(__file__).resolve().parent
IS_ETCD = pathlib.Path(PROGRAM).name == "etcd"
only_kahuna = unittest.skipIf(IS_ETCD, "etcd differs here")
PORTS_OF_NODE = 250
PASSWORD = "a-long-password"


class Members:
    """The steps that apply to Kahuna and to a real etcd. A subclass has `nodes` and `create`."""

    def keyspace(self, *flags, **how):
        """An empty keyspace that answers on all nodes."""
        made = self.create(*flags, **how)
        until("the keyspace serves", made.serves)
        return made

    @contextlib.contextmanager
    def without(self, node, keyspace):
        self.nodes[node].kill()
        try:
            until("the other nodes serve", keyspace.at(node + 1, node + 2).serves)
            yield
        finally:
            self.nodes[node].start()
            until("the node is back", keyspace.serves)


class Kahuna(Members, Cluster):
    def __init__(self, *flags):
        super().__init__(PROGRAM, protocols=["etcd"], flags=flags)
        ports = reserve_range(3 * PORTS_OF_NODE)
        self.cleanups.callback(release_ports, ports)
        self.spare_ports = iter(ports[:PORTS_OF_NODE])
        for number, node in enumerate(self.nodes):
            node.flags += ["--etcd-port-offset", number * PORTS_OF_NODE]
        self.default = Caller(self.addresses("etcd"))

    def serves(self, node):
        return self.default.at(self.nodes.index(node)).serves()

    def cli(self, *words, given="", fails=False):
        done = self.run(*words, "--timeout", TIMEOUT_S, input=given, check=False)
        assert done.returncode in ((1, 2, 3, 6) if fails else (0,)), done
        return done.stderr if fails else done.stdout

    def listing(self):
        return {each["name"]: each for each in json.loads(self.cli("keyspace", "list", "--json"))["keyspaces"]}

    def create(self, *flags, port=None):
        port = port or next(self.spare_ports)
        self.cli("keyspace", "create", f"k{port}", "--port", port, *flags)
        return Caller(
            [f"127.0.0.1:{port + node * PORTS_OF_NODE}" for node in range(3)],
            f"k{port}",
            self.default.flags,
            self.default.tls,
        )


class Guarded(Kahuna):
    """With TLS and users. It writes its certificates to the working directory."""

    def __init__(self):
        super().__init__("--tls-ca", "trusted.pem", "--root-password-file", "password", "--audit-log", "audit")
        issue("trusted", "/CN=ca", None)
        issue("root", "/CN=root", "trusted")
        for node in self.nodes:
            issue(node.name, f"/OU=kahuna-node/CN={node.name}", "trusted")
            node.flags += certificate_of(node.name)
        write("password", PASSWORD)
        self.client_flags = ["--tls-ca", "trusted.pem", *certificate_of("root")]
        self.default.flags, self.default.tls = (
            ["--cacert=trusted.pem", "--cert=root.pem", "--key=root.key"],
            context("root"),
        )

    def add_user(self, name, right, prefix, keyspace="default"):
        self.cli("user", "add", name, "--new-password-file", "password")
        self.cli("role", "add", name)
        self.cli("role", "grant", name, right, prefix, "--keyspace", keyspace)
        self.cli("user", "grant", name, name)


class Etcd(Members, EtcdCluster):
    """Three members of a real etcd, which check the tests."""

    def __init__(self, *_flags_of_kahuna):
        super().__init__(PROGRAM)
        self.default = Caller(self.endpoints().split(","))

    def create(self, *_):
        for node in self.nodes:
            node.kill()
            shutil.rmtree(self.directory / node.name)
        for node in self.nodes:
            node.start()
        return self.default


def leader(keyspace):
    return until("a node leads", lambda: len(found := keyspace.leaders()) == 1 and found)[0]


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
        cls.enterClassContext(
            contextlib.chdir(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="kahuna-etcd-")))
        )
        cls.cluster = cls.enterClassContext(cls.make_cluster(*cls.flags))

    def setUp(self):
        self.assert_nodes_run()
        self.k = self.cluster.keyspace()

    def tearDown(self):
        self.assert_nodes_run()

    def assert_nodes_run(self):
        for node in self.cluster.nodes:
            self.assertTrue(node.runs(), node.log()[-4000:])

    def refuses(self, text, *words, **how):
        self.assertIn(text, self.k.ctl(*words, fails=True, **how))

    def spawn(self, *words):
        return self.enterContext(self.k.spawn(*words))
