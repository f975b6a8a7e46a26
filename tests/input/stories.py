#!/usr/bin/env python3
"""stories.py KAHUNA: a real node refuses requests that cannot be meant, shows any name, and outlasts slow readers."""

import base64
import contextlib
import http.client
import json
import os
import pathlib
import pty
import signal
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.parse
from concurrent.futures import ThreadPoolExecutor

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))
from harness import Cluster, spawn, until
import kahuna

HERE = pathlib.Path(__file__).resolve().parent
PROGRAM = os.path.abspath(sys.argv.pop(1))
RETENTION_S = 10  # the least that a node accepts
FLAGS = ["--partitions", 2, "--retention-s", RETENTION_S, "--flush-mib", 1]
CLUSTER = Cluster(PROGRAM, 1, protocols=["http"], flags=FLAGS)
HTTP = CLUSTER.endpoints("http")
os.environ["KAHUNA_ENDPOINTS"] = CLUSTER.endpoints()
NAMES = [
    b"n/a",
    b"n/a ",
    b"n/a\n",
    b"n/a\\n",
    b"n/a\x1b[2J",
    b"n/a\xc2\x9b",
    b"n/a\xe2\x80\x8b",
    b"n/a\xfe",
    b"n/a\xff",
]
SHOWN = [
    "n/a",
    r'"n/a\n"',
    r'"n/a\x1b[2J"',
    '"n/a "',
    r"n/a\n",
    r'"n/a\u009b"',
    r'"n/a\u200b"',
    r'"n/a\xfe"',
    r'"n/a\xff"',
]

TYPESCRIPT_READER = b"""
const client = new (require('./clients/typescript/src').Client)({ timeoutMs: 60000 });
(async () => { for await (const { key } of client.scan('slow')) await new Promise((done) => process.stdout.write(key + '\\n', done)); })();
"""


def command(*words: str | bytes) -> list[str | bytes]:
    return [PROGRAM, words[0], "--timeout", "60", *words[1:]]


def cli(*words: str | bytes, given: bytes = b"") -> bytes:
    return subprocess.run(command(*words), input=given, stdout=subprocess.PIPE, check=True).stdout


def on_terminal(*words: str | bytes) -> list[str]:
    ours, theirs = pty.openpty()
    subprocess.run(command(*words), stdout=theirs, check=True)
    os.write(theirs, b"end")
    shown = b""
    while not shown.endswith(b"end"):
        shown += os.read(ours, 1 << 16)
    os.close(ours)
    os.close(theirs)
    return shown.decode().split("\r\n")[:-1]


def rest(
    method: str, path: str, *headers: tuple[str, str], body: bytes = b""
) -> tuple[int, bytes, http.client.HTTPMessage]:
    connection = http.client.HTTPConnection(HTTP, timeout=60)
    connection.putrequest(method, path)
    for header in (*headers, ("content-length", str(len(body)))):
        connection.putheader(*header)
    connection.endheaders(body)
    response = connection.getresponse()
    answer = response.status, response.read(), response.headers
    connection.close()
    return answer


def dashboard(kind: str, name: str) -> list[list[str]]:
    found: list[list[str]] = json.loads(
        subprocess.check_output(["node", HERE / "dashboard.mjs", f"http://{HTTP}", kind, name])
    )
    return found


def setUpModule() -> None:
    unittest.enterModuleContext(CLUSTER)
    for name in NAMES:
        cli("put", name, name)


class Rest(unittest.TestCase):
    def test_a_write_with_a_parameter_or_header_that_it_cannot_honour_changes_nothing(self) -> None:
        cli("put", "kept", "old")
        for query in ("cas=0", "revision=7", "tll=5", "ttl=", "ttl=1&ttl=2", "ephemeral=maybe", "watch", "prefix=k"):
            for method in ("PUT", "DELETE"):
                self.assertEqual(rest(method, f"/v1/keys/kept?{query}")[0], 400, (method, query))
        for headers in (
            [("if-match", "")],
            [("if-none-match", "")],
            [("if-match", '"0"'), ("if-match", "*")],
            [("if-none-match", "zero")],
            [("content-range", "bytes 0-1/3")],
            [("if-unmodified-since", "Mon, 21 Dec 2026 08:30:00 GMT")],
        ):
            for method in ("PUT", "DELETE"):
                self.assertEqual(rest(method, "/v1/keys/kept", *headers)[0], 400, (method, headers))
        self.assertEqual(rest("PUT", "/v1/keys/kept", ("content-encoding", "gzip"))[0], 415)
        self.assertEqual(
            [rest("DELETE", f"/v1/keys/{key}", ("if-none-match", "*"))[0] for key in ("kept", "no")], [412, 404]
        )
        self.assertEqual(cli("get", "kept"), b"old\n")

    def test_writes_take_lists_of_etags_and_compare_strongly(self) -> None:
        def write(method: str, match: str | None = None, none: str | None = None) -> int:
            headers = [(name, tags) for name, tags in (("if-match", match), ("if-none-match", none)) if tags]
            return rest(method, "/v1/keys/tagged", *headers)[0]

        self.assertEqual(
            [write("PUT", '"0", "1"'), write("DELETE", '"0", "1"'), write("PUT", none='"0"')], [412, 404, 200]
        )
        for method in "PUT", "DELETE":
            for match, none in (
                ('W/"0"', None),
                ('"other"', None),
                ('"1", "2"', None),
                (None, '"5", W/"0"'),
                ('"0"', "*"),
            ):
                self.assertEqual(write(method, match, none), 412, (method, match, none))
        self.assertEqual([write("PUT", '"7", "0"'), write("PUT", "*", '"0"'), write("DELETE", '"1","2"')], [200] * 3)
        self.assertEqual(write("GET"), 404)
        self.assertEqual([write("PUT", f'"{revision}"') for revision in (2, 3)], [412, 200])  # 3 is the deletion

    def test_switches_and_times(self) -> None:
        self.assertEqual(rest("PUT", "/v1/keys/durable?ephemeral=False&ttl=1h30m", body=b"d")[0], 200)
        self.assertEqual(rest("PUT", "/v1/keys/durable?ephemeral=true", body=b"e")[0], 200)
        self.assertEqual([cli("get", "durable"), cli("get", "durable", "--ephemeral")], [b"d\n", b"e\n"])
        self.assertGreater(json.loads(cli("get", "durable", "--json"))["ttl_ms"], 3_600_000)
        self.assertEqual(rest("GET", "/v1/keys/durable?watch=false&_=1")[1], b"d")
        for path in ("/durable?limit=1", "?prefix=d&revision=0", "?prefix=d&watch&limit=1", "/durable?watch&ephemeral"):
            self.assertEqual(rest("GET", "/v1/keys" + path)[0], 400, path)

    def test_conditional_reads_and_head(self) -> None:
        cli("put", "cached", "value")
        for tags in ('"0"', 'W/"7", "0"', "*"):
            status, _, headers = rest("GET", "/v1/keys/cached", ("if-none-match", tags))
            self.assertEqual((status, headers["content-length"]), (304, None))
        self.assertEqual(
            [rest("GET", "/v1/keys/cached", ("if-match", tag))[0] for tag in ('"0"', '"1"', "")], [200, 412, 400]
        )
        for path in ("/livez", "/v1/cluster/health/", "/v1/keys/cached?watch", "/v1/openapi.json"):
            self.assertEqual(rest("HEAD", path)[:2], (200, b""))
        _, _, headers = rest("HEAD", "/v1/keys/cached")
        self.assertEqual((headers["content-length"], headers["cache-control"]), ("5", "no-cache"))
        self.assertRegex(headers["date"], r"^\w{3}, \d\d \w{3} \d{4} \d\d:\d\d:\d\d GMT$")
        self.assertEqual(rest("DELETE", "/v1/openapi.json")[2]["allow"], "GET, HEAD")


class Names(unittest.TestCase):
    def test_every_listing_quotes_the_same_way(self) -> None:
        lease = cli("lease", "grant", "1h").strip()
        for name in NAMES:
            cli("lock", name, "--ttl", "1h", "--as", name)
            cli("seq", "create", name)
            cli("put", name, name, "--lease", lease)
        self.assertEqual(on_terminal("list", "n/"), SHOWN)
        self.assertEqual(on_terminal("seq", "list", "n/"), SHOWN)
        self.assertEqual(sorted(on_terminal("lease", "show", lease)[1:]), sorted(SHOWN))
        self.assertEqual([line.split("  held by")[0] for line in on_terminal("locks")], SHOWN)
        for words in ([b"scan", b"n"], [b"get", *sorted(NAMES)]):
            self.assertEqual([line.split("\t")[0] for line in on_terminal(*words)], SHOWN)
        self.assertEqual(on_terminal("get", NAMES[4]), [r"n/a\x1b[2J"])

    def test_a_pipe_gets_one_line_for_each_key_and_the_shell_reads_it_back(self) -> None:
        lines = cli("list", "n/").splitlines()
        self.assertEqual((len(set(lines)), lines[3], lines[-1]), (len(NAMES), b"n/a ", b"n/a\xff"))
        self.assertEqual(cli("shell", given=b":get --raw " + lines[1]), b"n/a\n")

    def test_rest_lists_exact_keys(self) -> None:
        keys = json.loads(rest("GET", "/v1/keys?prefix=" + urllib.parse.quote("n/"))[1])["keys"]
        self.assertEqual(
            [base64.b64decode(each.get("key_base64", "")) or each["key"].encode() for each in keys], sorted(NAMES)
        )

    def test_the_dashboard_shows_exact_names_and_numbers(self) -> None:
        self.assertEqual([row[0] for row in dashboard("keys", "n/")], SHOWN)
        self.assertEqual(dashboard("key", SHOWN[-1])[0][2], "0x" + NAMES[-1].hex())
        cli("put", "x/../y", "dots")
        self.assertEqual(dashboard("key", "x/../y")[0][2], "dots")
        cli("seq", "create", "large", "--start", str(2**53 + 1), "--max", str(2**63 - 2), "--gapless")
        cli("seq", "next", "large")
        self.assertEqual(dashboard("sequence", "large"), [[str(2**53 + 1), "1", str(2**63 - 2)]])


class Expiries(unittest.TestCase):
    def test_every_read_of_the_command_line_reports_the_ttl_and_the_lease(self) -> None:
        lease = json.loads(cli("lease", "grant", "1h", "--json"))["lease"]
        cli("put", "due/lease", "v", "--lease", lease)
        cli("put", "due/ttl", "v", "--ttl", "1h")
        gets = b"\nget due/lease\nget due/ttl\n"
        with_own = json.loads(cli("txn", "--json", given=gets + b"put due/z v --ttl 1h\nget due/z\n"))["results"]
        self.assertEqual(with_own[3]["ttl_ms"], 3_600_000)
        for entries in (
            with_own,
            json.loads(cli("txn", "--json", given=gets))["results"],
            json.loads(cli("scan", "due", "--json"))["items"],
            json.loads(cli("scan", "due", "--json", "--from", "due/a"))["items"],
            [json.loads(cli("get", key, "--json", "--revision", "0")) for key in ("due/lease", "due/ttl")],
        ):
            self.assertEqual(
                [(each.get("lease"), round(each.get("ttl_ms", 0) / 3_600_000)) for each in entries[:2]],
                [(lease, 0), (None, 1)],
            )


class ShellFiles(unittest.TestCase):
    TEXT = "put saved 'Köln\nBonn'\n# a comment\nget saved --raw\n"

    def test_line_ends_and_encodings_do_not_change_the_statements(self) -> None:
        expected = "Köln\nBonn".encode()
        for end in "\n", "\r\n", "\r":
            for encoding in "utf-8", "utf-16-le", "utf-16-be":
                file = ("\ufeff" + self.TEXT).replace("\n", end).encode(encoding)
                self.assertEqual(cli("shell", given=file + file).count(expected), 2, (end, encoding))

    def test_a_line_runs_before_the_second_byte_of_its_end_arrives(self) -> None:
        with spawn(command("shell"), stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as shell:
            assert shell.stdin
            shell.stdin.write(b"put halves 1\r")
            shell.stdin.flush()
            until("the line has run", lambda: rest("GET", "/v1/keys/halves")[0] == 200)
            self.assertIn(b"line 2 ", shell.communicate(b"\nput\r\n")[1])

    def test_other_line_breaks_and_code_pages_are_named(self) -> None:
        for end in "\v\f\x85\u2028\u2029":
            done = subprocess.run(
                command("shell"), input=f"put joined 1{end}put b 2".encode(), capture_output=True, check=False
            )
            self.assertIn(b"ends no line", done.stderr)
        self.assertEqual(rest("GET", "/v1/keys/joined")[0], 404)
        done = subprocess.run(command("shell"), input=self.TEXT.encode("latin-1"), capture_output=True, check=True)
        self.assertIn(b"line 1 is not UTF-8", done.stderr)


class TypedNumbers(unittest.TestCase):
    def test_reports_refuse_a_number_that_they_would_cut(self) -> None:
        for query in "top?limit=1e3", "top?limit=1,5", "top?limit=-1", "du?database=x", "du?database=4294967297":
            status, body, _ = rest("GET", f"/dashboard/{query}")
            self.assertEqual((status, b"whole number" in body), (400, True), query)
        self.assertEqual(rest("GET", "/dashboard/top?limit=%20010")[0], 200)

    def test_the_dashboard_reads_seconds_or_names_the_cause(self) -> None:
        expected = {
            " 010\xa0": "^10000$",
            "1,5": "^1500$",
            "0.125": "^125$",
            "1e3": "^1000000$",
            "": "^undefined$",
            "3,600": "ambiguous",
            "86.400": "ambiguous",
            "0x10": "not a number",
            "-1": "not a number",
            "5m": "not a number",
            "0": "below",
            "1e99": "too long",
        }
        source = """const { millisIn } = require('./kahuna/gateway/operators/page/seconds');
                    for (const each of %s) try { console.log(String(millisIn(each))); } catch (error) { console.log(error.message); }"""
        script = subprocess.check_output(
            ["esbuild", "--bundle"], input=source % json.dumps(list(expected)), cwd=HERE.parents[1], text=True
        )
        for line, pattern in zip(
            subprocess.check_output(["node"], input=script, text=True).splitlines(), expected.values(), strict=True
        ):
            self.assertRegex(line, pattern)


class SlowReaders(unittest.TestCase):
    def test_a_scan_shows_one_snapshot(self) -> None:
        names = [f"pages/{i:04}" for i in range(1500)]
        with Cluster(PROGRAM, 1) as cluster:
            # The first page exceeds a pipe's buffer, so the second one is requested after the delete.
            cluster.run("import", "-", input="key,value\n" + "".join(f"{name},{'v' * 500}\n" for name in names))
            scan = command("scan", "pages", "--endpoints", cluster.endpoints())
            with spawn(scan, stdout=subprocess.PIPE, text=True) as process:
                lines = [process.stdout.readline()]
                cluster.run("delete", names[-1])
                self.assertEqual([line.split()[0] for line in [*lines, *process.stdout]], names)

    def test_listings_outlast_the_retention(self) -> None:
        names = [f"slow/{i:04}" + "." * 200 for i in range(2500)]
        entries = "".join(json.dumps({"key": name, "value": "v"}) + "\n" for name in names)
        readers = [command("list", "slow/"), command("export", "slow/"), command("scan", "slow")]
        bundle = ["esbuild", "--bundle", "--platform=node", "--log-level=error"]
        script = self.enterContext(tempfile.NamedTemporaryFile(suffix=".cjs"))
        subprocess.run(bundle, input=TYPESCRIPT_READER, stdout=script, cwd=HERE.parent.parent, check=True)
        readers.append(["node", script.name])

        def read_slowly(reader: list[str | bytes] | None) -> None:
            with (
                Cluster(PROGRAM, 1, flags=FLAGS) as cluster,
                kahuna.Client(cluster.endpoints(), timeout=60) as db,
                contextlib.ExitStack() as stack,
            ):
                cluster.run("import", "-", "--timeout", 60, input=entries)
                earlier = db.now()
                time.sleep(0.2)
                environment = os.environ | {"KAHUNA_ENDPOINTS": cluster.endpoints()}
                process = (
                    stack.enter_context(spawn(reader, stdout=subprocess.PIPE, env=environment)) if reader else None
                )
                lines = iter(process.stdout or ()) if process else db.keys("slow/")
                next(lines)
                time.sleep(RETENTION_S + 2)
                self.await_loss_of(db, earlier)
                self.assertEqual(1 + sum(1 for _ in lines), len(names), reader)

        # The oldest hold protects the others too, so each reader has its own node.
        with ThreadPoolExecutor(len(readers) + 1) as pool:
            list(pool.map(read_slowly, [*readers, None]))

    def test_a_deletion_outlasts_the_retention_and_spares_later_writes(self) -> None:
        cli("import", "-", given=b"key,value\n" + b"".join(b"doomed/%05d,v\n" % i for i in range(50000)))
        db = self.enterContext(kahuna.Client(timeout=60))
        deletion = self.enterContext(spawn(command("delete", "--prefix", "doomed/"), stdout=subprocess.DEVNULL))
        until("the deletion begins", lambda: not db.get("doomed/00000"), interval_s_max=0.002)
        deletion.send_signal(signal.SIGSTOP)
        try:
            for key in ("doomed/49999", "doomed/new"):
                db.put(key, "later")
            self.await_loss_of(db, db.now())
        finally:
            deletion.send_signal(signal.SIGCONT)
        self.assertEqual((deletion.wait(), list(db.keys("doomed/"))), (0, ["doomed/49999", "doomed/new"]))

    def test_a_pause_in_a_pipe_counts_against_no_timeout(self) -> None:
        cli("import", "-", given=b"key,value\n" + b"".join(b"paused/%04d,%s\n" % (i, b"v" * 999) for i in range(600)))
        lines = [
            "$0 scan paused --timeout 10 | (sleep 11; wc -l)",
            "(echo get ready; sleep 11; echo :exists paused/0000) | $0 shell --keep-going --timeout 10",
        ]
        pipes = [spawn(["sh", "-c", line, PROGRAM], stdout=subprocess.PIPE, stderr=subprocess.PIPE) for line in lines]
        self.assertEqual([pipe.communicate()[0] for pipe in pipes], [b"600\n", b"yes\n"])

    def test_only_a_readable_time_is_held(self) -> None:
        for when in ("2001-01-01", "2199-01-01"):
            self.assertEqual(subprocess.run(command("hold", "h", "--as-of", when), capture_output=True).returncode, 2)

    def test_ephemeral_keys_are_deleted_by_prefix(self) -> None:
        cli("put", "brief/1", "v", "brief/2", "v", "--ephemeral")
        self.assertEqual(cli("delete", "--prefix", "brief/", "--ephemeral"), b"2\n")

    def await_loss_of(self, db: kahuna.Client, version: int) -> None:
        with self.assertRaisesRegex(kahuna.InvalidRequest, "not kept"):
            while True:
                db.now()
                db.put("flushes-the-store", bytes(1 << 18))
                db.get("slow/", at=version)
                time.sleep(0.2)


if __name__ == "__main__":
    unittest.main()
