#!/usr/bin/python3 -B
"""Makes the archive and the wheel. Each must run a seed with its own libraries, and have a licence notice for each."""
import pathlib
import re
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from install.steps import BUILD, PLACE, SOURCE, run


def check(prefix):
    program = prefix / "bin/kahuna"
    loaded = run(program, env={"LD_TRACE_LOADED_OBJECTS": "1", "LD_PRELOAD": "libcurl.so.4"})  # as after a request to S3
    assert "libcurl.so.4 =>" in loaded, loaded
    for name, path in re.findall(r"(\S+) => (.*?)(?: \(0x.*)?$", loaded, re.MULTILINE):
        assert path.startswith(str(prefix)) or re.match(r"lib(c|m|dl|rt|pthread|resolv)\.so", name), (name, path)
    assert re.fullmatch(r"kahuna [\d.]+ \(commit \S+\)\n", run(program, "version"))
    hashes = {re.search(r"hash=\w+", run(each, "sim", "--seed", "7", "--spec", "engine=rocks"))[0]
              for each in (program, BUILD / "bin/kahuna")}
    assert len(hashes) == 1, hashes
    doc = prefix / "share/doc/kahuna"
    assert "glibc 2." in (doc / "REQUIREMENTS").read_text()
    for library in "librocksdb", "libssl", "libcurl", "libboost", "libflatbuffers", "libstdc++", *re.findall("libmimalloc", loaded):
        assert "opyright" in next(doc.glob(f"notices/{library}*.txt")).read_text(), library


archive, wheel = run(SOURCE / "deploy/archive/make.py", BUILD, PLACE, umask=0o077).splitlines()
for line in run("tar", "-tvf", archive).splitlines():
    assert re.match(r".rw.r-.r-. root/root", line), line
(PLACE / "a prefix").mkdir()
run("tar", "-xf", archive, "-C", PLACE / "a prefix", "--strip-components=1")
check(PLACE / "a prefix")
run(sys.executable, "-m", "pip", "install", "--no-index", "--target", PLACE / "installed", wheel)
check(PLACE / "installed")
