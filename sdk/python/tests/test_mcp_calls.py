"""Both MCP frameworks decide every tool call, with the arguments that the tool receives."""

import asyncio
import json
from collections.abc import AsyncIterator, Iterator
from functools import partial
from pathlib import Path
from typing import Annotated, Any

import fastmcp
import pytest
import relay
from authrai import NO_SCOPE, Verifier
from authrai.testing import DevNode
from fastmcp.server import create_proxy
from mcp.client.client import Client
from mcp.server.mcpserver import Context
from mcp_servers import FRAMEWORKS, Server, call, protected, serving
from pydantic import AfterValidator, AliasChoices, Field

SHARED = json.loads((Path(__file__).parents[3] / "tests/vectors/call-results.json").read_text("utf-8"))
SCOPES = {"mail": "mcp.write", "ping": NO_SCOPE, "nested": NO_SCOPE, "stream": NO_SCOPE, "other_mail": NO_SCOPE}


def post_office(framework: str, verifier: Verifier, ran: list[Any]) -> Any:
    mcp = protected(framework, verifier, scope="mcp.read", tool_scopes=SCOPES)
    context: Any = Context if framework == "mcp" else fastmcp.Context

    @mcp.tool()  # type: ignore[untyped-decorator]
    def mail(
        sender: Annotated[str, Field(alias="from"), AfterValidator(str.lower)],
        copies: int,
        ctx: context,
        rate: float = 0.5,
    ) -> str:
        ran.append((sender, copies, rate, ctx.request_id is not None))
        return "Sent."

    async def nested(name: str) -> str:
        return str((await mcp.call_tool(name, {})).content[0].text)

    mcp.tool()(nested)
    for name in ("ping", "unlisted"):
        mcp.tool(name=name)(lambda: ran.append("ran") or "Pong.")  # type: ignore[func-returns-value]
    return mcp


@pytest.fixture(scope="module", autouse=True)
def policy(authrai: DevNode) -> None:
    rules = [
        {"effect": "require_approval", "agents": ["mcp-*"], "tools": ["mail", "other_mail"]},
        {"effect": "deny", "agents": ["mcp-*"], "tools": ["stream"], "condition": "call.arguments.count > 2"},
    ]
    authrai.request("POST", "/v1/policies", {"name": "Mail", "rules": rules})


@pytest.fixture(params=FRAMEWORKS)
def framework(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture
def server(framework: str, authrai: DevNode) -> Iterator[Server]:
    with serving(partial(post_office, framework), authrai) as server:
        yield server


def held(server: Server, told: str) -> Any:
    """Returns the approval that a tool result links to."""
    return server.node.request("GET", f"/v1/approvals/{told.splitlines()[0].rstrip().rpartition('/')[2]}")


def test_the_reviewer_sees_the_arguments_after_validation_and_with_defaults(server: Server) -> None:
    token, sent = server.token("mcp.read mcp.write"), {"from": "EVE", "copies": "2"}
    approval = held(server, server.told(token, "mail", **sent))
    assert approval["request"]["call"]["arguments"] == {"from": "eve", "copies": 2, "rate": 0.5}
    assert server.ran == []
    server.node.approve(approval["id"])
    assert server.told(token, "mail", **sent) == "Sent."
    assert held(server, server.told(token, "mail", **sent))["id"] != approval["id"]
    assert server.ran == [("eve", 2, 0.5, True)]


def test_the_tool_list_describes_the_arguments_that_the_server_sends(server: Server) -> None:
    tools = asyncio.run(server.mcp.tool_list())
    scopes = {tool["name"]: tool["scope"] for tool in tools}
    assert scopes == {"mail": "mcp.write", "nested": "mcp.read", "ping": "mcp.read"}
    assert tools[0]["input_schema"]["properties"] == {
        "from": {"type": "string"},
        "copies": {"type": "integer"},
        "rate": {"type": "number", "default": 0.5},
    }

    server.node.request("PATCH", f"/v1/resources/{server.resource_id}", {"tools": tools})
    told = server.told(server.token("mcp.read mcp.write"), "mail", **{"from": "eve", "copies": 2})
    assert held(server, told)["status"] == "pending"


def test_an_unregistered_server_runs_no_tool_and_says_why(server: Server, caplog: pytest.LogCaptureFixture) -> None:
    server.node.request("DELETE", f"/v1/resources/{server.resource_id}")
    server.resource_id = None

    told = server.told(server.token("mcp.read"), "ping")
    assert told.startswith("The call has not run.") and server.url in told
    assert "unknown_resource" in caplog.text and server.ran == []


def test_a_call_that_fails_validation_is_not_sent_to_a_reviewer(server: Server) -> None:
    told = server.told(server.token("mcp.read mcp.write"), "mail", **{"from": "eve", "copies": "many"})
    assert "copies" in told and "approve" not in told


def test_a_tool_cannot_call_an_unlisted_one_for_the_model(server: Server) -> None:
    token = server.token("mcp.read")
    assert "tool_scopes" in server.told(token, "nested", name="unlisted") and server.ran == []
    assert server.told(token, "nested", name="ping") == "Pong."


def test_no_tool_runs_without_a_token(framework: str, authrai: DevNode) -> None:
    ran: list[str] = []
    mcp = post_office(framework, authrai.verifier("https://mail.example/mcp"), ran)

    async def in_process() -> Any:
        async with Client(mcp if framework == "mcp" else mcp._mcp_server) as client:
            return await client.call_tool("ping")

    assert "(missing)" in asyncio.run(in_process()).content[0].text and ran == []


def test_each_call_of_a_session_is_decided_with_its_own_token(framework: str, authrai: DevNode) -> None:
    hello = {"protocolVersion": "2025-11-25", "capabilities": {}, "clientInfo": {"name": "test", "version": "1"}}
    with serving(partial(post_office, framework), authrai, stateless=False) as server:
        agent = authrai.agent("mcp.read")
        first, second = (agent.token("mcp.read", resource=server.url, ttl=ttl).text for ttl in (100, 200))
        started = server.post(first, {"jsonrpc": "2.0", "id": 0, "method": "initialize", "params": hello})
        session = {"Mcp-Session-Id": started.headers["Mcp-Session-Id"]}
        server.post(first, {"jsonrpc": "2.0", "method": "notifications/initialized"}, **session)
        agent.revoke(first)
        assert server.post(second, call("ping"), **session).json()["result"]["content"][0]["text"] == "Pong."


def test_fastmcp_decides_generators_and_mounted_tools(authrai: DevNode) -> None:
    def build(verifier: Verifier, ran: list[Any]) -> Any:
        async def stream(count: int) -> AsyncIterator[int]:
            for item in range(count):
                ran.append(item)
                yield item

        def mail(copies: int = 1) -> str:
            ran.append("mail")
            return "Sent."

        mcp, other = protected("fastmcp", verifier, scope="mcp.read", tool_scopes=SCOPES), fastmcp.FastMCP("Other")
        mcp.tool(stream)
        other.tool(mail)
        mcp.mount(other, namespace="other")
        return mcp

    with serving(build, authrai) as server:
        token = server.token("mcp.read")
        assert "denied" in server.told(token, "stream", count=3)
        approval = held(server, server.told(token, "other_mail"))
        assert (approval["request"]["call"]["arguments"], server.ran) == ({"copies": 1}, [])
        authrai.approve(approval["id"])
        assert (server.told(token, "stream", count=2), server.told(token, "other_mail")) == ("[0,1]", "Sent.")


@pytest.mark.parametrize("how", ["mounted", "proxied"])
def test_an_alias_cannot_override_the_default_that_rules_see(authrai: DevNode, how: str) -> None:
    def build(verifier: Verifier, ran: list[Any]) -> Any:
        def stream(count: Annotated[int, Field(validation_alias=AliasChoices("count", "n"))] = 1) -> None:
            ran.append(count)

        mcp, other = protected("fastmcp", verifier, scope="mcp.read", tool_scopes=SCOPES), fastmcp.FastMCP("Other")
        other.tool(stream)
        mcp.mount(other if how == "mounted" else create_proxy(other))
        return mcp

    with serving(build, authrai) as server:
        token = server.token("mcp.read")
        assert "has no argument 'n'" in server.told(token, "stream", n=3)
        assert "denied" in server.told(token, "stream", count="3")
        server.post(token, call("stream"))
        assert server.ran == [1]


def test_an_older_version_of_a_fastmcp_tool_needs_only_one_approval(authrai: DevNode) -> None:
    def build(verifier: Verifier, _: object) -> Any:
        mcp = protected("fastmcp", verifier, scope="mcp.read", tool_scopes=SCOPES)
        mcp.tool(lambda: "Old.", name="other_mail", version="1")
        mcp.tool(lambda: "New.", name="other_mail", version="2", tags={"beta"})
        mcp.disable(tags={"beta"})
        return mcp

    with serving(build, authrai) as server:
        token = server.token("mcp.read")
        authrai.approve(held(server, server.told(token, "other_mail"))["id"])
        assert server.told(token, "other_mail") == "Old."


def test_each_response_becomes_the_result_in_the_shared_vectors(framework: str, authrai: DevNode) -> None:
    verdict = SHARED["vectors"][0]["response"] | {"scope": ["mcp.read"], "expires_at": "2100-01-01T00:00:00Z"}

    def node(request: relay.Seen) -> relay.Reply:
        status, body = (vector["status"], vector["response"]) if request.path == "/v1/calls" else (200, None)
        return status, {}, json.dumps(body or {"results": [verdict]}).encode()

    conditions = {"service": verdict["target_service"], "organization": SHARED["organization_id"]}
    with relay.serving(node) as url, serving(partial(post_office, framework), authrai, url=url, **conditions) as server:
        for vector in SHARED["vectors"]:
            server.ran.clear()
            result = server.post("token", call("ping")).json()["result"]
            assert server.ran == ([] if vector["result"] else ["ran"]), vector["name"]
            assert result == vector["result"] or not vector["result"], vector["name"]
