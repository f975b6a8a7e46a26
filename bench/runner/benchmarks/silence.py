"""How long each protocol waits after the leader falls silent, beside etcd.

One node leads every partition, and gets SIGSTOP. Then one request of each kind goes to another node, and is repeated after
an error. The watches begin before the signal. The election has ended when the other nodes' metrics count all leaders again.
The native requests are verbs, so their times include the start of a process.
"""

import base64
import contextlib
import http.client
import json
import re
import socket
import statistics
import time
from argparse import ArgumentParser
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from harness import Process, ProcessError, http2, resp, until
from harness.ports import HOST

from .. import options, servers
from ..bench import Bench
from ..results import print_rows

TIMEOUT_S, POLL_S, SETTLE_S = 30, 0.01, 2
KEY = base64.b64encode(b"key").decode()
Request = Callable[[], object]  # a true result is a success
Round = dict[str, float]  # milliseconds since the signal


def declare(parser: ArgumentParser) -> None:
    options.add_program(parser)
    parser.add_argument("--rounds", type=options.count, default=10, help="of each system (%(default)s)")
    parser.add_argument(
        "--partitions", type=options.count, default=1, help="with more, requests may end before the last election (1)"
    )
    parser.add_argument("--etcd", type=options.program, help="another etcd than the current one")
    options.add_servers(parser)


def send(port: int, path: str, body: object = None) -> http.client.HTTPResponse:
    connection = http.client.HTTPConnection(HOST, port, timeout=TIMEOUT_S)
    connection.request(
        "POST" if body else "GET",
        path,
        json.dumps(body) if body else None,
        {"Content-Type": "application/json", "Connection": "close"},
    )
    return connection.getresponse()


def post(port: int, path: str, **body: object) -> bool:
    with send(port, path, body) as response:
        return response.status == 200


def metric(port: int, name: str) -> int:
    with send(port, "/metrics") as response:
        return sum(map(int, re.findall(rf"^{re.escape(name)} (\d+)", response.read().decode(), re.MULTILINE)))


def grpc_put(port: int) -> bool:
    with socket.create_connection((HOST, port), TIMEOUT_S) as connection, connection.makefile("rb") as frames:
        connection.sendall(
            http2.MAGIC
            + http2.frame(http2.SETTINGS, 0, 0)
            + http2.head(1, "POST", "/kahuna.v1.Keys/Put", content_type="application/grpc")
            + http2.frame(http2.DATA, http2.END_STREAM, 1, http2.message(http2.field(1, b"grpc")))
        )
        while head := frames.read(9):
            if head[3] == http2.DATA or (head[3] == http2.HEADERS and head[4] & http2.END_STREAM):
                return head[3] == http2.DATA  # an error has only headers
            frames.read(int.from_bytes(head[:3]))
    return False


def redis(port: int, *commands: str) -> object:
    with resp.Client(port) as client:
        return [client(*command.split()) for command in commands][-1]


def etcd_requests(bench: Bench, port: int) -> dict[str, Request]:
    events = bench.stack.enter_context(send(port, "/v3/watch", {"create_request": {"key": KEY}}))
    events.readline()
    return {
        "etcd put": partial(post, port, "/v3/kv/put", key=KEY),
        "etcd get": partial(post, port, "/v3/kv/range", key=KEY),
        "etcd transaction": partial(post, port, "/v3/kv/txn", success=[{"request_put": {"key": KEY * 2}}]),
        "etcd watch": lambda: b"mod_revision" in events.readline(),
    }


def silence(leader: Process, is_elected: Request, requests: Mapping[str, Request]) -> Round:
    wait = partial(
        until,
        timeout_s=TIMEOUT_S,
        interval_s_max=POLL_S,
        ignoring=(OSError, ProcessError, resp.ErrorReply, resp.Unanswered),
    )
    every = {"election": is_elected, **requests}

    def timed(name: str) -> float:
        wait(name, every[name])
        return (time.monotonic() - began) * 1000

    with ThreadPoolExecutor(len(every)) as pool, contextlib.ExitStack() as stack:
        leader.pause()
        began = time.monotonic()
        stack.callback(leader.resume)
        time.sleep(POLL_S)  # the signal takes effect
        return dict(zip(every, pool.map(timed, every)))


def kahuna_round(bench: Bench, kahuna: servers.Kahuna) -> Round:
    leader, *others = kahuna.cluster.nodes
    ports, verb = others[0].ports, partial(kahuna.cluster.run, at=others[0])
    groups = bench.options.partitions + 1
    for partition in range(groups):
        kahuna.run("move-leader", partition, leader.name)
    requests: dict[str, Request] = {
        "native put": partial(verb, "put", "native", "v"),
        "native lock": partial(verb, "lock", f"lock{time.monotonic_ns()}"),
        "HTTP put": partial(post, ports["http"], "/kahuna.v1.Keys/Put", key="http"),
        "gRPC put": partial(grpc_put, ports["http"]),
        "Redis SET": partial(redis, ports["redis"], "SET redis v"),
        "Redis transaction": partial(redis, ports["redis"], "MULTI", "INCR a/n", "INCR b/n", "EXEC"),
        "Redis script": partial(redis, ports["redis"], "EVAL return(redis.call('incr',KEYS[1])) 1 script"),
        **etcd_requests(bench, ports["etcd"]),
    }
    return silence(
        leader,
        lambda: sum(metric(node.ports["http"], 'kahuna_partitions{role="leader"}') for node in others) >= groups,
        requests,
    )


def etcd_round(bench: Bench, members: Mapping[int, Process]) -> Round:
    leads = partial(metric, name="etcd_server_is_leader")
    leader = until("etcd has a leader", lambda: next(filter(leads, members), None))
    others = [port for port in members if port != leader]
    return silence(members[leader], lambda: any(map(leads, others)), etcd_requests(bench, others[0]))


def report(bench: Bench, name: str, play: Callable[[], Round]) -> None:
    def cells(times: Sequence[float]) -> list[str]:
        return [f"{statistics.median(times):,.0f}", f"{max(times):,.0f}"]

    rounds = []
    for _ in range(bench.options.rounds):
        time.sleep(SETTLE_S)
        with bench.scope():
            rounds.append(play())
    bench.results.figures[name] = rounds
    print_rows(
        [
            [f"{name}, ms", "after the signal: median", "longest", "after the election: median", "longest"],
            *(
                [
                    kind,
                    *cells([each[kind] for each in rounds]),
                    *cells([each[kind] - each["election"] for each in rounds]),
                ]
                for kind in rounds[0]
            ),
        ]
    )


def measure(bench: Bench) -> None:
    with bench.scope():
        kahuna = servers.Kahuna(
            bench,
            "Kahuna",
            "--partitions",
            bench.options.partitions,
            "--balance",
            "off",
            protocols=["http", "redis", "etcd"],
        )
        report(bench, kahuna.name, partial(kahuna_round, bench, kahuna))
    etcd = servers.etcd(bench)
    ports = [int(each.rpartition(":")[2]) for each in etcd.endpoints["etcd"].split(",")]
    report(bench, etcd.name, partial(etcd_round, bench, dict(zip(ports, etcd.servers))))
