#!/usr/bin/python3 -B
"""Makes the Debian packages and unpacks one. Then it reads the manuals, and starts three nodes as systemd would."""

import gzip
import os
import pathlib
import re
import select
import socket
import sys

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import reserve_port
from install.steps import BUILD, PLACE, run, start, until_success

ROOT = PLACE / "root"
KAHUNA = ROOT / "usr/bin/kahuna"


def unpack():
    builder = {"DEBFULLNAME": "A Builder", "DEBEMAIL": "builder@example.org", "KAHUNA_NAME": "of_the_builder"}
    run(
        "cpack",
        "--config",
        BUILD / "CPackConfig.cmake",
        "-B",
        PLACE,
        "-D",
        "CPACK_DEBIAN_COMPRESSION_TYPE=zstd",  # faster than gzip
        env=os.environ | builder,
        umask=0o077,
    )
    [program], [library] = PLACE.glob("kahuna_*.deb"), PLACE.glob("libkahuna-dev_*.deb")
    for needed in "librocksdb", "libcurl4", "ca-certificates":
        assert needed in run("dpkg-deb", "-f", program, "Depends"), needed
    assert run("dpkg-deb", "-f", program, "Maintainer") == "A Builder <builder@example.org>\n"
    listing = run("dpkg-deb", "-c", program) + run("dpkg-deb", "-c", library)
    assert "/cmake/kahuna/kahuna-config.cmake" in listing
    for line in listing.splitlines():
        assert re.match(r".rw.r-.r-. root/root", line), line
    run("dpkg-deb", "-R", program, ROOT)
    assert (ROOT / (ROOT / "DEBIAN/conffiles").read_text().strip("/\n")).is_file()
    # Another machine has only the libraries of packages, and those that this package carries.
    runtime = pathlib.Path(re.findall(r"libstdc\+\+\S* => (\S+)", run("ldd", KAHUNA))[0]).resolve()
    assert runtime.is_relative_to(ROOT.resolve()) or run("dpkg-query", "-S", runtime), runtime


def check_manuals():
    script = 'source "$1"; shift; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _kahuna; echo "${COMPREPLY[@]}"'
    complete = ["bash", "-c", script, "-", ROOT / "usr/share/bash-completion/completions/kahuna", KAHUNA]
    assert set(run(*complete, "server", "--found").split()) == {"--founders"}
    verbs = run(*complete, "").split()
    assert {"put", "server", "sim"} <= set(verbs)
    for words in [[], *([verb] for verb in verbs)]:
        page = ROOT / "usr/share/man/man1" / ("-".join(["kahuna", *words]) + ".1.gz")
        roff = gzip.decompress(page.read_bytes()).decode()
        shown = re.sub(".\b", "", run("mandoc", "-Wwarning", "-Tutf8", "-Owidth=1000", input=roff)).lower()
        assert "of_the_builder" not in shown
        missing = [word for word in re.findall(r"[\w-]+", run(KAHUNA, *words, "--help").lower()) if word not in shown]
        assert set(missing) <= {"usage"}, (page, missing)


def start_unit(number, ports, further=""):
    """Runs the unit's command on the packaged settings, edited as their comments say."""
    settings = (ROOT / "etc/kahuna/kahuna.toml").read_text()
    edits = {
        "#founders": "founders",
        '"n1"': f'"n{number + 1}"',
        "/var/lib/kahuna": f"{PLACE}/n{number}",
        '127.0.0.1:2073"': f'127.0.0.1:{ports[number]}"',
        ":8081": f":{ports[number + 3]}",
    }
    for old, new in (edits | {f"10.0.0.{i + 1}:2073": f"127.0.0.1:{ports[i]}" for i in range(3)}).items():
        assert old in settings, old
        settings = settings.replace(old, new)
    file = PLACE / f"n{number}.toml"
    file.write_text(settings + further)
    command = f"{ROOT}{unit('ExecStart')}".replace("/etc/kahuna/kahuna.toml", str(file))
    return start(*command.split(), env={"NOTIFY_SOCKET": f"{PLACE}/notify{number}"})


def unit(key):
    return re.search(f"^{key}=(.*)", (ROOT / "lib/systemd/system/kahuna.service").read_text(), re.MULTILINE)[1]


def check_service():
    ports = [reserve_port() for _ in range(6)]
    assert start_unit(0, ports, further="no_such_setting = 1\n").wait() == int(unit("RestartPreventExitStatus"))
    managers = [socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) for _ in range(3)]
    nodes = []
    for number, manager in enumerate(managers):
        assert not select.select(managers[:number], [], [], 0.3)[0], "a founder is ready without the others"
        manager.bind(f"{PLACE}/notify{number}")
        manager.settimeout(120)
        nodes.append(start_unit(number, ports))
        assert manager.recv(999).startswith(b"STATUS=")
    for manager in managers:
        assert manager.recv(999).startswith(b"READY=1\n")
    until_success(KAHUNA, "put", "greeting", "hello", "--endpoints", f"127.0.0.1:{ports[0]}")
    for node, manager in zip(nodes, managers):
        node.terminate()
        assert manager.recv(999).startswith(b"STOPPING=1\n")
    assert [node.wait() for node in nodes] == [0, 0, 0]


unpack()
check_manuals()
check_service()
