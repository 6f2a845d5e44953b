"""Requests that are in flight when their credential is revoked get no token afterward."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests

from support.harness import TIMEOUT_S, running_node

CLIENTS, ROUNDS = 24, 4


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    # These clients exceed the per-address limit on failed authentications.
    with running_node(tmp_path_factory.mktemp("ended"), AUTHRAI_RATE_LIMITS__OAUTH_PER_ADDRESS="0") as node:
        yield node


def agent_secret(node, agent):
    form = {"grant_type": "client_credentials", "scope": "a"}
    request = {"url": f"{node.url}/oauth/token", "data": form, "auth": (agent["id"], agent["secret_key"])}
    return request, f"/v1/agents/{agent['id']}/rotate-key"


def api_key(node, agent):
    key = node.post("/v1/api-keys", {"name": "issuer", "environment": "live"}, 201)
    body, headers = {"agent_id": agent["id"], "scope": ["a"]}, {"Authorization": f"Bearer {key['key']}"}
    return {"url": f"{node.url}/v1/tokens", "json": body, "headers": headers}, f"/v1/api-keys/{key['id']}/rotate"


def newest_token(request, has_token):
    """Requests tokens until the credential is rejected, and returns the last token's log index."""
    newest = 0
    with requests.Session() as session:
        while (response := session.post(**request, timeout=TIMEOUT_S)).status_code != 401:
            assert response.ok or response.status_code in (429, 503), response.text
            if response.ok:
                newest = int(response.headers["AuthRAI-Log-Index"])
                has_token.set()
    return newest


@pytest.mark.parametrize("credential", [agent_secret, api_key])
def test_no_token_follows_the_rotation_of_the_secret_that_requested_it(node, credential):
    for _ in range(ROUNDS):
        request, rotation = credential(node, node.agent(allowed_scope=["a"]))
        events = [threading.Event() for _ in range(CLIENTS)]
        with ThreadPoolExecutor(CLIENTS) as pool:
            clients = [pool.submit(newest_token, request, event) for event in events]
            have_tokens = all(event.wait(TIMEOUT_S) for event in events)
            rotated = node.call("POST", rotation, json={})
        assert have_tokens and rotated.ok, rotated.text
        assert max(client.result() for client in clients) < int(rotated.headers["AuthRAI-Log-Index"])
