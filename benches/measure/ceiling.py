"""Issuing speed, compared with the ceiling and with etcd puts. All of them fsync a write before responding.

The ceiling is a server in `benches/tools` that only signs, chains, stores and syncs a token. The servers and the load
generator share all CPUs.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext
from dataclasses import dataclass
from pathlib import Path

import wrk
from disk import sync_note
from etcd import Etcd, cluster
from figures import Row, Spread, Unit, compared, goal
from process import Process, free_port, running, wait_for_port
from progress import say
from session import Session
from tenant import Tenant
from wrk import RequestFile

AGENTS = 200
CLIENTS = 256
SECONDS = 2
#: The duration of a single-client run.
LONE_SECONDS = 1
TIMES = 3
NO_ETCD = "`--peers` adds the comparison with etcd."


@dataclass(frozen=True)
class _Http:
    """A server that issues tokens."""

    port: int
    requests: RequestFile

    def run(self, clients: int, seconds: int) -> tuple[float, float]:
        """Returns the rate, and the median response time in milliseconds."""
        load = wrk.load(self.port, self.requests, connections=clients, seconds=seconds)
        return load.rate, load.p50_ms


@dataclass(frozen=True)
class _Runs:
    """One server's results. Empty if the server is not measured."""

    #: With many clients.
    rate: Spread
    #: With one client.
    p50: Spread


def issue(session: Session) -> list[Row]:
    """Measures one node, and then three."""
    rows = [*_one_node(session), *_three_nodes(session)]
    rows[0].notes.append(sync_note(session.directory))
    if not session.peers:
        rows[0].notes.append(NO_ETCD)
    return [goal(row) for row in rows]


def _one_node(session: Session) -> list[Row]:
    say("issuing tokens: one node")
    node = session.node("issuing")
    with running(node.running_on(None)), _etcd(session, 1) as etcd:
        requests = Tenant(node, session.client, agents=AGENTS).plain_requests()
        with serve(session, node.directory) as (_, port):
            ceiling, ours, theirs = _in_turn(session, [_Http(port, requests), _Http(node.port, requests), etcd])

    return [
        compared(f"Issue, one node, {CLIENTS} clients vs. the ceiling", (ours.rate, ceiling.rate), ("≥", 0.75)),
        compared("Issue, one node, one client, p50 vs. the ceiling", (ours.p50, ceiling.p50), ("≤", 1.3)),
        # On one node, the ceiling itself is hardly faster than etcd.
        *_versus_etcd("one node", ours, theirs, None),
    ]


def _three_nodes(session: Session) -> list[Row]:
    nodes = session.nodes("cluster", {})
    requests = Tenant(nodes, session.client, "issuing", AGENTS).plain_requests()
    say("issuing tokens: three nodes")
    with _etcd(session, 3) as etcd:
        ours, theirs = _in_turn(session, [_Http(nodes.port, requests), etcd])
    nodes.stop()
    return _versus_etcd("three nodes, at the leader", ours, theirs, ("≥", 1))


@contextmanager
def serve(session: Session, directory: Path, wrapper: Sequence[str] = ()) -> Iterator[tuple[Process, int]]:
    """Runs the ceiling server for the duration of the block, and yields its process and port."""
    port = free_port()
    command = [*wrapper, session.tools, "ceiling", f"--listen=127.0.0.1:{port}", f"--directory={directory}/ceiling"]
    with running(Process(command, directory / "ceiling.log")) as process:
        wait_for_port(process, port)
        yield process, port


def _etcd(session: Session, members: int) -> AbstractContextManager[Etcd | None]:
    """Runs etcd for the duration of the block, if other products are being measured."""
    if not session.peers:
        return nullcontext()
    return cluster(session.peers, session.directory / f"etcd-{members}", members)


def _in_turn(session: Session, servers: Sequence[_Http | Etcd | None]) -> list[_Runs]:
    """Alternates between the servers, so that changes in machine speed affect them all."""
    rates: list[list[float]] = [[] for _ in servers]
    times: list[list[float]] = [[] for _ in servers]
    measured = [(place, server) for place, server in enumerate(servers) if server]

    for place, server in measured * TIMES:
        rate, _ = server.run(CLIENTS, session.selection.seconds or SECONDS)
        rates[place].append(rate)

    for place, server in measured * TIMES:
        _, p50_ms = server.run(1, LONE_SECONDS)
        times[place].append(p50_ms)

    return [
        _Runs(Spread(rate, Unit.PER_SECOND), Spread(p50, Unit.MILLISECONDS))
        for rate, p50 in zip(rates, times, strict=True)
    ]


def _versus_etcd(place: str, ours: _Runs, theirs: _Runs, rate_goal: tuple[str, float] | None) -> list[Row]:
    """Returns the rows that compare us with etcd, with many clients and with one."""
    return [
        compared(f"Issue, {place}, {CLIENTS} clients vs. etcd", (ours.rate, theirs.rate), rate_goal),
        compared(f"Issue, {place}, one client, p50 vs. etcd", (ours.p50, theirs.p50), ("≤", 1)),
    ]
