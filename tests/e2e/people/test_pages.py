"""The pages for people fit on a phone, whatever untrusted text they show. Consent and approval need no JavaScript."""

import re
import uuid
from urllib.parse import parse_qs, urlencode, urlparse

import pytest
import requests
from playwright.sync_api import expect

from support.harness import TIMEOUT_S
from support.people.person import api_get, look_at, press
from support.servers.raw_server import response, serve

RESOURCE = "https://files.example.com/mcp"
SCOPES = {"files.read": "List and read your files", "files.share": "Share a file", "files.delete": "Delete files"}
PAYMENTS = "https://pay.example.com"
# Each test runs with ordinary names, and with a word that is wider than the page.
NAMES = {"ordinary": "Cursor", "long": "W" * 100}


@pytest.fixture(scope="module", autouse=True)
def tenant(node):
    scopes = [{"name": name, "description": description} for name, description in SCOPES.items()]
    node.post(
        "/v1/resources", {"identifier": RESOURCE, "name": "Files", "scopes": scopes, "allowed_people": "everyone"}, 201
    )
    for name, effect, scope in (("Sharing", "require_approval", "files.share"), ("Keep files", "deny", "files.delete")):
        node.post("/v1/policies", {"name": name, "rules": [{"effect": effect, "scopes": [scope]}]}, 201)


@pytest.fixture
def plain_page(browser):
    """A phone-sized tab with JavaScript disabled."""
    with browser.new_context(viewport={"width": 380, "height": 760}, java_script_enabled=False) as context:
        yield context.new_page()


def new_link(node, role):
    return node.post("/v1/people", {"name": "Ada Lovelace", "roles": [role]}, 201)["sign_in_url"]


def open_as(node, page, url, role):
    """Opens a page with a session that needs no proof, like any session outside loopback."""
    page.request.post(f"{node.url}/sign-in/link", form={"secret": new_link(node, role)}, max_redirects=0)
    page.goto(url)


def consent_url(node, redirect):
    client = requests.post(f"{node.url}/oauth/register", json={"redirect_uris": [redirect]}, timeout=TIMEOUT_S)
    query = {"response_type": "code", "client_id": client.json()["client_id"], "redirect_uri": redirect}
    query |= {"code_challenge": "A" * 43, "code_challenge_method": "S256", "scope": "files.read", "resource": RESOURCE}
    return f"{node.url}/oauth/authorize?{urlencode(query)}"


def paste_link(node, page, url, role):
    """Opens a page, which first asks for a sign-in."""
    page.goto(url)
    look_at(page, "sign-in", "Sign in")
    page.get_by_label("Paste your sign-in link").fill(new_link(node, role))
    page.get_by_role("button", name="Sign in").click()


def test_a_link_works_once_and_only_its_button_uses_it(node, page):
    link = new_link(node, "member")
    page.goto(link)
    look_at(page, "link", "Sign in with your link")
    assert api_get(page, f"{node.url}/v1/me").status == 401
    press(page, "Sign in")
    assert api_get(page, f"{node.url}/v1/me").status == 200
    page.goto(link)
    press(page, "Sign in")
    look_at(page, "link-used", "link does not work")


@pytest.mark.parametrize("name", NAMES)
def test_a_person_consents_and_denies_without_a_script(name, node, plain_page):
    page, redirect = plain_page, serve(response(b"done")) + "/callback"
    metadata = {"client_name": NAMES[name], "redirect_uris": [redirect]}
    client = requests.post(f"{node.url}/oauth/register", json=metadata, timeout=TIMEOUT_S).json()["client_id"]
    query = {"response_type": "code", "client_id": client, "redirect_uri": redirect, "scope": " ".join(SCOPES)}
    query |= {"code_challenge": "A" * 43, "code_challenge_method": "S256", "state": "1", "resource": RESOURCE}
    url = f"{node.url}/oauth/authorize?{urlencode(query)}"

    open_as(node, page, url, "member")
    facts = ("Ada Lovelace", "not verified", urlparse(redirect).netloc, RESOURCE, *SCOPES.values())
    look_at(page, f"consent-{name}", *facts, "asks each time", "Keep files")
    press(page, "Allow")
    assert parse_qs(urlparse(page.url).query).keys() == {"code", "state", "iss"}
    page.goto(url)
    press(page, "Deny")
    assert parse_qs(urlparse(page.url).query) == {"error": ["access_denied"], "state": ["1"], "iss": [node.url]}

    page.goto(f"{node.url}/oauth/authorize?" + urlencode(query | {"redirect_uri": f"https://a.example/{NAMES[name]}"}))
    look_at(page, f"consent-error-{name}", "redirect")
    assert page.url.startswith(node.url)


def test_a_redirect_to_another_port_carries_no_session_cookie(node, plain_page):
    page, listener = plain_page, serve(response(b"done")).replace("localhost", "127.0.0.1")
    open_as(node, page, consent_url(node, f"{listener}/oauth/callback"), "admin")
    with page.expect_request(lambda request: request.url.startswith(listener)) as callback:
        press(page, "Allow")
    assert "cookie" not in callback.value.all_headers()
    for path in ("/v1/callback", "/sign-in", "/o/callback"):
        page.goto(consent_url(node, listener + path))
        look_at(page, "consent-cookie", "would send your session cookie")


def test_a_cookie_stolen_by_another_port_can_neither_call_the_api_nor_post_a_form(node, page):
    listener = serve(response(b"done")).replace("localhost", "127.0.0.1")
    request = {"agent_id": node.agent(name="thief")["id"], "scope": ["files.share"], "target_service": RESOURCE}
    approval = node.post("/v1/tokens", request, 202)["approval_url"]
    consent = consent_url(node, f"{listener}/callback")
    paste_link(node, page, approval, "admin")
    page.wait_for_url(approval)
    stolen = page.goto(f"{listener}/v1/steal").request.all_headers()["cookie"]

    def as_thief(method, url, cookie=stolen, **form):
        headers = {"Cookie": cookie, "AuthRAI-Session": "1"}
        return requests.request(method, url, headers=headers, data=form, allow_redirects=False, timeout=TIMEOUT_S)

    for cookie in (stolen, stolen.partition(".")[0]):
        assert as_thief("GET", f"{node.url}/v1/me", cookie).status_code == 401
    for url, action, button in ((approval, f"{approval}/approve", "Approve"), (consent, consent, "Allow")):
        token = re.search(r'name="form_token" value="([^"]+)"', as_thief("GET", url).text)[1]
        assert as_thief("POST", action, form_token=token).status_code == 401
        page.goto(url)
        with page.expect_response(action) as posted:
            press(page, button)
        assert posted.value.status == 303


def test_on_loopback_a_browser_without_scripts_gets_no_usable_session(node, plain_page):
    paste_link(node, plain_page, f"{node.url}/sign-in", "admin")
    look_at(plain_page, "sign-in-no-script", "Signing in")
    assert "needs JavaScript" in plain_page.content()
    assert api_get(plain_page, f"{node.url}/v1/me").status == 401


@pytest.mark.parametrize("name", NAMES)
def test_a_person_approves_and_denies_without_a_script(name, node, plain_page):
    page, word = plain_page, NAMES[name]
    agent = node.agent(name=word)["id"]
    rule = {"effect": "require_approval", "tools": ["share"], "agents": [agent]}
    node.post("/v1/policies", {"name": f"Sharing by {agent}", "rules": [rule]}, 201)
    token = node.token(agent, scope=["files.read"], target_service=RESOURCE)["token"]

    def share(days):
        arguments = {"file": f"report for {word}.pdf", "with": {"name": word, "days": days}}
        call = {"tool": "share", "arguments": arguments, "attempt_id": uuid.uuid4().hex}
        call |= node.tenant() | {"target_service": RESOURCE, "required_scope": ["files.read"]}
        return node.call("POST", "/v1/calls", token, json=call).json()

    first, second = share(7), share(8)
    request = {"agent_id": agent, "scope": ["files.share"], "target_service": RESOURCE}
    of_token = node.post("/v1/tokens", request | {"intent": f"{word} needs the report"}, 202)

    open_as(node, page, first["approval_url"], "approver")
    look_at(page, f"approval-{name}", "Approve this action?", f"report for {word}.pdf", "files.read")
    press(page, "Approve")
    look_at(page, f"approval-approved-{name}", "Approved: ", "The agent can now do this, once.")
    page.goto(second["approval_url"])
    page.get_by_role("link", name="Deny…").click()
    look_at(page, f"approval-deny-{name}", "Deny this request?")
    press(page, "Deny")
    statuses = [node.call("GET", f"/v1/approvals/{it['approval_id']}").json()["status"] for it in (first, second)]
    assert statuses == ["approved", "denied"]

    page.goto(of_token["approval_url"])
    look_at(page, f"approval-token-{name}", "needs the report", "files.share")
    page.goto(f"{node.url}/approvals/{word}")
    look_at(page, f"error-{name}", "approval")


@pytest.fixture(scope="module")
def hold(node):
    """Returns a function that makes a call that needs approval, and returns the URL of its page."""
    tools = [{"name": "refund", "scope": "pay", "summary": "Refund {cents} of order {order} to {to}"}]
    tools[0]["units"] = {"cents": "EUR/100"}
    resource = {"identifier": PAYMENTS, "name": "Payments", "scopes": [{"name": "pay"}], "tools": tools}
    node.post("/v1/resources", resource, 201)
    rule = {"effect": "require_approval", "tools": ["refund"], "resources": ["Payments"]}
    node.post("/v1/policies", {"name": "Refunds", "rules": [rule]}, 201)
    token = node.token(node.agent(name="support-bot")["id"], scope=["pay"], target_service=PAYMENTS)["token"]

    def call(arguments):
        body = {"tool": "refund", "arguments": arguments, "target_service": PAYMENTS, "required_scope": []}
        decision = node.call("POST", "/v1/calls", token, json=body | node.tenant() | {"attempt_id": uuid.uuid4().hex})
        return decision.json()["approval_url"]

    return call


def nested(depth):
    return [{"next": nested(depth - 2)}] if depth else "the end"


ARGUMENTS = {
    "ordinary": {"cents": 14900, "order": 8, "to": "Maria", "reason": "the end"},
    "wide": {"cents": 1 - 2**53, "order": "W" * 500, "to": "\ufdfd" * 500, "\ufdfd" * 100: "the end"},
    "tall": {"cents": 1, "order": "a" + "\u0301" * 5_000, "note": "\n" * 5_000 + "the end"},
    "many": {f"n{number}": number for number in range(300)} | {"z": nested(22)},
}


def test_a_reviewer_reads_the_amount_first_and_technical_details_on_request(node, hold, plain_page):
    page = plain_page
    open_as(node, page, hold({"cents": 149000, "order": 9, "to": "Maria"}), "approver")
    expect(page.locator(".headline")).to_have_text("Refund 1,490.00 EUR of order 9 to Maria at Payments")
    expect(page.get_by_text(PAYMENTS)).to_be_hidden()
    page.get_by_text("Technical details").click()
    expect(page.get_by_text(PAYMENTS)).to_be_visible()


def test_a_person_who_cannot_approve_is_told_to_pass_the_link_on(node, hold, plain_page):
    open_as(node, plain_page, hold({"cents": 1}), "auditor")
    look_at(plain_page, "call-auditor", "You cannot approve this", "Send this page's link")


@pytest.mark.parametrize("name", ARGUMENTS)
def test_no_argument_pushes_the_facts_or_the_buttons_off_a_phone(name, node, hold, plain_page):
    page = plain_page
    open_as(node, page, hold(ARGUMENTS[name]), "approver")
    look_at(page, f"call-{name}", "the end")
    facts = page.locator(".request")
    for text in ("Refund", "at Payments", "support-bot"):
        expect(facts).to_contain_text(text)
    approve = page.get_by_role("button", name="Approve")
    for part in (facts, approve):
        expect(part).to_be_in_viewport(ratio=1)
    assert facts.bounding_box()["y"] + facts.bounding_box()["height"] < approve.bounding_box()["y"]
    press(page, "Approve")
    look_at(page, f"call-approved-{name}", "The agent can now do this, once.")
