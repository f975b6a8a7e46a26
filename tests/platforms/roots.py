"""Minimal Debian systems under build/platforms, and commands that run in them.

Each command has its own mounts and process ids, so neither a mount nor a process outlives it.
"""

import os
import re
import shlex
import shutil
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path

from harness import ProcessError, run

SOURCE = Path(__file__).resolve().parents[2]
PACKAGE = SOURCE / "build/package"
PLACE = SOURCE / "build/platforms"
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
# Unlike chroot, pivot_root lets the tests make user namespaces.
ENTER = """set -e
mount --bind "$0" "$0"; cd "$0"
mount --rbind /dev dev; mount --rbind /sys sys; mount -t proc proc proc; mount -t tmpfs -o mode=755 run run
{mounts}
pivot_root . mnt; cd /; export PATH={path} LC_ALL=C; umount --lazy /mnt
exec "$@"
"""
READ_ONLY = "mount -o remount,bind,ro run; mount -o remount,bind,ro ."  # mounts below them stay writable


def bind(source: Path, target: str, mode: str = "rw") -> str:
    """Returns a step for `mounts`, which shows a folder of this machine at a path of the root."""
    return shlex.join(["mount", "--bind", "-o", f"{mode},X-mount.mkdir", str(source), f".{target}"])


def bootstrapped(release: str) -> Path:
    base = PLACE / "base" / release
    if not base.exists():
        print(f"platforms: bootstrapping {release} in {base}", flush=True)
        partial = base.with_suffix(".new")
        shutil.rmtree(partial, ignore_errors=True)
        partial.mkdir(parents=True)
        run("unshare", "--mount", "debootstrap", "--variant=minbase", release, partial, timeout_s=None)
        partial.rename(base)
    return base


class Root:
    """A copy of a bootstrapped release. With `is_kept`, the copy and the build folder of an earlier run are used again."""

    def __init__(self, name: str, release: str, is_kept: bool = False) -> None:
        self.place = PLACE / name
        self.path, self.build, made = self.place / "root", self.place / "build", self.place / "made"
        if not is_kept or not made.exists():
            shutil.rmtree(self.place, ignore_errors=True)
            self.build.mkdir(parents=True)
            run("cp", "-a", "--reflink=auto", bootstrapped(release), self.path, timeout_s=None)
            made.touch()
        # The root reaches package registries as this machine does.
        for file in "/etc/hosts", "/etc/resolv.conf":
            shutil.copy(file, self.at(file))
        if os.path.isdir(authorities := "/usr/local/share/ca-certificates"):
            shutil.copytree(authorities, self.at(authorities), dirs_exist_ok=True)
        # No package may start a daemon.
        self.at("/usr/sbin/policy-rc.d").write_text("#!/bin/sh\nexit 101\n")
        self.at("/usr/sbin/policy-rc.d").chmod(0o755)
        self.at("/etc/dpkg/dpkg.cfg.d/no-sync").write_text("force-unsafe-io\n")

    def at(self, path: str) -> Path:
        return self.path / path.lstrip("/")

    def command(self, words: Sequence[str], environment: Mapping[str, str], mounts: Sequence[str] = ()) -> list[str]:
        """`words` becomes process 1. `mounts` are shell commands, which run in the root's folder before it is entered."""
        return [
            "unshare",
            "--mount",
            "--pid",
            "--kill-child",
            "bash",
            "-c",
            ENTER.format(mounts="\n".join(mounts), path=PATH),
            str(self.path),
            "env",
            "-i",
            f"PATH={PATH}",
            *map("=".join, environment.items()),
            *words,
        ]

    def call(self, words: Sequence[str], environment: Mapping[str, str], mounts: Sequence[str]) -> None:
        """Runs a command as root, with this machine's settings for the network. Raises ProcessError."""
        print(f"platforms: {words[-1]}", flush=True)
        network = {name: value for name, value in os.environ.items() if re.search("PROXY|CERT|CA_BUNDLE", name.upper())}
        reaper = ["bash", "-c", '"$@"; exit', "-"]
        command = self.command([*reaper, *words], {"HOME": "/root", **network, **environment}, mounts)
        if subprocess.call(command, stdin=subprocess.DEVNULL) != 0:
            raise ProcessError(f"this has failed in {self.path}: {words[-1]}")

    def run(self, script: str, package: Path = PACKAGE) -> None:
        """The script runs in the source tree at /src, which has this root's build folder. It sees `package` at /package."""
        package.mkdir(exist_ok=True)
        mounts = [bind(SOURCE, "/src"), bind(self.build, "/src/build"), bind(package, "/package")]
        if (SOURCE / ".git").is_file():  # a worktree names its repository by an absolute path
            common = run("git", "rev-parse", "--path-format=absolute", "--git-common-dir", cwd=SOURCE).stdout.strip()
            mounts.append(bind(Path(common), common, "ro"))
        self.call(
            ["env", "-C", "/src", "bash", "-euo", "pipefail", "-c", script],
            {
                "LC_ALL": "C.UTF-8",
                "TMPDIR": "/tmp",
                "DEBIAN_FRONTEND": "noninteractive",
                "GIT_CONFIG_COUNT": "1",
                "GIT_CONFIG_KEY_0": "safe.directory",
                "GIT_CONFIG_VALUE_0": "*",
            },
            mounts,
        )
