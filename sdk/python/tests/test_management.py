"""`AuthRAI` and `AsyncAuthRAI` against a real node: arguments, responses, pages, retries and approvals."""

import asyncio
import inspect
import json
import re
import uuid
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta, timezone
from pathlib import Path
from typing import Any

import httpx2
import pytest
from authrai import (
    ApprovalRequired,
    AsyncAuthRAI,
    AuthRAI,
    AuthRAIError,
    ConfigurationError,
    Denied,
    NotFound,
    Unavailable,
)
from authrai.management import AsyncListing, Listing
from authrai.testing import DevNode
from clocked import ClockedNode
from relay import NOBODY, Relay, Reply, Seen, serving, until

DOCUMENT = json.loads((Path(__file__).parents[3] / "docs/reference/openapi.json").read_text("utf-8"))


@pytest.fixture
def client(authrai: DevNode) -> AuthRAI:
    return AuthRAI(authrai.url, authrai.api_key)


@pytest.fixture
def relayed(authrai: DevNode, relay: Relay) -> AuthRAI:
    return AuthRAI(relay.url, authrai.api_key)


@pytest.fixture
def name() -> str:
    return f"n{uuid.uuid4().hex}"


def methods_of(resources: dict[str, object]) -> list[Any]:
    members = (member for resource in resources.values() for member in inspect.getmembers(resource))
    return [method for name, method in members if not name.startswith("_")]


def ids_of(method: Any) -> list[str]:
    return ["ID" for it in inspect.signature(method).parameters.values() if it.kind is it.POSITIONAL_OR_KEYWORD]


async def finish(result: Any) -> Any:
    result = result.page() if isinstance(result, Listing | AsyncListing) else result
    return await result if inspect.isawaitable(result) else result


@pytest.mark.parametrize("kind", [AuthRAI, AsyncAuthRAI])
def test_each_openapi_route_has_exactly_one_method(kind: type[AuthRAI]) -> None:
    seen = []

    def record(request: Seen) -> Reply:
        seen.append((request.method, request.path))
        return 404, {}, b'{"code": "not_found", "request_id": "1"}'

    with serving(record) as url:
        for method in methods_of(vars(kind(url, "key"))):
            with pytest.raises(NotFound):
                asyncio.run(finish(method(*ids_of(method))))
    of_other_clients = re.compile(r"/oauth/|/\.well-known/(?!audit-keys)|/v1/calls|/v1/upstream-tokens")
    paths = {path: item for path, item in DOCUMENT["paths"].items() if not of_other_clients.match(path)}
    routes = [(verb.upper(), re.sub("{.+?}", "ID", path)) for path, item in paths.items() for verb in item]
    assert sorted(seen) == sorted(routes)


def test_each_read_without_an_id_returns_a_response_that_fits_its_model(authrai: DevNode, client: AuthRAI) -> None:
    operator = AuthRAI(authrai.url, authrai.operator_key)
    resources = vars(client) | {"cluster": operator.cluster, "organizations": operator.organizations}
    del resources["me"]
    reads = methods_of(resources)
    for read in (it for it in reads if re.match("get(?!_consistency|_proof)|list", it.__name__) and not ids_of(it)):
        response = asyncio.run(finish(read()))
        # A checkpoint and the audit keys are plain text.
        assert isinstance(response, str) or response.model_extra == {}, read


def test_an_update_keeps_what_is_absent_and_clears_what_is_none(client: AuthRAI, name: str) -> None:
    agent = client.agents.create(name=name, owner=name, description="kept", framework="cleared")
    updated = client.agents.update(agent.id, framework=None)
    assert (updated.description, updated.framework) == ("kept", None)


def test_a_model_that_was_read_can_be_sent_back(client: AuthRAI, name: str) -> None:
    policy = client.policies.create(name=name, rules=[{"effect": "allow", "scopes": [name], "max_ttl": 60}])
    rules: Any = [*policy.rules, {"effect": "deny", "scopes": [f"{name}.write"]}]
    assert client.policies.update(policy.id, rules=rules).rules[0] == policy.rules[0]


@pytest.mark.parametrize("id", ["", ".", "..", None])
def test_an_id_that_would_change_the_route_is_rejected(relayed: AuthRAI, relay: Relay, id: Any) -> None:
    with pytest.raises(ConfigurationError, match="identity_id must be an id"):
        relayed.agents.remove_identity("agent", id)
    assert not relay.seen


def test_an_id_is_escaped(relayed: AuthRAI, relay: Relay) -> None:
    with pytest.raises(NotFound):
        relayed.agents.get("../settings?a#%2e")
    assert relay.seen[0].path == "/v1/agents/..%2Fsettings%3Fa%23%252e"


def test_a_list_fetches_pages_on_demand(authrai: DevNode, relayed: AuthRAI, relay: Relay) -> None:
    region = {"region": f"{uuid.uuid4()} &ü"}
    ids = [
        authrai.request("POST", "/v1/agents", {"name": f"{n}", "owner": "pages", "metadata": region})["id"]
        for n in range(6)
    ]
    listing = relayed.agents.list(metadata=region, limit=2, offset=1)
    agents = iter(listing)
    assert not relay.seen
    assert [next(agents).id, next(agents).id] == [ids[4], ids[3]] and len(relay.seen) == 1
    assert [agent.id for agent in agents] == ids[2::-1] and len(relay.seen) == 3
    assert listing.page().total == 6

    async def read() -> list[str]:
        return [it.id async for it in AsyncAuthRAI(authrai.url, authrai.api_key).agents.list(metadata=region, limit=4)]

    assert asyncio.run(read()) == ids[::-1]


def test_a_list_continues_through_empty_pages(authrai: DevNode, relayed: AuthRAI, relay: Relay, name: str) -> None:
    """A search returns such pages, but a real one takes a very long log."""

    def emptied(request: Seen) -> Reply:
        reply = relay.forward(request)
        assert reply
        page = json.loads(reply[2])
        assert page["has_more"]
        return 200, {}, json.dumps({**page, "data": []}).encode()

    async def read() -> list[str]:
        return [agent.id async for agent in AsyncAuthRAI(relay.url, authrai.api_key).agents.list(owner=name, limit=1)]

    ids = [authrai.request("POST", "/v1/agents", {"name": f"{name}-{n}", "owner": name})["id"] for n in range(3)]
    relay.faults = [emptied, emptied]
    assert [agent.id for agent in relayed.agents.list(owner=name, limit=1)] == ids[:1]
    relay.faults = [emptied, emptied]
    assert asyncio.run(read()) == ids[:1]


def test_a_time_can_be_a_datetime(client: AuthRAI, name: str) -> None:
    agent = client.agents.create(name=name, owner=name)
    now, hour = datetime.now(timezone(timedelta(hours=2))), timedelta(hours=1)
    assert [it.event for it in client.audit.list(agent_id=agent.id, from_=now - hour)] == ["agent.created"]
    assert not list(client.audit.list(agent_id=agent.id, from_=now + hour))


def test_search_and_statistics_name_what_they_find(client: AuthRAI, name: str) -> None:
    agent = client.agents.create(name=name, owner=name)
    token = client.tokens.issue(agent_id=agent.id, scope=[name])
    assert [it.id for it in client.search.find(q=name, kind="agent").data] == [agent.id]
    assert client.search.find_secret(q=f"Bearer {token.token}").data[0].id == token.token_id
    stats = client.stats.get(agent_id=agent.id, group_by="agent")
    assert [(stats.names[group.key], group.issued) for group in stats.groups] == [(name, 1)]


def test_secrets_in_a_response_are_not_printed(authrai: DevNode, client: AuthRAI, name: str) -> None:
    agent = client.agents.create(name=name, owner=name)
    key = client.api_keys.create(name=name, environment="test")
    token = client.tokens.issue(agent_id=agent.id, scope=[name])
    person = client.people.create(name=name, roles=["member"])
    operator = AuthRAI(authrai.url, authrai.operator_key).cluster.create_operator_key(name=name)
    printed = "".join(f"{it} {it!r}" for it in (agent, key, token, person, operator, vars(client)))
    assert agent.id in printed
    for secret in (agent.secret_key, key.key, token.token, person.sign_in_url, operator.key, authrai.api_key):
        assert secret and len(secret) > 30 and secret not in printed


def test_unknown_fields_are_kept_and_a_malformed_response_reveals_no_secret(relayed: AuthRAI, relay: Relay) -> None:
    def changed(**fields: Any) -> Any:
        def respond(request: Seen) -> Reply:
            status, _, body = relay.forward(request) or (0, {}, b"")
            return status, {}, json.dumps(json.loads(body) | fields).encode()

        return respond

    relay.faults = [changed(status="dormant", colour="red"), changed(owner=None)]
    agent: Any = relayed.agents.create(name="newer", owner="newer")
    assert (agent.status, agent.colour) == ("dormant", "red")
    with pytest.raises(AuthRAIError, match="owner") as raised:
        relayed.agents.create(name="wrong", owner="wrong")
    assert "sk_" not in str(raised.value) and raised.value.__context__ is None


def test_a_create_runs_once_despite_a_lost_response_or_a_reused_key(relayed: AuthRAI, relay: Relay, name: str) -> None:
    relay.faults = [relay.drop_response]
    relayed.agents.create(name="lost", owner=name)
    first, again = (relayed.agents.create(name="keyed", owner=name, idempotency_key=name) for _ in range(2))
    assert first == again
    assert [agent.name for agent in relayed.agents.list(owner=name)] == ["keyed", "lost"]


def test_a_write_with_an_unknown_outcome_is_retried_only_if_that_is_safe(authrai: DevNode, relay: Relay) -> None:
    operator = AuthRAI([NOBODY, relay.url], authrai.operator_key)
    overloaded: Reply = 503, {}, b'{"code": "overloaded", "request_id": "1"}'
    relay.faults = [lambda _: overloaded, relay.drop_response, relay.drop_response]
    with pytest.raises(Unavailable, match="not safe to retry") as raised:
        operator.cluster.rotate_signing_key()
    assert (raised.value.code, len(relay.seen)) == ("outcome_unknown", 2)
    assert operator.cluster.raise_version().version and len(relay.seen) == 4


def hurried(relay: Relay, request: Seen) -> Reply:
    """Shortens the polling interval for a pending token."""
    status, headers, body = relay.forward(request) or (0, {}, b"")
    return status, headers | {"retry-after": "0.05"}, body


def test_a_pending_token_is_an_error_unless_the_caller_waits(
    authrai: DevNode, relayed: AuthRAI, relay: Relay, name: str
) -> None:
    authrai.require_approval(f"{name}.*")
    agent_id = authrai.agent_env()["AUTHRAI_CLIENT_ID"]
    relay.faults = [lambda request: hurried(relay, request)] * 10_000

    def decided(scope: str, decide: Any) -> Any:
        with pytest.raises(ApprovalRequired) as pending:
            relayed.tokens.issue(agent_id=agent_id, scope=[scope])
        sent = len(relay.seen)
        with ThreadPoolExecutor() as pool:
            token = pool.submit(
                relayed.tokens.issue, agent_id=agent_id, scope=[scope], wait=True, idempotency_key=scope
            )
            until(lambda: len(relay.seen) > sent + 2 or token.done())
            decide(pending.value.approval_id)
        return token.result()

    token = decided(f"{name}.yes", authrai.approve)
    assert (
        relayed.tokens.issue(agent_id=agent_id, scope=[f"{name}.yes"], wait=True, idempotency_key=f"{name}.yes")
        == token
    )
    with pytest.raises(Denied):
        decided(f"{name}.no", authrai.deny)


def test_the_wait_ends_when_the_approval_expires(clocked: ClockedNode) -> None:
    clocked.require_approval("wire")
    agent = AuthRAI(clocked.url, clocked.api_key).agents.create(name="waits", owner="tests")
    relay = Relay(clocked)

    def expire(request: Seen) -> Reply:
        pending = hurried(relay, request)
        clocked.advance(3601)
        return pending

    relay.faults = [expire]
    with serving(relay) as url, pytest.raises(Denied, match="approval_expired"):
        AuthRAI(url, clocked.api_key).tokens.issue(agent_id=agent.id, scope=["wire"], wait=True)


def test_forward_auth_sends_the_token_instead_of_the_key(client: AuthRAI, name: str) -> None:
    agent = client.agents.create(name=name, owner=name)
    token = client.tokens.issue(agent_id=agent.id, scope=[name], target_service="shop").token
    assert client.tokens.forward_auth(token, target="shop")["X-AuthRAI-Agent"] == agent.id
    client.tokens.revoke(token=token)
    with pytest.raises(AuthRAIError) as raised:
        client.tokens.forward_auth(token, target="shop")
    assert raised.value.status == 401 and not isinstance(raised.value, ConfigurationError)


def test_a_person_uses_their_own_routes_with_a_cookie(authrai: DevNode, client: AuthRAI, name: str) -> None:
    person = client.people.create(name=name, roles=["member"])
    form = {"secret": person.sign_in_url}
    signed_in = httpx2.post(f"{authrai.url}/sign-in/link", data=form, headers={"Origin": authrai.url}, trust_env=False)
    me = AuthRAI(authrai.url, cookie=signed_in.headers.get_list("Set-Cookie")[0].partition(";")[0]).me
    assert me.get().id == person.id
    assert me.delete_session(me.list_sessions().page().data[0].id).deleted


def test_a_client_needs_a_key(authrai: DevNode, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(ConfigurationError, match="api_key"):
        AuthRAI(authrai.url, None)
    monkeypatch.setenv("AUTHRAI_URL", f"{NOBODY},{authrai.url}")
    monkeypatch.setenv("AUTHRAI_KEY", "")
    with pytest.raises(ConfigurationError, match="AUTHRAI_KEY"):
        AuthRAI.from_env()
    monkeypatch.setenv("AUTHRAI_KEY", authrai.api_key)
    assert AuthRAI.from_env().session.get().organization_id == authrai.organization
