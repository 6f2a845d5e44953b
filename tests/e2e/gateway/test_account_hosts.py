"""People connect real hosts, in a real browser, to a server on Cloudflare's OAuth library."""

import contextlib
import functools
import re

import pytest
import yaml
from playwright.sync_api import expect

from support.gateway.accounts import Flow, Resource, add_oauth, operator_browser
from support.gateway.gateways import Gateway
from support.harness import free_port
from support.mcp.mcp_hosts import OUTCOME, claude_code, codex, pin_hosts
from support.people.person import CONSENT_URL, look_at, open_link, sign_in
from support.servers.oauth_upstreams import cloudflare, query_of
from support.terminal.guide import Guide


@pytest.fixture(scope="module")
def upstream(tmp_path_factory):
    with cloudflare(tmp_path_factory.mktemp("cloudflare")) as upstream:
        yield upstream


@pytest.fixture(scope="module")
def notes(node, upstream, tmp_path_factory):
    gateway = Gateway(node, tmp_path_factory.mktemp("gateway"))
    resource = add_oauth(gateway, "notes", upstream)
    with gateway.running():
        yield resource


def consent_twice(page, url, login):
    """Allows a request and logs in at the upstream, which is on another site."""
    violations = []
    page.on("console", lambda message: "Content Security Policy" in message.text and violations.append(message.text))
    page.goto(url)
    look_at(page, "consent-account", "localhost", re.compile("disconnect", re.IGNORECASE))

    page.get_by_role("button", name="Allow").click()
    page.get_by_label("Login").fill(login)
    with page.expect_request(lambda request: request.url.startswith(query_of(url)["redirect_uri"])) as callback:
        page.get_by_role("button", name="Log in").click()
    assert "code" in query_of(callback.value.url) and not violations
    assert "cookie" not in callback.value.all_headers()


def test_the_guide_leads_to_a_call_with_the_readers_own_account(node, upstream, page, tmp_path):
    replacements = {"https://mcp.notion.com": upstream.url, "notion-get-self": "read_notes"}
    with Guide("gateway-accounts.md", node, tmp_path, replacements) as guide:
        guide.env["BROWSER"] = operator_browser(tmp_path)
        open_link(page, node.sign_in_url)
        guide.run()
        guide.env["BROWSER"] = "true"
        guide.serve(guide.port)

        callback = f"http://127.0.0.1:{free_port()}/oauth/callback"
        host = guide.terminal(guide.take("sh")[0], MCP_OAUTH_CALLBACK_URL=callback)
        consent_twice(page, host.expect(CONSENT_URL)[1], "ada")
        host.expect("notes of ada")

        page.goto(f"{node.url}/dashboard/me")
        look_at(page, "me-account", "your account at localhost", "To disconnect it")
        guide.run()
        guide.run()
        page.reload()
        expect(page.get_by_text("You have no grants")).to_be_visible()

        discovered = yaml.safe_load((tmp_path / "gateway.yaml").read_text())["upstreams"]["notion"]["accounts"]
        gateway = Gateway(node, tmp_path, NOTION_CLIENT_SECRET="a-client-secret")
        while guide.steps:
            edit = yaml.safe_load(guide.take("yaml")[0])["accounts"]
            with gateway.editing() as config:
                config["upstreams"]["notion"]["accounts"] = edit if "type" in edit else discovered | edit
            gateway.apply()


@pytest.mark.nightly
def test_two_people_with_real_hosts_each_see_only_their_own_data(node, notes, browser, tmp_path, monkeypatch):
    pin_hosts(node, tmp_path)
    with contextlib.ExitStack() as stack:
        hosts = {}
        for login, connect in {"ada": claude_code, "bob": codex}.items():
            page = stack.enter_context(browser.new_context()).new_page()
            sign_in(node, page, name=login)
            monkeypatch.setattr("support.mcp.mcp_hosts.consent", functools.partial(consent_twice, login=login))
            (tmp_path / login).mkdir()
            hosts[login] = stack.enter_context(connect(page, tmp_path / login, notes.url, "read; ask 'Read my notes'"))

        for login, host in hosts.items():
            host.enter("")
            assert host.expect(OUTCOME)[1] == f"notes of {login}"


def test_a_person_enters_an_api_key_or_denies_without_one(node, upstream, page):
    url = Flow(Resource.create(node, upstream, type="api_key")).url
    sign_in(node, page)

    for button, key, result in (("Deny", "", "error"), ("Allow", "a-personal-api-key", "code")):
        tab = page.context.new_page()
        tab.goto(url)
        look_at(tab, "consent-api-key", "localhost", "API key")
        tab.locator("[name=upstream_key][type=password]").fill(key)
        with tab.expect_response(lambda response: response.request.method == "POST") as posted:
            tab.get_by_role("button", name=button).click()
        assert result in query_of(posted.value.headers["location"])


def test_a_second_connection_to_one_account_does_not_end_the_first(notes):
    first = notes.connect("ada")
    second = Flow(notes, first.flow.browser).finish("ada")
    other = notes.connect("bob")
    assert [person.read_notes() for person in (first, second, other)] == ["notes of ada"] * 2 + ["notes of bob"]


def test_a_token_that_the_upstream_dropped_is_refreshed(notes, upstream):
    ada = notes.connect("ada")
    upstream.forget("token")

    assert "notes of" not in ada.client().call("read_notes").text
    assert ada.read_notes() == "notes of ada"


@pytest.mark.parametrize("kind", ["grant", "client"])
def test_a_connection_that_the_upstream_ended_makes_the_host_sign_in_again(kind, notes, upstream):
    ada = notes.connect("ada")
    upstream.forget("token")
    upstream.forget(kind)

    ada.client().call("read_notes")
    assert ada.client().call("read_notes").status_code == 401 and not ada.is_live()
