"""What ends a running call or an open stream, and what does not."""

import pytest

from support.gateway.gateways import events, eventually, tool_text
from support.gateway.payments import notification, protected
from support.harness import TIMEOUT_S

TOKEN_TTL_S = 300
#: Longer than a replica keeps a parked stream.
HANDOVER_TIMEOUT_S = 90
DONE = {"content": [{"type": "text", "text": "done"}]}


@pytest.fixture(scope="module")
def pay(node, tmp_path_factory):
    with protected(node, tmp_path_factory.mktemp("gateway")) as pay:
        yield pay


@pytest.fixture(autouse=True)
def upstream(pay):
    pay.upstream.reset()
    return pay.upstream


def open_stream(pay, client, tool=None):
    """Starts a call, or else the session's stream. Returns the caller's events and the upstream's end."""

    def hold(request):
        request.start_stream()
        request.event(notification())
        request.hang(HANDOVER_TIMEOUT_S)

    pay.upstream.next(hold)
    stream = events(client.call(tool, stream=True) if tool else client.send("GET", stream=True))
    assert next(stream) == notification()
    return stream, pay.upstream.requests[-1]


def assert_finishes(stream, source):
    source.event(source.result(DONE))
    assert [event["result"] for event in stream] == [DONE]


def assert_ping_is_answered(upstream, source):
    source.event({"jsonrpc": "2.0", "id": "ping-1", "method": "ping"})
    (pong,) = eventually(lambda: [sent for sent in upstream.requests if "result" in sent.json], upstream.methods)
    assert pong.json == {"jsonrpc": "2.0", "id": "ping-1", "result": {}}
    assert pong.headers["Mcp-Session-Id"] == source.headers["Mcp-Session-Id"]


def expiring_client(pay):
    """Returns a client in a session whose token lasts for TOKEN_TTL_S, and a token that lasts longer."""
    agent = pay.node.agent()["id"]
    client = pay.in_session(pay.client(agent_id=agent, ttl=3600))
    lasting = client.token
    client.token = pay.gateway.token(pay.url, agent_id=agent, ttl=TOKEN_TTL_S)
    return client, lasting


def test_a_call_outlives_its_token(pay, upstream, clock):
    client, _ = expiring_client(pay)
    call, source = open_stream(pay, client, "lookup")
    listener, _ = open_stream(pay, client)
    clock.advance(TOKEN_TTL_S + 1)

    # The stream's end shows that the gateway has noticed the expiry.
    assert list(listener) == []
    assert client.call("tag").status_code == 401
    assert_ping_is_answered(upstream, source)
    assert_finishes(call, source)


@pytest.mark.parametrize(("method", "action"), [("POST", "/revoke-tokens"), ("DELETE", "")])
def test_revoking_its_agent_interrupts_a_call_whose_token_has_expired(pay, method, action, clock):
    client, lasting = expiring_client(pay)
    call, _ = open_stream(pay, client, "lookup")
    listener, _ = open_stream(pay, client)
    clock.advance(TOKEN_TTL_S + 1)
    assert list(listener) == []

    agent = pay.node.verdict(lasting)["agent_id"]
    assert pay.node.call(method, f"/v1/agents/{agent}{action}").ok
    (last,) = call
    assert "the token was then revoked" in last["result"]["content"][0]["text"]


def test_a_call_outlives_a_node_outage_but_not_a_later_revocation(pay):
    with pay.replica_behind_relay() as (move, relay):
        client = pay.in_session(move(pay.client()))
        first, first_source = open_stream(pay, client, "lookup")
        second, _ = open_stream(pay, client, "lookup")
        listener, _ = open_stream(pay, client)

        relay.handler = lambda request: request.reply(b"not a verdict")
        assert list(listener) == []
        assert_finishes(first, first_source)

        pay.node.post("/v1/tokens/revoke", {"token": client.token}, 200)
        relay.handler = pay.relay
        (last,) = second
        assert "the token was then revoked" in last["result"]["content"][0]["text"]


def test_a_revocation_interrupts_a_call_that_has_no_response_yet(pay, upstream):
    client = pay.client()

    def revoke(request):
        pay.node.post("/v1/tokens/revoke", {"token": client.token}, 200)
        request.hang()

    upstream.next(revoke)
    text = tool_text(client.call("lookup"), is_error=True)
    assert text.startswith("The outcome is unknown") and "revoked" in text


def test_max_call_seconds_limits_calls_but_not_the_sessions_stream(pay, upstream, clock):
    def take_too_long(request):
        clock.advance(60)
        request.hang()

    with pay.replica(lambda config: config["upstreams"]["pay"].update(max_call_seconds=60)) as move:
        client = move(pay.in_session(pay.client()))
        listener, source = open_stream(pay, client)

        closed = pay.hold_stream()
        streamed = events(client.call("lookup", stream=True))
        assert next(streamed) == notification()
        clock.advance(60)
        (last,) = streamed
        assert last["result"]["isError"] and closed.wait(TIMEOUT_S)

        upstream.next(take_too_long)
        for text in (last["result"]["content"][0]["text"], tool_text(client.call("lookup"), is_error=True)):
            assert text.startswith("The outcome is unknown") and "max_call_seconds" in text

        source.event(notification("debug"))
        assert next(listener) == notification("debug")


@pytest.mark.parametrize("tool", ["lookup", None])
def test_the_gateway_answers_pings_itself(pay, upstream, tool):
    stream, source = open_stream(pay, pay.in_session(pay.client()), tool)
    assert_ping_is_answered(upstream, source)

    source.event(notification("debug"))
    assert next(stream) == notification("debug")


def test_a_stream_is_kept_after_expiry_for_its_owners_next_token(pay, upstream, clock):
    client, lasting = expiring_client(pay)
    stream, source = open_stream(pay, client)
    clock.advance(TOKEN_TTL_S + 1)
    assert list(stream) == []

    source.event(notification("debug"))
    assert_ping_is_answered(upstream, source)
    assert client.send("GET").status_code == 401
    assert pay.client().send("GET", {"Mcp-Session-Id": client.session}).status_code == 404

    client.token = lasting
    stream = events(client.send("GET", stream=True))
    source.event(notification("error"))
    assert [next(stream), next(stream)] == [notification("debug"), notification("error")]
    assert upstream.methods().count("GET") == 1

    pay.node.post("/v1/tokens/revoke", {"token": lasting}, 200)
    assert list(stream) == []


def test_a_caller_is_told_where_its_parked_stream_dropped_notifications(pay, upstream, clock):
    client, lasting = expiring_client(pay)
    stream, source = open_stream(pay, client)
    clock.advance(TOKEN_TTL_S + 1)
    assert list(stream) == []

    large = notification() | {"params": {"level": "info", "data": "x" * 40_000}}
    for event in (large, large, large, notification("debug")):
        source.event(event)
    assert_ping_is_answered(upstream, source)

    client.token = lasting
    stream = events(client.send("GET", stream=True))
    source.event(notification("error"))
    assert next(stream) == large
    assert "notifications were dropped" in next(stream)["params"]["data"]
    assert next(stream) == notification("error")


@pytest.mark.nightly
def test_another_replica_waits_until_a_parked_stream_is_released(pay, upstream, monkeypatch, clock):
    client, lasting = expiring_client(pay)
    stream, parked = open_stream(pay, client)
    clock.advance(TOKEN_TTL_S + 1)
    assert list(stream) == []

    def allow_one_stream(request):
        if parked.connection.fileno() != -1:
            return request.reply(status=409)
        request.start_stream()
        request.event(notification("debug"))
        request.chunk()

    monkeypatch.setattr(upstream, "handler", allow_one_stream)
    client.token = lasting
    with pay.replica() as move:
        response = move(client).send("GET", timeout=HANDOVER_TIMEOUT_S)
    assert response.status_code == 200 and list(events(response)) == [notification("debug")]
    assert upstream.methods().count("GET") > 2
