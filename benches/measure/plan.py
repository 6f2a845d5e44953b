"""The table rows, in measurement order.

The first rows need an empty store, and the later ones share a full one.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass

import baseline
import call_log
import calls
import capacity
import ceiling
import cerbos
import cluster_overload
import dashboard
import flood
import gateway
import gateway_accounts
import gateway_git
import gateway_overhead
import gateway_processes
import gateway_stdio
import idempotency
import many
import overload
import retention
import sizes
import store
import vault
import verify
import width
from figures import Row
from session import Session


@dataclass(frozen=True)
class Group:
    """Rows that are measured together."""

    what: str
    measure: Callable[[Session], Iterable[Row]]
    #: The option that this group requires.
    needs: str | None = None
    #: The names that `--cases` selects from.
    cases: Sequence[str] = ()


GROUPS = {
    "ceiling": Group("tokens issued by one node and by three, compared with the ceiling and etcd", ceiling.issue),
    "baseline": Group(
        "speed compared with an older binary (needs --baseline)", baseline.compare, "baseline", baseline.CASES
    ),
    "idempotency": Group("tokens issued with an Idempotency-Key, compared with none", idempotency.measure),
    "calls": Group("calls decided under a condition and a budget, compared with tokens issued", calls.versus_issue),
    "calls-heavy": Group("calls beside a caller who sends maximal arguments", calls.beside_heavy_caller),
    "dashboard": Group("time until the everyday pages are usable, with 10,000 agents", dashboard.times),
    "gateway-overhead": Group("gateway calls, compared with one nginx hop plus one decision", gateway_overhead.measure),
    "gateway-results": Group(
        "calls with a result and an argument, compared with an older binary (needs --baseline)",
        call_log.compare,
        "baseline",
    ),
    "gateway-search": Group("a search of a million calls for one argument", call_log.search),
    "gateway-memory": Group("the gateway's memory: idle, with 5,000 streams, and in downloads", gateway.memory),
    "gateway-stdio": Group("calls to a stdio server, compared with mcp-proxy", gateway_stdio.measure),
    "gateway-accounts": Group("calls with personal accounts, compared with a shared key", gateway_accounts.measure),
    "gateway-git": Group("clones and pushes through the gateway, compared with nginx", gateway_git.measure),
    "gateway-processes": Group("processes left after 1,000 sessions, and after SIGTERM", gateway_processes.measure),
    "verify": Group("verifications, 100,000 live tokens", verify.against_noop),
    "delegated": Group("verifications of a person's token at depth 3", verify.delegated),
    "overload": Group("four times as many requests as a node can handle", overload.issue),
    "cluster-overload": Group(
        "leases, verdicts and revocations while one of three nodes is overloaded",
        cluster_overload.measure,
        cases=cluster_overload.CASES,
    ),
    "capacity": Group("a hostile agent for ten minutes, with 512 MiB of memory per node", capacity.measure),
    "flood": Group("revocations and another tenant during authenticated and unauthenticated floods", flood.measure),
    "cerbos": Group("calls decided, compared with Cerbos (needs --peers)", cerbos.compare, "peers"),
    "vault": Group("Vault (needs --peers)", vault.compare, "peers"),
    "retention": Group("disk and memory at a constant rate with a retention", retention.constant_rate),
    "sizes": Group("an event and a token in the journal, the archive and a backup", sizes.per_token),
    "memory": Group("memory of an empty node, and per live token", store.memory),
    "disk": Group("disk per audit event", store.disk),
    "offset": Group("a page from the end of a long list", store.offset),
    "start": Group("time until a node with 1.2 million tokens serves", store.start),
    "width": Group("every list, filter and bulk command, at the usual size and at ten times that", width.measure),
    "orgs-idle": Group("memory and CPU time of many idle organizations", many.idle),
    "orgs-issue": Group("tokens issued for many organizations, compared with one", many.issue),
    "orgs-disk": Group("disk per event, and the size of sled, with many organizations", many.disk),
}
