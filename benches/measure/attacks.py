"""The requests that an agent and an unauthenticated client use to flood a node."""

from __future__ import annotations

import base64
import json
import subprocess
import time
from pathlib import Path

from tenant import GRANT, Tenant
from wrk import post, post_form

VERIFY, BATCH = "/v1/tokens/verify", "/v1/tokens/verify/batch"
BODY_BYTES, ASSERTION_BYTES, BATCH_TOKENS = 1024 * 1024, 16 * 1024, 100
#: The number of valid assertions. After that, they are replayed, and their signatures are still checked.
ASSERTIONS = 200
ASSERTION_TYPE = "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"
HEADER = {"alg": "EdDSA", "kid": "flood"}


def of_agent(tenant: Tenant, token: str) -> dict[str, list[bytes]]:
    """Returns valid requests from the tenant's only agent, by attack name."""
    (client,) = tenant.agents.items()
    return {
        "secret": [post_form(f"{tenant.server}/oauth/token", GRANT, client)],
        "introspection": [post_form(f"{tenant.server}/oauth/introspect", {"token": token}, client)],
    }


def of_failing_agent(tenant: Tenant, directory: Path) -> dict[str, list[bytes]]:
    """Returns that agent's requests that fail authentication, either immediately or when replayed."""
    ((agent, secret),) = tenant.agents.items()
    wrong = secret[:12] + secret[12:-1][::-1] + secret[-1]
    return {
        "wrong secret": [post_form(f"{tenant.server}/oauth/token", GRANT, (agent, wrong))],
        "assertions": [_asserted(tenant, assertion) for assertion in _assertions(tenant, agent, directory)],
    }


def unauthenticated(tenant: Tenant, token: str) -> dict[str, list[bytes]]:
    """Returns requests from someone who has only seen a token, by attack name."""
    nested = f"{_encode(HEADER)}.{_encode({'iss': _nested(ASSERTION_BYTES * 2 // 3)})}.{'A' * 86}"
    return {
        "nested JSON": [post(VERIFY, {"token": _nested(BODY_BYTES)})],
        "nested JSON in a batch": [post(BATCH, {"tokens": _nested(BODY_BYTES)})],
        "malformed token": [post(VERIFY, {"token": token.replace(".", "-")})],
        "bad signature": [post(VERIFY, {"token": forge(token)})],
        "bad signatures in a batch": [post(BATCH, {"tokens": [forge(token)] * BATCH_TOKENS})],
        "malformed assertion": [_asserted(tenant, nested)],
        "JWKS": [_get("/.well-known/jwks.json")],
        "metadata": [_get(f"{tenant.server}/.well-known/oauth-authorization-server")],
    }


def forge(token: str) -> str:
    """Changes the first character of the signature."""
    signed, _, signature = token.rpartition(".")
    return f"{signed}.{'B' if signature[0] == 'A' else 'A'}{signature[1:]}"


def _get(path: str) -> bytes:
    return f"GET {path} HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n".encode()


def _nested(size: int) -> list[object]:
    """Returns a list of nested objects whose JSON is just under `size` bytes."""
    item = {"": {"": {"": {"": {}}}}}
    return [item] * ((size - 32) // (len(_json(item)) + 1))


def _asserted(tenant: Tenant, assertion: str) -> bytes:
    form = {**GRANT, "client_assertion_type": ASSERTION_TYPE, "client_assertion": assertion}
    return post_form(f"{tenant.server}/oauth/token", form)


def _assertions(tenant: Tenant, agent: str, directory: Path) -> list[str]:
    """Gives the agent a key and signs assertions with it. Python's standard library has no Ed25519."""
    key, message = directory / "agent.pem", directory / "assertion"
    _openssl("genpkey", "-algorithm", "ed25519", "-out", key)
    public = _openssl("pkey", "-in", key, "-pubout", "-outform", "DER")[-32:]
    jwk = {"kty": "OKP", "crv": "Ed25519", "kid": HEADER["kid"], "x": _base64(public)}
    tenant.api.call("PATCH", f"/v1/agents/{agent}", {"jwks": {"keys": [jwk]}})
    issuer = tenant.api.call("GET", f"{tenant.server}/.well-known/oauth-authorization-server")["issuer"]
    claims = {"iss": agent, "sub": agent, "aud": issuer, "exp": int(time.time()) + 600}

    def sign(number: int) -> str:
        signed = f"{_encode(HEADER)}.{_encode({**claims, 'jti': f'{number:08}'})}"
        message.write_text(signed)
        return f"{signed}.{_base64(_openssl('pkeyutl', '-sign', '-rawin', '-inkey', key, '-in', message))}"

    return [sign(number) for number in range(ASSERTIONS)]


def _openssl(*arguments: str | Path) -> bytes:
    return subprocess.run(["openssl", *arguments], capture_output=True, check=True).stdout


def _json(value: object) -> bytes:
    return json.dumps(value, separators=(",", ":")).encode()


def _base64(content: bytes) -> str:
    return base64.urlsafe_b64encode(content).decode().rstrip("=")


def _encode(value: object) -> str:
    return _base64(_json(value))
