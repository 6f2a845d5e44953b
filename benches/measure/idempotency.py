"""One agent requests ten-second tokens from a default node, with and without the header that our SDKs send."""

from __future__ import annotations

import itertools
import shutil
from functools import partial

from client import result
from figures import Row, Spread, Unit, compared, goal, repeat
from progress import say
from session import Session
from tenant import SCOPE, Tenant
from wrk import RequestFile, post, sdk_headers

BURST = 120_000
TIMES = 3
CONNECTIONS = 256
RATE_MIN = 0.92
_NUMBERS = itertools.count(1)


def measure(session: Session) -> list[Row]:
    """Compares the speed of two bursts, each on a new node."""
    keyed, plain = repeat(TIMES, partial(_burst_rate, session, True), partial(_burst_rate, session, False))
    sides = Spread(keyed, Unit.PER_SECOND), Spread(plain, Unit.PER_SECOND)
    return [goal(compared("Issue with an Idempotency-Key vs. without, one agent", sides, ("≥", RATE_MIN)))]


def _burst_rate(session: Session, with_key: bool) -> float:
    say(f"issuing {BURST:,} tokens {'with' if with_key else 'without'} an Idempotency-Key")
    node = session.node(f"idempotency-{next(_NUMBERS)}")
    node.start()
    tenant = Tenant(node, session.client, agents=1)

    headers = sdk_headers()
    if not with_key:
        del headers["Idempotency-Key"]
    body = {"agent_id": next(iter(tenant.agents)), "scope": SCOPE, "ttl": 10}
    request = post("/v1/tokens", body, tenant.api.key, headers)
    requests = RequestFile.write(node.directory / "requests", [request]).expanded(BURST)

    report = result(session.client.start(node.port, requests, connections=CONNECTIONS, seconds=600, once=True))
    node.stop()
    shutil.rmtree(node.directory)

    if set(report.statuses) != {201}:
        raise RuntimeError(f"requests were rejected: {report.statuses}")
    return report.accepted_count / report.seconds
