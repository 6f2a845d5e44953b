"""Real MCP hosts, whose language model is scripted, use an unmodified filesystem server through the gateway."""

import pytest

from support.gateway.gateways import Gateway, approval_id
from support.mcp.mcp_hosts import APPROVAL_LINK, OUTCOME, claude_code, codex, gemini_cli, pin_hosts
from support.people.person import press, sign_in
from support.servers.real_upstreams import add_filesystem


@pytest.fixture(scope="module")
def files(node, tmp_path_factory):
    """The server's URL at the gateway, and its folder. The person behind a host must approve each write."""
    gateway, folder = Gateway(node, tmp_path_factory.mktemp("gateway")), tmp_path_factory.mktemp("files")
    pin_hosts(node, gateway.folder)
    rule = {"effect": "require_approval", "tools": ["write_file"], "approvers": {"subject": True}}
    url = add_filesystem(gateway, folder, "--allow-everyone")
    node.post("/v1/policies", {"name": "Writes", "rules": [rule]}, 201)
    with gateway.running():
        yield url, folder


@pytest.mark.parametrize(
    "connect", [claude_code, *(pytest.param(it, marks=pytest.mark.nightly) for it in (codex, gemini_cli))]
)
def test_a_host_shows_the_approval_link_and_resumes_the_approved_call(connect, node, page, files, tmp_path):
    url, folder = files
    file = folder / f"{connect.__name__}.txt"
    sign_in(node, page)
    with connect(page, tmp_path, url, f"ask 'Write hello to {file}'; read id; ask \"Resume $id\"") as host:
        link = host.expect(APPROVAL_LINK)[1]
        page.goto(link)
        press(page, "Approve")
        assert not file.exists()
        host.enter(approval_id(link))
        # Codex prints each outcome twice.
        while (outcome := host.expect(OUTCOME)[1]) == link:
            pass
        assert outcome == f"wrote to {file}" and file.read_text() == "hello"
