"""The workload that `scripts/optimize` profiles.

The compiler optimizes code that never runs here for size, so this covers everything that users do often. It shares no
requests with the benchmarks, which would otherwise measure their own training. Phases send a fixed number of requests,
so the mix does not depend on the machine's speed.
"""

from __future__ import annotations

import argparse
import json
import os
import random
import resource
import signal
import subprocess
import sys
import tempfile
import threading
import time
import uuid
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import wrk
from client import Client, result
from customer import ACTIONS, AREAS, NEW_KEY, Customer
from gateway import META, VERSION
from node import Node
from process import Process, free_port, wait_for_port
from progress import say
from traffic import Http2, Lane, Request, request, send
from voters import Voters

#: Kinds of requests, and their weights.
Mix = Mapping[Callable[[Customer], Request], float]
CHECKS: Mix = {
    Customer.verify: 75,
    Customer.verify_invalid: 3,
    Customer.verify_batch: 1,
    Customer.forward_auth: 11,
    Customer.introspect: 10,
}
ISSUING: Mix = {
    Customer.issue_as_sdk: 65,
    Customer.issue: 12,
    Customer.client_credentials: 22,
    Customer.issue_denied: 1,
}
#: Each of these can be sent only once.
CALLS: Mix = {Customer.call: 1}
READS: Mix = {Customer.read: 1}
#: The most distinct requests in a phase. Encoding is slower than sending.
POOL_MAX = 40_000
OVERLOAD_CONNECTIONS = 1_500
JOIN_MAX_S = 300
#: The MCP version before `VERSION`.
OLDER_VERSION = "2025-11-25"
TOOL = {
    "name": "pay",
    "inputSchema": {
        "type": "object",
        "properties": {"invoice": {"type": "string"}, "cents": {"type": "integer"}, "payee": {"type": "object"}},
    },
}
OPERATIONS = """\
operations:
  list_orders: {route: "GET /shops/{shop}/orders", scope: shop.read, query: [page]}
  add_note: {route: "POST /orders/{id}/notes", scope: shop.write, body: any}
  add_coupon:
    route: POST /coupons
    scope: shop.write
    content_type: application/x-www-form-urlencoded
    body: {type: object, properties: {name: {type: string}, percent: {type: integer}}}
"""
GATEWAY_BUDGET = {
    "effect": "throttle",
    "name": "bank-payments",
    "resources": ["bank"],
    "tools": ["pay"],
    "per": "agent",
    "cost": "call.arguments.cents",
    "limit": 10**12,
    "window_seconds": 3_600,
}
#: Calls by number of clients. Concurrent calls are decided in batches, which no other phase sends to a node.
GATEWAY_CALLS = {1: 6_000, 12: 8_000, 96: 30_000}


class Training:
    """The organizations of one cluster. `share` scales all sizes."""

    def __init__(self, node: Node, organizations: int, share: float) -> None:
        self._share, ranks = share, range(1, max(6, self._scaled(organizations, share)) + 1)
        say(f"creating {len(ranks)} organizations")
        self.customers = [Customer(node.operator, it - 1, 3 + self._scaled(600 // it, share)) for it in ranks]
        self._weights = [1 / rank for rank in ranks]
        self._issue_tokens(node)

    @staticmethod
    def _scaled(count: int, share: float) -> int:
        return max(1, round(count * share))

    def times(self, count: int) -> range:
        """Returns a range of the scaled length."""
        return range(self._scaled(count, self._share))

    def _issue_tokens(self, node: Node) -> None:
        say("issuing, delegating and revoking tokens")

        def each(requests: Callable[[Customer], list[Request]]) -> None:
            send(Lane(node.port, [it for customer in self.customers for it in requests(customer)], 24))

        each(lambda it: [it.issue(it.expired, ttl=1) for _ in self.times(40)])
        expiry = time.monotonic() + 2
        each(lambda it: [it.issue(it.live) for _ in range(3 * len(it.secrets) + len(self.times(800)))])
        for _ in range(2):
            each(lambda it: [it.exchange(parent) for parent in it.live[-len(self.times(60)) :]])
        for customer in self.customers[:4]:
            customer.delegate_for_person(node, len(self.times(200)))
        each(lambda it: [it.issue(it.revoked) for _ in self.times(100)])
        each(lambda it: [it.revoke(token) for token in it.revoked])
        each(lambda it: [it.call_for_approval() for _ in self.times(30) if it.has_call_rules])
        each(lambda it: [it.approve(approval) for approval, _, _ in it.held])
        each(lambda it: [it.repeat_approved(token, call) for _, token, call in it.held])
        time.sleep(max(0, expiry - time.monotonic()))

    def requests(self, mix: Mix, count: int) -> list[Request]:
        """Returns random requests. The organization of rank n sends 1/n as many as the largest."""
        count = len(self.times(count))
        distinct = count if mix is CALLS else min(count, POOL_MAX)
        kinds = random.choices(list(mix), list(mix.values()), k=distinct)
        customers = random.choices(self.customers, self._weights, k=distinct)
        pool = [kind(customer) for kind, customer in zip(kinds, customers, strict=True)]
        return [_with_new_key(sent) for sent in pool + random.choices(pool, k=count - distinct)]


def _with_new_key(sent: Request) -> Request:
    """Replaces `NEW_KEY`, so that sending a request again is not a retry."""
    return replace(sent, raw=sent.raw.replace(NEW_KEY.encode(), str(uuid.uuid4()).encode()))


def _phase(what: str, *lanes: Lane) -> None:
    say(what)
    if rejections := send(*lanes):
        say(f"  {rejections:,} requests were rejected for overload, and retried")


def _stop(process: Process | None) -> None:
    """Stops a process, which writes its profile only if it exits normally."""
    assert process
    if status := process.stop():
        raise RuntimeError(f"a process exited with {status}, so its profile may be missing: {process.last_line()}")


@contextmanager
def _serving(command: list[str | Path], log: Path, port: int) -> Iterator[None]:
    process = Process(command, log)
    try:
        wait_for_port(process, port)
        yield
        _stop(process)
    finally:
        process.stop()


def _one_node(binary: Path, directory: Path, share: float) -> None:
    node = Node(binary, directory / "node")
    try:
        node.start()
        training, port = Training(node, 30, share), node.port
        requests = training.requests
        _phase("verifying", Lane(port, requests(CHECKS, 700_000), 48))
        _phase("verifying, one client", Lane(port, requests(CHECKS, 40_000), 1))
        _phase("verifying over HTTP/2", Lane(port, requests({Customer.verify: 1}, 40_000), 8, Http2))
        _phase("issuing", Lane(port, requests(ISSUING, 120_000), 160))
        _phase("issuing, one client", Lane(port, requests(ISSUING, 15_000), 1))
        _phase("deciding calls", Lane(port, requests(CALLS, 30_000), 80))
        _gateway(binary, node, training)
        _bulk_work(binary, node, training.customers[-1])
        say("restarting on one CPU")
        _stop(node.process)
        node.start(str(min(os.sched_getaffinity(0))))
        mixes = (CHECKS, 300_000, 32), (ISSUING, 15_000, 12), (CALLS, 5_000, 4), (READS, 2_000, 2)
        _phase("mixed traffic", *(Lane(port, requests(mix, count), clients) for mix, count, clients in mixes))
        flood = Lane(port, requests(ISSUING, 40_000), OVERLOAD_CONNECTIONS)
        _phase("overload", Lane(port, requests(CHECKS, 150_000), 40), flood)
        _stop(node.process)
    finally:
        node.stop(signal.SIGKILL)


def _bulk_work(binary: Path, node: Node, customer: Customer) -> None:
    say("exporting and verifying an audit log and a backup")
    access = {"AUTHRAI_URL": f"http://127.0.0.1:{node.port}", "AUTHRAI_KEY": customer.api.key or ""}
    for command in (
        "audit check",
        "audit export log.csv",
        "audit export log.ocsf",
        "audit export log.jsonl",
        "audit verify log.jsonl",
        "audit monitor --state monitor --events",
    ):
        arguments = [binary, *command.split()]
        subprocess.run(arguments, cwd=node.directory, env=os.environ | access, check=True, capture_output=True)

    node.operate("backup", "create", node.directory / "backup")
    node.operate("backup", "verify", node.directory / "backup")


def _three_nodes(binary: Path, directory: Path, share: float) -> None:
    voters = Voters(binary, directory / "cluster")
    try:
        voters.first.start()
        training = Training(voters.first, 8, share)
        say("adding two voters")
        nodes = [voters.first, *(voters.join(JOIN_MAX_S) for _ in range(2))]
        requests = training.requests
        for number, node in enumerate(nodes, 1):
            _phase(f"issuing at node {number}, one client", Lane(node.port, requests(ISSUING, 5_000), 1))
        _phase("issuing at all nodes", *(Lane(node.port, requests(ISSUING, 25_000), 70) for node in nodes))
        largest, doomed = training.customers[0], []
        send(Lane(nodes[2].port, [largest.issue(doomed) for _ in training.times(1_000)], 8))
        mixes = (CHECKS, 50_000, 16), (CALLS, 4_000, 8), (READS, 200, 1)
        lanes = [Lane(node.port, requests(mix, count), clients) for node in nodes for mix, count, clients in mixes]
        revocations = [largest.revoke(token) for token in doomed]
        _phase("mixed traffic at all nodes", *lanes, Lane(nodes[1].port, revocations, 2))
        for node in reversed(nodes):
            _stop(node.process)
    finally:
        voters.stop()


class Upstream(BaseHTTPRequestHandler):
    """An MCP server at `/mcp`, and an HTTP API everywhere else."""

    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        sent = json.loads(body) if body and self.path == "/mcp" else {}
        kind, text = "application/json", json.dumps({"orders": [{"id": it, "state": "done"} for it in range(20)]})
        status = 200
        if self.path == "/mcp" and "id" not in sent:
            status, text = 202, ""
        elif self.path == "/mcp":
            server = {"capabilities": {"tools": {}}, "serverInfo": {"name": "bank", "version": "1"}}
            results = {
                "initialize": {"protocolVersion": OLDER_VERSION, **server},
                "server/discover": {"supportedVersions": [VERSION], **server},
                "tools/list": {"tools": [TOOL]},
                "tools/call": {"content": [{"type": "text", "text": "done"}]},
            }
            text = json.dumps({"jsonrpc": "2.0", "id": sent["id"], "result": results[sent["method"]]})
            if random.random() < 0.5:
                kind, text = "text/event-stream", f"event: message\ndata: {text}\n\n"
        self.send_response(status)
        self.send_header("Content-Type", kind)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(text.encode())

    do_GET = do_HEAD = do_POST

    def log_message(self, *_: object) -> None:
        """Logs nothing."""


class UpstreamServer(ThreadingHTTPServer):
    """Accepts all of the gateway's connections at once."""

    request_queue_size = 128


def _gateway(binary: Path, node: Node, training: Training) -> None:
    customer, port, config = training.customers[1], free_port(), node.directory / "gateway.yaml"
    url, agents = f"http://127.0.0.1:{port}", list(customer.secrets)[:40]
    access = {"AUTHRAI_URL": f"http://127.0.0.1:{node.port}", "AUTHRAI_KEY": customer.api.key or ""}

    def tokens(path: str, *scopes: str) -> list[str]:
        body = {"scope": scopes, "target_service": url + path, "ttl": 3_600}
        return [customer.api.call("POST", "/v1/tokens", {"agent_id": it, **body})["token"] for it in agents]

    with UpstreamServer(("127.0.0.1", 0), Upstream) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        upstream = f"http://127.0.0.1:{server.server_port}"
        (node.directory / "shop.tools.yaml").write_text(OPERATIONS)
        for added in ["bank", f"{upstream}/mcp"], ["shop", upstream, "--http"]:
            command = [binary, "gateway", "add", *added, "--public-url", url, "--config", config]
            subprocess.run(command, env=os.environ | access, check=True, stdout=subprocess.DEVNULL)
        customer.api.call("POST", "/v1/policies", {"name": "Bank", "rules": [GATEWAY_BUDGET]})

        bank, shop = tokens("/bank/mcp", "bank.write"), tokens("/shop", "shop.read", "shop.write")
        run: list[str | Path] = [binary, "gateway", "run", "--config", config, "--listen", f"127.0.0.1:{port}"]
        with _serving(run, node.directory / "gateway.log", port):
            for clients, count in GATEWAY_CALLS.items():
                calls = [_gateway_call(bank, shop) for _ in training.times(count)]
                _phase(f"calling through the gateway, {clients} at a time", Lane(port, calls, clients))
        server.shutdown()


def _gateway_call(bank: list[str], shop: list[str]) -> Request:
    number, kind = random.randrange(10_000), random.random()
    if kind < 0.15:
        return request(f"GET /shop/shops/s{number}/orders?page=2", key=random.choice(shop), expected="done")
    if kind < 0.35:
        return request(f"POST /shop/orders/{number}/notes", {"text": "Late"}, key=random.choice(shop), expected="done")
    if kind < 0.4:
        form = {"name": f"Spring sale #{number}", "percent": "15"}
        headers = {"Idempotency-Key": str(uuid.uuid4())}
        return request("POST /shop/coupons", form=form, key=random.choice(shop), headers=headers, expected="done")

    arguments: dict[str, object] = {"invoice": f"INV-{number}", "cents": number}
    if random.random() < 0.3:
        arguments["payee"] = {"name": "Acme", "country": "FR"}

    method = "tools/call"
    params = {"name": "pay", "arguments": arguments}
    headers = {"Accept": "application/json, text/event-stream", "MCP-Protocol-Version": OLDER_VERSION}
    if kind < 0.7:
        params |= {"_meta": META}
        headers |= {"MCP-Protocol-Version": VERSION, "Mcp-Method": method, "Mcp-Name": "pay"}
    body = {"jsonrpc": "2.0", "id": number, "method": method, "params": params}
    return request("POST /bank/mcp", body, key=random.choice(bank), headers=headers, expected="done")


def _tools(binary: Path, directory: Path, share: float) -> None:
    """Trains the no-op server, the ceiling and the load generator, with as much variety as a node gets."""

    def scopes() -> list[str]:
        return [f"{random.choice(AREAS)}.{it}" for it in random.sample(ACTIONS, random.randint(1, 3))]

    def verification() -> dict[str, object]:
        conditions = {"target_service": "https://crm.corp.example", "required_scope": scopes(), "environment": "live"}
        fields = [*conditions.items(), ("organization_id", uuid.uuid4().hex)]
        return {"token": uuid.uuid4().hex * random.randint(12, 20), **dict(random.sample(fields, random.randint(0, 4)))}

    def token_request() -> dict[str, object]:
        return {"agent_id": uuid.uuid4().hex, "scope": scopes(), **random.choice([{}, {"ttl": 120}])}

    headers = [("content-type", "application/json"), ("cache-control", "no-store"), ("x-request-id", uuid.uuid4().hex)]
    (directory / "response").write_text(json.dumps({"headers": headers, "body": json.dumps(verification())}))
    servers = [
        (["noop", f"--answer={directory}/response"], "/v1/tokens/verify", verification, 200, 700_000, 48),
        (["ceiling", f"--directory={directory}/ceiling"], "/v1/tokens", token_request, 201, 160_000, 160),
    ]
    for arguments, path, body, status, count, clients in servers:
        port, count = free_port(), max(10, round(count * share))
        extra = {"Idempotency-Key": str(uuid.uuid4()), "AuthRAI-Min-Index": "1"} if body is token_request else {}
        pool = [
            request(f"POST {path}", body(), key="k" * 57, headers=extra, status=status)
            for _ in range(min(count, POOL_MAX))
        ]
        with _serving([binary, *arguments, f"--listen=127.0.0.1:{port}"], directory / "log", port):
            _phase(arguments[0], Lane(port, random.choices(pool, k=count), clients))
            _phase(f"{arguments[0]}, one client", Lane(port, random.choices(pool, k=count // 10), 1))
            file = wrk.RequestFile.write(directory / "requests", [pool[0].raw])
            report = result(Client(binary).start(port, file, connections=clients, seconds=600, count=count // 4))
            if set(report.statuses) != {status} or report.errors:
                raise RuntimeError(f"the load generator got {report.statuses} and {report.errors} errors")


def main() -> None:
    """Runs the training for one binary."""
    workloads = {"authrai": [_one_node, _three_nodes], "authrai-bench": [_tools]}
    parser = argparse.ArgumentParser(description="Runs the workload that scripts/optimize profiles.")
    parser.add_argument("name", choices=workloads)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--share", type=float, default=1, help="run this fraction, such as 0.01 for a smoke test")
    arguments = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    random.seed(0)
    with tempfile.TemporaryDirectory() as directory:
        try:
            for workload in workloads[arguments.name]:
                workload(arguments.binary.resolve(), Path(directory), arguments.share)
        except Exception:
            for log in filter(Path.is_file, sorted(Path(directory).rglob("*log"))):
                say(f"{log.relative_to(directory)} ends with:\n{log.read_text(errors='replace')[-1_500:]}")
            raise
    say("trained")


if __name__ == "__main__":
    main()
