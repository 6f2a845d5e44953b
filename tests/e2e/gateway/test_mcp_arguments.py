"""An allowed call's arguments reach the upstream as the caller wrote them, and an approval covers only those."""

import json

import pytest

from support.gateway.gateways import Client, Gateway, approval_id, message, review, tool_text
from support.gateway.payments import INTEGER, STRING
from support.servers.recording_upstream import RecordingUpstream, tool

PLAIN_TEXT = {"type": "object", "properties": {"text": {"type": "object", "properties": {"content": STRING}}}}
OPEN = {"type": "object", "additionalProperties": True}
PROPERTIES = {
    "sort": OPEN,
    "filter": OPEN,
    "id": INTEGER,
    "note": STRING,
    "plain": PLAIN_TEXT,
    "blocks": {"type": "array", "items": {"anyOf": [PLAIN_TEXT, OPEN]}},
}
TOOLS = [tool("find", PROPERTIES), tool("delete", PROPERTIES), tool("get", PROPERTIES, required=["id"])]
RULES = [
    {"effect": "require_approval", "tools": ["delete"]},
    {"effect": "deny", "tools": ["get"], "condition": "call.arguments.id == 7"},
]
VERBATIM = {
    "member order": '{"sort":{"priority":-1,"created":1},"filter":{"size":{"$ne":{"w":2,"h":1}}}}',
    "order within arrays": '{"filter":{"$or":[{"z":1,"10":2,"2":3,"a":4}]}}',
    "number literals": '{"filter":{"in":[1.0,1.50,1e3,1E+2,-0,-0.0,0.10000000000000001]}}',
    "big integers": '{"id":9223372036854775807,"filter":{"in":[-9007199254740993,123456789012345678901234567890]}}',
    "null for optional arguments": '{"note":null,"id":null,"plain":{"text":null}}',
    "an open branch": '{"blocks":[{"text":{"content":"a","link":"b"},"annotations":{"bold":true}}]}',
}
WIDTH_FIRST = {"filter": {"size": {"w": 2, "h": 1}}}
HEIGHT_FIRST = {"filter": {"size": {"h": 1, "w": 2}}}


@pytest.fixture(scope="module")
def server():
    with RecordingUpstream(TOOLS) as server:
        yield server


@pytest.fixture(scope="module")
def gateway(node, server, tmp_path_factory):
    gateway = Gateway(node, tmp_path_factory.mktemp("gateway"))
    gateway.add("db", f"{server.url}/mcp")
    with gateway.editing("db.tools.yaml") as pins:
        pins["prompts"] = {"scope": "db.prompts"}
    gateway.apply()
    node.post("/v1/policies", {"name": "Database", "rules": RULES}, 201)

    with gateway.running():
        yield gateway


@pytest.fixture
def upstream(gateway, server):
    server.reset()
    return server


@pytest.fixture
def client(gateway):
    url = f"{gateway.url}/db/mcp"
    return Client(url, gateway.token(url))


def send(client, name, arguments, method="tools/call"):
    """Sends arguments that are given as JSON text."""
    params = f'{{"name":"{name}","arguments":{arguments}}}'
    return client.send(data=f'{{"jsonrpc":"2.0","id":1,"method":"{method}","params":{params}}}')


def held(response):
    return approval_id(tool_text(response, is_error=True))


def assert_received(upstream, arguments):
    assert f'"arguments":{arguments}' in upstream.requests[-1].body.decode()


@pytest.mark.parametrize("name", VERBATIM)
def test_arguments_are_forwarded_as_written(client, upstream, name):
    assert tool_text(send(client, "find", VERBATIM[name])) == "ran find"
    assert_received(upstream, VERBATIM[name])


@pytest.mark.parametrize("name", VERBATIM)
def test_a_resumed_call_is_forwarded_as_written(node, client, upstream, name):
    approval = held(send(client, "delete", VERBATIM[name]))
    review(node, approval)

    assert tool_text(client.resume(approval)) == "ran delete"
    assert_received(upstream, VERBATIM[name])


def test_a_prompts_arguments_keep_their_order(client, upstream):
    arguments = '{"z":"1","a":"2"}'
    assert "result" in message(send(client, "summary", arguments, "prompts/get"))
    assert_received(upstream, arguments)


@pytest.mark.parametrize("name", ["member order", "number literals", "big integers"])
def test_notifications_and_results_are_relayed_as_written(client, upstream, name):
    params = f'"params":{{"level":"info","data":{VERBATIM[name]}}}'
    result = f'"result":{{"structuredContent":{VERBATIM[name]},"content":[]}}'

    def respond(request):
        request.start_stream()
        request.chunk(f'data: {{"jsonrpc":"2.0","method":"notifications/message",{params}}}\n\n'.encode())
        request.chunk(f'data: {{"jsonrpc":"2.0","id":{json.dumps(request.json["id"])},{result}}}\n\n'.encode())
        request.chunk()

    upstream.next(respond)
    text = client.call("find").text
    assert params in text and result in text


@pytest.mark.parametrize(
    ("approved", "other"),
    [
        (WIDTH_FIRST, HEIGHT_FIRST),
        (HEIGHT_FIRST, WIDTH_FIRST),
        ({"blocks": [{"b": 1, "a": 2}]}, {"blocks": [{"a": 2, "b": 1}]}),
        ({"id": 2**63 - 1}, {"id": 2**63 - 2}),
    ],
)
def test_an_approval_binds_nested_order_and_every_digit(node, client, upstream, approved, other):
    approval = held(client.call("delete", approved))
    review(node, approval)

    assert held(client.call("delete", other)) != approval
    assert not upstream.calls()
    assert tool_text(client.call("delete", approved)) == "ran delete"


@pytest.mark.parametrize(("approved", "other"), [("1000", "1e3"), ("1.10", "1.1"), ("1.0", "1"), ("0", "-0")])
def test_an_approval_binds_number_literals(node, client, upstream, approved, other):
    def delete(literal):
        return send(client, "delete", f'{{"filter":{{"version":{literal}}}}}')

    approval = held(delete(approved))
    review(node, approval)

    assert held(delete(other)) != approval
    assert not upstream.calls()
    assert tool_text(delete(approved)) == "ran delete"


def test_an_approval_fits_top_level_arguments_in_any_order(node, client):
    review(node, held(client.call("delete", {"id": 1} | WIDTH_FIRST)))
    assert tool_text(client.call("delete", WIDTH_FIRST | {"id": 1})) == "ran delete"


def test_a_caller_cannot_show_reviewers_one_order_under_the_call_id_of_another(node, gateway, client):
    approval = held(client.call("delete", WIDTH_FIRST))
    call_id = node.get(f"/v1/approvals/{approval}")["request"]["call"]["call_id"]
    assert call_id.startswith("member-order:")

    token = gateway.token(client.url)
    call = {"tool": "delete", "call_id": call_id, "attempt_id": "a" * 16}
    call |= node.tenant() | {"target_service": client.url, "required_scope": ["db.write"]}
    forged = node.call("POST", "/v1/calls", token, json=call | {"arguments": HEIGHT_FIRST})
    assert forged.status_code in (400, 422) and "call_id" in forged.text, forged.text
    assert "approval_id" in node.call("POST", "/v1/calls", token, json=call | {"arguments": WIDTH_FIRST}).json()


def test_a_call_is_denied_if_a_condition_reads_a_big_integer(client, upstream):
    assert "denied" in tool_text(client.call("get", {"id": 2**53 + 1}), is_error=True)
    assert not upstream.requests
    tool_text(client.call("get", {"id": 8, "filter": {"unread": 2**53 + 1}}))


@pytest.mark.parametrize(
    ("name", "arguments"),
    [
        ("get", {"id": None}),
        ("find", {"unlisted": None}),
        ("find", {"plain": {"annotations": {}}}),
        ("find", {"blocks": [{"TEXT": {}}]}),
    ],
    ids=str,
)
def test_null_and_open_branches_loosen_no_other_check(client, upstream, name, arguments):
    assert tool_text(client.call(name, arguments), is_error=True).startswith("The call has not run. arguments")
    assert not upstream.requests
