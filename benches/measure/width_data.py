"""The data of the `width` rows: one organization, filled through the API to a multiple of the usual size."""

from __future__ import annotations

import itertools
import json
from collections.abc import Iterable, Iterator
from typing import Any
from uuid import uuid4

from client import Client
from node import PATIENT, Api, Node
from people import EXCHANGE, administrator, consented_token
from progress import say
from tenant import LONG_TTL_S, SCOPE
from wrk import RequestFile, post, post_form

#: The usual size.
AGENTS = 1_000
RESOURCES = 20
POLICIES = 50
TOKENS = 50_000
EVENTS = 200_000
PEOPLE = 100
APPROVALS = 100

TOOLS_PER_RESOURCE = 50
TEAMS = 50
#: Calls for more cents are held, or denied.
HELD_ABOVE = 100_000
DENIED_ABOVE = 1_000_000
#: One call in this many is denied, and one has the result `error`.
FAILURE_PERIOD = 50
CALLS_PER_BATCH = 100
BATCHES_PER_ROUND = 100
RESULTS_PER_REPORT = 1_000
#: The name of what only the oldest token and the oldest call have, so that a filter has to look at everything.
RARE = "rare"


def identifier(resource: int) -> str:
    """Returns the URL of the resource with this number."""
    return f"https://shop-{resource:03}.example/mcp"


def _agent(number: int) -> dict[str, object]:
    # The multiplier makes the order of names differ from the order of creation.
    name = f"clerk-{number * 7_919 % 100_000:05}"
    return {"name": name, "owner": f"team-{number % TEAMS:02}", "metadata": {"tier": str(number % 2)}}


def _resource(number: int) -> dict[str, object]:
    properties = {"customer": {"type": "string"}, "cents": {"type": "integer"}}
    tool = {"scope": SCOPE[0], "input_schema": {"properties": properties}, "audit_arguments": ["customer"]}
    names = [RARE, *(f"refund_{tool:02}" for tool in range(1, TOOLS_PER_RESOURCE))]
    return {
        "name": f"Shop {number}",
        "identifier": identifier(number),
        "scopes": [{"name": name} for name in (*SCOPE, RARE)],
        "tools": [{"name": name, **tool} for name in names],
        "token_ttl": LONG_TTL_S,
        "allowed_people": "everyone",
    }


def _policy(number: int, resources: int) -> dict[str, object]:
    calls = {"resources": [f"Shop {number % resources}"], "tools": ["*"]}
    budget = {"name": f"daily-{number}", "per": "agent", "limit": 10**9, "period": "day"}
    rules = [
        {"effect": "deny", **calls, "condition": f"call.arguments.cents > {DENIED_ABOVE}"},
        {"effect": "require_approval", **calls, "condition": f"call.arguments.cents > {HELD_ABOVE}"},
        {"effect": "throttle", **calls, **budget},
    ]
    return {"name": f"Refunds {number}", "rules": rules}


class Company:
    """An organization with `factor` times the usual data.

    One agent holds a tenth of the tokens, and another tenth is delegated from one token. Calls make up the events that
    the objects and tokens leave.
    """

    def __init__(self, node: Node, client: Client, factor: int) -> None:
        self.node = node
        self._factor = factor
        self._client = client
        self.id, first = node.operator.organization("Acme")
        self.api = Api(node.port, administrator(node, self.id, first).key, PATIENT)

        say(f"creating {AGENTS * factor:,} agents, and their resources and policies")
        self._resources = [self._post("/v1/resources", _resource(number)) for number in range(RESOURCES * factor)]
        #: The ID of the one resource that no rule names, so that it can be deleted.
        self.free_resource: str = self._resources[-1]["id"]
        for number in range(POLICIES * factor):
            self._post("/v1/policies", _policy(number, len(self._resources) - 1))
        #: The ID of the agent with only the oldest token and the oldest call.
        self.rare_agent: str = self._post("/v1/agents", {"name": RARE, "owner": RARE, "metadata": {"tier": RARE}})["id"]
        self._agents = self._post_all("/v1/agents", map(_agent, range(AGENTS * factor)))
        people = ({"name": f"Person {number:05}", "roles": ["member"]} for number in range(PEOPLE * factor))
        self._post_all("/v1/people", people)

        #: The ID of the agent with a tenth of the tokens.
        self.busy_agent: str = self._agents[0]["id"]
        self._add_oldest()
        #: The ID of the token from which a tenth of the tokens are delegated.
        self.root_token = self._add_tokens()
        self._add_calls()

    def new_owners(self) -> dict[str, object]:
        """Returns a configuration that gives every agent another owner."""
        return {"agents": [{**_agent(number), "owner": "platform"} for number in range(len(self._agents))]}

    def _add_oldest(self) -> None:
        wish = {**self._wish(self.rare_agent, 0), "scope": [*SCOPE, RARE]}
        token = self._post("/v1/tokens", wish)["token"]
        call = {**self._call(0, 0, 1), "tool": RARE, "arguments": {"customer": RARE, "cents": 1}}
        Api(self.node.port, token, PATIENT).call("POST", "/v1/calls", call)
        consented_token(self.node, self.id, self.api, identifier(0), SCOPE)

    def _add_tokens(self) -> str:
        """Issues the tokens, and returns the ID of the one that others are delegated from."""
        count = TOKENS * self._factor
        say(f"issuing {count:,} tokens")
        holder = self._agents[1]
        root = self._post("/v1/tokens", self._wish(holder["id"], 1))
        form = {**EXCHANGE, "subject_token": root["token"], "ttl": str(LONG_TTL_S // 2)}
        exchange = post_form(f"/o/{self.id}/live/oauth/token", form, (holder["id"], holder["secret_key"]))
        busy = post("/v1/tokens", self._wish(self.busy_agent, 1), self.api.key)
        others = (post("/v1/tokens", wish, self.api.key) for wish in self._wishes())

        for requests, tenths in (([exchange], 1), ([busy], 1), (others, 8)):
            file = RequestFile.write(self.node.directory / "requests", requests)
            for _ in range(tenths):
                self._client.responses(self.node.port, file, count // 10, self.node.directory / "responses")
        return str(root["token_id"])

    def _add_calls(self) -> None:
        """Has all agents call tools, and reports the results, until the log is long enough."""
        callers = [
            (self._post("/v1/tokens", wish)["token"], number % len(self._resources))
            for number, wish in enumerate(itertools.islice(self._wishes(), AGENTS))
        ]
        for number, (token, resource) in enumerate(callers[: APPROVALS * self._factor]):
            Api(self.node.port, token, PATIENT).call("POST", "/v1/calls", self._call(resource, number, HELD_ABOVE + 1))

        calls = (
            {"token": token, "call": self._call(resource, number, 1 if number % FAILURE_PERIOD else DENIED_ABOVE + 1)}
            for number, (token, resource) in enumerate(itertools.cycle(callers))
        )
        say(f"calling tools until there are {EVENTS * self._factor:,} events")
        while self.api.call("GET", "/v1/audit?limit=1")["total"] < EVENTS * self._factor:
            batches = [list(itertools.islice(calls, CALLS_PER_BATCH)) for _ in range(BATCHES_PER_ROUND)]
            decided = self._post_all("/v1/calls/batch", ({"calls": batch} for batch in batches))
            self._report([call for batch in decided for call in batch["results"] if call.get("result_handle")])

    def _report(self, allowed: list[Any]) -> None:
        if not allowed:
            raise RuntimeError("no call was allowed")

        results = [
            {"handle": call["result_handle"], "result": "ok" if number % FAILURE_PERIOD else "error", "duration_ms": 9}
            for number, call in enumerate(allowed)
        ]
        for start in range(0, len(results), RESULTS_PER_REPORT):
            self._post("/v1/calls/results", {"results": results[start : start + RESULTS_PER_REPORT]})

    def _wish(self, agent: str, resource: int) -> dict[str, object]:
        return {"agent_id": agent, "scope": SCOPE, "target_service": identifier(resource), "ttl": LONG_TTL_S}

    def _wishes(self) -> Iterator[dict[str, object]]:
        """Returns a token request for each agent, spread over the resources."""
        return (self._wish(agent["id"], number % len(self._resources)) for number, agent in enumerate(self._agents))

    def _call(self, resource: int, number: int, cents: int) -> dict[str, object]:
        return {
            "tool": f"refund_{1 + number % (TOOLS_PER_RESOURCE - 1):02}",
            "arguments": {"customer": f"customer-{number:07}", "cents": cents},
            "target_service": identifier(resource),
            "required_scope": SCOPE[:1],
            "environment": "live",
            "organization_id": self.id,
            "attempt_id": uuid4().hex,
        }

    def _post(self, path: str, body: object) -> Any:
        return self.api.call("POST", path, body)

    def _post_all(self, path: str, bodies: Iterable[object]) -> list[Any]:
        """Sends the bodies concurrently, and returns the responses in any order."""
        requests = [post(path, body, self.api.key) for body in bodies]
        length = max(map(len, requests))
        # A request file needs equal lengths, and a header's value can end with spaces.
        padded = (request.replace(b"\r\n\r\n", b" " * (length - len(request)) + b"\r\n\r\n", 1) for request in requests)
        file = RequestFile.write(self.node.directory / "requests", padded)
        responses = self._client.once(self.node.port, file, self.node.directory / "responses")
        return [json.loads(response) for response in responses]
