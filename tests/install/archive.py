#!/usr/bin/env -S python3 -B
"""Makes the archive and the wheels. Each program must run a seed with its own libraries, and have a licence notice for each."""

import pathlib
import platform
import re
import sys
import zipfile

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import python_client
from install.steps import BUILD, PLACE, SOURCE, run


def check(prefix):
    program = prefix / "bin/kahuna"
    loaded = run(
        program, env={"LD_TRACE_LOADED_OBJECTS": "1", "LD_PRELOAD": "libcurl.so.4"}
    )  # as after a request to S3
    assert "libcurl.so.4 =>" in loaded, loaded
    for name, path in re.findall(r"(\S+) => (.*?)(?: \(0x.*)?$", loaded, re.MULTILINE):
        assert path.startswith(str(prefix)) or re.match(r"lib(c|m|dl|rt|pthread|resolv)\.so", name), (name, path)
    assert re.fullmatch(r"kahuna [\d.]+ \(commit \S+\)\nRocksDB [\d.]+ \(.+\)\n", run(program, "version"))
    hashes = {
        re.search(r"hash=\w+", run(each, "sim", "--seed", "7", "--spec", "engine=rocks"))[0]
        for each in (program, BUILD / "bin/kahuna")
    }
    assert len(hashes) == 1, hashes
    doc = prefix / "share/doc/kahuna"
    assert "glibc 2." in (doc / "REQUIREMENTS").read_text()
    for library in (
        "librocksdb",
        "libssl",
        "libcurl",
        "libboost",
        "libflatbuffers",
        "libstdc++",
        *re.findall("libmimalloc", loaded),
    ):
        assert "opyright" in next(doc.glob(f"notices/{library}*.txt")).read_text(), library


for outdated in "kahuna_client-0.0.1-py3-none-any.whl", f"kahuna_server-0.0.1-py3-none-linux_{platform.machine()}.whl":
    (PLACE / outdated).touch()
archive, wheel = run(SOURCE / "deploy/archive/make.py", BUILD, PLACE, umask=0o077).splitlines()
for line in run("tar", "-tvf", archive).splitlines():
    assert re.match(r".rw.r-.r-. root/root", line), line
(PLACE / "a prefix").mkdir()
run("tar", "-xf", archive, "-C", PLACE / "a prefix", "--strip-components=1")
check(PLACE / "a prefix")
client = run(SOURCE / "deploy/archive/client.py", PLACE).strip()
assert all(re.match(r"kahuna(_client-.*\.dist-info)?/", name) for name in zipfile.ZipFile(client).namelist())
assert all(
    re.match(r"kahuna_server-.*\.(dist-info|data/(scripts|data))/", name) for name in zipfile.ZipFile(wheel).namelist()
)
pip = sys.executable, "-m", "pip", "install", "--no-index", "--target", PLACE / "installed"
run(*pip, *([wheel] if python_client.unmet_need() else PLACE.glob("*.whl")))
check(PLACE / "installed")
python_client.skip_if_unmet()
run(sys.executable, "-c", "import kahuna.aio, kahuna.testing", env={"PYTHONPATH": str(PLACE / "installed")})
assert "[pytest11]" in next(PLACE.glob("installed/kahuna_client-*/entry_points.txt")).read_text()
