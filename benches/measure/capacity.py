"""Hostile agents request tokens flat out from three voters, each of which has 512 MiB of memory."""

from __future__ import annotations

import itertools
import tempfile
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from http.client import HTTPException
from pathlib import Path

from client import result
from figures import Row, Spread, Unit
from node import Api
from progress import say
from session import Session
from tenant import LONG_TTL_S, POLICY
from voters import NODES, Voters
from wrk import RequestFile, post_form

MIB = 1 << 20
MEMORY_MIB = 512
SECONDS = 600
#: The attackers' connections to each node.
CONNECTIONS = 128
READY_MAX_S = 60
PROBE_PAUSE_S = 0.2
#: The number of different requests. Tokens with equal scopes would share memory.
VARIANTS = 20_000
#: The longest intent, in four-byte characters.
INTENT = "\U0001f600" * 500


@dataclass(frozen=True)
class _Attack:
    name: str
    agents: int
    ttl_s: int
    scopes: int
    #: Its duration, as a fraction of `SECONDS`.
    duration: float


#: Short-lived tokens keep the log, the journal and snapshots busy. The last attack fills the organization's share.
ATTACKS = [
    _Attack("one agent, five-second tokens with 64 scopes", agents=1, ttl_s=5, scopes=64, duration=0.5),
    _Attack("one agent, one-day tokens", agents=1, ttl_s=LONG_TTL_S, scopes=1, duration=0.5),
    _Attack("20 agents, one-day tokens", agents=20, ttl_s=LONG_TTL_S, scopes=1, duration=0.1),
]


@contextmanager
def _memory_limit() -> Iterator[list[str]]:
    """Yields a command prefix that runs a program in a cgroup, where the kernel kills it at the limit."""
    groups = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    if "memory" not in groups:
        # With cgroup v2, a group that contains processes cannot limit its children.
        yield ["systemd-run", "--scope", "--quiet", "-p", f"MemoryMax={MEMORY_MIB}M", "-p", "MemorySwapMax=0"]
        return

    try:
        group = Path(tempfile.mkdtemp(prefix="authrai-bench-", dir=f"/sys/fs/cgroup/memory{groups['memory']}"))
    except OSError as error:
        raise RuntimeError(f"cannot set a memory limit: {error}. Run as root") from error
    try:
        (group / "memory.limit_in_bytes").write_text(str(MEMORY_MIB * MIB))
        (group / "memory.swappiness").write_text("0")
        yield ["sh", "-c", 'echo $$ >"$0" && exec "$@"', str(group / "cgroup.procs")]
    finally:
        group.rmdir()


class _Organization:
    """An organization with default limits, hostile agents, and one well-behaved sibling."""

    def __init__(self, session: Session, voters: Voters) -> None:
        self._session = session
        self._nodes = voters.nodes
        self._id, self._api = voters.first.operator.organization("attacked")
        self._api.call("POST", "/v1/policies", POLICY)

        count = 1 + max(attack.agents for attack in ATTACKS)
        bodies = ({"name": f"agent-{number}", "owner": "bench"} for number in range(count))
        self._sibling, *self._hostile = (self._api.call("POST", "/v1/agents", body) for body in bodies)

    def withstand(self, attack: _Attack) -> Row:
        """Runs the attack against every node, and returns how the sibling fared."""
        seconds = attack.duration * (self._session.selection.seconds or SECONDS)
        say(f"{attack.name}, for {seconds:.0f} s")
        requests = RequestFile.write(self._session.directory / "hostile", self._requests(attack))

        outcomes = []
        with ExitStack() as stack:
            floods = []
            for node in self._nodes:
                flood = self._session.client.start(node.port, requests, connections=CONNECTIONS, seconds=seconds)
                stack.callback(flood.kill)
                floods.append(flood)

            while any(flood.poll() is None for flood in floods):
                outcomes.extend(self._probe(node.port) for node in self._nodes)
                time.sleep(PROBE_PAUSE_S)
            statuses = sum((Counter(result(flood).statuses) for flood in floods), Counter())

        failures = [failure for failure in outcomes if failure]
        responses = ", ".join(f"{count:,} × {status}" for status, count in sorted(statuses.items()))
        if not statuses or set(statuses) - {200, 429, 503}:
            raise RuntimeError(f"unexpected responses to the attack: {responses or 'none'}")
        return Row(
            f"Capacity: the sibling's failures; {attack.name}",
            Spread([len(failures)], Unit.COUNT),
            target="0",
            met=bool(outcomes) and not failures,
            notes=[f"Of {len(outcomes):,} attempts. The attack got {responses}.", *failures[:1]],
        )

    def _requests(self, attack: _Attack) -> Iterator[bytes]:
        agents = itertools.cycle(self._hostile[: attack.agents])
        for number, agent in enumerate(itertools.islice(agents, VARIANTS)):
            scope = " ".join(f"db.{number:05}.{place}" for place in range(attack.scopes))
            form = {"grant_type": "client_credentials", "scope": scope, "ttl": str(attack.ttl_s), "intent": INTENT}
            yield post_form(f"/o/{self._id}/live/oauth/token", form, (agent["id"], agent["secret_key"]))

    def _probe(self, port: int) -> str | None:
        """Issues, verifies and revokes a token for the sibling, without retries. Returns what failed."""
        api = Api(port, self._api.key)
        try:
            issued = api.call("POST", "/v1/tokens", {"agent_id": self._sibling["id"], "scope": ["db.read"], "ttl": 60})
            token = {"token": issued["token"]}
            verdict = api.call("POST", "/v1/tokens/verify", token | {"organization_id": self._id})
            api.call("POST", "/v1/tokens/revoke", token)
        except (OSError, HTTPException, RuntimeError) as error:
            return f"{type(error).__name__}: {error}"
        return None if verdict["valid"] else f"The token is invalid: {verdict}"


def measure(session: Session) -> Iterator[Row]:
    """Runs each attack with default settings, then restarts a node under the same limit."""
    with ExitStack() as stack:
        first, *others = [stack.enter_context(_memory_limit()) for _ in range(NODES)]
        voters = Voters(session.binary, session.directory / "capacity")
        stack.callback(voters.stop)
        voters.first.start(wrapper=first)
        for wrapper in others:
            voters.join(READY_MAX_S, wrapper)

        organization = _Organization(session, voters)
        for attack in ATTACKS:
            yield organization.withstand(attack)

        alive = [node.process for node in voters.nodes if node.process and node.process.is_running()]
        died = NODES - len(alive)
        yield Row("Capacity: nodes that died", Spread([died], Unit.COUNT), target="0", met=not died)
        if died:
            return

        peaks = Spread([process.peak_bytes() / MIB for process in alive], Unit.MEBIBYTES)
        capacity = voters.first.operator.call("GET", "/v1/cluster")["capacity"]
        note = f"Records count {capacity['memory_used_bytes'] // MIB} of {capacity['memory_bytes'] // MIB} MiB."
        fits = max(peaks.values) < MEMORY_MIB
        yield Row("Capacity: peak memory", peaks, target=f"< {MEMORY_MIB} MiB", met=fits, notes=[note])

        voters.first.stop()
        yield Row("Capacity: restart afterward", Spread([voters.first.start(wrapper=first)], Unit.SECONDS))
