#!/usr/bin/env python3
"""browsers.py KAHUNA: pages of other sites are refused on every port, and programs, proxies and listed origins are served."""

import http.client
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest
from email.message import Message

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, until
from security.secured import PROGRAM, read

Headers = dict[str, str]
PAGE = {"user-agent": "Mozilla/5.0", "accept-language": "en"}
LISTED = "https://app.example.com"


class Node:
    def __init__(self, name: str, *words: str) -> None:
        flags = ["--partitions", 1, "--audit-log", f"{name}.audit", "--backup-dir", f"{name}.backups", *words]
        [node] = unittest.enterModuleContext(Cluster(PROGRAM, 1, protocols=["http", "etcd"], flags=flags)).nodes
        self.http, self.etcd = node.ports["http"], node.ports["etcd"]
        node.until("it takes writes", lambda: self.writes({}) == [200, 200])

    def ask(self, port: int, method: str, path: str, headers: Headers, body: str | None = None) -> tuple[int, Message]:
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
        try:
            connection.request(
                method, path, body, {name: value.replace("PORT", str(port)) for name, value in headers.items()}
            )
            response = connection.getresponse()
            response.read()
            return response.status, response.headers
        finally:
            connection.close()

    def writes(self, headers: Headers) -> list[int]:
        """The statuses of a write by REST and of one by etcd's JSON."""
        return [
            self.ask(self.http, "POST", "/v1/kv/try-set", headers, '{"key":"k","value":"MQ=="}')[0],
            self.ask(self.etcd, "POST", "/v3/kv/put", headers, '{"key":"aw=="}')[0],
        ]

    def grpc_statuses(self, header: str, has_body: bool = True) -> list[str]:
        """curl 7.88 may hang if a whole answer comes before its upload, so a refused call has no body."""
        statuses, body = [], ["--data-binary", "@-"] if has_body else ["-X", "POST"]
        for port, method in (self.http, "Cluster/GetMembership"), (self.etcd, "etcdserverpb.Maintenance/Status"):
            subprocess.run(
                [
                    "curl",
                    "-s",
                    "--noproxy",
                    "*",
                    "--http2-prior-knowledge",
                    "-D",
                    "headers",
                    *body,
                    "-H",
                    "content-type: application/grpc",
                    "-H",
                    header,
                    f"http://127.0.0.1:{port}/{method}",
                ],
                input=bytes(5),
                capture_output=True,
                timeout=60,
                check=False,
            )
            statuses.append(read("headers").split("grpc-status: ")[1].split()[0])
        return statuses


class Browsers(unittest.TestCase):
    plain: Node
    listing: Node

    @classmethod
    def setUpClass(cls) -> None:
        place = tempfile.TemporaryDirectory(prefix="kahuna-browsers-")
        unittest.addModuleCleanup(place.cleanup)
        os.chdir(place.name)
        cls.plain = Node("plain")
        cls.listing = Node("listing", "--cors", "HTTPS://App.example.com:443/", "--host-whitelist", "DB.example.com")

    def expect(self, node: Node, status: int, *cases: Headers) -> None:
        for headers in cases:
            with self.subTest(headers):
                self.assertEqual(node.writes(headers), [status, status])

    def test_other_origins_are_refused(self) -> None:
        node, foreign = self.plain, {"origin": "http://other.test"}
        self.expect(
            node,
            403,
            foreign,
            {"origin": "null"},
            {"origin": "http://127.0.0.1:1"},
            {"sec-fetch-site": "cross-site"},
            foreign | {"sec-fetch-site": "same-site"},
            foreign | {"sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate"},
        )
        for method, path in (
            ("POST", "/v1/backups/full"),
            ("PUT", "/v1/keys/new"),
            ("OPTIONS", "/v1/keys/new"),
            ("GET", "/metrics"),
        ):
            status, headers = node.ask(node.http, method, path, foreign)
            self.assertEqual((status, headers["access-control-allow-origin"]), (403, None))
        self.assertEqual(
            node.ask(node.http, "GET", "/v1/keys/k", {"sec-fetch-site": "cross-site", "sec-fetch-mode": "no-cors"})[0],
            403,
        )
        self.assertEqual(node.grpc_statuses("origin: http://other.test", has_body=False), ["7", "7"])
        self.assertEqual(node.ask(node.http, "GET", "/v1/keys/new", {})[0], 404)
        self.assertFalse(os.path.isdir("plain.backups") and os.listdir("plain.backups"))
        line = "action=foreign-origin .*protocol=etcd .*'http://other.test' to --cors"
        until(line, lambda: re.search(line, read("plain.audit")))

    def test_the_own_origin_is_served_also_behind_a_proxy(self) -> None:
        public = {"origin": "http://db.example.com"}
        self.expect(
            self.plain,
            200,
            {"origin": "http://127.0.0.1:PORT"},
            public | {"sec-fetch-site": "same-origin"},
            public | {"x-forwarded-host": "db.example.com"},
            public | {"kahuna-dashboard": "1"},
        )
        link = {"sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate", "accept": "text/html"}
        self.assertEqual(self.plain.ask(self.plain.http, "GET", "/", link)[0], 200)

    def test_a_rebound_host_is_refused_on_loopback(self) -> None:
        node, rebound = self.plain, {"host": "other.test:PORT"}
        self.expect(
            node,
            403,
            rebound,
            rebound | {"origin": "http://other.test:PORT"},
            {"host": "127.0.0.1.other.test"},
            {"host": "localhost.other.test"},
            rebound | PAGE | {"x-forwarded-for": "127.0.0.1"},
            rebound | {"content-type": "application/grpc"},
            rebound | {"kahuna-dashboard": "1"},
        )
        for path in "/v1/keys/k", "/dashboard/summary", "/v1/backups":
            self.assertEqual(node.ask(node.http, "GET", path, rebound)[0], 403)
        until("the refusal is audited", lambda: "action=foreign-host" in read("plain.audit"))

    def test_programs_and_proxies_keep_their_hosts(self) -> None:
        named = {"host": "db.example.com"}
        self.expect(
            self.plain,
            200,
            *({"host": host} for host in ("LocalHost.:PORT", "a.localhost", "[::1]:PORT", "10.0.0.7", "kahuna")),
            named | {"x-forwarded-for": "10.0.0.7"},
            named | PAGE | {"via": "1.1 proxy"},
            named | PAGE | {"x-forwarded-proto": "https", "sec-fetch-mode": "cors"},
        )
        for node in self.plain, self.listing:
            self.assertEqual(node.grpc_statuses("host: other.test"), ["0", "0"])
            for port, path in (node.http, "/livez"), (node.http, "/readyz"), (node.etcd, "/health"):
                self.assertEqual(node.ask(port, "GET", path, {"host": "other.test"})[0], 200)

    def test_a_list_of_hosts_binds_proxies_too(self) -> None:
        self.expect(self.listing, 200, {"host": "db.example.com:443"}, {"host": "localhost"}, {"host": "10.0.0.7"})
        self.expect(self.listing, 403, {"host": "other.test", "via": "1.1 proxy"}, {"host": "unlisted"})

    def test_a_listed_origin_reads_the_answers(self) -> None:
        node, page = self.listing, {"origin": LISTED, "sec-fetch-site": "cross-site"}
        self.expect(node, 200, page)
        self.expect(node, 403, {"origin": LISTED + ".other.test"}, {"origin": "http://app.example.com"})
        status, headers = node.ask(
            node.http, "OPTIONS", "/v1/keys/k", page | {"access-control-request-headers": "if-match"}
        )
        self.assertEqual(
            (status, headers["access-control-allow-origin"], headers["access-control-allow-headers"]),
            (200, LISTED, "if-match"),
        )
        status, headers = node.ask(node.http, "GET", "/v1/keys/k", page)
        self.assertEqual((status, headers["access-control-allow-origin"]), (200, LISTED))
        self.assertIn("etag", headers["access-control-expose-headers"])

    def test_stars_admit_all_pages_without_the_browsers_credentials(self) -> None:
        node = Node("open", "--cors", "*", "--host-whitelist", "*")
        self.expect(node, 200, {"origin": "null"}, {"host": "other.test"})
        headers = node.ask(node.http, "GET", "/v1/keys/k", {"origin": LISTED})[1]
        self.assertEqual(
            (headers["access-control-allow-origin"], headers["access-control-allow-credentials"]), ("*", None)
        )

    def test_wrong_settings_suggest_a_fix(self) -> None:
        for words, text in [
            ("--cors app.example.com", "write origins"),
            ("--cors https://a.test/page", "write origins"),
            ("--cors https://*.a.test", "write origins"),
            ("--host-whitelist http://a.test", "whole host names"),
            ("--host-whitelist ,", "names no host"),
            ("--client-cert-auth", "needs --tls-cert"),
        ]:
            done = subprocess.run(
                [PROGRAM, "server", "--data", "none", *words.split()],
                capture_output=True,
                text=True,
                timeout=60,
                check=False,
            )
            self.assertEqual((done.returncode, text in done.stderr), (2, True), done)


if __name__ == "__main__":
    unittest.main()
