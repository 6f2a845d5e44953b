"""Stock API clients make each call directly and through the gateway. differences.py lists what may differ."""

import uuid
from dataclasses import dataclass

import pytest
import stock_clients
from differences import comparable
from everyday_calls import CALLS, reply

from support.gateway.gateways import SECRET, Gateway, approval_id, review
from support.servers.recording_upstream import RecordingUpstream

IN_CI = {"openai", "slack"}
FIRST_CALLS = [next(call for call in CALLS if call.api == api) for api in stock_clients.APIS]
FETCH = """
const [url, key] = process.argv.slice(2);
const response = await fetch(`${url}/v1/models`, { headers: { "x-api-key": key } });
console.log(JSON.stringify({ status: response.status, body: await response.json() }));
"""


@dataclass
class Route:
    """One way to reach an API's stand-in."""

    upstream: RecordingUpstream
    url: str
    key: str

    def observe(self, call):
        """Makes a call with a new client. Returns its result, and the requests that the upstream received."""
        self.upstream.reset()
        for response in call.responses:
            self.upstream.next(response)

        result = call.run(getattr(stock_clients, call.api)(self.url, self.key))
        return result, [comparable(request) for request in self.upstream.requests]


@pytest.fixture
def organization(node):
    return node.organization(uuid.uuid4().hex)


@pytest.fixture
def upstream():
    with RecordingUpstream(handler=reply({"message": "The test expected no such request."}, 400)) as upstream:
        yield upstream


@pytest.fixture
def direct(api, upstream):
    return Route(upstream, upstream.url + stock_clients.APIS[api].get("base", ""), SECRET)


@pytest.fixture
def proxied(api, direct, organization, tmp_path):
    declared = stock_clients.APIS[api]
    secret = f"{declared['user']}:{SECRET}" if "user" in declared else SECRET
    flags = ["--secret-env", "UPSTREAM_SECRET", *declared.get("flags", [])]
    operations = {name: operation | {"scope": f"{api}.use"} for name, operation in declared["operations"].items()}

    gateway = Gateway(organization, tmp_path, UPSTREAM_SECRET=secret)
    url = gateway.add(api, direct.url, *flags, operations=operations)
    with gateway.running():
        yield Route(direct.upstream, url, gateway.token(url))


def case(call):
    return pytest.param(call.api, call, id=call.run.__name__, marks=() if call.api in IN_CI else pytest.mark.nightly)


def assert_same(call, direct, proxied):
    expected_result, expected_requests = direct.observe(call)
    assert len(expected_requests) == len(call.responses)

    result, requests = proxied.observe(call)
    for request, expected in zip(requests, expected_requests, strict=True):
        assert request == expected
    assert result == expected_result


@pytest.mark.parametrize(("api", "call"), [case(call) for call in CALLS])
def test_an_allowed_call_does_what_it_does_directly(call, direct, proxied):
    assert_same(call, direct, proxied)


@pytest.mark.parametrize(("api", "call"), [case(call) for call in FIRST_CALLS])
def test_a_client_shows_the_approval_link_and_the_approved_call_is_unchanged(call, organization, direct, proxied):
    rule = {"effect": "require_approval", "tools": list(stock_clients.APIS[call.api]["operations"])}
    organization.post("/v1/policies", {"name": "review", "rules": [rule]}, 201)

    with pytest.raises(Exception, match=r"http://\S+/approvals/apr_") as raised:
        proxied.observe(call)
    assert proxied.upstream.requests == []

    review(organization, approval_id(str(raised.value)))
    assert_same(call, direct, proxied)


@pytest.mark.nightly
@pytest.mark.parametrize("api", ["stripe"])
def test_stripe_pays_once_when_it_retries_after_a_lost_response(upstream, direct, proxied):
    refunds = {}

    def pay(request):
        key = request.headers.get("Idempotency-Key", uuid.uuid4())
        return refunds.setdefault(key, {"object": "refund", "id": f"re_{len(refunds) + 1}"})

    upstream.handler = lambda request: request.reply(pay(request))
    for route in (direct, proxied):
        refunds.clear()
        upstream.reset()
        upstream.next(pay)
        client = stock_clients.stripe(route.url, route.key)

        assert client.refunds.create({"charge": "ch_1"}).id == "re_1"
        assert len(upstream.requests) == 2
        assert client.refunds.create({"charge": "ch_1"}).id == "re_2"


@pytest.mark.parametrize("api", ["anthropic"])
def test_fetch_cannot_carry_the_token_to_another_origin(upstream, direct, proxied):
    with RecordingUpstream(handler=reply({})) as elsewhere:
        upstream.handler = reply(status=307, headers={"Location": f"{elsewhere.url}/models"})
        stock_clients.run_node(FETCH, direct.url, direct.key)
        assert [request.headers["X-Api-Key"] for request in elsewhere.requests] == [direct.key]

        elsewhere.reset()
        response = stock_clients.run_node(FETCH, proxied.url, proxied.key)
        assert elsewhere.requests == []
        assert (response["status"], response["body"]["code"]) == (502, "redirect_not_relayed")
