"""Reads the endpoints and the token that a user has typed."""

import re
from collections.abc import Iterable

from ._errors import InvalidRequest


def parse_endpoint(endpoint: str) -> tuple[str, int]:
    match = re.fullmatch(r"(?:\[([\w:.%]+)\]|([\w.-]+)):(\d{1,5})", endpoint)
    if not match or not 0 < int(match[3]) < 65536:
        raise InvalidRequest(f"the endpoint {endpoint!r} is not HOST:PORT, such as 127.0.0.1:2073")
    return match[1] or match[2], int(match[3])


def read_endpoints(endpoints: str | Iterable[str], has_tls: bool) -> list[str]:
    """Returns HOST:PORT of each address or URL, once."""
    parts = list(endpoints) if isinstance(endpoints, Iterable) else None
    if parts is None or not all(isinstance(part, str) for part in parts):
        raise InvalidRequest("pass endpoints as texts, such as '127.0.0.1:2073'")
    listed = endpoints if isinstance(endpoints, str) else ",".join(parts)
    if "@" in listed:
        raise InvalidRequest("an endpoint holds no credentials; pass user and password")
    if "https://" in listed and not has_tls:
        raise InvalidRequest("an endpoint with https:// asks for TLS; pass tls")
    trimmed = (part.replace("\ufeff", "").strip() for part in listed.split(","))
    nodes = [re.sub(r"^(https?|tcp|kahuna)://|/$", "", part) for part in trimmed if part]
    for node in nodes or [""]:
        parse_endpoint(node)
    return list(dict.fromkeys(nodes))


def read_token(typed: str | bytes) -> str:
    """Returns the token without the white space of its file."""
    text = typed.decode(errors="replace") if isinstance(typed, bytes) else typed
    token = text.strip("\ufeff\u200b\xa0 \t\r\n")
    if typed and not token:
        raise InvalidRequest("the token is blank; is its file empty?")
    return token
