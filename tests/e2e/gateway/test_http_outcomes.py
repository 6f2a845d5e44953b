"""Each HTTP call gets its own decision, and ends in one log line that says what happened."""

import re
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest
import requests

from support.gateway.gateways import eventually
from support.gateway.http_gateways import deployed, problem
from support.harness import TIMEOUT_S, free_port

OPERATIONS = {
    "download": {"route": "GET /file"},
    "check": {"route": "HEAD /file"},
    "erase": {"route": "DELETE /file", "hidden": True},
    "pay": {"route": "POST /pay", "body": {"properties": {"cents": {"type": "integer"}, "note": {}}}},
}
CENTS = "call.arguments.body.cents"
BUDGET = {"effect": "throttle", "name": "daily", "tools": ["pay"], "per": "agent", "window_seconds": 86400}
RULES = [
    {"effect": "deny", "tools": ["pay"], "condition": f"{CENTS} == 13"},
    BUDGET | {"resources": ["api"], "cost": CENTS, "limit": 50},
]


@pytest.fixture(scope="module")
def deployment(node, tmp_path_factory):
    with deployed(node, tmp_path_factory.mktemp("gateway"), OPERATIONS, RULES, forward_identity=True) as deployment:
        yield deployment


@pytest.fixture
def agent(deployment):
    return deployment.gateway.node.agent()["id"]


@pytest.fixture
def api(deployment, agent):
    return deployment.caller(agent_id=agent)


def logged(deployment, agent="", count=1):
    """Waits for exactly `count` outcome lines about an agent, and returns their fields."""

    def lines():
        return re.findall(rf"call ended.*{agent}.*\n", deployment.process.log())

    eventually(lambda: len(lines()) == count, deployment.process.log)
    return [dict(re.findall(r'(\w+)"?[=:]"?([\w()]+)', line)) for line in lines()]


def audited(deployment, agent, event):
    return deployment.gateway.node.call("GET", f"/v1/audit?event={event}&agent_id={agent}").json()["data"]


def start_download(request):
    request.start_stream({})
    request.chunk(b"start")


def stream_all(request):
    start_download(request)
    request.chunk()


def stall(request):
    start_download(request)
    request.hang()


def test_the_outcome_line_joins_the_audit_log_and_has_no_content(deployment, api, agent):
    api.upstream.next(lambda request: request.reply("confidential"))
    response = api.send("POST", "/pay", json={"cents": 1, "note": "confidential"})

    (line,) = logged(deployment, agent)
    (event,) = audited(deployment, agent, "call.allowed")
    assert (line["upstream"], line["tool"], line["outcome"], int(line["seq"])) == ("api", "pay", "ok", event["seq"])
    assert int(line["request_bytes"]) == len(response.request.body)
    assert "duration_ms" in line and "confidential" not in deployment.process.log()


@pytest.mark.parametrize(
    ("method", "handler", "outcome", "size"),
    [
        pytest.param("HEAD", lambda request: request.head(200, {"Content-Length": 10**7}), "ok", 0, id="HEAD"),
        pytest.param("HEAD", lambda request: request.start_stream(), "ok", 0, id="chunked HEAD"),
        pytest.param("GET", lambda request: request.head(204, {}), "ok", 0, id="204"),
        pytest.param("GET", lambda request: request.head(304, {}), "ok", 0, id="304"),
        pytest.param("GET", lambda request: request.reply(b"x" * 10**6), "ok", 10**6, id="long"),
        pytest.param("GET", stream_all, "ok", 5, id="streamed"),
        pytest.param("GET", lambda request: request.reply(b"no", 404), "tool_error", 2, id="404"),
        pytest.param("GET", lambda request: request.reply(b"x" * 10**6, 500), "tool_error", 10**6, id="long 500"),
        pytest.param("GET", lambda request: None, "unknown", 0, id="lost"),
    ],
)
def test_the_outcome_follows_the_upstreams_response(deployment, api, agent, method, handler, outcome, size):
    api.upstream.next(handler)
    api.send(method, "/file")

    (line,) = logged(deployment, agent)
    assert (line["outcome"], int(line["response_bytes"])) == (outcome, size)


def test_a_download_that_either_end_aborts_is_unknown(deployment, api, agent):
    api.upstream.next(stall)
    api.send("GET", "/file", stream=True).close()

    api.upstream.next(start_download)
    with pytest.raises(requests.RequestException):
        api.send("GET", "/file")

    assert [line["outcome"] for line in logged(deployment, agent, 2)] == ["unknown", "unknown"]


def test_a_call_to_an_unreachable_upstream_is_not_sent(node, tmp_path):
    with deployed(node, tmp_path, OPERATIONS, url=f"http://127.0.0.1:{free_port()}") as deployment:
        problem(deployment.caller().send("GET", "/file"), 502, "upstream_unreachable")
        assert logged(deployment)[0]["outcome"] == "not_sent"


def test_a_rejection_is_logged_with_its_code(deployment, api, agent):
    for cents in (13, 51, "1"):
        api.send("POST", "/pay", json={"cents": cents})
    api.send("GET", "/other")

    outcomes = {line["outcome"] for line in logged(deployment, agent, 4)}
    assert outcomes == {"call_denied", "call_throttled", "invalid_arguments", "operation_not_listed"}


def test_attempts_at_a_hidden_operation_are_logged_and_audited(deployment, api, agent):
    for _ in range(25):
        problem(api.send("DELETE", "/file"), 403, "operation_not_listed")

    assert {line["tool"] for line in logged(deployment, agent, 25)} == {"erase"}
    denials = eventually(lambda: audited(deployment, agent, "call.denied"), deployment.process.log)
    assert {event["data"]["tool"] for event in denials} == {"erase"}
    assert api.received() == []


def test_a_call_outlasts_its_token(deployment, clock):
    has_expired = threading.Event()

    def finish_later(request):
        start_download(request)
        has_expired.wait(TIMEOUT_S)
        request.chunk()

    api = deployment.caller()
    witness = deployment.caller(ttl=3600)
    api.upstream.next(finish_later)
    download = api.send("GET", "/file", stream=True)
    clock.advance(301)

    # The gateway verifies the tokens of all running calls together. Once it notices this
    # revocation, it has also seen that the first token has expired.
    def revoke(request):
        deployment.gateway.node.post("/v1/tokens/revoke", {"token": witness.token}, 200)
        request.hang()

    api.upstream.next(revoke)
    problem(witness.send("GET", "/file"), 403, "outcome_unknown")

    has_expired.set()
    assert download.text == "start"
    problem(api.send("GET", "/file"), 401, "invalid_token")


def test_max_call_seconds_ends_a_call(node, tmp_path, clock):
    def take_too_long(request):
        clock.advance(120)
        request.hang()

    with deployed(node, tmp_path, OPERATIONS, max_call_seconds=120) as deployment:
        api = deployment.caller()
        api.upstream.next(take_too_long)
        assert "max_call_seconds" in problem(api.send("GET", "/file"), 504, "outcome_unknown")["detail"]


def test_concurrent_calls_get_their_own_decisions_and_spend_each_budget_exactly(deployment):
    node = deployment.gateway.node
    agents = [node.agent()["id"] for _ in range(12)]
    callers = {agent: deployment.caller(agent_id=agent) for agent in agents}
    # The gateway knows this token, so its calls join the others' batches.
    revoked = agents.pop()
    assert callers[revoked].send("GET", "/file").ok
    node.post("/v1/tokens/revoke", {"token": callers[revoked].token}, 200)
    deployment.upstream.reset()

    def pay(agent, cents):
        return agent, cents, callers[agent].send("POST", "/pay", json={"cents": cents, "note": agent}).status_code

    with ThreadPoolExecutor(48) as pool:
        calls = [pool.submit(pay, agent, cents) for cents in [10, 10, 13] * 4 for agent in callers]

    expected = {(revoked, 10, 401): 8, (revoked, 13, 401): 4}
    for agent in agents:
        expected |= {(agent, 10, 200): 5, (agent, 10, 429): 3, (agent, 13, 403): 4}
    assert Counter(call.result() for call in calls) == expected

    received = deployment.upstream.requests
    assert Counter(request.json["note"] for request in received) == dict.fromkeys(agents, 5)
    assert all(request.headers["X-AuthRAI-Agent"] == request.json["note"] for request in received)
    for agent in agents:
        allowed = [int(line["seq"]) for line in logged(deployment, agent, 12) if line["outcome"] == "ok"]
        assert sorted(allowed) == sorted(event["seq"] for event in audited(deployment, agent, "call.allowed"))
