#!/usr/bin/env python3
"""certificates.py KAHUNA: wrong certificates and settings are refused with the cause, and right ones are replaced under load."""

import http.client
import json
import pathlib
import re
import ssl
import sys
import time
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import run, until
from harness.resp import Client
from security.secured import PASSWORD, PROGRAM, Secured, certificate_of, issue, read, write


class Certificates(Secured):
    def test_clients_without_tls_get_advice(self):
        self.assertIn("--tls-ca", self.kahuna(None, "status", KAHUNA_TLS_CA="").stdout)
        plain = http.client.HTTPConnection(self.web[0])
        plain.request("GET", "/")
        self.assertIn(b"https://", plain.getresponse().read())
        with Client(self.resp[0]) as client:
            self.assertIn("rediss://", client.record("PING"))

    def test_foreign_certificates_are_refused(self):
        issue("foreign", "/CN=foreign", None)
        issue("false", "/CN=root", "foreign")
        self.assertIn("unknown ca", self.kahuna("false", "status").stdout)
        until(
            "the refusal is audited", lambda: re.search("action=bad-tls .*certificate is not accepted", read("audit"))
        )
        self.assertIn("certificate is not accepted", self.kahuna("root", "status", KAHUNA_TLS_CA="foreign.pem").stdout)
        self.assertIn("but TLS fails", self.kahuna("false", "get", "a", timeout_s=3).stderr)
        by_name = self.native[0].replace("127.0.0.1", "localhost")
        self.assertIn("hostname mismatch", self.kahuna("root", "status", KAHUNA_ENDPOINTS=by_name).stdout)

    def test_wrong_settings_stop_the_server(self):
        node = self.separate_node("wrong")
        for words, text in [
            ("--tls-cert n1.pem --tls-key n1.key --tls-ca ca.pem", "and CN=wrong"),
            ("--tls-cert n1.pem --tls-key n2.key --tls-ca ca.pem", "another certificate"),
            ("--tls-cert n1.key --tls-key n1.key --tls-ca ca.pem", "PEM format"),
            ("--tls-cert n1.pem --tls-key n1.key --tls-ca missing", "missing"),
            ("--tls-cert n1.pem --tls-key n1.key", "all three"),
            ("--without-tls native", "one of http"),
            ("--root-password-file password --join wait", "users need --tls-cert"),
        ]:
            self.assertEqual(node.start(*words.split()).wait(), 2)
            self.assertIn(text, node.log())

    def test_an_open_port_is_named_in_the_log(self):
        # No machine has this address (RFC 5737), so the server warns and then fails to listen.
        node = self.separate_node("open")
        self.assertEqual(node.start("--http", "192.0.2.1:8081").wait(), 2)
        self.assertRegex(node.log(), "--http 192.0.2.1:8081 would let .*--root-password-file.*KAHUNA_INSECURE=1")
        node.start("--http", "192.0.2.1:8081", "--insecure").wait()
        self.assertRegex(read("open.log"), "event=unprotected port=http .*without TLS and without users")
        self.assertNotIn("port=native", read("open.log"))

    def test_users_or_required_certificates_close_a_port(self):
        tls = "--tls-cert n1.pem --tls-key n1.key --tls-ca ca.pem"
        for flags, status in [
            ("--redis 0.0.0.0:6379", 2),
            ("--etcd [::]:2379", 2),
            ("--redis 127.0.0.1:6379 --redis-sentinel 0.0.0.0:26379", 2),
            (f"--redis 0.0.0.0:6379 {tls}", 2),
            (f"--redis 0.0.0.0:6379 {tls} --client-cert-auth --without-tls redis", 2),
            (f"--redis 0.0.0.0:6379 {tls} --client-cert-auth", 0),
            ("--redis 0.0.0.0:6379 --root-password-file password", 0),
            ("--redis 0.0.0.0:6379 --insecure", 0),
            ("--redis localhost:6379", 0),
        ]:
            done = run(PROGRAM, "server", "--data", "unused", "--check", *flags.split(), check=False)
            self.assertEqual(done.returncode, status, (flags, done.stderr))

    def test_an_intermediate_ca_is_an_anchor(self):
        new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 30 -subj /CN=team"
        run(*f"{new} -CA ca.pem -CAkey ca.key -keyout team.key -out team.pem".split())
        issue("member", "/OU=kahuna-node/CN=member", ca="team")
        node = self.separate_node("member").start("--tls-ca", "team.pem", *certificate_of("member"))
        node.await_log("event=serving")
        run(PROGRAM, "put", "a", 1, "--tls-ca", "team.pem", "--timeout=60", "--endpoints", node.address())
        self.assertNotIn("tls-unfit", node.log())

    def test_each_port_has_its_own_settings(self):
        issue("lone", "/OU=kahuna-node/CN=lone")
        issue("site", "/CN=site")
        node = self.separate_node("lone", "http", "redis")
        node.start(
            *certificate_of("lone"),
            "--tls-ca=ca.pem",
            "--http-tls-cert=site.pem",
            "--http-tls-key=site.key",
            "--without-tls=redis",
            "--root-password-file=password",
        ).await_log("event=serving")
        self.assertEqual(ssl.get_server_certificate(("127.0.0.1", node.ports["http"])), read("site.pem"))
        with Client(node.ports["redis"]) as client:
            self.assertEqual(client.record("AUTH", "root", PASSWORD), "+OK")

    def test_users_outlast_a_restart_without_the_password_file(self):
        self.add_user("ada", "read", "app/")
        self.assertEqual(self.cluster.nodes[2].stop(), 0)
        self.cluster.nodes[2].start().await_log("event=serving")
        self.assertEqual(
            [self.open(user, "GET", "/v1/keys/app/k", node=2).status for user in ("ada", None)], [404, 401]
        )
        as_root = "--user=root", "--password-file=password"
        status = self.kahuna(None, "status", *as_root)
        self.assertEqual(status.returncode, 6)
        self.assertRegex(status.stdout, r"n0 +\S+ +serving")
        self.assertRegex(status.stdout, r"n2 +\S+ +refusing .*start it with --root-password-file")
        self.assertIn("other nodes accept these credentials", self.kahuna(None, "doctor", "cluster", *as_root).stdout)

    def test_doctor_names_a_certificate_with_a_wrong_address(self):
        for host, is_wrong in ("127.0.0.9", True), ("127.0.0.1", False):
            issue("n1", "/OU=kahuna-node/CN=n1", hosts=f"IP:{host}")
            until(
                "the node has it",
                lambda: ssl.get_server_certificate(tuple(self.native[1].split(":"))) == read("n1.pem"),
            )
            report = self.kahuna("root", "doctor", "cluster", KAHUNA_ENDPOINTS=self.native[0]).stdout
            self.assertEqual(bool(re.search("n1: .*IP address mismatch", report)), is_wrong, report)

    def test_a_certificate_near_its_end_shows_in_the_log_doctor_and_metrics(self):
        issue("ending-ca", "/CN=ending-ca", None, days=5)
        issue("lasting-ca", "/CN=lasting-ca", None, days=400000)
        write("bundle.pem", read("ending-ca.pem") + read("lasting-ca.pem"))
        node = self.separate_node("solo", "http")
        native, web = node.address(), node.address("http")

        def warnings():
            done = self.kahuna(None, "doctor", "cluster", "--json", KAHUNA_ENDPOINTS=native, KAHUNA_TLS_CA="bundle.pem")
            found = [each for each in json.loads(done.stdout)["findings"] if each["check"] == "certificate"]
            return [each["text"] for each in found if each["level"] != "ok"] if found else None

        def days_left(kind):
            connection = http.client.HTTPSConnection(web, context=ssl.create_default_context(cafile="bundle.pem"))
            self.addCleanup(connection.close)
            connection.request("GET", "/metrics")
            name = 'kahuna_certificate_expiry_timestamp_seconds{port="http",kind="%s"} ' % kind
            return round(
                (int(connection.getresponse().read().decode().split(name)[1].split()[0]) - time.time()) / 86400
            )

        def renew(ca, days):
            issue("solo", "/OU=kahuna-node/CN=solo", ca, days=days)
            until(
                "both ports have it",
                lambda: all(
                    ssl.get_server_certificate(tuple(port.split(":"))) == read("solo.pem") for port in (native, web)
                ),
            )

        issue("solo", "/OU=kahuna-node/CN=solo", "lasting-ca", days=90)
        node.start("--tls-ca", "bundle.pem", *certificate_of("solo")).await_log("event=serving")
        self.assertEqual((warnings(), days_left("own"), days_left("issuer")), ([], 90, 400000))
        self.assertNotIn("certificate-expires", read("solo.log"))
        renew("lasting-ca", 3)
        self.assertRegex(
            "|".join(warnings()), r"^the certificate of solo \(http, native\) expires at \S+Z, in [23] days$"
        )
        self.assertEqual(days_left("own"), 3)
        self.assertIn(
            'event=certificate-expires port=native text="the certificate of solo.pem expires', read("solo.log")
        )
        renew("ending-ca", 90)
        self.assertRegex("|".join(warnings()), r"^the certificate of the CA of solo .*, in 4 days$")
        self.assertEqual((days_left("own"), days_left("issuer")), (90, 5))
        self.assertIn("the certificate of the CA of solo.pem expires", read("solo.log"))

    def test_replacing_all_certificates_and_their_ca_fails_no_request(self):
        issue("ca2", "/CN=ca2", None)
        write("both.pem", read("ca.pem") + read("ca2.pem"))
        protocols = {"native": self.native, "http": self.web, "grpc": self.web, "redis": self.resp}
        loads = [
            self.launch(
                None,
                *f"""bench --json --workload put --duration 600 --warmup 0 --connections 6 --rate 200
                             --protocol {protocol} --prefix load-{protocol} --endpoints {",".join(ports)} --user root
                             --password-file password --tls-ca both.pem""".split(),
            )
            for protocol, ports in protocols.items()
        ]
        for load in loads:
            self.addCleanup(load.kill)
        until(
            "all loads run",
            lambda: all(len(self.root("list", f"load-{protocol}").split()) > 20 for protocol in protocols),
        )

        def presents_its_file(node):
            return all(
                ssl.get_server_certificate(tuple(ports[node].split(":"))) == read(f"n{node}.pem")
                for ports in protocols.values()
            )

        write("n0.key", "half a file")
        until("the node complains", lambda: "event=tls-not-reloaded" in read("n0.log"))
        self.assertTrue(presents_its_file(0))
        write("trusted.pem", read("both.pem"))
        for node in range(3):
            issue(f"n{node}", f"/OU=kahuna-node/CN=n{node}", "ca2")
        until("all ports have new certificates", lambda: all(map(presents_its_file, range(3))))
        write("trusted.pem", read("ca2.pem"))
        until("the old CA counts no more", lambda: self.kahuna("root", "status").stdout.count("unknown ca") == 3)
        for ending in "pem", "key":
            write(f"ca.{ending}", read(f"ca2.{ending}"))
        issue("root", "/CN=root")
        self.root("put", "after", "1")
        for load in loads:
            load.terminate()  # a background job ignores SIGINT
        for load in loads:
            figures = json.loads(load.communicate(timeout=120)[0])
            self.assertEqual((figures["failed"], figures["unknown"]), (0, 0), figures)
            self.assertGreater(figures["operations"], 20)


if __name__ == "__main__":
    unittest.main()
