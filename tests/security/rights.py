#!/usr/bin/env python3
"""rights.py KAHUNA: each request is refused and audited without its right, and passes with it."""

import base64
import contextlib
import json
import pathlib
import re
import select
import shlex
import socket
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import run, until
from harness.resp import recorded
from security.secured import PASSWORD, PROGRAM, Secured, basic, context, issue, read, write

REFUSED = 6  # exit status
# For each right: a user that has it, and a user that just misses it.
USERS = {
    "read": ("reader", "stranger"),
    "write": ("writer", "reader"),
    "admin": ("keeper", "writer"),
    "all": ("root", "keeper"),
}

# Behind " < " stands the standard input.
VERBS = {
    "write": [
        "put app/k 1",
        "put app/k 1 --ttl 1h",
        "put app/k 1 --ephemeral",
        "add app/n 1",
        "extend app/k 1h",
        "persist app/k",
        "delete app/n",
        "lock app/l --owner me",
        "renew app/l --owner me",
        "unlock app/l --owner me",
        "seq create app/s",
        "seq next app/s",
        "lease grant 1m",
        "txn < \nput app/k 2\n",
        "txn < \n\ndel app/n\n",
        "run - < set `app/k` 3",
        "run - < if false then edelete `app/k` end",
        "run - < next `app/s`",
        "run - < set ('app' + '/k') 3",
        "run - < next ('app' + '/s')",
    ],
    "read": [
        "get app/k",
        "get app/k --revision 0",
        "exists app/k",
        "history app/k",
        "scan app",
        "scan app --count",
        "list app/",
        "locks app/",
        "seq get app/s",
        "seq list app/",
        "txn < \nget app/k\n",
        "watch app/k --count 1 --from w2",
        "watch app/ --prefix --count 1 --from w2",
        "run - < get `app/k`",
        "run - < get by bucket app",
        "run - < get ('app' + '/k')",
        "run - < get keys by bucket ('app')",
        'run - < scan by prefix "app/"',
    ],
    "admin": ["unlock app/l --force", "seq alter app/s --max 9999", "seq delete app/s"],
    "all": [
        "list",
        "list app",
        "locks",
        "list __kahuna:",
        "hold h",
        "hold reader-1 --ttl 11m",
        "txn < \nput app/k 1\nput other 1\n",
        "move-leader 1 n1",
        "split app/k",
        "drain n1 --undo",
        "partitions replicas 3",
        "partitions",
        'txn < value("other") = "1"\n\nget app/k\n',
        "top",
        "du",
        "quota list",
        "lease list",
        "quota set 1GiB --prefix app/",
        "backup schedule off",
        "scrub --node n0",
        "members promote n1",
        "user list",
        "role list",
        "role add new",
        "user add new --no-password",
    ],
}
ROUTES = {
    "write": "kv/try-set kv/try-extend kv/try-delete kv/try-set-many kv/try-delete-many kv/try-execute-tx-script "
    "kv/try-acquire-exclusive-lock kv/try-acquire-prefix-lock kv/try-acquire-range-lock locks/try-lock "
    "locks/try-extend locks/try-unlock sequences/create sequences/next sequences/reserve",
    "read": "kv/try-get kv/try-exists kv/try-get-many kv/try-exists-many kv/get-by-bucket kv/scan-all-by-prefix "
    "kv/get-by-range kv/watch kv/commit-tx-session kv/rollback-tx-session locks/get-info sequences/get",
    "admin": "sequences/update sequences/delete",
    "all": "kv/snapshot-hold/acquire kv/snapshot-hold/renew kv/snapshot-hold/release kv/history-holds",
}
KEY, NAME, STEP = {"key": "app/v1"}, {"name": "app/v1"}, {"put": {"key": "app/v1"}}
API = {
    "write": {
        "Keys/Put": KEY,
        "Keys/Delete": KEY,
        "Keys/Add": KEY,
        "Keys/Extend": KEY | {"forever": True},
        "Locks/Acquire": NAME,
        "Locks/Renew": NAME | {"owner": "me"},
        "Elections/Resign": NAME | {"owner": "me"},
        "Sequences/Create": NAME,
        "Sequences/Next": NAME,
        "Leases/Grant": {"ttlMs": 1000},
        "Transactions/Run": {"then": [STEP]},
        "Transactions/Commit": {"writes": [STEP], "fences": [{"lock": "app/v1", "token": 0}]},
        "Scripts/Run": {"script": "set ('app/' + 'v1') 1"},
    },
    "read": {
        "Keys/Get": KEY,
        "Keys/History": KEY,
        "Keys/Poll": KEY,
        "Keys/List": {"prefix": "app/"},
        "Locks/Get": NAME,
        "Locks/List": {"prefix": "app/"},
        "Elections/Leader": NAME,
        "Sequences/Get": NAME,
        "Sequences/List": {"prefix": "app/"},
        "Transactions/Read": {"keys": ["app/v1"], "range": {"bucket": "app"}},
    },
    "admin": {"Sequences/Alter": NAME, "Sequences/Delete": NAME},
}
# Each route takes its own fields from this body.
BODY = {
    **dict.fromkeys(["key", "resource", "name", "prefix", "prefixKey", "scopeValue", "recordAnchorKey"], "app/r"),
    "items": [{"key": "app/r"}],
    "value": "MQ==",
    "owner": "bWU=",
    "expiresMs": 60000,
    "count": 1,
    "holderId": "h",
    "holdId": "h",
    "coordinatorKey": "c",
    "script": base64.b64encode(b"set `app/r` 1").decode(),
}


class Rights(Secured):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for name, right in ("reader", "read"), ("writer", "write"), ("keeper", "admin"):
            cls.add_user(name, right, "app/")
        cls.add_user("stranger", "admin", "else/")

    @contextlib.contextmanager
    def audited(self, text):
        before = len(read("audit"))
        yield
        until(text, lambda: text in read("audit")[before:] or "left-out" in read("audit")[before:])

    def check(self, right, what, is_refused, *request):
        allowed, user = USERS[right]
        with self.subTest(what):
            with self.audited(f"action=denied user={user} "):
                self.assertTrue(is_refused(user, *request), user)
            self.assertFalse(is_refused(allowed, *request))

    def verb_is_refused(self, user, line):
        words, _, given = line.partition(" < ")
        done = self.kahuna(user, *shlex.split(words), given=given)
        self.assertIn(done.returncode, (0, 1, REFUSED), done)
        return done.returncode == REFUSED and "lacks the right" in done.stderr

    def route_is_refused(self, *request):
        response = self.open(*request)
        self.assertIn(response.status, (200, 403))
        return response.status == 403 and b"lacks the right" in response.read()

    def test_placement_needs_the_right_to_read_all(self):
        self.check("all", "placement", self.route_is_refused, "GET", "/v1/cluster/placement")

    def test_verbs(self):
        for right, lines in VERBS.items():
            for line in lines:
                self.check(right, line, self.verb_is_refused, line)

    def test_the_api(self):
        def is_refused(user, method, request):
            response = self.open(user, "POST", f"/kahuna.v1.{method}", request, {"content-type": "application/json"})
            code = json.loads(response.read()).get("code")
            self.assertIn(code, (None, "permission_denied", "not_found", "failed_precondition"))
            return code == "permission_denied"

        for right, methods in API.items():
            for method, request in methods.items():
                self.check(right, method, is_refused, method, request)
        self.assertEqual(
            self.open(None, "POST", "/kahuna.v1.Cluster/Status", {}, {"content-type": "application/json"}).status, 401
        )

    def test_any_reader_may_hold_the_snapshot_of_its_listing(self):
        self.assertEqual(self.kahuna("reader", "hold", "reader-1", "--ttl", "10m").returncode, 0)

    def test_keys_of_a_lease_decide_about_it(self):
        lease = self.root("lease", "grant", "1h")
        self.assertFalse(self.verb_is_refused("writer", f"put app/leased 1 --lease {lease}"))
        for line in "lease show", "lease renew", "lease revoke", "put else/k 1 --lease":
            self.assertTrue(self.verb_is_refused("stranger", f"{line} {lease}"), line)
        for line in "lease show", "lease renew", "lease revoke":
            self.assertEqual(self.kahuna("writer", *line.split(), lease).returncode, 0)

    def test_a_lease_is_checked_beyond_its_first_page_of_keys(self):
        lease = self.root("lease", "grant", "1h")
        self.root(
            "shell", given="".join(f"put app/{i:0>1000} 1 --lease {lease}\n" for i in range(300))
        )  # a page has 256 KiB
        self.assertEqual(len(self.root("list", "app/000").split()), 300)
        self.assertFalse(self.verb_is_refused("writer", f"put app/more 1 --lease {lease}"))
        self.root("put", "last", "1", "--lease", lease)
        self.assertTrue(self.verb_is_refused("writer", f"put app/more 1 --lease {lease}"))
        self.root("lease", "revoke", lease)

    def test_routes_name_no_key_outside_the_rights(self):
        self.add_user("patient", "write", "people/ann")
        self.root("split", "people/mallory")

        def shown_to(user):
            return [
                b"mallory" in self.open(user, "GET", "/v1/cluster/routing?keySpace=people").read(),
                b"mallory" in self.grpc(user, "Cluster/GetRoutingMetadata", b"\x0a\x06people")[1],
                any(b"mallory" in self.native_replies(user, node, "get", "people/ann") for node in range(3)),
            ]

        until("root sees the boundary", lambda: shown_to("root") == [True] * 3)
        self.assertEqual(shown_to("patient"), [False] * 3)
        self.assertEqual(self.kahuna("patient", "put", "people/ann", "1").returncode, 0)

    def native_replies(self, user, node, *words):
        """The bytes that a node sends to the command line, which reaches it through a relay that adds TLS."""
        received = b""
        host, port = self.native[node].split(":")
        with socket.create_server(("127.0.0.1", 0)) as listener:
            command = self.launch(None, *words, KAHUNA_TLS_CA="", KAHUNA_ENDPOINTS="%s:%d" % listener.getsockname())
            with (
                command,
                listener.accept()[0] as near,
                context(user).wrap_socket(socket.create_connection((host, port)), server_hostname=host) as far,
            ):
                with contextlib.suppress(ConnectionError):
                    while data := (source := select.select([near, far], [], [], 60)[0][0]).recv(1 << 16):
                        received += data if source is far else b""
                        (near if source is far else far).sendall(data)
                command.kill()
        return received

    def test_names_that_certificates_carry(self):
        self.root("user", "add", "system", given="other\n")
        for name in "system:apiserver", "app@example.com", "Calico Node":
            issue("named", f"/CN={name}")
            self.assertIn(f"names '{name}', and there is no such user", self.kahuna("named", "get", "app/none").stderr)
            self.root("user", "add", name, given=PASSWORD)
            self.root("user", "grant", name, "reader")
            self.assertEqual(self.kahuna("named", "get", "app/none").returncode, 1)
            self.assertEqual(
                self.kahuna(None, "get", "app/none", KAHUNA_USER=name, KAHUNA_PASSWORD=PASSWORD).returncode, 1
            )
            self.assertEqual(self.open(None, "GET", "/v1/keys/app/none", None, basic(name, PASSWORD)).status, 404)
            self.assertEqual(self.redis().record("AUTH", name, PASSWORD), "+OK")
        self.assertEqual(self.open(None, "GET", "/metrics", None, basic("system", "other")).status, 200)
        self.assertIn("a name alone", self.kahuna(None, "status", KAHUNA_USER="ada:secret").stderr)

    def test_rest(self):
        for right, routes in ROUTES.items():
            for route in routes.split():
                self.check(right, route, self.route_is_refused, "POST", f"/v1/{route}", BODY)
        for right, method, path in [
            ("write", "PUT", "/app/p"),
            ("read", "GET", "/app/p"),
            ("read", "GET", "?prefix=app/"),
            ("all", "GET", "?prefix=app"),
            ("write", "DELETE", "/app/p"),
        ]:
            self.check(right, method + path, self.route_is_refused, method, "/v1/keys" + path)
        self.assertTrue(self.route_is_refused("stranger", "GET", "/v1/keys?prefix=app/&watch"))
        self.assertEqual(
            self.open("root", "POST", "/v1/kv/try-set", BODY, {"sec-fetch-site": "cross-site"}).status, 401
        )

    def test_a_range_hides_the_key_that_is_named_like_its_bucket(self):
        self.root("put", "app", "hidden")
        for user, sees in ("root", True), ("reader", False):
            page = json.load(self.open(user, "POST", "/v1/kv/get-by-range", {"prefix": "app", "limit": 100}))
            self.assertEqual("app" in [item["key"] for item in page["items"]], sees)

    def test_a_session_serves_its_own_user(self):
        def ask(user, route, node, **fields):
            return json.load(self.open(user, "POST", f"/v1/kv/{route}", {"coordinatorKey": "c", **fields}, node=node))

        session = ask("writer", "start-tx-session", 0, timeout=200000)["transactionId"]
        self.assertEqual(
            ask("writer", "try-set", 1, transactionId=session, key="app/t", value="MQ==", operationIdLow=1)["type"], 0
        )
        for node in 0, 1:
            for route in "commit-tx-session", "rollback-tx-session":
                ask("stranger", route, node, transactionId=session)
        self.assertEqual(self.kahuna("root", "get", "app/t").returncode, 1)
        ask("writer", "commit-tx-session", 1, transactionId=session)
        self.assertEqual(self.root("get", "app/t"), "1")

    def test_grpc(self):
        def get(key):
            return b"\x22%c%s\x28" % (len(key), key) + b"\xff" * 9 + b"\x01\x30\x01"

        self.root("put", "app/g", "shown", "else/g", "hidden")
        for user, expected in ("reader", 0), ("stranger", 7), (None, 16):
            status, body = self.grpc(user, "KeyValuer/TryGetKeyValue", get(b"app/g"))
            self.assertEqual((status, b"shown" in body), (expected, expected == 0))
        batch = [
            b"\x08\x05\x10%c\x2a%c%s" % (i, len(each), each) for i, each in enumerate([get(b"else/g"), get(b"app/g")])
        ]
        status, body = self.grpc("reader", "KeyValuer/BatchClientKeyValueRequests", *batch)
        self.assertEqual((status, b"shown" in body, b"hidden" in body), (0, True, False))
        self.assertEqual(self.grpc(None, "Cluster/GetMembership", b"")[0], 16)
        self.assertEqual(self.grpc(None, "grpc.health.v1.Health/Check", b"")[0], 0)
        with self.audited("user=stranger protocol=grpc door=grpc"):
            self.grpc("stranger", "KeyValuer/Watch", b"\x10\x01\x22\x05app/g\x38\x01")

    def test_redis(self):
        clients = {user: self.redis(user) for user in ("root", "keeper", "writer", "reader", "stranger")}
        commands = [
            ("read", "SCAN 0 MATCH app/*"),
            ("read", "KEYS app/*"),
            ("write", "EVAL x 1 app/c"),
            ("all", "SCAN 0"),
            ("all", "SCAN 0 MATCH app/* MATCH *"),
            ("all", "KEYS app*"),
            ("all", "DBSIZE"),
            ("all", "INFO keyspace"),
            ("all", "MSET app/c 1 other 1"),
            ("read", "SORT app/c"),
            ("write", "SORT app/c STORE app/d"),
            ("all", "SORT app/c BY *"),
        ]
        for name, arity, flags, first, *_ in clients["root"].record("COMMAND"):
            if first == 1 and name["bulk"] != "sort":
                commands.append(("write" if "+write" in flags else "read", name["bulk"] + " app/c" * (abs(arity) - 1)))
        self.assertGreater(len(commands), 45)
        for right, line in commands:
            self.check(
                right, line, lambda user, sent: str(clients[user].record(*sent)).startswith("-NOPERM"), line.split()
            )
        self.assertIn("MATCH PREFIX*", clients["reader"].record("SCAN", "0"))
        writer = clients["writer"]
        writer.socket.sendall(b"SET app/1 1\r\nSET no 1\r\nSET app/2 1\r\nMULTI\r\nSET no 1\r\nEXEC\r\n")
        self.assertEqual(
            [recorded(writer.frame()).split()[0] for _ in range(6)],
            ["+OK", "-NOPERM", "+OK", "+OK", "-NOPERM", "-EXECABORT"],
        )
        self.assertEqual(clients["root"].record("EXISTS", "no"), 0)

    def test_streams_whose_keys_follow_options(self) -> None:
        clients = {user: self.redis(user) for user in ("root", "keeper", "writer", "reader", "stranger")}
        self.addCleanup(clients["root"], "DEL", "app/x")  # other tests list the prefix as text
        commands = {
            "write": ["XGROUP CREATE app/x else/g 0 MKSTREAM", "XREADGROUP GROUP else/g c BLOCK 1 STREAMS app/x >"],
            "read": ["XREAD STREAMS app/x 0", "XREAD BLOCK 1 STREAMS app/x $", "XINFO STREAM app/x FULL"],
            "all": ["XREAD STREAMS app/x other 0 0", "XREADGROUP GROUP STREAMS app/x STREAMS other >"],
        }
        script = "EVAL", "return redis.pcall(unpack(ARGV))", 0
        for right, lines in commands.items():
            for line in lines:
                self.check(right, line, lambda user, sent: "NOPERM" in str(clients[user].record(*sent)), line.split())
                self.assertEqual(
                    ["NOPERM" in str(clients[user].record(*script, *line.split())) for user in USERS[right]],
                    [False, True],
                    line,
                )
        self.assertEqual(clients["writer"]("EVAL", "return #KEYS", 2, "", "app/x"), 2)

    def test_a_revoked_right_ends_blocked_reads_of_streams(self) -> None:
        self.add_user("packer", "write", "orders/")
        root, reader, consumer = map(self.redis, ("root", "packer", "packer"))
        until(
            "the node knows the user",
            lambda: consumer.record("XGROUP", "CREATE", "orders/x", "g", 0, "MKSTREAM") == "+OK",
        )
        reader.send("XREAD", "BLOCK", 0, "STREAMS", "orders/x", 0)
        consumer.send("XREADGROUP", "GROUP", "g", "c", "BLOCK", 0, "STREAMS", "orders/x", ">")
        until("both wait", lambda: b"blocked_clients:2" in root("INFO", "clients"))
        self.root("role", "grant", "packer", "read", "orders/")
        self.assertIn("NOPERM", recorded(consumer.frame()))
        root("XADD", "orders/x", "1-1", "item", "tea")
        self.assertEqual(reader.reply(), [[b"orders/x", [[b"1-1", [b"item", b"tea"]]]]])
        self.assertEqual(root("XPENDING", "orders/x", "g")[0], 0)
        reader.send("XREAD", "BLOCK", 0, "STREAMS", "orders/x", "$")
        self.root("role", "revoke", "packer", "orders/")
        self.assertIn("NOPERM", recorded(reader.frame()))

    def test_every_user_may_ask_a_sentinel(self):
        reader, query = self.redis("reader"), ("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
        self.assertIn(b":".join(until("a master is named", lambda: reader(*query))).decode(), self.resp)
        self.assertEqual(reader("SUBSCRIBE", "+switch-master")[2], 1)
        self.assertIn("NOPERM", reader.record("SSUBSCRIBE", "other"))
        self.assertIn("NOAUTH", self.redis().record(*query))
        self.assertIn("reserved", self.redis("root").record("PUBLISH", "+switch-master", "x"))

    def test_credentials(self):
        self.root("user", "add", "ada", given="first\n")
        self.root("user", "grant", "ada", "writer")
        token = self.root("user", "add-token", "ada", "ci")
        client = self.redis()
        for line, reply in [
            ("GET app/a", "-NOAUTH"),
            ("HELLO 3", "-NOAUTH"),
            ("AUTH ada wrong", "-WRONGPASS"),
            ("HELLO 3 AUTH ada wrong", "-WRONGPASS"),
            (f"AUTH {token}", "+OK"),
            ("SET app/a 1", "+OK"),
            ("RESET", "+RESET"),
            ("PING", "-NOAUTH"),
            ("HELLO 3 SETNAME a AUTH ada first", "proto"),
            ("SET app/a 1", "+OK"),
        ]:
            self.assertIn(reply, str(client.record(*line.split())), line)

        def statuses():
            return [
                self.kahuna(None, "get", "app/a", KAHUNA_USER="ada", KAHUNA_PASSWORD="first").returncode,
                self.kahuna(None, "shell", given="exists app/a\n", KAHUNA_TOKEN=token).returncode,
                self.open(None, "GET", "/v1/keys/app/a", None, basic("ada", "first")).status,
                self.open(None, "GET", "/v1/keys/app/a", None, {"authorization": f"Bearer {token}"}).status,
            ]

        self.assertEqual(statuses(), [0, 0, 200, 200])
        self.assertIn(
            {"name": "ada", "password": True, "roles": ["writer"], "tokens": ["ci"]},
            json.loads(self.root("user", "list", "--json"))["users"],
        )
        with self.audited("action=users-changed user=root"):
            self.root("user", "password", "ada", given="second")
        self.root("user", "delete-token", "ada", "ci")
        until("the old secrets are refused", lambda: statuses() == [REFUSED, REFUSED, 401, 401])
        self.assertIn("-NOAUTH", client.record("GET", "app/a"))
        for secret in token, "first", "second":
            self.assertNotIn(secret, read("audit").replace("last second", ""))

    def test_a_token_expires_also_on_an_open_connection(self):
        self.add_user("brief", "read", "app/")
        token = self.root("user", "add-token", "brief", "short", "--ttl", "5s").strip()
        lasting = self.root("user", "add-token", "brief", "long", "--ttl", "90d").strip()
        client = self.redis()
        self.assertIn("+OK", client.record("AUTH", token))
        self.assertIn("short (until 20", self.root("user", "list"))
        until("the token has expired", lambda: "token has expired" in str(client.record("GET", "app/a")))
        for secret, status in (token, 401), (lasting, 200):
            bearer = {"authorization": f"Bearer {secret}"}
            self.assertEqual(self.open(None, "GET", "/metrics", None, bearer).status, status)

    def test_acts_on_the_data_of_others_are_audited(self):
        self.root("lock", "app/taken", "--ttl", "5m")
        self.root("seq", "create", "app/doomed")
        self.root("put", "app/gone/1", "1")
        lease = self.root("lease", "grant", "5m").strip()
        for action, words in [
            ("lock-broken", "unlock app/taken --force"),
            ("sequence-altered", "seq alter app/doomed --start 5"),
            ("sequence-deleted", "seq delete app/doomed"),
            ("lease-revoked", f"lease revoke {lease}"),
            ("export", "export app/none/"),
            ("prefix-deleted", "delete --prefix app/gone/"),
        ]:
            with self.subTest(words), self.audited(f"action={action} user=keeper"):
                self.assertEqual(self.kahuna("keeper", *words.split()).returncode, 0)
        with self.audited("text=\"client|kill 'KILL' 'ID' '999999999'"):
            self.redis("root").record("CLIENT", "KILL", "ID", "999999999")

    def test_a_prefix_is_audited_on_request(self):
        node = self.separate_node("audited")
        node.start("--root-password-file", "password", "--audit-prefix", "pay/,hr/").await_log("event=serving")
        signed_in = "--user", "root", "--password-file", "password", "--timeout=60", "--endpoints", node.address()
        for words in "put open/a 1", "put pay/ada 1", "get pay/ada", "list h":
            run(PROGRAM, *words.split(), *signed_in, check=False)
        for line in "=write user=root.*key 'pay/ada'", "=read .*key 'pay/ada'", "=read .*begin with 'h'":
            node.until(line, lambda line=line: re.search(line, read("audit")))
        self.assertNotIn("open/a", read("audit"))

    def test_a_new_keyspace_has_no_grants_of_a_deleted_one(self):
        self.root("role", "add", "tenant")
        for name in "gone", "gone2":
            self.root("keyspace", "create", name)
            self.root("role", "grant", "tenant", "write", "", "--keyspace", name)
        self.root("keyspace", "delete", "gone")
        roles = json.loads(self.root("role", "list", "--json"))["roles"]
        self.assertIn({"name": "tenant", "grants": [{"right": "write", "prefix": "", "keyspace": "gone2"}]}, roles)

    def test_wrong_credentials_never_fall_back(self):
        self.assertEqual(self.open(None, "GET", "/metrics", None, basic("root", PASSWORD)).status, 200)
        for headers in (
            basic("root", "x"),
            basic("nobody\nforged", PASSWORD),
            basic("reader", ""),
            {"authorization": "Basic !"},
        ):
            with self.audited("action=unauthenticated"):
                self.assertEqual(self.open("root", "GET", "/metrics", None, headers).status, 401)
        self.assertNotIn("\nforged", read("audit"))
        issue("unknown", "/CN=unknown")
        for user in "unknown", "n1", None:
            self.assertEqual(self.kahuna(user, "status").returncode, REFUSED)

    def test_operators_and_the_anonymous_role(self):
        for path in "/", "/metrics", "/dashboard/summary", "/v1/cluster/membership":
            refusal, page = (self.open(user, "GET", path, None, {"accept": "text/html"}) for user in (None, "reader"))
            self.assertEqual(
                (refusal.status, refusal.headers["www-authenticate"][:5], page.status), (401, "Basic", 200)
            )
        for path in "/livez", "/readyz", "/":
            self.assertEqual(self.open(None, "GET", path).status, 200)
        self.root("role", "add", "anonymous")
        self.addCleanup(self.root, "role", "delete", "anonymous")
        self.root("role", "grant", "anonymous", "read", "open/")
        until("strangers read", lambda: self.open(None, "GET", "/v1/keys/open/k").status == 404)
        self.assertEqual(self.open(None, "PUT", "/v1/keys/open/k").status, 401)
        self.assertEqual(self.open(None, "GET", "/v1/keys/app/k").status, 401)

    def test_a_revoked_right_ends_watches_and_queued_commands(self):
        self.add_user("guest", "read", "w/")
        self.root("put", "w/k", "before")
        watch = self.enterContext(
            self.launch("guest", "watch", "w/k", "--from", "w2", "--count", "2", KAHUNA_ENDPOINTS=self.native[0])
        )
        self.addCleanup(watch.kill)
        self.assertIn("before", watch.stdout.readline())
        streams = [
            self.open("guest", "POST", "/v1/kv/watch", {"scopeValue": "w/k"}),
            self.open("guest", "GET", "/v1/keys/w/k?watch", None, {"last-event-id": "w2"}),
        ]
        client = self.redis("guest")
        self.assertEqual([client.record("MULTI"), client.record("GET", "w/k")], ["+OK", "+QUEUED"])
        self.root("role", "revoke", "guest", "w/")
        until(
            "all nodes know",
            lambda: all(self.open("guest", "GET", "/v1/keys/w/k", node=n).status == 403 for n in range(3)),
        )
        self.root("put", "w/k", "hidden")
        self.assertEqual((watch.stdout.read(), watch.wait()), ("", REFUSED))
        for text in (stream.read() for stream in streams):
            self.assertIn(b"lacks the right", text)
            self.assertNotIn(base64.b64encode(b"hidden"), text)
        self.assertIn("-NOPERM", client.record("EXEC"))

    def test_a_revoked_right_ends_sessions_and_lock_waits(self) -> None:
        def ask(user: str, route: str, **fields: object) -> dict[str, object]:
            return dict(json.load(self.open(user, "POST", f"/v1/kv/{route}", {"coordinatorKey": "c", **fields})))

        self.add_user("leaver", "write", "gone/")
        session = ask("leaver", "start-tx-session", timeout=300000)["transactionId"]
        self.assertEqual(
            ask("leaver", "try-set", transactionId=session, key="gone/k", value="MQ==", operationIdLow=1)["type"], 0
        )
        self.root("lock", "gone/l", "--ttl", "1h")
        waiter = self.enterContext(self.launch("leaver", "lock", "gone/l", "--wait", "1h"))
        self.addCleanup(waiter.kill)
        until("it waits", lambda: json.loads(self.root("locks", "gone/", "--json"))["locks"][0]["waiting"] == 1)
        self.root("role", "grant", "leaver", "read", "gone/")
        self.assertEqual(waiter.wait(60), REFUSED)
        self.root("put", "gone/k", "of root")  # the session has locked this key
        self.assertEqual(ask("leaver", "commit-tx-session", transactionId=session)["type"], 102)
        self.assertEqual(self.root("get", "gone/k"), "of root")

    def test_a_reader_loads_scripts_and_a_user_without_rights_does_not(self) -> None:
        reader, nobody = self.redis("reader"), self.redis()
        self.assertEqual(reader("EVALSHA_RO", reader("SCRIPT", "LOAD", "return 5"), 0), 5)
        self.kahuna("root", "user", "add", "rightless", given="a word")
        nobody("AUTH", "rightless", "a word")
        self.assertIn("-NOPERM", nobody.record("SCRIPT", "LOAD", "return 6"))

    def test_secrets_as_people_paste_them(self) -> None:
        self.assertIn("a blank", self.kahuna("root", "user", "add", "paster", given="word \n").stderr)
        token = self.root("user", "add-token", "paster", "t")
        write("pasted", f"\ufeff\r\n {token}\xa0 \r\n\r\n")
        self.assertIn("user 'paster' lacks", self.kahuna(None, "get", "k", "--token-file", "pasted").stderr)
        self.assertIn("has quotes", self.kahuna(None, "get", "k", KAHUNA_TOKEN=f'"{token}"').stderr)
        self.assertIn(
            "a line end", self.kahuna(None, "get", "k", KAHUNA_USER="paster", KAHUNA_PASSWORD="word \r").stderr
        )
        client = self.redis()
        self.assertEqual(
            [client.record("AUTH", read("pasted")), client.record("AUTH", "paster", "word ")], ["+OK", "+OK"]
        )
        self.assertIn("has quotes", client.record("AUTH", f'"{token}"'))
        self.assertIn("a blank", client.record("AUTH", "paster", " word"))
        self.assertEqual(client.record("PING"), "+PONG")

    def test_changes_at_once_all_count(self):
        for process in [self.launch("root", "role", "add", f"many{i}") for i in range(8)]:
            self.assertEqual(process.communicate(), ("", ""))
        self.assertEqual(self.root("role", "list").count("many"), 8)

    def test_wrong_changes_say_why(self):
        for line, text in [
            ("user add reader --no-password", "exists already"),
            ("user delete root", "built in"),
            ("user grant reader none", "no role"),
            ("user add a/b --no-password", "is not a valid name"),
            ("user add empty", "one line of 1 to"),
            ("role grant reader own a", "one of read"),
            ("role grant reader read", "usage: kahuna role grant"),
            ("role revoke reader app", "no grant"),
            ("role grant reader read " + "p" * 1025, "at most 1024"),
            ("get __kahuna:users", "reserved"),
        ]:
            done = self.kahuna("root", *line.split())
            self.assertEqual((done.returncode, text in done.stderr), (2, True), done)


if __name__ == "__main__":
    unittest.main()
