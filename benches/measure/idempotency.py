"""One agent requests ten-second tokens from a default node, with and without the header that our SDKs send."""

from __future__ import annotations

import itertools
import shutil
import uuid
from collections.abc import Iterator
from functools import partial

from client import Report, result
from figures import Row, Spread, Unit, compared, goal, repeat
from progress import say
from session import Session
from tenant import SCOPE, Tenant
from wrk import RequestFile, post

BURST = 120_000
TIMES = 3
STEADY_PER_S = 2_000
STEADY_SECONDS = 250
CONNECTIONS = 256
_NUMBERS = itertools.count(1)


def measure(session: Session) -> Iterator[Row]:
    """Compares the speed of a burst, and then holds a steady rate for longer than the tokens last."""
    keyed, plain = repeat(TIMES, partial(_burst_rate, session, True), partial(_burst_rate, session, False))
    sides = Spread(keyed, Unit.PER_SECOND), Spread(plain, Unit.PER_SECOND)
    yield goal(compared("Issue with an Idempotency-Key vs. without, one agent", sides, ("≥", 0.85)))

    count = STEADY_PER_S * (session.selection.seconds or STEADY_SECONDS)
    report = _issue(session, count, with_key=True, rate=STEADY_PER_S)
    rejected = sum(report.statuses.values()) - report.accepted_count
    what = f"Rejections of {count:,} tokens with an Idempotency-Key, at {STEADY_PER_S:,} a second"
    yield Row(what, Spread([rejected], Unit.COUNT), target="0", met=not rejected and report.accepted_count == count)


def _burst_rate(session: Session, with_key: bool) -> float:
    report = _issue(session, BURST, with_key=with_key)
    if set(report.statuses) != {201}:
        raise RuntimeError(f"requests were rejected: {report.statuses}")
    return report.accepted_count / report.seconds


def _issue(session: Session, count: int, *, with_key: bool, rate: int | None = None) -> Report:
    say(f"issuing {count:,} tokens {'with' if with_key else 'without'} an Idempotency-Key")
    node = session.node(f"idempotency-{next(_NUMBERS)}")
    node.start()
    tenant = Tenant(node, session.client, agents=1)
    body = {"agent_id": next(iter(tenant.agents)), "scope": SCOPE, "ttl": 10}

    def request() -> bytes:
        return post("/v1/tokens", body, tenant.api.key, {"Idempotency-Key": str(uuid.uuid4())} if with_key else None)

    requests = RequestFile.write(node.directory / "requests", (request() for _ in range(count)))
    running = session.client.start(node.port, requests, connections=CONNECTIONS, seconds=600, rate=rate, once=True)
    report = result(running)
    node.stop()
    shutil.rmtree(node.directory)
    return report
