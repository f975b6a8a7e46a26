"""A strict S3 on loopback. It checks signatures, regions and times, and demands Content-MD5 as Object Lock does."""

import base64
import contextlib
import dataclasses
import datetime
import hashlib
import hmac
import http.server
import re
import ssl
import threading
import time
from collections.abc import Callable
from urllib.parse import parse_qsl, quote, quote_plus, unquote
from xml.etree import ElementTree
from xml.sax.saxutils import escape

KEY_ID, SECRET = "operator", "secret/of+the=test"


@dataclasses.dataclass
class Request:
    method: str
    target: str
    headers: dict[str, str]
    body: bytes
    client_port: int

    def __post_init__(self) -> None:
        path, _, query = self.target.partition("?")
        self.path, self.query = unquote(path), dict(parse_qsl(query, keep_blank_values=True))
        self.key = self.path[1:].partition("/")[2]
        self.reads = self.method == "GET" and bool(self.key)
        self.completes = self.method == "POST" and "uploadId" in self.query


@dataclasses.dataclass
class Reply:
    status: int = 200
    body: bytes = b""
    headers: dict[str, str] = dataclasses.field(default_factory=dict)
    cut_at: int | None = None  # the connection closes after so many bytes of the body
    has_length: bool = True


def element(name: str, *children: bytes, **fields: object) -> bytes:
    texts = "".join(f"<{field}>{escape(str(value))}</{field}>" for field, value in fields.items())
    return f"<{name}>{texts}{b''.join(children).decode()}</{name}>".encode()


def error(status: int, code: str, **fields: object) -> Reply:
    return Reply(status, element("Error", Code=code, **fields))


def iso_date(from_now_s: float) -> str:
    return datetime.datetime.fromtimestamp(time.time() + from_now_s, datetime.UTC).isoformat()


def etag(body: bytes) -> str:
    return f'"{hashlib.md5(body).hexdigest()}"'


class Server(http.server.ThreadingHTTPServer):
    def __init__(self, respond: Callable[[Request], Reply], tls: ssl.SSLContext | None = None) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.respond, self.url = respond, f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}"
        self.seen: list[Request] = []
        threading.Thread(target=self.serve_forever, args=[0.02], daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Server

    def serve(self) -> None:
        headers = {name.lower(): value for name, value in self.headers.items()}
        body = self.rfile.read(int(headers.get("content-length", 0)))
        request = Request(self.command, self.path, headers, body, self.client_address[1])
        self.server.seen.append(request)
        reply = self.server.respond(request)
        self.send_response_only(reply.status)
        for header in (reply.headers | ({"Content-Length": str(len(reply.body))} if reply.has_length else {})).items():
            self.send_header(*header)
        self.end_headers()
        self.wfile.write(reply.body[: reply.cut_at])
        self.close_connection = reply.cut_at is not None or not reply.has_length

    do_GET = do_PUT = do_POST = do_DELETE = serve

    def handle(self) -> None:
        with contextlib.suppress(OSError):  # the client has left
            super().handle()


class Bucket:
    """`fault` sees each authenticated request first. It returns a reply, or None to pass the request on."""

    def __init__(self) -> None:
        self.objects: dict[str, bytes] = {}
        self.uploads: dict[str, tuple[str, dict[str, bytes]]] = {}  # id: the key, and the parts by their ETags
        self.credentials = {KEY_ID: (SECRET, "")}  # the secret and the token
        self.region, self.ahead_s, self.page_size = "us-east-1", 0, 1000
        self.fault: Callable[[Request], Reply | None] = lambda _: None

    def __call__(self, request: Request) -> Reply:
        return self.authenticate(request) or self.fault(request) or self.serve(request)

    def authenticate(self, request: Request) -> Reply | None:
        headers = request.headers
        key_id, scope, names, signature = re.findall(
            "Credential=(.*?)/(.*), SignedHeaders=(.*), Signature=(.*)", headers["authorization"]
        )[0]
        secret, token = self.credentials.get(key_id, ("", None))
        if token != headers.get("x-amz-security-token", ""):
            return error(400, "ExpiredToken", Message=headers.get("x-amz-security-token"))
        if scope.split("/")[1] != self.region:
            return error(400, "AuthorizationHeaderMalformed", Region=self.region)
        if abs(datetime.datetime.fromisoformat(headers["x-amz-date"]).timestamp() - time.time() - self.ahead_s) > 900:
            return error(403, "RequestTimeTooSkewed", ServerTime=iso_date(self.ahead_s))
        signed = sorted({"host", *names.split(";"), *(name for name in headers if name.startswith("x-amz-"))})
        query = "&".join(f"{name}={quote(value, safe='')}" for name, value in sorted(request.query.items()))
        canonical = "\n".join(
            [
                request.method,
                quote(request.path),
                query,
                *(f"{name}:{headers[name]}" for name in signed),
                "",
                names,
                hashlib.sha256(request.body).hexdigest(),
            ]
        )
        text = "\n".join(
            ["AWS4-HMAC-SHA256", headers["x-amz-date"], scope, hashlib.sha256(canonical.encode()).hexdigest()]
        )
        digest = f"AWS4{secret}".encode()
        for step in *scope.split("/"), text:
            digest = hmac.digest(digest, step.encode(), "sha256")
        return None if digest.hex() == signature else error(403, "SignatureDoesNotMatch")

    def serve(self, request: Request) -> Reply:
        if (
            request.method == "PUT"
            and base64.b64decode(request.headers.get("content-md5", "")) != hashlib.md5(request.body).digest()
        ):
            return error(400, "InvalidDigest")
        if not request.key:
            return self.list_uploads(request.query) if "uploads" in request.query else self.list_objects(request.query)
        if request.query:
            return self.multipart(request)
        if request.method == "PUT":
            self.objects[request.key] = request.body
            return Reply(headers={"ETag": etag(request.body)})
        if request.method == "DELETE":
            self.objects.pop(request.key, None)
            return Reply(204)
        return (
            self.read(self.objects[request.key], request.headers["range"])
            if request.key in self.objects
            else error(404, "NoSuchKey")
        )

    def read(self, whole: bytes, wanted: str) -> Reply:
        first, last = wanted.removeprefix("bytes=").split("-")
        span = range(len(whole))[slice(int(first), int(last) + 1) if first else slice(-int(last), None)]
        if not span:
            return error(416, "InvalidRange")
        return Reply(206, whole[span.start : span.stop], {"Content-Range": f"bytes {span[0]}-{span[-1]}/{len(whole)}"})

    def list_objects(self, query: dict[str, str]) -> Reply:
        keys = sorted(key for key in self.objects if key.startswith(query["prefix"]))
        first = int(query.get("continuation-token", "0").removesuffix("+/&="))
        end = first + self.page_size
        rows = [element("Contents", Key=quote_plus(key), Size=len(self.objects[key])) for key in keys[first:end]]
        return Reply(
            body=element(
                "ListBucketResult",
                *rows,
                EncodingType="url",
                IsTruncated=str(end < len(keys)).lower(),
                NextContinuationToken=f"{end}+/&=",
            )
        )

    def list_uploads(self, query: dict[str, str]) -> Reply:
        ids = sorted(each for each in self.uploads if each > query.get("upload-id-marker", ""))
        page = ids[: self.page_size]
        rows = [element("Upload", Key=self.uploads[each][0], UploadId=each) for each in page]
        return Reply(
            body=element(
                "ListMultipartUploadsResult",
                *rows,
                IsTruncated=str(page != ids).lower(),
                NextUploadIdMarker=max(page, default=""),
            )
        )

    def multipart(self, request: Request) -> Reply:
        upload_id = request.query.get("uploadId", f"+/={request.key}")
        if "uploads" in request.query:
            self.uploads[upload_id] = request.key, {}
            return Reply(body=element("InitiateMultipartUploadResult", UploadId=upload_id))
        if upload_id not in self.uploads:
            return error(404, "NoSuchUpload")
        parts = self.uploads[upload_id][1]
        if request.method == "PUT":
            parts[etag(request.body)] = request.body
            return Reply(headers={"ETag": etag(request.body)})
        del self.uploads[upload_id]
        if request.method == "DELETE":
            return Reply(204)
        self.objects[request.key] = b"".join(
            parts[each.findtext("ETag", "")] for each in ElementTree.fromstring(request.body)
        )
        return Reply(body=b"  \n" + element("CompleteMultipartUploadResult", ETag='"0-2"'))
