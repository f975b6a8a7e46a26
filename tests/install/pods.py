"""Runs the containers of pods as processes, in place of a kubelet and the image.

Only host names, ports and paths are replaced: by loopback, free ports and temporary directories.
"""

import json
import os
import re
from collections import defaultdict
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from harness import reserve_port
from install.steps import BUILD, SOURCE

IMAGE = (SOURCE / "deploy/container/Dockerfile").read_text().replace("\\\n", "")
ENV = dict(re.findall(r"^ENV (\w+)=(.*)", IMAGE, re.MULTILINE))
[VOLUME] = re.findall(r"^VOLUME (.*)", IMAGE, re.MULTILINE)
ENTRYPOINT, CMD, HEALTHCHECK = (
    json.loads(re.findall(rf"^{word} .*?(\[.*)", IMAGE, re.MULTILINE)[0])
    for word in ("ENTRYPOINT", "CMD", "HEALTHCHECK")
)
PORTS = "2073|8081|6379|2379"


class Network:
    def __init__(self) -> None:
        self.ports: dict[tuple[str, str], int] = defaultdict(reserve_port)

    def translate(self, host: str, text: str, paths: Mapping[str, Path]) -> str:
        """`text` as the container of `host` means it."""

        def address(match: re.Match[str]) -> str:
            return f"127.0.0.1:{self.ports[host if match[1] in ('[::]', '127.0.0.1') else match[1], match[2]]}"

        text = re.sub(rf"([\w.-]+|\[::]):({PORTS})\b", address, text)
        for inside, outside in paths.items():
            text = text.replace(inside, str(outside))
        return text

    def environment(self, host: str, variables: Mapping[str, str], paths: Mapping[str, Path]) -> dict[str, str]:
        own = {name: self.translate(host, value, paths) for name, value in (ENV | dict(variables)).items()}
        return own | {"PATH": f"{BUILD}/bin:{os.defpath}"}


def variables_of(container: Mapping[str, Any], name: str, namespace: str, zone: str = "") -> dict[str, str]:
    """Resolves the downward API and $(NAME)."""
    fields = {
        "metadata.name": name,
        "metadata.namespace": namespace,
        "metadata.labels['topology.kubernetes.io/zone']": zone,
    }
    variables: dict[str, str] = {}
    for each in container["env"]:
        value = each.get("value") or fields[each["valueFrom"]["fieldRef"]["fieldPath"]]
        variables[each["name"]] = re.sub(r"\$\((\w+)\)", lambda match: variables[match[1]], value)
    return variables
