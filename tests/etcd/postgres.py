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

from harness import reserve_port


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
                    "bootstrap": {"dcs": {"ttl": 20, "loop_wait": 2, "retry_timeout": 9}},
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
        user = "postgres" if os.geteuid() == 0 else None
        if user:
            shutil.chown(self.place, user)
        with open(self.place / "log", "w") as log:
            self.patroni = subprocess.Popen(
                ["patroni", "patroni.yml"],
                cwd=self.place,
                user=user,
                stdout=log,
                stderr=log,
                env={"PATH": "/usr/bin:/bin"},
            )
        return self

    def __exit__(self, failure, *_):
        self.kill()
        if failure:
            print(self.log()[-5000:])
        shutil.rmtree(self.place, ignore_errors=True)

    def log(self):
        return (self.place / "log").read_text()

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
