"""A node with many organizations of skewed sizes: its idle cost, issuing rate and disk usage."""

from __future__ import annotations

import statistics
import time
from collections.abc import Iterator
from functools import partial

from disk import occupied_bytes, settled_bytes, sync_note
from figures import Row, Spread, Unit, compared, goal, limited, repeat
from issue import SECONDS, rate
from node import Node
from progress import say
from session import Session
from store import CALM_S

IDLE_MAX_KB = 20
IDLE_MAX_PERCENT = 3
IDLE_S = 10
#: Seconds for the leader to read the oldest event of every chain, after a retention is set.
RETENTION_CALM_S = 8
JOIN_MAX_S = 120
RATE_MIN = 0.8
TIMES = 11
EVENT_MAX_BYTES = 300
SLED_MAX_MB = 200


def idle(session: Session) -> Iterator[Row]:
    """Measures organizations that issued one token each and then went idle."""
    shared, count = session.shared, session.scale.organizations
    node, empty = shared.voters.first, shared.empty_resident_bytes

    def kilobytes() -> float:
        return (node.running_on(None).resident_bytes() - empty) / count / 1_000

    time.sleep(CALM_S)
    notes = [f"The growth of the process that created them, from {empty / 1e6:,.0f} MB."]
    yield goal(
        limited(
            f"Memory per idle organization, of {count:,}", Spread([kilobytes()], Unit.KILOBYTES), IDLE_MAX_KB, notes
        )
    )
    with shared.voters.trial():
        yield limited("The same after a restart", Spread([kilobytes()], Unit.KILOBYTES), IDLE_MAX_KB)
        say("adding two voters")
        for _ in range(2):
            shared.voters.join(JOIN_MAX_S)
        time.sleep(CALM_S)
        what = f"CPU time of an idle leader of three, {count:,} organizations"
        yield _idle_time(what, shared.voters.leader())
        node.operator.call("PATCH", "/v1/cluster/settings", {"audit_retention": "30d", "confirm": True})
        time.sleep(RETENTION_CALM_S)
        yield _idle_time(f"{what}, with a retention", shared.voters.leader())


def _idle_time(what: str, node: Node) -> Row:
    process = node.running_on(None)
    before, begin = process.cpu_seconds(), time.monotonic()
    time.sleep(IDLE_S)
    percent = 100 * (process.cpu_seconds() - before) / (time.monotonic() - begin)
    return limited(what, Spread([percent], Unit.PERCENT), IDLE_MAX_PERCENT)


def issue(session: Session) -> list[Row]:
    """Measures the shared node and one with a single organization, in turn."""
    organizations, (small, tenant) = session.shared.organizations, session.small
    small.running_on(None)
    runs = partial(rate, organizations.node.port, organizations.issue), partial(rate, small.port, tenant.issue)
    say("issuing tokens for many organizations, and for one")
    # The first run compiles the policies.
    many, one = (rates[1:] for rates in repeat(1 + TIMES, *runs))
    organizations.tokens += round(statistics.mean(many) * SECONDS * TIMES)
    small.stop()
    what = f"Issue for {len(organizations.all):,} organizations vs. for one"
    sides = Spread(many, Unit.PER_SECOND), Spread(one, Unit.PER_SECOND)
    return [goal(compared(what, sides, ("≥", RATE_MIN), [sync_note(session.directory)]))]


def disk(session: Session) -> list[Row]:
    """Measures the whole data directory after short-lived tokens."""
    organizations = session.shared.organizations
    organizations.fill(session.scale.tokens)
    data = organizations.node.data
    size = settled_bytes(data, quiet_s=3, max_s=15)
    parts = {part.name: occupied_bytes(part) / 1e6 for part in sorted(data.iterdir()) if part.is_dir()}
    events = organizations.events()
    after = f"after {session.scale.tokens:,} short-lived tokens of {len(organizations.all):,} organizations"
    shown = ", ".join(f"`{name}/` {megabytes:,.0f} MB" for name, megabytes in parts.items() if megabytes >= 1)
    notes = [f"{events:,} events. The whole data directory has {size / 1e6:,.0f} MB: {shown}."]
    return [
        goal(limited(f"Disk per event {after}", Spread([size / events], Unit.BYTES), EVENT_MAX_BYTES, notes)),
        limited(f"Size of sled {after}", Spread([parts["store"]], Unit.MEGABYTES), SLED_MAX_MB),
    ]
