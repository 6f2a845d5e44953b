"""Attacks each MCP framework's server over HTTP, and calls it with the MCP SDK's client."""

import asyncio
import json
from collections.abc import Iterator
from functools import partial
from typing import Any

import httpx2
import pytest
from authrai import ConfigurationError, Verifier
from authrai.testing import DevNode
from fastmcp.server.auth import MultiAuth
from fastmcp.server.dependencies import get_access_token as fastmcp_token
from mcp.client.auth.extensions.client_credentials import ClientCredentialsOAuthProvider
from mcp.client.client import Client
from mcp.client.streamable_http import streamable_http_client
from mcp.server.auth.middleware.auth_context import get_access_token as sdk_token
from mcp_servers import FRAMEWORKS, Server, call, protected, serving

RULES: Any = {"scope": "mcp.read", "tool_scopes": {"whoami": "mcp.read", "delete": "mcp.write"}}


def files(framework: str, verifier: Verifier, ran: list[str]) -> Any:
    mcp = protected(framework, verifier, **RULES)
    if framework == "combined":
        mcp.auth = MultiAuth(server=mcp.auth)

    def whoami() -> str:
        token = sdk_token() if framework == "mcp" else fastmcp_token()
        assert token and token.claims
        return f"{token.subject} of {token.claims['owner']}: {token!r}"

    mcp.tool()(whoami)
    for name in ("delete", "forgotten"):
        mcp.tool(name=name)(lambda name=name: ran.append(name))
    return mcp


@pytest.fixture(scope="module", params=FRAMEWORKS)
def server(request: pytest.FixtureRequest, authrai: DevNode) -> Iterator[Server]:
    with serving(partial(files, request.param), authrai) as server:
        yield server


def test_a_host_without_a_token_finds_the_issuer(server: Server) -> None:
    response = server.post(None, call("whoami"))
    assert response.status_code == 401
    address = response.headers["WWW-Authenticate"].split('resource_metadata="')[1].split('"')[0]
    metadata = httpx2.get(address, headers={"Authorization": "Bearer expired"}).json()
    assert (metadata["resource"], metadata["authorization_servers"]) == (server.url, [server.node.url])
    assert metadata["scopes_supported"] == ["mcp.read", "mcp.write"]
    assert 'scope="mcp.read mcp.write"' in response.headers["WWW-Authenticate"]


def test_a_tool_knows_its_caller_until_the_token_is_revoked(server: Server) -> None:
    agent = server.node.agent("mcp.*")
    # The token endpoint would expand the wildcard to the resource's scopes.
    request = {"agent_id": agent.id, "scope": ["mcp.*"], "target_service": server.url}
    token = server.node.request("POST", "/v1/tokens", request)["token"]

    async def whoami() -> Any:
        async with httpx2.AsyncClient(headers={"Authorization": f"Bearer {token}"}, timeout=30) as http:
            async with Client(streamable_http_client(server.url, http_client=http)) as client:
                return (await client.call_tool("whoami")).content[0]

    text = asyncio.run(whoami()).text
    assert text.startswith(f"{agent.id} of tests") and token not in text
    agent.revoke(token)
    assert server.post(token, call("whoami")).status_code == 401


@pytest.mark.parametrize("resource", ["https://other.example/mcp", None])
def test_a_token_must_name_this_server(server: Server, resource: str | None) -> None:
    assert server.post(server.token("mcp.read", resource=resource), call("whoami")).status_code == 401


@pytest.mark.parametrize("scope", ["mcp.read", "mcp.write"])
def test_a_missing_scope_is_a_challenge_that_keeps_the_granted_ones(server: Server, scope: str) -> None:
    server.ran.clear()
    response = server.post(server.token(scope), call("delete"))
    assert (response.status_code, server.ran) == (403, [])
    assert 'error="insufficient_scope", scope="mcp.read mcp.write"' in response.headers["WWW-Authenticate"]
    server.post(server.token("mcp.read mcp.write"), call("delete"))
    assert server.ran == ["delete"]


class Storage:
    """Token storage that stores nothing."""

    def __getattr__(self, _: str) -> Any:
        return lambda *_: asyncio.sleep(0)


def test_a_host_gets_the_scopes_of_all_tools_with_its_first_token(server: Server) -> None:
    server.ran.clear()
    env = server.node.agent_env("mcp.*")
    own: Any = {"client_id": env["AUTHRAI_CLIENT_ID"], "client_secret": env["AUTHRAI_CLIENT_SECRET"]}

    async def delete() -> None:
        auth = ClientCredentialsOAuthProvider(server.url, Storage(), **own, issuer=server.node.url)
        async with httpx2.AsyncClient(auth=auth, timeout=30) as http:
            async with Client(streamable_http_client(server.url, http_client=http)) as client:
                await client.call_tool("delete")

    asyncio.run(delete())
    tokens = server.node.request("GET", f"/v1/tokens?agent_id={own['client_id']}")["data"]
    assert (server.ran, sorted(it["scope"] for it in tokens)) == (["delete"], [["mcp.read", "mcp.write"]])


def test_a_tool_without_declared_scopes_cannot_be_called(server: Server) -> None:
    response = server.post(server.token("mcp.read mcp.write"), call("forgotten"))
    assert "tool_scopes" in response.json()["error"]["message"] and "forgotten" not in server.ran


def test_no_encoding_of_a_call_bypasses_its_scopes(server: Server) -> None:
    server.ran.clear()
    token, text = server.token("mcp.read"), json.dumps(call("delete"))
    bodies = [
        json.dumps([call("whoami"), call("delete")]).encode(),
        text.replace('"name"', '"name": "whoami", "name"').encode(),
        text.replace('"arguments"', '"name": "whoami", "arguments"').encode(),
        text.replace("tools/call", "tools\\/c\\u0061ll").encode(),
        text.replace('"id"', f'"large": {"9" * 5000}, "id"').encode(),
        text.encode("utf-16"),
        text.encode("utf-8-sig"),
        b"[" * 100_000,
    ]
    assert [server.post(token, body).status_code for body in bodies] == [403, 400, 400, 403, 400, 400, 400, 400]
    assert server.post(token, text.encode(), **{"Mcp-Name": "whoami", "Content-Type": "text/plain"}).status_code == 403
    assert server.post(token, text.encode() + b" " * 2**22).status_code == 413
    assert server.ran == []


@pytest.mark.parametrize("framework", FRAMEWORKS)
def test_an_outage_is_a_503_without_a_challenge(framework: str, authrai: DevNode) -> None:
    with serving(partial(files, framework), authrai, url="http://127.0.0.1:1", timeout=0.05) as server:
        response = server.post(server.token("mcp.read mcp.write"), call("delete"))
    assert (response.status_code, server.ran) == (503, [])
    assert "Retry-After" in response.headers and "WWW-Authenticate" not in response.headers


def test_a_wrapper_that_drops_the_middleware_fails_closed(authrai: DevNode) -> None:
    with serving(partial(files, "combined"), authrai) as server:
        assert server.post(server.token("mcp.read"), call("delete")).status_code in (401, 403)


@pytest.mark.parametrize("wrong", [{"scope": ""}, *({"tool_scopes": {"delete": it}} for it in ((), None, "mcp.*"))])
def test_an_empty_or_unspecific_scope_is_an_error(wrong: dict[str, Any], authrai: DevNode) -> None:
    with pytest.raises(ConfigurationError):
        protected("fastmcp", authrai.verifier("https://files.example/mcp"), **{**RULES, **wrong})
