"""The recording of a release, and the cluster that it belongs to."""

import os
import pathlib
import sys

from etcd.caller import Caller
from harness import Cluster, Node, run, until
from released.content import Content, Expected, Reader, keyspace_caller
from released.programs import SKIPPED
from released.releases import FOLDER, LAST, Release

FIRST_PORT = 2073  # the directories name their members' addresses
KEYSPACE, KEYSPACE_PORT = "pg", 2400  # beside `default`
_MARK = "RELEASED_TESTS_HAVE_A_NAMESPACE"


def enter_network_namespace() -> None:
    """Runs this script again where no other process has its ports, or skips it."""
    if os.getenv(_MARK):
        return
    for flags in "-n", "-rn":
        isolated = ["unshare", flags, "sh", "-c", 'PATH=$PATH:/usr/sbin ip link set lo up && exec "$@"', "-"]
        if run(*isolated, "true", check=False).returncode == 0:
            os.execvpe("unshare", [*isolated, sys.executable, *sys.orig_argv[1:]], os.environ | {_MARK: "1"})
    print("cannot make a network namespace")
    sys.exit(SKIPPED)


class RecordedCluster(Cluster):
    """Has the addresses of each recording. Its nodes may run any release, and its verbs use the last one started."""

    def __init__(self, directory: pathlib.Path, size: int = 3) -> None:
        super().__init__("", size, protocols=["redis", "etcd"], directory=directory, first_port=FIRST_PORT)
        self._all_ports = {node: node.ports for node in self.nodes}
        self._release = LAST

    def launch(self, nodes: list[Node], program: pathlib.Path, release: Release = LAST, *flags: object) -> None:
        """Starts `program`, which has at least the features of `release`. Does not wait."""
        self.program, self._release = program, release
        for node in nodes:
            node.program, node.ports = program, self._all_ports.setdefault(node, node.ports)
            node.flags = ["--loops", 2, "--scrub-mib-per-second", 1000]
            if release.has_features:
                node.flags += ["--balance", "off", "--etcd-history", 0, "--etcd-port-offset", self.nodes.index(node)]
            else:
                node.ports = {"native": node.ports["native"]}
            node.start(*flags)

    def serve(self, nodes: list[Node], program: pathlib.Path, release: Release = LAST, *flags: object) -> None:
        self.launch(nodes, program, release, *flags)
        self.await_ready()

    def await_keyspaces(self, node: Node) -> None:
        """A node opens the ports of the keyspaces last."""
        until("the keyspace default serves", Caller([node.address("etcd")]).serves)
        for keyspace in self.json("keyspace", "list", "--timeout", 60, at=node)["keyspaces"]:
            until(f"the keyspace {keyspace['name']} serves", keyspace_caller(self, node, keyspace["port"]).serves)

    def content(self, node: Node) -> Content:
        if self._release.has_features:
            self.await_keyspaces(node)
        return Reader(self, node, self._release).read()


class Recording:
    """The files of `recording.tar.zst` in a directory. README.md lists them."""

    def __init__(self, directory: pathlib.Path) -> None:
        self.directory = directory
        self.backup = directory / "backup"
        self.after_kill, self.at_backup = directory / "after-kill.json", directory / "at-backup.json"

    @staticmethod
    def archive(release: Release) -> pathlib.Path:
        return FOLDER / release.commit / "recording.tar.zst"

    @classmethod
    def unpack(cls, archive: pathlib.Path, directory: pathlib.Path) -> "Recording":
        run("tar", "-I", "zstd", "--no-same-owner", "-xSf", archive, "-C", directory)
        return cls(directory)

    def export(self, name: str) -> pathlib.Path:
        return self.directory / f"export-{name}"

    def expected(self) -> Expected:
        return Expected.load(self.after_kill)
