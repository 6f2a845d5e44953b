"""The speed of issuing tokens, next to etcd's puts. Both sync every write before they answer.

The servers and the load share all processors of the machine.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial

import wrk
from disk import sync_note
from etcd import Etcd, cluster
from figures import Row, Spread, Unit, beside, repeat
from progress import say
from session import Session
from store import FULL
from wrk import RequestFile

CONNECTIONS = 256
SECONDS = 4
TIMES = 3
NO_ETCD = "`--peers` adds the comparison with etcd."


@dataclass(frozen=True)
class _Place:
    """A node to measure, with the member of etcd that has the same role."""

    name: str
    port: int
    member: Callable[[Etcd], str]


def one_node(session: Session) -> list[Row]:
    """Measures a node alone."""
    node, tenant = session.small
    node.running_on(None)
    place = _Place("one node", node.port, lambda etcd: etcd.leader)
    return _measure(session, 1, [place], tenant.issue)


def three_nodes(session: Session) -> list[Row]:
    """Measures a cluster of three nodes, at its leader and at another node."""
    nodes, tenant = session.cluster
    places = [
        _Place("three nodes, at the leader", nodes.port, lambda etcd: etcd.leader),
        _Place("three nodes, at a follower", nodes.follower_port, lambda etcd: etcd.follower),
    ]
    return _measure(session, 3, places, tenant.issue)


def with_many_events(session: Session) -> list[Row]:
    """Measures a node with 1.2 million events and live tokens."""
    session.large.tenant.fill(FULL)
    return [beside_empty(session, "1.2 M")]


def beside_empty(session: Session, events: str) -> Row:
    """Measures the node with many events next to one with few."""
    large, (small, tenant) = session.large, session.small
    pairs = [(large.node, large.tenant), (small, tenant)]
    for node, _ in pairs:
        node.running_on(None)
    say("issuing tokens with many events in the store")
    runs = [partial(_rate, node.port, tenant.issue) for node, tenant in pairs]
    rates = repeat(TIMES, *runs)
    sides = Spread(rates[0], Unit.PER_SECOND), Spread(rates[1], Unit.PER_SECOND)
    notes = [sync_note(session.directory)]
    what = f"Issue with {events} events; beside: an empty store"
    return beside(what, sides, ("≥", 0.9), notes)


def _rate(port: int, requests: RequestFile) -> float:
    return wrk.load(port, requests, connections=CONNECTIONS, seconds=SECONDS).rate


def _measure(session: Session, members: int, places: list[_Place], requests: RequestFile) -> list[Row]:
    rows = []
    with ExitStack() as stack:
        etcd = None
        if session.peers:
            directory = session.directory / f"etcd-{members}"
            etcd = stack.enter_context(cluster(session.peers, directory, members))
        for place in places:
            say(f"issuing tokens: {place.name}")
            rows += _at(session, place, requests, etcd)
    return rows


def _at(session: Session, place: _Place, requests: RequestFile, etcd: Etcd | None) -> list[Row]:
    """Measures with many connections and with one."""
    rows = []
    for connections in (CONNECTIONS, 1):
        ours, theirs = [], []
        for _ in range(TIMES):
            ours.append(wrk.load(place.port, requests, connections=connections, seconds=SECONDS))
            if etcd:
                theirs.append(etcd.put(place.member(etcd), clients=connections, seconds=SECONDS))
        notes = [sync_note(session.directory)]
        if not etcd:
            notes.append(NO_ETCD)
        p50 = (
            Spread([run.p50_ms for run in ours], Unit.MILLISECONDS),
            Spread([run.p50_ms for run in theirs], Unit.MILLISECONDS),
        )
        if connections == 1:
            rows.append(beside(f"Issue, {place.name}, one client, p50", p50, ("≤", 1), notes))
        else:
            rates = (
                Spread([run.rate for run in ours], Unit.PER_SECOND),
                Spread([run.rate for run in theirs], Unit.PER_SECOND),
            )
            name = f"Issue, {place.name}, {connections} clients"
            rows.append(beside(name, rates, ("≥", 1), notes))
            rows.append(beside(f"{name}, p50", p50, None))
    return rows
