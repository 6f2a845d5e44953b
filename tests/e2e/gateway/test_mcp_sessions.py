"""Sessions that end during a review, limits on what no rule decides, and the identity that an upstream sees."""

import contextlib
import http.client
import json
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

import pytest

from support.gateway.gateways import LEGACY, MODERN, approval_id, eventually, review, tool_text
from support.gateway.payments import protected
from support.harness import TIMEOUT_S, free_port

LARGE = {"cents": 20000}
UNUSED = "The approval has not been used"
UNDECIDED_BURST = 200
RETRIES = {
    "resume": lambda client, approval: client.resume(approval),
    "repeat": lambda client, _: client.call("refund", LARGE),
}


@pytest.fixture(scope="module")
def pay(node, tmp_path_factory):
    with protected(node, tmp_path_factory.mktemp("gateway")) as pay:
        yield pay


@pytest.fixture(autouse=True)
def upstream(pay):
    pay.upstream.reset()
    return pay.upstream


@pytest.fixture(scope="module")
def capped(pay):
    """Copies a client to a replica that allows one session per caller."""
    with pay.replica(lambda config: config.update(sessions_per_caller=1)) as move:
        yield move


def hold(client):
    return approval_id(tool_text(client.call("refund", LARGE), is_error=True))


def assert_capped(response):
    assert response.status_code == 429 and "Retry-After" in response.headers
    assert response.json()["error"]["data"]["code"] == "too_many_sessions" and "sessions_per_caller" in response.text


@pytest.mark.parametrize("retry", RETRIES)
@pytest.mark.parametrize(("upstream_status", "status"), [(404, 404), (400, 200)])
def test_a_call_runs_once_if_its_session_ends_during_the_review(pay, upstream, retry, upstream_status, status):
    client = pay.in_session(pay.client())
    approval = hold(client)
    review(pay.node, approval)

    upstream.next(lambda request: request.reply(b"No such session", upstream_status))
    response = RETRIES[retry](client, approval)
    assert response.status_code == status and UNUSED in response.text and "reconnect" in response.text
    assert status == 404 or tool_text(response, is_error=True)
    assert upstream.methods() == ["ping"]

    client.session = None
    client.initialize()
    assert tool_text(RETRIES[retry](client, approval)) == "ran refund"
    assert "already used" in tool_text(client.resume(approval), is_error=True)
    assert upstream.calls() == [("refund", LARGE)]


@pytest.mark.parametrize("retry", RETRIES)
@pytest.mark.parametrize(("version", "probe"), [(LEGACY, "ping"), (MODERN, "server/discover")])
def test_an_approval_is_not_spent_on_an_upstream_that_is_down(pay, upstream, retry, version, probe):
    client = pay.client(version)
    approval = hold(client)
    review(pay.node, approval)

    upstream.next(lambda _: None)
    upstream.next(lambda request: request.reply(status=503))
    upstream.next(lambda request: request.reply(status=401))
    for _ in range(3):
        assert UNUSED in tool_text(RETRIES[retry](client, approval), is_error=True)

    assert tool_text(RETRIES[retry](client, approval)) == "ran refund"
    assert upstream.methods() == [probe] * 4 + ["tools/call"]


def report_a_missing_session(request):
    error = {"code": -32001, "message": "Session not found"}
    request.reply({"jsonrpc": "2.0", "id": request.json["id"], "error": error})


def break_the_stream(request):
    request.start_stream()


@pytest.mark.parametrize("retry", RETRIES)
@pytest.mark.parametrize("fail", [report_a_missing_session, break_the_stream])
def test_an_approval_is_not_spent_if_the_ping_fails_with_status_200(pay, upstream, retry, fail):
    client = pay.in_session(pay.client())
    approval = hold(client)
    review(pay.node, approval)

    upstream.next(fail)
    assert UNUSED in RETRIES[retry](client, approval).text
    assert upstream.methods() == ["ping"]

    client.session = None
    client.initialize()
    assert tool_text(RETRIES[retry](client, approval)) == "ran refund"


def test_resuming_a_pending_call_says_that_nobody_has_decided(pay, upstream):
    client = pay.client()
    approval = hold(client)

    # Stopping the replica cuts the wait short.
    with ThreadPoolExecutor(1) as pool, pay.replica_behind_relay() as (move, relay):
        waiting = pool.submit(move(client).resume, approval)
        eventually(lambda: any(approval in request.path for request in relay.requests), lambda: relay.requests)

    text = tool_text(waiting.result(), is_error=True)
    assert text.startswith("Nobody has decided yet") and approval_id(text) == approval
    assert not upstream.requests


def test_sessions_are_capped_per_caller_until_one_is_closed(pay, upstream, capped):
    agent = pay.node.agent()["id"]
    first = pay.in_session(capped(pay.client(agent_id=agent)))
    second = capped(pay.client(agent_id=agent))
    assert_capped(second.initialize())
    assert upstream.methods() == ["ping"]

    assert capped(pay.client()).initialize().ok
    tool_text(first.call("lookup"))
    assert first.send("DELETE").ok
    assert second.initialize().ok


def test_a_session_that_was_closed_elsewhere_makes_room(pay, upstream, capped):
    client = pay.client()
    session = pay.in_session(capped(client)).session
    assert client.send("DELETE", {"Mcp-Session-Id": session}).ok

    upstream.next(lambda request: request.reply(status=404))
    assert capped(client).initialize().ok
    assert upstream.methods() == ["DELETE", "ping", "initialize"]
    assert upstream.requests[1].headers["Mcp-Session-Id"] == session.partition(".")[2]
    assert_capped(capped(client).initialize())


def test_a_handshake_is_not_forwarded_if_its_token_is_revoked_while_it_waits_for_room(pay, upstream, capped):
    client = pay.client()
    pay.in_session(capped(client))

    def revoke_and_make_room(request):
        pay.node.post("/v1/tokens/revoke", {"token": client.token}, 200)
        request.reply(status=404)

    upstream.next(revoke_and_make_room)
    response = capped(client).initialize()
    assert response.status_code == 401 and "Mcp-Session-Id" not in response.headers
    assert upstream.methods() == ["ping"]


@pytest.mark.parametrize(("method", "params"), [("ping", {}), ("tools/call", {"name": "lookup"})])
def test_only_a_handshake_gives_the_caller_a_session(pay, upstream, method, params):
    upstream.next(lambda request: request.reply(request.result({}), headers={"Mcp-Session-Id": "uncounted"}))
    response = pay.client().request(method, params)
    assert response.json()["result"] == {} and "Mcp-Session-Id" not in response.headers
    assert upstream.methods() == [method]


def test_a_session_with_an_open_request_is_left_alone(pay, upstream, capped):
    client = pay.client()
    listener = pay.in_session(capped(client))
    pay.hold_stream()
    with listener.send("GET", stream=True):
        assert_capped(capped(client).initialize())
    assert upstream.methods() == ["GET"]


def test_a_failed_handshake_does_not_count_as_a_session(pay, upstream, capped):
    client = capped(pay.client())
    upstream.next(lambda request: request.reply(status=500))
    assert [client.initialize().status_code for _ in range(2)] == [500, 200]


def test_a_session_counts_even_if_its_caller_hangs_up_during_the_handshake(pay, upstream, capped):
    client = capped(pay.client())
    has_left = threading.Event()
    upstream.next(lambda request: has_left.wait(TIMEOUT_S) and upstream.serve_mcp(request))

    url = urlsplit(client.url)
    connection = http.client.HTTPConnection(url.netloc, timeout=TIMEOUT_S)
    body = {"jsonrpc": "2.0", "id": 1, "method": "initialize", "params": {"protocolVersion": LEGACY}}
    connection.request("POST", url.path, json.dumps(body), {"Authorization": f"Bearer {client.token}"})
    eventually(upstream.methods, lambda: "the handshake was not forwarded")
    connection.close()
    assert_capped(client.initialize())
    has_left.set()

    def probes_the_abandoned_session():
        assert_capped(client.initialize())
        return "ping" in upstream.methods()

    eventually(probes_the_abandoned_session, upstream.methods)
    assert upstream.methods().count("initialize") == 1


def send_pings(client):
    """Sends pings on one connection, which is much faster than `requests`. Returns their error codes."""
    url = urlsplit(client.url)
    ping = b'{"jsonrpc":"2.0","id":1,"method":"ping"}'
    codes = []
    with contextlib.closing(http.client.HTTPConnection(url.netloc, timeout=TIMEOUT_S)) as connection:
        for _ in range(20):
            connection.request("POST", url.path, ping, {"Authorization": f"Bearer {client.token}"})
            codes.append(json.load(connection.getresponse())["error"]["data"]["code"])
    return codes


def close_upstream(config):
    """Points the upstream at a closed port, which responds faster than the recording server."""
    config["upstreams"]["pay"]["url"] = f"http://127.0.0.1:{free_port()}"


def test_undecided_requests_may_arrive_in_a_burst_by_default(pay):
    with pay.replica(close_upstream) as move, ThreadPoolExecutor(10) as pool:
        batches = pool.map(send_pings, [move(pay.client())] * 10)
        assert Counter(code for batch in batches for code in batch) == {"upstream_unreachable": UNDECIDED_BURST}


def test_undecided_requests_are_rate_limited_per_caller(pay):
    codes = Counter()

    def flood():
        with ThreadPoolExecutor(32) as pool:
            for received in pool.map(send_pings, [client] * 32):
                codes.update(received)
        return codes["too_many_requests"]

    def configure(config):
        close_upstream(config)
        # A busy machine cannot reach the default rate.
        config["undecided_per_second"] = 10

    with pay.replica(configure) as move:
        client = move(pay.client())
        bystander = move(pay.client())
        eventually(flood, lambda: codes)

        assert codes["upstream_unreachable"] >= 20
        assert set(send_pings(bystander)) == {"upstream_unreachable"}
        assert "had already been allowed" in client.call("lookup").text


def test_only_forward_identity_tells_the_upstream_who_is_calling(pay, upstream):
    agent = pay.node.agent()["id"]
    client = pay.client(agent_id=agent, scope=["pay.read"])
    forged = {"X-AuthRAI-Agent": "forged", "X-AuthRAI-Email": "forged"}
    tool_text(client.call("lookup", headers=forged))
    assert "x-authrai" not in str(upstream.requests.pop().headers).lower()

    with pay.replica(lambda config: config["upstreams"]["pay"].update(forward_identity=True)) as move:
        client = move(client)
        client.initialize()
        tool_text(client.call("lookup", headers=forged))
        pay.node.post("/v1/tokens/revoke", {"token": client.token}, 200)
        assert client.call("lookup").status_code == 401

    assert upstream.methods() == ["initialize", "tools/call"]
    for request in upstream.requests:
        assert (request.headers["X-AuthRAI-Agent"], request.headers["X-AuthRAI-Scope"]) == (agent, "pay.read")
        assert "forged" not in str(request.headers) and client.token not in str(request.headers)
