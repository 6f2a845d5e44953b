"""The approval page works by keyboard and moves on by itself, but cannot be approved by accident."""

import uuid

import pytest
from playwright.sync_api import expect

from support.people.person import look_at, sign_in

MAIL = "https://mail.example.com"
ARMING_MS = 600


@pytest.fixture(scope="module")
def send(node):
    """Returns a function that makes a call that needs approval, and returns its decision."""
    tool = {"name": "send", "scope": "mail", "title": "Send an email", "summary": "Email {to}"}
    resource = {"identifier": MAIL, "name": "Mail", "scopes": [{"name": "mail"}], "tools": [tool]}
    node.post("/v1/resources", resource, 201)
    selector = {"tools": ["send"], "resources": ["Mail"]}
    approval = {"effect": "require_approval", "condition": "!call.arguments.to.endsWith('@acme.example')"}
    budget = {"effect": "throttle", "name": "emails", "per": "agent", "limit": 50, "window_seconds": 86400}
    node.post("/v1/policies", {"name": "Outside email", "rules": [selector | approval, selector | budget]}, 201)
    token = node.token(node.agent(name="mailer")["id"], scope=["mail"], target_service=MAIL)["token"]

    def call(**arguments):
        body = {"tool": "send", "arguments": arguments, "target_service": MAIL, "required_scope": []}
        body |= node.tenant() | {"attempt_id": uuid.uuid4().hex}
        return node.call("POST", "/v1/calls", token, json=body).json()

    return call


@pytest.fixture
def reviewer(node, page):
    """A phone-sized tab of an approver, whose timers run only when the test advances them."""
    page.set_viewport_size({"width": 390, "height": 760})
    sign_in(node, page, roles=["approver"])
    page.clock.install(time=0)
    page.clock.pause_at(3600)
    return page


def status(node, call):
    return node.call("GET", f"/v1/approvals/{call['approval_id']}").json()["status"]


def decide(page, key):
    with page.expect_navigation():
        page.keyboard.press(key)


def test_twenty_calls_take_twenty_keystrokes_and_each_is_in_view(node, send, reviewer):
    page = reviewer
    calls = [
        send(to=f"customer{number}@example.com", subject="Your order", body="It has shipped.") for number in range(20)
    ]
    page.goto(calls[0]["approval_url"])

    keystrokes = 0
    while page.get_by_role("button", name="Approve").count():
        expect(page.locator(".arguments")).to_contain_text(f"customer{keystrokes}@example.com")
        expect(page.locator(".arguments")).to_be_in_viewport(ratio=1)
        page.clock.run_for(ARMING_MS)
        if keystrokes == 1:
            look_at(page, "approval-next", "Approved: Email customer0@", "18 more waiting", "0 of 50 is spent")
        decide(page, "a")
        keystrokes += 1

    assert keystrokes == 20
    assert {status(node, call) for call in calls} == {"approved"}
    look_at(page, "approval-last", "Nothing else is waiting for you")


def test_no_held_or_hasty_key_approves_and_a_long_call_is_read_first(node, send, reviewer):
    page = reviewer
    first, second, third = (send(to=f"{name}@example.com") for name in ("first", "second", "third"))
    long = send(body="A line.\n" * 60 + "the end", to="long@example.com")
    approve = page.get_by_role("button", name="Approve")
    page.goto(first["approval_url"])

    page.clock.run_for(ARMING_MS)
    with page.expect_navigation():
        page.keyboard.down("a")
    page.clock.run_for(ARMING_MS)
    page.keyboard.down("a")
    page.keyboard.up("a")
    page.keyboard.press("Control+a")

    page.evaluate("dispatchEvent(new Event('focus'))")
    for _ in range(5):
        expect(approve).to_be_disabled()
        page.keyboard.press("a")
        page.clock.run_for(ARMING_MS // 2)

    page.clock.run_for(ARMING_MS)
    page.get_by_text("Add a comment").click()
    page.get_by_label("Comment").press_sequentially("a bad jar")
    page.get_by_text("Add a comment").click()

    decide(page, "d")
    expect(page.get_by_label("Reason")).to_be_focused()
    page.keyboard.type("Ask again")
    decide(page, "Enter")
    look_at(page, "approval-after-denial", "Denied: Email second@")
    decide(page, "j")

    page.clock.run_for(ARMING_MS)
    look_at(page, "approval-long", "61 lines")
    expect(page.locator("#more")).to_be_visible()
    page.keyboard.press("a")
    assert page.evaluate("scrollY") > 0
    assert [status(node, call) for call in (first, second, third, long)] == ["approved", "denied", "pending", "pending"]

    page.locator("#end").evaluate("end => end.scrollIntoView()")
    decide(page, "a")
    assert status(node, long) == "approved"
    node.post(f"/v1/approvals/{third['approval_id']}/deny", {}, 200)
