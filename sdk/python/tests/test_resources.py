"""A guard names a registered resource by its identifier, and `tool_list` describes its tools."""

import enum
import uuid
from datetime import date
from decimal import Decimal
from typing import Annotated, Any, Literal

import pytest
from authrai import (
    Agent,
    ApprovalRequired,
    AuthRAI,
    AuthRAIError,
    ConfigurationError,
    Denied,
    GuardedCall,
    InvalidRequest,
    tool_list,
)
from authrai.testing import DevNode
from pydantic import BaseModel, Field
from relay import Relay
from services import sender

SCOPE = "store.refund"


def local(cents: int) -> str:
    return "Paid."


@pytest.fixture
def store() -> str:
    return f"https://{uuid.uuid4().hex}.example"


@pytest.fixture
def agent(authrai: DevNode) -> Agent:
    return authrai.agent("store.*")


@pytest.fixture(params=["agent", "service"])
def refund(request: pytest.FixtureRequest, authrai: DevNode, agent: Agent, store: str) -> Any:
    function = local if request.param == "agent" else sender(authrai.verifier(store), SCOPE, "refund")
    return agent.guard(SCOPE, resource=store, decided_by=request.param)(function)


@pytest.mark.parametrize("resource", ["Store", "store.example", "res_01j1qz4zk8e6m2v7x9c3b5n0ah", "any", "", None])
def test_a_guard_rejects_anything_but_an_identifier(agent: Agent, resource: Any) -> None:
    with pytest.raises(ConfigurationError, match="authrai resource list"):
        agent.guard(SCOPE, resource=resource)


def test_a_function_runs_only_while_its_resource_is_registered(authrai: DevNode, store: str, refund: Any) -> None:

    def assert_unknown() -> None:
        with pytest.raises(ConfigurationError, match=f"{store}|this service is not a registered") as error:
            refund(5)
        assert error.value.code == "unknown_resource"

    # Each change revokes the token that the previous call left in the cache.
    assert_unknown()
    id = authrai.resource(store, SCOPE)
    assert refund(5) == "Paid."

    authrai.request("PATCH", f"/v1/resources/{id}", {"identifier": f"{store}/moved"})
    assert_unknown()

    authrai.request("PATCH", f"/v1/resources/{id}", {"identifier": store})
    assert refund(5) == "Paid."

    authrai.request("DELETE", f"/v1/resources/{id}")
    assert_unknown()


def test_a_verifier_accepts_plain_tokens_for_an_unregistered_service_but_decides_no_call(
    authrai: DevNode, agent: Agent, store: str
) -> None:
    verifier = authrai.verifier(store)
    token = agent.token(SCOPE, resource=store)
    assert verifier.verify(token, SCOPE).token_id == token.id
    with pytest.raises(ConfigurationError, match="unknown_resource"):
        verifier.decide(token, SCOPE, "refund", {})


def test_a_guard_needs_an_organization_that_the_issuer_does_not_name(
    relay: Relay, store: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("AUTHRAI_ORGANIZATION", raising=False)
    with pytest.raises(ConfigurationError, match="Set AUTHRAI_ORGANIZATION"):
        relay.agent(SCOPE, organization=None).guard(SCOPE, resource=store)


def test_a_guard_takes_its_tenant_from_its_issuer(authrai: DevNode, relay: Relay, store: str) -> None:
    key = authrai.request("POST", "/v1/api-keys", {"name": "staging", "environment": "test"})["key"]
    staging = AuthRAI(authrai.url, key)
    staging.resources.create(identifier=store, name=f"Store {uuid.uuid4().hex}", scopes=[{"name": SCOPE}])
    created = staging.agents.create(name="staging", owner="tests", allowed_scope=[SCOPE])
    issuer = f"{authrai.url}/o/{authrai.organization}/test"
    agent = Agent(relay.url, issuer=issuer, client_id=created.id, client_secret=created.secret_key)

    agent.guard(SCOPE, resource=store)(local)(5)

    tenants = {
        request.path: (request.json["organization_id"], request.json["environment"])
        for request in relay.seen
        if request.path.startswith("/v1/")
    }
    assert tenants == {"/v1/calls": (authrai.organization, "test")}


def test_a_guard_does_not_take_its_organization_from_its_token(authrai: DevNode, relay: Relay, store: str) -> None:
    authrai.resource(store, SCOPE)
    agent = relay.agent(SCOPE, organization="org_01j1qz4zk8e6m2v7x9c3b5n0ah")
    with pytest.raises(AuthRAIError, match="organization"):
        agent.guard(SCOPE, resource=store)(local)(5)


def test_a_guard_rejects_another_organizations_issuer(authrai: DevNode, relay: Relay, store: str) -> None:
    agent = relay.agent(SCOPE, issuer=f"{authrai.url}/o/org_01j1qz4zk8e6m2v7x9c3b5n0ah/live")
    with pytest.raises(ConfigurationError, match="another organization"):
        agent.guard(SCOPE, resource=store)


class Speed(enum.Enum):
    FAST = "fast"


class Address(BaseModel):
    city: str = Field(serialization_alias="town")
    since: date = date(2020, 1, 2)


class Connection:
    pass


def test_the_listed_schema_admits_every_kind_of_argument(authrai: DevNode, agent: Agent, store: str) -> None:
    class Shop:
        @agent.guard(SCOPE, resource=store, omit=["db"])
        def ship(  # type: ignore[no-untyped-def]
            self,
            db: Connection,
            to: Address,
            fee: Annotated[Decimal, Field(alias="charge")],
            untyped,
            *speeds: Speed,
            wrap: Literal["paper", "foil"] = "paper",
            note: str | None = None,
        ) -> str:
            """Ships a parcel.

            The title omits this line.
            """
            return "Shipped."

    listed: Any = tool_list([Shop().ship])
    schema = listed[0].pop("input_schema")
    assert listed == [{"name": "ship", "scope": SCOPE, "title": "Ships a parcel"}]
    assert list(schema["properties"]) == ["to", "fee", "untyped", "speeds", "wrap", "note"]
    assert schema["required"] == ["to", "fee", "untyped", "speeds"]
    assert schema["properties"]["fee"]["type"] == "string"
    assert list(schema["$defs"]["Address"]["properties"]) == ["town", "since"]

    authrai.resource(store, SCOPE, tools=tool_list([Shop.ship]))
    assert Shop().ship(Connection(), Address(city="Oslo"), Decimal("0.10"), {"a": 1}, Speed.FAST) == "Shipped."


def test_a_call_is_rejected_once_the_code_has_drifted_from_the_list(authrai: DevNode, agent: Agent, store: str) -> None:
    guard = agent.guard(SCOPE, resource=store, tool="refund")
    id = authrai.resource(store, SCOPE, tools=tool_list([guard(local)]))
    drifted = guard(lambda cents, **more: "Paid.")
    with pytest.raises((Denied, InvalidRequest), match="currency"):
        drifted(5, currency="BTC")

    authrai.request("PATCH", f"/v1/resources/{id}", {"tools": tool_list([drifted])})
    assert drifted(5, currency="BTC") == "Paid."


def test_rules_are_checked_against_the_list(authrai: DevNode, agent: Agent, store: str) -> None:
    id = authrai.resource(store, SCOPE, tools=tool_list([agent.guard(SCOPE, resource=store)(local)]))
    rule = {"effect": "deny", "resources": [id], "tools": ["local"], "condition": "call.arguments.cent > 5"}
    with pytest.raises(InvalidRequest, match="cents"):
        authrai.request("POST", "/v1/policies", {"name": store, "rules": [rule]})


def test_an_evaluation_error_names_the_argument_and_not_the_rules_message(
    authrai: DevNode, store: str, refund: Any
) -> None:
    rule = {"effect": "deny", "tools": ["*"], "condition": "call.arguments.cents > 5", "message": "Too much."}
    policy = {"name": store, "rules": [{**rule, "resources": [authrai.resource(store, SCOPE)]}]}
    authrai.request("POST", "/v1/policies", policy)
    with pytest.raises(Denied, match="cents") as denied:
        refund("five")
    assert "Too much" not in denied.value.message


def test_a_call_waits_until_every_approval_requirement_is_met(authrai: DevNode, store: str, refund: Any) -> None:
    rule = {"effect": "require_approval", "resources": [authrai.resource(store, SCOPE)], "tools": ["*"]}
    rules = [rule, {**rule, "approvers": {"groups": ["finance"]}}]
    authrai.request("POST", "/v1/policies", {"name": store, "rules": rules})
    call = GuardedCall(wait=False)
    with pytest.raises(ApprovalRequired) as first, call:
        refund(5)

    authrai.approve(first.value.approval_id)
    with pytest.raises(ApprovalRequired) as second, call:
        refund(5)
    assert second.value.approval_id == first.value.approval_id


def test_a_list_that_no_resource_could_have_is_rejected(agent: Agent, store: str) -> None:
    refund = agent.guard(SCOPE, resource=store)(local)
    mistakes: dict[str, list[object]] = {
        "local has no guard": [local],
        "Two tools are named local": [refund, refund],
        "one resource at a time": [refund, agent.guard(SCOPE, resource="https://other.example")(local)],
        "exactly one scope": [agent.guard("store.read store.write", resource=store)(local)],
    }
    for message, tools in mistakes.items():
        with pytest.raises(ConfigurationError, match=message):
            tool_list(tools)
