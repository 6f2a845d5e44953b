"""Third-party OAuth and MCP clients get a person's consent in Chromium.

Each MCP client program prints the consent page's URL, and reads the URL that the browser was redirected to. It calls
the tool before and after a refresh, and prints the result and its token each time. After reading the line `suspended`,
it calls the tool again, and prints `refused` if that fails.
"""

import json
import os
import shutil
import sys

import jwt
import pytest
import requests

from support.harness import PROGRAMS, SCRIPTS, TIMEOUT_S, free_port, running_node
from support.mcp.mcp_server import register, serving
from support.people.person import CONSENT_URL, consent, sign_in
from support.servers.raw_server import certificate, response, serve
from support.terminal.dialogue import talking_to

PYTHON_CLIENT = [sys.executable, "-B", PROGRAMS / "mcp_browser_client.py"]
MCP_CLIENTS = {
    "python": [*PYTHON_CLIENT, "sdk"],
    "fastmcp": [*PYTHON_CLIENT, "fastmcp"],
    "typescript-1": ["node", "mcp-browser-client.mjs", "sdk"],
    "typescript-2": ["node", "mcp-browser-client.mjs", "client"],
    "rust": [os.environ["RMCP_CLIENT"]],
}


@pytest.fixture(scope="module")
def ca(tmp_path_factory):
    return certificate(tmp_path_factory.mktemp("ca"), "clients")


@pytest.fixture(scope="module")
def node(tmp_path_factory, ca):
    with running_node(tmp_path_factory.mktemp("node"), AUTHRAI_OUTBOUND__CA_FILE=str(ca[0])) as node:
        yield node


@pytest.fixture(scope="module")
def folder(node, tmp_path_factory):
    folder = register(node, tmp_path_factory.mktemp("clients"))
    for script in SCRIPTS.glob("*.mjs"):
        shutil.copy(script, folder)
    return folder


@pytest.fixture(scope="module")
def server(folder):
    """The URL of a protected MCP server."""
    with serving(folder, "typescript") as url:
        yield url


@pytest.fixture(scope="module")
def redirect():
    """A URL that serves a page to the browser."""
    return serve(response(b"done")) + "/callback"


@pytest.fixture(scope="module")
def document(ca):
    """The URL of a Client ID Metadata Document whose redirect URI has no port."""

    def reply(url):
        metadata = {"client_name": "Judge", "redirect_uris": ["http://localhost/callback"]}
        body = {"client_id": f"{url}/client.json", "token_endpoint_auth_method": "none", **metadata}
        return response(json.dumps(body).encode(), headers="Content-Type: application/json\r\n")

    return serve(reply, certificate(ca[0].parent, "document", ca)) + "/client.json"


@pytest.mark.parametrize("way", ["document", "registration"])
@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=pytest.mark.nightly) if name == "rust" else name for name in MCP_CLIENTS]
)
def test_an_mcp_client_works_until_its_person_is_suspended(name, way, node, page, folder, server, redirect, document):
    person = sign_in(node, page)["id"]
    variables = {"MCP_URL": server, "REDIRECT_URI": redirect, "BROWSER": "echo"}
    if way == "document":
        variables["DOCUMENT_URL"] = document
    with talking_to(MCP_CLIENTS[name], folder, **variables) as client:
        client.enter(consent(page, client.expect("^" + CONSENT_URL)[1]))
        tokens = {client.expect(r"^report\.txt (\S+)\n")[1] for _ in range(2)}
        (grant,) = node.call("GET", "/v1/grants", params={"person_id": person}).json()["data"]
        assert (grant["client_id"] == document) == (way == "document")
        claims = [jwt.decode(token, options={"verify_signature": False}) for token in tokens]
        assert [(it["sub"], it["grant_id"]) for it in claims] == [(person, grant["id"])] * 2

        assert node.call("PATCH", f"/v1/people/{person}", json={"status": "suspended"}).status_code == 200
        for token in tokens:
            response = requests.post(server, headers={"Authorization": f"Bearer {token}"}, timeout=TIMEOUT_S)
            assert response.status_code == 401
        client.enter("suspended")
        client.expect("^refused")


@pytest.mark.parametrize("script", ["oauth4webapi-code.mjs", "openid-client-code.mjs"])
def test_an_oauth_library_passes_the_code_flow(script, node, page, folder, server, redirect):
    sign_in(node, page)
    agent = node.agent(redirect_uris=[redirect], public_client=script.startswith("oauth4webapi"))
    variables = {"AUTHRAI_ISSUER": node.url, "MCP_URL": server, "REDIRECT_URI": redirect}
    variables |= {"CLIENT_ID": agent["id"], "CLIENT_SECRET": agent.get("secret_key") or ""}
    with talking_to(["node", script], folder, **variables) as client:
        client.enter(consent(page, client.expect(CONSENT_URL)[1]))
        client.expect("^passed")


def test_the_mcp_conformance_suite_passes_every_check(node, page, folder, tmp_path):
    sign_in(node, page)
    agent = node.agent(redirect_uris=["http://127.0.0.1/callback"], public_client=True)["id"]
    command = ["node_modules/.bin/conformance", "authorization", "--url", node.url, "--client-id", agent]
    with talking_to([*command, "--port", str(free_port()), "--output-dir", tmp_path], folder) as suite:
        consent(page, suite.expect(CONSENT_URL)[1])
        suite.expect(r"Total: \d+ passed")
    checks = [check for path in tmp_path.rglob("checks.json") for check in json.loads(path.read_text())]
    assert [check for check in checks if check["status"] != "SUCCESS"] == []
    assert {"authorization-server-metadata-cimd", "authorization-code-grant"} <= {check["id"] for check in checks}
