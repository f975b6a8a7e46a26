#!/usr/bin/env python3
"""make.py BUILD FOLDER: puts the archive and the Python wheel of BUILD/bin/kahuna into FOLDER.

Both hold one tree: bin/kahuna, every library that it loads except glibc in libexec/kahuna, and the manual and the licence
notices in share/doc/kahuna. The script never runs the program, so it also packs a cross build. It needs dpkg, binutils
and patchelf.
"""

import base64
import hashlib
import os
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import zipfile
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
GLIBC = re.compile(r"(ld-linux.*|lib(c|m|dl|rt|pthread|resolv))\.so\.\d+")
# The program loads these with dlopen. The system's copies may need a newer OpenSSL than the bundled one.
LOADED_LATER = ["libcurl.so.4"]
# A header of each library that is compiled into the program.
COMPILED_IN = [
    "boost/json.hpp",
    "flatbuffers/flatbuffers.h",
    "CLI/CLI.hpp",
    "toml++/toml.h",
    "protozero/types.hpp",
    "xxhash.h",
    "/usr/share/nodejs/chart.js/package.json",
]


def output_of(*words: str | Path) -> str:
    return subprocess.check_output(words, text=True, env=os.environ | {"LC_ALL": "C"})


def architecture_of(program: Path) -> str:
    with program.open("rb") as file:
        return {62: "x86_64", 183: "aarch64"}[int.from_bytes(file.read(20)[18:], "little")]


def needed_by(file: Path) -> list[str]:
    return re.findall(r"\(NEEDED\).*\[(.*)\]", output_of("readelf", "-d", file))


def bundled_rocksdb(program: Path) -> Path | None:
    """The prefix of deploy/rocksdb/build that the program was linked with, if any."""
    run_paths = re.findall(r"\(R(?:UN)?PATH\).*\[(.*)\]", output_of("readelf", "-d", program))
    folders = [Path(folder) for each in run_paths for folder in each.split(":") if folder]
    return next((folder.parent for folder in folders if (folder.parent / "share/SOURCE").exists()), None)


def cache_entry(program: Path, name: str) -> str:
    """A variable of the build that has made BUILD/bin/kahuna."""
    return re.findall(rf"^{name}:.*?=(.*)", (program.parents[1] / "CMakeCache.txt").read_text(), re.MULTILINE)[0]


def compilers_runtime(program: Path) -> Path | None:
    """The libstdc++ of a compiler that is newer than the system's."""
    return Path(path) if (path := cache_entry(program, "CPACK_KAHUNA_CXX_RUNTIME")) else None


def libraries_of(program: Path, triplet: str) -> dict[str, Path]:
    """Maps the name of each library that the program loads, directly or not, to its file."""
    found: dict[str, Path] = {}
    pending = needed_by(program) + LOADED_LATER
    rocksdb, runtime = bundled_rocksdb(program), compilers_runtime(program)
    folders = [*([rocksdb / "lib"] if rocksdb else []), f"/usr/lib/{triplet}", f"/lib/{triplet}", "/usr/lib"]
    while pending:
        name = pending.pop()
        if name in found or GLIBC.fullmatch(name):
            continue
        places = [runtime] if runtime and name == "libstdc++.so.6" else [Path(folder, name) for folder in folders]
        file = next((place for place in places if place.exists()), None)
        if file is None:
            sys.exit(f"make.py: {name} is not among the system's libraries for {triplet}; install its package")
        found[name] = file.resolve()
        pending += needed_by(file)
    return found


def packages_of(files: list[Path]) -> set[str]:
    """One search for all files, since each reads dpkg's whole database. dpkg may know /usr/lib as /lib."""
    paths = [str(file).removeprefix("/usr") for file in files]
    search = subprocess.run(["dpkg-query", "-S", *files, *paths], capture_output=True, text=True, check=False)
    owners = {
        path: package for package, path in re.findall(r"^(\S+?)(?:, \S+)*: (?:/usr)?(/.*)", search.stdout, re.MULTILINE)
    }
    for file, path in zip(files, paths):
        if path not in owners:
            sys.exit(f"make.py: no package owns {file}, so its licence is unknown")
    return set(owners.values())


def write_notices(folder: Path, files: list[Path], rocksdb: Path | None, runtime: Path | None) -> None:
    files = [file for file in files if file != runtime and not (rocksdb and file.is_relative_to(rocksdb.resolve()))]
    shutil.copytree("/usr/share/common-licenses", folder / "common-licenses")
    system = re.findall(r'^PRETTY_NAME="(.*)"', Path("/etc/os-release").read_text(), re.MULTILINE)[0]
    index = [
        f"Kahuna uses these packages of {system}, unchanged. `apt-get source SOURCE=VERSION` fetches their sources.",
        "A notice that cites /usr/share/common-licenses means the folder common-licenses beside it.",
        "",
    ]
    for package in sorted(packages_of(files)):
        name = package.partition(":")[0]
        notice = Path("/usr/share/doc", name, "copyright")
        if not notice.exists():
            sys.exit(f"make.py: {notice} is missing; let dpkg install /usr/share/doc, then reinstall {package}")
        shutil.copy(notice, folder / f"{name}.txt")
        index.append(output_of("dpkg-query", "-W", "-f=${Package}.txt: ${source:Package}=${source:Version}", package))
    if rocksdb:
        shutil.copy(rocksdb / "share/NOTICE", folder / "librocksdb.txt")
        index += [
            "",
            "This library was compiled from its unchanged source.",
            f"librocksdb.txt: {(rocksdb / 'share/SOURCE').read_text().strip()}",
        ]
    if runtime:
        shutil.copy("/usr/share/doc/libstdc++6/copyright", folder / "libstdc++.txt")
        index += ["", "This library is part of the GCC that has compiled Kahuna.", f"libstdc++.txt: {runtime.name}"]
    (folder / "README").write_text("\n".join(index) + "\n")


def stage(program: Path, tree: Path, architecture: str) -> int:
    """Fills `tree`. Returns the minor version of the oldest glibc that runs it."""
    triplet, binary, doc = f"{architecture}-linux-gnu", tree / "bin/kahuna", tree / "share/doc/kahuna"
    for folder in binary.parent, tree / "libexec/kahuna", doc:
        folder.mkdir(parents=True)
    output_of(f"{triplet}-strip", "-o", binary, program)
    # Unlike a RUNPATH, an RPATH also holds for the libraries' own libraries, so those stay as they are.
    output_of("patchelf", "--force-rpath", "--set-rpath", "$ORIGIN/../libexec/kahuna", binary)
    # The folder is not named lib, which `pip install --target` leaves out.
    libraries = libraries_of(program, triplet)
    for name, file in libraries.items():
        shutil.copy(file, tree / "libexec/kahuna" / name)
    if compilers_runtime(program):
        output_of(f"{triplet}-strip", tree / "libexec/kahuna/libstdc++.so.6")
    shutil.copy(SOURCE / "README.md", doc)
    shutil.copytree(SOURCE / "docs", doc / "docs")
    shutil.copytree(
        SOURCE / "deploy", doc / "deploy", ignore=shutil.ignore_patterns("archive", "debian", "optimize", "rocksdb")
    )
    write_notices(
        doc / "notices",
        [*libraries.values(), *(Path("/usr/include", header) for header in COMPILED_IN)],
        bundled_rocksdb(program),
        compilers_runtime(program),
    )
    for path in [tree, *tree.rglob("*")]:
        path.chmod(0o755 if path.is_dir() or path == binary else 0o644)
    needs = output_of("readelf", "-VW", program, *libraries.values())
    return max(map(int, re.findall(r"Name: GLIBC_2\.(\d+)", needs)))


def write_archive(tree: Path, file: Path) -> None:
    def owned_by_root(entry: tarfile.TarInfo) -> tarfile.TarInfo:
        entry.uid, entry.gid, entry.uname, entry.gname = 0, 0, "root", "root"
        return entry

    with tarfile.open(file, "w:gz", compresslevel=6) as archive:
        archive.add(tree, tree.name, filter=owned_by_root)


def write_wheel(tree: Path, folder: Path, version: str, platform: str) -> Path:
    """pip puts `scripts` in PREFIX/bin and `data` in PREFIX, which restores the tree. No Python runs when the command does."""
    name, tag = f"kahuna_server-{version}", f"py3-none-{platform}"
    files = {
        f"{name}.data/data/{path.relative_to(tree)}".replace(".data/data/bin/", ".data/scripts/"): path.read_bytes()
        for path in sorted(tree.rglob("*"))
        if path.is_file()
    }
    files[f"{name}.dist-info/METADATA"] = (
        f"Metadata-Version: 2.1\nName: kahuna-server\nVersion: {version}\n"
        "Summary: The command kahuna: the server, its verbs and the simulator\n"
    ).encode()
    files[f"{name}.dist-info/WHEEL"] = (
        f"Wheel-Version: 1.0\nGenerator: kahuna\nRoot-Is-Purelib: false\nTag: {tag}\n".encode()
    )
    record = "".join(
        f"{path},sha256={base64.urlsafe_b64encode(hashlib.sha256(data).digest()).decode().rstrip('=')},{len(data)}\n"
        for path, data in files.items()
    )
    files[f"{name}.dist-info/RECORD"] = f"{record}{name}.dist-info/RECORD,,\n".encode()
    file = folder / f"{name}-{tag}.whl"
    with zipfile.ZipFile(file, "w") as wheel:
        for path, data in files.items():
            entry = zipfile.ZipInfo(path)
            entry.external_attr = (0o100755 if "/scripts/" in path else 0o100644) << 16
            wheel.writestr(entry, data, zipfile.ZIP_DEFLATED)
    return file


def commit_time() -> str:
    """A suffix that makes pip take a later wheel for an upgrade, as stamp.cmake does for apt."""
    return subprocess.run(
        ["git", "-c", "safe.directory=*", "log", "-1", "--format=+git%cd", "--date=format-local:%Y%m%d%H%M%S"],
        cwd=SOURCE,
        env=os.environ | {"TZ": "UTC"},
        capture_output=True,
        text=True,
        check=False,
    ).stdout.strip()


def main(build: Path, folder: Path) -> None:
    program = build / "bin/kahuna"
    architecture = architecture_of(program)
    version = cache_entry(program, "CMAKE_PROJECT_VERSION")
    folder.mkdir(parents=True, exist_ok=True)
    for outdated in [
        *folder.glob(f"kahuna-*-{architecture}.tar.gz"),
        *folder.glob(f"kahuna_server-*_{architecture}.whl"),
    ]:
        outdated.unlink()
    with tempfile.TemporaryDirectory() as place:
        tree = Path(place, f"kahuna-{version}-linux-{architecture}")
        glibc = stage(program, tree, architecture)
        (tree / "share/doc/kahuna/REQUIREMENTS").write_text(f"Linux on {architecture}, with glibc 2.{glibc} or later\n")
        (tree / "share/doc/kahuna/REQUIREMENTS").chmod(0o644)
        archive = folder / f"{tree.name}.tar.gz"
        write_archive(tree, archive)
        print(
            archive, write_wheel(tree, folder, version + commit_time(), f"manylinux_2_{glibc}_{architecture}"), sep="\n"
        )
    print(f"The archive and the wheel need glibc 2.{glibc} or later.", file=sys.stderr)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(Path(sys.argv[1]), Path(sys.argv[2]))
