"""Every grant type with every client authentication method. Each failure returns the error that the RFC specifies."""

import time
import uuid

import jwt
import pytest
import requests
from cryptography.hazmat.primitives.asymmetric import ec

from support.harness import TIMEOUT_S, free_port, running_node
from support.servers.fake_platform import Platform

GRANT = "urn:ietf:params:oauth:grant-type:"
TOKEN = "urn:ietf:params:oauth:token-type:access_token"
ASSERTION = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"
GRANTS = ("client_credentials", GRANT + "token-exchange", GRANT + "jwt-bearer")
METHODS = ("key", "basic", "post", "workload")
#: The resources that are open to people.
OPEN = ("https://a.example", "https://b.example", "https://bank.example")

POLICY = [
    {"effect": "deny", "scopes": ["denied"]},
    {"effect": "deny", "scopes": ["pay"], "target_services": ["https://bank.example*"]},
    {"effect": "deny", "scopes": ["bound"], "target_services": ["any"]},
    {"effect": "require_approval", "scopes": ["asked"]},
    {"effect": "throttle", "scopes": ["rare"], "limit": 1, "window_seconds": 3600, "per": "agent"},
]


class World:
    """A node with an agent that supports every authentication method, and an identity provider."""

    def __init__(self, node):
        self.node, self.platform = node, Platform()
        self.key = ec.generate_private_key(ec.SECP256R1())
        public = jwt.algorithms.ECAlgorithm.to_jwk(self.key.public_key(), as_dict=True)
        self.agent = node.agent(jwks={"keys": [public]})
        self.other = node.agent()
        self.id = self.agent["id"]
        issuer = {"name": "jobs", "kind": "workload", "issuer": self.platform.url}
        issuer = node.post("/v1/trusted-issuers", issuer, 201)["id"]
        node.post(f"/v1/agents/{self.id}/identities", {"trusted_issuer_id": issuer, "claims": {"sub": "job"}}, 201)
        provider = {"name": "login", "issuer": self.platform.url, "accept_id_jag": True, "default_role": "member"}
        node.post("/v1/identity-providers", provider, 201)
        scopes = ["a", "b", "files.read", "denied", "pay", "bound", "asked", "rare"]
        for number, url in enumerate(OPEN):
            node.resource(url, f"Open {number}", scopes, allowed_people="everyone")
        # Issued before the policies, so that an exchange can request every scope.
        self.token = node.token(self.id, scope=["*"], ttl=3600)["token"]
        node.post("/v1/policies", {"name": "rules", "rules": POLICY}, 201)

    def sign(self, **changes):
        now = int(time.time())
        claims = {"iss": self.id, "sub": self.id, "aud": self.node.url, "exp": now + 60, "jti": str(uuid.uuid4())}
        return jwt.encode({**claims, **changes}, self.key, algorithm="ES256")

    def authentication(self, method):
        """Returns the parameters and the Basic credentials for an authentication method."""
        secret = self.agent["secret_key"]
        match method:
            case "key":
                return {"client_assertion_type": ASSERTION, "client_assertion": self.sign()}, None
            case "basic":
                return {}, (self.id, secret)
            case "post":
                return {"client_id": self.id, "client_secret": secret}, None
            case "workload":
                assertion = self.platform.sign(self.node.url)
                return {"client_assertion_type": ASSERTION, "client_assertion": assertion}, None

    def grant(self, kind):
        """Returns the parameters of a grant."""
        form = {"grant_type": kind, "scope": "files.read"}
        if kind.endswith("token-exchange"):
            form |= {"subject_token": self.token, "subject_token_type": TOKEN}
        if kind.endswith("jwt-bearer"):
            claims = {"sub": "alice", "client_id": self.id, "resource": OPEN[0]}
            form["assertion"] = self.platform.sign(self.node.url, typ="oauth-id-jag+jwt", **claims)
        return form

    def ask(self, form, login, endpoint="token"):
        response = requests.post(f"{self.node.url}/oauth/{endpoint}", data=form, auth=login, timeout=TIMEOUT_S)
        assert response.headers["Cache-Control"] == "no-store"
        body = response.json() if response.text else {}
        if response.status_code != 200:
            assert body["error_description"] and body["code"] and body["request_id"], body
        return response.status_code, body.get("error")


@pytest.fixture(scope="module")
def world(tmp_path_factory):
    # The test exceeds the per-address limit on failed authentications.
    settings = {"AUTHRAI_RATE_LIMITS__OAUTH_PER_ADDRESS": "0"}
    with running_node(tmp_path_factory.mktemp("grants"), **settings) as node:
        yield World(node)


# Changes to a valid request, and the expected response.
FAILURES = {
    "nothing": ({}, (200, None)),
    "no grant type": ({"grant_type": None}, (400, "invalid_request")),
    "unknown grant type": ({"grant_type": "password"}, (400, "unsupported_grant_type")),
    "repeated parameter": ({"scope": ["a", "b"]}, (400, "invalid_request")),
    "unknown parameter": ({"color": "red"}, (200, None)),
    "malformed scope": ({"scope": "a,b"}, (400, "invalid_scope")),
    "too many scopes": ({"scope": "a " * 257}, (400, "invalid_scope")),
    "relative resource": ({"resource": "/mcp"}, (400, "invalid_target")),
    "malformed URL as audience": ({"audience": "https://BANK.example/{x}"}, (400, "invalid_target")),
    "two targets": ({"resource": "https://a.example", "audience": "b"}, (400, "invalid_target")),
    "two resources": ({"resource": ["https://a.example", "https://b.example"]}, (400, "invalid_target")),
    "two audiences": ({"audience": ["a", "b"]}, (400, "invalid_target")),
    "target of the other API": ({"target_service": "a"}, (400, "invalid_request")),
    "detailed access": ({"authorization_details": "[]"}, (400, "invalid_authorization_details")),
    "no lifetime": ({"ttl": "0"}, (400, "invalid_request")),
    "unknown actor": ({"may_act": "agent_01j1qz4zk8e6m2v7x9c3b5n0ah"}, (400, "invalid_request")),
    "two ways to authenticate": ({"client_secret": "x", "client_assertion": "y"}, (400, "invalid_request")),
    "other client": ({"client_id": "agent_01j1qz4zk8e6m2v7x9c3b5n0ah"}, (401, "invalid_client")),
    "denied by a policy": ({"scope": "denied"}, (400, "access_denied")),
    "needs an approval": ({"scope": "asked"}, (400, "authorization_pending")),
}
# The same, for grant-specific parameters.
OWN_FAILURES = {
    "client_credentials": {
        "no scope": ({"scope": None}, (400, "invalid_scope")),
        "token to exchange": ({"subject_token": "x", "subject_token_type": TOKEN}, (400, "invalid_request")),
        "assertion": ({"assertion": "x"}, (400, "invalid_request")),
    },
    GRANT + "token-exchange": {
        # The new token would inherit every scope of the old one, including the denied one.
        "no scope": ({"scope": None}, (400, "access_denied")),
        "no token": ({"subject_token": None}, (400, "invalid_request")),
        "unknown token": ({"subject_token": "x"}, (400, "invalid_request")),
        "no type": ({"subject_token_type": None}, (400, "invalid_request")),
        "other type": ({"requested_token_type": "urn:x"}, (400, "invalid_request")),
        "type without an actor": ({"actor_token_type": TOKEN}, (400, "invalid_request")),
        "other actor": ({"actor_token": "x", "actor_token_type": TOKEN}, (400, "invalid_request")),
    },
    GRANT + "jwt-bearer": {
        "no assertion": ({"assertion": None}, (400, "invalid_request")),
        "malformed assertion": ({"assertion": "x"}, (400, "invalid_grant")),
    },
}


@pytest.mark.parametrize("kind", GRANTS)
@pytest.mark.parametrize("method", METHODS)
def test_every_failure_returns_the_rfc_error(world, kind, method):
    for name, (changes, expected) in {**FAILURES, **OWN_FAILURES[kind]}.items():
        parameters, login = world.authentication(method)
        form = {**world.grant(kind), **parameters, **changes}
        if name == "other client" and method == "post":
            form["client_secret"] = world.other["secret_key"]
        assert world.ask(form, login) == expected, name
    # Only an agent's first request is within the limit.
    parameters, login = world.authentication(method)
    again = [world.ask({**world.grant(kind), **parameters, "scope": "rare"}, login)]
    parameters, login = world.authentication(method)
    again.append(world.ask({**world.grant(kind), **parameters, "scope": "rare"}, login))
    assert again[-1] == (429, "slow_down")


def test_an_unauthenticated_client_gets_nothing(world):
    old = world.sign()
    assert (
        world.ask(
            {**world.grant("client_credentials"), "client_assertion_type": ASSERTION, "client_assertion": old}, None
        )[0]
        == 200
    )
    signed = {
        "used before": old,
        "for another server": world.sign(aud="https://other.example"),
        "for two servers": world.sign(aud=[world.node.url, "https://other.example"]),
        "expired": world.sign(exp=int(time.time()) - 61),
        "without an end": world.sign(exp=None),
        "of another agent": world.sign(iss=world.other["id"], sub=world.other["id"]),
        "from an unknown workload": world.platform.sign(world.node.url, sub="stranger"),
        "unsigned": jwt.encode({"iss": world.id, "sub": world.id, "aud": world.node.url}, None, algorithm="none"),
        "signed with a shared secret": jwt.encode({"iss": world.id, "sub": world.id}, "x" * 32, algorithm="HS256"),
    }
    for kind in GRANTS:
        wrong = [
            ({"client_id": world.id, "client_secret": secret}, None) for secret in ("x", world.other["secret_key"])
        ]
        wrong += [({}, (world.id, "x")), ({}, ("agent_x", "x")), ({}, None)]
        wrong += [({"client_assertion_type": ASSERTION, "client_assertion": text}, None) for text in signed.values()]
        for parameters, login in wrong:
            assert world.ask({**world.grant(kind), **parameters}, login) == (401, "invalid_client"), parameters
            for endpoint in ("introspect", "revoke"):
                form = {"token": world.token, **parameters}
                assert world.ask(form, login, endpoint) == (401, "invalid_client"), parameters


# The order of the P-256 group (FIPS 186-5).
P256_ORDER = 0xFFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551


def test_an_assertion_without_an_id_works_once(world):
    form = {**world.grant("client_credentials"), "client_assertion_type": ASSERTION}
    rejected = world.sign(jti=None)
    assert world.ask({**form, "client_assertion": rejected, "scope": "a,b"}, None) == (400, "invalid_scope")
    assert world.ask({**form, "client_assertion": rejected}, None) == (401, "invalid_client"), "after a refusal"
    used = world.sign(jti=None, exp=int(time.time()) + 50)
    assert world.ask({**form, "client_assertion": used}, None)[0] == 200
    # Anyone can derive a second valid signature from the first.
    signed, _, signature = used.rpartition(".")
    signature = jwt.utils.base64url_decode(signature)
    other = (P256_ORDER - int.from_bytes(signature[32:])).to_bytes(32)
    twin = signed + "." + jwt.utils.base64url_encode(signature[:32] + other).decode()
    assert world.ask({**form, "client_assertion": twin}, None) == (401, "invalid_client")


def test_a_rejected_request_consumes_the_assertion(world):
    form = {**world.grant("client_credentials"), "client_assertion_type": ASSERTION}
    for changes in (
        {"grant_type": None},
        {"grant_type": "password"},
        {"grant_type": GRANT + "jwt-bearer"},
        {"grant_type": GRANT + "jwt-bearer", "assertion": world.platform.sign(world.node.url, sub="stranger")},
        {"client_id": world.other["id"]},
    ):
        once = world.sign()
        assert world.ask({**form, "client_assertion": once, **changes}, None)[0] in (400, 401), changes
        assert world.ask({**form, "client_assertion": once}, None) == (401, "invalid_client"), changes
    once = world.sign()
    for status, expected in (("paused", (400, "unauthorized_client")), ("active", (401, "invalid_client"))):
        assert world.node.call("PATCH", f"/v1/agents/{world.id}", json={"status": status}).status_code == 200
        assert world.ask({**form, "client_assertion": once}, None) == expected


def test_an_unauthenticated_client_cannot_discover_agents_issuers_or_key_urls(world):
    def rejection(**claims):
        claims = {"aud": world.node.url, "exp": int(time.time()) + 60, "sub": "job", **claims}
        forged = jwt.encode(claims, ec.generate_private_key(ec.SECP256R1()), algorithm="ES256")
        form = {**world.grant("client_credentials"), "client_assertion_type": ASSERTION, "client_assertion": forged}
        response = requests.post(f"{world.node.url}/oauth/token", data=form, timeout=TIMEOUT_S).json()
        return response["code"], response["error_description"]

    unknown = "agent_01j1qz4zk8e6m2v7x9c3b5n0ah"
    assert rejection(iss=world.id, sub=world.id) == rejection(iss=unknown, sub=unknown)
    assert rejection(iss=world.platform.url) == rejection(iss="https://unknown.example")
    silent = {"name": "silent", "kind": "workload", "issuer": "https://silent.example"}
    silent["jwks_uri"] = f"http://127.0.0.1:{free_port()}/keys?token=hidden"
    world.node.post("/v1/trusted-issuers", silent, 201)
    code, description = rejection(iss=silent["issuer"])
    assert code == "issuer_unreachable" and "hidden" not in description


def test_an_agent_supplied_key_is_not_a_client_secret(world):
    form = world.grant("client_credentials")
    agent = world.node.agent(public_key=world.other["public_key"])["id"]
    assert world.ask(form, (agent, world.other["secret_key"])) == (401, "invalid_client")
    rotated = world.node.post(f"/v1/agents/{agent}/rotate-key", {}, 200)
    assert world.ask(form, (agent, rotated["secret_key"])) == (200, None)


def test_only_one_authentication_method_is_accepted(world):
    secret = {"client_id": world.id, "client_secret": world.agent["secret_key"]}
    for header in ("Basic !", f"Bearer {world.node.api_key}"):
        form = {**world.grant("client_credentials"), **secret}
        url = f"{world.node.url}/oauth/token"
        response = requests.post(url, data=form, headers={"Authorization": header}, timeout=TIMEOUT_S)
        assert (response.status_code, response.json()["error"]) == (400, "invalid_request"), header


def test_a_known_parameter_in_the_url_is_rejected(world):
    paths = world.node.call("GET", "/openapi.json").json()["paths"]
    form = {**world.grant("client_credentials"), **world.authentication("post")[0], "token": "x"}
    for endpoint in ("token", "introspect", "revoke"):
        (content,) = paths[f"/oauth/{endpoint}"]["post"]["requestBody"]["content"].values()
        for name in content["schema"]["properties"]:
            assert world.ask(form, None, f"{endpoint}?{name}=a") == (400, "invalid_request"), name
        assert world.ask(form, None, f"{endpoint}?color=red&scope=") == (200, None)


def test_an_unsupported_assertion_and_a_key_without_permission_are_unauthorized(world):
    saml = {
        "client_assertion_type": "urn:ietf:params:oauth:client-assertion-type:saml2-bearer",
        "client_assertion": "x",
    }
    assert world.ask({**world.grant("client_credentials"), **saml}, None) == (401, "invalid_client")
    key = world.node.post("/v1/api-keys", {"name": "weak", "environment": "live", "permissions": ["agents:read"]}, 201)
    assert world.ask({"token": world.token}, (key["id"], key["key"]), "introspect") == (401, "invalid_client")


def test_browsers_can_read_every_public_document(world):
    resource = {"identifier": "https://public.example", "name": "Public", "scopes": [{"name": "a"}]}
    known = world.node.post("/v1/resources", resource, 201)["id"]
    headers = {"Origin": "https://other.example", "Access-Control-Request-Headers": "mcp-protocol-version"}
    for path, status in (
        ("/.well-known/oauth-authorization-server", 200),
        ("/.well-known/openid-configuration", 200),
        ("/.well-known/jwks.json", 200),
        (f"/v1/resources/{known}/metadata", 200),
        ("/v1/resources/res_01j1qz4zk8e6m2v7x9c3b5n0ah/metadata", 404),
    ):
        asked, read = (
            requests.request(it, world.node.url + path, headers=headers, timeout=TIMEOUT_S) for it in ("OPTIONS", "GET")
        )
        assert (asked.status_code, asked.headers.get("Access-Control-Allow-Headers")) == (
            204,
            "mcp-protocol-version",
        ), path
        assert (read.status_code, read.headers.get("Access-Control-Allow-Origin")) == (status, "*"), path
    private = requests.options(f"{world.node.url}/v1/resources/{known}", headers=headers, timeout=TIMEOUT_S)
    assert "Access-Control-Allow-Origin" not in private.headers


def test_a_wrong_method_and_an_unknown_issuer_return_oauth_errors(world):
    for method, path, status in (("GET", "/oauth/token", 405), ("POST", "/o/x/live/oauth/revoke", 404)):
        response = requests.request(method, world.node.url + path, timeout=TIMEOUT_S)
        assert (response.status_code, response.json().get("error")) == (status, "invalid_request")
        assert response.headers["Pragma"] == "no-cache"


def test_other_sites_can_call_the_endpoints_but_not_read_the_page_for_people(world):
    headers = {"Origin": "https://other.example"}
    for path, allowed in (("token", "*"), ("authorize", None)):
        response = requests.options(f"{world.node.url}/oauth/{path}", headers=headers, timeout=TIMEOUT_S)
        assert response.headers.get("Access-Control-Allow-Origin") == allowed, path


def test_a_deleted_organization_has_no_authorization_server(world):
    node, operator = world.node, world.node.operator_key
    organization = node.call("POST", "/v1/organizations", operator, json={"name": "gone"}).json()["id"]
    metadata = f"{node.url}/o/{organization}/live/.well-known/oauth-authorization-server"
    assert requests.get(metadata, timeout=TIMEOUT_S).status_code == 200
    assert node.call("DELETE", f"/v1/organizations/{organization}", operator).status_code == 200
    assert requests.get(metadata, timeout=TIMEOUT_S).status_code == 404


def test_another_organizations_key_inspects_nothing(world):
    headers = {"Authorization": f"Bearer {world.node.organization('stranger').api_key}"}
    url = f"{world.node.url}/oauth/introspect"
    response = requests.post(url, data={"token": world.token}, headers=headers, timeout=TIMEOUT_S)
    assert (response.status_code, response.json()["error"]) == (401, "invalid_client")
    assert response.headers["WWW-Authenticate"].startswith("Bearer")


def test_no_token_has_the_refresh_token_scope(world):
    login = (world.id, world.agent["secret_key"])
    exchange = world.grant(GRANT + "token-exchange")
    exchange |= {"scope": "offline_access", "subject_token": world.node.token(world.id, scope=["b"])["token"]}
    response = requests.post(f"{world.node.url}/oauth/token", data=exchange, auth=login, timeout=TIMEOUT_S)
    assert response.json()["scope"] == "b", response.text

    assertion = world.platform.sign(
        world.node.url, typ="oauth-id-jag+jwt", sub="alice", client_id=world.id, scope="a offline_access"
    )
    form = {"grant_type": GRANT + "jwt-bearer", "assertion": assertion, "resource": OPEN[0]}
    response = requests.post(f"{world.node.url}/oauth/token", data=form, auth=login, timeout=TIMEOUT_S)
    assert response.json()["scope"] == "a", response.text


def test_credentials_sent_with_a_workload_token_must_be_valid(world):
    form = {"grant_type": GRANT + "jwt-bearer", "scope": "files.read"}

    def ask(login, **claims):
        return world.ask({**form, "assertion": world.platform.sign(world.node.url, **claims)}, login)

    assert ask(None) == ask((world.id, world.agent["secret_key"])) == (200, None)
    assert ask((world.id, "x")) == (401, "invalid_client")
    assert ask((world.other["id"], world.other["secret_key"])) == (400, "invalid_grant")
    # An assertion about a person does not identify the requesting agent.
    person = world.platform.sign(world.node.url, typ="oauth-id-jag+jwt", client_id=world.id)
    parameters = {"client_assertion_type": ASSERTION, "client_assertion": person}
    assert world.ask({**world.grant("client_credentials"), **parameters}, None) == (401, "invalid_client")


def test_an_assertion_limits_the_resource_and_the_scopes(world):
    login = (world.id, world.agent["secret_key"])

    def ask(target, **claims):
        claims = {"sub": "alice", "client_id": world.id, "scope": "a b", **claims}
        assertion = world.platform.sign(world.node.url, typ="oauth-id-jag+jwt", **claims)
        form = {"grant_type": GRANT + "jwt-bearer", "assertion": assertion, "resource": target}
        return world.ask(form, login)

    services = ["https://a.example", "https://b.example"]
    for target, claims, expected in [
        ("https://b.example/", {"resource": services}, (200, None)),
        ("https://c.example", {"resource": services}, (400, "invalid_target")),
        (None, {"resource": services}, (400, "invalid_target")),
        (None, {"resource": "https://a.example"}, (200, None)),
        (None, {"resource": "https://a.example/#x"}, (400, "invalid_target")),
        # No alternative spelling bypasses a policy.
        (None, {"resource": "https://BANK.example", "scope": "pay"}, (400, "access_denied")),
        (None, {"scope": "a " * 257}, (400, "invalid_grant")),
        (None, {"scope": ["a"]}, (400, "invalid_grant")),
        (None, {"cnf": {"jkt": "x"}}, (400, "invalid_grant")),
        (None, {"authorization_details": []}, (400, "invalid_grant")),
    ]:
        assert ask(target, **claims) == expected, claims


def test_the_response_names_the_resource_that_the_assertion_chose(world):
    claims = {"sub": "alice", "client_id": world.id, "scope": "a", "resource": "https://a.example"}
    assertion = world.platform.sign(world.node.url, typ="oauth-id-jag+jwt", **claims)
    form = {"grant_type": GRANT + "jwt-bearer", "assertion": assertion, **world.authentication("post")[0]}
    response = requests.post(f"{world.node.url}/oauth/token", data=form, timeout=TIMEOUT_S)
    assert response.json().get("resource") == "https://a.example", response.text


def test_a_policy_can_require_that_a_token_names_its_resource(world):
    form = {**world.grant("client_credentials"), **world.authentication("post")[0], "scope": "bound"}
    assert world.ask(form, None) == (400, "access_denied")
    assert world.ask({**form, "resource": "https://a.example"}, None) == (200, None)


def test_a_paused_agent_and_a_revoked_one_get_nothing(world):
    node = world.node
    for change, expected in (
        (lambda path: node.call("PATCH", path, json={"status": "paused"}), (400, "unauthorized_client")),
        (lambda path: node.call("DELETE", path), (401, "invalid_client")),
    ):
        agent = node.agent()
        assert change(f"/v1/agents/{agent['id']}").status_code == 200
        for kind in GRANTS:
            assert world.ask(world.grant(kind), (agent["id"], agent["secret_key"])) == expected


@pytest.mark.parametrize("method", METHODS)
def test_every_client_inspects_and_revokes_its_own_tokens_only(world, method):
    node = world.node
    own = node.token(world.id)["token"]
    foreign = node.token(world.other["id"])["token"]

    def ask(endpoint, token):
        parameters, login = world.authentication(method)
        url = f"{node.url}/oauth/{endpoint}"
        return requests.post(url, data={"token": token, **parameters}, auth=login, timeout=TIMEOUT_S)

    assert ask("introspect", own).json()["active"]
    for unknown in (foreign, "x"):
        assert ask("introspect", unknown).json() == {"active": False}
    rejected = ask("revoke", foreign)
    assert (rejected.status_code, rejected.json()["error"]) == (400, "unauthorized_client")
    for token in (own, own, "x"):
        assert (ask("revoke", token).status_code, ask("revoke", token).text) == (200, "")
    assert ask("introspect", own).json() == {"active": False}
    # An API key can do both for every token in its organization.
    for login in (("key_x", node.api_key), None):
        headers = {"Authorization": f"Bearer {node.api_key}"} if login is None else {}
        found = requests.post(
            f"{node.url}/oauth/introspect", data={"token": foreign}, auth=login, headers=headers, timeout=TIMEOUT_S
        )
        assert found.json()["active"], found.text


def test_a_replayed_assertion_writes_nothing_to_the_log(world):
    form = {**world.grant("client_credentials"), **world.authentication("key")[0]}
    assert world.ask(form, None) == (200, None)
    before = world.node.log_index()
    for endpoint in ("token", "introspect", "revoke") * 10:
        assert world.ask({**form, "token": "x"}, None, endpoint) == (401, "invalid_client")
    # The node itself writes occasionally.
    assert world.node.log_index() - before < 10


def test_a_response_shows_the_rate_limit_and_echoes_no_secret(world):
    url, secret = f"{world.node.url}/oauth/token", world.agent["secret_key"]
    form = {**world.grant("client_credentials"), **world.authentication("post")[0]}
    assert "RateLimit" in requests.post(url, data=form, timeout=TIMEOUT_S).headers
    rejected = requests.post(url, data={secret: ["1", "2"]}, timeout=TIMEOUT_S)
    assert rejected.status_code == 400 and secret not in rejected.text


def test_an_exchange_at_a_registered_resource_stays_within_the_old_token(world):
    node, service = world.node, world.other
    resource = {
        "identifier": "https://files.example/",
        "name": "Files",
        "scopes": [{"name": "a"}],
        "agent_id": service["id"],
    }
    node.post("/v1/resources", {**resource, "documentation": "javascript:alert(1)"}, 422)
    node.post("/v1/resources", resource, 201)
    rule = {"effect": "allow", "agents": [service["id"]], "target_services": ["https://next.example"]}
    node.post("/v1/policies", {"name": "next", "rules": [rule]}, 201)
    token = node.token(world.id, scope=["a"], target_service="https://files.example")["token"]
    exchange = {"grant_type": GRANT + "token-exchange", "subject_token": token, "subject_token_type": TOKEN}
    for agent, changes, expected in (
        (world.agent, {}, (200, None)),
        (world.agent, {"scope": "a admin"}, (400, "invalid_scope")),
        # The service must name the next one, however the old token spells its own URL.
        (service, {}, (400, "invalid_target")),
        (service, {"resource": "https://files.example/"}, (400, "invalid_target")),
        (service, {"resource": "https://next.example"}, (200, None)),
        (service, {"resource": "https://other.example"}, (400, "access_denied")),
    ):
        assert world.ask({**exchange, **changes}, (agent["id"], agent["secret_key"])) == expected, changes


def approval_for(world, form, login):
    """Sends a request that needs an approval, and returns the approval."""
    response = requests.post(f"{world.node.url}/oauth/token", data=form, auth=login, timeout=TIMEOUT_S).json()
    return world.node.call("GET", f"/v1/approvals/{response['approval_id']}").json()


def test_a_denied_client_is_not_told_to_omit_what_it_never_sent(world):
    form = {"grant_type": "client_credentials", "scope": "asked", "intent": "to be denied"}
    login = (world.id, world.agent["secret_key"])
    approval = approval_for(world, form, login)["id"]
    world.node.post(f"/v1/approvals/{approval}/deny", {}, 200)
    for named in ({}, {"approval_id": approval}):
        response = requests.post(
            f"{world.node.url}/oauth/token", data={**form, **named}, auth=login, timeout=TIMEOUT_S
        ).json()
        assert (response["code"], "approval_id" in response["error_description"]) == ("approval_denied", bool(named))


def test_the_reviewer_sees_every_party_to_the_request(world):
    login = (world.id, world.agent["secret_key"])
    for_person = approval_for(world, {**world.grant(GRANT + "jwt-bearer"), "scope": "asked"}, login)
    assert for_person["request"]["subject"].startswith("usr_")
    exchange = {**world.grant(GRANT + "token-exchange"), "scope": "asked", "may_act": world.other["id"]}
    request = approval_for(world, exchange, login)["request"]
    parent = world.node.verdict(world.token)["token_id"]
    assert (request["parent_token_id"], request["may_act"], request.get("subject")) == (parent, world.other["id"], None)


@pytest.mark.parametrize("change", ["identity", "keys of the issuer"])
def test_a_new_credential_cannot_redeem_an_earlier_approval(world, change):
    node, platform, thief, agent = world.node, Platform(), Platform(), world.node.agent()

    def trust(issuer):
        issuer = node.post("/v1/trusted-issuers", {"name": "new", "kind": "workload", "issuer": issuer.url}, 201)["id"]
        node.post(f"/v1/agents/{agent['id']}/identities", {"trusted_issuer_id": issuer, "claims": {"sub": "job"}}, 201)
        return issuer

    issuer, form = trust(platform), {"grant_type": "client_credentials", "scope": "asked"}
    approval = approval_for(world, form, (agent["id"], agent["secret_key"]))
    node.post(f"/v1/approvals/{approval['id']}/approve", {}, 200)
    if change == "identity":
        trust(thief)
        assertion = thief.sign(node.url)
    else:
        node.call("PATCH", f"/v1/trusted-issuers/{issuer}", json={"jwks": thief.answer("/keys", {})})
        assertion = thief.sign(node.url, iss=platform.url, sub="job")
    login = {"client_assertion_type": ASSERTION, "client_assertion": assertion}
    assert world.ask({**form, **login}, None) == (400, "authorization_pending")


def test_an_agent_of_a_suspended_organization_writes_nothing_to_the_log(world):
    node = world.node.organization("suspended")
    agent = node.agent()
    organization = node.verdict(node.token(agent["id"])["token"])["organization_id"]
    assert node.call("PATCH", f"/v1/organizations/{organization}", node.operator_key, json={"status": "suspended"}).ok
    before = node.log_index()
    for endpoint in ("token", "introspect", "revoke") * 10:
        url, form = (
            f"{node.url}/o/{organization}/live/oauth/{endpoint}",
            {**world.grant("client_credentials"), "token": "x"},
        )
        response = requests.post(url, data=form, auth=(agent["id"], agent["secret_key"]), timeout=TIMEOUT_S).json()
        assert (response.get("error"), response.get("code")) == ("unauthorized_client", "organization_suspended"), (
            endpoint
        )
    assert node.log_index() - before < 10


def test_an_api_key_redeems_an_approval_by_retrying_like_an_oauth_client(world):
    node = world.node
    request = {"agent_id": node.agent()["id"], "scope": ["asked"], "may_act": world.id}
    pending = node.call("POST", "/v1/tokens", json=request)
    assert (pending.status_code, pending.headers["Retry-After"]) == (202, "5")
    approval = pending.json()["approval_id"]
    approver = node.post("/v1/api-keys", {"name": "approver", "environment": "live"}, 201)["key"]
    assert node.call("POST", f"/v1/approvals/{approval}/approve", approver).status_code == 200
    node.post("/v1/tokens", request, 201)
    assert node.post("/v1/tokens", request, 202)["approval_id"] != approval
