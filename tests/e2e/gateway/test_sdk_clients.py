"""Versions 1 and 2 of both official MCP SDKs, as clients of the gateway.

A client prints `connected`, the protocol version and the tools. It then reads one `[tool, arguments]` per line and
prints each result, until an empty line.
"""

import contextlib
import json
import os
import shutil
import sys

import pytest

from support.gateway.gateways import LEGACY, MODERN, Gateway, approval_id, review
from support.harness import PROGRAMS, SCRIPTS
from support.servers import real_upstreams
from support.terminal.dialogue import talking_to

UPSTREAMS = {"everything": LEGACY, "python_sdk": MODERN, "stdio_everything": LEGACY, "stdio_python": MODERN}
NIGHTLY_UPSTREAMS = [pytest.param(name, marks=pytest.mark.nightly) for name in ("everything", "stdio_python")]
SCRIPT = "mcp-gateway-client.mjs"
# Each client's command, and the newest protocol version that it speaks.
CLIENTS = {
    "typescript-1": (["node", SCRIPT, "sdk"], LEGACY),
    "typescript-2": (["node", SCRIPT, "client"], MODERN),
    "python-1": ([os.environ.get("MCP_1_PYTHON"), PROGRAMS / "mcp_gateway_client.py"], LEGACY),
    "python-2": ([sys.executable, PROGRAMS / "mcp_gateway_client.py"], MODERN),
}


def protect(node, name):
    rules = [
        {
            "effect": effect,
            "resources": [name],
            "tools": ["echo"],
            "condition": f"call.arguments.message == '{message}'",
        }
        for effect, message in {"require_approval": "held", "deny": "denied"}.items()
    ]
    node.post("/v1/policies", {"name": name, "rules": rules}, 201)


@pytest.fixture(scope="module", params=["python_sdk", "stdio_everything", *NIGHTLY_UPSTREAMS])
def upstream(request, node, tmp_path_factory):
    """Variables with the URL of this upstream behind a gateway and a token for it, and its newest version."""
    gateway = Gateway(node, tmp_path_factory.mktemp("gateway"))
    with contextlib.ExitStack() as stack:
        if request.param.startswith("stdio_"):
            url = gateway.add_command(request.param, real_upstreams.STDIO[request.param.removeprefix("stdio_")])
        else:
            direct = stack.enter_context(getattr(real_upstreams, request.param)(gateway.folder))
            url = gateway.add(request.param, direct)

        protect(node, request.param)
        with gateway.running():
            yield {"MCP_URL": url, "TOKEN": gateway.token(url)}, UPSTREAMS[request.param]


def call(client, tool, is_error=False, **arguments):
    client.enter(json.dumps([tool, arguments]))
    result = json.loads(client.expect(r"^result (.*)\n")[1])
    assert result.get("isError", False) == is_error, result
    return result["content"][0]["text"]


@pytest.mark.parametrize(
    "sdk", [pytest.param(it, marks=pytest.mark.nightly) if it == "python-1" else it for it in CLIENTS]
)
def test_an_sdk_negotiates_the_newest_version_and_resumes_an_approved_call_once(node, sdk, upstream, tmp_path):
    (command, ours), (env, theirs) = CLIENTS[sdk], upstream
    shutil.copy(SCRIPTS / SCRIPT, tmp_path)
    (tmp_path / "node_modules").symlink_to(real_upstreams.NODE_BIN.parent)
    with talking_to(command, tmp_path, **env) as client:
        version, *tools = client.expect(r"^connected (.*)\n")[1].split()
        assert version == min(ours, theirs) and {"echo", "authrai_resume"} <= set(tools)
        assert call(client, "echo", message="grüß dich") == "Echo: grüß dich"
        assert "was denied" in call(client, "echo", is_error=True, message="denied")
        approval = approval_id(call(client, "echo", is_error=True, message="held"))
        review(node, approval)
        assert call(client, "authrai_resume", approval_id=approval) == "Echo: held"
        assert "already used" in call(client, "authrai_resume", is_error=True, approval_id=approval)
        client.enter("")
        client.expect("^closed")
