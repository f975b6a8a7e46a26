"""A cluster with TLS and users, and its clients. The first argument of a test is the program."""

import base64
import http.client
import json
import os
import pathlib
import ssl
import subprocess
import sys
import tempfile
import unittest

from harness import Cluster, spawn, until
from harness.certificates import make_certificate
from harness.resp import Client

TESTS = pathlib.Path(__file__).resolve().parent.parent
PROGRAM = os.path.abspath(sys.argv.pop(1))
PASSWORD = "a pass:word é"
FLAGS = ["--partitions", 4, "--audit-log", "audit"]


def issue(name, subject, ca="ca", hosts="IP:127.0.0.1", days=30, usage=None):
    """Writes NAME.pem and NAME.key; those of an authority if `ca` is None."""
    signed = (
        [
            "-CA",
            f"{ca}.pem",
            "-CAkey",
            f"{ca}.key",
            "-addext",
            "basicConstraints=CA:FALSE",
            "-addext",
            f"subjectAltName={hosts}",
        ]
        if ca
        else ["-addext", "keyUsage=critical,keyCertSign"]
    )
    signed += ["-addext", f"extendedKeyUsage={usage}"] if usage else []
    make_certificate(f"{name}.pem", f"{name}.key", subject, "-days", days, *signed)


def read(path):
    return pathlib.Path(path).read_text(encoding="utf-8")


def write(path, text):
    pathlib.Path("next").write_bytes(text.encode())
    os.replace("next", path)


def basic(user, password):
    return {"authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


def context(user=None):
    made = ssl.create_default_context(cafile="trusted.pem")
    if user:
        made.load_cert_chain(f"{user}.pem", f"{user}.key")
    return made


def certificate_of(user):
    return ["--tls-cert", f"{user}.pem", "--tls-key", f"{user}.key"] if user else []


class Secured(unittest.TestCase):
    """Three nodes for all tests of a class. `user` always names a certificate; None presents none."""

    @classmethod
    def setUpClass(cls):
        os.chdir(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="kahuna-secured-")))
        issue("ca", "/CN=ca", None)
        issue("root", "/CN=root")
        write("trusted.pem", "\ufeff" + read("ca.pem").replace("\n", "\r\n"))
        write("password", f"\ufeff{PASSWORD}\r\n")
        cls.cluster = Cluster(
            PROGRAM,
            0,
            protocols=["http", "redis"],
            flags=[*FLAGS, "--tls-ca", "trusted.pem"],
            directory=".",
            client_flags=["--tls-ca", "trusted.pem", *certificate_of("root")],
        )
        cls.addClassCleanup(cls.cluster.close)
        for name in "n0", "n1", "n2":
            issue(name, f"/OU=kahuna-node/CN={name}")
            cls.cluster.founders.append(cls.cluster.add(*certificate_of(name), name=name))
        cls.native, cls.web, cls.resp = map(cls.cluster.addresses, ("native", "http", "redis"))
        for node in cls.cluster.nodes:
            node.start("--root-password-file", "password")
        cls.cluster.await_ready()
        until("the cluster has its users", lambda: cls.kahuna("root", "list").returncode == 0)

    def separate_node(self, name, *protocols):
        """A node outside the cluster. It is not started yet, and ends with the test."""
        own = Cluster(PROGRAM, 0, protocols=protocols, flags=FLAGS, directory=".")
        self.addCleanup(own.close)
        return own.add(name=name)

    def tearDown(self):
        self.cluster.check()

    @classmethod
    def launch(cls, user, *words, timeout_s=60, **variables):
        environment = {"KAHUNA_ENDPOINTS": ",".join(cls.native), "KAHUNA_TLS_CA": "trusted.pem", **variables}
        return spawn(
            [PROGRAM, *words, "--timeout", timeout_s, *certificate_of(user)],
            env=environment,
            text=True,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
        )

    @classmethod
    def kahuna(cls, user, *words, given="", **variables):
        process = cls.launch(user, *words, **variables)
        out, err = process.communicate(given, timeout=120)
        return subprocess.CompletedProcess(words, process.returncode, out, err)

    @classmethod
    def root(cls, *words, given=""):
        done = cls.kahuna("root", *words, given=given)
        assert done.returncode == 0, done
        return done.stdout.strip()

    @classmethod
    def add_user(cls, name, right, prefix):
        issue(name, f"/CN={name}")
        cls.root("user", "add", name, "--no-password")
        cls.root("role", "add", name)
        cls.root("role", "grant", name, right, prefix)
        cls.root("user", "grant", name, name)

    def open(self, user, method, path, body=None, headers=None, node=0):
        """The response. Asks again while a busy machine keeps the node from confirming its users."""

        def attempt():
            connection = http.client.HTTPSConnection(self.web[node], context=context(user), timeout=60)
            self.addCleanup(connection.close)
            connection.request(method, path, None if body is None else json.dumps(body), headers or {})
            response = connection.getresponse()
            return response.status != 503 and response

        return until("the node confirms its users", attempt)

    def grpc(self, user, method, *messages):
        """The status and the body."""
        body = b"".join(b"\0" + len(each).to_bytes(4, "big") + each for each in messages)
        words = [
            "curl",
            "-sS",
            "--noproxy",
            "*",
            "--http2",
            "--cacert",
            "trusted.pem",
            "-D",
            "headers",
            "--data-binary",
            "@-",
            "-H",
            "content-type: application/grpc",
            f"https://{self.web[0]}/{method}",
        ]
        self.open(user, "GET", "/v1/keys/users-are-confirmed")
        done = subprocess.run(
            words + (["--cert", f"{user}.pem", "--key", f"{user}.key"] if user else []),
            input=body,
            capture_output=True,
            check=True,
            timeout=60,
        )
        return int(read("headers").split("grpc-status: ")[1].split()[0]), done.stdout

    def redis(self, user=None):
        self.open(user, "GET", "/v1/keys/users-are-confirmed")
        return self.enterContext(Client(self.resp[0], context(user)))
