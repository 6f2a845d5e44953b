"""Follows the gateway's guides as a reader would, and compares its reference pages with the binary."""

import json
import re
import shutil
from pathlib import Path

import pytest
import yaml

from support.deployment.proxies import SERVERS
from support.gateway.gateways import SECRET, Client, Gateway, approval_id, tool_text
from support.harness import ROOT, assert_shows, free_port
from support.people.person import CONSENT_URL, consent, open_link, press
from support.servers.real_upstreams import NODE_BIN
from support.servers.recording_upstream import RecordingUpstream
from support.terminal.guide import Guide, with_state
from support.terminal.programs import DOCS, blocks

#: The packages that the tutorial downloads, and their installed programs.
INSTALLED = {
    "npx -y @modelcontextprotocol/server-filesystem@2026.8.31": "mcp-server-filesystem",
    "npx -y @modelcontextprotocol/inspector@2.21.0": "mcp-inspector",
    '"npx", "args": ["-y", "@modelcontextprotocol/server-everything@2026.8.31"]': '"mcp-server-everything"',
}
#: How many blocks at the end of the tutorial import a host's file.
IMPORT_STEPS = 2
#: How many blocks at the end of the HTTP guide start at its Stripe section. test_openapi_import.py runs the last.
STRIPE_STEPS = 3


def test_the_mcp_guide_leads_to_a_protected_call_and_an_approval(node, page, tmp_path):
    callback = f"http://127.0.0.1:{free_port()}/oauth/callback"
    # The tutorial has no `# exits with`, which zsh reads as arguments.
    held = {"'Bought milk'": "'Bought milk'  # exits with 5"}
    with Guide("gateway-mcp.md", node, tmp_path, INSTALLED | held) as guide:
        open_link(page, node.sign_in_url)
        guide.run()
        guide.serve(guide.port)

        host = guide.terminal(with_state(guide.take("sh")[0]) + "\necho done", MCP_OAUTH_CALLBACK_URL=callback)
        consent(page, host.expect(CONSENT_URL)[1])
        host.expect(r"todo\.txt[\s\S]*^done")
        approval = approval_id(guide.run())
        assert not (tmp_path / "files/done.txt").exists()
        page.goto(f"{node.url}/approvals/{approval}")
        press(page, "Approve")
        guide.run(approval)

        guide.run()
        file = tmp_path / "files.tools.yaml"
        for line in guide.take("yaml")[0].splitlines():
            file.write_text(re.sub(rf"(?m)^{line.partition(':')[0]}: .*", line, file.read_text()))
        guide.run()
        guide.run()
        assert len(guide.steps) == IMPORT_STEPS
        tools = {it["name"]: it for it in json.loads(guide.shell("authrai resource get files -o json").stdout)["tools"]}
    assert tools["move_file"]["hidden"] and tools["write_file"]["audit_arguments"] == ["path"]


def call(gateway, name, tool, **arguments):
    url = f"{gateway.url}/{name}/mcp"
    client = Client(url, gateway.token(url))
    client.initialize()
    return tool_text(client.call(tool, arguments))


def test_the_mcp_guide_imports_a_hosts_file_and_masks_its_key(node, tmp_path):
    notes = '"notes": {"command": "mcp-server-filesystem", "args": ["${workspaceFolder}/notes"]}'
    (tmp_path / "notes").mkdir()
    with Guide("gateway-mcp.md", node, tmp_path, INSTALLED | {'"demo":': f'{notes}, "demo":'}) as guide:
        del guide.steps[:-IMPORT_STEPS]
        guide.run()
        written = yaml.safe_load((tmp_path / "gateway.yaml").read_text())["upstreams"]["demo"]
        assert written["env"] == {"API_KEY": {"secret_file": "secrets/demo/API_KEY"}}

        gateway = Gateway(node, tmp_path, f"http://127.0.0.1:{guide.port}", **guide.env)
        with gateway.running():
            guide.run()
            assert str(tmp_path / "notes") in call(gateway, "notes", "list_allowed_directories")
            assert set(json.loads(call(gateway, "demo", "get-env"))["API_KEY"]) == {"*"}


def test_the_reference_confines_a_server(node, tmp_path):
    installed = ["/usr", NODE_BIN.parent, Path(shutil.which("node")).parents[1]]
    binds = " ".join(f"--ro-bind {folder} {folder}" for folder in installed)
    with Guide("gateway-stdio.md", node, tmp_path, {"--ro-bind /usr /usr": binds}) as guide:
        guide.env["PATH"] += f":{SERVERS}/usr/bin"
        probe = guide.shell("bwrap --unshare-all --ro-bind / / --proc /proc true")
        if probe.returncode == 1:
            pytest.skip(f"this machine does not allow namespaces: {probe.stderr}")

        guide.steps = [step for step in guide.steps if "bwrap" in step.text]
        guide.run()
        gateway = Gateway(node, tmp_path, f"http://127.0.0.1:{guide.port}", **guide.env)
        with gateway.running():
            call(gateway, "drafts", "write_file", path="/drafts/a.txt", content="confined")
    assert (tmp_path / "drafts/a.txt").read_text() == "confined"


def complete(request):
    request.reply({"choices": [{"index": 0, "message": {"role": "assistant", "content": "Hello!"}}]})


@pytest.mark.nightly
def test_the_http_guide_keeps_the_key_from_a_stock_client(node, tmp_path):
    # The rule on the model must also hold for a prompt that is too long for conditions to see.
    long_prompt = {"Say hello.": "Say hello. " * 1000}
    with (
        RecordingUpstream(handler=complete) as openai,
        Guide("gateway-http.md", node, tmp_path, {"https://api.openai.com": openai.url, **long_prompt}) as guide,
    ):
        (tmp_path / "openai.secret").write_text(f"{SECRET}\n")
        guide.run()
        openai.reset()
        guide.serve(guide.port)
        guide.run()
        (tmp_path / "renewing.py").write_text(guide.take("python")[0])
        assert_shows("Hello!", guide.shell("python renewing.py"))
        guide.run()
        guide.run()
        assert len(guide.steps) == STRIPE_STEPS
    assert [it.json["model"] for it in openai.requests] == ["gpt-5", "gpt-5", "gpt-5-mini"]
    sent = {(it.path, it.headers["Authorization"]) for it in openai.requests}
    assert sent == {("/v1/chat/completions", f"Bearer {SECRET}")}


@pytest.mark.nightly
def test_the_http_guide_holds_large_and_full_stripe_refunds(node, tmp_path):
    with (
        RecordingUpstream(handler=lambda request: request.reply({"object": "refund", "id": "re_1"})) as stripe,
        Guide("gateway-http.md", node, tmp_path, {"https://api.stripe.com": stripe.url}) as guide,
    ):
        del guide.steps[:-STRIPE_STEPS]
        (tmp_path / "stripe.secret").write_text(f"{SECRET}\n")
        guide.run()
        stripe.reset()

        with Gateway(node, tmp_path).running():
            guide.run()
    assert [request.body for request in stripe.requests] == [b"charge=ch_1&amount=500"]


def documented(heading, column=0, page="gateway.md"):
    """Returns the names in one column of the first table under a heading of the reference."""
    section = (DOCS / page).read_text().split(f"# {heading}\n")[1]
    table = re.search(r"^\| --- .*?\n\n", section, re.MULTILINE | re.DOTALL)[0]
    return {name for row in table.strip().splitlines() for name in re.findall("`(.+?)`", row.split("|")[column + 1])}


@pytest.fixture
def example(node, tmp_path):
    """The reference's example files, for this node."""
    config, grafana = blocks("yaml", "gateway.md")
    (github,) = blocks("yaml", "gateway-operations.md")
    config = config.replace("[https://auth.example.com]", f"[{node.url}]")
    for name, text in {"gateway": config, "grafana.tools": grafana, "github.tools": github}.items():
        (tmp_path / f"{name}.yaml").write_text(text)
    return Gateway(node, tmp_path, GATEWAY_SESSION_KEY="k" * 32, GRAFANA_MCP_TOKEN=SECRET, GITHUB_TOKEN=SECRET)


def accepted_keys(gateway, file, *path):
    """Returns the keys of the mapping at `path`, as the error about an unknown key lists them."""
    original = (gateway.folder / file).read_text()
    with gateway.editing(file) as mapping:
        for key in path:
            mapping = mapping.setdefault(key, {})
        mapping["unknown"] = 1
    upstream = "grafana" if file.startswith("grafana") else "github"
    error = gateway.command("pin", "--check", upstream, status=78)
    (gateway.folder / file).write_text(original)
    return set(re.findall(r"`(\w+)`", error.partition("expected")[2]))


def test_the_reference_has_every_key(example):
    nested = {f"{it}.{key}" for it in ("tls", "authrai") for key in accepted_keys(example, "gateway.yaml", it)}
    assert documented("gateway.yaml") == accepted_keys(example, "gateway.yaml") - {"tls", "authrai"} | nested
    assert documented("Upstreams") == accepted_keys(example, "gateway.yaml", "upstreams", "github")
    assert documented("The tools file") == accepted_keys(example, "grafana.tools.yaml")
    operation = accepted_keys(example, "github.tools.yaml", "operations", "read_file")
    assert documented("The tools file", page="gateway-operations.md") == operation


def test_the_reference_has_every_error_code_and_metric():
    files = (ROOT / "crates/gateway/src").rglob("*.rs")
    source = "".join(it.read_text().partition("#[cfg(test)]")[0] for it in files if it.name != "tests.rs")
    codes = re.findall(r'(?:StatusCode::\w+,\s*|bad_gateway\()"([a-z_]+)"', source)
    codes += re.findall(r': &str = "([a-z_]+)"', (ROOT / "crates/gateway/src/rejection.rs").read_text())
    assert documented("Errors", 1) == set(codes)
    assert documented("Monitoring") == set(re.findall(r'"(authrai_gateway_\w+)"', source))
