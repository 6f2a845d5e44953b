"""How a node refreshes upstream tokens, against servers with quirks and faults."""

import contextlib
import json
import threading
from http.client import HTTPConnection

import pytest

from support.deployment.founders import eventually
from support.gateway.accounts import Resource, assert_stored_nowhere, operate, outcome
from support.harness import TIMEOUT_S, restored_node, running_node
from support.servers.oauth_upstreams import ScriptedUpstream

DISCONNECTED = (403, "account_disconnected")
UNAVAILABLE = (503, "upstream_unavailable")


@pytest.fixture
def upstream():
    with ScriptedUpstream() as upstream:
        yield upstream


@pytest.fixture
def notes(node, upstream):
    return Resource.create(node, upstream)


def force_refresh(notes, connection):
    """Reports that the upstream rejected the current token, and returns the node's response."""
    return notes.release(connection.token, rejected_generation=notes.released(connection.token)["generation"])


def test_a_token_is_refreshed_on_demand_near_its_expiry(notes, upstream, clock):
    upstream.token_fields = {"expires_in": 600}
    notes.connect("idle")
    ada = notes.connect("ada")
    upstream.token_fields = {}

    assert notes.released(ada.token)["access_token"] == upstream.issued("access_token")[1]
    clock.advance(570)
    released = notes.released(ada.token)
    assert released["access_token"] == upstream.issued("access_token")[2]
    assert 1_800_000 < released["refresh_in_ms"] < 3_600_000
    assert upstream.refreshed() == [upstream.issued("refresh_token")[1]]


@pytest.mark.parametrize("method", ["none", "client_secret_basic", "client_secret_post"])
def test_a_refresh_sends_resource_scope_and_accept_with_the_method_that_registration_returned(method, notes, upstream):
    upstream.auth_method = method
    assert force_refresh(notes, notes.connect("ada")).ok

    form = upstream.exchanges[1]["form"]
    assert (form["resource"], form["scope"]) == (f"{upstream.url}/mcp", "notes")
    assert all("application/json" in request.headers["Accept"] for request in upstream.received("/token"))


@pytest.mark.parametrize(
    ("error", "needs_scope"),
    [("invalid_request", True), ("invalid_request", False), ("invalid_scope", False)],
    ids=["entra", "salesforce", "invalid_scope"],
)
def test_tokens_rotate_whether_a_server_needs_scope_in_a_refresh_or_rejects_it(
    error, needs_scope, notes, upstream, clock
):
    def token(request):
        if (b"&scope=" in request.body) != needs_scope:
            return request.reply({"error": error}, 400)
        upstream.token(request)

    ada = notes.connect("ada")
    upstream.routes["/token"] = token
    upstream.token_fields = {"expires_in": 600}
    assert force_refresh(notes, ada).ok

    upstream.token_fields = {}
    clock.advance(570)
    assert notes.released(ada.token)["access_token"] == upstream.issued("access_token")[2]
    assert upstream.refreshed() == upstream.issued("refresh_token")[:2]


def test_a_refresh_that_is_rejected_with_and_without_scope_keeps_its_token(notes, upstream, clock):
    ada = notes.connect("ada")
    upstream.routes["/token"] = lambda request: request.reply({"error": "invalid_request"}, 400)
    assert outcome(force_refresh(notes, ada)) == UNAVAILABLE
    assert [b"&scope=" in request.body for request in upstream.received("/token")[1:]] == [True, False]

    upstream.routes["/token"] = upstream.token
    clock.advance(60)
    assert notes.release(ada.token).ok
    assert upstream.refreshed() == upstream.issued("refresh_token")[:1] and ada.is_live()


def test_a_token_without_expires_in_gets_no_invented_expiry(notes, upstream):
    upstream.token_fields = {"expires_in": None}
    assert notes.released(notes.connect("ada").token)["refresh_in_ms"] is None


def test_the_old_refresh_token_is_kept_if_no_new_one_arrives(notes, upstream, clock):
    ada = notes.connect("ada")
    upstream.token_fields = {"expires_in": 600, "refresh_token": None}

    assert force_refresh(notes, ada).ok
    clock.advance(570)
    assert notes.release(ada.token).ok
    assert upstream.refreshed() == upstream.issued("refresh_token") * 2


def test_forced_refreshes_are_rate_limited(notes, upstream):
    ada = notes.connect("ada")
    for _ in range(10):
        force_refresh(notes, ada)
    assert 1 <= len(upstream.refreshed()) < 5 and ada.is_live()


def test_a_rejection_of_an_older_token_forces_no_refresh(notes, upstream):
    ada = notes.connect("ada")
    old = notes.released(ada.token)["generation"]
    tokens = {notes.released(ada.token, rejected_generation=old)["access_token"] for _ in range(2)}
    assert len(tokens) == len(upstream.refreshed()) == 1


def test_a_rejected_token_without_a_refresh_token_revokes_the_grant(notes, upstream):
    upstream.token_fields = {"refresh_token": None}
    ada = notes.connect("ada")
    assert outcome(force_refresh(notes, ada)) == DISCONNECTED and not ada.is_live()


@pytest.mark.parametrize("lost", ["refresh_tokens", "clients"])
def test_invalid_grant_and_invalid_client_revoke_the_grant(lost, notes, upstream):
    ada = notes.connect("ada")
    getattr(upstream, lost).clear()

    assert outcome(force_refresh(notes, ada)) == DISCONNECTED and not ada.is_live()
    renewal = ada.flow.request_token(grant_type="refresh_token", refresh_token=ada.refresh_token)
    assert renewal.json()["error"] == "invalid_grant"


def test_a_rejected_preregistered_client_signs_nobody_out(node, upstream):
    notes = Resource.create(node, upstream, **upstream.new_client("client_secret_basic"))
    ada = notes.connect("ada")
    upstream.clients.clear()
    assert outcome(force_refresh(notes, ada)) == UNAVAILABLE and ada.is_live()


FAULTS = {
    "429": lambda request: request.reply({"error": "slow_down"}, 429),
    "500": lambda request: request.reply({"error": "invalid_grant"}, 500),
    "echo": lambda request: request.reply({"error": "invalid_target", "error_description": str(request.body)}, 400),
    "not JSON": lambda request: request.reply(b"<html>" + request.body),
    "timeout": lambda request: request.hang(),
}


@pytest.mark.parametrize(
    "fault", ["429", "500", "echo", "not JSON", pytest.param("timeout", marks=pytest.mark.nightly)]
)
def test_a_failing_token_endpoint_is_called_once_and_the_grant_is_kept(fault, notes, upstream):
    ada = notes.connect("ada")
    upstream.routes["/token"] = FAULTS[fault]
    response = force_refresh(notes, ada)

    assert outcome(response) == UNAVAILABLE and ada.is_live()
    assert len(upstream.received("/token")) == 2
    assert not any(token in response.text for token in upstream.tokens())


@pytest.mark.nightly
@pytest.mark.parametrize("rotates", [False, True])
def test_after_a_lost_response_the_next_claim_tries_the_old_token(rotates, notes, upstream):
    upstream.token_fields = {"expires_in": 1}
    ada = notes.connect("ada")
    upstream.token_fields = {} if rotates else {"refresh_token": None}
    upstream.next(upstream.exchange)

    def has_retried():
        notes.release(ada.token)
        return len(upstream.refreshed()) > 1

    eventually(has_retried, upstream.refreshed)
    assert upstream.refreshed() == upstream.issued("refresh_token")[:1] * 2
    assert notes.release(ada.token).status_code == (403 if rotates else 200)


def test_a_refresh_outlives_its_request(node, notes, upstream):
    ada = notes.connect("ada")
    old = notes.released(ada.token)["generation"]
    abandoned = threading.Event()
    upstream.next(lambda request: abandoned.wait(TIMEOUT_S) and upstream.token(request))

    body = json.dumps({"token": ada.token, "upstream_url": notes.upstream["url"], "rejected_generation": old})
    headers = {"Authorization": f"Bearer {notes.secret}", "Content-Type": "application/json"}
    with contextlib.closing(HTTPConnection(node.url.removeprefix("http://"))) as connection:
        connection.request("POST", "/v1/upstream-tokens", body, headers)
        eventually(lambda: len(upstream.received("/token")) == 2, lambda: "no refresh")
    assert ada.is_live()
    abandoned.set()

    assert notes.released(ada.token, rejected_generation=old)["access_token"] == upstream.issued("access_token")[1]
    assert len(upstream.refreshed()) == 1


def test_a_grant_that_ends_during_a_refresh_releases_nothing(notes, upstream):
    ada = notes.connect("ada")

    def revoke_first(request):
        ada.revoke()
        upstream.token(request)

    upstream.next(revoke_first)
    assert outcome(force_refresh(notes, ada)) == DISCONNECTED


def test_accounts_stay_sealed_and_connected_through_a_key_file_rotation_and_a_restart(upstream, tmp_path):
    upstream.auth_method = "client_secret_post"
    key = upstream.api_key("cyd")
    with running_node(tmp_path, "--set", "log.level=debug") as node:
        registered = Resource.create(node, upstream)
        preregistered = Resource.create(node, upstream, **upstream.new_client("client_secret_basic"))
        keyed = Resource.create(node, upstream, type="api_key")
        ada = registered.connect("ada")
        bob = preregistered.connect("bob")
        cyd = keyed.connect_key(key)
        operate(node, "authrai cluster rotate-key-file --yes", tmp_path)
    (tmp_path / "log").rename(tmp_path / "first-log")

    with running_node(tmp_path, "--set", "log.level=debug") as node:
        registered.node = preregistered.node = keyed.node = node
        assert force_refresh(registered, ada).ok
        assert keyed.released(cyd.token)["access_token"] == key
        assert force_refresh(preregistered, bob).ok

        dan = registered.connect("dan")
        upstream.next(FAULTS["echo"])
        assert outcome(force_refresh(registered, dan)) == UNAVAILABLE

        client_secrets = [client["client_secret"] for client in upstream.clients.values()]
        assert_stored_nowhere(node, [key, keyed.secret, *client_secrets, *upstream.tokens()], tmp_path)


def test_a_restored_grant_stays_revoked_and_never_refreshes_its_old_token(upstream, tmp_path):
    with running_node(tmp_path) as old:
        notes = Resource.create(old, upstream)
        ada = notes.connect("ada")
        generation = notes.released(ada.token)["generation"]
        operate(old, "authrai backup create backup", tmp_path)
        assert force_refresh(notes, ada).ok

    with restored_node(old, tmp_path) as node:
        operate(node, "authrai backup lift --all", tmp_path)
        notes.replace_secret()
        assert outcome(notes.release(ada.token, rejected_generation=generation)) == DISCONNECTED
        assert not node.get("/v1/grants")["data"]
        assert notes.release(notes.connect("ada").token).ok
    assert len(upstream.refreshed()) == 1
