"""The time until the dashboard's everyday pages are usable, in a large organization."""

from __future__ import annotations

import json
import subprocess
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any
from uuid import uuid4

from figures import Row, Spread, Unit, goal, limited
from node import Api
from programs import ROOT
from progress import say
from session import Session
from tenant import AGENTS

TIMES = 3
USABLE_MAX_MS = 1_000
RESOURCES = 5
TOOLS_PER_RESOURCE = 20
BUDGETS = 25
PENDING_APPROVALS = 60
#: The agents that make calls, and the calls that each makes.
CALLERS = 100
CALLS_PER_CALLER = 50
SCOPE = "orders.write"
#: Calls above these amounts, in cents, are held and denied.
HELD_ABOVE = 10_000
DENIED_ABOVE = 100_000
RULES = [
    {"effect": "deny", "tools": ["*"], "condition": f"call.arguments.cents > {DENIED_ABOVE}"},
    {
        "effect": "require_approval",
        "tools": ["*"],
        "condition": f"call.arguments.cents > {HELD_ABOVE}",
        "approvers": {"allow_local": True},
    },
]


@dataclass(frozen=True)
class Page:
    """A page to measure."""

    name: str
    path: str
    #: A text that appears only once the page has its data.
    text: str


def _identifier(resource: int) -> str:
    return f"https://shop-{resource}.example/mcp"


def _tool(number: int) -> dict[str, object]:
    properties = {"order": {"type": "integer"}, "cents": {"type": "integer"}, "reason": {"type": "string"}}
    return {
        "name": f"refund_{number}",
        "scope": SCOPE,
        "input_schema": {"properties": properties, "required": ["order", "cents"]},
        "units": {"cents": "EUR/100"},
        "summary": "Refund {cents} of order {order}",
        "audit_arguments": ["order", "cents"],
    }


def _budget(number: int) -> dict[str, object]:
    return {
        "effect": "throttle",
        "name": f"daily-{number}",
        "resources": [f"Shop {number % RESOURCES}"],
        "tools": [f"refund_{number // RESOURCES}"],
        "per": "agent",
        "cost": "call.arguments.cents",
        "limit": 500_000,
        "period": "day",
    }


class Company:
    """An organization with many agents, tools, budgets, calls and pending approvals."""

    def __init__(self, operator: Api) -> None:
        self._id, self.api = operator.organization("Acme")
        self.resources = [self._register(number) for number in range(RESOURCES)]

        self.policy = self.api.call("POST", "/v1/policies", {"name": "Refunds", "rules": RULES})["id"]
        self.api.call("POST", "/v1/policies", {"name": "Budgets", "rules": [_budget(n) for n in range(BUDGETS)]})

        with ThreadPoolExecutor(16) as threads:
            self.agents = list(threads.map(self._create_agent, range(AGENTS)))
            list(threads.map(self._work, range(CALLERS)))

    def sign_in_url(self) -> str:
        """Creates an administrator, and returns their sign-in link."""
        person = self.api.call("POST", "/v1/people", {"name": "Ada", "roles": ["admin"]})
        return str(self.api.call("POST", f"/v1/people/{person['id']}/sign-in-link")["sign_in_url"])

    def _register(self, number: int) -> str:
        body = {
            "name": f"Shop {number}",
            "identifier": _identifier(number),
            "scopes": [{"name": SCOPE}],
            "tools": [_tool(tool) for tool in range(TOOLS_PER_RESOURCE)],
            "allowed_people": "everyone",
        }
        return str(self.api.call("POST", "/v1/resources", body)["id"])

    def _create_agent(self, number: int) -> str:
        body = {"name": f"clerk-{number}", "owner": f"team-{number % 50}"}
        return str(self.api.call("POST", "/v1/agents", body)["id"])

    def _work(self, number: int) -> None:
        """Makes one agent's calls: most are allowed, one is denied, and one may be held."""
        target = _identifier(number % RESOURCES)
        request = {"agent_id": self.agents[number], "scope": [SCOPE], "target_service": target, "ttl": 3_600}
        caller = Api(self.api.port, self.api.call("POST", "/v1/tokens", request)["token"])

        calls = [(100 + order, "allowed") for order in range(CALLS_PER_CALLER)]
        calls.append((DENIED_ABOVE + 1, "denied"))
        if number < PENDING_APPROVALS:
            calls.append((HELD_ABOVE + 1, "pending"))

        for order, (cents, expected) in enumerate(calls):
            decision = caller.call("POST", "/v1/calls", self._call(target, order, cents))["decision"]
            if decision != expected:
                raise RuntimeError(f"a call for {cents} cents was {decision}, not {expected}")

    def _call(self, target: str, order: int, cents: int) -> dict[str, Any]:
        return {
            "tool": f"refund_{order % (BUDGETS // RESOURCES)}",
            "arguments": {"order": order, "cents": cents, "reason": "Damaged in transit"},
            "target_service": target,
            "required_scope": [SCOPE],
            "environment": "live",
            "organization_id": self._id,
            "attempt_id": str(uuid4()),
        }


def _pages(company: Company) -> list[Page]:
    resource = f"/resources/{company.resources[0]}"
    denied = company.api.call("GET", "/v1/activity?decision=denied&limit=1")["data"][0]
    return [
        Page("overview", "/", "clerk-"),
        Page("inbox", "/approvals", "100.01 EUR"),
        Page("activity", "/activity", "clerk-"),
        Page("a denied call", f"/activity/{denied['id']}", "Refunds"),
        Page("an agent", f"/agents/{company.agents[0]}", "daily-"),
        Page("a resource", resource, "clerk-"),
        Page("a tool", f"{resource}/tools/refund_0", "clerk-"),
        Page("the policy editor", f"/policies/{company.policy}/edit", "Rule 2"),
    ]


def times(session: Session) -> list[Row]:
    """Loads each page in Chromium, and returns the times until it shows its data."""
    say(f"creating {AGENTS:,} agents, and their calls")
    node = session.node("dashboard")
    node.start()
    company = Company(node.operator)

    say("loading the dashboard's pages")
    subprocess.run([ROOT / "scripts/dashboard"], check=True)
    pages = _pages(company)
    job = {"signInUrl": company.sign_in_url(), "times": TIMES, "pages": [asdict(page) for page in pages]}
    browser = Path(__file__).with_suffix(".mjs")
    measured = subprocess.run(["node", browser], input=json.dumps(job), stdout=subprocess.PIPE, text=True, check=True)
    node.stop()

    rows = []
    for page, visits in zip(pages, json.loads(measured.stdout), strict=True):
        for kind, label in (("cached", "files cached"), ("first", "empty cache")):
            spread = Spread([visit[kind] for visit in visits], Unit.MILLISECONDS)
            rows.append(goal(limited(f"Dashboard, until usable: {page.name}, {label}", spread, USABLE_MAX_MS)))
    return rows
