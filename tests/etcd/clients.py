#!/usr/bin/env python3
"""clients.py KAHUNA [-k NAME]: released programs that use etcd. Needs Go 1.27, Patroni and PostgreSQL."""

import collections
import contextlib
import functools
import http.server
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import threading
import time
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from etcd import recorded
from etcd.caller import Interactive, Refused, decode, encode
from etcd.postgres import CYCLE_S, LEASE_S, Postgres
from etcd.servers import HERE, PASSWORD, Case, Guarded, Kahuna, leader, meanwhile, only_kahuna
from harness import TIMEOUT_S, until
from harness.toolchains import lack_of
from security.secured import certificate_of, context, issue, write

OUTPUT = HERE.parents[1] / "build/etcd-clients"
GO_FLAGS = [
    "-gcflags=all=-N -l -dwarf=false",
    "-buildvcs=false",
]  # without optimization, Kubernetes compiles much sooner


@functools.cache
def compiled(module, package, verb="test -c -vet=off"):
    program = OUTPUT / f"{module}-{os.path.basename(package).strip('.') or 'client'}"
    subprocess.run(
        ["go", *verb.split(), *GO_FLAGS, "-ldflags=-s -w", "-o", program, package], cwd=HERE / module, check=True
    )
    return program


def go_test(name, keyspace, module="go"):
    done = subprocess.run(
        [compiled(module, "."), "-test.v", "-test.timeout=2m", f"-test.run=^Test{name}$"],
        text=True,
        env={"ENDPOINTS": " ".join(keyspace.addresses)},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
    )
    assert done.returncode == 0 and "--- PASS" in done.stdout, done.stdout[:4000]


class GrpcReplay(recorded.Replay):
    def bridge(self, rpc):
        return Interactive([compiled("go", "./bridge", "build"), self.keyspace.addresses[0], rpc])

    def ask(self, rpc, request):
        with self.bridge(rpc) as call:
            call.send(encode(request))
            return decode(call.line())

    def begin(self, line):
        call = self.stack.enter_context(self.bridge(line["stream"]))
        requests = iter(line["send"])
        for reply in line["replies"]:
            if "events" not in reply and "compact_revision" not in reply:
                call.send(encode(next(requests)))
            yield decode(call.line())


class Sources(unittest.TestCase):
    def test_go_vet_passes(self):
        """The lint leaves these modules to this test, which compiles their dependencies anyway."""
        for module in "go", "go/server", "go350":
            subprocess.run(["go", "vet", *GO_FLAGS, "./..."], cwd=HERE / module, check=True)


class Go(Case):
    def test_mutex(self):
        go_test("Mutex", self.k)

    def test_election(self):
        go_test("Election", self.k)

    def test_fragments(self):
        go_test("Fragments", self.k)

    def test_many_streams_on_a_connection(self):
        go_test("ManyStreams", self.k)

    @only_kahuna
    def test_members_replace_the_endpoints(self):
        go_test("Sync", self.k)

    @only_kahuna
    def test_users(self):
        with Guarded() as cluster:
            cluster.add_user("app", "write", "app/")
            go_test("Users", cluster.default)

    def test_32_stm_loses_no_increment(self):
        go_test("STM", self.k)

    @only_kahuna
    def test_33_a_lock_waits_longer_than_history_is_kept(self):
        go_test("LongWait", self.cluster.keyspace("--history", 1))

    def test_40_client_3_5_0_connects(self):
        go_test("Connects", self.k, "go350")

    def test_42_answers_of_etcd_by_grpc(self):
        recorded.check(self, GrpcReplay)


class Etcdctl(Case):
    def test_31_the_next_candidate_follows_a_dead_leader(self):
        began, first = time.monotonic(), self.spawn("elect", "e", "one")
        self.assertEqual(first.lines(2)[1], "one")
        observer, second = self.spawn("elect", "-l", "e"), self.spawn("elect", "e", "two")
        self.assertEqual(observer.lines(2)[1], "one")
        first.kill()
        second.line(timeout_s=60 + TIMEOUT_S)
        self.assertGreaterEqual(time.monotonic() - began, 60)
        self.assertEqual([second.line(), observer.lines(2)[1]], ["two", "two"])

    def test_38_check_perf_passes(self):
        self.assertEqual(self.k.ctl("check", "perf").split()[-1], "PASS")
        self.assertEqual(self.k.pairs(), [])


class Patroni(Case):
    def primary(self):
        return (self.reader.get("/service/demo/leader") or {}).get("value")

    def insert(self, servers, rows):
        until("a living server leads", lambda: self.primary() in servers)
        until(
            "it takes a row",
            lambda: (
                "INSERT"
                in servers[self.primary()].sql("create table if not exists t (n int); insert into t values (1)")
            ),
        )
        for server in servers.values():
            until("all have the rows", lambda server=server: server.sql("select count(*) from t") == str(rows))
        self.assertEqual(
            [name for name in servers if servers[name].sql("select pg_is_in_recovery()") == "f"], [self.primary()]
        )

    def test_40_postgresql_outlives_both_leaders(self):
        self.reader = self.k
        with contextlib.ExitStack() as stack:
            servers = {name: stack.enter_context(Postgres(name, self.k)) for name in ("a", "b", "c")}
            self.insert(servers, 1)
            servers.pop(self.primary()).kill()
            self.insert(servers, 2)
            held, victim = self.k.get("/service/demo/leader"), leader(self.k)
            self.reader = self.k.at(victim + 1)
            with self.cluster.without(victim, self.k):
                time.sleep(25)  # longer than Patroni's lease
                self.insert(servers, 3)
                self.assertEqual(self.reader.get("/service/demo/leader"), held)
                self.assertNotIn("demot", servers[self.primary()].log().lower())
                servers.pop(self.primary()).kill()
                self.insert(servers, 4)


@only_kahuna
class PatroniTransition(unittest.TestCase):
    """An operator follows "Protect a running cluster" of docs/guides/security.md while PostgreSQL takes writes."""

    def setUp(self):
        self.cluster = self.enterContext(Kahuna())
        self.enterContext(contextlib.chdir(self.cluster.directory))
        issue("trusted", "/CN=ca", None)
        write("password", PASSWORD)
        self.primary = self.enterContext(Postgres("a", self.cluster.default))
        until("the primary has a table", lambda: "CREATE" in self.primary.sql("create table t (n int)"))
        self.replica = self.enterContext(Postgres("b", self.cluster.default))
        until("the replica has the table", lambda: self.replica.sql("select count(*) from t") == "0")
        self.servers, self.rows, self.is_paused = (self.primary, self.replica), 0, False

    def insert(self, number):
        self.assertEqual(self.primary.sql(f"insert into t values ({number})"), "INSERT 0 1")
        self.rows += 1
        time.sleep(0.1)

    def await_cycles(self, count=2):
        """Waits until each Patroni has confirmed its role `count` more times."""
        report = f"INFO: {'PAUSE: ' if self.is_paused else ''}no action. I am"
        roles = {self.primary: f"{report} (a), the leader with the lock", self.replica: f"{report} (b), a secondary"}
        goals = {server: server.log().count(role) + count for server, role in roles.items()}

        def are_confirmed():
            for server in self.servers:
                self.assertEqual(re.findall(r"(?i).*(?:demot|promot).*", server.log()), [])
            return all(server.log().count(role) >= goals[server] for server, role in roles.items())

        until("both members confirm their roles", are_confirmed)

    def restart(self, node, *flags):
        self.cluster.cli("members", "can-stop", node.name, "--wait=60s")
        node.stop()
        node.flags += flags
        node.start().await_log("event=serving")
        self.await_cycles()

    def set_paused(self, is_paused):
        """Each member learns of the change by its watch."""
        self.primary.ctl("pause" if is_paused else "resume")
        self.is_paused = is_paused
        self.await_cycles()

    def restart_patroni(self):
        self.set_paused(True)
        for server in self.servers:
            server.restart()
            self.await_cycles()
        self.set_paused(False)

    def turn_on_tls(self):
        for node in self.cluster.nodes:
            issue(node.name, f"/OU=kahuna-node/CN={node.name}", "trusted")
            self.restart(node, "--tls-ca", "trusted.pem", *certificate_of(node.name), "--tls-optional")

        # Patroni reads the protocol and the CA only at its start.
        for server in self.servers:
            server.configure(protocol="https", cacert=str(shutil.copy("trusted.pem", server.place)))
        self.restart_patroni()
        self.cluster.client_flags += ["--tls-ca", "trusted.pem"]
        self.cluster.default.tls = context()

        self.cluster.cli("tls", "require")
        self.await_cycles()

    def enforce_users(self):
        self.cluster.cli("user", "add", "patroni", "--new-password-file", "password")
        self.cluster.cli("role", "add", "patroni")
        self.cluster.cli("role", "grant", "patroni", "write", "/service/demo/", "--keyspace", "default")
        self.cluster.cli("user", "grant", "patroni", "patroni")

        self.cluster.cli("role", "add", "anonymous")
        self.cluster.cli("role", "grant", "anonymous", "write", "")
        self.cluster.cli("role", "grant", "anonymous", "write", "", "--keyspace", "default")

        for node in self.cluster.nodes:
            node.flags.remove("--tls-optional")
            self.restart(node, "--root-password-file", "password")

    def delete_anonymous(self):
        """The deletion comes at the worst moment, just before the primary renews its lease."""
        self.primary.patroni.send_signal(signal.SIGSTOP)
        time.sleep(CYCLE_S)  # The next cycle is due afterwards.
        self.cluster.cli("role", "delete", "anonymous", "--user=root", "--password-file=password")
        self.primary.patroni.send_signal(signal.SIGCONT)

    def check(self, apply_credentials):
        self.await_cycles()
        starts = [server.sql("select pg_postmaster_start_time()") for server in self.servers]
        with meanwhile(self.insert):
            self.turn_on_tls()
            self.enforce_users()
            for server in self.servers:
                server.configure(username="patroni", password=PASSWORD)
            apply_credentials()
            self.delete_anonymous()
            self.await_cycles(LEASE_S // CYCLE_S + 1)
            self.set_paused(True)
        self.assertRaisesRegex(Refused, "user name is empty", self.cluster.default.get, "/service/demo/leader")
        self.assertEqual([server.sql("select pg_postmaster_start_time()") for server in self.servers], starts)
        self.assertEqual(self.primary.sql("select left(pg_walfile_name(pg_current_wal_lsn()), 8)"), "00000001")
        self.assertEqual(self.replica.sql("select received_tli from pg_stat_wal_receiver"), "1")
        until("the replica has all rows", lambda: self.replica.sql("select count(*) from t") == str(self.rows))

    def test_patroni_gets_its_password_by_a_restart(self):
        self.check(self.restart_patroni)

    def test_patroni_gets_its_password_by_a_reload(self):
        """A reloaded Patroni signs in only after the refusal of a read or a write."""

        def reload():
            for server in self.servers:
                server.ctl("reload", "demo", server.name, "--force")
            self.await_cycles()

        self.check(reload)


@only_kahuna
class Kubernetes(unittest.TestCase):
    def test_41_storage_tests(self):
        self.check("etcd3")

    def test_41_watch_cache_tests(self):
        self.check("cacher")

    def check(self, package):
        program = compiled("go", f"k8s.io/apiserver/pkg/storage/{package}")
        # By the milliseconds between notices of progress that a test wants.
        clusters = {"/0": self.enterContext(Kahuna()), "/1000": self.enterContext(Kahuna("--etcd-progress-ms", "1000"))}
        made = []

        class Keyspaces(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                made.append(clusters[self.path].keyspace())
                self.send_response_only(200)
                self.end_headers()
                self.wfile.write(" ".join(f"http://{address}" for address in made[-1].addresses).encode())

        server = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Keyspaces))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        log = OUTPUT / f"kubernetes-{package}.log"
        with log.open("w") as file:
            done = subprocess.run(
                [program, "-test.v", "-test.timeout=20m", "-test.run=" + os.getenv("KUBERNETES_TESTS", "")],
                env={"KEYSPACES": f"http://127.0.0.1:{server.server_port}"},
                stdout=file,
                stderr=file,
            )
        results = re.findall(r"^ *--- (PASS|FAIL|SKIP): (\S+)", log.read_text(errors="replace"), re.M)
        counts = collections.Counter(("/" in name, result) for result, name in results)
        print(f"\n{len(made)} keyspaces; output in {log}")
        for nested, kind in enumerate(("tests", "subtests")):
            print(
                f"{kind}: {counts[nested, 'PASS']} passed, {counts[nested, 'FAIL']} failed, {counts[nested, 'SKIP']} skipped"
            )
        self.assertEqual(done.returncode, 0, [name for result, name in results if result == "FAIL"])
        self.assertTrue(made)


if __name__ == "__main__":
    if reason := lack_of("go"):
        sys.exit(f"clients.py: {reason}")
    unittest.main(verbosity=2)
