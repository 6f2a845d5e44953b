"""A node with a million live tokens: memory, disk usage, startup time and its longest list."""

from __future__ import annotations

import signal
import time

import wrk
from disk import settled_bytes
from figures import Row, Spread, Unit, goal, limited
from node import Node
from progress import say
from session import Session
from tenant import Tenant

MILLION = 1_000_000
#: The number of tokens and events at which startup and disk are measured.
FULL = 1_200_000
#: Seconds until a node has released the memory that it needed only under load.
CALM_S = 5
STARTS = 3
#: Seconds of load before a kill.
LOAD_S = 4
#: Seconds for which a node keeps the record of an expired token.
RECORD_KEPT_S = 60


def memory(session: Session) -> list[Row]:
    """Measures the memory of the whole process: without data, and at its peak while it issues a million tokens."""
    large = session.large
    if large.tenant.count > MILLION:
        raise RuntimeError("the store already has more tokens; measure `memory` before other rows")
    large.tenant.fill(MILLION)
    process = large.node.running_on(None)
    peak, empty, tokens = process.peak_bytes(), large.empty_resident_bytes, large.tenant.count
    time.sleep(CALM_S)
    notes = [
        f"The growth of the process that issued the tokens, from {empty / 1e6:,.0f} MB to its peak of "
        f"{peak / 1e6:,.0f} MB, with the agents, the indexes, the caches and the free memory of the allocator. "
        f"{CALM_S} s later: {(process.resident_bytes() - empty) / tokens:,.0f} B."
    ]
    return [
        limited("Memory of an empty node", Spread([large.empty_resident_bytes / 2**20], Unit.MEBIBYTES), 96),
        goal(limited("Memory per live token, at 1,000,000", Spread([(peak - empty) / tokens], Unit.BYTES), 400, notes)),
    ]


def disk(session: Session) -> list[Row]:
    """Measures disk usage per audit event."""
    large = session.large
    large.tenant.fill(FULL)
    size = settled_bytes(large.node.data) - large.empty_disk_bytes
    events = large.tenant.events()
    notes = [
        f"Growth of the data directory over {events:,} events. It includes the log, the snapshots and the indexes."
    ]
    return [limited("Disk per audit event", Spread([size / events], Unit.BYTES), 300, notes)]


def start(session: Session) -> list[Row]:
    """Measures the time from the start of a process until it serves."""
    large = session.large
    large.tenant.fill(FULL)
    return [_starts_after_stop(large.node), _starts_after_load(large.node, large.tenant)]


def _starts_after_stop(node: Node) -> Row:
    say("starting a node after a clean stop")
    seconds = []
    for _ in range(STARTS):
        node.stop()
        seconds.append(node.start())
    what = "Start to ready after a clean stop: 1.2 M events and live tokens"
    return goal(limited(what, Spread(seconds, Unit.SECONDS), 1.5))


def _starts_after_load(node: Node, tenant: Tenant) -> Row:
    """Measures starts that replay the log, because the node had no quiet time to write a snapshot."""
    say("starting a node that was killed under load")
    seconds = []
    for _ in range(STARTS):
        wrk.load(node.port, tenant.issue, connections=256, seconds=LOAD_S)
        node.stop(signal.SIGKILL)
        seconds.append(node.start())
    return goal(limited("Start to ready after SIGKILL under full load: the same", Spread(seconds, Unit.SECONDS), 1.5))


def offset(session: Session) -> list[Row]:
    """Measures a page from the end of a long list."""
    large = session.large
    large.tenant.fill(FULL)
    node, key = large.node, large.tenant.api.key
    node.running_on(None)
    page = wrk.RequestFile.write(session.directory / "page", [wrk.get("/v1/tokens?offset=900000", key)])
    runs = [wrk.load(node.port, page, connections=1, seconds=1) for _ in range(3)]
    times = Spread([run.p50_ms for run in runs], Unit.MILLISECONDS)
    notes = [f"One connection; p99 {max(run.p99_ms for run in runs):.1f} ms."]
    return [goal(limited("List of tokens with offset=900000, p50", times, 5, notes))]
