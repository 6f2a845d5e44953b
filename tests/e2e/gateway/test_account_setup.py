"""`gateway add` and `apply` for servers that make the operator sign in."""

from urllib.parse import urlencode

import pytest

from support.gateway.accounts import Resource, operator_browser
from support.gateway.gateways import Gateway
from support.harness import free_port
from support.servers.oauth_upstreams import RESOURCE_METADATA, ScriptedUpstream, query_of


@pytest.fixture
def gateway(node, tmp_path):
    gateway = Gateway(node, tmp_path)
    gateway.env["BROWSER"] = operator_browser(tmp_path)
    return gateway


@pytest.fixture
def upstream():
    with ScriptedUpstream() as upstream:
        yield upstream


def decline(request):
    query = query_of(request.path)
    result = urlencode({"error": "access_denied", "state": query["state"]})
    request.reply(status=303, headers={"Location": f"{query['redirect_uri']}?{result}"})


@pytest.mark.parametrize(
    ("path", "handler", "expected"),
    [
        ("/register", lambda request: request.reply(status=429), "--client-id"),
        ("/register", lambda request: request.reply({"error": "invalid_redirect_uri"}, 400), "--client-id"),
        ("/authorize", decline, "declined"),
        ("/token", lambda request: request.reply({"error": "invalid_client"}, 401), "invalid_client"),
    ],
)
def test_a_failed_sign_in_is_explained_and_writes_nothing(gateway, upstream, path, handler, expected):
    upstream.routes[path] = handler

    assert expected in gateway.command("add", "failing", f"{upstream.url}/mcp", status=78)
    assert [file.name for file in gateway.folder.iterdir()] == ["browser"]


def test_rotating_a_preregistered_clients_secret_signs_nobody_out(gateway, upstream):
    client = upstream.new_client("client_secret_basic")
    gateway.env["CLIENT_SECRET"] = client["client_secret"]
    flags = ["--client-id", client["client_id"], "--client-secret-env", "CLIENT_SECRET"]
    flags += ["--callback-port", str(free_port()), "--allow-everyone"]

    notes = Resource.behind(gateway, gateway.add("preregistered", f"{upstream.url}/mcp", *flags))
    ada = notes.connect("ada")
    assert client["client_secret"] not in (gateway.folder / "gateway.yaml").read_text()
    assert "No changes" in gateway.apply()

    client["client_secret"] = gateway.env["CLIENT_SECRET"] = "the-rotated-secret"
    assert "the-rotated-secret" not in gateway.apply()
    assert notes.connect("bob").is_live() and ada.is_live()
    assert not upstream.received("/register")


def test_an_upstream_borrows_another_hosts_sign_in_only_if_the_operator_agrees(gateway, upstream):
    with ScriptedUpstream() as borrower:
        borrower.url = borrower.url.replace("localhost", "127.0.0.1")
        borrower.access_tokens = upstream.access_tokens
        metadata = {"resource": f"{borrower.url}/mcp", "authorization_servers": [upstream.url]}
        borrower.routes[RESOURCE_METADATA] = lambda request: request.reply(metadata)

        assert "--oauth-host localhost" in gateway.command("add", "borrower", metadata["resource"], status=78)
        assert not upstream.clients
        gateway.add("borrower", metadata["resource"], "--oauth-host", "localhost")
