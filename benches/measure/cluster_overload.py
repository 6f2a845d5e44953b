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
from functools import partial
from ipaddress import IPv4Address
from itertools import product

import calls
import cpu_quota
import probes
import traffic
from client import result
from figures import Row, Spread, Unit, limited
from loads import LOADS, TOKENS, Load
from node import Api, Node
from probes import REVOCATIONS_PER_SECOND, VERIFICATIONS_PER_SECOND, Sample
from progress import say
from session import Session
from tenant import LONG_TTL_S, Tenant
from voters import NODES, Voters
from wrk import RequestFile

AGENTS = 200
CONNECTIONS = 4_000
#: The number of distinct keys or attempts per second of load. Any further requests are retries.
DISTINCT_PER_SECOND = 30_000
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
    quota: str

    def __str__(self) -> str:
        return f"{self.load}/{self.role}/{self.quota}"


@dataclass(frozen=True)
class _Outcome:
    """What the probes saw during one case."""

    missing_verdicts: int
    missing_revocations: int
    revocation_p99_ms: float
    lost_leases: int
    elections: int


_CASES = [_Case(*fields) for fields in product(LOADS, ("leader", "follower"), QUOTAS)]
CASES = [str(case) for case in _CASES]


def measure(session: Session) -> list[Row]:
    """Measures the selected cases, on one cluster per quota, and returns the worst result of each probe."""
    _, open_files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (open_files_max, open_files_max))

    selected = [case for case in _CASES if session.selection.includes(str(case))]
    outcomes = {}
    for quota in QUOTAS:
        cases = [case for case in selected if case.quota == quota]
        if not cases:
            continue

        with _start(session, quota) as voters:
            cluster = _Cluster(session, voters)
            for case in cases:
                outcomes[case] = cluster.measure(case)
                say(f"{case}: {outcomes[case]}")

    def worst(what: str, field: str, unit: Unit, most: float) -> Row:
        values = {case: getattr(outcome, field) for case, outcome in outcomes.items()}
        notes = [f"{case}: {unit.text(value)}{unit.value}." for case, value in values.items() if value > most]
        name = f"Overloaded cluster, worst of {len(values)} cases: {what}"
        return limited(name, Spread([max(values.values())], unit), most, notes)

    return [
        worst("verifications without a verdict at the idle nodes", "missing_verdicts", Unit.COUNT, 0),
        worst("unacknowledged revocations at the idle nodes", "missing_revocations", Unit.COUNT, 0),
        worst("p99 of those revocations", "revocation_p99_ms", Unit.MILLISECONDS, REVOCATION_P99_MAX_MS),
        worst("nodes that lost their lease", "lost_leases", Unit.COUNT, 0),
        worst("elections", "elections", Unit.COUNT, 0),
    ]


@contextmanager
def _start(session: Session, quota: str) -> Iterator[Voters]:
    say("starting a cluster of three nodes")
    cores = QUOTAS[quota]
    with ExitStack() as stack:
        first, *others = [stack.enter_context(cpu_quota.wrapper(cores)) if cores else [] for _ in range(NODES)]
        voters = Voters(session.binary, session.directory / f"overloaded-{quota}")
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

    def measure(self, case: _Case) -> _Outcome:
        """Sends one load, and probes the cluster for as long as it lasts."""
        valid = list(self._tenant.tokens(VERIFICATIONS_PER_SECOND)) * self._seconds
        revocable = self._new_tokens(REVOCATIONS_PER_SECOND * self._seconds)
        term = self._term_when_ready()

        nodes = self._voters.nodes
        loaded = self._node_with(case.role)
        idle = [node for node in nodes if node is not loaded]
        anonymous = [Api(node.port, timeout_s=probes.TIMEOUT_S) for node in idle]
        authorized = [Api(node.port, self._tenant.api.key, timeout_s=probes.TIMEOUT_S) for node in idle]
        verify = partial(probes.verify, self._tenant.conditions)
        requests = self._checked_requests(LOADS[case.load], loaded)

        say(f"{case}: {self._seconds} s of load")
        load = self._start_load(loaded, requests)
        end = time.monotonic() + self._seconds
        with ThreadPoolExecutor(NODES + 3) as threads:
            readiness = [threads.submit(probes.reports_lost_lease, node, end) for node in nodes]
            members = threads.submit(probes.members_without_lease, idle[0], end)
            verdicts = threads.submit(probes.at_rate, VERIFICATIONS_PER_SECOND, verify, anonymous, valid)
            revocations = threads.submit(probes.at_rate, REVOCATIONS_PER_SECOND, probes.revoke, authorized, revocable)
            report = result(load)

        if not report.statuses:
            raise RuntimeError(f"{case}: the loaded node sent no response, so the load may never have reached it")

        lost = members.result() | {node_id for node_id, failed in enumerate(readiness, 1) if failed.result()}
        return _Outcome(
            missing_verdicts=_failures(verdicts.result()),
            missing_revocations=_failures(revocations.result()),
            revocation_p99_ms=_p99_ms(revocations.result()),
            lost_leases=len(lost),
            elections=self._term_when_ready() - term,
        )

    def _start_load(self, node: Node, requests: RequestFile) -> subprocess.Popen[str]:
        """Starts the load generator, and returns once it begins to send."""
        # A new address inherits neither the previous load's penalties nor its ports in TIME_WAIT.
        self._source += 1
        times = self._session.directory / "load-times"
        load = self._session.client.start(
            node.port, requests, connections=CONNECTIONS, seconds=self._seconds, source=str(self._source), times=times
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
        raw = next(self._tenant.issue_requests(LONG_TTL_S, with_key=False).read())
        request = traffic.Request(raw, 201, b"", lambda issued: tokens.append(issued["token"]))
        traffic.send(traffic.Lane(self._voters.first.port, [request] * count, count))
        return tokens

    def _checked_requests(self, load: Load, node: Node) -> RequestFile:
        """Writes the requests and tries one, so that a change to the API cannot turn them into cheap errors."""
        requests = RequestFile.write(self._session.directory / "load", load.requests(self._tenant))
        if requests.is_template():
            requests = requests.expanded(DISTINCT_PER_SECOND * self._seconds)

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


def _failures(samples: list[Sample]) -> int:
    return sum(not sample.succeeded for sample in samples)


def _p99_ms(samples: list[Sample]) -> float:
    times_ms = sorted(sample.seconds * 1_000 for sample in samples)
    return times_ms[math.ceil(0.99 * len(times_ms)) - 1]
