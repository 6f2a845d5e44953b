"""An HTTP client for the training run. Unlike `wrk`, it sends requests of any shape and checks every response."""

from __future__ import annotations

import base64
import json
import math
import random
import select
import socket
import time
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlencode

#: Seconds without an accepted request before a run fails.
STALL_S = 120
REJECTED = 429, 503
RETRY_AFTER_S = 1
#: A short run gets fewer connections, so that a debug build can keep up.
REQUESTS_PER_CONNECTION_MIN = 20
#: Headers that clients and proxies commonly add.
USUAL_HEADERS = [
    {},
    {"User-Agent": "Go-http-client/1.1", "Accept-Encoding": "gzip"},
    {"User-Agent": "python-httpx/0.28.1", "Accept": "*/*", "Connection": "keep-alive"},
    {"user-agent": "node", "accept": "application/json", "accept-language": "*"},
    {"X-Request-Id": "5f0c7b1e-8c1d-4b0e-9a57-2f6d3c9e41aa", "X-Forwarded-For": "203.0.113.7"},
]


@dataclass(frozen=True)
class Request:
    """A raw HTTP/1.1 request, and the response that it must get."""

    raw: bytes
    status: int
    #: Text that the body must contain.
    expected: bytes
    #: Receives the response's JSON.
    then: Callable[[Any], object] | None


def request(
    line: str,
    body: object = None,
    *,
    form: Mapping[str, str] | None = None,
    key: str | tuple[str, str] | None = None,
    headers: Mapping[str, str] | None = None,
    status: int = 200,
    expected: str = "",
    then: Callable[[Any], object] | None = None,
) -> Request:
    """Encodes a request such as `POST /v1/tokens`, with random spacing and a random order of headers and fields.

    `key` is a bearer token, or an OAuth client's id and secret.
    """
    fields, content = {"Host": "127.0.0.1", **random.choice(USUAL_HEADERS), **(headers or {})}, b""
    if isinstance(key, tuple):
        fields["Authorization"] = "Basic " + base64.b64encode(":".join(key).encode()).decode()
    elif key:
        fields["Authorization"] = f"Bearer {key}"
    if form is not None:
        fields["Content-Type"], content = "application/x-www-form-urlencoded", urlencode(_shuffled(form)).encode()
    elif isinstance(body, dict):
        separators = random.choice([(",", ":"), (",", ":"), (", ", ": ")])
        text = json.dumps(_shuffled(body), separators=separators, ensure_ascii=random.random() < 0.5)
        fields["Content-Type"], content = "application/json", text.encode()
    if line.startswith(("POST", "PATCH")):
        fields["Content-Length"] = str(len(content))
    head = "".join(f"{name}: {value}\r\n" for name, value in _shuffled(fields).items())
    return Request(f"{line} HTTP/1.1\r\n{head}\r\n".encode() + content, status, expected.encode(), then)


def _shuffled(fields: Mapping[str, Any]) -> dict[str, Any]:
    return dict(random.sample(list(fields.items()), len(fields)))


class Http1:
    """A keep-alive connection with one request in flight."""

    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), STALL_S)
        self.socket.settimeout(None)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._buffer = b""

    def send(self, raw: bytes) -> None:
        """Sends a request."""
        self.socket.sendall(raw)

    def receive(self) -> tuple[int, bytes] | None:
        """Reads once. Returns the status and the body if the response is complete."""
        self._read()
        head, is_complete, body = self._buffer.partition(b"\r\n\r\n")
        if not is_complete:
            return None
        _, has_length, rest = head.lower().partition(b"\ncontent-length:")
        if not (len(body) >= int(rest.partition(b"\r")[0]) if has_length else body.endswith(b"0\r\n\r\n")):
            return None
        self._buffer = b""
        return int(head[9:12]), body

    def _read(self) -> None:
        if not (data := self.socket.recv(65_536)):
            raise RuntimeError(f"the server closed a connection after {self._buffer[:500]!r}")
        self._buffer += data


class Http2(Http1):
    """The same over HTTP/2, for small requests with a body. It decodes only status 200, and reports others as 0."""

    DATA, HEADERS, RESET, SETTINGS, GO_AWAY, WINDOW_UPDATE = 0, 1, 3, 4, 7, 8
    END_STREAM, ACK, END_HEADERS = 1, 1, 4

    def __init__(self, port: int) -> None:
        super().__init__(port)
        self._stream, self._status, self._body = -1, 0, b""
        window = self._frame(self.WINDOW_UPDATE, 0, 0, (2**30).to_bytes(4, "big"))
        self.socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + self._frame(self.SETTINGS, 0, 0, b"") + window)

    def send(self, raw: bytes) -> None:
        head, _, body = raw.partition(b"\r\n\r\n")
        line, *lines = head.split(b"\r\n")
        method, path, _ = line.split()
        fields = [(b":method", method), (b":scheme", b"http"), (b":path", path), (b":authority", b"127.0.0.1")]
        fields += [line.split(b": ", 1) for line in lines if not line.startswith((b"Host", b"Connection"))]
        # HPACK literals, whose lengths fit into one byte.
        block = b"".join(b"\0%c%b%c%b" % (len(name), name.lower(), len(value), value) for name, value in fields)
        self._stream, self._body = self._stream + 2, b""
        headers = self._frame(self.HEADERS, self.END_HEADERS, self._stream, block)
        self.socket.sendall(headers + self._frame(self.DATA, self.END_STREAM, self._stream, body))

    def receive(self) -> tuple[int, bytes] | None:
        self._read()
        response = None
        while len(self._buffer) >= (end := 9 + int.from_bytes(self._buffer[:3], "big")):
            (kind, flags), payload, self._buffer = self._buffer[3:5], self._buffer[9:end], self._buffer[end:]
            if kind in (self.RESET, self.GO_AWAY):
                raise RuntimeError(f"the server ended an HTTP/2 stream: {payload!r}")
            if kind == self.SETTINGS and not flags & self.ACK:
                self.socket.sendall(self._frame(self.SETTINGS, self.ACK, 0, b""))
            elif kind == self.HEADERS:
                self._status = 200 if payload.startswith(b"\x88") else 0
            elif kind == self.DATA:
                self._body += payload
            if kind in (self.DATA, self.HEADERS) and flags & self.END_STREAM:
                response = self._status, self._body
        return response

    @staticmethod
    def _frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
        return len(payload).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + payload


@dataclass(frozen=True)
class Lane:
    """Requests that share some connections."""

    port: int
    requests: Sequence[Request]
    connections: int
    protocol: type[Http1] = Http1


def send(*lanes: Lane) -> int:
    """Sends all lanes at once, and fails on any unexpected response.

    Requests that are rejected for overload are retried after a pause. Returns the number of such rejections.
    """
    rejections, reason, progressed = 0, b"", time.monotonic()
    in_flight, retries = {}, deque()
    with select.epoll() as ready:
        for lane in lanes:
            queue = iter(lane.requests)
            for _ in range(min(lane.connections, math.ceil(len(lane.requests) / REQUESTS_PER_CONNECTION_MIN))):
                connection, sent = lane.protocol(lane.port), next(queue)
                connection.send(sent.raw)
                ready.register(connection.socket, select.EPOLLIN)
                in_flight[connection.socket.fileno()] = connection, sent, queue
        while in_flight:
            for descriptor, _ in ready.poll(RETRY_AFTER_S / 10):
                connection, sent, queue = in_flight[descriptor]
                if not (response := connection.receive()):
                    continue
                if response[0] in REJECTED:
                    rejections, reason = rejections + 1, response[1]
                    retries.append((time.monotonic() + RETRY_AFTER_S, connection, sent))
                    continue
                _check(sent, *response)
                progressed = time.monotonic()
                if sent := next(queue, None):
                    connection.send(sent.raw)
                    in_flight[descriptor] = connection, sent, queue
                else:
                    connection.socket.close()
                    del in_flight[descriptor]
            while retries and retries[0][0] <= time.monotonic():
                _, connection, sent = retries.popleft()
                connection.send(sent.raw)
            if time.monotonic() - progressed > STALL_S:
                raise RuntimeError(f"no request was accepted for {STALL_S} s. The last rejection: {reason!r}")
    return rejections


def _check(sent: Request, status: int, body: bytes) -> None:
    if status != sent.status or sent.expected not in body:
        raise RuntimeError(f"expected {sent.status} with {sent.expected!r}, got {status} {body[:1000]!r}: {sent.raw!r}")
    if sent.then:
        sent.then(json.loads(body))
