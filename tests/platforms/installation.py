"""An installed program, and the way in which its nodes start. image.py and unit.py have the other kinds."""

import shutil
from collections.abc import Mapping, Sequence
from pathlib import Path

from harness import Process, run
from platforms.roots import PATH, Root

STATE = "/var/lib/kahuna"


def make_empty(folder: Path, uid: int, gid: int, mode: int) -> None:
    shutil.rmtree(folder, ignore_errors=True)
    run("install", "-d", "-o", uid, "-g", gid, "-m", f"{mode:o}", folder)


class Installation:
    """The user nobody runs `prefix`/bin/kahuna by hand."""

    def __init__(self, root: Root, prefix: str) -> None:
        self.root, self.prefix = root, prefix
        self.uid = self.gid = 65534
        self.environment = {"PATH": f"{prefix}/bin:{PATH}"}
        self.working_directory = "/"
        self.mounts: list[str] = []
        self.restrictions: list[str] = []  # options of setpriv
        self.server_words = ["kahuna", "server", "--data", f"{STATE}/data", "--http", "127.0.0.1:8081"]

    def command(self, words: Sequence[str], variables: Mapping[str, str]) -> list[str]:
        user = [
            "setpriv",
            f"--reuid={self.uid}",
            f"--regid={self.gid}",
            "--clear-groups",
            "--pdeathsig=keep",
            *self.restrictions,
        ]
        return self.root.command(
            [*user, "env", "-C", self.working_directory, *words], {**self.environment, **variables}, self.mounts
        )

    def replace_disk(self) -> None:
        """Leaves STATE as a first start finds it."""
        make_empty(self.root.at(STATE), self.uid, self.gid, 0o700)

    def server(self, variables: Mapping[str, str]) -> Process:
        return Process(*self.command(self.server_words, variables), name="the server")

    def is_ready(self, variables: Mapping[str, str]) -> bool:
        return (
            run(*self.command(["kahuna", "status", "--endpoints", "127.0.0.1:2073"], variables), check=False).returncode
            == 0
        )
