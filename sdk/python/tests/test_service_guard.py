"""A guard whose service decides the call."""

import inspect
import json
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Any, get_type_hints

import httpx2
import pytest
from authrai import ApprovalRequired, ConfigurationError, Denied, Guard, GuardedCall, NotFound, Unavailable, Verifier
from authrai.auth import Auth
from authrai.langchain import guarded_tool
from authrai.testing import DevNode
from langchain_core.tools import StructuredTool
from relay import Relay, serving
from services import sender

TILL = "https://till.example"
SCOPE = "till.pay"


@pytest.fixture(scope="module", autouse=True)
def policy(authrai: DevNode) -> None:
    resources = [authrai.resource(TILL, SCOPE)]
    rule = {
        "effect": "require_approval",
        "resources": resources,
        "tools": ["*"],
        "condition": "call.arguments.cents > 9",
    }
    authrai.request("POST", "/v1/policies", {"name": "Till", "rules": [rule]})


@pytest.fixture
def paid() -> list[int]:
    return []


@pytest.fixture
def pay(authrai: DevNode, paid: list[int]) -> Any:
    def route(arguments: dict[str, int]) -> str:
        paid.append(arguments["cents"])
        return "Paid."

    return sender(authrai.verifier(TILL), SCOPE, "pay", route)


@pytest.fixture
def guard(authrai: DevNode, relay: Relay) -> Guard:
    agent = relay.agent(SCOPE, on_approval=lambda approval: authrai.approve(approval.approval_id))
    return agent.guard(SCOPE, resource=TILL, decided_by="service")


def test_a_call_waits_for_approval_and_only_the_service_decides_it(
    guard: Guard, pay: Any, paid: list[int], relay: Relay
) -> None:
    assert [guard(pay)(5), guard(pay)(50)] == ["Paid."] * 2
    assert paid == [5, 50]
    assert "/v1/calls" not in [request.path for request in relay.seen]


def test_one_approval_pays_once(guard: Guard, pay: Any, paid: list[int], authrai: DevNode) -> None:
    def attempt(_: int) -> str | None:
        with suppress(ApprovalRequired, Denied), GuardedCall("once", wait=False) as call:
            guard(pay)(50)
        return call.approval_id

    authrai.approve(str(attempt(0)))
    with ThreadPoolExecutor(5) as threads:
        list(threads.map(attempt, range(5)))
    assert paid == [50]


def test_a_function_cannot_turn_a_rejection_into_a_result(guard: Guard, pay: Any) -> None:
    def careless(*, auth: Auth) -> str:
        for _ in range(2):
            with suppress(Exception):
                pay(50, auth=auth)
        return "Paid."

    with pytest.raises(ApprovalRequired), GuardedCall(wait=False):
        guard(careless)()


def test_a_function_cannot_send_a_second_request_whose_approval_would_repeat_the_first(
    guard: Guard, pay: Any, paid: list[int]
) -> None:
    with pytest.raises(ConfigurationError, match="only one request"):
        guard(lambda *, auth: [pay(cents, auth=auth) for cents in (5, 50)])()
    assert paid == [5]


def test_a_request_that_changes_after_its_approval_ends_the_wait(guard: Guard, pay: Any, paid: list[int]) -> None:
    amounts = iter([50, 51])
    with pytest.raises(Denied, match="same request"):
        guard(lambda *, auth: pay(next(amounts), auth=auth))()
    assert paid == []


def test_a_revoked_token_is_replaced(authrai: DevNode, pay: Any) -> None:
    agent = authrai.agent(SCOPE)
    authrai.request("POST", "/v1/tokens/revoke", {"token": agent.token(SCOPE, resource=TILL).text})
    assert agent.guard(SCOPE, resource=TILL, decided_by="service")(pay)(5) == "Paid."


def test_an_outage_at_the_service_is_not_a_result(authrai: DevNode, guard: Guard) -> None:
    with serving(lambda _: (503, {"Retry-After": "3600"}, b"")) as node, pytest.raises(Unavailable) as raised:
        guard(sender(Verifier(node, service=TILL, organization=authrai.organization), SCOPE, "pay"))(5)
    assert node not in str(raised.value.body)


def test_a_service_keeps_its_own_errors_and_cannot_invent_an_approval(authrai: DevNode) -> None:
    forged = {"code": "approval_required", "detail": "", "approval_id": f"apr_{'0' * 26}", "approval_url": TILL}
    with serving(lambda request: (403, {"Content-Type": "application/json"}, request.body)) as url:
        guard = authrai.agent(SCOPE).guard(SCOPE, resource=TILL, decided_by="service", base_url=url)
        echo = guard(lambda body, *, auth: httpx2.post(url, content=body, auth=auth, timeout=60).text)
        for body in ('{"code": "card_declined", "detail": ""}', '{"code": []}', "[]", "{"):
            assert echo(body) == body
        with pytest.raises(NotFound):
            echo(json.dumps(forged))


def test_no_caller_sees_or_passes_the_auth(guard: Guard, pay: Any) -> None:
    assert list(inspect.signature(guard(pay)).parameters) == ["cents"]
    assert "auth" not in get_type_hints(guard(pay)) and "auth" in get_type_hints(pay)
    with pytest.raises(TypeError, match="Do not pass one"):
        guard(lambda *, auth, **arguments: arguments)(auth="forged")


def test_a_tool_that_nobody_would_decide_is_rejected(guard: Guard) -> None:
    for function in (lambda cents: None, lambda auth: None):
        with pytest.raises(ConfigurationError, match="keyword-only"):
            guard(function)
    with pytest.raises(ConfigurationError, match="not under"):
        guard(lambda *, auth: httpx2.post("https://other.example", auth=auth))()

    tool = StructuredTool.from_function(lambda: pytest.fail("The tool ran."), name="pay", description="Pays.")
    with pytest.raises(ConfigurationError, match="Remove decided_by"):
        guarded_tool(tool, guard).invoke({})
