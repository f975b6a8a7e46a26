"""Carries out the Dockerfile without a container engine, and starts the result as Docker, compose and Kubernetes would."""

import json
import re
from collections.abc import Mapping

import yaml

from harness import run
from platforms.installation import Installation, make_empty
from platforms.roots import PACKAGE, READ_ONLY, SOURCE, Root, bind

RELEASES = {"debian:13-slim": "trixie"}


class Image:
    """An instruction or option that is not emulated fails the check."""

    def __init__(self) -> None:
        text = re.sub(r"(?m)^\s*#.*\n", "", (SOURCE / "deploy/container/Dockerfile").read_text()).replace("\\\n", "")
        self.environment: dict[str, str] = {}
        self.settings: dict[str, str] = {}
        for instruction, argument in (line.split(maxsplit=1) for line in text.splitlines() if line):
            if instruction == "FROM":
                self.root = Root("image", RELEASES[argument])
            elif instruction == "RUN":
                assert not self.settings, f"RUN after {list(self.settings)} is not emulated"
                context = re.match(r"--mount=type=bind,target=([\w/]+) +", argument)
                self.root.call(
                    ["sh", "-c", argument[context.end() if context else 0 :]],
                    self.environment,
                    [bind(PACKAGE, context[1], "ro")] if context else [],
                )
            elif instruction == "ENV" and (variable := re.fullmatch(r"(\w+)=([^\s\"'$]*)", argument)):
                self.environment[variable[1]] = variable[2]
            else:
                assert instruction in ("USER", "WORKDIR", "VOLUME", "EXPOSE", "HEALTHCHECK", "ENTRYPOINT", "CMD"), (
                    f"{instruction} {argument} is not emulated"
                )
                self.settings[instruction] = argument

    def words(self, instruction: str) -> list[str]:
        return list(json.loads("[" + self.settings[instruction].partition("[")[2]))


class Container(Installation):
    """`docker run` with a new volume. Commands other than the server run as with `docker exec`."""

    def __init__(self, image: Image, mount_path: str = "") -> None:
        super().__init__(image.root, "/usr")
        self.image, self.volume, self.mount_path = (
            image,
            image.root.place / "volume",
            mount_path or image.settings["VOLUME"],
        )
        self.uid, self.gid = map(int, image.settings["USER"].split(":"))
        self.environment = {**image.environment, "KAHUNA_INSECURE": "1"}
        self.working_directory = image.settings.get("WORKDIR", "/")
        self.mounts = [bind(self.volume, self.mount_path)]
        self.server_words = image.words("ENTRYPOINT") + image.words("CMD")

    def restrict(self, is_read_only: bool, dropped: list[str], may_escalate: bool) -> None:
        self.mounts += [READ_ONLY] if is_read_only else []
        self.restrictions += [f"--bounding-set=-{name.lower()}" for name in dropped] + (
            [] if may_escalate else ["--no-new-privs"]
        )

    def replace_disk(self) -> None:
        """A new volume belongs to root, unless the image has that folder: then it gets its owner, mode and contents."""
        make_empty(self.volume, 0, 0, 0o755)
        if (folder := self.root.at(self.mount_path)).exists():
            run("cp", "-aT", folder, self.volume)

    def is_ready(self, variables: Mapping[str, str]) -> bool:
        return run(*self.command(self.image.words("HEALTHCHECK"), variables), check=False).returncode == 0


# These two run one node with the restrictions of their file. tests/install/containers.py starts the clusters that they describe.
class ComposeService(Container):
    def __init__(self, image: Image) -> None:
        service = yaml.safe_load((SOURCE / "deploy/container/compose.yaml").read_text())["services"]["n1"]
        super().__init__(image, service["volumes"][0].partition(":")[2])
        self.server_words = image.words("ENTRYPOINT") + service["command"]
        self.environment |= {
            name: value.replace("${COMPOSE_PROJECT_NAME:-kahuna}", "kahuna")
            for name, value in service["environment"].items()
            if name != "KAHUNA_FOUNDERS"
        }
        self.restrict(
            service["read_only"], service["cap_drop"], "no-new-privileges:true" not in service["security_opt"]
        )


class Pod(Container):
    def __init__(self, image: Image) -> None:
        *_, stateful = yaml.safe_load_all((SOURCE / "deploy/kubernetes/kahuna.yaml").read_text())
        pod = stateful["spec"]["template"]["spec"]
        [container] = pod["containers"]
        super().__init__(image, container["volumeMounts"][0]["mountPath"])
        self.server_words = image.words("ENTRYPOINT") + container["args"]
        self.volume_group = pod["securityContext"]["fsGroup"]
        security = container["securityContext"]
        self.restrict(
            security["readOnlyRootFilesystem"], security["capabilities"]["drop"], security["allowPrivilegeEscalation"]
        )

    def replace_disk(self) -> None:
        """Kubernetes copies nothing from the image. It gives the new file system to `fsGroup`."""
        make_empty(self.volume, 0, self.volume_group, 0o2775)
        make_empty(self.volume / "lost+found", 0, self.volume_group, 0o2770)
