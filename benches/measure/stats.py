"""The response time of statistics over a long audit log with 10,000 agents."""

from __future__ import annotations

import time
from datetime import UTC, datetime, timedelta

from figures import Row, Spread, Unit, goal, limited
from progress import say
from session import Session
from store import FULL

TIMES = 9
MAX_MS = 100
FIRST_MAX_MS = 1_000
#: The number of events in the requested period.
EVENTS = 1_000_000


def with_many_events(session: Session) -> list[Row]:
    """Measures a node with 1.2 million events."""
    session.large.tenant.fill(FULL)
    return times(session, "1.2 M")


def times(session: Session, events: str) -> list[Row]:
    """Measures requests for a week that has the newest million events of the large node."""
    say(f"statistics with {events} events")
    tenant = session.large.tenant
    session.large.node.running_on(None)
    start = tenant.api.call("GET", f"/v1/audit?after_seq={tenant.events() - EVENTS}&limit=1")["data"][0]["at"]
    end = (datetime.now(UTC) + timedelta(days=7)).strftime("%Y-%m-%dT%H:%M:%SZ")

    def milliseconds(group_by: str) -> float:
        begin = time.monotonic()
        tenant.api.call("GET", f"/v1/stats?from={start}&to={end}&interval=3600&group_by={group_by}")
        return (time.monotonic() - begin) * 1_000

    what = f"Statistics of 1 M events in {events}"
    first = goal(
        limited(f"{what}, first request", Spread([milliseconds("agent")], Unit.MILLISECONDS), FIRST_MAX_MS, [])
    )
    return [first] + [
        goal(
            limited(f"{what}, by {by}", Spread([milliseconds(by) for _ in range(TIMES)], Unit.MILLISECONDS), MAX_MS, [])
        )
        for by in ("agent", "scope")
    ]
