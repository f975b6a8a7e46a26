#!/usr/bin/env python3
"""entry.py KAHUNA: required client certificates, renewals that peers would refuse, and nodes that start without root's password."""

import contextlib
import http.client
import json
import os
import pathlib
import re
import socket
import ssl
import subprocess
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Process, until
from security.secured import TESTS, Secured, certificate_of, context, issue, read, write


def converse(port: int, user: str | None, request: bytes) -> bytes:
    """The first bytes of the answer; none if the handshake is refused."""
    with contextlib.suppress(ssl.SSLError, ConnectionError), socket.create_connection(("127.0.0.1", port), 60) as plain:
        with context(user).wrap_socket(plain, server_hostname="127.0.0.1") as secured:
            secured.sendall(request)
            return secured.recv(4096)
    return b""


def get(path: str) -> bytes:
    return f"GET {path} HTTP/1.1\r\nhost: db.example.com\r\n\r\n".encode()


class Entry(Secured):
    def start_alone(self, name: str, *words: str) -> list[int]:
        """Returns the ports: native, HTTP, Redis, etcd."""
        issue(name, f"/OU=kahuna-node/CN={name}")
        node = self.separate_node(name, "http", "redis", "etcd")
        node.start("--tls-ca", "ca.pem", *certificate_of(name), *words).await_log("event=serving")
        return list(node.ports.values())

    def test_client_cert_auth_closes_every_port(self) -> None:
        write("strict.toml", "client_cert_auth = true\n")
        native, web, resp, etcd = self.start_alone("strict", "--config", "strict.toml")
        issue("nameless", "/O=shop")
        for user in "root", "nameless":
            self.assertEqual(
                self.kahuna(user, "put", "k", "secret", KAHUNA_ENDPOINTS=f"127.0.0.1:{native}").returncode, 0
            )
            self.assertIn(b" 200 ", converse(web, user, get("/v1/keys/k")))
            self.assertIn(b"secret", converse(resp, user, b"GET k\r\n"))
            self.assertIn(b" 200 ", converse(etcd, user, get("/version")))
        self.assertIn(
            "present a client certificate", self.kahuna(None, "status", KAHUNA_ENDPOINTS=f"127.0.0.1:{native}").stdout
        )
        # Nothing listens at the other endpoints, and their refusals must not hide the reason. The call lasts until its timeout.
        refused = self.kahuna(
            None, "get", "k", timeout_s=5, KAHUNA_ENDPOINTS=f"127.0.0.1:{native},127.0.0.2:{native},127.0.0.3:{native}"
        )
        self.assertIn("TLS", refused.stderr)
        words = "lock", "k", "--endpoints", f"127.0.0.1:{native}", "--tls-ca", "ca.pem", "--timeout", "2s", "--", "true"
        with Process(self.cluster.nodes[0].program, *words) as waiter:
            waiter.await_log("still waiting for the lock")
        self.assertEqual([converse(resp, None, b"GET k\r\n"), converse(etcd, None, get("/version"))], [b"", b""])
        for path in "/v1/keys/k", "/metrics", "/dashboard/summary", "/v1/backups":
            self.assertIn(b" 403 ", converse(web, None, get(path)))
        dockerfile = read(TESTS.parent / "deploy/container/Dockerfile").replace("\\\n", "")
        [check] = re.findall(r"^HEALTHCHECK .*?(\[.*)", dockerfile, re.M)
        subprocess.run(
            json.loads(check), env=os.environ | {"KAHUNA_HTTP": f"127.0.0.1:{web}"}, capture_output=True, check=True
        )

    def test_only_listed_origins_use_the_browsers_credentials(self) -> None:
        web = self.start_alone("shared", "--cors", "https://listed.test,*", "--root-password-file", "password")[1]
        for origin, status in ("https://listed.test", b" 20"), ("https://other.test", b" 401 "):
            request = f"PUT /v1/keys/k HTTP/1.1\r\nhost: db\r\norigin: {origin}\r\ncontent-length: 1\r\n\r\n1"
            self.assertEqual(converse(web, "root", request.encode())[8 : 8 + len(status)], status)

    def test_a_renewal_that_peers_would_refuse_is_not_taken(self) -> None:
        ports = self.start_alone("renewed")
        issue("other", "/CN=other", None)

        def presented() -> set[str]:
            return {ssl.get_server_certificate(("127.0.0.1", port)) for port in ports}

        first = presented()
        for ca, usage, name, reason in [
            ("other", None, "renewed", "add its CA"),
            ("ca", "serverAuth", "renewed", "clientAuth"),
            ("ca", None, "wrong", "and CN=renewed"),
            ("ca", "clientAuth", "renewed", "serverAuth"),
        ]:
            before = len(read("renewed.log"))
            issue("renewed", f"/OU=kahuna-node/CN={name}", ca, usage=usage)
            until(
                reason,
                lambda reason=reason, before=before: (
                    len(re.findall(f"tls-not-reloaded .*{reason}", read("renewed.log")[before:])) == len(ports)
                ),
            )
            self.assertEqual(presented(), first)
        issue("renewed", "/OU=kahuna-node/CN=renewed", usage="serverAuth,clientAuth")
        until("all ports have the fit one", lambda: presented() == {read("renewed.pem")})

    def test_a_member_does_not_start_with_a_certificate_for_servers_only(self) -> None:
        issue("half", "/OU=kahuna-node/CN=half", usage="serverAuth")
        self.assertEqual(
            self.separate_node("half").start("--join", "wait", "--tls-ca", "ca.pem", *certificate_of("half")).wait(), 2
        )
        self.assertIn("extendedKeyUsage=serverAuth,clientAuth", read("half.log"))

    def test_a_request_that_began_before_the_node_knew_of_users_is_refused(self) -> None:
        self.add_user("ada", "read", "app/")
        issue("late", "/OU=kahuna-node/CN=late")
        node = self.separate_node("late", "http").start("--join", "wait", "--tls-ca", "ca.pem", *certificate_of("late"))
        native, web = node.ports.values()
        until("it listens", lambda: converse(web, None, get("/livez")))
        with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", web, context=context(), timeout=60)) as early:
            early.request("PUT", "/v1/keys/early", headers={"content-length": "1"})
            self.root("user", "add", "another", "--no-password")
            self.root("members", "add", f"127.0.0.1:{native}")
            until("it knows the users", lambda: b" 404 " in converse(web, "ada", get("/v1/keys/app/k")))
            early.send(b"1")
            self.assertIn(early.getresponse().status, (401, 503))
        self.assertEqual(self.kahuna("root", "get", "early").returncode, 1)

    def test_a_single_node_finds_its_users_in_the_log(self) -> None:
        node = self.separate_node("single", "http").start("--root-password-file", "password")
        native, web = node.address(), node.address("http")
        done = self.kahuna(
            None,
            *"user add ada --no-password --user root --password-file password".split(),
            KAHUNA_ENDPOINTS=native,
            KAHUNA_TLS_CA="",
        )
        self.assertEqual(done.returncode, 0, done)
        node.restart()
        status = None
        while status != 401:  # without a pause, to meet the first moment at which the port is open
            node.check()
            with (
                contextlib.suppress(ConnectionError),
                contextlib.closing(http.client.HTTPConnection(web, timeout=60)) as stranger,
            ):
                stranger.request("PUT", "/v1/keys/k", "1")
                status = stranger.getresponse().status
                self.assertIn(status, (401, 503))

    def test_the_certificates_of_the_manual_pass_strict_checks(self) -> None:
        os.mkdir("manual")
        example = re.findall(r"```console\n(.*?)```", read(TESTS.parent / "docs/guides/security.md"), re.S)[0]
        commands = re.sub(r"(?m)^[$>] ", "", example)
        for purpose in "sslserver", "sslclient":  # as Python 3.13 verifies
            commands += f"openssl verify -x509_strict -purpose {purpose} -CAfile ca.pem n1.pem\n"
        done = subprocess.run(["sh", "-ec", commands], cwd="manual", capture_output=True, text=True, check=False)
        self.assertEqual(done.stdout, "n1.pem: OK\n" * 2, done.stderr)


if __name__ == "__main__":
    unittest.main()
