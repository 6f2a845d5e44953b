"""Finding out what a key did: by request ID, resource, scope and client address."""

import secrets

import pytest
import requests

from programs.audit_verifier import event_hash
from support.harness import TIMEOUT_S, running_node

MAIL = "https://mail.example"


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    # Requests from other loopback addresses do not come from the proxy.
    with running_node(tmp_path_factory.mktemp("node"), AUTHRAI_SERVER__TRUSTED_PROXIES="127.0.0.1") as node:
        yield node


@pytest.fixture
def tenant(node):
    return node.organization("Acme")


def test_a_request_id_finds_its_events_only_for_their_readers(node, tenant):
    request_id = tenant.call("POST", "/v1/agents", json={"name": "a", "owner": "b"}).headers["X-Request-Id"]
    tenant.agent()
    (event,) = tenant.get("/v1/audit", request_id=request_id)["data"]
    assert (event["event"], event["request_id"]) == ("agent.created", request_id)
    blind = tenant.post("/v1/api-keys", {"name": "k", "environment": "live", "permissions": ["agents:read"]}, 201)
    assert tenant.call("GET", "/v1/audit", blind["key"], params={"request_id": request_id}).status_code == 403
    assert node.get("/v1/audit", request_id=request_id)["data"] == []


def test_a_request_id_that_the_client_chose_finds_every_event_with_it(tenant):
    headers = {"Authorization": f"Bearer {tenant.api_key}", "X-Request-Id": "Deploy/42"}
    for _ in range(2):
        requests.post(f"{tenant.url}/v1/agents", json={"name": "a", "owner": "b"}, headers=headers, timeout=TIMEOUT_S)
    assert [it["event"] for it in tenant.get("/v1/audit", request_id="Deploy/42")["data"]] == ["agent.created"] * 2


def test_tokens_are_filtered_by_resource_and_by_the_scopes_that_cover_one(tenant):
    resource = tenant.post("/v1/resources", {"identifier": MAIL, "name": "Mail", "scopes": [{"name": "m.send"}]}, 201)
    agent, other = tenant.agent()["id"], tenant.agent()["id"]
    requested = {"send": (agent, "m.send", MAIL), "wide": (agent, "m.*", "any"), "db": (other, "db.read", "db")}
    names = {
        tenant.token(id, scope=[scope], target_service=target)["token_id"]: name
        for name, (id, scope, target) in requested.items()
    }

    def found(**query):
        page = tenant.get("/v1/tokens", **query)
        assert page["total"] in (len(page["data"]), None)
        return {names[it["token_id"]] for it in page["data"]}

    for spelling in (resource["id"], "Mail", MAIL, "HTTPS://Mail.example:443/"):
        assert found(resource=spelling) == {"send"}, spelling
    assert [found(target_service=target) for target in ("db", "any", "other")] == [{"db"}, {"wide"}, set()]
    assert (found(scope="m.send"), found(scope="m.*")) == ({"send", "wide"}, {"wide"})
    assert found(scope="m.send", resource=MAIL) == {"send"} and found(scope="m.send", agent_id=other) == set()
    assert names[tenant.get("/v1/tokens", resource=MAIL, limit=1)["data"][0]["token_id"]] == "send"


class From(requests.adapters.HTTPAdapter):
    """Connects from another loopback address."""

    def __init__(self, address):
        self.address = address
        super().__init__()

    def init_poolmanager(self, *arguments, **options):
        super().init_poolmanager(*arguments, source_address=(self.address, 0), **options)


def recorded_addresses(tenant, source, forwarded_for):
    """Makes requests with an API key, an agent's secret and a token, and returns the addresses in their events."""
    resource = tenant.resource(MAIL, "Mail", ["a"])
    oauth, after = tenant.get("/v1/settings")["issuer"] + "/oauth", tenant.get("/v1/audit", order="desc")["data"][0]
    with requests.Session() as client:
        client.mount("http://", From(source))
        client.headers["X-Forwarded-For"] = forwarded_for

        def post(path, bearer, **body):
            return client.post(tenant.url + path, json=body, headers={"Authorization": f"Bearer {bearer}"}).json()

        agent = post("/v1/agents", tenant.api_key, name="a", owner="b", allowed_scope=["a"])
        post("/v1/tokens", tenant.api_key, agent_id=agent["id"], scope=["a"])
        post("/v1/tokens", tenant.api_key, agent_id=agent["id"], scope=["forbidden"])
        form = {"grant_type": "client_credentials", "scope": "a", "resource": MAIL}
        login = (agent["id"], agent["secret_key"])
        token = client.post(f"{oauth}/token", form, auth=login).json()["access_token"]
        call = {"tool": "send", "arguments": {}, "required_scope": ["a"], "attempt_id": secrets.token_hex(16)}
        post("/v1/calls", token, target_service=MAIL, **tenant.tenant(), **call)
        client.post(f"{oauth}/revoke", {"token": token}, auth=login)
    events = tenant.get("/v1/audit", after_seq=after["seq"])["data"]
    kinds = ["agent.created", "token.issued", "token.denied", "token.issued", "call.allowed", "token.revoked"]
    assert [it["event"] for it in events] == kinds
    assert all(event_hash(it).hex() == it["hash"] for it in events)
    tenant.delete(f"/v1/resources/{resource['id']}")
    return {it["actor"].get("address", "absent") for it in events}


def test_the_client_address_is_recorded_only_while_the_setting_is_on(tenant):
    assert tenant.get("/v1/settings")["record_client_address"] is False
    assert recorded_addresses(tenant, "127.0.0.1", "203.0.113.7") == {"absent"}
    tenant.patch("/v1/settings", record_client_address=True)
    assert recorded_addresses(tenant, "127.0.0.1", "203.0.113.7") == {"203.0.113.7"}
    tenant.patch("/v1/settings", record_client_address=False)
    assert recorded_addresses(tenant, "127.0.0.1", "203.0.113.7") == {"absent"}
    assert tenant.get("/v1/audit/verify")["ok"]


@pytest.mark.parametrize(
    ("source", "forwarded_for", "expected"),
    [
        ("127.0.0.9", "203.0.113.7", "127.0.0.9"),
        ("127.0.0.1", "198.51.100.1, 203.0.113.7", "203.0.113.7"),
        ("127.0.0.1", "2001:db8:1:2:3:4:5:6", "2001:db8:1:2:3:4:5:6"),
    ],
)
def test_only_a_trusted_proxy_can_report_the_address(tenant, source, forwarded_for, expected):
    tenant.patch("/v1/settings", record_client_address=True)
    assert recorded_addresses(tenant, source, forwarded_for) == {expected}


def test_a_thief_who_turns_the_setting_off_is_recorded_doing_so(tenant):
    for value in (True, False):
        tenant.patch("/v1/settings", record_client_address=value)
    assert tenant.get("/v1/audit", order="desc")["data"][0]["actor"]["address"] == "127.0.0.1"
