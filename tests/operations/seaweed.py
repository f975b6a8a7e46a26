"""A real S3 server on loopback, and a proxy before it that fails on demand."""

import contextlib
import http.client
import http.server
import json
import pathlib
import shutil
import subprocess
import threading
from collections.abc import Callable, Iterator

from harness import Process, reserve_port
from operations.servers import PROGRAM

BUCKET, KEY_ID, SECRET = "backups", "operator", "a/secret+of=the/test"
DROP_REQUEST, DROP_RESPONSE = -1, -2


def find_weed() -> str | None:
    """Installs SeaweedFS into the build directory if it is not on PATH."""
    prefix = pathlib.Path(PROGRAM).parent.parent / "seaweedfs"
    found = shutil.which("weed") or shutil.which(f"{prefix}/bin/weed")
    if not found and shutil.which("micromamba"):
        subprocess.run(
            ["micromamba", "create", "-qy", "-p", prefix, "-c", "conda-forge", "seaweedfs"], check=True, timeout=600
        )
        return str(prefix / "bin/weed")
    return found


@contextlib.contextmanager
def seaweed(weed: str, place: pathlib.Path) -> Iterator[int]:
    """Yields the port of S3. The server has the bucket, and checks signatures."""
    place.mkdir()
    identity = {"name": KEY_ID, "credentials": [{"accessKey": KEY_ID, "secretKey": SECRET}], "actions": ["Admin"]}
    (place / "s3.json").write_text(json.dumps({"identities": [identity]}))
    names = [f"{part}.port{grpc}" for part in ("master", "volume", "filer", "s3") for grpc in ("", ".grpc")]
    ports = {name: reserve_port() for name in names}
    words = (
        "server -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -master.peers=none -master.volumeSizeLimitMB=64 "
        "-volume.max=32 -volume.minFreeSpace=0 -filer.localSocket=filer.sock -s3 -s3.ip.bind=127.0.0.1 -s3.config=s3.json "
        "-s3.localSocket=s3.sock -s3.port.iceberg=0"
    ).split() + [f"-{name}={port}" for name, port in ports.items()]

    def has_made_bucket() -> bool:
        return (
            subprocess.run(
                [
                    "curl",
                    "-sf",
                    "-XPUT",
                    "--noproxy",
                    "*",
                    "--aws-sigv4",
                    "aws:amz:us-east-1:s3",
                    "-u",
                    f"{KEY_ID}:{SECRET}",
                    "-H",
                    "x-amz-content-sha256: UNSIGNED-PAYLOAD",
                    f"http://127.0.0.1:{ports['s3.port']}/{BUCKET}",
                ]
            ).returncode
            == 0
        )

    with Process(weed, "-logtostderr", *words, cwd=place) as server:
        try:
            server.until("SeaweedFS serves", has_made_bucket)
            yield ports["s3.port"]
        finally:
            server.kill()
            for name, port in ports.items():  # no flag moves these
                pathlib.Path(f"/tmp/seaweedfs-{name.partition('.')[0]}-grpc-{port}.sock").unlink(missing_ok=True)


class Proxy(http.server.ThreadingHTTPServer):
    """`fault` gets "METHOD PATH", and returns a status, one of DROP_…, or 0 to pass the request on."""

    def __init__(self, port: int) -> None:
        super().__init__(("127.0.0.1", 0), Forwarding)
        self.port = port
        self.fault: Callable[[str], int] = lambda _: 0
        self.passed: list[str] = []
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()


class Forwarding(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Proxy

    def forward(self) -> None:
        line = f"{self.command} {self.path}"
        sent = self.rfile.read(int(self.headers.get("content-length", 0)))
        status = fault = self.server.fault(line)
        body = b"<Error><Code>SlowDown</Code><Message>The test says so.</Message></Error>"
        headers = []
        if fault in (0, DROP_RESPONSE):
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.server.port, timeout=120)) as real:
                real.request(
                    self.command,
                    self.path,
                    sent or None,
                    {name: value for name, value in self.headers.items() if name != "Expect"},
                )
                response = real.getresponse()
                status, body = response.status, response.read()
                headers = [each for each in response.getheaders() if each[0].lower() in ("etag", "content-range")]
            self.server.passed.append(line)
        self.close_connection = fault < 0
        if fault >= 0:
            self.send_response_only(status)
            for header in *headers, ("content-length", str(len(body))):
                self.send_header(*header)
            self.end_headers()
            self.wfile.write(body)

    do_GET = do_PUT = do_POST = do_DELETE = forward

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):  # a node was killed
            super().handle()
