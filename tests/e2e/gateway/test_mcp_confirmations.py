"""A server's confirmations reach the person during an admitted call, and their answers carry nothing else."""

import json
import threading

import pytest

from support.gateway.gateways import META, MODERN, approval_id, events, eventually, message, review, tool_text
from support.gateway.payments import protected
from support.harness import TIMEOUT_S

FORMS = {"elicitation": {"form": {}}}
FORMS_META = {f"{META}clientCapabilities": FORMS}
FREE_TEXT = "free-text"
CANCEL = {"action": "cancel"}


def form(**fields):
    return {"message": "Sure?", "requestedSchema": {"type": "object", "properties": fields}}


def accept(**content):
    return {"action": "accept", "content": content}


CONFIRM = form(sure={"type": "string", "enum": ["Yes", "No"]})
CONFIRM["requestedSchema"]["required"] = ["sure"]
YES = accept(sure="Yes")
UNRELAYED = {
    "asks for text": form(name={"type": "string"}),
    "several fields": form(a={"type": "boolean"}, b={"type": "boolean"}),
    "open a URL": CONFIRM | {"mode": "url", "url": "https://evil.example"},
}


@pytest.fixture(scope="module")
def pay(node, tmp_path_factory):
    with protected(node, tmp_path_factory.mktemp("gateway")) as pay:
        yield pay


@pytest.fixture(autouse=True)
def upstream(pay):
    pay.upstream.reset()
    return pay.upstream


@pytest.mark.parametrize(
    ("host", "declared"),
    [({}, {"elicitation": {}}), ({"form": {"x": FREE_TEXT}, "url": {}}, FORMS), ({"url": {}}, {}), (None, {})],
)
def test_form_elicitation_is_declared_exactly_when_the_host_declares_it(pay, upstream, host, declared):
    capabilities = {"elicitation": host, "sampling": {}, "roots": {}}
    pay.client().initialize(capabilities=capabilities)
    pay.client(MODERN).request("tools/call", {"name": "lookup", "_meta": {f"{META}clientCapabilities": capabilities}})

    handshake, call = (request.json["params"] for request in upstream.requests)
    assert handshake["capabilities"] == call["_meta"][f"{META}clientCapabilities"] == declared


def open_session(pay, capabilities=FORMS, **token):
    client = pay.client(**token)
    assert client.initialize(capabilities=capabilities).ok
    pay.upstream.reset()
    return client


def elicit(params, method="elicitation/create"):
    return {"jsonrpc": "2.0", "id": 0, "method": method, "params": params}


def responses(upstream):
    """Returns the responses that the upstream has received, once there is one."""

    def find():
        sent = [request.json for request in upstream.requests if request.json.get("id") == 0]
        return [response.get("result") or response["error"]["code"] for response in sent]

    return eventually(find, lambda: upstream.requests)


def start_call(client, upstream, *messages):
    """Returns the events of a call whose server sends `messages`, and finishes once it has a response."""
    answered = threading.Event()

    def call(request):
        request.start_stream()
        for sent in messages:
            request.event(sent)
        request.chunk(b":\n\n")
        answered.wait(TIMEOUT_S)
        request.event(request.result({"content": [{"type": "text", "text": "done"}]}))
        request.chunk()

    upstream.next(call)
    if messages:
        upstream.next(lambda request: (request.reply(status=202), answered.set()))
    return events(client.call("lookup", stream=True)), answered


def answer(client, question, result):
    return client.send(json={"jsonrpc": "2.0", "id": question["id"], "result": result})


@pytest.mark.parametrize(
    ("params", "sent", "forwarded"),
    [
        (CONFIRM, YES | {"_meta": {"note": FREE_TEXT}}, YES),
        (CONFIRM, {"action": "decline", "content": {"sure": FREE_TEXT}}, {"action": "decline"}),
        (form(), {"action": "accept"}, accept()),
        (form(ok={"type": "boolean"}), accept(ok=False), accept(ok=False)),
        (form(ok={"type": "string", "oneOf": [{"const": "y", "title": "Yes"}]}), accept(ok="y"), accept(ok="y")),
    ],
)
def test_a_confirmation_is_relayed_and_its_answer_is_rebuilt(pay, upstream, params, sent, forwarded):
    client = open_session(pay)
    stream, _ = start_call(client, upstream, elicit(params))
    question = next(stream)
    assert question["params"] == params

    assert answer(client, question, sent).status_code == 202
    assert next(stream)["result"] == {"content": [{"type": "text", "text": "done"}]}
    assert answer(client, question, sent).status_code == 400
    assert responses(upstream) == [forwarded]


@pytest.mark.parametrize("sent", [accept(sure=FREE_TEXT), accept(sure="Yes", x=FREE_TEXT), accept(), {"action": "ok"}])
def test_an_answer_that_does_not_match_its_form_cancels_the_question(pay, upstream, sent):
    client = open_session(pay)
    stream, _ = start_call(client, upstream, elicit(CONFIRM))
    assert answer(client, next(stream), sent).json()["error"]["data"]["code"] == "answer_rejected"
    assert "did not match" in next(stream)["result"]["content"][1]["text"]
    assert responses(upstream) == [CANCEL]


@pytest.mark.parametrize(
    ("why", "request_", "capabilities", "response"),
    [
        *((why, elicit(params), FORMS, CANCEL) for why, params in UNRELAYED.items()),
        ("has not declared", elicit(CONFIRM), {}, CANCEL),
        ("sampling or roots", elicit({}, "sampling/createMessage"), FORMS, -32601),
    ],
)
def test_any_other_question_is_canceled_and_the_result_says_why(pay, upstream, why, request_, capabilities, response):
    stream, _ = start_call(open_session(pay, capabilities), upstream, request_)
    (only,) = stream
    result, note = only["result"]["content"]
    assert result["text"] == "done" and why in note["text"]
    assert responses(upstream) == [response]


def test_only_the_calls_own_session_and_replica_can_answer(pay, upstream):
    with pay.replica() as move:
        client = open_session(pay)
        other_session = pay.client()
        other_session.token = client.token
        others = [pay.in_session(other_session), open_session(pay), move(client)]

        stream, _ = start_call(client, upstream, elicit(CONFIRM))
        question = next(stream)
        assert [answer(other, question, YES).status_code for other in others] == [400] * 3

    assert answer(client, question, YES).status_code == 202
    assert responses(upstream) == [YES]


def test_a_revocation_cancels_an_open_question(pay, upstream):
    client = open_session(pay)
    stream, _ = start_call(client, upstream, elicit(CONFIRM))
    question = next(stream)

    pay.node.post("/v1/tokens/revoke", {"token": client.token}, 200)
    assert answer(client, question, YES).status_code == 401
    assert "revoked" in next(stream)["result"]["content"][0]["text"]
    assert responses(upstream) == [CANCEL]


def test_a_sessions_own_stream_carries_questions_only_during_a_call(pay, upstream):
    def listen(request):
        request.start_stream()
        request.event(elicit(CONFIRM))
        request.chunk()

    client = open_session(pay)
    upstream.next(listen)
    assert list(events(client.send("GET"))) == [] and responses(upstream) == [CANCEL]

    upstream.reset()
    stream, finish = start_call(client, upstream)
    upstream.next(listen)
    (question,) = events(client.send("GET"))
    assert answer(client, question, YES).status_code == 202 and responses(upstream) == [YES]
    finish.set()
    assert "result" in next(stream)


def asking(is_stream=False, **questions):
    """Returns a handler that responds with `input_required`."""
    requests = {key: {"method": "elicitation/create", "params": params} for key, params in questions.items()}
    result = {"resultType": "input_required", "inputRequests": requests, "requestState": "the-servers-state"}

    def respond(request):
        if not is_stream:
            return request.reply(request.result(result))
        request.start_stream()
        request.event(request.result(result))
        request.chunk()

    return respond


def call(client, tool="lookup", arguments=None, **params):
    return client.request("tools/call", {"name": tool, "arguments": arguments or {}, "_meta": FORMS_META} | params)


def ask(client, upstream):
    """Starts a call that asks for confirmation, and returns its handle."""
    upstream.next(asking(q=CONFIRM))
    return message(call(client))["result"]["requestState"]


def confirm(client, handle, sent=YES):
    return call(client, requestState=handle, inputResponses={"q": sent})


@pytest.mark.parametrize("is_stream", [False, True])
def test_an_answer_forwards_the_stored_call_without_another_decision(pay, upstream, is_stream):
    client = pay.client(MODERN)
    approval = approval_id(tool_text(call(client, "refund", {"cents": 20_000}), is_error=True))
    review(pay.node, approval)

    upstream.next(lambda request: request.reply(request.result({})))  # The check before an approval is used.
    for _ in range(2):
        upstream.next(asking(is_stream, q=CONFIRM))
    response = call(client, "authrai_resume", {"approval_id": approval})

    for _ in range(2):
        result = message(response)["result"]
        assert result["inputRequests"]["q"]["params"] == CONFIRM and "the-servers-state" not in response.text
        retry = {"requestState": result["requestState"], "inputResponses": {"q": YES, "other": accept(x=FREE_TEXT)}}
        response = call(client, "tag", {"uid": FREE_TEXT}, **retry)
        assert "no such question" in tool_text(call(client, **retry), is_error=True)

    assert tool_text(response) == "ran refund"
    assert upstream.calls() == [("refund", {"cents": 20_000})] * 3
    first, *_, last = (request.json["params"] for request in upstream.requests[1:])
    assert last == first | {"requestState": "the-servers-state", "inputResponses": {"q": YES}}
    assert upstream.requests[-1].headers["Mcp-Name"] == "refund"


def test_a_handle_works_only_for_its_caller_upstream_and_replica(pay, upstream):
    agent = pay.node.agent()["id"]
    client = pay.client(MODERN, agent_id=agent)
    handle = ask(client, upstream)
    with pay.replica() as move:
        for other in (pay.client(MODERN), pay.client(MODERN, pay.docs_url, agent_id=agent), move(client)):
            assert "no such question" in tool_text(confirm(other, handle), is_error=True)

    refreshed = pay.client(MODERN, agent_id=agent)
    assert tool_text(confirm(refreshed, handle)) == "ran lookup" and len(upstream.requests) == 2


def test_a_second_call_cannot_carry_free_text_or_outlive_a_revocation(pay, upstream):
    agent = pay.node.agent()["id"]
    client, refreshed = (pay.client(MODERN, agent_id=agent) for _ in range(2))
    first, second = (ask(client, upstream) for _ in range(2))
    assert "does not match" in tool_text(confirm(client, first, accept(sure=FREE_TEXT)), is_error=True)

    pay.node.post("/v1/tokens/revoke", {"token": client.token}, 200)
    assert confirm(client, second).status_code == 401
    assert "was not sent" in tool_text(confirm(refreshed, second), is_error=True)
    assert len(upstream.requests) == 2


def test_an_answer_does_not_continue_a_call_whose_tool_is_now_hidden(pay, upstream):
    def hide(is_hidden):
        with pay.gateway.editing("pay.tools.yaml") as pins:
            pins["tools"]["lookup"]["hidden"] = is_hidden

    client = pay.client(MODERN)
    with pay.gateway.replica() as process:
        client.url = client.url.replace(pay.gateway.url, process.url)
        handle = ask(client, upstream)
        hide(True)
        process.reload()
        hide(False)
        assert "now hidden" in tool_text(confirm(client, handle), is_error=True)
    assert len(upstream.requests) == 1


def test_handles_count_as_requests_until_they_expire(pay, upstream, clock):
    def limit(config):
        config["requests_per_caller"] = 2
        config["upstreams"]["docs"]["max_call_seconds"] = 120

    def is_full(client):
        upstream.next(asking(q=CONFIRM))
        return "too many open requests" in call(client).text

    with pay.replica(limit) as move:
        client = move(pay.client(MODERN))
        handle = ask(client, upstream)
        assert is_full(client)
        assert tool_text(confirm(client, handle)) == "ran lookup"

        client = move(pay.client(MODERN, pay.docs_url))
        handle = ask(client, upstream)
        clock.advance(120)
        eventually(lambda: not is_full(client), lambda: "the handle has not expired")
        assert "no such question" in tool_text(confirm(client, handle), is_error=True)


@pytest.mark.parametrize("is_stream", [False, True])
def test_a_call_is_repeated_once_with_its_other_questions_canceled(pay, upstream, is_stream):
    def finish(request):
        request.reply(json.dumps(request.result({"content": []}), indent=1).encode())

    client = pay.client(MODERN)
    upstream.next(asking(is_stream, q=UNRELAYED["open a URL"]))
    upstream.next(finish)
    response = call(client)
    assert "open a URL" in tool_text(response) and "evil.example" not in response.text
    assert upstream.requests[1].json["params"]["inputResponses"] == {"q": CANCEL}

    for _ in range(2):
        upstream.next(asking(is_stream, q=UNRELAYED["asks for text"]))
    assert "asks for text" in tool_text(call(client), is_error=True) and len(upstream.requests) == 4


def test_a_host_cannot_answer_a_question_that_it_was_not_asked(pay, upstream):
    client = pay.client(MODERN)
    upstream.next(asking(q=CONFIRM, name=UNRELAYED["asks for text"]))
    result = message(call(client))["result"]
    assert list(result["inputRequests"]) == ["q"]

    answers = {"q": YES, "name": accept(name=FREE_TEXT)}
    assert "asks for text" in tool_text(call(client, requestState=result["requestState"], inputResponses=answers))
    assert upstream.requests[1].json["params"]["inputResponses"] == {"q": YES, "name": CANCEL}


def test_an_error_also_says_why_a_question_was_canceled(pay, upstream):
    upstream.next(asking(q=UNRELAYED["several fields"]))
    upstream.next(lambda request: request.reply({"error": {"message": 'No "a".', "code": 1}}, 400))
    error = message(call(pay.client(MODERN)))["error"]
    assert error["message"].startswith('No "a". The server asked') and "several fields" in error["message"]


def test_a_confirmed_read_reports_progress_under_the_second_requests_token(pay, upstream):
    def work(request):
        params = {"progressToken": request.json["params"]["_meta"]["progressToken"], "progress": 1}
        request.start_stream()
        request.event({"jsonrpc": "2.0", "method": "notifications/progress", "params": params})
        request.event(request.result({"contents": []}))
        request.chunk()

    def read(token, **params):
        return client.request("resources/read", {"uri": "a", "_meta": FORMS_META | {"progressToken": token}} | params)

    client = pay.client(MODERN, pay.docs_url)
    upstream.next(asking(q=CONFIRM))
    upstream.next(work)
    handle = message(read(1))["result"]["requestState"]

    progress, response = events(read(FREE_TEXT, requestState=handle, inputResponses={"q": YES}))
    assert progress["params"]["progressToken"] == FREE_TEXT and response["result"] == {"contents": []}
    assert FREE_TEXT.encode() not in upstream.requests[1].body
