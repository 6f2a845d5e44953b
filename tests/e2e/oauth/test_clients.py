"""Third-party OAuth and MCP clients get, use, check and lose tokens, each as its documentation describes."""

import asyncio
import json
import os
import subprocess
import sys
import time
import uuid

import httpx2
import jwt
import pytest
import requests
from authlib.integrations.requests_client import OAuth2Session
from authlib.oauth2.rfc7523 import PrivateKeyJWT
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519
from fastmcp.server.auth.providers.jwt import JWTVerifier
from joserfc import jwt as joserfc_jwt
from joserfc.jwk import ECKey, KeySet
from mcp.client.auth.extensions.client_credentials import (
    ClientCredentialsOAuthProvider,
    PrivateKeyJWTOAuthProvider,
    SignedJWTParameters,
    static_assertion_provider,
)
from mcp.client.auth.extensions.identity_assertion import IdentityAssertionOAuthProvider
from mcp.client.client import Client
from mcp.client.streamable_http import streamable_http_client

from programs.token_storage import InMemory
from support.deployment.proxies import nginx, running
from support.harness import PROGRAMS, SCRIPTS, TIMEOUT_S, free_port
from support.mcp.mcp_server import register, serving
from support.servers.fake_platform import Platform

TOKEN = "urn:ietf:params:oauth:token-type:access_token"
EXCHANGE = "urn:ietf:params:oauth:grant-type:token-exchange"


class Keys:
    """An agent with its own Ed25519 key and an ES256 key, as PEM and as JWKs."""

    def __init__(self, node):
        keys = {"EdDSA": ed25519.Ed25519PrivateKey.generate(), "ES256": ec.generate_private_key(ec.SECP256R1())}
        algorithms = {"EdDSA": jwt.algorithms.OKPAlgorithm, "ES256": jwt.algorithms.ECAlgorithm}
        self.jwk = {name: algorithms[name].to_jwk(key, as_dict=True) for name, key in keys.items()}
        form = (serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
        self.pem = {name: key.private_bytes(*form).decode() for name, key in keys.items()}
        public = {name: value for name, value in self.jwk["ES256"].items() if name != "d"}
        self.agent = node.agent(public_key=self.jwk["EdDSA"]["x"], jwks={"keys": [public]})["id"]


@pytest.fixture(scope="module")
def folder(node, tmp_path_factory):
    return register(node, tmp_path_factory.mktemp("clients"))


@pytest.fixture(scope="module")
def server(folder):
    """The URL of a protected MCP server."""
    with serving(folder, "typescript") as url:
        yield url


@pytest.fixture(scope="module")
def keys(node):
    return Keys(node)


@pytest.fixture(scope="module")
def platform(node, keys):
    """A platform whose workloads are the agent, and whose people the agent can act for."""
    platform = Platform()
    issuer = node.post("/v1/trusted-issuers", {"name": "jobs", "kind": "workload", "issuer": platform.url}, 201)["id"]
    node.post(f"/v1/agents/{keys.agent}/identities", {"trusted_issuer_id": issuer, "claims": {"sub": "job"}}, 201)
    provider = {"name": "login", "issuer": platform.url, "accept_id_jag": True, "default_role": "member"}
    node.post("/v1/identity-providers", provider, 201)
    return platform


async def call(url, auth):
    """Calls the server's tool, and returns its result."""
    async with httpx2.AsyncClient(auth=auth) as http, Client(streamable_http_client(url, http_client=http)) as client:
        return (await client.call_tool("list_files")).content[0].text


def test_the_mcp_python_sdk_authenticates_with_every_method(node, server, keys, platform):
    secret = node.agent()
    own = {"server_url": server, "issuer": node.url}

    def signed(algorithm):
        parameters = {"issuer": keys.agent, "subject": keys.agent, "signing_key": keys.pem[algorithm]}
        signer = SignedJWTParameters(signing_algorithm=algorithm, **parameters).create_assertion_provider()
        return PrivateKeyJWTOAuthProvider(storage=InMemory(), client_id=keys.agent, assertion_provider=signer, **own)

    async def assertion(audience, resource):
        claims = {"sub": "alice", "client_id": secret["id"], "resource": resource, "scope": "files.read"}
        return platform.sign(audience, typ="oauth-id-jag+jwt", **claims)

    client = {"client_id": secret["id"], "client_secret": secret["secret_key"]}
    providers = [signed("EdDSA"), signed("ES256")]
    for method in ("client_secret_basic", "client_secret_post"):
        options = {**own, **client, "token_endpoint_auth_method": method}
        providers.append(ClientCredentialsOAuthProvider(storage=InMemory(), **options))
    workload = static_assertion_provider(platform.sign(node.url))
    providers.append(
        PrivateKeyJWTOAuthProvider(storage=InMemory(), client_id=keys.agent, assertion_provider=workload, **own)
    )
    providers.append(IdentityAssertionOAuthProvider(storage=InMemory(), assertion_provider=assertion, **own, **client))
    for provider in providers:
        assert asyncio.run(call(server, provider)) == "report.txt"


@pytest.mark.parametrize("script", ["mcp-client.mjs", "mcp-sdk.mjs", "oauth4webapi.mjs"])
def test_a_javascript_client_passes(script, node, server, folder, keys, platform):
    secret = node.agent()
    variables = {
        "AUTHRAI_ISSUER": node.url,
        "MCP_URL": server,
        "KEYS": json.dumps({"id": keys.agent, "jwk": keys.jwk, "pem": keys.pem}),
        "SECRET": json.dumps(secret),
        "ID_JAG": platform.sign(
            node.url, typ="oauth-id-jag+jwt", sub="alice", client_id=secret["id"], resource=server, scope="files.read"
        ),
    }
    (folder / script).write_text((SCRIPTS / script).read_text())
    command = ["node", script]
    done = subprocess.run(
        command, cwd=folder, env={**os.environ, **variables}, capture_output=True, text=True, timeout=2 * TIMEOUT_S
    )
    assert (done.returncode, done.stdout) == (0, "passed\n"), done.stderr


@pytest.mark.nightly
def test_the_mcp_rust_sdk_authenticates_with_a_secret_and_with_a_key(node, server, keys, tmp_path):
    secret = node.agent()
    (tmp_path / "key.pem").write_text(keys.pem["ES256"])
    for variables in (
        {"AGENT_ID": secret["id"], "AGENT_SECRET": secret["secret_key"]},
        {"AGENT_ID": keys.agent, "AGENT_KEY_FILE": str(tmp_path / "key.pem")},
    ):
        environment = {**os.environ, "MCP_URL": server, **variables}
        done = subprocess.run(
            [os.environ["RMCP_CLIENT"]], env=environment, capture_output=True, text=True, timeout=TIMEOUT_S
        )
        assert done.stdout == "report.txt\n", done.stderr


@pytest.mark.nightly
def test_the_mcp_rust_sdk_calls_a_server_protected_only_by_its_proxy(node, tmp_path):
    public, service = (f"127.0.0.1:{free_port()}" for _ in range(2))
    url = f"http://{public}/mcp"
    resource = node.post(
        "/v1/resources", {"identifier": url, "name": "Files", "scopes": [{"name": "files.read"}]}, 201
    )["id"]
    changes = [("db.read", "files.read"), ("oauth-protected-resource", "oauth-protected-resource/mcp")]
    (tmp_path / "server").mkdir()
    server = [sys.executable, PROGRAMS / "open_mcp_server.py", service.split(":")[1]]
    agent = node.agent()
    environment = {**os.environ, "MCP_URL": url, "AGENT_ID": agent["id"], "AGENT_SECRET": agent["secret_key"]}
    with (
        running(server, service, tmp_path / "server"),
        nginx(tmp_path, node.url.removeprefix("http://"), service, resource, public, changes),
    ):
        assert requests.post(url, timeout=TIMEOUT_S).status_code == 401
        done = subprocess.run(
            [os.environ["RMCP_CLIENT"]], env=environment, capture_output=True, text=True, timeout=TIMEOUT_S
        )
    assert done.stdout == "report.txt\n", done.stderr


def test_fastmcp_accepts_only_tokens_of_its_own_organization(node):
    audience = "https://files.example"
    verifier = JWTVerifier(
        jwks_uri=f"{node.url}/.well-known/jwks.json", issuer=node.url, audience=audience, algorithm="EdDSA"
    )

    def accepts(token):
        return asyncio.run(verifier.verify_token(token.removeprefix("rai_live_"))) is not None

    request = {"scope": ["files.read"], "target_service": audience}
    assert accepts(node.token(node.agent()["id"], **request)["token"])
    outsider = node.organization("stranger")
    assert not accepts(outsider.token(outsider.agent()["id"], **request)["token"])


def test_authlib_signs_exchanges_and_inspects(node, keys):
    endpoint = f"{node.url}/oauth/token"
    session = OAuth2Session(
        keys.agent, ECKey.import_key(keys.pem["ES256"]), token_endpoint_auth_method="private_key_jwt"
    )
    # Authlib addresses its assertion to the token endpoint.
    session.register_client_auth_method(PrivateKeyJWT(endpoint, alg="ES256"))
    token = session.fetch_token(endpoint, grant_type="client_credentials", scope="files.read files.write")
    form = {"subject_token": token["access_token"], "subject_token_type": TOKEN, "scope": "files.read"}
    narrow = session.fetch_token(endpoint, grant_type=EXCHANGE, **form)
    assert (narrow["scope"], narrow["issued_token_type"]) == ("files.read", TOKEN)
    found = session.introspect_token(f"{node.url}/oauth/introspect", token=narrow["access_token"]).json()
    assert found["active"] and found["client_id"] == keys.agent

    keyset = KeySet.import_key_set(requests.get(f"{node.url}/.well-known/jwks.json", timeout=TIMEOUT_S).json())
    claims = joserfc_jwt.decode(narrow["access_token"], keyset, algorithms=["EdDSA"]).claims
    assert claims["anc"] == [token["token_id"]] and claims["scope"] == "files.read"


def test_an_assertion_signed_by_pyjwt_works_once(node, keys):
    now = int(time.time())
    claims = {"iss": keys.agent, "sub": keys.agent, "aud": node.url, "exp": now + 60, "jti": str(uuid.uuid4())}
    form = {
        "grant_type": "client_credentials",
        "scope": "files.read",
        "client_assertion_type": "urn:ietf:params:oauth:client-assertion-type:jwt-bearer",
        "client_assertion": jwt.encode(claims, keys.pem["EdDSA"], algorithm="EdDSA"),
    }
    responses = [requests.post(f"{node.url}/oauth/token", data=form, timeout=TIMEOUT_S) for _ in range(2)]
    assert [response.status_code for response in responses] == [200, 401]
