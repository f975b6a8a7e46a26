"""The uses that every shipped artefact must serve: the README's commands, TLS, and backups to S3 with their restore."""

import base64
import contextlib
import http.client
import json
import os
import secrets
import signal
import ssl
import tempfile
from collections.abc import Iterator
from pathlib import Path

from harness import Process, run
from platforms.installation import STATE, Installation
from platforms.roots import SOURCE
from platforms.services import BUCKET, CREDENTIALS, issue_certificates, private_network, s3_server, weed_program

KEYS = "/etc/kahuna"
DEBIAN_CAS = "/etc/ssl/certs/ca-certificates.crt"
OTHER_CAS = ["/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem"]  # of Fedora and of SUSE


def check_readme(installed: Installation) -> None:
    run("install", "-Dt", installed.root.at("/opt/readme"), SOURCE / "README.md", SOURCE / "tests/readme/run")
    installed.replace_disk()
    with private_network():
        done = run(*installed.command(["/opt/readme/run", "/opt/readme", installed.prefix, "2073"], {}), timeout_s=600)
    print(f"platforms: {done.stdout.splitlines()[-1]}", flush=True)


class Operator:
    """Works with one node. The server and the commands get `variables`."""

    def __init__(self, installed: Installation, folder: Path) -> None:
        self.installed, self.folder = installed, folder
        self.variables = {"KAHUNA_ENDPOINTS": "127.0.0.1:2073", **CREDENTIALS}

    def kahuna(self, *words: str, feed: str = "", fails: bool = False, **variables: str) -> str:
        done = run(*self.installed.command(["kahuna", *words], self.variables | variables), input=feed, check=not fails)
        assert (done.returncode != 0) == fails, f"{words} has succeeded"
        return str(done.stderr if fails else done.stdout)

    @contextlib.contextmanager
    def node(self) -> Iterator[Process]:
        assert not self.installed.is_ready(self.variables), "a node that does not run counts as ready"
        with self.installed.server(self.variables) as server:
            server.until("the node is ready", lambda: self.installed.is_ready(self.variables))
            yield server
            os.kill(int(run("pgrep", "-P", server.pid).stdout), signal.SIGTERM)  # unshare passes no signal on
            assert server.wait() == 0, server.log()

    @contextlib.contextmanager
    def system_trusts_ca(self, path: str) -> Iterator[None]:
        """Meanwhile the system's only store of CAs is at `path`, and includes the test's CA."""
        debian, store = self.installed.root.at(DEBIAN_CAS), self.installed.root.at(path)
        original = debian.read_bytes()
        debian.unlink()
        try:
            store.parent.mkdir(parents=True, exist_ok=True)
            store.write_bytes(original + (self.folder / "ca.pem").read_bytes())
            yield
        finally:
            store.unlink()
            debian.write_bytes(original)

    def fill_and_back_up(self, url: str) -> str:
        """Returns the export. The values do not compress to one part of an upload."""
        lines = (
            json.dumps({"key": f"k/{i}", "value": base64.b64encode(os.urandom(48_000)).decode()}) for i in range(200)
        )
        self.kahuna("import", "-", "--timeout", "120", feed="\n".join(lines))
        self.kahuna("backup", f"{BUCKET}/by hand+1", AWS_ENDPOINT_URL=url)
        self.kahuna("put", "later", "in the incremental backup")
        self.kahuna("backup", f"{BUCKET}/by hand+1", AWS_ENDPOINT_URL=url)
        return self.kahuna("export")

    def install_keys(self) -> None:
        (self.folder / "backup.key").write_text(secrets.token_hex(32))
        run(
            "install",
            "-g",
            self.installed.gid,
            "-m",
            "640",
            "-Dt",
            self.installed.root.at(KEYS),
            "ca.pem",
            "n1.pem",
            "n1.key",
            "backup.key",
            cwd=self.folder,
        )
        self.variables |= {
            "KAHUNA_TLS_CA": f"{KEYS}/ca.pem",
            "KAHUNA_TLS_CERT": f"{KEYS}/n1.pem",
            "KAHUNA_TLS_KEY": f"{KEYS}/n1.key",
            "KAHUNA_BACKUP_KEY_FILE": f"{KEYS}/backup.key",
        }

    def check_trust(self) -> None:
        words = "backup", "check", f"{BUCKET}/by hand+1"
        assert "certificate" in (refusal := self.kahuna(*words, fails=True)), refusal
        self.kahuna(*words, AWS_CA_BUNDLE=f"{KEYS}/ca.pem")
        for path in OTHER_CAS:
            with self.system_trusts_ca(path):
                self.kahuna(*words)

    def check_https(self) -> None:
        context = ssl.create_default_context(cafile=self.folder / "ca.pem")
        with contextlib.closing(
            http.client.HTTPSConnection("127.0.0.1", 8081, context=context, timeout=120)
        ) as connection:
            connection.request("GET", "/v1/keys/later")
            assert b"in the incremental backup" in connection.getresponse().read()

    def schedule(self, server: Process, target: str) -> None:
        """Returns after the first backup."""
        before = server.log().count("event=backup ")
        self.kahuna("backup", "schedule", target, "--every", "1h", "--keep", "2", "--encrypt")
        server.until(f"a backup to {target} is complete", lambda: server.log().count("event=backup ") > before)

    def restore(self, *words: str) -> None:
        self.installed.replace_disk()
        self.kahuna("restore", *words, "--data", f"{STATE}/data")


def check_tls_and_backups(installed: Installation) -> None:
    """A node loses its disk twice. It returns from a command's backup over http, then from its own encrypted one over https."""
    weed = weed_program()
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        stack.enter_context(private_network())
        issue_certificates(folder)
        plain_url, tls_url = stack.enter_context(s3_server(weed, folder))
        operator = Operator(installed, folder)
        installed.replace_disk()
        with operator.node():
            written = operator.fill_and_back_up(plain_url)
        assert len(written.splitlines()) == 201

        operator.install_keys()
        operator.variables["AWS_ENDPOINT_URL"] = tls_url
        with operator.system_trusts_ca(DEBIAN_CAS):
            operator.restore(f"{BUCKET}/by hand+1")
            with operator.node() as server:
                assert operator.kahuna("export") == written, "the command's backup has other keys"
                operator.check_https()
                operator.schedule(server, f"{STATE}/backups")
                operator.schedule(server, f"{BUCKET}/scheduled")
            operator.restore(f"{BUCKET}/scheduled", "--key-file", f"{KEYS}/backup.key")
        with operator.node():
            assert operator.kahuna("export") == written, "the scheduled backup has other keys"
        operator.check_trust()
    print(f"platforms: TLS, S3 and the restores work ({type(installed).__name__} in {installed.prefix})", flush=True)
