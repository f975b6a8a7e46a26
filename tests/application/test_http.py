"""Requests to the test's own servers cross the simulated network, and get its faults."""

import http.server
import re
import socket
import threading
import time
import urllib.request
from contextlib import suppress

import httpx2 as httpx
import pytest
import requests
from failures import failure_of
from kahuna.testing import _settings, simulate

URL = "http://localhost:9000/v3/charges"


@pytest.fixture(autouse=True)
def twins(monkeypatch):
    monkeypatch.setattr(_settings.settings, "twin", True)


def bank(charges):
    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def do_POST(self):
            charges.append(self.rfile.read(int(self.headers["Content-Length"])))
            self.send_response(201)
            self.send_header("Content-Length", "0")
            self.end_headers()

    return http.server.ThreadingHTTPServer(("", 9000), Handler)


SESSION, CLIENT = requests.Session(), httpx.Client(trust_env=False)
POSTS = {
    "urllib": lambda body: urllib.request.urlopen(URL, body, timeout=2).close(),
    "requests": lambda body: SESSION.post(URL, body, timeout=2),
    "httpx": lambda body: CLIENT.post(URL, content=body, timeout=2),
}


def payments(post, attempts, check):
    def pay(name):
        for order in range(3):
            for _ in range(attempts):
                with suppress(OSError, httpx.TransportError):
                    post(f"{name}{order}".encode())
                    break

    def test(sim):
        threading.Thread(target=bank(charges := []).serve_forever).start()
        for name in "ab":
            sim.spawn(pay, name)
        sim.run()
        check(charges)

    return test


def at_most_once(charges):
    assert len(charges) == len(set(charges))


@pytest.mark.parametrize(
    ("library", "fault"), [("urllib", "app-cut"), ("requests", "app-reset"), ("httpx", "app-reset")]
)
def test_a_retry_after_a_lost_reply_charges_twice(library, fault):
    text = failure_of(payments(POSTS[library], 3, at_most_once), seeds=30, faults=fault)
    line = POSTS[library].__code__.co_firstlineno
    assert re.search(rf"POST localhost:9000/v3/charges \w\d -> .*outcome unknown  \(test_http.py:{line}\)", text)
    assert f"-> 201 Created  (test_http.py:{line})" in text


def test_a_request_is_lost():
    def all_arrive(charges):
        assert len(charges) == 6

    assert "breaks before its request leaves" in failure_of(
        payments(POSTS["requests"], 1, all_arrive), seeds=40, faults="app-reset"
    )


@pytest.mark.parametrize("library", POSTS)
@simulate(seeds=10)
def test_errors_of_the_network_only_end_a_process(sim, library):
    server = bank(charges := [])
    sim.spawn(server.serve_forever, daemon=True, restart=True)
    for name in b"a", b"b":
        sim.spawn(lambda payer: [POSTS[library](payer + bytes([order])) for order in b"123"], name)
    sim.run()
    at_most_once(charges)


@simulate(seeds=1, faults=False)
def test_a_cut_delays_a_request(sim):
    def pay():
        sim.cut("payer", 2)
        requests.post(URL, b"late", timeout=60)
        return sim.now

    threading.Thread(target=bank([]).serve_forever).start()
    payer = sim.spawn(pay, name="payer")
    sim.run()
    assert 2 < payer.result < 10


@simulate(seeds=2, faults=False)
def test_large_data_arrives_after_a_half_close_and_an_exit(sim):
    def echo(listener):
        link = listener.accept()[0]
        link.sendall(link.makefile("rb").read() * 2)

    def call():
        time.sleep(1)
        link = socket.create_connection(("localhost", 9000))
        link.sendall(b"x" * 3_000_000)
        link.shutdown(socket.SHUT_WR)
        return len(link.makefile("rb").read())

    sim.spawn(lambda: echo(socket.create_server(("", 9000))))
    caller = sim.spawn(call)
    sim.run()
    assert caller.result == 6_000_000


@simulate(seeds=6, faults=False)
def test_a_client_waits_for_a_server_that_another_process_starts(sim):
    sim.spawn(lambda: time.sleep(1) or bank([]).serve_forever(), daemon=True)
    payer = sim.spawn(lambda: POSTS["requests"](b"early").status_code)
    sim.run()
    assert payer.result == 201


def test_a_port_at_which_no_process_ever_listens_is_refused():
    def test(sim):
        sim.spawn(lambda db: db.get("any"))
        sim.spawn(lambda: POSTS["requests"](b"lost"))
        sim.run()

    assert "opens a real socket to 127.0.0.1:9000" in failure_of(test, faults=False)
