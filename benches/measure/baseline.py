"""The cost of issuing and verifying a token and of deciding a call, compared with an older binary."""

from __future__ import annotations

from collections.abc import Callable

import calls
import instructions
import wrk
from figures import Row, Spread, Unit, compared
from node import Node
from progress import say
from session import Session
from tenant import Tenant

AGENTS = 200
TOKENS = 20_000
CONNECTIONS = 256
#: Many short runs, because a machine's speed varies within a minute.
SECONDS, TIMES = 2, 25
#: The minimum rate, as a fraction of the older binary's.
RATE_MIN = 0.97


class _Side:
    """A node running one of the binaries."""

    def __init__(self, session: Session, node: Node) -> None:
        self.node = node
        self._process = node.running_on(None)
        tenant = Tenant(node, session.client, agents=AGENTS)
        tenant.fill(TOKENS)
        self.issuances, self.verifications = tenant.plain_requests(), tenant.verifications(TOKENS)
        self.calls = calls.Callers(session, node, [calls.APPROVAL_RULE])
        # Fails unless the calls are admitted.
        self.calls.rate(CONNECTIONS, SECONDS)

    def run(self, requests: wrk.RequestFile) -> tuple[float, float]:
        """Returns the rate, and the CPU time per request in microseconds."""
        before = self._process.cpu_seconds()
        rate = wrk.load(self.node.port, requests, connections=CONNECTIONS, seconds=SECONDS).rate
        return rate, (self._process.cpu_seconds() - before) / (rate * SECONDS) * 1e6


def _alternate(what: str, sides: list[_Side], requests: Callable[[_Side], wrk.RequestFile]) -> list[Row]:
    say(f"{what}: alternating between the two binaries")
    runs: dict[_Side, list[tuple[float, float]]] = {side: [] for side in sides}
    for turn in range(TIMES):
        # A node keeps working after its run, which must not always slow down the same side.
        for side in reversed(sides) if turn % 2 else sides:
            runs[side].append(side.run(requests(side)))
    (new_rates, new_times), (old_rates, old_times) = (map(list, zip(*runs[side], strict=True)) for side in sides)
    rates = Spread(new_rates, Unit.PER_SECOND), Spread(old_rates, Unit.PER_SECOND)
    times = Spread(new_times, Unit.MICROSECONDS), Spread(old_times, Unit.MICROSECONDS)
    return [
        compared(f"{what}, {CONNECTIONS} clients vs. the baseline", rates, ("≥", RATE_MIN)),
        compared(f"{what}, {CONNECTIONS} clients, CPU time vs. the baseline", times, None),
    ]


def compare(session: Session) -> list[Row]:
    """Measures rate, CPU time and instruction count for both binaries."""
    programs = {"new": session.binary, "old": session.baseline}
    sides = [_Side(session, session.node(name, binary)) for name, binary in programs.items()]
    rows = _alternate("Verify", sides, lambda side: side.verifications)
    rows += _alternate("Issue", sides, lambda side: side.issuances)
    rows += _alternate("Calls with a condition", sides, lambda side: side.calls.requests)
    for side in sides:
        side.node.stop()
    counts = [instructions.count(session, session.node(f"counted-{name}", it)) for name, it in programs.items()]
    for name in ("verify", "issue"):
        counted = Spread([counts[0][name]], Unit.COUNT), Spread([counts[1][name]], Unit.COUNT)
        rows.append(compared(f"{name.capitalize()}, one client, instructions vs. the baseline", counted, None))
    return rows
