"""Generates load with `wrk`, which sends the requests in a file in random order."""

from __future__ import annotations

import base64
import itertools
import json
import subprocess
import uuid
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlencode

from process import pinned

PATH_MAX_CHARS = 64
#: `wrk` replaces this with a new string in each request. It must be at the same place in all requests of a file.
UNIQUE = "#" * 16
USER_AGENT = "authrai-python/0.2.0"
_SEEDS = itertools.count(1)


@dataclass(frozen=True)
class RequestFile:
    """Complete HTTP requests of equal length, concatenated."""

    path: Path
    length: int

    @classmethod
    def write(cls, path: Path, requests: Iterable[bytes]) -> RequestFile:
        """Writes the requests, which must have the same length."""
        length = 0
        with path.open("wb") as file:
            for request in requests:
                if length not in (0, len(request)):
                    raise ValueError("the requests differ in length")
                length = len(request)
                file.write(request)
        return cls(path, length)

    def read(self) -> Iterator[bytes]:
        """Returns the requests."""
        with self.path.open("rb") as file:
            yield from iter(lambda: file.read(self.length), b"")

    def is_template(self) -> bool:
        """Returns whether the requests contain `UNIQUE`."""
        return UNIQUE.encode() in next(self.read())

    def expanded(self, count: int) -> RequestFile:
        """Returns `count` distinct requests, for a client that does not replace `UNIQUE` itself."""
        run = next(_SEEDS)
        templates = itertools.islice(itertools.cycle(self.read()), count)
        requests = (
            template.replace(UNIQUE.encode(), b"%08x%08x" % (run, number)) for number, template in enumerate(templates)
        )
        return RequestFile.write(self.path.with_name(f"{self.path.name}-expanded"), requests)


def sdk_headers() -> dict[str, str]:
    """Returns the headers that our SDKs add to a token request. Each request gets a new key, as long as theirs."""
    return {"Idempotency-Key": str(uuid.uuid4())[: -len(UNIQUE)] + UNIQUE, "AuthRAI-Min-Index": "1"}


def get(path: str, key: str | None) -> bytes:
    """Returns the bytes of a GET. A header pads them, so that paths of different lengths fit into one file."""
    padding = "-" * (PATH_MAX_CHARS - len(path))
    return f"GET {path} HTTP/1.1\r\nHost: 127.0.0.1\r\nAuthorization: Bearer {key}\r\nPad: {padding}\r\n\r\n".encode()


def post(path: str, body: object, key: str | None = None, headers: Mapping[str, str] | None = None) -> bytes:
    """Returns the bytes of a POST with JSON."""
    content = json.dumps(body, separators=(",", ":")).encode()
    return _post(path, "application/json", content, key and f"Bearer {key}", headers)


def post_form(path: str, form: dict[str, str], client: tuple[str, str] | str | None = None) -> bytes:
    """Returns the bytes of a POST with a form. `client` is the id and the secret of an OAuth client, or an API key."""
    if isinstance(client, tuple):
        credentials = "Basic " + base64.b64encode(":".join(client).encode()).decode()
    else:
        credentials = client and f"Bearer {client}"
    return _post(path, "application/x-www-form-urlencoded", urlencode(form).encode(), credentials)


def _post(
    path: str, kind: str, content: bytes, credentials: str | None, headers: Mapping[str, str] | None = None
) -> bytes:
    fields = {"User-Agent": USER_AGENT, "Authorization": credentials, **(headers or {})}
    lines = "".join(f"{name}: {value}\r\n" for name, value in fields.items() if value)
    head = (
        f"POST {path} HTTP/1.1\r\nHost: 127.0.0.1\r\n{lines}"
        f"Content-Type: {kind}\r\nContent-Length: {len(content)}\r\n\r\n"
    )
    return head.encode() + content


@dataclass(frozen=True)
class Load:
    """The result of one run of `wrk`."""

    requests: int
    rate: float
    p50_ms: float
    p99_ms: float
    bytes_per_response: float


def load(
    port: int,
    requests: RequestFile,
    *,
    connections: int,
    seconds: int,
    cores: str | None = None,
    expected: str = "",
) -> Load:
    """Sends requests, and fails if any is rejected or lacks `expected`."""
    command = ["wrk", "-t1", f"-c{connections}", f"-d{seconds}s", "--timeout", "10s"]
    script = Path(__file__).with_name("requests.lua")
    arguments = [requests.path, requests.length, next(_SEEDS), expected]
    command += ["-s", str(script), f"http://127.0.0.1:{port}", "--", *map(str, arguments)]
    shown = subprocess.run(pinned(command, cores), capture_output=True, text=True, check=False)
    if shown.returncode != 0:
        raise RuntimeError(f"wrk failed: {shown.stderr.strip() or shown.stdout.strip()}")
    result = json.loads(shown.stdout.splitlines()[-1])
    if result["refused"] or result["failed"] or not result["requests"]:
        raise RuntimeError(
            f"{result['refused']} of {result['requests']} requests were rejected, and "
            f"{result['failed']} connections failed"
        )
    if result["unexpected"]:
        raise RuntimeError(f"{result['unexpected']} of {result['requests']} responses lack {expected}")
    return Load(
        requests=result["requests"],
        rate=result["requests"] / result["microseconds"] * 1e6,
        p50_ms=result["p50"] / 1000,
        p99_ms=result["p99"] / 1000,
        bytes_per_response=result["bytes"] / result["requests"],
    )
