"""A node that receives far more requests than it can handle.

The node gets one CPU, and all clients share the other.
"""

from __future__ import annotations

import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass

import wrk
from client import Client, Report, result
from disk import sync_note
from figures import Row, Spread, Unit, compared, goal
from node import Node
from progress import say
from session import Session
from tenant import Tenant
from wrk import RequestFile

NODE_CORE, CLIENT_CORE = "0", "1"
ORGANIZATIONS = 4
#: The number of connections at which a node reaches its peak rate.
CAPACITY_CONNECTIONS = 256
CONNECTIONS = 2_048
#: The request rate, as a multiple of the peak rate.
EXCESS = 4
SECONDS = 30
WARM_UP_S = 3
CAPACITY_SECONDS = 5
#: More requests than a node issues on one CPU in `CAPACITY_SECONDS`.
CAPACITY_REQUESTS = 300_000
VERIFY_CONNECTIONS = 64
VERIFY_SECONDS = 4
VERIFY_TIMES = 4
TOKENS = 20_000


@dataclass(frozen=True)
class _Target:
    """A node, and requests from several organizations."""

    client: Client
    node: Node
    requests: RequestFile

    def start(self, count: int, connections: int, seconds: float, rate: float | None = None) -> subprocess.Popen[str]:
        """Starts requesting tokens, with `count` distinct keys. Any further requests are retries."""
        requests = self.requests.expanded(count)
        return self.client.start(
            self.node.port, requests, connections=connections, seconds=seconds, rate=rate, cores=CLIENT_CORE
        )


def issue(session: Session) -> list[Row]:
    """Requests four times as many tokens as the node can issue, and verifies others meanwhile."""
    node, tenant = session.small
    tenant.fill(TOKENS)
    valid = tenant.verifications(TOKENS)
    tenants = [tenant, *(Tenant(node, session.client, f"org{n}") for n in range(1, ORGANIZATIONS))]
    requests = RequestFile.write(session.directory / "overload", _in_turn(tenants))
    node.running_on(NODE_CORE)
    target = _Target(session.client, node, requests)

    capacity = result(target.start(CAPACITY_REQUESTS, CAPACITY_CONNECTIONS, CAPACITY_SECONDS))
    rate = capacity.accepted_count / capacity.seconds
    quiet = [_verify(node, valid) for _ in range(VERIFY_TIMES)]

    say(f"requesting {EXCESS * rate:,.0f} tokens per second for {SECONDS} s")
    flood = target.start(round(EXCESS * rate * SECONDS), CONNECTIONS, SECONDS, EXCESS * rate)
    time.sleep(WARM_UP_S)
    loaded = [_verify(node, valid) for _ in range(VERIFY_TIMES)]
    overload = result(flood)

    rejections = _rejections(overload, rate)
    rejections.notes.append(sync_note(session.directory))
    return [
        rejections,
        goal(
            compared(
                "Overload: p99 of issued tokens vs. at the peak rate",
                (
                    Spread([overload.p99_ms], Unit.MILLISECONDS),
                    Spread([capacity.p99_ms], Unit.MILLISECONDS),
                ),
                ("≤", 4),
            )
        ),
        compared(
            "Overload: verifications vs. without it",
            (Spread(loaded, Unit.PER_SECOND), Spread(quiet, Unit.PER_SECOND)),
            ("≥", 0.6),
        ),
    ]


def _in_turn(tenants: list[Tenant]) -> Iterator[bytes]:
    """Interleaves the organizations' requests round-robin."""
    for requests in zip(*(tenant.issue.read() for tenant in tenants), strict=True):
        yield from requests


def _verify(node: Node, requests: RequestFile) -> float:
    """Returns the verification rate while the node does its other work."""
    return wrk.load(
        node.port,
        requests,
        connections=VERIFY_CONNECTIONS,
        seconds=VERIFY_SECONDS,
        cores=CLIENT_CORE,
    ).rate


def _rejections(overload: Report, rate: float) -> Row:
    """Returns the share of rejected requests. Every rejection must include `Retry-After`."""
    total = sum(overload.statuses.values())
    share = 100 * (total - overload.accepted_count) / total
    is_clean = not overload.errors and not set(overload.statuses) - {201, 429, 503}
    statuses = ", ".join(f"{count:,} × {status}" for status, count in overload.statuses.items())
    return Row(
        "Overload: share of rejected requests",
        Spread([share], Unit.PERCENT),
        target="all with Retry-After",
        # If a node rejects nothing, the response times show whether it should have.
        met=None if is_clean and not share else is_clean and not overload.without_retry_after,
        notes=[
            f"{ORGANIZATIONS} organizations with {CONNECTIONS:,} connections request "
            f"{EXCESS} × {rate:,.0f} tokens per second. Responses: {statuses}; "
            f"{overload.without_retry_after:,} without `Retry-After`; {overload.errors:,} broken "
            "connections."
        ],
    )
