"""The issuers, algorithms, keys and claims of real platforms, and what the audit log shows of them."""

import time
import uuid

import jwt
import pytest
import requests
from cryptography.hazmat.primitives.asymmetric import ec, ed448, ed25519, rsa
from joserfc.jwk import import_key

from support.harness import TIMEOUT_S, free_port, run_shell, running_node
from support.servers.fake_platform import Platform

BEARER = "urn:ietf:params:oauth:grant-type:jwt-bearer"
ASSERTION = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"
RSA = rsa.generate_private_key(65537, 2048)
USABLE = {
    **{f"{family}{bits}": RSA for family in ("RS", "PS") for bits in (256, 384, 512)},
    "ES256": ec.generate_private_key(ec.SECP256R1()),
    "ES384": ec.generate_private_key(ec.SECP384R1()),
    "EdDSA": ed25519.Ed25519PrivateKey.generate(),
}


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    # These tests exceed the per-address limit on failed authentications.
    with running_node(tmp_path_factory.mktemp("platforms"), AUTHRAI_RATE_LIMITS__OAUTH_PER_ADDRESS="0") as node:
        yield node


class Publisher(Platform):
    """A platform that publishes the given JWKs."""

    def __init__(self, *keys):
        super().__init__()
        self.jwks = {"keys": list(keys)}

    def answer(self, path, query):
        return self.jwks if path == "/keys" else super().answer(path, query)


def jwk(algorithm, key, kid, **members):
    return {**jwt.get_algorithm_by_name(algorithm).to_jwk(key.public_key(), as_dict=True), "kid": kid, **members}


def sign(node, algorithm, key, kid, **claims):
    claims = {"sub": "job", "aud": node.url, "exp": int(time.time()) + 60, "jti": str(uuid.uuid4()), **claims}
    return jwt.encode(claims, key, algorithm=algorithm, headers={"kid": kid})


def trust(node, url, **settings):
    return node.post("/v1/trusted-issuers", {"name": "platform", "kind": "workload", "issuer": url, **settings}, 201)


def add_identity(node, issuer, claims, status=201):
    agent = node.agent(allowed_scope=["a"])["id"]
    return node.post(f"/v1/agents/{agent}/identities", {"trusted_issuer_id": issuer["id"], "claims": claims}, status)


def ask(node, **form):
    return requests.post(
        f"{node.url}/oauth/token", data={"grant_type": BEARER, "scope": "a", **form}, timeout=TIMEOUT_S
    )


def problems(node, issuer, token):
    return " ".join(node.post(f"/v1/trusted-issuers/{issuer['id']}/check", {"token": token}, 200)["problems"])


@pytest.mark.parametrize("algorithm", USABLE)
def test_platforms_and_agents_sign_with_every_advertised_algorithm(node, algorithm):
    key = USABLE[algorithm]
    platform = Publisher(jwk(algorithm, key, "1"))
    add_identity(node, trust(node, platform.url), {"sub": "job"})
    token = sign(node, algorithm, key, "1", iss=platform.url)
    assert ask(node, assertion=token).status_code == 200
    forged = sign(node, algorithm, key, "1", iss=platform.url).rpartition(".")[0] + "." + token.rpartition(".")[2]
    assert ask(node, assertion=forged).status_code == 400
    agent = node.agent(jwks=platform.jwks, allowed_scope=["a"])["id"]
    login = {
        "client_assertion_type": ASSERTION,
        "client_assertion": sign(node, algorithm, key, "1", iss=agent, sub=agent),
    }
    assert ask(node, grant_type="client_credentials", **login).status_code == 200
    metadata = node.call("GET", "/.well-known/oauth-authorization-server").json()
    assert set(metadata["token_endpoint_auth_signing_alg_values_supported"]) == {*USABLE, "Ed25519"}


@pytest.mark.filterwarnings("ignore:The RSA key")
@pytest.mark.parametrize(
    "algorithm, new_key, members, cause",
    [
        ("EdDSA", ed448.Ed448PrivateKey.generate, {}, "Ed448"),
        ("ES512", lambda: ec.generate_private_key(ec.SECP521R1()), {}, "P-521"),
        ("RS256", lambda: rsa.generate_private_key(65537, 1024), {}, "1024"),
        ("RS256", lambda: RSA, {"use": "enc"}, "use is enc"),
        ("RS256", lambda: RSA, {"e": "Ag"}, "exponent"),
    ],
)
def test_an_unusable_key_is_skipped_with_its_cause_whether_it_is_pasted_or_fetched(
    node, algorithm, new_key, members, cause
):
    key, good = new_key(), jwk("ES256", USABLE["ES256"], "good")
    bad = jwk(algorithm, key, "bad", **members)
    for keys, is_pasted in (([bad, good], True), ([bad, good], False), ([bad], False)):
        platform = Publisher(*keys)
        issuer = trust(node, platform.url, **({"jwks": platform.jwks} if is_pasted else {}))
        assert [(it["kid"], cause in it["reason"]) for it in issuer["skipped_keys"]] == [("bad", True)] * is_pasted
        add_identity(node, issuer, {"sub": "job"})
        token = sign(node, algorithm, key, "bad", iss=platform.url)
        assert ask(node, assertion=token).json()["error"] == "invalid_grant"
        assert cause in problems(node, issuer, token)
        response = ask(node, assertion=sign(node, "ES256", USABLE["ES256"], "good", iss=platform.url))
        assert response.status_code == (200 if good in keys else 400)
    assert [it["kid"] for it in node.agent(jwks={"keys": [bad, good]})["jwks"]["keys"]] == ["good"]
    rejected = node.post("/v1/agents", {"name": "a", "owner": "b", "jwks": {"keys": [bad]}}, 422)
    assert cause in rejected["errors"][0]["message"]


def test_a_token_that_can_never_work_is_rejected_while_the_keys_are_missing(node):
    url = f"http://127.0.0.1:{free_port()}"
    trust(node, url, algorithms=["ES256"])
    for algorithm, claims, status in (("ES256", {}, 503), ("RS256", {}, 400), ("ES256", {"exp": 1}, 400)):
        assert (
            ask(node, assertion=sign(node, algorithm, USABLE[algorithm], "1", iss=url, **claims)).status_code == status
        )


def test_an_identity_at_a_shared_issuer_names_its_owner(node):
    for url in ("https://agent.buildkite.com", "https://Agent.Buildkite.com:443/"):
        issuer = trust(node, url, jwks={"keys": [jwk("RS256", RSA, "1")]})
        for subject in ("organization:*:pipeline:deploy:*", "organization:*"):
            assert add_identity(node, issuer, {"sub": subject}, 422)["code"] == "identity_too_wide"
        add_identity(node, issuer, {"sub": "organization:acme:pipeline:deploy:*"})
        assert node.call("PATCH", f"/v1/trusted-issuers/{issuer['id']}", json={"dedicated": True}).status_code == 422
    node.post(
        "/v1/trusted-issuers", {"name": "a", "kind": "workload", "issuer": "https://gitlab.com", "dedicated": True}, 422
    )


def test_an_identity_without_a_subject_works_only_while_its_issuer_is_dedicated(node, tmp_path):
    platform, agent = Platform(), node.agent(allowed_scope=["a"])["id"]
    issuer = trust(node, platform.url)
    path = f"/v1/trusted-issuers/{issuer['id']}"
    add_identity(node, issuer, {"roles": "Deployer"}, 422)
    assert node.call("PATCH", path, json={"dedicated": True}).json()["dedicated"]
    command = f"authrai agent add-identity {agent} --trusted-issuer-id {issuer['id']}"
    command += " --claims roles=Deployer,managed:=true,/run/try:=1"
    assert run_shell(node, command, tmp_path).returncode == 0
    claims = {"sub": "job", "roles": ["Reader", "Deployer"], "managed": True, "run": {"try": 1}}
    for changes, status in (({}, 200), ({"roles": ["Reader"]}, 400), ({"managed": False}, 400)):
        assert ask(node, assertion=platform.sign(node.url, **{**claims, **changes})).status_code == status, changes
    as_text = platform.sign(node.url, **{**claims, "managed": "true"})
    assert 'managed is "true" in the token, but true in an identity' in problems(node, issuer, as_text)
    assert node.call("PATCH", path, json={"dedicated": False}).ok
    token = platform.sign(node.url, **claims)
    assert ask(node, assertion=token).status_code == 400
    assert "too wide" in problems(node, issuer, token)


def test_a_key_without_permission_to_write_agents_can_only_remove_trust(node):
    permissions = ["trusted_issuers:write", "resources:write"]
    weak = node.post("/v1/api-keys", {"name": "weak", "environment": "live", "permissions": permissions}, 201)["key"]
    issuer = f"/v1/trusted-issuers/{trust(node, Platform().url)['id']}"
    resource = {"identifier": "https://anchor.example", "name": "Anchor", "scopes": [{"name": "a"}]}
    resource = f"/v1/resources/{node.post('/v1/resources', resource, 201)['id']}"
    for path, change, status in (
        (issuer, {"jwks": {"keys": [jwk("RS256", RSA, "1")]}}, 403),
        (resource, {"agent_id": node.agent()["id"]}, 403),
        (issuer, {"enabled": False}, 200),
    ):
        assert node.call("PATCH", path, weak, json=change).status_code == status, change


def test_events_show_key_thumbprints_and_no_url_query(node):
    node, url = node.organization("audited"), "https://a.example/x?key=hidden"
    keys = [jwk(algorithm, USABLE[algorithm], algorithm) for algorithm in ("RS256", "ES256", "ES384", "EdDSA")]
    agent = node.agent(jwks={"keys": keys})
    rotated = node.post(f"/v1/agents/{agent['id']}/rotate-key", {}, 200)
    issuer = trust(node, "https://issuer.example", jwks_uri=url, audiences=[url])
    assert node.call("PATCH", f"/v1/trusted-issuers/{issuer['id']}", json={"jwks": {"keys": keys}}).ok
    node.post("/v1/resources", {"identifier": url, "name": "A", "scopes": [{"name": "a"}], "documentation": url}, 201)
    node.post("/v1/webhooks", {"url": url, "events": ["domain.verified"]}, 201)
    rules = [{"effect": "deny", "scopes": ["denied"]}, {"effect": "require_approval", "scopes": ["asked"]}]
    node.post("/v1/policies", {"name": "rules", "rules": rules}, 201)
    for scope, status in (("a", 201), ("denied", 403), ("asked", 202)):
        node.post("/v1/tokens", {"agent_id": agent["id"], "scope": [scope], "target_service": url}, status)
    log = node.call("GET", "/v1/audit?limit=100")
    assert "hidden" not in log.text and log.text.count("https://a.example/x") == 8
    data = {event["event"]: event["data"] for event in log.json()["data"]}
    assert data["webhook.created"]["url"] == "https://a.example"
    assert data["trusted_issuer.updated"]["changes"]["jwks_uri"] == {"from": "https://a.example/x", "to": None}
    expected = [{"kid": key["kid"], "thumbprint": import_key(key).thumbprint()} for key in keys]
    assert data["trusted_issuer.updated"]["changes"]["jwks"]["to"] == data["agent.created"]["jwks"] == expected
    for event, shown in (("agent.created", agent), ("agent.key_rotated", rotated)):
        own = import_key({"kty": "OKP", "crv": "Ed25519", "x": shown["public_key"]})
        assert data[event]["key_thumbprint"] == own.thumbprint()
