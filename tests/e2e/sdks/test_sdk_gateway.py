"""The SDKs read the real gateway's problem document, and their middleware writes the same one."""

import json
import os
import re
import subprocess

import pytest
import requests
from authrai import Agent, AuthRAIError, GuardedCall, Verifier
from fastapi import Depends, FastAPI
from fastapi.testclient import TestClient

from support.gateway.gateways import review
from support.gateway.http_gateways import deployed
from support.harness import SCRIPTS, TIMEOUT_S

OPERATIONS = {tool: {"route": f"POST /{tool}"} for tool in ("pay", "wipe", "spend")}
BUDGET = {"name": "once", "resources": ["api"], "per": "agent", "limit": 1, "window_seconds": 86400}
RULES = [
    {"effect": "require_approval", "tools": ["pay"]},
    {"effect": "deny", "tools": ["wipe"], "message": "Never."},
    {"effect": "throttle", "tools": ["spend"], **BUDGET},
]


@pytest.fixture(scope="module")
def deployment(node, tmp_path_factory):
    with deployed(node, tmp_path_factory.mktemp("gateway"), OPERATIONS, RULES) as deployment:
        yield deployment


@pytest.fixture
def api(deployment, monkeypatch):
    node = deployment.gateway.node
    agent = node.agent(allowed_scope=["api.use"])
    monkeypatch.setenv("AUTHRAI_URL", node.url)
    monkeypatch.setenv("AUTHRAI_ISSUER", node.call("GET", "/v1/settings").json()["issuer"])
    monkeypatch.setenv("AUTHRAI_ORGANIZATION", node.call("GET", "/v1/session").json()["organization_id"])
    monkeypatch.setenv("AUTHRAI_CLIENT_ID", agent["id"])
    monkeypatch.setenv("AUTHRAI_CLIENT_SECRET", agent["secret_key"])
    return deployment.caller()


def in_node(role, api, tool):
    command = ["node", "--input-type=module", "--eval", (SCRIPTS / "sdk-gateway.mjs").read_text()]
    env = os.environ | {"ROLE": role, "RESOURCE": api.url, "TOOL": tool, "TOKEN": api.token}
    return json.loads(subprocess.check_output(command, cwd=env["NODE_PACKAGES"], env=env, timeout=TIMEOUT_S))


def typescript_guard(api, tool):
    return in_node("guard", api, tool)


def python_guard(api, tool):
    @Agent.from_env().guard("api.use", resource=api.url, decided_by="service")
    def send(*, auth):
        return requests.post(f"{api.url}/{tool}", auth=auth, timeout=TIMEOUT_S).json()

    try:
        with GuardedCall("1", wait=False):
            return send()
    except AuthRAIError as error:
        return [type(error).__name__, getattr(error, "approval_id", error.code)]


@pytest.mark.parametrize("call", [python_guard, typescript_guard])
def test_a_guard_turns_the_gateways_rejections_into_its_own(api, call):
    kind, approval = call(api, "pay")
    assert kind == "ApprovalRequired"
    review(api.gateway.node, approval)
    assert call(api, "pay") == {"ran": True}

    assert call(api, "wipe") == ["Denied", "call_denied"]
    assert [call(api, "spend"), call(api, "spend")] == [{"ran": True}, ["RateLimited", "policy_throttled"]]
    assert api.received() == ["POST /pay", "POST /spend"]


def comparable(status, headers, text):
    """Masks the ids and times, which differ between two calls."""
    return status, headers["content-type"], "retry-after" in headers, json.loads(re.sub(r"apr_\w+|\d+", "0", text))


@pytest.mark.parametrize("tool", OPERATIONS)
def test_middleware_rejects_a_call_as_the_gateway_does(api, tool):
    api.send("POST", "/spend")
    original = api.send("POST", f"/{tool}")
    expected = comparable(original.status_code, original.headers, original.text)

    app = FastAPI(dependencies=[Depends(Verifier.from_env(service=api.url).require("api.use", decide=tool))])
    app.post("/")(lambda: None)
    response = TestClient(app).post("/", headers={"Authorization": f"Bearer {api.token}"})

    assert comparable(response.status_code, response.headers, response.text) == expected
    assert comparable(*in_node("service", api, tool)) == expected
