"""Tool calls: how fast they are decided, also beside a caller with huge arguments."""

from __future__ import annotations

import json
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from http.client import HTTPConnection
from threading import Event
from uuid import uuid4

import issue
import wrk
from disk import sync_note
from figures import Row, Spread, Unit, compared, goal, repeat
from node import Node
from progress import say
from session import Session
from tenant import AGENTS, SCOPE, TARGET, Tenant, resource_name
from wrk import RequestFile

TIMES = 5
ARGUMENTS = {"order": 8, "cents": 4_900, "reason": "Damaged in transit"}
APPROVAL_RULE = {"effect": "require_approval", "tools": ["refund"], "condition": "call.arguments.cents > 10000"}
RULES = [
    APPROVAL_RULE,
    {
        "effect": "throttle",
        "name": "daily-refunds",
        "resources": [resource_name(TARGET)],
        "tools": ["refund"],
        "per": "agent",
        "cost": "call.arguments.cents",
        "limit": 10**12,
        "window_seconds": 86_400,
    },
]
#: Like `RULES`, with a test of a URL's host, and a denial of tokens that each call must pass.
HOST_RULES = [
    {**APPROVAL_RULE, "condition": "call.arguments.cents > 10000 || !call.arguments.url.hasHost('*.shop.example')"},
    {"effect": "deny", "scopes": SCOPE[:1], "condition": "agent.owner == 'contractors'"},
    *RULES[1:],
]
HOST_ARGUMENTS = {"order": 8, "cents": 4_900, "url": "https://www.shop.example/orders/8?tab=refunds"}
#: Nearly an environment's whole quota of steps, spent on the slowest regular expression that a condition may have.
COSTLIEST_RULES = [
    {"effect": "deny", "tools": ["*"], "condition": f"call.arguments.reason.matches('(?:a?){{43}}a{{43}}[0-9]{end}')"}
    for end in "abcdefghijklmnopqrstuvwx"
]
#: The longest string that one of those rules searches, beside values that fill the rest of a 1 MiB request.
MAXIMAL_ARGUMENTS = {"cents": 1, "reason": "a" * 110_000, "rows": [{"n": 0}] * 20_000, "padding": "x" * 770_000}
#: Heavy calls run on threads of their own. The shorter string just fails to count as heavy.
HEAVY_ARGUMENTS = {
    "1 MiB": MAXIMAL_ARGUMENTS,
    "650-byte": {"cents": 1, "reason": "a" * 650},
}
#: The number of such calls that one caller keeps in flight.
HEAVY_CONNECTIONS = 8


def refund(tenant: Tenant) -> dict[str, object]:
    """Returns the body of a call that `RULES` admit."""
    return {
        "tool": "refund",
        "arguments": ARGUMENTS,
        "target_service": TARGET,
        "required_scope": SCOPE[:1],
        "environment": "live",
        "organization_id": tenant.id,
        "attempt_id": wrk.UNIQUE,
    }


class Callers:
    """An organization with call rules, in which each agent has a token."""

    def __init__(self, session: Session, node: Node, rules: Sequence[object] = RULES) -> None:
        self._port = node.port
        self._tenant = Tenant(node, session.client, "callers")
        self._tenant.fill(AGENTS)
        self._tenant.api.call("POST", "/v1/policies", {"name": "refunds", "rules": rules})
        self._body = refund(self._tenant)
        self._heavy_token, *tokens = self._tenant.tokens(AGENTS)
        requests = (wrk.post("/v1/calls", self._body, token) for token in tokens)
        self.requests = RequestFile.write(node.directory / "calls", requests)

    def rate(self, connections: int, seconds: int) -> float:
        """Returns the calls per second. Fails unless each was admitted anew, since denials and retries get 200 too."""
        before = self._admitted()
        load = wrk.load(self._port, self.requests, connections=connections, seconds=seconds)
        if (admitted := self._admitted() - before) < load.requests:
            raise RuntimeError(f"only {admitted} of {load.requests} calls were admitted")
        return load.rate

    def rate_beside_heavy_caller(self, arguments: object, connections: int, seconds: int) -> float:
        """Like `rate`, while another agent of the organization sends `arguments`."""
        done = Event()
        with ThreadPoolExecutor(HEAVY_CONNECTIONS) as threads:
            floods = [threads.submit(self._flood, arguments, done) for _ in range(HEAVY_CONNECTIONS)]
            try:
                rate = self.rate(connections, seconds)
            finally:
                done.set()

        if not sum(flood.result() for flood in floods):
            raise RuntimeError("no call of the heavy caller was evaluated")
        return rate

    def _flood(self, arguments: object, done: Event) -> int:
        """Sends calls until `done`, and returns how many were evaluated. The node may shed others with a 429."""
        body = json.dumps({**self._body, "arguments": arguments}, separators=(",", ":")).encode()
        placeholder = wrk.UNIQUE.encode()
        headers = {"Authorization": f"Bearer {self._heavy_token}", "Content-Type": "application/json"}

        evaluated = 0
        while not done.is_set():
            with closing(HTTPConnection("127.0.0.1", self._port, timeout=120)) as connection:
                try:
                    connection.request("POST", "/v1/calls", body.replace(placeholder, uuid4().hex.encode()), headers)
                    response = connection.getresponse().read()
                    evaluated += b"steps for all rules of one call" in response or b'"allowed"' in response
                except ConnectionError:
                    # A node that sheds a request does not read its body.
                    continue
        return evaluated

    def _admitted(self) -> int:
        return int(self._tenant.api.call("GET", "/v1/billing")["usage"]["tokens_this_month"])


def versus_issue(session: Session) -> list[Row]:
    """Compares calls with the token requests of an organization that has no call rules, on the same node."""
    say("deciding calls and issuing tokens")
    node = session.node("calls")
    node.start()
    callers, tenant = Callers(session, node), Tenant(node, session.client)
    calls, tokens = repeat(
        TIMES,
        partial(callers.rate, issue.CONNECTIONS, issue.SECONDS),
        partial(issue.rate, node.port, tenant.issue),
    )
    node.stop()
    sides = Spread(calls, Unit.PER_SECOND), Spread(tokens, Unit.PER_SECOND)
    what = f"Calls with a condition and a budget, {issue.CONNECTIONS} clients vs. issue"
    return [goal(compared(what, sides, ("≥", 1), [sync_note(session.directory)]))]


def beside_heavy_caller(session: Session) -> list[Row]:
    """Compares an organization's small calls with and without one of its agents sending maximal arguments."""
    say("deciding calls beside a caller with maximal arguments")
    node = session.node("heavy-calls")
    node.start()
    callers = Callers(session, node, [*RULES, *COSTLIEST_RULES])

    rows = []
    for size, arguments in HEAVY_ARGUMENTS.items():
        for connections in (4, issue.CONNECTIONS):
            beside, alone = repeat(
                TIMES,
                partial(callers.rate_beside_heavy_caller, arguments, connections, issue.SECONDS),
                partial(callers.rate, connections, issue.SECONDS),
            )
            sides = Spread(beside, Unit.PER_SECOND), Spread(alone, Unit.PER_SECOND)
            what = f"Calls under the costliest rules, {connections} clients, beside {size} calls vs. alone"
            rows.append(compared(what, sides, ("≥", 0.5)))

    node.stop()
    return rows
