"""Compiles and packs the TypeScript client once for all tests, and again when one of its files changes."""

import pathlib
import shutil

from harness import run
from harness.packages import npm_packages, once

ROOT = pathlib.Path(__file__).resolve().parents[2]
CACHE = ROOT / "build/client-tests"


def typescript_client() -> pathlib.Path:
    """Returns a copy of the client with dist/, node_modules/ and the archive of `npm pack`. Tests only read it."""
    source, folder = ROOT / "clients/typescript", CACHE / "typescript"
    tools, package = npm_packages(CACHE / "npm", source), folder / "package"
    files = sorted(each for each in [*source.iterdir(), *source.glob("src/**/*")] if each.is_file())

    def pack() -> None:
        shutil.rmtree(package, ignore_errors=True)
        shutil.copytree(source, package, ignore=shutil.ignore_patterns("node_modules", "dist", "*.tgz"))
        (package / "node_modules").symlink_to(tools / "node_modules")
        run("npm", "pack", "--no-update-notifier", cwd=package, timeout_s=None)

    once(folder, [*map(str, files), *files], pack)
    return package
