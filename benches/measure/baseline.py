"""The cost of issuing and verifying a token and of deciding a call, compared with an older binary."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field

import calls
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
TITLES = {"verify": "Verify", "issue": "Issue", "calls": "Calls with a condition"}
#: A kind of request, and the number of clients.
CASES = ["verify/256", "issue/1", "calls/1", "issue/256", "calls/256"]


@dataclass
class _Runs:
    """One binary's rate in each run, and its CPU time per request."""

    rates: list[float] = field(default_factory=list)
    cpu_us: list[float] = field(default_factory=list)


class _Side:
    """A node running one of the binaries."""

    def __init__(self, session: Session, node: Node) -> None:
        self.node = node
        self._process = node.running_on(None)
        self._seconds = session.selection.seconds or SECONDS

        tenant = Tenant(node, session.client, agents=AGENTS)
        tenant.fill(TOKENS)
        callers = calls.Callers(session, node, [calls.APPROVAL_RULE])
        # Fails unless the calls are admitted.
        callers.rate(CONNECTIONS, self._seconds)

        self._requests = {
            "verify": tenant.verifications(TOKENS),
            "issue": tenant.plain_requests(),
            "calls": callers.requests,
        }

    def run(self, kind: str, clients: int, runs: _Runs) -> None:
        """Measures one run, and adds it to `runs`."""
        cpu_before = self._process.cpu_seconds()
        load = wrk.load(self.node.port, self._requests[kind], connections=clients, seconds=self._seconds)

        runs.rates.append(load.rate)
        runs.cpu_us.append((self._process.cpu_seconds() - cpu_before) / load.requests * 1e6)


def _alternate(case: str, sides: list[_Side], times: int) -> list[Row]:
    kind, clients = case.split("/")
    what = f"{TITLES[kind]}, one client" if clients == "1" else f"{TITLES[kind]}, {clients} clients"
    say(f"{what}: alternating between the two binaries")

    runs = {side: _Runs() for side in sides}
    for turn in range(times):
        # A node keeps working after its run, which must not always slow down the same side.
        for side in reversed(sides) if turn % 2 else sides:
            side.run(kind, int(clients), runs[side])

    new, old = runs.values()
    rates = Spread(new.rates, Unit.PER_SECOND), Spread(old.rates, Unit.PER_SECOND)
    cpu = Spread(new.cpu_us, Unit.MICROSECONDS), Spread(old.cpu_us, Unit.MICROSECONDS)
    return [
        compared(f"{what} vs. the baseline", rates, ("≥", RATE_MIN)),
        compared(f"{what}, CPU time vs. the baseline", cpu, None),
    ]


def compare(session: Session) -> Iterator[Row]:
    """Measures the rate and CPU time of both binaries."""
    programs = {"new": session.binary, "old": session.baseline}
    sides = [_Side(session, session.node(name, binary)) for name, binary in programs.items()]
    for case in filter(session.selection.includes, CASES):
        yield from _alternate(case, sides, session.selection.runs or TIMES)
    for side in sides:
        side.node.stop()
