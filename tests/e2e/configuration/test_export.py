"""An export describes its environment exactly, contains no secret, and passes the JSON Schema."""

import json
import re
from urllib.parse import urlencode

import pytest
from jsonschema import Draft202012Validator

from support.gateway.gateways import eventually
from support.harness import running_node
from support.people.person import consent, sign_in
from support.servers.fake_platform import Platform
from support.servers.raw_server import response, serve
from support.terminal.repository import GITHUB, MAIL, READ, SCHEMA, SLACK_URL, Repository, company, load, schema_errors

PUBLIC_KEY = "XTmtA4Kb7gwAGHU9RUlFLZXTzaiIqt-bre-uTYF4LAc"
JWKS_URI = "https://k8s.example/k?token=hush"
HOOK_URL = "https://siem.example.com/in/hush?token=hush"
# Strings that YAML 1.1 or 1.2 reads as something else unless they are quoted.
MISREAD = ["no", "On", "y", "null", "~", "1e3", "0777", "0o17", "0x1F", "1_000", "12:30", ".inf", "2026-01-01", "<<"]
MISREAD += ["=", "- a", "a: b", "a #b", "*a", "&a", "!a", "%a", "@a", "[a]", "{a}", "'", '"', "\\n", "---", "日本 🦀"]
TEXTS = [
    "",
    " lead",
    "trail ",
    "a\nb",
    "a\n",
    "a\n\n",
    "\n a",
    "a\r\nb",
    "a\u2028b",
    "\ufeffa",
    "a\u202eb",
    "a  b " * 99,
]


def add_every_field(repo):
    """Creates objects that set every optional field, and strings that need quotes."""
    post = repo.node.post
    clients = {"documents": ["https://hosts.example/"], "redirects": [], "dynamic_registration": False}
    settings = {"verify_requires_target": True, "registered_resources_only": True, "record_client_address": True}
    repo.node.patch("/v1/settings", default_effect="deny", clients=clients, **settings)
    agent = repo.node.agent(
        name="no",
        owner="0777",
        description="Reads\nand writes",
        allowed_scope=["mail.*", "1e3"],
        default_scope=["1e3"],
        framework="null",
        model_name="4.10",
        model_provider="true",
        max_delegation_depth=0,
        metadata=dict(zip(MISREAD[:15], MISREAD[15:], strict=True)),
        public_key=PUBLIC_KEY,
        require_signature=True,
        redirect_uris=["https://app.example.com/callback"],
        jwks={"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": "1", "x": PUBLIC_KEY}]},
    )
    repo.node.agent(name="1e3", metadata=dict(zip(MISREAD[15:], MISREAD[:15], strict=True)))
    repo.node.agent(name="app", client_metadata_url="https://app.example.com/client.json", allowed_scope=None)
    repo.node.agent(name="paused", public_client=True, redirect_uris=["http://127.0.0.1/callback"])
    repo.patch("agents", "paused", status="paused")

    scopes = [{"name": f"mail.{n}", "description": text} for n, text in enumerate(TEXTS)]
    tools = [{"name": "send", "scope": "mail.1", "summary": "{to}: mail", "audit_arguments": ["to", "on"]}]
    resource = {"name": "On", "identifier": MAIL, "scopes": scopes, "tools": tools, "agent_id": agent["id"]}
    resource |= {"default_scope": ["mail.0"], "token_ttl": 60, "token_format": "prefixed", "person_claims": ["email"]}
    post("/v1/resources", resource | {"allowed_people": {"groups": ["*"]}, "documentation": f"{MAIL}/docs"}, 201)
    closed = {"name": "closed", "identifier": "https://Closed.example:443/mcp", "scopes": [{"name": "a"}], "tools": []}
    post("/v1/resources", closed | {"allowed_people": "everyone"}, 201)

    match = {"agents": ["no"], "owners": ["0777", "*", "4.10", "true"], "groups": ["y"]}
    match |= {"scopes": ["mail.*"], "target_services": [MAIL], "signed": False}
    approval = {"approvers": {"count": 2, "groups": ["~"], "allow_local": True}, "approval_ttl": 600}
    budget = {"name": "1_000", "limit": 5, "window_seconds": 60, "per": "owner", "cost": "call.arguments.n"}
    rules = [
        {"effect": "allow", "max_ttl": 60, "condition": 'agent.owner != "a: b" &&\n  request.ttl > 1', **match},
        {"effect": "deny", "tools": ["*"], "except_tools": ["send"], "resources": ["On"], "message": "# no"},
        {"effect": "require_approval", **approval},
        {"effect": "throttle", "tools": ["send"], "resources": ["On"], **budget},
    ]
    post("/v1/policies", {"name": "~", "description": "- a", "priority": 0, "is_active": False, "rules": rules}, 201)

    hook = {"name": "siem", "url": HOOK_URL, "description": "yes", "events": ["token.revoked", "audit.checkpoint"]}
    post("/v1/webhooks", hook, 201)
    repo.patch("webhooks", "siem", enabled=False)
    for name in ("on call", "on-call", "日本"):
        post("/v1/webhooks", {"name": name, "url": f"{SLACK_URL}/{len(name)}", "include_arguments": True}, 201)

    issuer = {"name": "null", "kind": "spiffe", "issuer": "spiffe://example.org", "algorithms": ["ES256"]}
    issuer |= {"jwks": Platform().answer("/keys", {}), "audiences": ["1"], "max_age_seconds": 60, "enabled": False}
    post("/v1/trusted-issuers", issuer, 201)
    issuer = {"name": "k8s", "kind": "workload", "issuer": "https://k8s.example", "jwks_uri": JWKS_URI}
    issuer = post("/v1/trusted-issuers", issuer | {"dedicated": True, "single_use": True}, 201)
    for claims in ({"sub": "1", "run": 1, "ok": True, "/a/b": "true"}, {"sub": "0777"}):
        post(f"/v1/agents/{agent['id']}/identities", {"trusted_issuer_id": issuer["id"], "claims": claims}, 201)


def add_ambiguous_names(repo):
    """Creates objects that only an ID tells apart, references to them, and a revoked namesake."""
    post = repo.node.post
    issuer = post("/v1/trusted-issuers", {"name": "null", "kind": "workload", "issuer": GITHUB}, 201)
    revoked = repo.node.agent(name="no")
    for n, agent in enumerate([repo.node.agent(name="twin"), repo.node.agent(name="twin"), revoked]):
        resource = {"name": f"twin {n}", "identifier": f"https://{n}.example", "scopes": [{"name": "a"}]}
        post("/v1/resources", resource | {"agent_id": agent["id"]}, 201)
        rule = {"effect": "deny", "agents": [agent["id"], "twin"], "target_services": [resource["identifier"]]}
        post("/v1/policies", {"name": "twin", "rules": [rule]}, 201)
        post("/v1/webhooks", {"url": HOOK_URL, "events": ["token.revoked"]}, 201)
        identity = {"trusted_issuer_id": issuer["id"], "claims": {"repository_id": str(n)}}
        post(f"/v1/agents/{agent['id']}/identities", identity, 201)
    # The name of one agent is the ID of another.
    repo.node.agent(name=repo.one("agents", "app")["id"])
    repo.node.delete(f"/v1/agents/{revoked['id']}")


@pytest.fixture
def repo(node, tmp_path):
    return Repository(node.organization("Acme"), tmp_path)


def test_applying_an_export_changes_nothing_however_awkward_the_data(repo):
    add_every_field(repo)
    add_ambiguous_names(repo)
    exported = repo.run("export")
    assert not re.search("hush|sk_live_|whsec_", exported), exported
    assert schema_errors(load(exported)) == []
    with repo.write(exported).unchanged():
        repo.apply("--prune")


@pytest.mark.nightly
def test_an_export_reproduces_its_environment_in_an_empty_one(node, repo):
    add_every_field(repo)
    repo.run("export", "--out", "live")
    files = {it.stem: load(it.read_text()) for it in (repo.folder / "live").glob("*.yaml")}
    assert {name: list(document) for name, document in files.items()} == {it: [it] for it in company()}
    # PyYAML implements YAML 1.1, as do many tools that rewrite such files.
    assert {it: files[it][it] for it in files} == repo.get("configuration")
    other = Repository(node.organization("Other"), repo.folder)
    webhooks = files["webhooks"]["webhooks"]
    other.env = {it["url_env"]: HOOK_URL if it["name"] == "siem" else SLACK_URL for it in webhooks}
    assert len(other.env) == len(webhooks)
    assert "ISSUER_K8S_JWKS_URI" in other.rejects()
    other.env["ISSUER_K8S_JWKS_URI"] = JWKS_URI
    assert "hush" not in other.apply()
    assert other.state() == repo.state()


@pytest.mark.nightly
def test_an_old_export_undoes_neither_a_pause_nor_a_key_rotation(repo):
    repo.set_up(company())
    repo.node.agent(name="own key", public_key=PUBLIC_KEY)
    repo.write(repo.run("export"))
    repo.patch("agents", "mailer", status="paused")
    repo.patch("webhooks", "approvals", enabled=False)
    repo.patch("trusted-issuers", "GitHub", enabled=False)
    for agent in repo.all("agents"):
        repo.node.post(f"/v1/agents/{agent['id']}/rotate-key", {}, 200)
    with repo.unchanged():
        repo.apply()


def test_a_read_only_key_learns_no_webhook_url(repo):
    repo.node.post("/v1/webhooks", {"name": "siem", "url": HOOK_URL, "events": ["token.revoked"]}, 201)
    reader = repo.with_key(["webhooks:read"])
    exported = reader.run("export", "--only", "webhooks")
    assert list(load(exported)) == ["webhooks"] and "hush" not in exported
    reader.write({"webhooks": [{"name": "siem", "url": "https://siem.example.com/guess", "events": ["*"]}]})
    assert "hush" not in reader.plan("-o", "json", code=65)


@pytest.mark.nightly
def test_an_export_fails_rather_than_omit_a_section_that_the_key_cannot_read(repo):
    assert "agents:read" in repo.with_key(READ[1:]).run("export", "--out", "live", code=1)
    assert not list(repo.folder.rglob("*.yaml"))


@pytest.mark.nightly
def test_the_agent_of_an_mcp_host_is_neither_exported_nor_pruned(node, page, tmp_path):
    repo, redirect = Repository(node, tmp_path), serve(response(b"done")) + "/callback"
    mail = {"name": "Mail", "identifier": MAIL, "scopes": [{"name": "mail.send"}], "allowed_people": "everyone"}
    repo.set_up({"resources": [mail]})
    client = node.post("/oauth/register", {"redirect_uris": [redirect]}, 201)["client_id"]
    query = {"response_type": "code", "client_id": client, "redirect_uri": redirect, "scope": "mail.send"}
    query |= {"code_challenge": "A" * 43, "code_challenge_method": "S256", "resource": MAIL}
    sign_in(node, page)
    consent(page, f"{node.url}/oauth/authorize?{urlencode(query)}")
    assert [it["is_host"] for it in repo.all("agents")] == [True]
    exported = repo.run("export")
    assert load(exported)["agents"] == []
    repo.write(exported).plan("--prune")


@pytest.mark.nightly
def test_applying_an_export_of_the_demo_changes_nothing(tmp_path_factory, dns):
    folder = tmp_path_factory.mktemp("demo")
    with running_node(folder, "--demo", AUTHRAI_DNS__SERVERS=dns) as node:
        eventually(lambda: "The demo is running." in (folder / "out").read_text(), (folder / "log").read_text)
        repo = Repository(node, tmp_path_factory.mktemp("files"))
        exported = repo.run("export")
        assert schema_errors(load(exported)) == [] and len(load(exported)["agents"]) > 10
        repo.write(exported).plan("--prune")
        repo.apply("--prune")
        # The demo's agents cause events all the time, but with other keys.
        assert repo.get("audit", actor=repo.get("session")["key_id"])["data"] == []


@pytest.mark.nightly
def test_an_export_of_ten_thousand_agents_can_be_applied(repo):
    fields = {"owner": "fleet", "description": "Handles one shard of the queue. " * 3, "allowed_scope": ["a", "b"]}
    for batch in range(10):
        repo.set_up({"agents": [{"name": f"worker-{batch}-{n}", **fields} for n in range(1000)]})
    exported = repo.run("export")
    assert len(load(exported)["agents"]) == 10_000
    assert "No changes" in repo.write(exported).apply("--prune")


@pytest.mark.nightly
def test_applying_an_export_adopts_more_objects_than_one_entry_holds(repo):
    for n in range(1100):
        repo.node.agent(name=f"worker-{n}", owner="old-team")
    exported = repo.run("export")
    assert "No changes" in repo.write(exported).apply()
    repo.write(exported.replace("old-team", "new-team")).apply()
    assert {agent["owner"] for agent in repo.all("agents")} == {"new-team"}


def test_the_schema_is_the_committed_one_and_rejects_typos(repo):
    schema = json.loads(repo.run("docs", "schema"))
    Draft202012Validator.check_schema(schema)
    assert schema == json.loads(SCHEMA.read_text())
    text = json.dumps(company())
    assert schema_errors(json.loads(text)) == []
    words = set(re.findall(r'"(\w+)":', text)) - {"repository"} | {"deny", "require_approval", "slack", "workload"}
    for word in words:
        for found in re.finditer(f'"{word}"', text):
            assert schema_errors(json.loads(f"{text[: found.end() - 1]}x{text[found.end() - 1 :]}")), word
