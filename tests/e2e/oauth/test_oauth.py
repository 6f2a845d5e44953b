"""Runs docs/oauth.md, and gets tokens with Authlib's OAuth client."""

import json
import os
import subprocess
from pathlib import Path

import jwt
import pytest
from authlib.integrations.requests_client import OAuth2Session
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from support.harness import ROOT, SCRIPTS, assert_shows
from support.terminal.fences import steps
from support.terminal.programs import Reader, blocks

PAGE = (ROOT / "docs/oauth.md").read_text()


def issuer_of(node, agent):
    token = node.token(agent["id"])["token"].removeprefix("rai_live_")
    return jwt.decode(token, options={"verify_signature": False})["iss"]


def new_agent():
    """Returns an Ed25519 key as a JWK, and its public half in the API's format."""
    key = jwt.algorithms.OKPAlgorithm.to_jwk(Ed25519PrivateKey.generate(), as_dict=True)
    return key, key["x"]


def test_the_commands_print_the_documented_output(node):
    agent = node.agent()
    variables = {
        "AUTHRAI_ISSUER": issuer_of(node, agent),
        "AGENT_ID": agent["id"],
        "AGENT_KEY": agent["secret_key"],
    }
    assert len(steps(PAGE)) == 3
    for _, script, expected in steps(PAGE):
        done = subprocess.run(["bash", "-c", script], env={**os.environ, **variables}, capture_output=True, text=True)
        assert done.stdout == expected, done.stderr


def test_openid_client_discovers_requests_introspects_and_revokes(node, tmp_path):
    key, public_key = new_agent()
    agent = node.agent(public_key=public_key)
    (example,) = blocks("typescript", "oauth.md")
    (tmp_path / "client.mjs").write_text(example)
    (tmp_path / "node_modules").symlink_to(Path(os.environ["NODE_PACKAGES"]) / "node_modules")
    variables = {"AGENT_JWK": json.dumps(key), "AGENT_ID": agent["id"], "AUTHRAI_ISSUER": issuer_of(node, agent)}
    done = subprocess.run(
        ["node", "client.mjs"], cwd=tmp_path, env={**os.environ, **variables}, capture_output=True, text=True
    )
    assert done.stdout == "files.read true false\n", done.stderr


@pytest.mark.parametrize("is_root", [True, False], ids=["root", "tenant"])
def test_openid_connect_discovery_leads_to_the_issuers_endpoints_and_keys(node, is_root, tmp_path):
    tenant = node if is_root else node.organization("Acme")
    agent = tenant.agent()
    issuer = issuer_of(tenant, agent)
    assert (issuer == node.url) == is_root
    variables = {"AUTHRAI_ISSUER": issuer, "AGENT_ID": agent["id"], "AGENT_KEY": agent["secret_key"]}
    script = (SCRIPTS / "openid-discovery.mjs").read_text()
    assert_shows("passed", Reader(node, tmp_path, "typescript").run(script, **variables))


def test_authlib_gets_a_token_with_either_secret_method(node):
    agent = node.agent()
    endpoint = issuer_of(node, agent) + "/oauth/token"
    for method in ("client_secret_basic", "client_secret_post"):
        session = OAuth2Session(agent["id"], agent["secret_key"], token_endpoint_auth_method=method, scope="a.read")
        token = session.fetch_token(endpoint, grant_type="client_credentials")
        assert (token["scope"], token["token_type"]) == ("a.read", "Bearer")
