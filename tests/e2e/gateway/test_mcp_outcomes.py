"""The gateway tells what happened to each MCP call: to its caller, in one log line, and in the metrics."""

import json
import re
import shutil
from collections import Counter

import pytest
import requests

from support.gateway.gateways import META, MODERN, Gateway, approval_id, eventually, review, tool_text
from support.gateway.payments import TOOLS, Payments
from support.harness import TIMEOUT_S, free_port
from support.servers.recording_upstream import RecordingUpstream

PRIVATE = "private-content"
FAILURE = {"content": [{"type": "text", "text": PRIVATE}], "isError": True}
BUDGET = {"effect": "throttle", "tools": ["query"], "resources": ["pay"], "name": "rows", "per": "agent"}
BUDGET |= {"cost": "call.arguments.limit", "limit": 10, "window_seconds": 86_400}


@pytest.fixture(scope="module")
def pay(node, tmp_path_factory):
    """Its `docs` upstream is unreachable."""
    with RecordingUpstream(TOOLS) as upstream:
        pay = Payments(Gateway(node, tmp_path_factory.mktemp("gateway")), upstream)
        node.post("/v1/policies", {"name": "Budget", "rules": [BUDGET]}, 201)
        with pay.gateway.editing() as config:
            config["upstreams"]["docs"]["url"] = f"http://127.0.0.1:{free_port()}"
        yield pay


@pytest.fixture(scope="module")
def metrics_address():
    return f"127.0.0.1:{free_port()}"


@pytest.fixture(scope="module")
def process(pay, metrics_address):
    with pay.gateway.running("--log-format", "json", "--metrics-listen", metrics_address) as process:
        yield process


class Observer:
    """A new agent, and what the gateway and the node report about it."""

    def __init__(self, pay, process, metrics_address):
        self._node = pay.node
        self._process = process
        self._metrics_url = f"http://{metrics_address}/metrics"
        self._before = self._counters()
        self.agent = pay.node.agent()["id"]
        self.client = pay.client(agent_id=self.agent)

    def _counters(self):
        text = requests.get(self._metrics_url, timeout=TIMEOUT_S).text
        found = re.findall(r"authrai_gateway_((?:calls|requests)_total\S+) (\d+)", text)
        return Counter({name: int(count) for name, count in found})

    def _lines(self):
        complete = self._process.log().split("\n")[:-1]
        return [json.loads(line) for line in complete if "call ended" in line and self.agent in line]

    def expect(self, tool, outcome, count=1, upstream="pay", label=None):
        """Asserts that exactly these calls were logged and counted, and returns the last line."""
        eventually(lambda: len(self._lines()) >= count, self._process.log)
        lines = self._lines()
        logged = [(line["level"], line["upstream"], line["tool"], line["outcome"]) for line in lines]
        assert logged == [("INFO", upstream, tool, outcome)] * count
        assert PRIVATE not in self._process.log()

        assert self._counters() - self._before == {
            f'calls_total{{upstream="{upstream}",tool="{label or tool}",outcome="{outcome}"}}': count,
            f'requests_total{{upstream="{upstream}",outcome="{outcome}"}}': count,
        }
        return lines[-1]

    def events(self, name):
        """Returns the agent's audit events with this name, once there is one."""
        query = {"agent_id": self.agent, "event": name}
        return eventually(lambda: self._node.get("/v1/audit", **query)["data"], lambda: f"no {name} event")


@pytest.fixture
def observer(pay, process, metrics_address):
    pay.upstream.reset()
    return Observer(pay, process, metrics_address)


def test_a_calls_line_has_its_sizes_and_leads_to_its_audit_event(pay, observer):
    body = b'{"jsonrpc":"2.0","id":1,"result":{"content":[]}}'
    pay.upstream.next(lambda request: request.reply(body))
    response = observer.client.call("lookup", {"uid": PRIVATE})

    line = observer.expect("lookup", "ok")
    assert (line["request_bytes"], line["response_bytes"]) == (len(response.request.body), len(body))
    assert line["seq"] == observer.events("call.allowed")[0]["seq"] and "duration_ms" in line


def test_a_confirmed_call_is_charged_once_and_logged_under_one_event(pay, process, observer):
    question = {"method": "elicitation/create", "params": {"message": PRIVATE, "requestedSchema": {}}}
    result = {"resultType": "input_required", "inputRequests": {"q": question}}
    pay.upstream.next(lambda request: request.reply(request.result(result)))

    client = pay.client(MODERN, agent_id=observer.agent)
    call = {"name": "query", "arguments": {"limit": 10}, "_meta": {f"{META}clientCapabilities": {"elicitation": {}}}}
    headers = {"Mcp-Param-Limit": "10"}
    handle = client.request("tools/call", call, headers).json()["result"]["requestState"]
    seq = observer.expect("query", "input_required")["seq"]

    answer = {"requestState": handle, "inputResponses": {"q": {"action": "accept"}}}
    assert tool_text(client.request("tools/call", call | answer, headers)) == "ran query"
    process.wait_for(rf'"outcome":"ok".*"seq":{seq},')
    assert [event["seq"] for event in observer.events("call.allowed")] == [seq]


def fail_in_a_stream(request):
    request.start_stream()
    request.event(request.result(FAILURE))
    request.chunk()


RESPONSES = {
    "isError": ("tool_error", lambda request: request.reply(request.result(FAILURE))),
    "isError in a stream": ("tool_error", fail_in_a_stream),
    "a late isError": ("tool_error", lambda request: request.reply(request.result({"x": "x" * 2**20} | FAILURE))),
    "a nested isError": ("ok", lambda request: request.reply(request.result({"structuredContent": FAILURE}))),
    "a JSON-RPC error": ("tool_error", lambda request: request.reply({"error": {"code": 1, "message": PRIVATE}})),
    "an error status": ("tool_error", lambda request: request.reply(PRIVATE.encode(), 500)),
    "a 401": ("upstream_credential_rejected", lambda request: request.reply(status=401)),
    "no response": ("unknown", lambda _: None),
    "a broken stream": ("unknown", lambda request: request.start_stream()),
    "a request for input": ("unknown", lambda request: request.reply(request.result({"requestState": PRIVATE}))),
}


@pytest.mark.parametrize("name", RESPONSES)
def test_a_forwarded_call_is_reported_by_its_response(pay, observer, name):
    outcome, handler = RESPONSES[name]
    pay.upstream.next(handler)
    observer.client.call("lookup")
    assert observer.expect("lookup", outcome)["seq"]


@pytest.mark.parametrize(
    ("tool", "arguments", "outcome"),
    [
        ("lookup", {"uid": "secret"}, "call_denied"),
        ("lookup", {PRIVATE: 1}, "invalid_arguments"),
        ("refund", {"cents": 20000}, "approval_required"),
        ("query", {"limit": 11}, "call_throttled"),
    ],
)
def test_a_rejected_call_is_reported_by_its_code(observer, tool, arguments, outcome):
    observer.client.call(tool, arguments)
    assert "seq" not in observer.expect(tool, outcome)


def test_a_call_without_its_scope_is_reported(pay, observer):
    pay.client(agent_id=observer.agent, scope=["pay.read"]).call("tag")
    observer.expect("tag", "insufficient_scope")


def test_a_resumed_call_is_reported_under_its_own_tool(pay, observer):
    with pay.replica() as move:
        approval = approval_id(move(observer.client).call("refund", {"cents": 20000}).text)
    review(pay.node, approval)

    observer.client.resume(approval)
    observer.expect("refund", "ok")


def test_a_call_to_an_unreachable_upstream_is_not_sent_but_charged(pay, observer):
    response = pay.client(url=pay.docs_url, agent_id=observer.agent).call("lookup")
    assert "counts against any budget" in tool_text(response, is_error=True)
    observer.expect("lookup", "not_sent", upstream="docs")


def test_the_outcome_is_unknown_if_the_caller_hangs_up(pay, observer):
    pay.hold_stream()
    observer.client.call("lookup", stream=True).close()
    observer.expect("lookup", "unknown")


@pytest.mark.parametrize(("tool", "label"), [("wipe", "wipe"), ("added_later", "(unlisted)")])
def test_attempts_at_a_hidden_or_unpinned_tool_are_logged_and_audited(pay, observer, tool, label):
    for _ in range(25):
        assert "Unknown tool" in observer.client.call(tool).text

    observer.expect(tool, "unknown_tool", count=25, label=label)
    assert {event["data"]["tool"] for event in observer.events("call.denied")} == {tool}
    assert not pay.upstream.requests


def test_the_denial_of_a_hidden_tool_has_the_reason_tool_not_allowed(observer):
    observer.client.call("wipe")
    observer.expect("wipe", "unknown_tool")
    assert [event["data"]["reason"] for event in observer.events("call.denied")] == ["tool_not_allowed"]


def test_a_tool_that_is_hidden_but_not_yet_applied_is_audited_as_denied(pay, observer, tmp_path):
    gateway = Gateway(pay.node, shutil.copytree(pay.gateway.folder, tmp_path / "edited"))
    with gateway.editing("pay.tools.yaml") as pins:
        pins["tools"]["tag"]["hidden"] = True

    with gateway.replica() as replica:
        observer.client.url = f"{replica.url}/pay/mcp"
        assert "Unknown tool" in observer.client.call("tag").text
        assert [event["data"]["tool"] for event in observer.events("call.denied")] == ["tag"]

    assert not pay.node.get("/v1/audit", agent_id=observer.agent, event="call.allowed")["data"]
    assert not pay.upstream.requests


def test_a_request_that_is_rejected_before_its_tool_is_known_is_logged(process, observer):
    start = len(process.log())
    observer.client.token = PRIVATE
    assert observer.client.call("lookup").status_code == 401

    line = json.loads(process.wait_for(r".*request rejected.*\n", start).group())
    assert (line["level"], line["upstream"], line["outcome"]) == ("INFO", "pay", "invalid_token")
    assert PRIVATE not in process.log()


def test_a_call_whose_decision_fails_says_that_it_may_have_been_charged(pay, observer):
    def commit_but_fail(request):
        """Acts like a leader that loses its quorum after replicating the decision."""
        if not request.path.startswith("/v1/calls"):
            return pay.relay(request)
        requests.post(pay.node.url + request.path, request.body, headers=dict(request.headers), timeout=TIMEOUT_S)
        request.reply(status=503)

    with pay.replica_behind_relay() as (move, relay):
        relay.handler = commit_but_fail
        text = tool_text(move(observer.client).call("query", {"limit": 3}), is_error=True)

    assert "has not run" in text and "may have been charged" in text
    assert "rows has 7 left" in observer.client.call("query", {"limit": 8}).text
    assert not pay.upstream.requests
