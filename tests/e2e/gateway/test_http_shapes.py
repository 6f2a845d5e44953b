"""An operation accepts the forms, paths, media types and sizes that it declares, and forwards them unchanged."""

import pytest

from support.gateway.gateways import review
from support.gateway.http_gateways import configuration_error, deployed, problem

FORM = "application/x-www-form-urlencoded"
MERGE_PATCH = "application/merge-patch+json"
JSON_PATCH = "application/json-patch+json"
LARGEST = 8 * 2**20
STRINGS = {"type": "array", "items": {"type": "string"}}
REFUND = {"properties": {"charge": {}, "amount": {"type": "integer"}, "metadata": {"type": "object"}, "tags": STRINGS}}
OPERATIONS = {
    "refund": {"route": "POST /refunds", "content_type": FORM, "body": REFUND, "array_style": "indexed"},
    "search": {"route": "GET /search", "query": {"properties": {"label": STRINGS, "page": {"type": "integer"}}}},
    "issues": {"route": "GET /projects/{project}/issues", "encoded_slashes": ["project"]},
    "user": {"route": "GET /users/{id}"},
    "file": {"route": "GET /files/{*path}"},
    "keys": {"route": "GET /files/private/keys", "hidden": True},
    "patch": {"route": "POST /patch", "content_type": [MERGE_PATCH, JSON_PATCH], "body": "any"},
    "bulk": {"route": "POST /bulk", "content_type": "application/x-ndjson", "body": "any"},
    "render": {"route": "POST /render", "content_type": "text/plain", "body": "any"},
    "find": {"route": "POST /find", "body": "any", "query": ["limit"]},
    "update": {
        "route": "POST /orders/{id}",
        "query": {"properties": {"limit": {"type": "string"}, "tags": STRINGS}},
        "body": {"properties": {"id": {}, "Limit": {}, "tags": {}}},
    },
    "rename": {"route": "POST /teams/{id}", "content_type": FORM, "body": {"properties": {"id": {}}}},
    "index": {"route": "POST /documents/{id}", "body": {"type": "object"}},
    "purge": {"route": "POST /purge", "body": "any"},
    "chat": {"route": "POST /chat", "body": {"properties": {"model": {}, "photo": {}}}, "max_body_bytes": LARGEST},
}
DENIED = {
    "search": "'hr' in call.arguments.query.label",
    "issues": "call.arguments.path.project == 'acme/hr'",
    "file": "call.arguments.path.path == 'hr/pay'",
    "patch": f"call.arguments.headers['content-type'] == '{JSON_PATCH}'",
    "chat": "call.arguments.body.model != 'mini'",
}
AMOUNT = "call.arguments.body.amount"
RULES = [
    {"effect": "require_approval", "tools": ["refund"], "condition": f"!has({AMOUNT}) || {AMOUNT} > 10000"},
    {"effect": "require_approval", "tools": ["purge"]},
    *({"effect": "deny", "tools": [tool], "condition": condition} for tool, condition in DENIED.items()),
]


@pytest.fixture(scope="module")
def deployment(node, tmp_path_factory):
    with deployed(node, tmp_path_factory.mktemp("gateway"), OPERATIONS, RULES) as deployment:
        yield deployment


@pytest.fixture
def api(deployment):
    return deployment.caller()


def post(api, path, body, media_type="application/json"):
    return api.send("POST", path, {"Content-Type": media_type}, data=body.encode())


def bodies(api):
    return [request.body.decode() for request in api.upstream.requests]


def test_json_keeps_its_member_order_and_literals(api):
    body = '{"sort":{"z":-1,"a":1},"id":9223372036854775807,"rate":1.50,"size":1E3,"name":"\\u00e9 é"}'
    assert post(api, "/find", body.replace(",", " ,\n")).ok
    assert bodies(api) == [body]


def test_an_approval_binds_the_member_order(api):
    body = '{"size":{"w":2,"h":1}}'
    review(api.gateway.node, problem(post(api, "/purge", body), 403, "approval_required")["approval_id"])

    problem(post(api, "/purge", '{"size":{"h":1,"w":2}}'), 403, "approval_required")
    assert post(api, "/purge", body).ok
    assert bodies(api) == [body]


def test_an_approval_binds_number_literals(api):
    body = '{"version":1.10}'
    review(api.gateway.node, problem(post(api, "/purge", body), 403, "approval_required")["approval_id"])

    for other in ('{"version":1.1}', '{"version":110e-2}'):
        problem(post(api, "/purge", other), 403, "approval_required")
    assert post(api, "/purge", body).ok
    assert bodies(api) == [body]


def test_a_form_is_reencoded_in_order(api):
    assert post(api, "/refunds", "metadata[z]=a+b%26amount%3D9&amount=10000&tags[0]=é", FORM).ok
    assert bodies(api) == ["metadata%5Bz%5D=a%20b%26amount%3D9&amount=10000&tags%5B0%5D=%C3%A9"]
    assert api.upstream.requests[0].headers["Content-Type"] == FORM


def test_a_condition_holds_large_and_full_refunds(api):
    for form in ("amount=10001", "%61mount=1000%32", "charge=ch_1", "metadata[amount]=1", ""):
        problem(post(api, "/refunds", form, FORM), 403, "approval_required")
    assert api.received() == []


def test_a_form_that_servers_could_read_differently_is_rejected(api):
    forms = [f"amount={value}" for value in ("", "010", "%2B1", "+1", "1e9", "1.0", "0x10", "1_000", "1;amount=99999")]
    names = ["amount", "Amount", "amount[]", "[amount]", "+amount", "amount%00", "tags[1]", "tags[]", "_method"]
    for form in forms + [f"amount=1&{name}=99999" for name in names]:
        assert post(api, "/refunds", form, FORM).status_code == 400, form
    assert api.received() == []


def test_a_name_cannot_be_in_both_query_and_body(api):
    problem(post(api, "/refunds?amount=99999", "amount=1", FORM), 400, "invalid_arguments")
    problem(post(api, "/find?limit=9", '{"limit":1}'), 400, "invalid_arguments")
    assert api.received() == []


def test_a_json_body_cannot_have_a_name_that_is_declared_only_for_the_query(api):
    assert "limit" in problem(post(api, "/find", '{"limit":1}'), 400, "invalid_arguments")["detail"]
    assert api.received() == []
    assert post(api, "/find", '{"page":{"limit":1}}').ok


def test_a_name_that_is_listed_for_both_query_and_body_has_one_value(api):
    path = "/orders/7?limit=1&tags=a&tags=b"
    for body in ('{"Limit":9}', '{"Limit":1.0}', '{"Limit":null}', '{"Limit":[1]}', '{"tags":["b","a"]}'):
        assert "body and the query" in problem(post(api, path, body), 400, "invalid_arguments")["detail"]
    assert api.received() == []

    assert post(api, path, '{"Limit":1,"tags":["a","b"]}').ok
    assert post(api, "/orders/7", '{"Limit":9}').ok


def test_a_listed_member_cannot_contradict_a_path_variable(api):
    for body in ('{"id":8}', r'{"\u0069d":"07"}', '{"id":null}', '{"id":{"$ne":7}}'):
        assert "rename the variable" in problem(post(api, "/orders/7", body), 400, "invalid_arguments")["detail"]
    problem(post(api, "/teams/7", "id=8", FORM), 400, "invalid_arguments")
    assert api.received() == []

    assert post(api, "/orders/7", '{"id":7}').ok
    assert post(api, "/teams/7", "id=7", FORM).ok
    assert post(api, "/documents/7", '{"id":8}').ok


def test_a_form_has_at_most_1000_pairs(api):
    form = "amount=1" + "".join(f"&tags[{index}]=a" for index in range(999))
    assert post(api, "/refunds", form, FORM).ok
    problem(post(api, "/refunds", f"{form}&charge=a", FORM), 400, "bad_request")


def test_a_token_in_a_form_reaches_neither_the_upstream_nor_another_origin(api):
    api.upstream.next(lambda request: request.reply(b"", 307, {"Location": "https://other.example/"}))
    problem(post(api, "/refunds", f"token={api.token}&amount=1", FORM), 502, "redirect_not_relayed")
    assert post(api, "/refunds", f"charge={api.token}&amount=1", FORM).status_code == 400
    assert bodies(api) == ["amount=1"]


def test_rules_see_every_value_of_a_repeated_query_name(api):
    problem(api.send("GET", "/search?label=a&label=hr&label=b"), 403, "call_denied")
    assert api.send("GET", "/search?label=b&page=2&label=a").ok
    assert api.received() == ["GET /search?label=b&page=2&label=a"]


def test_an_encoded_slash_passes_only_where_it_is_declared(api):
    assert "`encoded_slashes: [id]`" in problem(api.send("GET", "/users/a%2Fb"), 400, "bad_request")["detail"]
    assert api.send("GET", "/projects/acme%2Fweb/issues").ok
    assert api.send("GET", "/files/docs%2Fa.md").ok
    assert api.received() == ["GET /projects/acme%2Fweb/issues", "GET /files/docs/a.md"]


def test_an_encoded_slash_evades_no_rule_route_or_path_check(api):
    for path in ("/projects/acme%2Fhr/issues", "/files/hr%2Fpay"):
        problem(api.send("GET", path), 403, "call_denied")
    problem(api.send("GET", "/files/private%2Fkeys"), 400, "bad_request")

    for value in ("a%2F..", "..%2fa", "a%2F%2e%2Fb", "a%2F%2Fb", "%2Fa", "a%2F", "a%252Fb", "a%2F%20b"):
        for path in (f"/projects/{value}/issues", f"/files/{value}"):
            assert api.raw(f"GET /api{path}")[0] == 400, path
    assert api.received() == []


def test_the_gateway_writes_the_declared_media_type(api):
    for path, body, sent, written in (
        ("/patch", '{"a":null}', MERGE_PATCH.upper(), MERGE_PATCH),
        ("/find", "{}", 'application/json;charset="UTF-8"', "application/json; charset=utf-8"),
        ("/bulk", '{"index":{}}\n{"z":1.0,"a":2}\n', "application/x-ndjson", "application/x-ndjson"),
        ("/render", ' # "é"\r\n', "text/plain", "text/plain"),
    ):
        assert post(api, path, body, sent).ok
        request = api.upstream.requests.pop()
        assert (request.body.decode(), request.headers.get_all("Content-Type")) == (body, [written])


def test_rules_see_the_media_type_that_the_caller_chose(api):
    problem(post(api, "/patch", "[]", f"{JSON_PATCH.upper()}; charset=utf-8"), 403, "call_denied")


def test_undeclared_media_types_and_charsets_are_rejected(api):
    assert "`content_type: " in problem(post(api, "/find", "{}", MERGE_PATCH), 415, "bad_request")["detail"]
    for parameter in ("charset=iso-8859-1", "charset=utf-8; charset=utf-16", "charset = ibm037", "version=2"):
        problem(post(api, "/find", "{}", f"application/json; {parameter}"), 415, "bad_request")
        problem(post(api, "/refunds", "amount=1", f"{FORM}; {parameter}"), 415, "bad_request")
    assert api.received() == []


def test_a_900_kb_photo_needs_no_setting(api):
    assert api.send("POST", "/find", json={"photo": "A" * 900_000}).ok


def test_max_body_bytes_raises_the_limit_of_1_mib(api):
    assert api.send("POST", "/chat", json={"photo": "A" * 2**20, "model": "mini"}).ok


@pytest.mark.nightly
def test_a_condition_decides_a_body_of_8_mib(api):
    body = '{"photo":"'.ljust(LARGEST - 17, "A") + '","model":"mini"}'
    assert len(body) == LARGEST

    problem(post(api, "/chat", body.replace("mini", "maxi")), 403, "call_denied")
    problem(post(api, "/chat", body + " "), 413, "too_large")
    response = post(api, "/chat", body)
    assert response.ok, response.text
    assert [received == body for received in bodies(api)] == [True]


def test_ambiguous_shapes_are_configuration_errors(api, tmp_path):
    for shape, cause in (
        ({"content_type": FORM, "body": "any"}, "names must be declared"),
        ({"content_type": FORM, "body": REFUND, "query": ["amount"]}, "both its query and its form"),
        ({"content_type": "multipart/form-data", "body": "any"}, "must be JSON"),
        ({"content_type": ["text/plain", MERGE_PATCH], "body": "any"}, "mixes text"),
        ({"query": ["created", "created[gte]"]}, "would miss"),
        ({"content_type": FORM, "body": {"properties": {"created": {}, "created[gte]": {}}}}, "would miss"),
        ({"encoded_slashes": ["id"]}, "no variable {id}"),
        ({"max_body_bytes": LARGEST + 1}, str(LARGEST)),
    ):
        operations = {"new": {"route": "POST /new", "scope": "api.use"} | shape}
        assert cause in configuration_error(api.gateway, tmp_path, operations=operations), shape
