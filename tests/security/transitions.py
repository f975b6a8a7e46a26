#!/usr/bin/env python3
"""A running cluster turns TLS and users on, and replaces passwords. released/routine.py does it under load."""

import contextlib
import pathlib
import ssl
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from etcd.caller import Caller
from harness import Cluster, Node, run, until
from harness.resp import Client, ErrorReply, Unanswered
from security.secured import PROGRAM, issue, write

TRUST = ["--tls-ca", "ca.pem"]
SHARED = [*TRUST, "--tls-cert", "all.pem", "--tls-key", "all.key", "--tls-shared-cert"]


class Transitions(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = Cluster(
            PROGRAM, protocols=["redis", "etcd"], flags=["--partitions", 2, "--loops", 2], client_flags=["--timeout=30"]
        )
        self.addCleanup(self.cluster.close)
        self.addCleanup(self.cluster.check)
        self.enterContext(contextlib.chdir(self.cluster.directory))
        issue("ca", "/CN=ca", None)
        issue("all", "/OU=kahuna-node/CN=kahuna")
        for name in "first", "second":
            write(name, name + " password")

    def restart(self, node: Node, *flags: str) -> None:
        self.cluster.run("members", "can-stop", node.name, "--wait=60s")
        node.stop()
        node.start(*flags)
        node.await_log("event=serving")

    def refusal(self, *words: str) -> str:
        ran = self.cluster.run(*words, check=False)
        self.assertNotEqual(ran.returncode, 0, words)
        return str(ran.stderr)

    def redis(self, node: Node, is_secured: bool = True) -> Client:
        return self.enterContext(
            Client(node.ports["redis"], ssl.create_default_context(cafile="ca.pem") if is_secured else None)
        )

    def test_the_mixed_state_shows_and_ends_for_good(self) -> None:
        self.cluster.start()
        n1, n2, n3 = self.cluster.nodes
        for node in n1, n2:
            self.restart(node, *SHARED, "--tls-optional")
            self.cluster.run("members", "can-stop", "n3", "--wait=60s")
            self.assertNotIn(
                "no quorum",
                run(PROGRAM, "status", "--endpoints", n1.address(), "--timeout=2", *TRUST, check=False).stderr,
            )
        for node in self.cluster.nodes:
            self.cluster.run("put", "key", node.name, at=node)
        self.assertEqual([each["tls"] for each in self.cluster.json("tls")["nodes"]], ["optional", "optional", "off"])
        self.assertIn("n3 has no TLS", self.refusal("tls", "require", "--force", *TRUST))
        self.restart(n3, *SHARED, "--tls-optional")
        plain, secured = self.redis(n1, is_secured=False), self.redis(n1)
        self.assertEqual([plain("GET", "key"), secured("GET", "key")], [b"n3", b"n3"])
        self.cluster.client_flags += TRUST
        self.cluster.run("members", "can-stop", "n1", "--wait=60s")
        self.assertRegex(self.cluster.run("doctor", "cluster").stdout, "warning +security +n1: TLS is optional")
        self.assertIn("n1 has connections without TLS", self.refusal("tls", "require"))
        self.cluster.run("tls", "require", "--force")
        self.assertRaises(Unanswered, plain, "SET", "key", "plain")
        self.assertEqual(secured("GET", "key"), b"n3")
        until("the marker is written", (n1.data / "tls.required").exists)
        n1.stop()
        self.assertNotEqual(n1.start().wait(), 0)
        self.assertIn("this cluster requires TLS", n1.log())
        n1.start(*SHARED, "--tls-optional").await_log("event=serving")
        self.assertRaisesRegex(ErrorReply, "this port speaks TLS", self.redis(n1, is_secured=False), "PING")
        self.assertNotIn("security", self.cluster.run("doctor", "cluster", check=False).stdout)

    def test_users_are_prepared_first_and_passwords_overlap(self) -> None:
        self.cluster.client_flags += TRUST
        for node in self.cluster.nodes:
            node.flags += SHARED
        self.cluster.start()
        n1, n2, n3 = self.cluster.nodes
        self.assertIn("every client has all rights", self.cluster.run("role", "add", "shop").stderr)
        for words in "role grant shop write shop/", "user add ada --new-password-file first", "user grant ada shop":
            self.cluster.run(*words.split())
        self.assertIn("every client still has all rights", self.cluster.run("doctor", "cluster", check=False).stdout)
        stranger = self.redis(n2)
        self.assertEqual(stranger("SET", "salary", 1), "OK")

        self.restart(n1, "--root-password-file", "first", "--other-root-password-file", "second")
        until(
            "n2 enforces the users too", lambda: self.cluster.run("get", "salary", at=n2, check=False).returncode == 6
        )
        self.assertRaisesRegex(ErrorReply, "NOAUTH", stranger, "GET", "salary")
        self.assertNotIn(
            "Lost quorum",
            self.cluster.run("doctor", "cluster", "--user=root", "--password-file=first", check=False).stdout,
        )
        for node in n2, n3:
            node.stop()
            node.start("--root-password-file", "first", "--other-root-password-file", "second").await_log(
                "event=serving"
            )

        def as_root(password: str, *words: str) -> str:
            return str(self.cluster.run(*words, "--user=root", "--password-file", password, at=n1).stdout)

        def accepted() -> list[str]:
            return [
                name
                for name in ("first", "second")
                if self.cluster.run("put", "shop/a", 1, "--user=ada", "--password-file", name, check=False).returncode
                == 0
            ]

        as_root("first", "user", "password", "ada", "--keep-old", "--new-password-file=second")
        self.assertEqual(accepted(), ["first", "second"])
        self.assertRegex(as_root("second", "user", "list"), "ada +two")
        as_root("second", "user", "drop-old-password", "ada")
        self.assertEqual(accepted(), ["second"])

    def test_an_etcd_watch_that_signs_in_early_outlasts_the_role_anonymous(self) -> None:
        """etcdctl 3.4 sends tokens only if its first sign-in has succeeded."""
        self.cluster.client_flags += TRUST
        for node in self.cluster.nodes:
            node.flags += SHARED
        self.cluster.start()
        for words in (
            "role add shop",
            "role grant shop write shop/ --keyspace default",
            "user add app --new-password-file first",
            "user grant app shop",
            "role add anonymous",
        ):
            self.cluster.run(*words.split())
        for scope in [], ["--keyspace", "default"]:
            self.cluster.run("role", "grant", "anonymous", "write", "", *scope)
        tls = ssl.create_default_context(cafile="ca.pem")
        stranger = Caller(self.cluster.addresses("etcd"), flags=["--cacert=ca.pem"], tls=tls)
        app = Caller(stranger.addresses, flags=[*stranger.flags, "--user=app:first password"], tls=tls)
        until("the keyspace serves", stranger.serves)
        watch = self.enterContext(app.spawn("watch", "shop/a", "--rev", stranger.put("shop/a", "open")))
        self.assertEqual(watch.lines(3), ["PUT", "shop/a", "open"])

        for node in self.cluster.nodes:
            self.restart(node, "--root-password-file", "second")
        stranger.put("shop/a", "enforced")
        self.assertEqual(watch.lines(3), ["PUT", "shop/a", "enforced"])

        self.cluster.run("role", "delete", "anonymous", "--user=root", "--password-file=second")
        for number in range(3):
            until("the node refuses strangers", lambda number=number: not stranger.at(number).serves())
        app.ctl("put", "shop/a", "closed")
        self.assertEqual(watch.lines(3), ["PUT", "shop/a", "closed"])

    def test_flags_that_would_open_the_cluster_are_refused(self) -> None:
        node = self.cluster.nodes[0]
        for flags, reason in (
            ([*SHARED, "--tls-optional", "--root-password-file=first"], "any client could claim to be a node"),
            (SHARED[:-1], "nodes that share a certificate need --tls-shared-cert"),
            (["--tls-optional"], "need --tls-cert"),
        ):
            node.start(*flags)
            self.assertEqual(node.wait(), 2)
            self.assertIn(reason, node.log())


if __name__ == "__main__":
    unittest.main()
