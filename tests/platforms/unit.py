"""Runs the installed systemd unit without systemd, with its user and its restrictions."""

import re
import resource
import shlex

from harness import run
from platforms.installation import Installation, make_empty
from platforms.roots import READ_ONLY, Root, bind

HIDE = "mount -t tmpfs -o mode={} none {}".format
PROTECT = "mount --bind -o ro {0} {0}".format
MOUNTS = {  # in the order in which they must run
    "PrivateTmp=yes": [HIDE(1777, "tmp"), HIDE(1777, "var/tmp")],
    "PrivateDevices=yes": [HIDE(755, "dev"), "cp -a /dev/{null,zero,full,random,urandom,fd,stdin,stdout,stderr} dev"],
    "ProtectHome=yes": [HIDE(0, "home"), HIDE(0, "root")],
    "ProtectKernelModules=yes": [],  # the root has no modules
    "ProtectKernelTunables=yes": [PROTECT("proc/sys"), "mount -o remount,bind,ro sys"],
    "ProtectControlGroups=yes": [PROTECT("sys/fs/cgroup")],
    "ProtectSystem=strict": [READ_ONLY],
}
RESTRICTIONS = {"CapabilityBoundingSet=": "--bounding-set=-all", "NoNewPrivileges=yes": "--no-new-privs"}
# These restrict nothing. tests/install/package.py checks the notifications and the exit status.
SUPERVISION = {"Type", "TimeoutStartSec", "Restart", "RestartSec", "RestartPreventExitStatus"}


class Unit(Installation):
    """A setting that is not emulated fails the check."""

    def __init__(self, root: Root) -> None:
        super().__init__(root, "/usr")
        section = (
            root.at("/lib/systemd/system/kahuna.service").read_text().partition("[Service]")[2].partition("\n[")[0]
        )
        lines = re.findall(r"(?m)^\w+=.*", section)
        settings = dict(line.split("=", 1) for line in lines if line not in MOUNTS and line not in RESTRICTIONS)
        account = run(*root.command(["getent", "passwd", settings.pop("User")], {})).stdout.split(":")
        self.uid, self.gid = int(account[2]), int(account[3])
        self.directories = {
            f"{parent}/{settings.pop(f'{kind}Directory')}": int(settings.pop(f"{kind}DirectoryMode"), 8)
            for kind, parent in (("State", "/var/lib"), ("Logs", "/var/log"))
        }
        files_max = min(int(settings.pop("LimitNOFILE")), resource.getrlimit(resource.RLIMIT_NOFILE)[1])
        self.mounts = [
            *(bind(root.at(path), path) for path in self.directories),
            *(step for line, steps in MOUNTS.items() if line in lines for step in steps),
            f"umask {settings.pop('UMask')}",
            f"ulimit -n {files_max}",
        ]
        self.restrictions = [option for line, option in RESTRICTIONS.items() if line in lines]
        self.server_words = shlex.split(settings.pop("ExecStart"))
        assert settings.pop("EnvironmentFile").startswith("-"), "the unit must start without its file of variables"
        assert set(settings) <= SUPERVISION, f"{set(settings) - SUPERVISION} is not emulated"

    def replace_disk(self) -> None:
        for path, mode in self.directories.items():
            make_empty(self.root.at(path), self.uid, self.gid, mode)
