"""An organization with an active policy, many agents and live tokens, and requests about them."""

from __future__ import annotations

import itertools
import json
import re
from collections.abc import Iterable, Iterator
from pathlib import Path

from client import Client
from cluster import Cluster
from node import Node
from progress import say
from wrk import RequestFile, post, post_form, sdk_headers

#: The usual number of agents.
AGENTS = 10_000
#: The lifetime of tokens that must stay live for the whole run: the maximum.
LONG_TTL_S = 86_400
#: The lifetime of tokens that are used only to measure issuing speed.
SHORT_TTL_S = 60
#: The number of tokens between progress lines.
STEP = 100_000

SCOPE = ["db.read", "files.read"]
#: The service that receives the tokens.
TARGET = "https://reports.example/mcp"
GRANT = {"grant_type": "client_credentials", "scope": " ".join(SCOPE)}
POLICY = {
    "name": "bench",
    "rules": [
        {"effect": "deny", "scopes": ["admin.*"]},
        {"effect": "allow", "scopes": ["db.*", "files.read"], "max_ttl": LONG_TTL_S},
    ],
}


def resource_name(url: str) -> str:
    """Returns the name of the resource at `url`. A name must not look like a URL."""
    return re.sub(r"\W+", "-", url.partition("://")[2])


def resource(url: str, agent: str, scope: Iterable[str] = SCOPE) -> dict[str, object]:
    """Returns the body that registers a resource run by `agent`."""
    scopes = [{"name": name} for name in scope]
    body = {"identifier": url, "name": resource_name(url), "agent_id": agent, "scopes": scopes, "token_ttl": LONG_TTL_S}
    return {**body, "allowed_people": "everyone"}


class Tenant:
    """An organization on a running node."""

    def __init__(self, node: Node | Cluster, client: Client, name: str = "bench", agents: int = AGENTS) -> None:
        self._node = node
        self._client = client
        self._name = name
        self.id, self.api = node.operator.organization(name)
        #: The path of the organization's OAuth server.
        self.server = f"/o/{self.id}/live"
        #: All conditions that the documentation recommends for a verification.
        self.conditions = {
            "target_service": TARGET,
            "required_scope": SCOPE[:1],
            "environment": "live",
            "organization_id": self.id,
        }
        self._policy = f"/v1/policies/{self.api.call('POST', '/v1/policies', POLICY)['id']}"
        body = {"name": "crawler", "owner": "search"}
        create = RequestFile.write(self._file("create"), [post("/v1/agents", body, self.api.key)])
        responses = client.responses(node.port, create, agents, self._file("responses"))
        #: Each agent's secret, by id.
        self.agents = {agent["id"]: agent["secret_key"] for agent in map(json.loads, responses[:agents])}
        #: The id and the secret of the agent that runs the service.
        self._service = next(iter(self.agents.items()))
        self.register(TARGET, self._service[0])
        #: Requests for short-lived tokens, as our SDKs send them.
        self.issue = self.issue_requests(SHORT_TTL_S, with_key=True)
        self._fill = self.issue_requests(LONG_TTL_S, with_key=False)
        self._tokens = self._file("tokens")
        self._tokens.touch()
        #: The number of live tokens that this object tracks.
        self.count = 0

    def register(self, url: str, agent: str) -> str:
        """Registers a resource run by `agent`, and returns its id."""
        return str(self.api.call("POST", "/v1/resources", resource(url, agent))["id"])

    def fill(self, count: int) -> None:
        """Issues long-lived tokens until there are `count`.

        The policy is disabled in the meantime, which is faster.
        """
        if self.count >= count:
            return
        self.api.call("PATCH", self._policy, {"is_active": False})
        with self._tokens.open("ab") as tokens:
            while self.count < count:
                step = min(STEP, count - self.count)
                responses = self._client.responses(self._node.port, self._fill, step, self._file("responses"))
                tokens.writelines(json.loads(response)["token"].encode() + b"\n" for response in responses)
                self.count += len(responses)
                say(f"{self.count:,} of {count:,} live tokens")
        self.api.call("PATCH", self._policy, {"is_active": True})

    def tokens(self, count: int) -> Iterator[str]:
        """Returns the oldest `count` long-lived tokens."""
        with self._tokens.open() as tokens:
            yield from (token.strip() for token in itertools.islice(tokens, count))

    def verifications(self, count: int) -> RequestFile:
        """Returns one verification for each of `count` tokens."""
        return self.verifications_of(self.tokens(count), "verify")

    def verifications_of(self, tokens: Iterable[str], name: str) -> RequestFile:
        """Returns a verification of each token."""
        requests = (post("/v1/tokens/verify", {"token": token, **self.conditions}) for token in tokens)
        return RequestFile.write(self._file(name), requests)

    def introspections(self, count: int) -> RequestFile:
        """Returns the same verifications as an MCP server's introspections, with its agent's secret."""
        path = f"{self.server}/oauth/introspect"
        requests = (post_form(path, {"token": token}, self._service) for token in self.tokens(count))
        return RequestFile.write(self._file("introspect"), requests)

    def plain_requests(self) -> RequestFile:
        """Returns an SDK's `POST /v1/tokens` for each agent, with only the required fields."""
        bodies = ({"agent_id": agent, "scope": SCOPE} for agent in self.agents)
        requests = (post("/v1/tokens", body, self.api.key, sdk_headers()) for body in bodies)
        return RequestFile.write(self._file("plain"), requests)

    def client_credentials(self) -> RequestFile:
        """Returns the same token requests as an OAuth client sends them, using each agent's secret."""
        requests = (post_form(f"{self.server}/oauth/token", GRANT, agent) for agent in self.agents.items())
        return RequestFile.write(self._file("grant"), requests)

    def events(self) -> int:
        """Returns the number of audit events."""
        return int(self.api.call("GET", "/v1/audit?limit=1")["total"])

    def issue_requests(self, ttl_s: int, *, with_key: bool) -> RequestFile:
        """Returns a request for a token with this lifetime for each agent, with or without an `Idempotency-Key`."""

        def request(agent: str) -> bytes:
            body = {"agent_id": agent, "scope": SCOPE, "target_service": TARGET, "ttl": ttl_s}
            return post("/v1/tokens", body, self.api.key, sdk_headers() if with_key else None)

        return RequestFile.write(self._file(f"issue-{ttl_s}-{with_key}"), map(request, self.agents))

    def _file(self, name: str) -> Path:
        return self._node.directory / f"{self._name}-{name}"
