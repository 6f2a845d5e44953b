"""Leases, elections, verdicts and revocations in a cluster of three nodes, while clients overload one of them."""

from __future__ import annotations

import math
import resource
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from ipaddress import IPv4Address
from itertools import product

import calls
import cpu_quota
import probes
import traffic
from client import Report, result
from figures import Row, Spread, Unit, limited
from loads import LOADS, TOKENS, Load
from node import Api, Node
from probes import REVOCATIONS_PER_SECOND, VERIFICATIONS_PER_SECOND, Sample
from progress import say
from session import Session
from tenant import Tenant
from voters import NODES, Voters
from wrk import RequestFile

AGENTS = 200
CONNECTIONS = 256, 2_000, 4_000
#: Each node's CPU quota, in cores.
QUOTAS = {"full": None, "half": 0.5}
SECONDS = 10
REVOCATION_P99_MAX_MS = 1_000
#: How long a node may take to join, or to recover from a load.
READY_MAX_S = 60


@dataclass(frozen=True)
class _Case:
    load: str
    role: str
    connections: int
    quota: str

    def __str__(self) -> str:
        return f"{self.load}/{self.role}/{self.connections}/{self.quota}"


_CASES = [_Case(*fields) for fields in product(LOADS, ("leader", "follower"), CONNECTIONS, QUOTAS)]
CASES = [str(case) for case in _CASES]


def measure(session: Session) -> Iterator[Row]:
    """Measures the selected cases, on one cluster per quota."""
    _, open_files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (open_files_max, open_files_max))

    selected = [case for case in _CASES if session.selection.includes(str(case))]
    if not session.selection.patterns and not session.full:
        selected = [case for case in selected if case.connections == max(CONNECTIONS)]

    for quota in QUOTAS:
        cases = [case for case in selected if case.quota == quota]
        if not cases:
            continue

        with _start(session, quota) as voters:
            cluster = _Cluster(session, voters)
            for case in cases:
                yield from cluster.measure(case)


@contextmanager
def _start(session: Session, quota: str) -> Iterator[Voters]:
    say("starting a cluster of three nodes")
    cores = QUOTAS[quota]
    with ExitStack() as stack:
        first, *others = [stack.enter_context(cpu_quota.wrapper(cores)) if cores else [] for _ in range(NODES)]
        voters = Voters(session.binary, session.directory / f"overloaded-{quota}", distant=False)
        stack.callback(voters.stop)

        voters.first.start(wrapper=first)
        for wrapper in others:
            voters.join(READY_MAX_S, wrapper)
        yield voters


class _Cluster:
    """Three voters, and one organization that sends both the load and the probes."""

    def __init__(self, session: Session, voters: Voters) -> None:
        self._session = session
        self._voters = voters
        self._seconds = session.selection.seconds or SECONDS
        self._source = IPv4Address("127.0.1.0")

        self._tenant = Tenant(voters.first, session.client, agents=AGENTS)
        self._tenant.fill(TOKENS)
        self._tenant.api.call("POST", "/v1/policies", {"name": "refunds", "rules": [calls.APPROVAL_RULE]})

    def measure(self, case: _Case) -> Iterator[Row]:
        """Sends one load, and probes the cluster for as long as it lasts."""
        valid = list(self._tenant.tokens(VERIFICATIONS_PER_SECOND)) * self._seconds
        revocable = self._new_tokens(REVOCATIONS_PER_SECOND * self._seconds)
        term = self._term_when_ready()

        nodes = self._voters.nodes
        loaded = self._node_with(case.role)
        idle = [node for node in nodes if node is not loaded]
        anonymous = [Api(node.port, timeout_s=probes.TIMEOUT_S) for node in idle]
        authorized = [Api(node.port, self._tenant.api.key, timeout_s=probes.TIMEOUT_S) for node in idle]
        requests = self._checked_requests(LOADS[case.load], loaded)

        say(f"{case}: {self._seconds} s of load")
        load = self._start_load(loaded, requests, case.connections)
        end = time.monotonic() + self._seconds
        with ThreadPoolExecutor(NODES + 3) as threads:
            readiness = [threads.submit(probes.reports_lost_lease, node, end) for node in nodes]
            members = threads.submit(probes.members_without_lease, idle[0], end)
            verdicts = threads.submit(probes.at_rate, VERIFICATIONS_PER_SECOND, probes.verify, anonymous, valid)
            revocations = threads.submit(probes.at_rate, REVOCATIONS_PER_SECOND, probes.revoke, authorized, revocable)
            report = result(load)

        lost = members.result() | {node_id for node_id, failed in enumerate(readiness, 1) if failed.result()}
        yield _rate(case, report)
        yield _verdicts(case, verdicts.result())
        yield _revocations(case, revocations.result())
        yield limited(f"{case}: nodes that lost their lease", Spread([len(lost)], Unit.COUNT), 0)
        yield limited(f"{case}: elections", Spread([self._term_when_ready() - term], Unit.COUNT), 0)

    def _start_load(self, node: Node, requests: RequestFile, connections: int) -> subprocess.Popen[str]:
        """Starts the load generator, and returns once it begins to send."""
        # A new address inherits neither the previous load's penalties nor its ports in TIME_WAIT.
        self._source += 1
        times = self._session.directory / "load-times"
        load = self._session.client.start(
            node.port, requests, connections=connections, seconds=self._seconds, source=str(self._source), times=times
        )

        # The generator creates this file after reading the requests, which can take seconds.
        while load.poll() is None and not times.exists():
            time.sleep(0.005)
        times.unlink(missing_ok=True)
        return load

    def _node_with(self, role: str) -> Node:
        leader = self._voters.leader()
        if role == "leader":
            return leader
        return next(node for node in self._voters.nodes if node is not leader)

    def _new_tokens(self, count: int) -> list[str]:
        tokens: list[str] = []
        raw = next(self._tenant.plain_requests().read())
        request = traffic.Request(raw, 201, b"", lambda issued: tokens.append(issued["token"]))
        traffic.send(traffic.Lane(self._voters.first.port, [request] * count, count))
        return tokens

    def _checked_requests(self, load: Load, node: Node) -> RequestFile:
        """Writes the requests and tries one, so that a change to the API cannot turn them into cheap errors."""
        requests = RequestFile.write(self._session.directory / "load", load.requests(self._tenant))
        first = traffic.Request(next(requests.read()), load.status, load.expected, None)
        traffic.send(traffic.Lane(node.port, [first], 1))
        return requests

    def _term_when_ready(self) -> int:
        """Waits until every node is ready, and returns the highest Raft term."""
        nodes = self._voters.nodes
        deadline = time.monotonic() + READY_MAX_S
        while time.monotonic() < deadline:
            with suppress(*probes.FAILURES):
                for node in nodes:
                    Api(node.port).call("GET", "/readyz")
                return max(node.operator.call("GET", "/v1/cluster")["term"] for node in nodes)
            time.sleep(probes.LEASE_POLL_S)

        logs = [node.process.last_line() for node in nodes if node.process]
        raise RuntimeError(f"the cluster is not ready after {READY_MAX_S} s. The nodes' logs end with: {logs}")


def _rate(case: _Case, report: Report) -> Row:
    status = LOADS[case.load].status
    rate = Spread([report.statuses.get(status, 0) / report.seconds], Unit.PER_SECOND)
    responses = ", ".join(f"{count:,} × {code}" for code, count in report.statuses.items())
    note = f"Responses: {responses or 'none'}; {report.errors:,} broken connections."

    # Without any response, the load may never have reached the node.
    met = None if report.statuses else False
    return Row(f"{case}: {status}s from the loaded node", rate, met=met, notes=[note])


def _verdicts(case: _Case, samples: list[Sample]) -> Row:
    valid = sum(sample.succeeded for sample in samples)
    share = Spread([100 * valid / len(samples)], Unit.PERCENT)
    return Row(f"{case}: verdicts at the idle nodes", share, target="100 %", met=valid == len(samples))


def _revocations(case: _Case, samples: list[Sample]) -> Row:
    times_ms = sorted(sample.seconds * 1_000 for sample in samples)
    p99 = Spread([times_ms[math.ceil(0.99 * len(times_ms)) - 1]], Unit.MILLISECONDS)
    row = limited(f"{case}: p99 of revocations at the idle nodes", p99, REVOCATION_P99_MAX_MS)

    if failed := sum(not sample.succeeded for sample in samples):
        row.met = False
        row.notes.append(f"{failed} of {len(samples)} were not acknowledged.")
    return row
