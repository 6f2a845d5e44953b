"""The speed of verifying a token over HTTP.

The server gets one CPU and the load generator another. Every response must say that the token is valid. Other responses
are shorter, so they would show up in the mean response length.
"""

from __future__ import annotations

import http.client
import json
import socket
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import people
from figures import Row, Spread, Unit, compared, goal
from node import Node
from process import Process, free_port, running, wait_for_port
from progress import say
from session import Session
from wrk import Load, RequestFile, load

SERVER_CORE, LOAD_CORE = "0", "1"
CONNECTIONS = 64
SECONDS = 1
TIMES = 9
#: The minimum CPU usage of a server in a valid run. Below it, the load generator or another program was the bottleneck.
BUSY_MIN = 0.85
TOKENS = 100_000
#: The number of delegated tokens, each at the end of its own chain.
CHAINS = 20_000
#: The headers that every server writes itself.
OWN_HEADERS = {"date", "content-length"}


@dataclass(frozen=True)
class Server:
    """A server under load."""

    process: Process
    port: int
    requests: RequestFile

    def first_response(self) -> tuple[list[tuple[str, str]], str]:
        """Returns the headers and body of the response to the first request, whose token must be valid."""
        with socket.create_connection(("127.0.0.1", self.port), timeout=10) as connection:
            connection.sendall(next(self.requests.read()))
            response = http.client.HTTPResponse(connection)
            response.begin()
            text = response.read().decode()
        if response.status != 200 or not text.startswith('{"valid":true'):
            raise RuntimeError(f"a live token is not valid: {response.status} {text}")
        return response.getheaders(), text

    def run(self) -> tuple[Load, float]:
        """Measures the server once, and also returns its CPU usage."""
        headers, text = self.first_response()
        lines = ["HTTP/1.1 200 OK", *(f"{name}: {value}" for name, value in headers), "", text]
        length = len("\r\n".join(lines).encode())
        begin, used = time.monotonic(), self.process.cpu_seconds()
        measured = load(self.port, self.requests, connections=CONNECTIONS, seconds=SECONDS, cores=LOAD_CORE)
        if abs(measured.bytes_per_response - length) > length / 100:
            raise RuntimeError("some responses differ in length from the response for a valid token")
        return measured, (self.process.cpu_seconds() - used) / (time.monotonic() - begin)


def _in_turn(*servers: Server) -> list[list[Load]]:
    """Measures the servers until there are enough valid runs."""
    rounds = []
    for _ in range(2 * TIMES):
        runs = [server.run() for server in servers]
        if all(busy >= BUSY_MIN for _, busy in runs):
            rounds.append([run for run, _ in runs])
        if len(rounds) == TIMES:
            return [list(side) for side in zip(*rounds, strict=True)]
    raise RuntimeError("the servers did not get a CPU to themselves; close other programs")


def _rates(ours: list[Load], theirs: list[Load]) -> tuple[Spread, Spread]:
    return Spread([run.rate for run in ours], Unit.PER_SECOND), Spread([run.rate for run in theirs], Unit.PER_SECOND)


@contextmanager
def noop(session: Session, node: Node, requests: RequestFile, wrapper: Sequence[str] = ()) -> Iterator[Server]:
    """Runs a server that parses each request, and always sends the node's response to the first."""
    assert node.process
    headers, text = Server(node.process, node.port, requests).first_response()
    own = [(name, value) for name, value in headers if name.lower() not in OWN_HEADERS]
    response = session.directory / "answer.json"
    response.write_text(json.dumps({"headers": own, "body": text}))

    port = free_port()
    command: list[str | Path] = [*wrapper, session.tools, "noop", "--listen", f"127.0.0.1:{port}", "--answer", response]
    with running(Process(command, session.directory / "noop.log", SERVER_CORE)) as process:
        wait_for_port(process, port)
        yield Server(process, port, requests)


def against_noop(session: Session) -> list[Row]:
    """Measures 100,000 tokens, and the same requests against a server that only parses them."""
    node, tenant = session.small
    tenant.fill(TOKENS)
    server = Server(node.running_on(SERVER_CORE), node.port, tenant.verifications(TOKENS))
    say(f"verifying {TOKENS:,} tokens, and the same requests at a no-op server")
    with noop(session, node, server.requests) as minimal:
        ours, theirs = _in_turn(server, minimal)
    what = f"Verify, {TOKENS:,} live tokens vs. a no-op handler"
    return [goal(compared(what, _rates(ours, theirs), ("≥", 0.82)))]


def delegated(session: Session) -> list[Row]:
    """Compares a person's tokens at depth 3 with the same number of plain tokens."""
    node, tenant = session.small
    tenant.fill(CHAINS)
    node.running_on(None)
    deep = tenant.verifications_of(people.delegated_tokens(node, tenant, session.client, CHAINS), "delegated")
    files = deep, tenant.verifications(CHAINS)
    loads = _in_turn(*(Server(node.running_on(SERVER_CORE), node.port, file) for file in files))
    return [goal(compared("Verify a person's token at depth 3 vs. a plain one", _rates(*loads), ("≥", 0.92)))]
