"""Revocations and another tenant's verifications, while an agent and an unauthenticated client flood a node.

A real attacker does not use the node's CPUs, so the attackers here run at idle priority. In a control run, they flood a
second node instead, which shows how much the other tenant slows down merely because the machine is busy.
"""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress
from itertools import islice

import attacks
from client import result
from figures import Row, Spread, Unit, compared, goal, repeat
from node import Node
from process import running
from progress import say
from session import Session
from tenant import Tenant
from wrk import RequestFile

UNAUTHENTICATED, AGENT = "127.0.0.2", "127.0.0.3"
#: Failed authentications lock out an address, which would also block the agent's valid requests, so it uses two.
AGENT_FAILING = "127.0.0.4"
#: Connections per attack. The 1 MiB bodies of two attacks still fit within one address's share.
CONNECTIONS = 14
REVOCATIONS = 50
#: The other tenant's verifications per second, and its connections.
RATE, VERIFY_CONNECTIONS = 500, 16
SECONDS = 3
#: How long a flood runs before and after a measurement.
LEAD_S, TAIL_S = 1.5, 0.5
TIMES = 3


class _Other:
    """A tenant that verifies its tokens at a steady rate."""

    def __init__(self, session: Session, node: Node) -> None:
        self._session, self._node = session, node
        tenant = Tenant(node, session.client, "other", agents=1)
        tenant.fill(100)
        self._requests = tenant.verifications(100)

    def p99(self, meanwhile: Callable[[], None] = lambda: None) -> float:
        """Returns the p99 in milliseconds. Fails unless every response says that the token is valid."""
        save = self._node.directory / "verdicts"
        verifying = self._session.client.start(
            self._node.port, self._requests, connections=VERIFY_CONNECTIONS, seconds=SECONDS, rate=RATE, save=save
        )
        meanwhile()
        report = result(verifying)
        valid = sum(json.loads(line)["valid"] for line in save.read_bytes().splitlines())
        if not valid or valid < sum(report.statuses.values()) or report.errors:
            raise RuntimeError(f"{valid} valid verdicts among {report.statuses}; {report.errors} connections broke")
        return report.p99_ms


class _Flooded:
    """A node with a tenant on the `free` plan, whose agent is hostile."""

    def __init__(self, session: Session, node: Node) -> None:
        self._client, self._node = session.client, node
        self._tenant = tenant = Tenant(node, session.client, "flooded", agents=1)
        tenant.fill(1 + TIMES * REVOCATIONS)
        self._tokens = iter(list(tenant.tokens(tenant.count)))
        token = next(self._tokens)
        senders = {
            ("agent", AGENT): attacks.of_agent(tenant, token),
            ("agent", AGENT_FAILING): attacks.of_failing_agent(tenant, node.directory),
            ("unauthenticated", UNAUTHENTICATED): attacks.unauthenticated(tenant, token),
        }
        self._attacks = {
            f"{who}, {name}": (source, RequestFile.write(node.directory / f"attack {name}", requests))
            for (who, source), named in senders.items()
            for name, requests in named.items()
        }
        node.operator.call("PATCH", f"/v1/organizations/{tenant.id}", {"plan": "free"})
        #: The number of revocations that succeeded during each flood.
        self.revoked: list[int] = []

    def flood(self, other: _Other) -> float:
        """Floods this node while revoking tokens, and returns the other tenant's p99."""
        options = {"connections": CONNECTIONS, "seconds": LEAD_S + SECONDS + TAIL_S, "idle": True}
        end, done = time.monotonic() + options["seconds"], []
        with ExitStack() as stack:
            floods = {
                name: stack.enter_context(self._client.start(self._node.port, requests, source=source, **options))
                for name, (source, requests) in self._attacks.items()
            }
            time.sleep(LEAD_S)
            p99 = other.p99(lambda: done.extend(self._revoke(end)))
            for name, flood in floods.items():
                if not result(flood).statuses:
                    raise RuntimeError(f"an attack got no response: {name}")
        verdicts = (self._tenant.api.call("POST", attacks.VERIFY, {"token": token}) for token in done)
        self.revoked.append(sum(verdict.get("reason") == "revoked" for verdict in verdicts))
        # Let the node finish the attackers' backlog.
        time.sleep(TAIL_S)
        return p99

    def _revoke(self, end: float) -> Iterator[str]:
        """Tries each revocation once, and returns the tokens that were revoked before the flood ended."""
        begin = time.monotonic()
        for number, token in enumerate(islice(self._tokens, REVOCATIONS)):
            time.sleep(max(0, begin + number * (SECONDS - TAIL_S) / REVOCATIONS - time.monotonic()))
            with suppress(RuntimeError, OSError):
                self._tenant.api.call("POST", "/v1/tokens/revoke", {"token": token})
                if time.monotonic() < end:
                    yield token


def measure(session: Session) -> list[Row]:
    """Alternates between no flood, a flood on the same node, and a flood on a second node."""
    say("flooding a node as an agent and as an unauthenticated client")
    node, second = session.node("flooded"), session.node("control")
    with running(node.running_on(None)), running(second.running_on(None)):
        other, flooded, control = _Other(session, node), _Flooded(session, node), _Flooded(session, second)
        times = repeat(TIMES, other.p99, lambda: flooded.flood(other), lambda: control.flood(other))
    quiet, during, elsewhere = (Spread(p99, Unit.MILLISECONDS) for p99 in times)
    revoked, what = Spread(flooded.revoked, Unit.COUNT), "Flood: p99 of another tenant"
    return [
        Row(
            "Flood: revocations that succeed", revoked, target=f"{REVOCATIONS}", met=min(revoked.values) == REVOCATIONS
        ),
        goal(compared(f"{what} vs. before", (during, quiet), ("≤", 3))),
        goal(compared(f"{what}, with the flood at a second node vs. before", (elsewhere, quiet), None)),
    ]
