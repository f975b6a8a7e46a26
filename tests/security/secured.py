"""A cluster with TLS and users on free ports of this machine, and its clients."""
import base64
import http.client
import json
import os
import pathlib
import ssl
import subprocess
import sys
import tempfile
import time
import unittest

TESTS = pathlib.Path(__file__).resolve().parent.parent
sys.path += [str(TESTS), str(TESTS / "gateway")]
from nodes import free_ports  # noqa: E402
from resp import Connection  # noqa: E402

PROGRAM = os.path.abspath(sys.argv.pop(1))
PASSWORD = "a pass:word é"


def issue(name, subject, ca="ca", hosts="IP:127.0.0.1", days=30, usage=None):
    """Writes NAME.pem and NAME.key; those of an authority if `ca` is None."""
    signed = ["-CA", f"{ca}.pem", "-CAkey", f"{ca}.key", "-addext", "basicConstraints=CA:FALSE",
              "-addext", f"subjectAltName={hosts}"] if ca else ["-addext", "keyUsage=critical,keyCertSign"]
    signed += ["-addext", f"extendedKeyUsage={usage}"] if usage else []
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc", "-subj",
                    subject, "-days", str(days), "-keyout", f"{name}.key", "-out", f"{name}.pem", *signed], check=True,
                   capture_output=True)


def read(path):
    return pathlib.Path(path).read_text(encoding="utf-8")


def write(path, text):
    pathlib.Path("next").write_bytes(text.encode())
    os.replace("next", path)


def until(what, holds):
    end = time.monotonic() + 120
    while not holds():
        assert time.monotonic() < end, f"did not happen: {what}"
        time.sleep(0.05)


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
        ports = free_ports(9)
        cls.native, cls.web, cls.resp = (["127.0.0.1:%d" % port for port in ports[i::3]] for i in range(3))
        for node in range(3):
            issue(f"n{node}", f"/OU=kahuna-node/CN=n{node}")
        cls.nodes = [cls.start_member(node, "--root-password-file", "password") for node in range(3)]
        until("the cluster serves", lambda: cls.kahuna("root", "list").returncode == 0)

    @classmethod
    def start_member(cls, node, *more):
        founders = ",".join(f"n{i}={address}" for i, address in enumerate(cls.native))
        return cls.start(f"n{node}", "--listen", cls.native[node], "--http", cls.web[node], "--redis", cls.resp[node],
                         "--founders", founders, "--tls-ca", "trusted.pem", *certificate_of(f"n{node}"), *more)

    @classmethod
    def start(cls, name, *words):
        with open(f"{name}.log", "w") as log:
            server = subprocess.Popen([PROGRAM, "server", "--name", name, "--data", name, "--partitions", "4",
                                       "--audit-log", "audit", *words], stderr=log)
        cls.addClassCleanup(server.wait)
        cls.addClassCleanup(server.kill)
        return server

    def tearDown(self):
        for number, node in enumerate(self.nodes):
            self.assertIsNone(node.poll(), read(f"n{number}.log"))

    @classmethod
    def launch(cls, user, *words, **variables):
        environment = {"KAHUNA_ENDPOINTS": ",".join(cls.native), "KAHUNA_TLS_CA": "trusted.pem", **variables}
        return subprocess.Popen([PROGRAM, *words, "--timeout", "60", *certificate_of(user)], env=environment, text=True,
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)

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
        for _ in range(100):
            connection = http.client.HTTPSConnection(self.web[node], context=context(user), timeout=60)
            self.addCleanup(connection.close)
            connection.request(method, path, None if body is None else json.dumps(body), headers or {})
            response = connection.getresponse()
            if response.status != 503:
                break
            time.sleep(0.5)
        return response

    def grpc(self, user, method, *messages):
        """The status and the body."""
        body = b"".join(b"\0" + len(each).to_bytes(4, "big") + each for each in messages)
        words = ["curl", "-sS", "--noproxy", "*", "--http2", "--cacert", "trusted.pem", "-D", "headers", "--data-binary", "@-",
                 "-H", "content-type: application/grpc", f"https://{self.web[0]}/{method}"]
        self.open(user, "GET", "/v1/keys/users-are-confirmed")
        done = subprocess.run(words + (["--cert", f"{user}.pem", "--key", f"{user}.key"] if user else []), input=body,
                              capture_output=True, check=True, timeout=60)
        return int(read("headers").split("grpc-status: ")[1].split()[0]), done.stdout

    def redis(self, user=None):
        self.open(user, "GET", "/v1/keys/users-are-confirmed")
        connection = Connection(self.resp[0])
        connection.socket = self.enterContext(context(user).wrap_socket(connection.socket, server_hostname="127.0.0.1"))
        connection.file = connection.socket.makefile("rb")
        return connection
