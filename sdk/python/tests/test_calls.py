"""`Verifier.decide` and `Verifier.held_call`."""

import asyncio
import json
from typing import Any

import pytest
from authrai import (
    AllowedCall,
    Denied,
    DeniedCall,
    InsufficientScope,
    InvalidRequest,
    InvalidToken,
    NotFound,
    PendingCall,
    PlanLimitReached,
    ThrottledCall,
    Token,
    Verifier,
)
from authrai.errors import error_of
from authrai.testing import DevNode
from relay import SERVICE, Relay


@pytest.fixture(scope="module", autouse=True)
def policy(authrai: DevNode) -> None:
    budget = {"name": "spending", "per": "agent", "cost": "call.arguments.cents", "limit": 100, "window_seconds": 3600}
    rules = [
        {"effect": "deny", "tools": ["calls.drop"], "message": "Nothing is dropped here."},
        {"effect": "require_approval", "tools": ["calls.send"]},
        {"effect": "throttle", "tools": ["calls.spend"], "resources": ["Reports"], **budget},
    ]
    authrai.request("POST", "/v1/policies", {"name": "Calls", "rules": rules})


@pytest.fixture
def token(authrai: DevNode) -> Token:
    return authrai.agent("calls.run").token("calls.run", resource=SERVICE)


@pytest.fixture
def verifier(authrai: DevNode) -> Verifier:
    return authrai.verifier(SERVICE)


def test_only_an_allowed_call_is_truthy(verifier: Verifier, token: Token) -> None:
    decisions = [
        asyncio.run(verifier.adecide(token, "calls.run", f"calls.{tool}", {"cents": 60}))
        for tool in ("spend", "spend", "drop", "send")
    ]
    assert list(map(bool, decisions)) == [True, False, False, False]
    allowed, throttled, denied, pending = decisions
    assert isinstance(allowed, AllowedCall) and allowed.caller.token_id == token.id
    assert isinstance(throttled, ThrottledCall) and throttled.remaining == 40
    assert isinstance(denied, DeniedCall) and denied.message == "Nothing is dropped here."
    assert isinstance(pending, PendingCall) and pending.approval_url.endswith(pending.approval_id)


def test_a_lost_response_is_charged_once_but_a_second_execution_is_charged_again(relay: Relay, token: Token) -> None:
    verifier, relay.faults = relay.verifier(), [relay.drop_response]
    decisions = [verifier.decide(token, "calls.run", "calls.spend", {"cents": 50}).decision for _ in range(3)]
    assert decisions == ["allowed", "allowed", "throttled"]
    lost, retried, *others = (it.json["attempt_id"] for it in relay.seen)
    assert lost == retried and len({lost, *others}) == 3


def test_a_held_call_is_shown_to_its_caller_and_admitted_once(
    authrai: DevNode, verifier: Verifier, token: Token
) -> None:
    arguments = {"body": "Dear Ada, " * 3000, "rate": 0.5}
    pending = verifier.decide(token, "calls.run", "calls.send", arguments, call_id="mail-1")
    assert isinstance(pending, PendingCall)
    authrai.approve(id := pending.approval_id)
    held = asyncio.run(verifier.aheld_call(token, id))
    assert (held.status, held.arguments, held.expires_at) == ("approved", arguments, pending.expires_at)
    stranger = authrai.agent("calls.run").token("calls.run", resource=SERVICE)
    for asker, text, asked in [
        (verifier, stranger, id),
        (authrai.verifier("other"), token, id),
        (verifier, token, ".."),
    ]:
        with pytest.raises(NotFound):
            asker.held_call(text, asked)
    call = (token, held.required_scope, held.tool, held.arguments)
    decisions = [verifier.decide(*call, call_id=held.call_id, approval_id=id).decision for _ in range(2)]
    assert (decisions, verifier.held_call(token, id).status) == (["allowed", "denied"], "consumed")


def test_a_call_needs_a_valid_token_for_this_service_and_scope(authrai: DevNode, verifier: Verifier) -> None:
    agent = authrai.agent("calls.run")
    revoked = agent.token("calls.run", resource=SERVICE, ttl=99)
    agent.revoke(revoked)
    for token in (None, "a\nb", revoked, agent.token("calls.run"), agent.token("calls.run", resource="other")):
        with pytest.raises(InvalidToken):
            verifier.decide(token, "calls.run", "calls.list", {})
    with pytest.raises(InsufficientScope):
        verifier.decide(agent.token("calls.run", resource=SERVICE), "calls.admin", "calls.list", {})


INVALID = {
    "arguments.n must have at most 100 characters": {"n": 10**100},
    "only by case": {"to": 1, "To": 2},
    "Out of range float": {"n": float("nan")},
    "8650752": {"text": "x" * 9 * 2**20},
}


@pytest.mark.parametrize("error", INVALID)
def test_invalid_arguments_are_explained(verifier: Verifier, token: Token, error: str) -> None:
    arguments: Any = INVALID[error]
    with pytest.raises(InvalidRequest, match=error):
        verifier.decide(token, "calls.run", "calls.list", arguments)


@pytest.mark.parametrize(
    ("body", "kind"),
    [
        ('{"code": "approval_stale"}', Denied),
        ('{"code": "approval_consumed"}', Denied),
        ('{"code": "assertion_rejected", "error": "invalid_grant"}', Denied),
        ('{"code": "other", "error": "expired_token"}', Denied),
        ('{"code": "plan_limit_reached", "error": "access_denied"}', PlanLimitReached),
    ],
)
def test_errors_have_the_same_class_as_in_typescript(body: str, kind: type) -> None:
    assert type(error_of(400, json.loads(body))) is kind
