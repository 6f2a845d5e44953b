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
from figures import Row, Spread, Unit, compared, goal, limited, repeat
from node import Node
from progress import say
from session import Session
from tenant import Tenant
from wrk import RequestFile, post

NODE_CORE, CLIENT_CORE = "0", "1"
ORGANIZATIONS = 4
#: The number of connections at which a node reaches its peak rate.
CAPACITY_CONNECTIONS = 256
CONNECTIONS = 2_048
#: The request rate, as a multiple of the peak rate.
EXCESS = 4
SECONDS, SECONDS_FULL = 30, 600
#: Seconds until the first memory measurement. In a full run, the first token records have been deleted by then.
WARM_UP_S, WARM_UP_FULL_S = 3, 180
VERIFY_CONNECTIONS = 64
VERIFY_SECONDS = 4
VERIFY_TIMES = 4
TOKENS = 20_000
#: The fraction of the peak rate at which a node counts as recovered.
RECOVERED = 0.8
INTERVAL_S = 0.1


@dataclass(frozen=True)
class _Target:
    """A node, and requests from several organizations."""

    client: Client
    node: Node
    requests: RequestFile

    def start(self, connections: int, seconds: float, rate: float | None = None) -> subprocess.Popen[str]:
        """Starts requesting tokens."""
        return self.client.start(
            self.node.port,
            self.requests,
            connections=connections,
            seconds=seconds,
            rate=rate,
            cores=CLIENT_CORE,
        )


def issue(session: Session) -> list[Row]:
    """Requests four times as many tokens as the node can issue, and verifies others meanwhile."""
    node, tenant = session.small
    tenant.fill(TOKENS)
    valid = tenant.verifications(TOKENS)
    tenants = [tenant, *(Tenant(node, session.client, f"org{n}") for n in range(1, ORGANIZATIONS))]
    requests = RequestFile.write(session.directory / "overload", _in_turn(tenants))
    process = node.running_on(NODE_CORE)
    target = _Target(session.client, node, requests)
    capacity = result(target.start(CAPACITY_CONNECTIONS, 5))
    rate = capacity.accepted_count / capacity.seconds
    quiet = [_verify(node, valid) for _ in range(VERIFY_TIMES)]
    seconds, warm_up = (SECONDS_FULL, WARM_UP_FULL_S) if session.full else (SECONDS, WARM_UP_S)
    say(f"requesting {EXCESS * rate:,.0f} tokens per second for {seconds} s")
    flood = target.start(CONNECTIONS, seconds, EXCESS * rate)
    time.sleep(warm_up)
    memory = process.resident_bytes()
    loaded = [_verify(node, valid) for _ in range(VERIFY_TIMES)]
    overload = result(flood)
    growth = (process.resident_bytes() - memory) / 1e6
    after = result(target.start(CAPACITY_CONNECTIONS, 4))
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
        limited("Overload: time to recover", _recovery(after, rate), 1),
        Row(
            "Overload: growth of memory",
            Spread([growth], Unit.MEGABYTES),
            notes=[f"From second {warm_up} to {seconds}, with the records of all new tokens."],
        ),
    ]


def forged(session: Session) -> list[Row]:
    """Sends tokens with invalid signatures over as many connections as the valid tokens use."""
    node, tenant = session.small
    tenant.fill(TOKENS)
    valid = tenant.verifications(TOKENS)
    wrong = (post("/v1/tokens/verify", {"token": forge(token)}) for token in tenant.tokens(TOKENS))
    requests = RequestFile.write(session.directory / "forged", wrong)
    node.running_on(NODE_CORE)
    target = _Target(session.client, node, requests)

    def flooded() -> float:
        flood = target.start(VERIFY_CONNECTIONS, VERIFY_SECONDS + 2)
        time.sleep(1)
        rate = _verify(node, valid)
        result(flood)
        return rate

    say("sending forged tokens")
    loaded, quiet = repeat(VERIFY_TIMES, flooded, lambda: _verify(node, valid))
    sides = Spread(loaded, Unit.PER_SECOND), Spread(quiet, Unit.PER_SECOND)
    notes = ["Well-signed tokens that were never issued need the signing key of a node, so only the tests send them."]
    what = "Flood of forged tokens: valid verifications vs. without it"
    return [compared(what, sides, ("≥", 0.5), notes)]


def _in_turn(tenants: list[Tenant]) -> Iterator[bytes]:
    """Interleaves the organizations' requests round-robin."""
    for requests in zip(*(tenant.issue.read() for tenant in tenants), strict=True):
        yield from requests


def forge(token: str) -> str:
    """Changes the first character of the signature."""
    signed, _, signature = token.rpartition(".")
    return f"{signed}.{'B' if signature[0] == 'A' else 'A'}{signature[1:]}"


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


def _recovery(after: Report, rate: float) -> Spread:
    """Returns the seconds until the node issues tokens at its usual speed."""
    usual = RECOVERED * rate * INTERVAL_S
    slow = next((n for n, count in enumerate(after.accepted) if count >= usual), len(after.accepted))
    return Spread([slow * INTERVAL_S], Unit.SECONDS)
