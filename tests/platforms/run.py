#!/usr/bin/python3 -B
"""run.py [--quick] [CHECK…]: checks build/package and other platforms, in Debian roots under build/platforms. It needs root.

  image     the Dockerfile's image on a new volume, also with the restrictions of compose and Kubernetes
  archive   the archive in a Debian 13 without libcurl
  wheel     the same for the wheel
  deb       the Debian package, with the restrictions of its unit
  debian13  ./dev test, ./dev package and the check deb on Debian 13; that build and build/package read each other's data
  aarch64   a cross build under qemu-user (aarch64.py); it adds the archive and the wheel for aarch64 to build/package

The first four run the README's first use, TLS, and backups to SeaweedFS with their restores. Without a CHECK all run.
The roots for debian13 and aarch64 stay, so a later run builds only what has changed. --quick packages without a profile.
"""

import contextlib
import os
import platform
import shutil
import sys
import time
import traceback
from collections.abc import Iterator
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from harness import run
from platforms.image import ComposeService, Container, Image, Pod
from platforms.installation import STATE, Installation
from platforms.roots import PACKAGE, Root
from platforms.services import weed_program
from platforms.stories import check_readme, check_tls_and_backups
from platforms.unit import Unit

UNPACK = (
    "rm -rf /opt/host; mkdir /opt/host; tar -xf /package/kahuna-*-$(uname -m).tar.gz -C /opt/host --strip-components=1"
)
CROSS_PACKAGES = r"""dpkg --add-architecture arm64; . cmake/packages.sh
    need "${tool_packages[@]}" "${packaging_packages[@]}" 'g\+\+-aarch64-linux-gnu' qemu-user
    FOREIGN=arm64 need "${library_packages[@]}" "${bundled_packages[@]}" """
HOST_RELEASE = platform.freedesktop_os_release().get("VERSION_CODENAME", "")
failures: list[str] = []


@contextlib.contextmanager
def step(name: str) -> Iterator[None]:
    """Records a failure and goes on, so that one run shows all of them."""
    try:
        yield
    except Exception:
        traceback.print_exc()
        failures.append(name)


def image() -> None:
    built = Image()
    container = Container(built)
    check_readme(container)
    run(*container.command(["test", "-w", "."], {}))  # `kahuna local` and relative paths write there
    for installed in container, ComposeService(built), Pod(built):
        with step(f"image ({type(installed).__name__})"):
            check_tls_and_backups(installed)


def archive() -> None:
    root = Root("archive", "trixie")
    root.run(UNPACK)
    installed = Installation(root, "/opt/host")
    check_readme(installed)
    root.run(". cmake/packages.sh; need ca-certificates")
    check_tls_and_backups(installed)


def wheel() -> None:
    root = Root("wheel", "trixie")
    # Debian's Python is too old for the client's wheel, which tests/install/archive.py installs.
    root.run(""". cmake/packages.sh; need python3-venv ca-certificates; python3 -m venv /opt/venv
        /opt/venv/bin/pip install --no-index /package/kahuna_server-*.whl""")
    installed = Installation(root, "/opt/venv")
    check_readme(installed)
    check_tls_and_backups(installed)


def deb(release: str = HOST_RELEASE, package: Path = PACKAGE) -> None:
    root = Root("deb", release)
    root.run(
        "apt-get update -qq; apt-get install -y -qq --no-install-recommends /package/kahuna_*.deb >/dev/null", package
    )
    installed = Unit(root)
    check_readme(installed)
    check_tls_and_backups(installed)
    root.run(f"dpkg --purge kahuna; test -d {STATE}/data")


def debian13() -> None:
    root = Root("debian13", "trixie", is_kept=True)
    shutil.copy(weed_program(), root.at("/usr/local/bin/weed"))  # the tests of S3 must meet this release's libcurl
    root.run(". cmake/packages.sh; need ca-certificates; ./dev build release kahuna -k0")
    with step("debian13 (tests)"):
        root.run("./dev build release -k0; ./dev test")
    with step("debian13 (package)"):
        root.run("./dev package --quick" if "--quick" in sys.argv else "./dev package")
        deb("trixie", root.build / "package")
    root.run(f"{UNPACK}; tests/platforms/exchange.py /opt/host/bin/kahuna build/release/bin/kahuna")


def aarch64() -> None:
    # The archive of this machine runs in the root too, so the root must not have an older glibc.
    root = Root("aarch64", "bookworm" if HOST_RELEASE == "bookworm" else "trixie", is_kept=True)
    root.run(
        CROSS_PACKAGES
        + """
        rocksdb=$(deploy/rocksdb/build "$(compile_jobs)" cmake/aarch64.cmake)
        cmake --preset aarch64 -DRocksDB_DIR="$rocksdb" >/dev/null
        ninja -C build/aarch64 -k0 -j "$(compile_jobs)" kahuna {runtime,journal,engine,raft,partition}_tests
        deploy/archive/make.py build/aarch64 /package
        # pip refuses `/package/kahuna_server-*.whl` if one of them is for another processor.
        rm -rf /package/aarch64; mkdir /package/aarch64; mv /package/*_aarch64.whl /package/aarch64"""
    )
    root.run(
        f"{UNPACK}; tests/platforms/aarch64.py /opt/host/bin/kahuna build/aarch64 /package/kahuna-*-aarch64.tar.gz"
    )


def main(arguments: list[str]) -> None:
    """./dev first calls it with --validate, so that a wrong argument or a missing tool does not cost a build."""
    checks = {check.__name__: check for check in (image, archive, wheel, deb, debian13, aarch64)}
    names = [word for word in arguments if word not in ("--quick", "--validate")] or list(checks)
    if not set(names) <= set(checks):
        sys.exit(__doc__)
    if os.geteuid() != 0:
        sys.exit("platforms: debootstrap and mounts need root; run it with sudo")
    if names != ["aarch64"]:
        weed_program()
    if "--validate" in arguments:
        return
    os.umask(0o022)  # other users read the roots
    results = []
    for name in names:
        if name == "aarch64" and platform.machine() == "aarch64":
            results.append("aarch64 is left out, since ./dev test checks this machine's own processor")
            continue
        began, before = time.monotonic(), len(failures)
        with step(name):
            checks[name]()
        results.append(
            f"{name} {'passes' if len(failures) == before else 'FAILS'} after {time.monotonic() - began:.0f} s"
        )
        print(f"platforms: {results[-1]}", flush=True)
    print("\nplatforms:", *results, sep="\n  ", flush=True)
    if failures:
        sys.exit(f"platforms: these have failed: {', '.join(failures)}")


if __name__ == "__main__":
    main(sys.argv[1:])
