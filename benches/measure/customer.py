"""An organization of the training run. Each has its own agents, services and rules, and makes random requests."""

from __future__ import annotations

import random
import string
import uuid
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from node import PATIENT, Api, Node
from people import EXCHANGE, consented_token
from traffic import Lane, Request, request, send

AREAS = "crm", "billing", "tickets", "calendar", "warehouse.stock", "repos", "mail", "analytics.events"
ACTIONS = "read", "write", "list", "export", "comment"
OWNERS = "support", "platform-engineering", "finance", "Équipe données"
INTENTS = "Summarize this week's tickets", 'Reply to "Où est ma commande ?"', "sync"
TTL_S = 3_600
#: The number of services that a person's token passes through.
RELAYS = 3
#: A placeholder for an `Idempotency-Key`, which must be replaced each time that its request is sent.
NEW_KEY = str(uuid.UUID(int=0))
#: Larger payments need approval.
CENTS_MAX = 50_000
TOKEN_RULES = [
    {"effect": "deny", "scopes": ["*.purge"], "message": "Only people can purge data."},
    {"effect": "allow", "max_ttl": TTL_S},
    {"effect": "allow", "owners": ["support", "finance"], "scopes": ["crm.*", "billing.*"]},
    {"effect": "deny", "owners": ["legacy-*"]},
    {"effect": "deny", "condition": "request.ttl > 7200 && !agent.name.startsWith('batch-')"},
    {"effect": "throttle", "scopes": ["*.export"], "per": "owner", "limit": 10**6, "window_seconds": 60},
    {"effect": "require_approval", "condition": "has(agent.metadata.tier) && agent.metadata.tier == 'untrusted'"},
]


def _call_rules(resources: list[str]) -> list[dict[str, Any]]:
    """Returns call rules with a budget for the resources with these IDs."""
    return [
        {"effect": "deny", "tools": ["delete_*"]},
        {"effect": "require_approval", "tools": ["pay"], "condition": f"call.arguments.cents > {CENTS_MAX}"},
        {"effect": "deny", "tools": ["send_mail"], "condition": "!call.arguments.to.hasDomain('example.com')"},
        {
            "effect": "throttle",
            "name": "payments",
            "tools": ["pay"],
            "resources": resources,
            "per": "owner",
            "cost": "call.arguments.cents",
            "limit": 10**12,
            "window_seconds": 3_600,
        },
    ]


def _some(fields: dict[str, Any], share: float) -> dict[str, Any]:
    """Returns each field with this probability."""
    return {name: value for name, value in fields.items() if random.random() < share}


@dataclass(frozen=True)
class Service:
    """A registered resource."""

    id: str
    url: str
    #: The agent that runs it.
    agent: str
    scopes: list[str]

    def some_scopes(self) -> list[str]:
        """Returns a few of its scopes."""
        return random.sample(self.scopes, random.choice([1, 1, 2, 2, 3, 4]))


@dataclass(frozen=True)
class Token:
    """An issued token."""

    text: str
    agent: str
    service: Service
    scopes: list[str]


class Customer:
    """Creates an organization. The methods return requests, whose responses add to the lists of tokens."""

    def __init__(self, operator: Api, number: int, agents: int) -> None:
        self.id, self.api = operator.organization(f"Customer {number}")
        self.api.retries = PATIENT
        self.server = f"/o/{self.id}/live"
        self.live: list[Token] = []
        self.revoked: list[Token] = []
        self.expired: list[Token] = []
        #: The ids of pending approvals, and the calls that they hold.
        self.held: list[tuple[str, Token, dict[str, Any]]] = []
        #: Each agent's secret, by id.
        self.secrets = dict(self._create_agent(it) for it in range(agents))
        self._agents = list(self.secrets)
        self.services = [self._register(area) for area in random.sample(AREAS, 1 + number % 3)]
        self._token_rules = TOKEN_RULES[: (2, 3, 0, len(TOKEN_RULES), 2, 5)[number % 6]]
        self.has_call_rules = number % 2 == 1
        call_rules = _call_rules([service.id for service in self.services]) if self.has_call_rules else []
        for name, rules in ("Tokens", self._token_rules), ("Calls", call_rules):
            if rules:
                self.api.call("POST", "/v1/policies", {"name": name, "rules": rules})
        reviewer = {"name": "reviewer", "environment": "live", "permissions": ["approvals:read", "approvals:write"]}
        self._reviewer = operator.call("POST", f"/v1/organizations/{self.id}/api-keys", reviewer)["key"]

    def _create_agent(self, number: int) -> tuple[str, str]:
        details = {"framework": "langgraph", "model_provider": "acme", "metadata": {"tier": "1", "region": "eu"}}
        body = {"name": f"assistant-{number}", "owner": random.choice(OWNERS), "allowed_scope": ["*"]}
        agent = self.api.call("POST", "/v1/agents", body | _some(details, 0.4))
        return agent["id"], agent["secret_key"]

    def _register(self, area: str) -> Service:
        url = f"https://{area}.corp.example{random.choice(['', '/mcp', '/api/v2'])}"
        scopes = [f"{area}.{action}" for action in ACTIONS]
        return self._create_resource(area, url, self._agents[0], scopes)

    def _register_relay(self, number: int) -> Service:
        """Registers a service with its own agent, which calls the next service on a person's behalf."""
        url = f"https://relay-{number}.corp.example/mcp"
        return self._create_resource(f"relay-{number}", url, self._agents[number], self.services[0].scopes)

    def _create_resource(self, name: str, url: str, agent: str, scopes: list[str]) -> Service:
        body = {"identifier": url, "name": name, "agent_id": agent, "token_ttl": TTL_S}
        body |= {"scopes": [{"name": it} for it in scopes], "allowed_people": "everyone"}
        body |= _some({"token_format": random.choice(["jwt", "prefixed"])}, 0.5)
        return Service(self.api.call("POST", "/v1/resources", body)["id"], url, agent, scopes)

    def issue(
        self, into: list[Token] | None = None, headers: Mapping[str, str] | None = None, **fields: object
    ) -> Request:
        """Requests a token with the API key. If it is kept `into` a list, it has a target and outlives the run."""
        agent, service = random.choice(self._agents), random.choice(self.services)
        scopes, kept = service.some_scopes(), {"target_service": service.url, "ttl": TTL_S}
        optional = _some({"target_service": service.url, "ttl": random.choice([30, 120, 900])}, 0.6)
        body = {"agent_id": agent, "scope": scopes, **_some({"intent": random.choice(INTENTS)}, 0.2)}
        body |= (optional if into is None else kept) | fields
        then = None if into is None else lambda it: into.append(Token(it["token"], agent, service, scopes))
        return request("POST /v1/tokens", body, key=self.api.key, headers=headers, status=201, then=then)

    def issue_as_sdk(self) -> Request:
        """Requests a token as our SDKs and the CLI do. A client knows no log index before its first write."""
        return self.issue(headers={"Idempotency-Key": NEW_KEY, **_some({"AuthRAI-Min-Index": "1"}, 0.9)})

    def issue_denied(self) -> Request:
        """Requests a token that a rule denies, or one for an unknown agent if there is no rule."""
        agent, status = (random.choice(self._agents), 403) if self._token_rules else ("agent_" + "0" * 26, 404)
        return request("POST /v1/tokens", {"agent_id": agent, "scope": ["crm.purge"]}, key=self.api.key, status=status)

    def client_credentials(self) -> Request:
        """Requests a token as an OAuth client."""
        agent, service = random.choice(self._agents), random.choice(self.services)
        form = {"grant_type": "client_credentials", "scope": " ".join(service.some_scopes())}
        form |= _some({"resource": service.url}, 0.6)
        line, secret = f"POST {self.server}/oauth/token", self.secrets[agent]
        if random.random() < 0.25:
            return request(line, form=form | {"client_id": agent, "client_secret": secret})
        return request(line, form=form, key=(agent, secret))

    def exchange(self, parent: Token) -> Request:
        """Exchanges a token for a narrower one."""
        return self._exchange(parent, parent.agent, parent.service, parent.scopes[:1])

    def _exchange(self, parent: Token, agent: str, service: Service, scopes: list[str]) -> Request:
        form = EXCHANGE | {"subject_token": parent.text, "scope": " ".join(scopes), "resource": service.url}
        form |= {"ttl": str(TTL_S)}

        def keep(response: Any) -> None:
            self.live.append(Token(response["access_token"], agent, service, scopes))

        return request(f"POST {self.server}/oauth/token", form=form, key=(agent, self.secrets[agent]), then=keep)

    def delegate_for_person(self, node: Node, count: int) -> None:
        """Adds a person's tokens: `count` from their consent, and as many from each service that passes it on."""
        relays = [self._register_relay(number) for number in range(1, 1 + RELAYS)]
        targets = [*relays[1:], self.services[0]]
        rule = {"effect": "allow", "target_services": [target.url for target in targets]}
        policy = self.api.call("POST", "/v1/policies", {"name": "Exchanges", "rules": [rule]})

        scopes = self.services[0].scopes
        consented = Token(consented_token(node, self.id, self.api, relays[0].url, scopes), "", relays[0], scopes)
        self.live += [consented] * count
        for relay, target in zip(relays, targets, strict=True):
            exchanges = [self._exchange(parent, relay.agent, target, scopes) for parent in self.live[-count:]]
            send(Lane(node.port, exchanges, 4))
        self.api.call("DELETE", f"/v1/policies/{policy['id']}")

    def revoke(self, token: Token) -> Request:
        """Revokes a token."""
        if random.random() < 0.3:
            key = token.agent, self.secrets[token.agent]
            return request(f"POST {self.server}/oauth/revoke", form={"token": token.text}, key=key)
        return request("POST /v1/tokens/revoke", {"token": token.text}, key=self.api.key)

    def _verification(self, token: Token) -> dict[str, Any]:
        optional = {"required_scope": token.scopes[: random.choice([1, 1, 2])], "environment": "live"}
        needed = {"token": token.text, "target_service": token.service.url, "organization_id": self.id}
        return needed | _some(optional, random.choice([0, 0.6, 1, 1]))

    def verify(self) -> Request:
        """Verifies a live token."""
        return request("POST /v1/tokens/verify", self._verification(random.choice(self.live)), expected='"valid":true')

    def verify_invalid(self) -> Request:
        """Verifies a token that is revoked, expired, forged, garbage, or not good enough."""
        token, live = random.choice(self.live), self._verification(random.choice(self.live))
        bodies = [
            self._verification(random.choice(self.revoked)),
            self._verification(random.choice(self.expired)),
            {"token": token.text[:-20] + token.text[-20:-1][::-1] + token.text[-1]},
            {"token": "".join(random.choices(string.ascii_letters + "._-", k=random.randint(1, 400)))},
            {"token": token.text},
            live | {"required_scope": ["vault.open"]},
            live | {"target_service": "https://elsewhere.example"},
        ]
        return request("POST /v1/tokens/verify", random.choice(bodies), expected='"valid":false')

    def verify_batch(self) -> Request:
        """Verifies several tokens."""
        tokens = random.choices(self.live, k=random.randint(2, 20))
        items = [self._verification(it) for it in tokens]
        return request("POST /v1/tokens/verify/batch", {"tokens": items}, expected='"valid":true')

    def forward_auth(self) -> Request:
        """Checks a token as a reverse proxy does."""
        tokens, status = (self.live, 200) if random.random() < 0.95 else (self.revoked, 401)
        token = random.choice(tokens)
        line = f"GET /v1/forward-auth?resource={token.service.id}&scope={token.scopes[0]}"
        return request(line, key=token.text, status=status)

    def introspect(self) -> Request:
        """Checks a token as an OAuth resource server does."""
        token = random.choice(self.live)
        key = random.choice([self.api.key, (token.service.agent, self.secrets[token.service.agent])])
        form = {"token": token.text, **_some({"token_type_hint": "access_token"}, 0.3)}
        return request(f"POST {self.server}/oauth/introspect", form=form, key=key, expected='"active":true')

    def call(self) -> Request:
        """Asks for the decision on a tool call."""
        number = random.randrange(10**6)
        calls = [
            ("pay", {"invoice": f"INV-{number}", "cents": random.randrange(CENTS_MAX)}),
            ("send_mail", {"to": f"u{number}@example.com", "subject": "Hi", "body": random.choice(INTENTS) * 9}),
            ("search", {"query": random.choice(INTENTS), "filters": {"open": True, "tags": ["a", "b"]}, "min": 0.5}),
            ("delete_record", {"id": number}),
        ]
        tool, arguments = random.choices(calls, [8, 5, 8, 1])[0]
        decision = "denied" if tool == "delete_record" and self.has_call_rules else "allowed"
        return self._call(random.choice(self.live), {"tool": tool, "arguments": arguments}, decision)

    def call_for_approval(self) -> Request:
        """Makes a call that waits for approval."""
        token = random.choice(self.live)
        call = {"tool": "pay", "arguments": {"invoice": uuid.uuid4().hex, "cents": CENTS_MAX + 1}}
        return self._call(token, call, "pending", lambda it: self.held.append((it["approval_id"], token, call)))

    def approve(self, approval: str) -> Request:
        """Approves a call."""
        return request(f"POST /v1/approvals/{approval}/approve", {}, key=self._reviewer, expected='"approved"')

    def repeat_approved(self, token: Token, call: dict[str, Any]) -> Request:
        """Repeats a call after its approval."""
        return self._call(token, call, "allowed")

    def _call(self, token: Token, call: dict[str, Any], decision: str, then: Any = None) -> Request:
        body = {**call, "target_service": token.service.url, "required_scope": token.scopes[:1]}
        body |= {"attempt_id": uuid.uuid4().hex, "environment": "live", "organization_id": self.id}
        return request("POST /v1/calls", body, key=token.text, expected=f'"decision":"{decision}"', then=then)

    def read(self) -> Request:
        """Reads something that the dashboard, a monitor or a SIEM would."""
        agent, service = random.choice(self._agents), random.choice(self.services)
        paths = [
            "/v1/audit?limit=50",
            f"/v1/audit?agent_id={agent}",
            f"/v1/audit?event=token.issued&scope={service.scopes[0]}&order=asc",
            f"/v1/audit/proof?seq={random.randint(1, len(self._agents))}",
            "/v1/audit/checkpoint",
            "/v1/agents?limit=25",
            f"/v1/agents/{agent}",
            f"/v1/tokens?agent_id={agent}",
            "/v1/approvals",
            "/v1/policies",
            "/v1/resources",
            "/v1/stats",
            "/v1/search?q=assistant",
            "/v1/billing",
            "/.well-known/jwks.json",
            "/readyz",
        ]
        return request(f"GET {random.choice(paths)}", key=self.api.key)
