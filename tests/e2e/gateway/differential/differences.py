"""Compares what an upstream received directly and through the gateway.

PERMITTED lists every difference that the gateway may make. Everything else must match byte for byte.
"""

import fnmatch
import hashlib
import json
import re
from dataclasses import dataclass
from urllib.parse import quote, unquote, unquote_plus

TRANSPORT_HEADERS = ["host", "connection", "content-length", "accept-encoding", "sec-fetch-mode"]
TELEMETRY_HEADERS = ["user-agent", "x-stainless-*", "x-stripe-client-*", "x-twilio-client", "x-elastic-client-meta"]


@dataclass
class Received:
    method: str
    path: str
    query: str
    headers: dict
    body: str

    @property
    def content_type(self):
        return self.headers.get("content-type", "")


def transport_and_telemetry_headers(request):
    """The gateway has its own connection, and does not forward what a client says about itself."""
    for pattern in TRANSPORT_HEADERS + TELEMETRY_HEADERS:
        for name in fnmatch.filter(request.headers, pattern):
            del request.headers[name]
    request.headers.setdefault("accept", "*/*")


def identifiers_bound_to_the_caller(request):
    """An idempotency key is hashed with its owner, and each MCP client has its own session."""
    for name in request.headers.keys() & {"idempotency-key", "mcp-session-id"}:
        request.headers[name] = "present"


def declared_content_type(request):
    """The gateway writes the declared media type, even if the client sent none. An empty body needs none."""
    content_type = request.headers.pop("content-type", "application/json")
    if request.body:
        request.headers["content-type"] = content_type.lower().replace("; ", ";")


def percent_encoding(request):
    """Path segments, queries and forms are re-encoded. Their separators and order stay."""

    def reencode(text, separators, decode):
        return re.sub(f"[^{separators}]+", lambda piece: quote(decode(piece.group()), safe=""), text)

    request.path = reencode(request.path, "/", unquote)
    request.query = reencode(request.query, "&=", unquote_plus)
    if "x-www-form-urlencoded" in request.content_type:
        request.body = reencode(request.body, "&=", unquote_plus)


def slashes_in_a_wildcard(request):
    """In `{*path}`, `%2F` is `/`. Here, only GitHub's contents route has one."""
    prefix, route, rest = request.path.partition("/contents/")
    request.path = prefix + route + rest.replace("%2F", "/")


def json_whitespace(request):
    """Whitespace between JSON tokens is removed. NDJSON keeps its line breaks."""
    if "json" in request.content_type:
        whitespace = r"[ \t\r]" if "ndjson" in request.content_type else r"[ \t\r\n]"
        request.body = re.sub(rf'("[^"\\]*(?:\\.[^"\\]*)*")|{whitespace}', r"\1", request.body)


def json_rpc_envelope(request):
    """The gateway writes an MCP call's envelope, with its own order and ID. The arguments are compared as text."""
    if request.path == "/mcp":
        before, name, rest = request.body.partition('"arguments":')
        _, end = json.JSONDecoder().raw_decode(rest)
        envelope = json.loads(f"{before}{name}null{rest[end:]}")
        request.body = json.dumps(envelope | {"id": None}, sort_keys=True) + rest[:end]


#: Each function erases one difference from a request.
PERMITTED = [
    transport_and_telemetry_headers,
    identifiers_bound_to_the_caller,
    declared_content_type,
    percent_encoding,
    slashes_in_a_wildcard,
    json_whitespace,
    json_rpc_envelope,
]


def comparable(request):
    """Returns a recorded request without the permitted differences."""
    path, _, query = request.path.partition("?")
    headers = {name.lower(): ", ".join(request.headers.get_all(name)) for name in request.headers}
    received = Received(request.command, path, query, headers, request.body.decode())
    for erase in PERMITTED:
        erase(received)

    # Otherwise, pytest would take minutes to show how two photos differ.
    if len(received.body) > 10_000:
        received.body = f"{received.body[:500]}… {hashlib.sha256(received.body.encode()).hexdigest()}"
    return received
