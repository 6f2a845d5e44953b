"""The speed of verifications over HTTP.

The server has one processor and the load another. Every answer must say that the token is valid:
the others are shorter, which the mean length of the answers shows.
"""

from __future__ import annotations

import http.client
import json
import time
from dataclasses import dataclass
from pathlib import Path

from figures import Row, Spread, Unit, beside
from process import Process, free_port, running, wait_for_port
from progress import say
from session import Session
from store import MILLION
from wrk import Load, RequestFile, load

SERVER_CORE, LOAD_CORE = "0", "1"
CONNECTIONS = 64
SECONDS = 4
TIMES = 5
#: The share of its processor that a server uses in a valid run. With less, the load or another
#: program was the limit.
BUSY_MIN = 0.85
TOKENS = 100_000
#: The headers that every server writes itself.
OWN_HEADERS = {"date", "content-length"}


@dataclass(frozen=True)
class _Server:
    """A server under load."""

    process: Process
    port: int
    requests: RequestFile

    def run(self) -> tuple[Load, float]:
        """Measures the server once. Also returns the share of its processor that it used."""
        begin, used = time.monotonic(), self.process.cpu_seconds()
        measured = load(self.port, self.requests, connections=CONNECTIONS, seconds=SECONDS, cores=LOAD_CORE)
        return measured, (self.process.cpu_seconds() - used) / (time.monotonic() - begin)


def _in_turn(length: int, ours: _Server, theirs: _Server) -> tuple[list[Load], list[Load]]:
    """Measures both servers until there are enough valid runs."""
    loads: tuple[list[Load], list[Load]] = [], []
    for _ in range(2 * TIMES):
        runs = ours.run(), theirs.run()
        if any(abs(run.bytes_per_answer - length) > length / 100 for run, _ in runs):
            raise RuntimeError("some answers have another length than that for a valid token")
        if all(busy >= BUSY_MIN for _, busy in runs):
            for side, (run, _) in zip(loads, runs, strict=True):
                side.append(run)
        if len(loads[0]) == TIMES:
            return loads
    raise RuntimeError("the servers had no processor for themselves; close other programs")


def _rates(loads: tuple[list[Load], list[Load]]) -> tuple[Spread, Spread]:
    ours, theirs = ([run.rate for run in side] for side in loads)
    return Spread(ours, Unit.PER_SECOND), Spread(theirs, Unit.PER_SECOND)


def against_noop(session: Session) -> list[Row]:
    """Measures 100,000 tokens, and the same requests at a server that only parses them."""
    node, tenant = session.small
    tenant.fill(TOKENS)
    requests = tenant.verifications(TOKENS)
    ours = _Server(node.running_on(SERVER_CORE), node.port, requests)
    answer = session.directory / "answer.json"
    length = _record_answer(node.port, requests, answer)
    port = free_port()
    options: list[str | Path] = ["--listen", f"127.0.0.1:{port}", "--answer", answer]
    command = [session.tools, "noop", *options]
    say(f"verifying {TOKENS:,} tokens, and the same requests at a no-op server")
    with running(Process(command, session.directory / "noop.log", SERVER_CORE)) as noop:
        wait_for_port(noop, port)
        loads = _in_turn(length, ours, _Server(noop, port, requests))
    p99 = (
        Spread([run.p99_ms for run in loads[0]], Unit.MILLISECONDS),
        Spread([run.p99_ms for run in loads[1]], Unit.MILLISECONDS),
    )
    what = f"Verify, {TOKENS:,} live tokens; beside: a no-op handler"
    return [
        beside(what, _rates(loads), ("≥", 0.85)),
        beside(f"{what}, p99", p99, ("≤", 2)),
    ]


def million(session: Session) -> list[Row]:
    """Measures 1,000,000 tokens next to 100,000."""
    small, few = session.small
    few.fill(TOKENS)
    large = session.large
    large.tenant.fill(MILLION)
    say(f"verifying {MILLION:,} tokens")
    servers = []
    for node, tenant, count in ((large.node, large.tenant, MILLION), (small, few, TOKENS)):
        requests = tenant.verifications(count)
        servers.append(_Server(node.running_on(SERVER_CORE), node.port, requests))
    length = _record_answer(small.port, servers[1].requests, session.directory / "answer.json")
    rates = _rates(_in_turn(length, *servers))
    return [beside(f"Verify, {MILLION:,} live tokens; beside: {TOKENS:,}", rates, ("≥", 0.9))]


def _record_answer(port: int, requests: RequestFile, file: Path) -> int:
    """Stores a valid answer for the no-op server, and returns its length with all headers."""
    with requests.path.open("rb") as first:
        body = first.read(requests.length).partition(b"\r\n\r\n")[2]
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=10)
    connection.request("POST", "/v1/tokens/verify", body, {"Content-Type": "application/json"})
    response = connection.getresponse()
    text = response.read().decode()
    connection.close()
    if not json.loads(text)["valid"]:
        raise RuntimeError(f"a live token is not valid: {text}")
    headers = response.getheaders()
    own = [(name, value) for name, value in headers if name.lower() not in OWN_HEADERS]
    file.write_text(json.dumps({"headers": own, "body": text}))
    lines = ["HTTP/1.1 200 OK", *(f"{name}: {value}" for name, value in headers), "", text]
    return len("\r\n".join(lines).encode())
