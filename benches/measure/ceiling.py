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
from process import Process, cpu_times, free_port, running, wait_for_port
from progress import say
from session import Session
from tenant import Tenant
from wrk import RequestFile

AGENTS = 200
CLIENTS = 256
SECONDS, SECONDS_FULL = 2, 10
#: The duration of a single-client run.
LONE_SECONDS = 1
TIMES = 3
NO_ETCD = "`--peers` adds the comparison with etcd."


@dataclass(frozen=True)
class _Http:
    """A server that issues tokens, and all of its processes."""

    port: int
    requests: RequestFile
    pids: Sequence[int]

    def run(self, clients: int, seconds: int) -> tuple[float, float]:
        """Returns the rate, and the median response time in milliseconds."""
        load = wrk.load(self.port, self.requests, connections=clients, seconds=seconds)
        return load.rate, load.p50_ms


@dataclass(frozen=True)
class _Member:
    """An etcd member, and the processes of all members."""

    etcd: Etcd
    url: str
    pids: Sequence[int]

    def run(self, clients: int, seconds: int) -> tuple[float, float]:
        """Returns the rate, and the median response time in milliseconds."""
        puts = self.etcd.put(self.url, clients=clients, seconds=seconds)
        return puts.rate, puts.p50_ms


@dataclass(frozen=True)
class _Runs:
    """One server's results. Empty if the server is not measured."""

    rate: Spread
    p50: Spread
    #: The server's CPU time per response.
    cost: Spread

    @classmethod
    def of(cls, results: list[tuple[float, float, float]]) -> _Runs:
        """Groups the runs' results into rates, response times and CPU times."""
        units = Unit.PER_SECOND, Unit.MILLISECONDS, Unit.MICROSECONDS
        return cls(*(Spread([result[at] for result in results], unit) for at, unit in enumerate(units)))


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
    with running(node.running_on(None)) as process, _etcd(session, 1) as etcd:
        tenant = Tenant(node, session.client, agents=AGENTS)
        by_key = _Http(node.port, tenant.plain_requests(), [process.pid])
        by_secret = _Http(node.port, tenant.client_credentials(), [process.pid])
        member = etcd and _Member(etcd, etcd.leader, etcd.pids)
        with serve(session, node.directory) as (minimal, port):
            least = _Http(port, by_key.requests, [minimal.pid])
            ceiling, ours, oauth, theirs = _in_turn([least, by_key, by_secret, member], CLIENTS, _seconds(session))
            lone_ceiling, lone, lone_theirs = _in_turn([least, by_key, member], 1, LONE_SECONDS)
    many = f"one node, {CLIENTS} clients"
    return [
        *_compare(f"Issue, {many}", "the ceiling", (ours, ceiling), 0.75),
        *_compare(f"`client_credentials`, {many}", "`POST /v1/tokens`", (oauth, ours), 0.9),
        compared("Issue, one node, one client, p50 vs. the ceiling", (lone.p50, lone_ceiling.p50), ("≤", 1.3)),
        # On one node, the ceiling itself is hardly faster than etcd.
        *_versus_etcd("one node", (ours, theirs), (lone, lone_theirs), None),
    ]


def _three_nodes(session: Session) -> list[Row]:
    nodes = session.cluster
    requests = Tenant(nodes, session.client, "issuing", AGENTS).plain_requests()
    rows = []
    with _etcd(session, 3) as etcd:
        places = {
            "three nodes, at the leader": (nodes.port, etcd and etcd.leader),
            "three nodes, at a follower": (nodes.follower_port, etcd and etcd.follower),
        }
        for place, (port, url) in places.items():
            say(f"issuing tokens: {place}")
            servers = [_Http(port, requests, nodes.pids), etcd and _Member(etcd, url, etcd.pids)]
            many = _in_turn(servers, CLIENTS, _seconds(session))
            rows += _versus_etcd(place, many, _in_turn(servers, 1, LONE_SECONDS), 1)
    return rows


def _seconds(session: Session) -> int:
    return session.selection.seconds or (SECONDS_FULL if session.full else SECONDS)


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


def _in_turn(servers: Sequence[_Http | _Member | None], clients: int, seconds: int) -> list[_Runs]:
    """Alternates between the servers, so that changes in machine speed affect them all."""
    results: list[list[tuple[float, float, float]]] = [[] for _ in servers]
    for _ in range(TIMES):
        for result, server in zip(results, servers, strict=True):
            if server:
                before = _cpu_seconds(server.pids)
                rate, p50_ms = server.run(clients, seconds)
                result.append((rate, p50_ms, (_cpu_seconds(server.pids) - before) / (rate * seconds) * 1e6))
    return [_Runs.of(result) for result in results]


def _cpu_seconds(pids: Sequence[int]) -> float:
    return sum(sum(cpu_times(pid)) for pid in pids)


def _compare(what: str, other: str, sides: Sequence[_Runs], least: float | None) -> list[Row]:
    """Returns the rate row, whose goal is `least` times the other rate, and the CPU time row."""
    ours, theirs = sides
    return [
        compared(f"{what} vs. {other}", (ours.rate, theirs.rate), ("≥", least) if least else None),
        compared(f"{what}, CPU time vs. {other}", (ours.cost, theirs.cost), None),
    ]


def _versus_etcd(place: str, many: Sequence[_Runs], lone: Sequence[_Runs], least: float | None) -> list[Row]:
    """Returns the rows that compare us with etcd, with many clients and with one."""
    what = f"Issue, {place}, {CLIENTS} clients"
    return [
        *_compare(what, "etcd", many, least),
        compared(f"{what}, p50 vs. etcd", (many[0].p50, many[1].p50), None),
        compared(f"Issue, {place}, one client, p50 vs. etcd", (lone[0].p50, lone[1].p50), ("≤", 1)),
    ]
