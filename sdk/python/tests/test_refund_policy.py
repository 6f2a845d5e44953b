"""One unchanged policy governs a guarded LangGraph tool and the MCP servers of both frameworks."""

import asyncio
import json
import re
import time
import uuid
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import httpx2
import jwt
import pytest
import relay
import tool_runs
from authrai import Agent, AuthRAI, PermissionDenied, Verifier
from authrai.auth import Auth
from authrai.langchain import each_tool_call
from authrai.testing import DevNode
from cryptography.hazmat.primitives.asymmetric import ec
from fastapi.testclient import TestClient
from jwt.algorithms import ECAlgorithm
from langgraph.checkpoint.memory import InMemorySaver
from mcp.client.client import Client
from mcp.client.streamable_http import streamable_http_client
from mcp_servers import protected, serving
from services import service_app

PAY, SCOPE = "https://pay.example", "refunds.create"
POLICY = json.loads((Path(__file__).parents[3] / "tests/vectors/refund-policy.json").read_text())

Refund = Callable[[Any], str]
"""Has the model ask for a refund of this many cents, and returns what it is told, or else the approval link."""


@pytest.fixture(scope="module")
def node() -> Iterator[DevNode]:
    """The first rule applies to every agent, so it needs its own node."""
    with DevNode() as node:
        schema = {"properties": {"order": {"type": "integer"}, "cents": {"type": "integer"}}, "required": ["cents"]}
        node.resource(PAY, SCOPE, name="Pay", tools=[{"name": "refund", "scope": SCOPE, "input_schema": schema}])
        AuthRAI(node.url, node.api_key).policies.create(**POLICY)
        yield node


@pytest.fixture(scope="module")
def finance(node: DevNode) -> AuthRAI:
    """A person in finance, who signs in through a mock OpenID Provider whose authorization code is the nonce."""
    key = ec.generate_private_key(ec.SECP256R1())

    def provider(request: relay.Seen) -> relay.Reply:
        now, person = int(time.time()), {"sub": "fay", "name": "Fay", "groups": ["finance"]}
        claims = {**person, "iss": issuer, "aud": "authrai", "nonce": request.form.get("code"), "iat": now}
        documents = {
            "/keys": {"keys": [{**ECAlgorithm.to_jwk(key.public_key(), as_dict=True), "kid": "1"}]},
            "/token": {"id_token": jwt.encode({**claims, "exp": now + 300}, key, "ES256", {"kid": "1"})},
        }
        endpoints = {
            "authorization_endpoint": issuer,
            "token_endpoint": f"{issuer}/token",
            "jwks_uri": f"{issuer}/keys",
        }
        document = documents.get(request.path, {"issuer": issuer, **endpoints})
        return 200, {"content-type": "application/json"}, json.dumps(document).encode()

    browser = httpx2.Client(base_url=node.url, headers={"Origin": node.url}, trust_env=False, timeout=60)
    with relay.serving(provider) as issuer, browser:
        settings = {"name": "SSO", "issuer": issuer, "client_id": "authrai", "client_secret": "secret"}
        roles = {"default_role": "approver", "groups": ["finance"]}
        id = node.request("POST", "/v1/identity-providers", {**settings, **roles})["id"]
        started = browser.post(f"/sign-in/{node.organization}", data={"provider": id, "return_to": "/dashboard"})
        query = httpx2.URL(started.headers["Location"]).params
        done = browser.get(f"/sign-in/callback/{id}", params={"code": query["nonce"], "state": query["state"]})
    cookies = (it.partition(";")[0] for it in done.headers.get_list("Set-Cookie"))
    return AuthRAI(node.url, cookie=next(it for it in cookies if it.startswith("authrai_person_")))


def in_langgraph(tool: Any) -> Refund:
    paused: dict[Any, Any] = {}

    def refund(cents: Any) -> str:
        """Resumes the run that this amount paused, or starts a new one."""
        calls, request = {f"call_{uuid.uuid4().hex}": {"order": 8, "cents": cents}}, {"messages": "Go."}
        graph = paused.get(cents) or tool_runs.plain_graph(tool, calls, each_tool_call, InMemorySaver())
        state = graph.invoke(None if paused.pop(cents, None) else request, {"configurable": {"thread_id": "1"}})
        turn = tool_runs.turn_of(state)
        if turn.pending:
            paused[cents] = graph
        (outcome,) = (turn.pending or turn.told).values()
        return outcome

    return refund


def over_mcp(agent: Agent, url: str) -> Refund:
    async def refund(cents: Any) -> str:
        async with httpx2.AsyncClient(auth=agent.auth(SCOPE, resource=PAY, base_url=url), timeout=60) as http:
            async with Client(streamable_http_client(url, http_client=http)) as client:
                result: Any = await client.call_tool("refund", {"order": 8, "cents": cents})
        assert result.is_error != (result.content[0].text == "Paid.")
        return str(result.content[0].text)

    return lambda cents: asyncio.run(refund(cents))


@pytest.fixture
def paid() -> list[int]:
    return []


@pytest.fixture(params=["langgraph", "langgraph with a service", "mcp", "fastmcp"])
def refund(request: pytest.FixtureRequest, node: DevNode, paid: list[int]) -> Iterator[Refund]:
    agent = node.agent(SCOPE)

    def refund(order: int, cents: int) -> str:
        """Refunds an order."""
        paid.append(cents)
        return "Paid."

    def through_the_service(order: int, cents: int, *, auth: Auth) -> str:
        """Refunds an order."""
        client = TestClient(service_app(node.verifier(PAY), SCOPE, "refund", refund))
        return client.post(PAY, params={"order": order, "cents": cents}, auth=auth).text

    def server(verifier: Verifier, _: object) -> Any:
        mcp = protected(request.param, verifier, scope=SCOPE, tool_scopes={"refund": SCOPE})
        mcp.tool()(refund)
        return mcp

    if "mcp" in request.param:
        with serving(server, node, service=PAY) as served:
            yield over_mcp(agent, served.url)
    elif "service" in request.param:
        through_the_service.__name__ = "refund"
        yield in_langgraph(agent.guard(SCOPE, resource=PAY, decided_by="service")(through_the_service))
    else:
        yield in_langgraph(agent.guard(SCOPE, resource=PAY)(refund))


def approval_in(told: str) -> str:
    (id,) = re.findall(r"http\S+/approvals/(\w+)", told)
    return str(id)


def test_finance_approves_large_refunds_and_the_budget_caps_their_sum(
    refund: Refund, paid: list[int], node: DevNode, finance: AuthRAI
) -> None:
    assert refund(10000) == "Paid."
    assert "negative or too large for a cost" in refund(-99999)

    approval = approval_in(refund("14900"))
    with pytest.raises(PermissionDenied):
        node.approve(approval)
    assert approval_in(refund("14900")) == approval
    finance.approvals.approve(approval)
    assert refund("14900") == "Paid."

    finance.approvals.deny(approval_in(refund(25000)), reason="Order 8 was already refunded")
    assert "Order 8 was already refunded" in refund(25000)

    assert [refund(10000), refund(10000)] == ["Paid."] * 2
    for cents in (5101, 20000):
        assert "daily-refunds has 5100 left" in refund(cents)
    assert refund(5100) == "Paid."
    assert paid == [10000, 14900, 10000, 10000, 5100]
