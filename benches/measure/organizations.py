"""Many organizations on one node. Their agents and their tokens follow Zipf's law."""

from __future__ import annotations

import json
import random
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from client import Client, result
from node import Node
from progress import say
from tenant import POLICY, SCOPE, SHORT_TTL_S, STEP, TARGET, resource
from wrk import RequestFile, get, post, sdk_headers

CONNECTIONS = 256
#: The size of the request file, per organization. The smallest of 10,000 gets 2 of its requests.
REQUESTS_PER_ORGANIZATION = 20
#: Seconds for one step of a fill.
STEP_MAX_S = 300


@dataclass
class Organization:
    """An organization with an API key, an active policy, a registered resource and agents."""

    id: str
    key: str
    agents: list[str] = field(default_factory=list)

    def token_request(self, agent: str, headers: Mapping[str, str] | None = None) -> bytes:
        """Returns a request for a short-lived token."""
        body = {"agent_id": agent, "scope": SCOPE, "target_service": TARGET, "ttl": SHORT_TTL_S}
        return post("/v1/tokens", body, self.key, headers)


class Organizations:
    """Creates `count` organizations on a running node, and issues one token for each."""

    def __init__(self, node: Node, client: Client, count: int) -> None:
        self.node = node
        self._client = client
        say(f"creating {count:,} organizations")
        #: Sorted largest first. The organization of rank n gets 1/n as many tokens as the largest.
        self.all = self._create(count)
        self._send(org.token_request(org.agents[0]) for org in self.all)
        #: The number of tokens that `fill` and the setup have issued.
        self.tokens = count
        #: Requests for short-lived tokens, as our SDKs send them, in random order.
        self.issue = RequestFile.write(node.directory / "issue", self._skewed_requests(sdk_headers()))
        self._fill = RequestFile.write(node.directory / "fill", self._skewed_requests(None))

    def fill(self, count: int) -> None:
        """Issues short-lived tokens until there are `count`."""
        self.tokens += self.send(self._fill, count - self.tokens)

    def send(self, requests: RequestFile, count: int) -> int:
        """Issues at least `count` tokens, retrying after overload. Returns their number."""
        issued = 0
        while issued < count:
            # The load generator starts at the top of the file, so a step covers all of it.
            step = min(2 * STEP, count - issued)
            options = {"connections": CONNECTIONS, "seconds": STEP_MAX_S, "count": step}
            report = result(self._client.start(self.node.port, requests, **options))
            if set(report.statuses) - {200, 201, 429, 503} or report.accepted_count < step:
                raise RuntimeError(f"cannot issue {step:,} tokens: {report.statuses}, {report.errors} errors")
            issued += report.accepted_count
            say(f"{issued:,} of {count:,} tokens, {report.accepted_count / report.seconds:,.0f} per second")
        return issued

    def events(self) -> int:
        """Returns the number of audit events in all chains."""
        pages = self._send(get("/v1/audit?limit=1", org.key) for org in self.all)
        return sum(page["total"] for page in [*pages, self.node.operator.call("GET", "/v1/audit?limit=1")])

    def _create(self, count: int) -> list[Organization]:
        operator = self.node.operator.key
        # Responses arrive in any order, so each name carries the rank.
        names = [f"rank-{rank:06}" for rank in range(1, count + 1)]
        created = self._send(post("/v1/organizations", {"name": name}, operator) for name in names)
        ids = {org["name"]: org["id"] for org in created}
        keys = self._send(
            post(f"/v1/organizations/{ids[name]}/api-keys", {"name": name, "environment": "live"}, operator)
            for name in names
        )
        secrets = {key["name"]: key["key"] for key in keys}
        by_name = {name: Organization(ids[name], secrets[name]) for name in names}
        self._send(post("/v1/policies", POLICY, org.key) for org in by_name.values())
        for agent in self._send(
            post("/v1/agents", {"name": name, "owner": "search"}, org.key)
            for rank, (name, org) in enumerate(by_name.items(), 1)
            for _ in range(max(1, count // 10 // rank))
        ):
            by_name[agent["name"]].agents.append(agent["id"])
        self._send(post("/v1/resources", resource(TARGET, org.agents[0]), org.key) for org in by_name.values())
        return list(by_name.values())

    def _skewed_requests(self, headers: Mapping[str, str] | None) -> list[bytes]:
        count = len(self.all)
        largest = count * REQUESTS_PER_ORGANIZATION / sum(1 / rank for rank in range(1, count + 1))
        requests = [
            org.token_request(org.agents[number % len(org.agents)], headers)
            for rank, org in enumerate(self.all, 1)
            for number in range(round(largest / rank))
        ]
        random.Random(0).shuffle(requests)
        return requests

    def _send(self, requests: Iterable[bytes]) -> list[Any]:
        """Sends each request once, and returns the JSON of the responses in any order."""
        directory = self.node.directory
        file = RequestFile.write(directory / "setup", requests)
        return [json.loads(body) for body in self._client.once(self.node.port, file, directory / "responses")]
