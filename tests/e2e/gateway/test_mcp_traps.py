"""Requests and failures that have broken other MCP gateways. Each test checks what reached the upstream."""

import gzip
import http.client
import json
import zlib

import pytest

from support.gateway.gateways import MODERN, SECRET, events, tool_text
from support.gateway.payments import notification, protected
from support.harness import TIMEOUT_S, free_port


@pytest.fixture(scope="module")
def pay(node, tmp_path_factory):
    with protected(node, tmp_path_factory.mktemp("gateway")) as pay:
        yield pay


@pytest.fixture(autouse=True)
def upstream(pay):
    pay.upstream.reset()
    return pay.upstream


@pytest.fixture(scope="module")
def client(pay):
    return pay.client()


@pytest.fixture(scope="module")
def modern(pay):
    return pay.client(MODERN)


def envelope(params='{"name":"lookup","arguments":{"uid":"x"}}', more=""):
    """Returns the text of a `tools/call`, with `more` members."""
    return f'{{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{params}{more}}}'


def with_arguments(arguments, tool="lookup"):
    return envelope(f'{{"name":"{tool}","arguments":{arguments}}}')


def send_raw(client, target, headers=(), body=None):
    """Sends a valid call without normalizing its target or merging its headers, and returns the status."""
    body = body or envelope()
    connection = http.client.HTTPConnection(client.url.split("/")[2], timeout=TIMEOUT_S)
    connection.putrequest("POST", target)
    own = {"Authorization": f"Bearer {client.token}", "Content-Length": len(body)}
    for name, value in (*own.items(), *headers):
        connection.putheader(name, value)
    connection.endheaders(body.encode())
    with connection.getresponse() as response:
        return response.status


def test_the_unchanged_requests_of_these_tests_are_forwarded(client, upstream):
    assert tool_text(client.send(data=envelope())) == "ran lookup"
    assert send_raw(client, "/pay/mcp") == 200
    assert upstream.calls() == [("lookup", {"uid": "x"})] * 2


@pytest.mark.parametrize(
    ("tool", "arguments"),
    [
        ("lookup", {"uid": "x", "UID": "secret"}),
        ("lookup", {"UID": "secret", "uid": "x"}),
        ("lookup", {"UID": "secret"}),
        ("lookup", {"\N{KELVIN SIGN}ind": "secret"}),
        ("lookup", {"row\N{LATIN SMALL LETTER LONG S}": []}),
        ("lookup", {"filter": {"Owner": "secret"}}),
        ("lookup", {"rows": [{"id": 1}, {"ID": 2}]}),
        ("tag", {"UID": "secret"}),
        ("tag", {"\N{KELVIN SIGN}": "x", "k": "secret"}),
    ],
)
def test_an_argument_in_another_case_is_rejected(client, upstream, tool, arguments):
    text = tool_text(client.call(tool, arguments), is_error=True)
    assert "only by case" in text or "must be spelled" in text
    assert not upstream.requests


@pytest.mark.parametrize(
    "body",
    [
        envelope(more=',"Method":"tools/list"'),
        envelope(more=',"PARAMS":{"name":"wipe"}'),
        envelope(more=',"param\\u017f":{"name":"wipe"}'),
        envelope(more=',"ID":2'),
        envelope('{"name":"lookup","Name":"wipe"}'),
        envelope('{"NAME":"wipe"}'),
        envelope('{"name":"lookup","arguments":{},"Arguments":{"uid":"secret"}}'),
        envelope('{"name":"lookup","ARGUMENTS":{"uid":"secret"}}'),
        envelope('{"name":"lookup","_META":{"user":"root"}}'),
        '{"jsonrpc":"2.0","id":1,"method":"ping","METHOD":"tools/call","Params":{"name":"wipe"}}',
        '{"jsonrpc":"2.0","id":1,"result":{},"Method":"tools/call","Params":{"name":"wipe"}}',
    ],
)
def test_an_envelope_member_in_another_case_is_rejected(client, upstream, body):
    assert client.send(data=body).status_code == 400
    assert not upstream.requests


@pytest.mark.parametrize(
    "arguments",
    [{"cents": it} for it in ("999", True, 1.5, [999], None)]
    + [{"cents": 1, "notify": it} for it in ("yes", "true", 1)]
    + [{"cents": 1, "note": 7}],
    ids=json.dumps,
)
def test_a_value_that_a_server_could_coerce_is_rejected(client, upstream, arguments):
    text = tool_text(client.call("refund", arguments), is_error=True)
    assert text.startswith("The call has not run. arguments") and list(arguments)[-1] in text
    assert not upstream.requests


@pytest.mark.parametrize("cents", [2**53, 2**64 + 1, -(2**64) + 20000])
def test_an_integer_that_a_server_could_round_or_wrap_does_not_pass_a_rule(client, upstream, cents):
    assert "has not run" in tool_text(client.call("refund", {"cents": cents}), is_error=True)
    assert not upstream.requests


MALFORMED = {
    "a duplicate argument": with_arguments('{"uid":"x","uid":"secret"}'),
    "an escaped duplicate": with_arguments('{"uid":"x","u\\u0069d":"secret"}'),
    "a nested duplicate": with_arguments('{"rows":[{"id":1,"id":2}]}'),
    "a duplicate tool": envelope('{"name":"wipe","name":"lookup"}'),
    "a duplicate method": envelope(more=',"method":"ping"'),
    "a batch": f"[{envelope()},{envelope()}]",
    "a batch of one": f"[{envelope()}]",
    "an empty batch": "[]",
    "two messages": envelope() + "\n" + envelope(),
    "no id": envelope().replace('"id":1,', ""),
    "a null id": envelope().replace('"id":1', '"id":null'),
    "an object as id": envelope().replace('"id":1', '"id":{}'),
    "another JSON-RPC version": envelope().replace("2.0", "1.0"),
    "positional parameters": envelope('["lookup",{"uid":"secret"}]'),
    "arguments in a string": with_arguments(json.dumps('{"uid":"secret"}')),
    "no tool": envelope("{}"),
    "a lone surrogate": with_arguments('{"uid":"\\ud800"}'),
    "invalid UTF-8": envelope().encode().replace(b'"x"', b'"\xc0\xaf"'),
    "UTF-16": envelope().encode("utf-16"),
    "a comment": with_arguments('{"uid":"x"/*,"uid":"secret"*/}'),
    "NaN": with_arguments('{"cents":NaN}', "refund"),
    "deep nesting": with_arguments("[" * 10_000 + "]" * 10_000),
    "no body": "",
}


@pytest.mark.parametrize("name", MALFORMED)
def test_anything_but_one_unambiguous_message_is_a_400(client, upstream, name):
    response = client.send(data=MALFORMED[name])
    assert response.status_code == 400 and response.json()["error"]["message"]
    assert not upstream.requests


@pytest.mark.parametrize(
    ("coding", "encode"),
    [("gzip", gzip.compress), ("deflate", zlib.compress), ("identity, gzip", bytes), (None, gzip.compress)],
)
def test_a_compressed_body_is_a_400(client, upstream, coding, encode):
    assert client.send(data=encode(envelope().encode()), headers={"Content-Encoding": coding}).status_code == 400
    assert not upstream.requests


def test_a_body_must_be_json_of_at_most_one_mebibyte(client, upstream):
    assert client.send(data=envelope(), headers={"Content-Type": "text/plain"}).status_code == 415
    assert client.send(data=envelope(), headers={"Content-Type": "application/json; charset=utf-7"}).status_code == 415
    assert client.send(data=envelope().ljust(2**20 + 1)).status_code == 413
    assert not upstream.requests


def test_the_upstream_receives_the_values_that_rules_saw(client, upstream):
    tool_text(client.send(data=with_arguments('{ "c\\u0065nts" : 1.0e3, "note": "\\u0041" }', "refund")))
    assert b'"arguments":{"c\\u0065nts":1.0e3,"note":"\\u0041"}' in upstream.requests.pop().body

    assert "must approve" in client.send(data=with_arguments('{"c\\u0065nts":1.0e5}', "refund")).text
    assert "private" in client.send(data=with_arguments('{"u\\u0069d":"s\\u0065cret"}')).text
    assert not upstream.requests


MIRRORED = {"Mcp-Param-Region": "eu", "Mcp-Param-Limit": "5"}


@pytest.mark.parametrize("sender", ["client", "modern"])
@pytest.mark.parametrize(
    "header",
    [
        {"Mcp-Method": "ping"},
        {"Mcp-Method": "TOOLS/CALL"},
        {"Mcp-Name": "wipe"},
        {"Mcp-Name": "=?base64?d2lwZQ==?="},
        {"Mcp-Param-Region": "us"},
        {"Mcp-Param-Region": "EU"},
        {"Mcp-Param-Limit": "500"},
        {"Mcp-Param-Tenant": "another"},
    ],
    ids=str,
)
def test_a_header_that_disagrees_with_the_body_is_a_400(request, upstream, sender, header):
    response = request.getfixturevalue(sender).call("query", {"region": "eu", "limit": 5}, headers=MIRRORED | header)
    assert (response.status_code, response.json()["error"]["code"]) == (400, -32020)
    assert not upstream.requests


def test_a_mirrored_header_cannot_be_repeated_added_or_omitted(client, modern, upstream):
    assert send_raw(client, "/pay/mcp", [("Mcp-Name", "lookup"), ("Mcp-Name", "wipe")]) == 400
    assert modern.call("query", headers={"Mcp-Param-Region": "us"}).status_code == 400
    for name in ("Mcp-Method", "Mcp-Name", "Mcp-Param-Region"):
        response = modern.call("query", {"region": "eu", "limit": 5}, headers=MIRRORED | {name: None})
        assert response.status_code == 400, name
    assert not upstream.requests


def test_the_gateway_writes_the_mirrored_headers_from_the_body(modern, upstream):
    headers = {"Mcp-Name": "=?base64?cXVlcnk=?=", "Mcp-Param-Region": "=?base64?ZXUNCng6IHk=?="}
    tool_text(modern.call("query", {"region": "eu\r\nx: y", "limit": 5}, headers=headers | {"Mcp-Param-Limit": "5.0"}))
    received = upstream.requests[0].headers
    names = ("Mcp-Method", "Mcp-Name", "Mcp-Param-Region", "Mcp-Param-Limit", "x")
    assert [received[it] for it in names] == ["tools/call", "query", headers["Mcp-Param-Region"], "5", None]


@pytest.mark.parametrize(
    "path", ["sec\tret", "secret ", "public/../secret", "public/%2E%2e/secret", "public\\..\\secret"]
)
def test_a_uri_that_a_server_would_rewrite_is_a_400(pay, upstream, path):
    assert pay.client(url=pay.docs_url).request("resources/read", {"uri": f"file:///{path}"}).status_code == 400
    assert not upstream.requests


def test_withholding_a_body_does_not_outlast_a_revocation(pay, upstream):
    client, body = pay.client(url=pay.docs_url), b'{"jsonrpc":"2.0","id":1,"method":"resources/list"}'
    connection = http.client.HTTPConnection(client.url.split("/")[2], timeout=TIMEOUT_S)
    headers = {"Authorization": f"Bearer {client.token}", "Content-Length": len(body), "Expect": "100-continue"}
    connection.request("POST", "/docs/mcp", headers=headers)
    assert b"100 Continue" in connection.sock.recv(100)
    pay.node.post("/v1/tokens/revoke", {"token": client.token}, 200)
    connection.send(body)
    assert connection.getresponse().status == 401
    assert not upstream.requests


@pytest.mark.parametrize("tool", ["wipe", "added_later", "Lookup", "lookup ", "lookup\0", "resources/read", ""])
def test_a_hidden_or_unpinned_tool_is_not_callable(client, upstream, tool):
    error = client.call(tool).json()["error"]
    assert error["code"] == -32602 and error["message"].startswith("Unknown tool")
    assert not upstream.requests


def test_another_callers_session_is_a_404(pay, upstream):
    agent = pay.node.agent()["id"]
    owner, thief = pay.in_session(pay.client(agent_id=agent)), pay.in_session(pay.client())
    tag, upstream_id = owner.session.split(".")
    own_tag, own_id = thief.session.split(".")
    for session in (owner.session, upstream_id, f".{upstream_id}", f"{own_tag}.{upstream_id}", f"{tag}.{own_id}"):
        headers = {"Mcp-Session-Id": session}
        responses = [thief.call("lookup", headers=headers), thief.send("GET", headers), thief.send("DELETE", headers)]
        assert [it.status_code for it in responses] == [404] * 3, session
    assert send_raw(thief, "/pay/mcp", [("Mcp-Session-Id", thief.session), ("Mcp-Session-Id", upstream_id)]) == 404
    elsewhere = pay.client(url=pay.docs_url, agent_id=agent)
    assert elsewhere.call("lookup", headers={"Mcp-Session-Id": owner.session}).status_code == 404
    assert not upstream.requests
    tool_text(owner.call("lookup"))
    assert upstream.requests[0].headers["Mcp-Session-Id"] == upstream_id


@pytest.mark.parametrize("name", ["initialize", "call", "listen"])
def test_an_upstream_401_is_an_error_that_names_the_credential(pay, upstream, name):
    client = pay.in_session(pay.client())
    send = {
        "initialize": client.initialize,
        "call": lambda: client.call("lookup"),
        "listen": lambda: client.send("GET"),
    }
    upstream.next(lambda it: it.reply({"error": f"bad key {SECRET}"}, 401, {"WWW-Authenticate": "Bearer"}))
    response = send[name]()
    assert tool_text(response, is_error=True) if name == "call" else response.status_code == 502
    assert "WWW-Authenticate" not in response.headers
    assert "upstream credential" in response.text and "UPSTREAM_SECRET" in response.text
    assert SECRET not in response.text and len(upstream.requests) == 1


@pytest.mark.parametrize("status", [301, 302, 303, 307, 308])
def test_a_redirect_is_neither_followed_nor_relayed(client, upstream, status):
    upstream.next(lambda it: it.reply(status=status, headers={"Location": f"{upstream.url}/elsewhere"}))
    response = client.call("lookup")
    assert "redirects" in tool_text(response, is_error=True) and "Location" not in response.headers
    assert len(upstream.requests) == 1


@pytest.mark.parametrize("status", [429, 500])
def test_an_upstream_error_is_relayed_without_the_secret_or_a_retry(client, upstream, status):
    upstream.next(lambda it: it.reply({"error": f"{SECRET} failed"}, status, {"Retry-After": "0"}))
    response = client.call("lookup")
    assert (response.status_code, response.json()) == (status, {"error": "*" * len(SECRET) + " failed"})
    assert len(upstream.requests) == 1


@pytest.mark.parametrize(
    "chunks", [(SECRET[:9], SECRET[9:]), (SECRET.replace("-", r"\u002d"), "")], ids=["split", "escaped"]
)
def test_a_handshake_masks_a_secret_that_is_split_or_escaped(pay, upstream, chunks):
    def quote_secret(request):
        request.start_stream({"Content-Type": "application/json"})
        request.chunk(f'{{"jsonrpc":"2.0","id":1,"error":{{"code":1,"message":"{chunks[0]}'.encode())
        request.chunk(f'{chunks[1]}"}}}}'.encode())
        request.chunk()

    upstream.next(quote_secret)
    assert pay.client().initialize().json()["error"] == {"code": 1, "message": "*" * len(SECRET)}


def test_only_allowed_request_headers_reach_the_upstream(client, upstream):
    names = """Cookie Proxy-Authorization X-Api-Key X-HTTP-Method-Override X-HTTP-Method X-Method-Override Forwarded
        X-Forwarded-For X-Forwarded-Host X-Original-URL X-Grafana-URL Host Keep-Alive TE Trailer Upgrade Referer
        User-Agent Accept Accept-Encoding Last-Event-ID Range Baggage Tracestate"""
    headers = dict.fromkeys(names.split(), "smuggled") | {"Connection": "Authorization, smuggled"}
    headers |= {"Origin": "https://app.example", "Content-Type": "application/json; note=smuggled"}
    tool_text(client.call("lookup", headers=headers))
    (received,) = upstream.requests
    allowed = {"host", "accept", "authorization", "user-agent", "content-type", "content-length"}
    assert {name.lower() for name in received.headers} - {"traceparent"} == allowed | {"mcp-protocol-version"}
    assert received.headers.get_all("Authorization") == [f"Bearer {SECRET}"]
    assert "smuggled" not in str(received.headers)


@pytest.mark.parametrize("status", [200, 403])
def test_cookies_challenges_links_and_origin_policies_do_not_reach_the_caller(client, upstream, status):
    names = "Set-Cookie WWW-Authenticate Location Link Refresh Alt-Svc Access-Control-Allow-Origin Cache-Control"
    upstream.next(lambda it: it.reply(it.result({}), status, dict.fromkeys(names.split(), "smuggled")))
    response = client.call("lookup")
    assert response.status_code == status and "smuggled" not in str(response.headers)
    assert response.headers["Cache-Control"] == "private, no-store"


@pytest.mark.parametrize(
    "target",
    [
        "/pay/mcp/../admin",
        "/pay/mcp/%2e%2e/admin",
        "/pay/../docs/mcp",
        "/pay/mcp%2f..%2fadmin",
        "/pay/mcp%252f",
        "/pay/mcp;admin",
        "/pay/mcp/admin",
        "/pay//mcp",
        "//pay/mcp",
        "/pay",
    ],
)
def test_only_the_resources_own_path_is_served(client, upstream, target):
    assert send_raw(client, target) == 404
    assert not upstream.requests


def test_a_caller_cannot_choose_the_upstream_url(client, upstream):
    assert send_raw(client, f"{upstream.url}/pay/mcp") == 400
    assert send_raw(client, "/pay/mcp?sessionId=other&toolsets=all") == 200
    assert [it.requestline for it in upstream.requests] == ["POST /mcp HTTP/1.1"]


def test_a_request_with_two_lengths_is_a_400(client, upstream):
    chunked = f"{len(envelope()):x}\r\n{envelope()}\r\n0\r\n\r\n"
    assert send_raw(client, "/pay/mcp", [("Transfer-Encoding", "chunked")], chunked) == 400
    assert not upstream.requests


@pytest.mark.parametrize(
    "origin",
    ["https://evil.example", "null", "", "http://app.example", "https://app.example.evil.example", "http://127.0.0.1"],
)
def test_a_foreign_origin_is_a_403(client, upstream, origin):
    preflight = client.send("OPTIONS", {"Origin": origin, "Access-Control-Request-Method": "POST"})
    for response in (preflight, client.call("lookup", headers={"Origin": origin})):
        assert response.status_code == 403 and "Access-Control-Allow-Origin" not in response.headers
    assert not upstream.requests


def test_nothing_is_forwarded_when_no_node_responds(pay, client, upstream):
    with pay.replica(lambda config: config["authrai"].update(urls=[f"http://127.0.0.1:{free_port()}"])) as move:
        response = move(client).call("lookup")
    assert response.status_code == 503 and "Retry-After" in response.headers
    assert not upstream.requests


def test_nothing_is_forwarded_when_the_decision_is_lost(pay, client, upstream):
    with pay.replica_behind_relay() as (move, relay):
        relay.handler = lambda request: request.path == "/v1/calls" or pay.relay(request)
        assert "may have been charged" in tool_text(move(client).call("lookup"), is_error=True)
    # The gateway's readiness probes pass through the relay too, at any time.
    assert "/v1/calls" in [it.path for it in relay.requests] and not upstream.requests


def test_an_unreachable_upstream_is_a_tool_error_that_says_nothing_was_sent(pay, client):
    with pay.replica(lambda config: config["upstreams"]["pay"].update(url=f"http://127.0.0.1:{free_port()}")) as move:
        response = move(client).call("lookup")
    assert "nothing was sent" in tool_text(response, is_error=True)


def half_a_body(request):
    request.head(200, {"Content-Type": "application/json", "Content-Length": 100})
    request.wfile.write(b'{"jsonrpc":')


def half_a_body_without_a_length(request):
    request.head(200, {"Content-Type": "application/json"})
    request.wfile.write(b'{"result":{')


def stream_of(*chunks):
    """Returns a handler that sends these chunks of an event stream. An empty one ends it cleanly."""

    def send(request):
        request.start_stream()
        for chunk in chunks:
            request.chunk(chunk.encode())

    return send


BREAKS = {
    "before the response": lambda _: None,
    "with something other than HTTP": lambda request: request.wfile.write(b"panic\r\n\r\n"),
    "within a JSON body": half_a_body,
    "within a JSON body without a length": half_a_body_without_a_length,
    "with an empty body": lambda request: request.reply(),
    "behind Envoy": lambda request: request.reply(b"upstream connect error or disconnect", 503),
    "behind a proxy": lambda request: request.reply(b"<h1>Bad Gateway</h1>", 502),
    "behind a proxy that times out": lambda request: request.reply(b"<h1>Gateway Timeout</h1>", 504),
    "cleanly after an event ID": stream_of("id: 1\ndata:\n\n", ""),
    "before the first event": stream_of(),
    "between events": stream_of(f"data: {json.dumps(notification())}\n\n"),
    "cleanly after a notification": stream_of(f"data: {json.dumps(notification())}\n\n", ""),
    "cleanly after logging an error": stream_of(f"data: {json.dumps(notification('error'))}\n\n", ""),
    "within the result": stream_of('data: {"jsonrpc":"2.0","id":1,"result":{"cont'),
    "cleanly within the result": stream_of('data: {"jsonrpc":"2.0","id":1,"result":{"cont', ""),
}


def assert_outcome_unknown(response):
    """Reads only the last message, since an earlier one may be incomplete."""
    last = json.loads(response.text.rpartition("data: ")[2])
    assert response.status_code == 200 and last.get("id") == 1 and last["result"]["isError"], response.text
    assert last["result"]["content"][0]["text"].startswith("The outcome is unknown")


@pytest.mark.parametrize("when", BREAKS)
def test_the_outcome_is_unknown_if_the_upstream_breaks_off(client, upstream, when):
    upstream.next(BREAKS[when])
    assert_outcome_unknown(client.call("refund", {"cents": 1}))
    assert upstream.calls() == [("refund", {"cents": 1})]


def test_a_break_after_the_result_adds_no_second_response(client, upstream):
    upstream.next(lambda it: (it.start_stream(), it.event(it.result({}))))
    assert list(events(client.call("lookup"))) == [{"jsonrpc": "2.0", "id": 1, "result": {}}]


def test_a_call_on_a_reused_connection_that_breaks_is_not_retried(client, upstream):
    def keep_alive(request):
        request.reply(request.result({"content": []}), headers={"Connection": "keep-alive"})
        request.handle_one_request()

    upstream.next(keep_alive)
    upstream.next(BREAKS["before the response"])
    tool_text(client.call("lookup"))
    assert_outcome_unknown(client.call("refund", {"cents": 1}))
    assert len(upstream.requests) == 2


@pytest.mark.parametrize("when", ["before the response", "within a JSON body", "between events"])
def test_the_outcome_is_unknown_if_the_upstream_hangs(pay, client, upstream, when):
    upstream.next(lambda request: (BREAKS[when](request), request.hang()))
    with pay.replica(lambda config: config["upstreams"]["pay"].update(timeout_seconds=1)) as move:
        response = move(client).call("refund", {"cents": 1})
    assert_outcome_unknown(response)
    assert "timeout_seconds" in response.text and upstream.calls() == [("refund", {"cents": 1})]


def test_a_request_that_needs_no_decision_cannot_carry_its_token(pay, upstream):
    client = pay.client(MODERN, pay.docs_url, scope=["docs.prompts"])
    response = client.request("prompts/list", {"cursor": client.token})

    assert not upstream.requests
    assert "The token is never forwarded" in response.text
