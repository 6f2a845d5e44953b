"""Counts the instructions, allocations and system calls of the requests that our SDKs send.

Each case starts a new server under callgrind. Everything in the process counts, including the background work that the
requests cause. The counts hardly depend on the machine's speed, so even small changes show.
"""

from __future__ import annotations

import contextlib
import itertools
import os
import signal
import time
import uuid
from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path

import calls
import ceiling
import gateway_overhead
import people
import stages
import verify
from callgrind import Callgrind
from client import Report, result
from gateway import Gateway
from node import Node
from process import Process
from progress import say
from session import Session
from stages import Counts
from tenant import SCOPE, TARGET, Tenant
from wrk import RequestFile, post

AGENTS = 100
#: With more, a batch under valgrind could outlast the node's lease.
CLIENTS = 32
#: A node updates its statistics once for this many events.
REQUESTS = 2_048
#: A node writes new events to its journal within ten seconds.
SEALED_AFTER_S = 13


class _Case:
    """Counts one kind of request. Each public method is a kind."""

    def __init__(self, session: Session, binary: Path, name: str) -> None:
        self._session = session
        self._binary = binary
        self._name = name
        self._callgrind = Callgrind(session.target / "bench/profiles" / name)

    def verification(self) -> Counts:
        node, tenant = self._node()
        tenant.fill(REQUESTS // 2)
        requests = itertools.cycle(tenant.verifications(REQUESTS).read())
        with self._restarted(node) as process:
            return self._count(process, node.port, requests, '"valid":true', CLIENTS)

    def delegated(self) -> Counts:
        """Verifies a person's tokens at depth 3."""
        node, tenant = self._node()
        # More exchanges would make the node update its statistics during the count.
        tokens = people.delegated_tokens(node, tenant, self._session.client, REQUESTS // 16)
        requests = itertools.cycle(tenant.verifications_of(tokens, "delegated").read())
        with self._restarted(node) as process:
            return self._count(process, node.port, requests, '"valid":true', CLIENTS)

    def no_op(self) -> Counts:
        node, tenant = self._node()
        tenant.fill(AGENTS)
        requests = tenant.verifications(AGENTS)
        with verify.noop(self._session, node, requests, self._callgrind.wrapper) as server:
            node.stop()
            return self._count(server.process, server.port, itertools.cycle(requests.read()), '"valid":true', CLIENTS)

    def token(self, clients: int) -> Counts:
        node, tenant = self._node()
        return self._count_writes(node, _token_requests(tenant), '"token"', clients)

    def ceiling(self, clients: int) -> Counts:
        node, tenant = self._node()
        node.stop()
        with ceiling.serve(self._session, node.directory, self._callgrind.wrapper) as (process, port):
            return self._count(process, port, _token_requests(tenant), '"token"', clients)

    def decision(self, rules: Sequence[Mapping[str, object]], arguments: Mapping[str, object]) -> Counts:
        node, tenant = self._node()
        tenant.fill(AGENTS)
        tenant.api.call("POST", "/v1/policies", {"name": "refunds", "rules": rules})
        call = {**calls.refund(tenant), "arguments": arguments}
        requests = (
            post("/v1/calls", {**call, "attempt_id": str(uuid.uuid4())}, token)
            for token in itertools.cycle(tenant.tokens(AGENTS))
        )
        return self._count_writes(node, requests, '"allow', CLIENTS)

    def gateway_call(self) -> Counts:
        """Counts only the gateway's process. The node's part is a decision."""
        gateway = Gateway(self._session, self._name, self._binary)
        with (
            gateway_overhead.prepared(self._session, gateway, gateway_overhead.MCP) as workload,
            gateway.running(self._callgrind.wrapper) as process,
        ):
            requests = itertools.cycle(workload.calls.read())
            counts = self._count(process, gateway.port, requests, gateway_overhead.RESULT, CLIENTS)
            process.stop(signal.SIGKILL)
        gateway.node.stop()
        return counts

    def _node(self) -> tuple[Node, Tenant]:
        node = self._session.node(self._name, self._binary)
        node.start()
        return node, Tenant(node, self._session.client, agents=AGENTS)

    @contextlib.contextmanager
    def _restarted(self, node: Node) -> Iterator[Process]:
        """Runs the node under callgrind for the duration of the block."""
        node.stop()
        node.start(cores=verify.SERVER_CORE, wrapper=self._callgrind.wrapper)
        assert node.process
        yield node.process
        node.stop(signal.SIGKILL)

    def _count_writes(self, node: Node, requests: Iterator[bytes], expected: str, clients: int) -> Counts:
        with self._restarted(node) as process:
            _commit_last(process)
            return self._count(process, node.port, requests, expected, clients, SEALED_AFTER_S)

    def _count(
        self, process: Process, port: int, requests: Iterator[bytes], expected: str, clients: int, wait_s: int = 0
    ) -> Counts:
        """Keeps counting for `wait_s` after the last response. Fails unless each response contains `expected`."""
        saved = self._session.directory / "counted-responses"

        def send(count: int) -> Report:
            file = RequestFile.write(self._session.directory / "counted-requests", itertools.islice(requests, count))
            client = self._session.client
            return result(client.start(port, file, connections=clients, seconds=600, save=saved, once=True))

        def load() -> None:
            statuses = send(REQUESTS).statuses
            successes = sum(expected in response for response in saved.read_text().splitlines())
            if not REQUESTS == successes == sum(statuses.values()):
                raise RuntimeError(f"some responses lack {expected}: {statuses}. After a 503, close other programs")
            time.sleep(wait_s)

        # Compiles the policies, and fills the connection pools and caches.
        warm_up = partial(send, AGENTS)
        return stages.split(self._callgrind.record(process, warm_up, load), REQUESTS)


def _commit_last(node: Process) -> None:
    """Lets the cluster's threads run only once the request thread, which shares their CPU, has no work.

    Batches form while the disk syncs. Compared with code under valgrind, a sync takes no time, so they would not form.
    """
    for thread in Path(f"/proc/{node.pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            if (thread / "comm").read_text().startswith("cluster"):
                os.sched_setscheduler(int(thread.name), os.SCHED_IDLE, os.sched_param(0))


def _token_requests(tenant: Tenant) -> Iterator[bytes]:
    for agent in itertools.cycle(tenant.agents):
        body = {"agent_id": agent, "scope": SCOPE, "target_service": TARGET}
        headers = {"Idempotency-Key": str(uuid.uuid4()), "AuthRAI-Min-Index": "1"}
        yield post("/v1/tokens", body, tenant.api.key, headers)


CASES: dict[str, Callable[[_Case], Counts]] = {
    "verification": _Case.verification,
    "delegated": _Case.delegated,
    "no-op": _Case.no_op,
    "batched-token": partial(_Case.token, clients=CLIENTS),
    "batched-ceiling": partial(_Case.ceiling, clients=CLIENTS),
    "lone-token": partial(_Case.token, clients=1),
    "lone-ceiling": partial(_Case.ceiling, clients=1),
    "decision": partial(_Case.decision, rules=calls.RULES, arguments=calls.ARGUMENTS),
    "host-decision": partial(_Case.decision, rules=calls.HOST_RULES, arguments=calls.HOST_ARGUMENTS),
    "gateway-call": _Case.gateway_call,
}
#: The cases that count a minimal server instead of AuthRAI.
YARDSTICKS = {"no-op", "batched-ceiling", "lone-ceiling"}
#: The cases that release 0.1.0 cannot run, and that a baseline therefore skips.
NEWER = {"host-decision"}


def count(session: Session, binary: Path, cases: list[str], prefix: str = "") -> dict[str, Counts]:
    """Returns the counts by case, and saves each profile in `target/bench/profiles`, with `prefix` before its name."""
    counts = {}
    for case in cases:
        say(f"counting {REQUESTS:,} requests: {prefix}{case}")
        counts[case] = CASES[case](_Case(session, binary, prefix + case))
    return counts
