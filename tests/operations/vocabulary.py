"""Every request of every protocol, as the bytes that a client sends on a new connection.

The lists come from the recorded vectors and from the sources, so they grow with the product.
"""

import base64
import json
import pathlib
import re
from typing import Any

from harness import http2
from harness.resp import encode
from kahuna import _protocol, _schema

ROOT = pathlib.Path(__file__).resolve().parents[2]
GATEWAY = ROOT / "kahuna/gateway"


def recorded(pattern: str) -> list[dict[str, Any]]:
    files = sorted((ROOT / "tests/gateway/vectors").glob(pattern))
    return [json.loads(line) for file in files for line in file.read_text().splitlines()]


def found_in(path: str, pattern: str) -> list[Any]:
    found = re.findall(pattern, "".join(file.read_text() for file in sorted(GATEWAY.glob(path))))
    assert found, f"{path} has nothing like {pattern}"
    return found


def native() -> list[bytes]:
    """Every kind, durable and ephemeral, with a body that is a table of default values."""
    hello = _protocol.make_frame(_protocol.Frame.HELLO, _schema.Hello(protocol=_protocol.PROTOCOL).encode())
    requests = (
        _schema.Request(id=1, kind=kind, key=b"a", client=7, sequence=kind + 1, body=_schema.Read().encode())
        for kind in range(256)
    )
    return [bytes(hello + _protocol.make_frame(_protocol.Frame.REQUEST, each.encode())) for each in requests]


def resp(*commands: list[str]) -> bytes:
    return b"".join(encode(*command) for command in commands)


def redis() -> list[bytes]:
    """Every command alone, twice in a pipeline, and in a transaction."""
    sent = [line["send"] for line in recorded("redis*.jsonl") if line.get("send")]
    commands = {(words[0].lower(), len(words)): words for words in sent}
    for name, arity in found_in("redis/commands.cc", r'\("(\w+)", -?(\d+),'):
        commands.setdefault((name, int(arity)), [name] + ["1"] * (int(arity) - 1))
    return [resp(["MULTI"], each, ["EXEC"]) + resp(each, each) for each in commands.values()] + [
        resp(each) for each in commands.values()
    ]


def http1(method: str, path: str, body: Any = None) -> bytes:
    def written(value: Any) -> Any:
        if isinstance(value, dict) and "$text" in value:
            return base64.b64encode(value["$text"].encode()).decode()
        if isinstance(value, dict):
            return {name: written(item) for name, item in value.items()}
        return [written(item) for item in value] if isinstance(value, list) else value

    text = "" if body is None else json.dumps(written(body))
    head = f"{method} {path} HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\ncontent-length: {len(text)}"
    return f"{head}\r\n\r\n{text}".encode()


def rest() -> list[bytes]:
    """The first recorded requests of each route, the routes without a recording, and the routes for people."""
    by_route: dict[str, list[Any]] = {}
    for line in recorded("*.jsonl"):
        if isinstance(line.get("request"), str):
            by_route.setdefault(line["request"], []).append(line.get("body"))
    for method, path in found_in("rest/*.cc", r'"(GET|POST)", "(/v1/[^"]+)"'):
        by_route.setdefault(f"{method} {path}", []).append({"key": "a", "keySpace": "a"} if method == "POST" else None)
    requests = [
        http1(route.split()[0], route.split()[1], body) for route, bodies in by_route.items() for body in bodies[:3]
    ]
    for path in "/v1/keys/a", "/v1/keys?prefix=a", "/v1/keys/a?watch", "/v1/keys?prefix=a&watch", "/v1/openapi.json":
        requests += [http1(method, path) for method in ("GET", "PUT", "DELETE")]
    return requests


def operators() -> list[bytes]:
    return [http1("GET", path) for path in sorted(set(found_in("operators/site.cc", r'path == "(/[^"]*)"')))]


def backups() -> list[bytes]:
    order = {"leafBackupId": "a", "parentBackupId": "a", "targetDir": "a"}
    routes = found_in("backups/site.cc", r'"(GET|POST)", "(/v1/[^"]+)"')
    return [http1(method, path + "?dryRun=true", order if method == "POST" else None) for method, path in routes]


def grpc_call(path: str, message: bytes) -> bytes:
    return (
        http2.MAGIC
        + http2.frame(http2.SETTINGS, 0, 0)
        + http2.head(1, "POST", path, content_type="application/grpc")
        + http2.frame(http2.DATA, http2.END_STREAM, 1, http2.message(message))
    )


def grpc() -> list[bytes]:
    """Every method, with an empty message and with "a" in its texts."""
    messages = dict(found_in("grpc/proto/*.proto", r"message (\w+) *\{([^}]*)"))
    calls = []
    services = [
        ("".join(re.findall(r"\npackage ([\w.]+);", text)), *found)
        for text in (file.read_text() for file in sorted(GATEWAY.glob("grpc/proto/*.proto")))
        for found in re.findall(r"(?s)\nservice (\w+) *\{(.*?)\n\}", text)
    ]
    for package, service, methods in services:
        for method, request in re.findall(r"rpc (\w+) *\((?:stream )?(\w+)", methods):
            texts = [int(number) for number in re.findall(r"(?:string|bytes) \w+ = (\d+)", messages.get(request, ""))]
            filled = b"".join(http2.field(number, b"a") for number in texts)
            path = f"/{package}{'.' * bool(package)}{service}/{method}"
            calls += [grpc_call(path, b""), grpc_call(path, filled)]
    return calls


def etcd() -> list[bytes]:
    """Every method by gRPC and by JSON, and the pages."""
    requests = [http1("GET", path) for path in ("/version", "/health", "/metrics", "/livez", "/readyz")]
    for path in found_in("etcd/methods.cc", r'"(/\w+\.\w+/\w+)"'):
        requests += [grpc_call(path, message) for message in (b"", b"\x0a\x01a", b"\x0a\x03\x0a\x01a")]
    for path in found_in("etcd/methods.cc", r'"/\w+\.\w+/\w+", "([^"]+)"'):
        requests += [http1("POST", f"/v3/{path}", body) for body in ({}, {"key": "YQ=="})]
    return requests


# By protocol: the port, and the requests.
VOCABULARY = {
    "native": ("native", native()),
    "redis": ("redis", redis()),
    "rest": ("http", rest()),
    "grpc": ("http", grpc()),
    "operators": ("http", operators()),
    "backups": ("http", backups()),
    "etcd": ("etcd", etcd()),
}
