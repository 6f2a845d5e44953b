"""Who can get a person's upstream token from a node, and what ends that."""

import json
from dataclasses import replace

import pytest
import requests

from support.gateway.accounts import RELEASED, Flow, Resource, outcome
from support.harness import TIMEOUT_S
from support.people.session import REDIRECT, Session
from support.servers.oauth_upstreams import ScriptedUpstream

DISCONNECTED = (403, "account_disconnected")
NOT_CONNECTED = (403, "account_not_connected")


@pytest.fixture
def upstream():
    with ScriptedUpstream() as upstream:
        yield upstream


@pytest.fixture
def notes(node, upstream):
    return Resource.create(node, upstream)


def new_key(node, **fields):
    """Returns a new API key's ID, and the node as that key sees it."""
    key = node.post("/v1/api-keys", {"name": "other", "environment": "live", **fields}, 201)
    return key["id"], replace(node, api_key=key["key"])


def exchange(node, agent, token, target):
    form = {
        "grant_type": "urn:ietf:params:oauth:grant-type:token-exchange",
        "subject_token_type": "urn:ietf:params:oauth:token-type:access_token",
        "subject_token": token,
        "resource": target.url,
    }
    credentials = (agent["id"], agent["secret_key"])
    response = requests.post(f"{node.url}/oauth/token", form, auth=credentials, timeout=TIMEOUT_S)
    assert response.ok, response.text
    return response.json()["access_token"]


def test_each_release_is_audited_and_has_no_refresh_token(node, notes, upstream):
    ada = notes.connect("ada")
    for _ in range(2):
        response = notes.release(ada.token)
        assert response.json().keys() == {"access_token", "generation", "refresh_in_ms"}
        assert response.headers["Cache-Control"] == "no-store"

    events = [json.dumps(event) for event in node.get("/v1/audit", event=RELEASED, limit=100)["data"]]
    assert sum(ada.grant_id in event for event in events) == 2
    assert not upstream.refreshed()


def test_only_a_gateway_secret_authenticates_a_release(node, notes):
    ada = notes.connect("ada")
    for secret in (node.api_key, node.operator_key, node.agent()["secret_key"], ada.token, notes.secret[:-1]):
        assert notes.release(ada.token, secret).status_code == 401

    body = {"token": ada.token, "upstream_url": notes.upstream["url"]}
    response = ada.flow.browser.post(f"{node.url}/v1/upstream-tokens", json=body, headers={"AuthRAI-Session": "1"})
    assert response.status_code == 401


def test_a_gateway_secret_is_shown_once_and_good_for_nothing_else(node, notes):
    resource = node.get(notes.path)
    assert resource["has_gateway_secret"] and notes.secret not in json.dumps(resource)

    for method, path in (("GET", notes.path), ("GET", "/v1/grants"), ("POST", f"{notes.path}/gateway-secret")):
        assert node.call(method, path, notes.secret).status_code == 401


def test_a_replaced_or_deleted_secret_stops_working_but_accounts_stay_connected(node, notes):
    ada = notes.connect("ada")
    old = notes.secret
    notes.replace_secret()
    assert notes.release(ada.token, old).status_code == 401
    assert notes.release(ada.token).ok

    node.delete(f"{notes.path}/gateway-secret")
    assert notes.release(ada.token).status_code == 401 and ada.is_live()


def test_the_gateway_must_name_the_exact_upstream_url(notes):
    ada = notes.connect("ada")
    url = notes.upstream["url"]
    for other in (f"{url}/", f"{url}?to=evil", url.removesuffix("/mcp"), "https://evil.example/mcp"):
        assert outcome(notes.release(ada.token, upstream_url=other)) == (409, "upstream_mismatch")


def test_an_agent_without_a_grant_gets_no_account(node, notes):
    notes.connect("ada")
    token = node.token(node.agent()["id"], scope=["notes.read"], target_service=notes.url)["token"]
    assert outcome(notes.release(token)) == NOT_CONNECTED


def test_another_resources_gateway_can_neither_get_nor_end_an_account(node, notes, upstream):
    ada = notes.connect("ada")
    generation = notes.released(ada.token)["generation"]

    foreign = Resource.create(node.organization("Rival"), upstream)
    foreign.node.patch(foreign.path, identifier=notes.url)
    foreign.replace_secret()
    for thief in (Resource.create(node, upstream), foreign):
        assert thief.release(ada.token).status_code == 403
        assert thief.release(ada.token, rejected_generation=generation).status_code == 403
    assert ada.is_live() and not upstream.refreshed()


def test_an_exchanged_token_keeps_its_grant_but_gets_no_account(node, notes, upstream):
    other = Resource.create(node, upstream)
    agents = [node.agent(name=name) for name in ("there", "back")]
    for resource, agent in zip((notes, other), agents, strict=True):
        node.patch(resource.path, agent_id=agent["id"])
    rule = {"effect": "allow", "agents": ["there", "back"], "target_services": [notes.url, other.url]}
    node.post("/v1/policies", {"name": "Exchanges", "rules": [rule]}, 201)

    elsewhere = exchange(node, agents[0], notes.connect("ada").token, other)
    assert outcome(other.release(elsewhere)) == NOT_CONNECTED
    assert notes.release(elsewhere).status_code == 403
    assert outcome(notes.release(exchange(node, agents[1], elsewhere, notes))) == NOT_CONNECTED


def test_the_secret_and_the_upstream_need_every_permission(node, notes):
    permissions = [name for name in node.get("/v1/session")["permissions"] if name != "webhooks:write"]
    _, limited = new_key(node, permissions=permissions)
    ada = notes.connect("ada")

    assert limited.call("POST", f"{notes.path}/gateway-secret").status_code == 403
    for changed in (None, notes.upstream | {"token_endpoint": "https://evil.example/token"}):
        assert limited.call("PATCH", notes.path, json={"upstream": changed}).status_code == 403
    new = {"identifier": "https://new.example", "name": "New", "scopes": [{"name": "a"}], "upstream": notes.upstream}
    assert limited.call("POST", "/v1/resources", json=new).status_code == 403

    limited.patch(notes.path, token_ttl=600)
    assert notes.release(ada.token).ok


def test_changing_the_upstream_revokes_its_grants_for_good(node, notes):
    ada = notes.connect("ada")
    node.patch(notes.path, upstream=notes.upstream)
    assert notes.release(ada.token).ok

    node.patch(notes.path, upstream=notes.upstream | {"token_endpoint": "https://evil.example/token"})
    node.patch(notes.path, upstream=notes.upstream)
    notes.replace_secret()
    assert outcome(notes.release(ada.token)) == DISCONNECTED
    assert not ada.flow.request_token(grant_type="refresh_token", refresh_token=ada.refresh_token).ok


ENDINGS = {
    "token": lambda node, ada: node.post("/v1/tokens/revoke", {"token": ada.token}, 200),
    "grant": lambda _, ada: ada.revoke(),
    "person": lambda node, ada: node.patch(f"/v1/people/{ada.flow.browser.person_id}", status="suspended"),
}


@pytest.mark.parametrize("ending", ENDINGS)
def test_revoked_access_releases_nothing(ending, node, notes):
    ada = notes.connect("ada")
    bob = notes.connect("bob")
    ENDINGS[ending](node, ada)

    assert outcome(notes.release(ada.token)) == DISCONNECTED
    assert notes.release(bob.token).ok


def test_the_account_outlives_the_hosts_first_token(notes, upstream):
    ada = notes.connect("ada")
    renewed = ada.flow.request_token(grant_type="refresh_token", refresh_token=ada.refresh_token).json()
    assert upstream.access_tokens[notes.released(renewed["access_token"])["access_token"]] == "ada"


def test_containing_a_key_removes_the_gateway_secrets_that_it_created(node, notes, upstream):
    spared = Resource.create(node, upstream)
    key_id, leaked = new_key(node)
    notes.replace_secret(leaked)
    ada = notes.connect("ada")

    node.post(f"/v1/api-keys/{key_id}/contain", {}, 200)
    assert notes.release(ada.token).status_code == 401
    assert node.get(spared.path)["has_gateway_secret"]


def test_containing_a_key_removes_an_upstream_that_it_changed(node, notes):
    key_id, leaked = new_key(node)
    leaked.patch(notes.path, upstream=notes.upstream | {"parameters": {"planted": "yes"}})
    ada = notes.connect("ada")

    node.post(f"/v1/api-keys/{key_id}/contain", {}, 200)
    assert node.get(notes.path)["upstream"] is None and not ada.is_live()


def test_offboarding_lists_and_contains_the_gateway_secrets_that_a_person_saw(node, notes):
    admin = node.post("/v1/people", {"name": "Eve", "roles": ["admin"]}, 201)
    notes.replace_secret(Session(node, admin["sign_in_url"]))
    ada = notes.connect("ada")

    seen = node.get(f"/v1/people/{admin['id']}/offboard")["secrets_seen"]
    assert node.get(notes.path)["id"] in json.dumps(seen)

    node.post(f"/v1/people/{admin['id']}/offboard", {"contain": True}, 200)
    assert notes.release(ada.token).status_code == 401


def test_a_rotated_keys_old_secret_cannot_choose_where_credentials_go(node, notes):
    key_id, old = new_key(node)
    assert node.call("POST", f"/v1/api-keys/{key_id}/rotate", json={"grace_seconds": 600}).ok
    change = {"upstream": notes.upstream | {"token_endpoint": "https://thief.example/token"}}
    created = {"name": "planted", "identifier": "https://planted.example", "scopes": [{"name": "a"}]} | change

    for response in (
        old.call("PATCH", notes.path, json=change),
        old.call("POST", "/v1/resources", json=created),
        old.call("POST", "/v1/configuration/apply", json={"configuration": {"resources": [created]}}),
    ):
        assert response.status_code == 403 and "rotated" in response.text
    old.patch(notes.path, upstream=notes.upstream, token_ttl=600)


@pytest.mark.parametrize("undone", [False, True])
def test_containment_revokes_a_grant_that_went_to_a_planted_redirect(node, notes, undone):
    agent = node.agent(name="Chat", public_client=True, redirect_uris=["https://chat.example/callback"])
    path = f"/v1/agents/{agent['id']}"
    key_id, thief = new_key(node, permissions=["agents:write"])
    thief.patch(path, redirect_uris=[REDIRECT])
    phished = Flow(notes, client_id=agent["id"]).finish("ada")
    bystander = notes.connect("bob")

    if undone:
        node.patch(path, redirect_uris=agent["redirect_uris"])
        renewal = phished.flow.request_token(grant_type="refresh_token", refresh_token=phished.refresh_token)
        assert renewal.json()["error"] == "invalid_grant"

    node.post(f"/v1/api-keys/{key_id}/contain", {}, 200)
    assert outcome(notes.release(phished.token)) == DISCONNECTED and bystander.is_live()
    assert node.get(path)["status"] == ("active" if undone else "paused")


def test_containment_revokes_the_grants_made_under_a_planted_allowlist(node, upstream):
    acme = node.organization("Acme", plan="unlimited")
    notes = Resource.create(acme, upstream)
    earlier = notes.connect("bob")

    key_id, thief = new_key(acme, permissions=["policies:write"])
    thief.patch("/v1/settings", clients={"redirects": [REDIRECT]})
    phished = notes.connect("ada")
    thief.patch("/v1/settings", clients={"redirects": None})
    later = notes.connect("cyd")

    acme.post(f"/v1/api-keys/{key_id}/contain", {}, 200)
    assert not phished.is_live() and earlier.is_live() and later.is_live()


def test_unpinning_a_host_ends_refreshes_for_a_redirect_that_its_document_lacks(node, upstream):
    acme = node.organization("Acme", plan="unlimited")
    document = "https://claude.ai/oauth/client.json"
    agent = acme.agent(name="Claude", client_metadata_url=document, redirect_uris=[REDIRECT], public_client=True)
    ada = Flow(Resource.create(acme, upstream), client_id=document).finish("ada")

    acme.patch(f"/v1/agents/{agent['id']}", redirect_uris=[], public_client=False)
    assert not ada.flow.request_token(grant_type="refresh_token", refresh_token=ada.refresh_token).ok
