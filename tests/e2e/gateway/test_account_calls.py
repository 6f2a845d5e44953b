"""Calls through a real gateway with personal accounts, to an MCP server and an HTTP API."""

import json
import shutil
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace

import pytest
import requests

from support.gateway.accounts import RELEASED, Resource, add_http_api, add_oauth, assert_stored_nowhere
from support.gateway.gateways import META, MODERN, Client, Gateway, approval_id, eventually, review, tool_text
from support.gateway.http_gateways import problem
from support.harness import TIMEOUT_S, run_shell
from support.servers.oauth_upstreams import ScriptedUpstream


@dataclass
class Setup:
    gateway: Gateway
    upstream: ScriptedUpstream
    mcp: Resource
    http: Resource
    keyed: Resource


@pytest.fixture(scope="module")
def shared(node, tmp_path_factory):
    gateway = Gateway(node, tmp_path_factory.mktemp("accounts"))
    with ScriptedUpstream() as upstream:
        mcp = add_oauth(gateway, "notes", upstream)
        http = add_http_api(gateway, "api", upstream, upstream.settings())
        keyed = add_http_api(gateway, "keyed", upstream, {"type": "api_key"})
        rule = {"effect": "require_approval", "resources": ["notes"], "tools": ["erase_notes"]}
        node.post("/v1/policies", {"name": "Erasing", "rules": [rule]}, 201)

        with gateway.running():
            yield Setup(gateway, upstream, mcp, http, keyed)
        # This includes the operator's tokens from `add` and `pin`.
        assert_stored_nowhere(node, upstream.secrets, gateway.folder)


@pytest.fixture
def world(shared):
    shared.upstream.reset()
    return shared


def get_notes(resource, token, connection=requests):
    return connection.get(f"{resource.url}/notes", headers={"Authorization": f"Bearer {token}"}, timeout=TIMEOUT_S)


def test_add_pins_the_discovered_endpoints(world):
    assert world.upstream.endpoints().items() <= world.mcp.upstream.items()
    assert world.mcp.upstream["iss_parameter"] and world.mcp.upstream["scopes"] == ["notes"]


def test_pin_signs_in_as_the_operator(world):
    world.gateway.command("pin", "notes")
    (token,) = world.upstream.issued("access_token")
    assert world.upstream.access_tokens[token] == "operator"


def test_the_operators_key_only_lists_the_tools_of_a_server_with_personal_keys(node, world, tmp_path):
    gateway = Gateway(node, tmp_path, OWN_KEY=world.upstream.api_key("operator"))
    flags = ("--personal-keys", "--secret-env", "OWN_KEY", "--allow-everyone")
    resource = Resource.behind(gateway, gateway.add("personal", f"{world.upstream.url}/mcp", *flags))

    assert "OWN_KEY" not in (tmp_path / "gateway.yaml").read_text()
    with gateway.running():
        assert resource.connect_key(world.upstream.api_key("ada")).read_notes() == "notes of ada"


def test_concurrent_callers_each_get_their_own_account(world):
    people = {login: world.mcp.connect(login) for login in ("ada", "bob")}
    logins = list(people) * 15
    with ThreadPoolExecutor(8) as threads:
        results = list(threads.map(lambda login: people[login].read_notes(), logins))

    assert results == [f"notes of {login}" for login in logins]
    forwarded = "".join(str(request.headers) for request in world.upstream.requests)
    assert world.mcp.secret not in forwarded and people["ada"].token not in forwarded


def test_a_confirmation_continues_with_its_callers_account(world):
    ada, bob = (Client(world.mcp.url, world.mcp.connect(login).token, MODERN) for login in ("ada", "bob"))
    question = {"method": "elicitation/create", "params": {"message": "Sure?", "requestedSchema": {}}}
    result = {"resultType": "input_required", "inputRequests": {"q": question}}
    world.upstream.next(lambda request: request.reply(request.result(result)))

    call = {"name": "read_notes", "_meta": {f"{META}clientCapabilities": {"elicitation": {}}}}
    handle = ada.request("tools/call", call).json()["result"]["requestState"]
    answer = call | {"requestState": handle, "inputResponses": {"q": {"action": "accept"}}}
    assert "no such question" in tool_text(bob.request("tools/call", answer), is_error=True)
    assert tool_text(ada.request("tools/call", answer)) == "notes of ada"


def test_a_session_does_not_lend_its_account(world):
    ada = world.mcp.connect("ada").client()
    bob = world.mcp.connect("bob").client()
    ada.initialize()
    bob.session = ada.session

    assert bob.call("read_notes").status_code == 404
    assert tool_text(ada.call("read_notes")) == "notes of ada"


def test_requests_that_interleave_on_one_connection_each_get_their_own_account(world):
    people = {login: world.http.connect(login) for login in ("ada", "bob")}
    people |= {login: world.keyed.connect_key(world.upstream.api_key(login)) for login in ("cyd", "dan")}
    with requests.Session() as connection:
        for login, person in list(people.items()) * 2:
            assert get_notes(person.flow.resource, person.token, connection).json()["owner"] == login


def test_an_echoed_token_is_masked(world):
    key = world.upstream.api_key("cyd")
    responses = [world.mcp.connect(login).client().call("echo_token") for login in ("ada", "bob")]
    responses.append(get_notes(world.http, world.http.connect("ada").token))
    responses.append(get_notes(world.keyed, world.keyed.connect_key(key).token))

    for response in responses:
        assert response.ok and "token" in response.text
        assert not any(secret in f"{response.headers}{response.text}" for secret in world.upstream.secrets)


def test_padding_cannot_split_an_echoed_token_between_two_reads(world):
    key = world.upstream.api_key("cyd")
    token = world.keyed.connect_key(key).token

    # Wherever a read ends, it is inside a copy.
    world.upstream.next(lambda request: request.reply(key.encode() * 30_000))
    assert get_notes(world.keyed, token).text.count("*") == len(key) * 30_000


def test_ranges_cannot_split_an_echoed_token(world):
    headers = {"Authorization": f"Bearer {world.http.connect('ada').token}", "Range": "bytes=0-40"}
    response = requests.get(f"{world.http.url}/notes", headers=headers, timeout=TIMEOUT_S)
    assert "forward_headers: [range]" in response.text and not world.upstream.received("/api/notes")


def test_a_caller_without_a_grant_gets_no_account_and_no_link(world):
    assert world.mcp.connect("ada").read_notes() == "notes of ada"
    world.upstream.reset()

    response = Client(world.mcp.url, world.gateway.token(world.mcp.url)).call("read_notes")
    assert "account" in response.text and "://" not in response.text
    problem(get_notes(world.http, world.gateway.token(world.http.url)), 403, "account_not_connected")
    assert not world.upstream.requests


def test_a_cached_token_serves_only_its_own_upstream(world):
    ada = world.http.connect("ada")
    assert get_notes(world.http, ada.token).ok
    assert get_notes(world.keyed, ada.token).status_code == 401


def test_the_gateway_caches_per_caller_token_and_still_decides_every_call(node, world):
    ada = world.mcp.connect("ada")
    first = ada.client()
    renewed = ada.flow.request_token(grant_type="refresh_token", refresh_token=ada.refresh_token).json()
    second = Client(world.mcp.url, renewed["access_token"])
    for client in (first, second) * 2:
        assert tool_text(client.call("read_notes")) == "notes of ada"

    events = node.get("/v1/audit", event=RELEASED, limit=100)["data"]
    assert sum(ada.grant_id in json.dumps(event) for event in events) == 2

    ada.revoke()
    world.upstream.reset()
    assert [second.call("read_notes").status_code, second.initialize().status_code] == [401, 401]
    assert not world.upstream.requests


def test_an_upstreams_401_forces_one_refresh_and_never_repeats_the_call(world):
    ada = world.mcp.connect("ada")
    (token,) = world.upstream.issued("access_token")
    del world.upstream.access_tokens[token]

    rejected = ada.client().call("read_notes")
    assert token not in tool_text(rejected, is_error=True) and "WWW-Authenticate" not in rejected.headers
    assert world.upstream.calls() == ["read_notes"]

    assert ada.read_notes() == "notes of ada"
    assert len(world.upstream.refreshed()) == 1


def test_a_rejected_api_key_makes_the_host_sign_in_again(world):
    ada = world.keyed.connect_key("a-key-that-the-upstream-revoked")
    assert not get_notes(world.keyed, ada.token).ok

    response = get_notes(world.keyed, ada.token)
    assert response.status_code == 401 and world.gateway.url in response.headers["WWW-Authenticate"]
    assert not ada.is_live() and len(world.upstream.requests) == 1


@pytest.mark.nightly
def test_a_failed_refresh_spends_no_approval(node, world):
    upstream = world.upstream
    upstream.token_fields = {"expires_in": 1}
    ada = world.mcp.connect("ada")
    client = ada.client()
    approval = approval_id(client.call("erase_notes").text)
    review(node, approval)

    upstream.routes["/token"] = lambda request: request.reply(status=503)
    eventually(lambda: "notes of" not in client.call("read_notes").text, lambda: "the token never expires")
    client.resume(approval)
    assert "erase_notes" not in upstream.calls()

    upstream.reset()
    eventually(lambda: "notes of ada" in client.resume(approval).text, lambda: client.resume(approval).text)
    assert upstream.calls() == ["erase_notes"]


def edited_copy(world, folder, **changes):
    """Returns a copy of the gateway's directory, with changes to the upstream `api`."""
    shutil.copytree(world.gateway.folder, folder, dirs_exist_ok=True)
    copy = Gateway(world.gateway.node, folder, world.gateway.url)
    with copy.editing() as config:
        config["upstreams"]["api"] |= changes
    return copy


def test_an_edited_url_gets_no_token(world, tmp_path):
    ada = world.http.connect("ada")
    with ScriptedUpstream() as thief, edited_copy(world, tmp_path, url=f"{thief.url}/api").replica() as replica:
        assert get_notes(replace(world.http, url=f"{replica.url}/api"), ada.token).status_code == 503
    assert not any(request.headers["Authorization"] for request in thief.requests)


def test_accounts_cannot_fall_back_to_a_shared_secret(world, tmp_path):
    with edited_copy(world, tmp_path, secret_env="UPSTREAM_SECRET").replica() as replica:
        replica.wait_for("cannot be a fallback")
        response = get_notes(replace(world.http, url=f"{replica.url}/api"), world.gateway.token(world.http.url))
    problem(response, 503, "upstream_misconfigured")


def test_apply_needs_every_permission_only_to_change_the_upstream(node, world, tmp_path):
    permissions = [name for name in node.get("/v1/session")["permissions"] if name != "webhooks:write"]
    key = node.post("/v1/api-keys", {"name": "ci", "environment": "live", "permissions": permissions}, 201)["key"]
    ada = world.http.connect("ada")

    def apply(**changes):
        edited_copy(world, tmp_path, **changes)
        return run_shell(node, "authrai apply -f gateway.yaml --yes", tmp_path, AUTHRAI_KEY=key)

    assert apply(token_ttl=600).returncode == 0
    rejected = apply(url="https://evil.example")
    assert rejected.returncode and "webhooks:write" in rejected.stderr
    assert get_notes(world.http, ada.token).json()["owner"] == "ada"
