"""Python's sockets reach the simulated cluster, and nothing else."""

import asyncio
import ctypes
import http.server
import os
import select
import selectors
import signal
import socket
import ssl
import struct
import subprocess
import threading
import time
import urllib.request
from contextlib import suppress

import pytest
from failures import failure_of, results_of, run_alone
from kahuna.testing import SimulationError, simulate

LIBC = ctypes.CDLL(None)


def ping(host="localhost", port=6379):
    with socket.create_connection((host, port), 10) as link:
        link.sendall(b"PING\r\n")
        return link.makefile("rb").readline()


def test_localhost_nodes_and_mapped_names_answer():
    addresses = [("localhost", 6379), ("::1", 6379), ("n2", 6379), ("Cache.Internal", 6379), ("queue", 7000)]
    hosts = {"cache.internal": "n3", "queue:7000": "localhost:6379"}
    assert results_of(lambda: {ping(*each) for each in addresses}, hosts=hosts) == [{b"+PONG\r\n"}]


@pytest.mark.parametrize("hosts", [["redis://cache"], {"cache": "n9"}, {"cache": 6379}])
def test_a_wrong_map_of_hosts_is_refused(hosts):
    with pytest.raises(SimulationError, match="hosts"):
        simulate(hosts=hosts)


@pytest.mark.parametrize("kind", [selectors.SelectSelector, selectors.PollSelector, selectors.EpollSelector])
def test_selectors_wait_in_simulated_time(kind):
    def work():
        with socket.socket() as link, kind() as selector:
            link.setblocking(False)
            assert link.connect_ex(("localhost", 6379))
            assert select.select([link], [link], [], 10) == ([], [link], [])
            selector.register(link, selectors.EVENT_READ)
            link.send(b"BLPOP nothing 50\r\n")
            began = time.monotonic()
            assert not selector.select(20)
            link.settimeout(20)
            with pytest.raises(TimeoutError):
                link.recv(1)
            assert selector.select(20)
            return round(time.monotonic() - began), link.recv(100)

    assert results_of(work) == [(50, b"*-1\r\n")]


def test_a_pipe_wakes_its_reader():
    def work():
        reader, writer = os.pipe()
        threading.Timer(30, os.write, [writer, b"x"]).start()
        return select.select([reader], [], [], 60)[0] and os.read(reader, 1)

    assert results_of(work) == [b"x"]


def test_a_read_into_a_buffer_waits_for_its_pipe():
    def work():
        (reader, writer), buffer = os.pipe(), bytearray(4)
        threading.Timer(30, os.write, [writer, b"xy"]).start()
        return os.readinto(reader, buffer), buffer

    assert results_of(work) == [(2, b"xy\0\0")]


@simulate(seeds=2, faults=False, hosts={"payments:80": "localhost:9000"})
def test_processes_reach_a_server_that_the_test_starts(sim):
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.end_headers()
            self.wfile.write(self.path.encode())

    server = http.server.ThreadingHTTPServer(("", 9000), Handler)
    threading.Thread(target=server.serve_forever).start()
    sim.spawn(lambda db: db.put("paid", urllib.request.urlopen("http://payments/ada").read()))
    sim.run()
    assert sim.client().get("paid").text == "/ada"


def test_a_server_of_asyncio_answers():
    async def work():
        server = await asyncio.start_server(lambda _, writer: (writer.write(b"hello"), writer.close()), "localhost")
        reader, _writer = await asyncio.open_connection(*server.sockets[0].getsockname())
        return await reader.read()

    assert results_of(work) == [b"hello"]


@pytest.fixture
def server():
    """A real one."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield listener


@pytest.mark.parametrize(
    "write",
    [
        lambda link: link.sendall(b"x"),
        lambda link: os.write(link.fileno(), b"x"),
        lambda link: LIBC.write(link.fileno(), b"x", 1),
    ],
)
def test_a_connection_from_before_the_test_carries_nothing(server, write):
    with socket.create_connection(server.getsockname()) as link, server.accept()[0] as accepted:
        text = failure_of(run_alone(lambda db: (db.get("x"), write(link))), faults=False)
        assert "was opened before the test" in text
        link.sendall(b"after")
        assert accepted.recv(100) == b"after"


def connect_natively(address):
    packed = struct.pack("=H", socket.AF_INET) + struct.pack("!H4s8x", address[1], socket.inet_aton(address[0]))
    LIBC.connect(LIBC.socket(socket.AF_INET, socket.SOCK_STREAM, 0), packed, len(packed))


@pytest.mark.parametrize(
    ("action", "words"),
    [
        (lambda address: ping(*address), "opens a real socket to 127.0.0.1"),
        (connect_natively, "opens a real socket in native code"),
        (lambda _: ping("cache.invalid"), "hosts=['cache.invalid']"),
        (lambda address: socket.socket(type=socket.SOCK_DGRAM).sendto(b"", address), "sends a datagram"),
        (lambda _: ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_socket(socket.socket()), "uses TLS"),
        (lambda _: subprocess.call("true"), "starts a real process"),
        (lambda _: signal.pause(), "calls signal.pause()"),
    ],
)
def test_a_refusal_names_the_place_even_if_it_is_caught(server, action, words):
    address = server.getsockname()

    def work():
        with suppress(Exception):
            action(address)

    text = failure_of(run_alone(work), faults=False)
    assert words in text and f"at {__file__}:" in text
    assert not select.select([server], [], [], 0)[0]
