#!/usr/bin/env python3
"""run.py [CHECK…]: checks Kahuna on other platforms, in Debian roots that it makes under build/platforms. It needs root.

  archive   the archive and the wheel of build/package run the README's first use in a bare Debian 13
  debian13  ./dev test and ./dev package on Debian 13; its RocksDB and that of build/package read each other's data
  aarch64   a cross build under qemu-user (aarch64.py); it adds the archive and the wheel for aarch64 to build/package

Without a CHECK it runs all three. The roots for debian13 and aarch64 stay, so a later run builds only what has changed.
"""
import os
import platform
import re
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from harness import reserve_range

SOURCE = Path(__file__).resolve().parents[2]
PACKAGE = SOURCE / "build/package"
# The mounts exist only in this namespace. The root is a mount point itself, as `ip netns` demands.
ENTER = """set -e
mount --bind "$1" "$1"; cd "$1"; mkdir -p src package
mount --rbind /dev dev; mount --rbind /sys sys; mount -t proc proc proc; mount -t tmpfs run run
mount --bind "$2" src; mount --bind "$1/../build" src/build; mount --bind "$2/build/package" package
chroot . bash -euo pipefail -c "cd /src; $3"
exit"""
UNPACK = "rm -rf /opt/host; mkdir /opt/host; tar -xf /package/kahuna-*-$(uname -m).tar.gz -C /opt/host --strip-components=1"


class Root:
    """A minimal Debian. It sees the source tree at /src, with a build folder of its own, and build/package at /package."""

    def __init__(self, name: str, release: str, fresh: bool = False) -> None:
        place = SOURCE / "build/platforms" / name
        self.path, made = place / "root", place / "made"
        if fresh or not made.exists():
            shutil.rmtree(place, ignore_errors=True)
            (place / "build").mkdir(parents=True)
            print(f"platforms: making a root of {release} in {self.path}", flush=True)
            subprocess.run(["unshare", "--mount", "debootstrap", "--variant=minbase", release, self.path],
                           stdout=subprocess.DEVNULL, check=True)
            made.touch()
        # The root reaches package registries as this machine does.
        for file in "/etc/hosts", "/etc/resolv.conf":
            shutil.copy(file, self.path / "etc")
        if os.path.isdir(authorities := "/usr/local/share/ca-certificates"):
            shutil.copytree(authorities, f"{self.path}{authorities}", dirs_exist_ok=True)
        # No package may start a daemon.
        (self.path / "usr/sbin/policy-rc.d").write_text("#!/bin/sh\nexit 101\n")
        (self.path / "usr/sbin/policy-rc.d").chmod(0o755)

    def run(self, script: str) -> None:
        print(f"platforms: {script.strip()}", flush=True)
        plain = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin", "HOME": "/root", "LC_ALL": "C.UTF-8", "TMPDIR": "/tmp",
                 "GIT_CONFIG_COUNT": "1", "GIT_CONFIG_KEY_0": "safe.directory", "GIT_CONFIG_VALUE_0": "/src"}
        network = {name: value for name, value in os.environ.items() if re.search("PROXY|CERT|CA_BUNDLE", name.upper())}
        words = ["unshare", "--mount", "--pid", "--kill-child", "bash", "-c", ENTER, "-", str(self.path), str(SOURCE), script]
        if subprocess.run(words, env=plain | network, stdin=subprocess.DEVNULL, check=False).returncode != 0:
            sys.exit(f"platforms: the last command has failed in {self.path}")


def archive() -> None:
    root = Root("bare", "trixie", fresh=True)
    root.run(f"{UNPACK}; tests/readme/run /src /opt/host {reserve_range(30)[0]}")  # the root has no Python
    recipe = (SOURCE / "deploy/container/Dockerfile").read_text().replace("\\\n", "")
    root.run(re.findall(r"^RUN --mount=\S+ (.*)", recipe, re.MULTILINE)[0] + "; kahuna version")
    root.run(""". cmake/packages.sh; need python3-venv; python3 -m venv /opt/venv
        /opt/venv/bin/pip install --no-index /package/*_$(uname -m).whl; tests/readme/run /src /opt/venv""")


def debian13() -> None:
    root = Root("debian13", "trixie")
    root.run(". cmake/packages.sh; need ca-certificates; ./dev test; ./dev package")
    root.run(f"{UNPACK}; tests/platforms/exchange.py /opt/host/bin/kahuna build/release/bin/kahuna")


def aarch64() -> None:
    # The archive of this machine runs in the root too, so the root must not have an older glibc.
    is_debian12 = platform.freedesktop_os_release().get("VERSION_CODENAME") == "bookworm"
    root = Root("aarch64", "bookworm" if is_debian12 else "trixie")
    root.run(r"""dpkg --add-architecture arm64; . cmake/packages.sh
        need "${tool_packages[@]}" "${packaging_packages[@]}" 'g\+\+-aarch64-linux-gnu' qemu-user
        FOREIGN=arm64 need "${library_packages[@]}"
        [ -f build/aarch64/build.ninja ] || cmake --preset aarch64 >/dev/null
        ninja -C build/aarch64 -j "$(compile_jobs)" kahuna {runtime,journal,engine,raft,partition}_tests
        deploy/archive/make.py build/aarch64 /package""")
    root.run(f"{UNPACK}; tests/platforms/aarch64.py /opt/host/bin/kahuna build/aarch64 /package/kahuna-*-aarch64.tar.gz")


def main(names: list[str]) -> None:
    checks = {check.__name__: check for check in (archive, debian13, aarch64)}
    if not set(names) <= set(checks):
        sys.exit(__doc__)
    if os.geteuid() != 0:
        sys.exit("platforms: debootstrap and chroot need root; run it with sudo")
    for name in names or checks:
        if name == "aarch64" and platform.machine() == "aarch64":
            print("platforms: aarch64 is left out, since ./dev test checks this machine's own processor")
            continue
        checks[name]()
        print(f"platforms: {name} passes", flush=True)


if __name__ == "__main__":
    main(sys.argv[1:])
