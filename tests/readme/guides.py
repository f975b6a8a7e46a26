#!/usr/bin/env python3
"""guides.py PROGRAM [PAGE…]: runs the `console` blocks of the tutorial and of each guide. README.md has the rules."""

import contextlib
import os
import re
import signal
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from multiprocessing.pool import ThreadPool
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from harness.etcd import debian_etcd
from harness.local import Local
from harness.ports import reserve_port, reserve_range

ROOT = Path(__file__).resolve().parents[2]
USUAL_PORTS = {"native": 2073, "redis": 2074, "http": 8081, "etcd": 2379}  # of the first node
OWN_PORTS = range(7000, 7100)
KEYSPACE_PORTS = 5  # the first of those
TIMEOUT_S = 180
# These examples need more than a shell. The named test reads them from the page.
RUN_ELSEWHERE = {
    "cpp-library.md": "tests/install/library.py",
    "kubernetes.md": "tests/install/chart.py",
    "test-node.md": "tests/application/node/run.py",
    "test-python.md": "tests/application/run.py",
}


@dataclass
class Command:
    text: str
    output: str = ""


def commands_of(page: str) -> list[Command]:
    commands: list[Command] = []
    for line in "".join(re.findall(r"(?ms)^```console\n(.*?)^```", page)).splitlines():
        if line.startswith("$ "):
            commands.append(Command(line[2:]))
        elif line.startswith(">") and not commands[-1].output:
            commands[-1].text += "\n" + line[2:]
        else:
            commands[-1].output += line + "\n"
    return commands


def reserve_own_ports() -> range:
    """A keyspace's port P also takes P + 1000 and P + 2000, for the other two nodes."""
    for _ in range(100):
        ports = reserve_range(len(OWN_PORTS))
        with contextlib.suppress(OSError):
            for port in ports[:KEYSPACE_PORTS]:
                reserve_port(port + 1000)
                reserve_port(port + 2000)
            return ports
    raise OSError("no ports are free: run fewer tests at once")


def with_reserved_ports(page: str, cluster: Local) -> str:
    ports = dict(zip(OWN_PORTS, reserve_own_ports()))
    for protocol, first in USUAL_PORTS.items():
        ports |= {first + 10 * node: port for node, port in enumerate(cluster.ports(protocol))}
    return re.sub(r"(?:(?<=:)|(?<=-p )|(?<=port ))\d{4}\b", lambda it: str(ports.get(int(it[0]), it[0])), page)


def matches(shown: str, actual: str) -> bool:
    pattern = ".*".join(map(re.escape, " ".join(shown.split()).split("…")))
    return re.fullmatch(pattern, " ".join(actual.split())) is not None


def run_in_one_shell(commands: list[Command], place: Path, environment: dict[str, str]) -> None:
    """Leaves the output of command N in `place`/N.out, and its exit status in N.status."""
    script = "".join(
        f"{{ {command.text}\n}} >{place}/{n}.out 2>&1; echo $? >{place}/{n}.status\n"
        for n, command in enumerate(commands)
    )
    (work := place / "work").mkdir()
    with subprocess.Popen(
        ["bash", "-c", script], cwd=work, env=environment, stdin=subprocess.DEVNULL, start_new_session=True
    ) as shell:
        with contextlib.suppress(subprocess.TimeoutExpired):
            shell.wait(TIMEOUT_S)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(shell.pid, signal.SIGKILL)


def first_difference(commands: list[Command], place: Path) -> str:
    for n, command in enumerate(commands):
        output, status = place / f"{n}.out", place / f"{n}.status"
        actual = output.read_text(errors="replace") if output.exists() else ""
        if not status.exists():
            return f"$ {command.text}\n{actual}The command has not ended."
        if command.output and not matches(command.output, actual):
            return f"$ {command.text}\n{actual}The page shows:\n{command.output}"
        if not command.output and int(status.read_text()) != 0:
            return f"$ {command.text}\n{actual}The exit status is {status.read_text()}"
    return ""


def problem_of(program: Path, page: Path) -> str:
    text = page.read_text()
    opening = re.search(r"(?m)^```(\w*)", re.split(r"(?m)^## ", text)[0])
    if test := RUN_ELSEWHERE.get(page.name):
        if not opening or f"guides/{page.name}" not in (ROOT / test).read_text():
            return f"The page must open with an example that {test} runs."
    elif page.name != "tutorial.md" and (not opening or opening[1] != "console"):
        return "The page must open with a console block, before its first section."
    if not commands_of(text):
        return ""
    with (
        tempfile.TemporaryDirectory(prefix="kahuna-guide-", ignore_cleanup_errors=True) as place,
        Local(program, "--etcd") as cluster,
    ):
        commands = commands_of(with_reserved_ports(text, cluster))
        environment = os.environ | {
            "PATH": f"{program.parent}:{os.environ['PATH']}",
            "HOME": place,
            "KAHUNA_ENDPOINTS": cluster.endpoints(),
            "ETCDCTL_ENDPOINTS": cluster.endpoints("etcd"),
        }
        if any(command.text.startswith("etcd ") for command in commands):
            environment["PATH"] += f":{debian_etcd(Path(place)).parent}"
        run_in_one_shell(commands, Path(place), environment)
        return first_difference(commands, Path(place))


def main() -> None:
    program, *pages = (Path(word).resolve() for word in sys.argv[1:])
    pages = pages or [ROOT / "docs/tutorial.md", *sorted(ROOT.glob("docs/guides/*.md"))]
    with ThreadPool(3) as pool:
        problems = pool.map(lambda page: problem_of(program, page), pages, chunksize=1)
    for page, problem in zip(pages, problems):
        print(f"{page.name}: {'FAILED' if problem else 'ok'}\n{problem}".rstrip())
    sys.exit(any(problems))


if __name__ == "__main__":
    main()
