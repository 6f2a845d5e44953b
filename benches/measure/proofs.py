"""The response time of a receipt and of a consistency proof in a long audit log."""

from __future__ import annotations

import random
from collections.abc import Iterable

import wrk
from figures import Row, Spread, Unit, goal, limited
from progress import say
from session import Session
from store import FULL

#: Requests for distinct events, whose blocks far exceed a node's caches.
REQUESTS = 20_000
SECONDS = 2
TIMES = 3
MAX_MS = 5


def with_many_events(session: Session) -> list[Row]:
    """Measures a node with 1.2 million events."""
    session.large.tenant.fill(FULL)
    return times(session, "1.2 M")


def times(session: Session, events: str) -> list[Row]:
    """Measures proofs for random events of the large node, each under its newest checkpoint."""
    size = session.large.tenant.events()
    seqs = [random.randint(1, size) for _ in range(REQUESTS)]
    return [
        _row(session, f"Receipt, {events} events, p50", (f"proof?seq={seq}" for seq in seqs)),
        _row(
            session, f"Consistency proof, {events} events, p50", (f"consistency?from={seq}&to={size}" for seq in seqs)
        ),
    ]


def _row(session: Session, what: str, queries: Iterable[str]) -> Row:
    say(what)
    node, key = session.large.node, session.large.tenant.api.key
    node.running_on(None)
    requests = wrk.RequestFile.write(session.directory / "proofs", (wrk.get(f"/v1/audit/{it}", key) for it in queries))
    runs = [wrk.load(node.port, requests, connections=1, seconds=SECONDS) for _ in range(TIMES)]
    notes = [f"One connection, random events; p99 {max(run.p99_ms for run in runs):.1f} ms."]
    return goal(limited(what, Spread([run.p50_ms for run in runs], Unit.MILLISECONDS), MAX_MS, notes))
