"""A PostgreSQL server under Patroni. Root runs it as the user postgres."""

import contextlib
import glob
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile

from harness import TIMEOUT_S, reserve_port, run

ENVIRONMENT = {"PATH": "/usr/bin:/bin"}
LEASE_S, CYCLE_S = 20, 2


class Postgres:
    def __init__(self, name, keyspace):
        self.name, self.port, rest = name, reserve_port(), f"127.0.0.1:{reserve_port()}"
        self.place = pathlib.Path(tempfile.mkdtemp(prefix="kahuna-patroni-"))
        self.bin = max(glob.glob("/usr/lib/postgresql/*/bin"))
        self.password = os.environ.setdefault("PGPASSWORD", os.urandom(16).hex())
        address = f"127.0.0.1:{self.port}"
        (self.place / "patroni.yml").write_text(
            json.dumps(
                {
                    "scope": "demo",
                    "name": name,
                    "etcd3": {"hosts": keyspace.addresses},
                    "watchdog": {"mode": "off"},
                    "restapi": {"listen": rest, "connect_address": rest},
                    "bootstrap": {"dcs": {"ttl": LEASE_S, "loop_wait": CYCLE_S, "retry_timeout": 9}},
                    "postgresql": {
                        "listen": address,
                        "connect_address": address,
                        "bin_dir": self.bin,
                        "data_dir": f"{self.place}/data",
                        "pgpass": f"{self.place}/pgpass",
                        "parameters": {"unix_socket_directories": str(self.place)},
                        "basebackup": {"checkpoint": "fast"},
                        "pg_hba": [f"host {database} all 127.0.0.1/32 md5" for database in ("all", "replication")],
                        "authentication": {
                            role: {"username": user, "password": self.password}
                            for role, user in (("superuser", "postgres"), ("replication", "copier"))
                        },
                    },
                }
            )
        )

    def __enter__(self):
        self.start()
        return self

    def start(self):
        user = "postgres" if os.geteuid() == 0 else None
        if user:
            shutil.chown(self.place, user)
        with open(self.place / "log", "a") as log:
            self.patroni = subprocess.Popen(
                ["patroni", "patroni.yml"],
                cwd=self.place,
                user=user,
                stdout=log,
                stderr=log,
                env=ENVIRONMENT,
            )

    def __exit__(self, failure, *_):
        self.kill()
        if failure:
            print(self.log()[-5000:])
        shutil.rmtree(self.place, ignore_errors=True)

    def log(self):
        return (self.place / "log").read_text()

    def configure(self, **etcd3):
        """Adds settings to the section `etcd3`. Patroni reads them at its next start or reload."""
        path = self.place / "patroni.yml"
        settings = json.loads(path.read_text())
        settings["etcd3"] |= etcd3
        path.write_text(json.dumps(settings))

    def ctl(self, *words):
        return run("patronictl", "-c", self.place / "patroni.yml", *words, env=ENVIRONMENT).stdout

    def restart(self):
        """Restarts Patroni. PostgreSQL keeps running only in a paused cluster."""
        self.patroni.terminate()
        self.patroni.wait(TIMEOUT_S)
        self.start()

    def kill(self):
        self.patroni.kill()
        self.patroni.wait()
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            # SIGQUIT ends all its processes at once, without a checkpoint.
            os.kill(int((self.place / "data/postmaster.pid").read_text().split()[0]), signal.SIGQUIT)

    def sql(self, text):
        """The output, which is empty after a failure."""
        return subprocess.run(
            [f"{self.bin}/psql", "-XAtw", "-h", "127.0.0.1", "-p", str(self.port), "-U", "postgres", "-c", text],
            capture_output=True,
            text=True,
            timeout=60,
        ).stdout.strip()
