"""scim2-tester, which knows only RFC 7643 and RFC 7644, discovers a SCIM service and tests everything it advertises."""

from httpx2 import Client
from scim2_client.engines.httpx2 import SyncSCIMClient
from scim2_tester import Status, check_server


def test_scim2_tester_finds_no_deviation(node):
    provider = node.post("/v1/identity-providers", {"name": "Acme", "issuer": "https://login.acme.example"}, 201)
    made = node.post(f"/v1/identity-providers/{provider['id']}/scim-secret", None, 201)
    with Client(base_url=made["scim_url"], headers={"Authorization": f"Bearer {made['secret']}"}, timeout=30) as http:
        results = check_server(SyncSCIMClient(http), seed=27)
    assert [f"{it.title}: {it.reason}" for it in results if it.status != Status.SUCCESS] == []
    tried = {tag for it in results for tag in it.tags}
    assert {
        "crud:create",
        "crud:read",
        "crud:update",
        "crud:delete",
        "patch:add",
        "patch:remove",
        "patch:replace",
    } <= tried
