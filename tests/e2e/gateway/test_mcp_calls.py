"""How the gateway has MCP calls decided: tokens, scopes, rules, budgets and approvals."""

import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from support.gateway.gateways import LEGACY, MODERN, Client, approval_id, eventually, message, review, tool_text
from support.gateway.payments import protected
from support.people.consent import connect, new_host, oauth

LARGE = {"cents": 20000, "note": "Ünïcode, and long. " * 200}


@pytest.fixture(scope="module")
def pay(node, tmp_path_factory):
    with protected(node, tmp_path_factory.mktemp("gateway")) as pay:
        yield pay


@pytest.fixture(autouse=True)
def upstream(pay):
    pay.upstream.reset()
    return pay.upstream


@pytest.fixture
def agent(pay):
    return pay.node.agent()["id"]


@pytest.fixture
def client(pay, agent):
    return pay.client(agent_id=agent)


@pytest.fixture
def rule(pay):
    """Returns a function that adds a rule for this test."""
    policies = []
    yield lambda **rule: policies.append(pay.node.post("/v1/policies", {"name": "More", "rules": [rule]}, 201))
    for policy in policies:
        pay.node.call("DELETE", f"/v1/policies/{policy['id']}")


def hold(client, tool="refund", arguments=LARGE, **options):
    """Makes a call that needs approval, and returns the approval's ID."""
    return approval_id(tool_text(client.call(tool, arguments, **options), is_error=True))


def approved(pay, client, *call, **options):
    approval = hold(client, *call, **options)
    review(pay.node, approval)
    return approval


def test_only_a_live_token_for_this_resource_is_accepted(pay, agent, upstream):
    revoked = pay.gateway.token(pay.url)
    tool_text(Client(pay.url, revoked).call("tag"))
    pay.node.post("/v1/tokens/revoke", {"token": revoked}, 200)
    other = pay.node.organization("other")
    tokens = {
        "for any resource": pay.node.token(agent, scope=["pay.read"], target_service="any")["token"],
        "for another upstream": pay.gateway.token(pay.docs_url),
        "for a prefix": pay.gateway.token(pay.gateway.url, ["pay.read"]),
        "from another organization": other.token(other.agent()["id"], scope=["pay.read"], target_service=pay.url)[
            "token"
        ],
        "revoked": revoked,
        "an API key": pay.node.api_key,
    }
    for name, token in tokens.items():
        client = Client(pay.url, token)
        for response in (client.initialize(), client.request("tools/list"), client.call("lookup")):
            assert response.status_code == 401, name
            assert 'error="invalid_token"' in response.headers["WWW-Authenticate"], name
    assert len(upstream.requests) == 1


AFTER_REVOCATION = {
    "a call": lambda client: client.call("lookup"),
    "an invalid call": lambda client: client.call("lookup", {"unlisted": 1}),
    "an unknown tool": lambda client: client.call("unknown"),
    "a resume": lambda client: client.resume("apr_1"),
    "the tool list": lambda client: client.request("tools/list"),
    "a ping": lambda client: client.request("ping"),
    "a handshake": lambda client: client.initialize(),
    "a dropped notification": lambda client: client.request("notifications/roots/list_changed"),
    "a stream": lambda client: client.send("GET"),
    "the end of the session": lambda client: client.send("DELETE"),
}


@pytest.mark.parametrize("name", AFTER_REVOCATION)
def test_the_first_request_after_a_revocation_is_a_401(pay, client, upstream, name):
    pay.in_session(client)
    pay.node.post("/v1/tokens/revoke", {"token": client.token}, 200)
    assert AFTER_REVOCATION[name](client).status_code == 401
    assert not upstream.requests


def test_a_missing_scope_is_a_step_up_challenge_that_keeps_the_held_scopes(pay, agent, upstream):
    reader = pay.in_session(pay.client(agent_id=agent, scope=["pay.read"]))
    response = reader.call("refund", {"cents": 1})
    challenge = response.headers["WWW-Authenticate"]
    assert response.status_code == 403 and 'error="insufficient_scope"' in challenge
    assert not upstream.requests
    scope = re.search(r'\bscope="([^"]*)"', challenge).group(1).split()
    assert scope == ["pay.read", "pay.write"]
    reader.token = pay.gateway.token(pay.url, scope, agent)
    assert tool_text(reader.call("refund", {"cents": 1})) == "ran refund"


def test_only_the_allowed_call_runs_and_both_are_audited(pay, agent, client, upstream):
    text = tool_text(client.call("lookup", {"uid": "secret"}), is_error=True)
    assert text == "The call was denied and has not run. That record is private."
    tool_text(client.call("lookup", {"uid": "public"}))
    assert upstream.calls() == [("lookup", {"uid": "public"})]

    def audited():
        events = pay.node.call("GET", f"/v1/audit?agent_id={agent}&tool=lookup").json()["data"]
        return sorted(it["event"] for it in events)

    eventually(lambda: audited() == ["call.allowed", "call.denied"], audited)


def test_padding_does_not_hide_an_argument_from_a_rule(client, upstream):
    assert "denied" in tool_text(client.call("lookup", {"uid": "secret", "kind": "x" * 100_000}), is_error=True)
    assert not upstream.requests


def test_concurrent_calls_cannot_exceed_a_budget(pay, client, upstream, rule):
    budget = {"name": "daily", "per": "agent", "cost": "call.arguments.cents", "limit": 1000, "window_seconds": 86400}
    rule(effect="throttle", tools=["refund"], resources=["pay"], **budget)
    with ThreadPoolExecutor(6) as pool:
        responses = list(pool.map(lambda _: client.call("refund", {"cents": 300}), range(6)))
    assert sum("exceeds a budget and has not run" in it.text for it in responses) == 3
    assert "daily has 100 left" in tool_text(client.call("refund", {"cents": 101}), is_error=True)
    assert upstream.calls() == [("refund", {"cents": 300})] * 3


@pytest.mark.parametrize("version", [LEGACY, MODERN])
def test_a_pending_call_returns_a_link_and_runs_once_when_resumed(pay, upstream, version):
    client = pay.client(version)
    text = tool_text(client.call("refund", LARGE), is_error=True)
    approval = approval_id(text)
    assert text.startswith("The call has not run") and f"{pay.node.url}/approvals/{approval}" in text
    assert f'authrai_resume with {{"approval_id": "{approval}"}}' in text
    review(pay.node, approval)
    assert not upstream.requests
    assert tool_text(client.resume(approval)) == "ran refund"
    assert "already used" in tool_text(client.resume(approval), is_error=True)
    assert upstream.calls() == [("refund", LARGE)]


def test_repeating_exactly_the_approved_call_runs_it_once(pay, client, upstream):
    approval = hold(client)
    assert hold(client) == approval
    review(pay.node, approval)
    assert hold(client, "refund", LARGE | {"cents": 20001}) != approval
    assert tool_text(client.call("refund", LARGE)) == "ran refund"
    assert hold(client) != approval
    assert "already used" in tool_text(client.resume(approval), is_error=True)
    assert upstream.calls() == [("refund", LARGE)]


def test_racing_resumes_and_repeats_on_two_replicas_run_the_call_once(pay, client, upstream):
    approval = approved(pay, client)
    with pay.replica() as move, ThreadPoolExecutor(8) as pool:
        clients = [client, move(client)] * 2
        sent = [pool.submit(it.resume, approval) for it in clients]
        sent += [pool.submit(it.call, "refund", LARGE) for it in clients]
        assert sum("ran refund" in it.result().text for it in sent) == 1
    assert upstream.calls() == [("refund", LARGE)]


def test_a_resumed_call_has_its_own_mirrored_headers(pay, upstream, rule):
    rule(effect="require_approval", tools=["query"])
    client = pay.client(MODERN)
    tool_text(client.resume(approved(pay, client, "query", {"region": "eu"}, headers={"Mcp-Param-Region": "eu"})))
    names = ("Mcp-Method", "Mcp-Name", "Mcp-Param-Region")
    sent = [[request.headers[name] for name in names] for request in upstream.requests]
    assert sent == [["server/discover", None, None], ["tools/call", "query", "eu"]]


def test_a_request_that_has_waited_is_never_forwarded(pay, client, upstream):
    approval = hold(client)
    with pay.replica_behind_relay() as (move, relay), ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(move(client).resume, approval)
        # A second lookup shows that the first found the approval pending.
        eventually(lambda: sum(approval in it.path for it in relay.requests) > 1, lambda: relay.requests)
        review(pay.node, approval)
        assert "approved, but has not run yet" in tool_text(waiting.result(), is_error=True)
    assert not upstream.requests
    assert tool_text(client.resume(approval)) == "ran refund"


@pytest.mark.nightly
def test_a_resume_stops_waiting_and_repeats_the_link(client, upstream):
    approval = hold(client)
    assert approval_id(tool_text(client.resume(approval), is_error=True)) == approval
    assert not upstream.requests


@pytest.mark.parametrize("was_approved", [False, True])
def test_a_call_that_a_reviewer_denied_never_runs(pay, client, upstream, was_approved):
    approval = approved(pay, client) if was_approved else hold(client)
    review(pay.node, approval, "deny", reason="Never paid")
    for response in (client.resume(approval), client.call("refund", LARGE)):
        text = tool_text(response, is_error=True)
        assert text.startswith("The call was denied") and text.endswith('"Never paid"')
    assert upstream.methods() == ["ping"]


def test_only_the_caller_can_resume_its_call_and_only_unchanged(pay, agent, client, upstream):
    approval = approved(pay, client)
    for other in (pay.client(), pay.client(url=pay.docs_url, agent_id=agent)):
        assert "no held call" in tool_text(other.resume(approval), is_error=True)
    for wrong in ("", "..", "../session", f"{approval}?x", f"x/../{approval}", approval[:-1]):
        assert "no held call" in tool_text(client.resume(wrong), is_error=True), wrong
    for arguments in ({}, {"approval_id": 1}, {"approval_id": approval, "cents": 1}):
        assert "only argument" in tool_text(client.call("authrai_resume", arguments), is_error=True)
    assert not upstream.requests
    tool_text(client.resume(approval))


def test_a_resumed_call_is_decided_again(pay, client, upstream, rule):
    approval = approved(pay, client)
    rule(effect="deny", tools=["refund"], message="Refunds are paused.")
    assert "Refunds are paused." in tool_text(client.resume(approval), is_error=True)
    assert upstream.methods() == ["ping"]


def test_a_call_that_was_held_past_the_gateway_is_validated_when_resumed(pay, client, upstream):
    call = {"tool": "refund", "arguments": {"cents": 20000, "notify": "yes"}, "attempt_id": "a" * 16}
    tenant = {it: pay.node.get("/v1/session")[it] for it in ("organization_id", "environment")}
    body = call | tenant | {"target_service": pay.url, "required_scope": ["pay.write"]}
    approval = pay.node.call("POST", "/v1/calls", client.token, json=body).json()["approval_id"]
    review(pay.node, approval)
    assert "arguments/notify" in tool_text(client.resume(approval), is_error=True)
    assert not upstream.requests


@pytest.mark.parametrize(("method", "name"), [("resources/read", "uri"), ("prompts/get", "name")])
def test_reading_a_resource_or_prompt_is_decided_as_a_call(pay, upstream, rule, method, name):
    client = pay.client(url=pay.docs_url)
    rule(effect="deny", tools=[method], condition=f"call.arguments.{name} == 'secret'", message="Private.")
    assert message(client.request(method, {name: "secret"}))["error"]["message"].endswith("has not run. Private.")
    assert "result" in message(client.request(method, {name: "public"}))
    assert [it.json["params"] for it in upstream.requests] == [{name: "public"}]


def test_a_held_read_runs_when_it_is_repeated(pay, upstream, rule):
    rule(effect="require_approval", tools=["resources/read"])
    client = pay.client(url=pay.docs_url)
    text = message(client.request("resources/read", {"uri": "a"}))["error"]["message"]
    assert "repeat the request" in text
    review(pay.node, approval_id(text))
    assert "error" in message(client.resume(approval_id(text))) and not upstream.requests
    assert "result" in message(client.request("resources/read", {"uri": "a"}))


def test_a_session_and_an_approval_survive_a_refresh_but_belong_to_one_person(pay, upstream):
    host = new_host(pay.node)
    tokens = connect(pay.node, host, pay.url)
    client = pay.in_session(Client(pay.url, tokens["access_token"]))
    approval = approved(pay, client)
    colleague = Client(pay.url, connect(pay.node, host, pay.url)["access_token"])
    assert "no held call" in tool_text(colleague.resume(approval), is_error=True)
    assert colleague.call("lookup", headers={"Mcp-Session-Id": client.session}).status_code == 404
    refresh = {"grant_type": "refresh_token", "client_id": host, "refresh_token": tokens["refresh_token"]}
    client.token = oauth(pay.node, **refresh)["access_token"]
    assert tool_text(client.resume(approval)) == "ran refund"
    assert [it.headers["Mcp-Session-Id"] for it in upstream.requests] == [client.session.partition(".")[2]] * 2
    assert upstream.methods() == ["ping", "tools/call"]


def test_a_delegated_token_cannot_use_its_parents_session(pay, upstream):
    agent = pay.node.agent()
    parent = pay.in_session(pay.client(agent_id=agent["id"]))
    child = oauth(
        pay.node,
        grant_type="urn:ietf:params:oauth:grant-type:token-exchange",
        subject_token=parent.token,
        subject_token_type="urn:ietf:params:oauth:token-type:access_token",
        client_id=agent["id"],
        client_secret=agent["secret_key"],
    )["access_token"]
    assert Client(pay.url, child, session=parent.session).call("lookup").status_code == 404
    assert not upstream.requests
    tool_text(Client(pay.url, child).call("lookup"))


def test_a_scope_that_asks_each_time_is_listed_and_needs_an_approval(pay, upstream, rule):
    rule(effect="require_approval", scopes=["pay.write"])
    tokens = connect(pay.node, new_host(pay.node), pay.url)
    client = Client(pay.url, tokens["access_token"])
    assert tokens["scope"] == "pay.read"
    assert "tag" in [it["name"] for it in message(client.request("tools/list"))["result"]["tools"]]
    approval = approved(pay, client, "tag", {})
    assert not upstream.requests
    assert tool_text(client.resume(approval)) == "ran tag"
