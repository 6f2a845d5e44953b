"""The guard without a framework."""

import asyncio
import enum
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import date
from decimal import Decimal
from typing import Annotated, Any

import pytest
from authrai import (
    Agent,
    ApprovalRequired,
    ConfigurationError,
    Denied,
    GuardedCall,
    InvalidRequest,
    RateLimited,
)
from authrai.testing import DevNode
from pydantic import BaseModel, Field, PlainSerializer, SecretStr
from relay import Relay
from services import sender

BANK = "https://bank.guard.example"
VAULT = "https://vault.guard.example"
"""Every call here needs approval."""


@pytest.fixture(scope="module", autouse=True)
def resources(authrai: DevNode) -> None:
    authrai.resource(BANK, "guard.fee guard.mail guard.pay guard.spend other.pay", name="Guard bank")
    authrai.resource(VAULT, "guard.ask guard.twice", name="Guard vault")


@pytest.fixture(scope="module")
def agent(authrai: DevNode) -> Agent:
    rules = [
        {"effect": "require_approval", "resources": ["Guard vault"], "tools": ["*"]},
        {"effect": "require_approval", "scopes": ["guard.twice"]},
        {"effect": "deny", "resources": ["Guard bank"], "tools": ["charge"], "condition": "call.arguments.fee > 0.5"},
    ]
    authrai.request("POST", "/v1/policies", {"name": "Guards", "rules": rules})
    return authrai.agent("guard.*")


def pay(cents: int, to: str = "ada") -> str:
    return "Paid."


def decided(relay: Relay, field: str) -> list[Any]:
    calls = [request.json for request in relay.seen if request.path == "/v1/calls"]
    return [call.get(field) for call in calls if "rejected" not in call]


@pytest.fixture(params=["agent", "service"])
def asking(request: pytest.FixtureRequest, agent: Agent, authrai: DevNode) -> Any:
    """A new agent's function that needs approval, whoever decides its calls."""
    function = pay if request.param == "agent" else sender(authrai.verifier(VAULT), "guard.ask", "pay")
    return authrai.agent("guard.ask").guard("guard.ask", resource=VAULT, decided_by=request.param)(function)


class Speed(enum.Enum):
    FAST = "fast"


class Address(BaseModel):
    city: str
    since: date = date(2020, 1, 2)


def test_the_reviewer_sees_every_kind_of_argument(relay: Relay) -> None:
    agent = relay.agent("guard.pay")

    class Shop:
        @agent.guard("guard.pay", resource=BANK, omit=["db"])
        async def ship(self, db: object, to: Address, /, *rest: Any, **more: Any) -> None: ...

    asyncio.run(Shop().ship(object(), Address(city="Oslo"), Speed.FAST, 5.0, fee=Decimal("0.10"), rate=0.1))
    expected = {"to": {"city": "Oslo", "since": "2020-01-02"}, "rest": ["fast", 5], "fee": "0.10", "rate": 0.1}
    assert decided(relay, "arguments") == [expected]


class Account(BaseModel):
    iban: SecretStr | None = None
    owner: str = Field("ada", exclude=True)
    cents: Annotated[int, PlainSerializer(lambda cents: cents // 100)] = 0


class Private(BaseModel):
    _owner: str = "ada"

    def of(self, owner: str) -> "Private":
        self._owner = owner
        return self


UNSEEN = {
    "object": object(),
    "not a number": float("nan"),
    "secret": SecretStr("DE01"),
    "nested secret": [Account.model_validate({"iban": "DE01"})],
    "excluded": Account(owner="eve"),
    "rounded": Account.model_validate({"cents": 199}),
    "private": Private().of("eve"),
    "set": {"ada", "eve"},
    "iterator": iter(["eve"]),
    "colliding keys": {1: "eve", "1": "ada"},
}


@pytest.mark.parametrize("to", UNSEEN.values(), ids=list(UNSEEN))
def test_an_argument_that_a_reviewer_cannot_see_stops_the_call(agent: Agent, to: object) -> None:
    with pytest.raises(InvalidRequest):
        agent.guard("guard.pay", resource=BANK, tool="pay")(lambda to: pytest.fail("The function ran."))(to)


def test_a_condition_can_compare_a_fraction(agent: Agent) -> None:
    charge = agent.guard("guard.fee", resource=BANK, tool="charge")(lambda fee: fee)
    assert [charge(0.25), charge(0.0)] == [0.25, 0]
    with pytest.raises(Denied):
        charge(0.75)


def test_a_denied_function_does_not_run(agent: Agent) -> None:
    with pytest.raises(Denied):
        agent.guard("other.pay", resource=BANK, tool="pay")(lambda: pytest.fail("The function ran."))()


def test_an_approval_counts_only_for_the_same_id_and_arguments(asking: Any, authrai: DevNode) -> None:
    with pytest.raises(ApprovalRequired) as pending, GuardedCall("order-8", wait=False):
        asking(5)
    authrai.approve(pending.value.approval_id)
    for id, cents in [("order-9", 5), ("order-8", 6)]:
        with pytest.raises(ApprovalRequired), GuardedCall(id, wait=False):
            asking(cents)
    with GuardedCall("order-8", wait=False):
        assert asking(5) == "Paid."


def test_a_call_id_identifies_one_action_and_can_be_any_string(relay: Relay) -> None:
    guarded = relay.agent("guard.pay").guard("guard.pay", resource=BANK)(pay)
    with GuardedCall("ü\r\n" * 1000) as call:
        for cents in (5, 6, 5):
            guarded(cents)
    first, other, retried = decided(relay, "call_id")
    assert first == retried == call.id == GuardedCall("ü\r\n" * 1000).id != other
    assert call.id.isalnum()


@pytest.mark.parametrize("is_async", [False, True])
def test_a_function_does_not_run_if_its_arguments_change_while_it_waits(
    agent: Agent, monkeypatch: pytest.MonkeyPatch, is_async: bool
) -> None:
    def mail(to: list[str]) -> None: ...

    async def amail(to: list[str]) -> None: ...

    name, to = "_aadmit" if is_async else "_admit", ["ada"]
    ask = getattr(Agent, name)

    def change_and_ask(*args: Any, **kwargs: Any) -> Any:
        to.append("eve")
        return ask(*args, **kwargs)

    monkeypatch.setattr(Agent, name, change_and_ask)
    guard = agent.guard("guard.mail", resource=BANK)
    with pytest.raises(InvalidRequest, match="changed while"):
        asyncio.run(guard(amail)(to)) if is_async else guard(mail)(to)


def test_no_unreviewed_data_reaches_a_function(relay: Relay) -> None:
    agent = relay.agent("guard.pay")
    omitting = agent.guard("guard.pay", resource=BANK, omit=["to"])(pay)
    omitting(5)
    with pytest.raises(InvalidRequest, match="no reviewer would see"):
        omitting(5, "eve")
    book = agent.guard("guard.pay", resource=BANK, tool="book")(lambda cls: None)
    book("first")
    assert decided(relay, "arguments") == [{"cents": 5}, {"cls": "first"}]


def test_a_generator_cannot_be_guarded(agent: Agent) -> None:
    with pytest.raises(ConfigurationError, match="generator"):
        agent.guard("guard.pay", resource=BANK)(lambda: (yield))


@pytest.mark.parametrize("name", ["local", "alocal", "afailing"])
def test_one_approval_runs_a_function_once(agent: Agent, authrai: DevNode, name: str) -> None:
    runs = []

    def local() -> None:
        runs.append(name)

    async def alocal() -> None:
        local()

    async def afailing() -> None:
        local()
        raise OSError

    guarded = agent.guard("guard.ask", resource=VAULT)(locals()[name])

    def attempt(_: int) -> str | None:
        with suppress(ApprovalRequired, OSError), GuardedCall("once", wait=False) as call:
            if coroutine := guarded():
                asyncio.run(coroutine)
        return call.approval_id

    authrai.approve(str(attempt(0)))
    with ThreadPoolExecutor(5) as threads:
        list(threads.map(attempt, range(5)))
    assert runs == [name]


def events(authrai: DevNode, agent: Agent, event: str) -> list[Any]:
    return list(authrai.request("GET", f"/v1/audit?agent_id={agent.id}&event={event}")["data"])


def test_calls_share_the_agents_cached_token(authrai: DevNode) -> None:
    agent = authrai.agent("guard.pay")
    mail = agent.guard("guard.pay", resource=BANK, tool="mail")(lambda body: len(body))
    assert [mail("x" * size) for size in (1, 500_000)] == [1, 500_000]
    agent.revoke(agent.token("guard.pay", resource=BANK).text)
    assert mail("") == 0
    assert [it["data"]["tool"] for it in events(authrai, agent, "call.allowed")] == ["mail"] * 3
    assert len(events(authrai, agent, "token.issued")) == 2


def test_a_cached_token_that_was_revoked_elsewhere_is_replaced(authrai: DevNode) -> None:
    agent = authrai.agent("guard.pay")
    authrai.request("POST", "/v1/tokens/revoke", {"token": agent.token("guard.pay", resource=BANK).text})
    assert agent.guard("guard.pay", resource=BANK, tool="ping")(lambda: "ran")() == "ran"


def test_a_waiting_call_asks_for_each_approval_once(agent: Agent, authrai: DevNode, relay: Relay) -> None:
    """The first approval is for the access token, and the second for the call."""
    announced = []

    def approve(approval: ApprovalRequired) -> None:
        announced.append(approval.approval_id)
        authrai.approve(approval.approval_id)

    waiting = relay.agent("guard.twice", on_approval=approve)
    assert waiting.guard("guard.twice", resource=VAULT, tool="wipe")(lambda: "ran")() == "ran"
    assert [it.json.get("approval_id") for it in relay.seen if it.path == "/v1/calls"] == [None, announced[1]]
    assert len(set(announced)) == len(announced) == 2


def test_a_denial_has_the_reviewers_reason_and_no_advice(asking: Any, authrai: DevNode) -> None:
    call = GuardedCall(wait=False)
    with pytest.raises(ApprovalRequired) as pending, call:
        asking(5)
    authrai.deny(pending.value.approval_id, "Schon zurückgezahlt")
    with pytest.raises(Denied) as denied, call:
        asking(5)
    assert denied.value.message == 'A reviewer denied this request: "Schon zurückgezahlt"'


@pytest.mark.usefixtures("agent")
@pytest.mark.parametrize("decided_by", ["agent", "service"])
def test_a_denied_call_without_an_id_does_not_ask_again(authrai: DevNode, relay: Relay, decided_by: Any) -> None:
    asked = []

    def deny(approval: ApprovalRequired) -> None:
        asked.append(approval)
        authrai.deny(approval.approval_id, "Never")

    guard = relay.agent("guard.ask", on_approval=deny).guard("guard.ask", resource=VAULT, decided_by=decided_by)
    guarded = guard(pay if decided_by == "agent" else sender(authrai.verifier(VAULT), "guard.ask", "pay"))
    for _ in range(2):
        with pytest.raises(Denied, match="Never"):
            guarded(5)
    assert len(asked) == 1


def test_a_waiting_call_fails_if_its_budget_is_spent_meanwhile(authrai: DevNode, relay: Relay) -> None:
    def spend_and_approve(approval: ApprovalRequired) -> None:
        spend(1)
        authrai.approve(approval.approval_id)

    agent = relay.agent("guard.spend", on_approval=spend_and_approve)
    own = {"agents": [agent.id], "tools": ["spend"], "resources": ["Guard bank"]}
    rules = [
        {**own, "effect": "require_approval", "condition": "call.arguments.cents > 1"},
        {**own, "effect": "throttle", "name": "once", "per": "agent", "limit": 1, "window_seconds": 86400},
    ]
    authrai.request("POST", "/v1/policies", {"name": "Once a day", "rules": rules})
    spend = agent.guard("guard.spend", resource=BANK, tool="spend")(lambda cents: None)
    with pytest.raises(RateLimited, match="once has 0 left"):
        spend(2)
