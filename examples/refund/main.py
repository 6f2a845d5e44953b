"""Starts the shop, registers it with an agent and a policy, and hands the agent a request."""

import os
import socket
import threading
from contextlib import ExitStack
from datetime import datetime, timedelta, timezone

import uvicorn
from agent import refund_tool, support
from authrai import Agent, AuthRAI, tool_list
from scripted import REQUEST, ScriptedModel
from shop import shop

APPROVER = "approver@refund.example"


def register_agent(admin: AuthRAI, cleanup: ExitStack) -> Agent:
    """Returns a new agent. In production, it runs in its own process, and calls `Agent.from_env()`."""
    created = admin.agents.create(name="support", owner="refund-example", allowed_scope=["refunds.create"])
    cleanup.callback(admin.agents.revoke, created.id)
    return Agent(os.environ["AUTHRAI_URL"], client_id=created.id, client_secret=created.secret_key)


def register_shop(admin: AuthRAI, url: str, refund: object, cleanup: ExitStack) -> str:
    """Registers the shop with the tool's signature, so that rules are checked against it. Returns the shop's name."""
    (tool,) = tool_list([refund])
    tool["units"] = {"cents": "EUR/100"}
    tool["summary"] = "Refund {cents} of order {order}"
    name = f"Shop on port {url.rpartition(':')[2]}"
    resource = admin.resources.create(identifier=url, name=name, scopes=[{"name": "refunds.create"}], tools=[tool])
    cleanup.callback(admin.resources.delete, resource.id)
    return name


def register_policy(admin: AuthRAI, shop_name: str, cleanup: ExitStack) -> None:
    """Requires approval for a refund of more than 100 EUR, and allows each agent 500 EUR a day."""
    policy = admin.policies.create(
        name=f"Refunds at {shop_name}",
        rules=[
            {
                "effect": "require_approval",
                "resources": [shop_name],
                "tools": ["refund"],
                "condition": "call.arguments.cents > 10000",
                # The same key creates the agent and your sign-in link, so you would not count as an independent
                # reviewer.
                "approvers": {"allow_local": True},
            },
            {
                "effect": "throttle",
                "name": "daily-refunds",
                "resources": [shop_name],
                "tools": ["refund"],
                "per": "agent",
                "cost": "call.arguments.cents",
                "limit": 50000,
                "window_seconds": 86400,
            },
        ],
    )
    cleanup.callback(admin.policies.delete, policy.id)


def invite(admin: AuthRAI) -> None:
    """Prints a sign-in link, unless someone signed in recently."""
    people, recently = list(admin.people.list()), datetime.now(timezone.utc) - timedelta(minutes=30)
    if any(person.last_sign_in_at and person.last_sign_in_at > recently for person in people):
        return
    if known := [person for person in people if person.email == APPROVER]:
        approver = admin.people.create_sign_in_link(known[0].id)
    else:
        approver = admin.people.create(name="Refund approver", email=APPROVER, roles=["approver"])
    print(f"Sign in at {approver.sign_in_url}")


def start_shop() -> str:
    """Serves the shop on a free port until the process exits, and returns its URL."""
    listener = socket.create_server(("127.0.0.1", 0))
    url = f"http://127.0.0.1:{listener.getsockname()[1]}"
    server = uvicorn.Server(uvicorn.Config(shop(url), log_level="warning"))
    threading.Thread(target=server.run, args=([listener],), daemon=True).start()
    return url


with ExitStack() as cleanup:
    admin = AuthRAI.from_env()
    shop_url = start_shop()
    refund = refund_tool(register_agent(admin, cleanup), shop_url)
    register_policy(admin, register_shop(admin, shop_url, refund, cleanup), cleanup)
    invite(admin)
    print(f"The customer: {REQUEST}")
    print(f"The agent: {support(refund, os.environ.get('MODEL') or ScriptedModel(), REQUEST)}")
