"""The kinds of requests that overload a cluster."""

from __future__ import annotations

import base64
import json
import string
import zlib
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass

import calls
from attacks import BATCH, VERIFY, forge
from tenant import GRANT, TARGET, Tenant
from wrk import get, post, post_form

#: How many of the tenant's oldest tokens the loads use. They must stay valid.
TOKENS = 200
BATCH_TOKENS = 20
PLANNED_AGENTS = 200
CHECKSUM_CHARS = 6
BASE62 = string.digits + string.ascii_uppercase + string.ascii_lowercase


@dataclass(frozen=True)
class Load:
    """Requests of equal length, and the response that they get from an idle node."""

    requests: Callable[[Tenant], Iterable[bytes]]
    status: int
    #: Text that the body must contain.
    expected: bytes


def _batches(tenant: Tenant) -> Iterator[bytes]:
    tokens = list(tenant.tokens(TOKENS))
    for start in range(0, TOKENS, BATCH_TOKENS):
        batch = tokens[start : start + BATCH_TOKENS]
        yield post(BATCH, {"tokens": batch, "target_service": TARGET, "organization_id": tenant.id})


def _forged_tokens(tenant: Tenant) -> Iterator[bytes]:
    for token in tenant.tokens(TOKENS):
        yield post(VERIFY, {"token": forge(token)})


def _unknown_tokens(tenant: Tenant) -> Iterator[bytes]:
    """Yields verifications of tokens whose signing key the cluster does not know."""
    for token in tenant.tokens(TOKENS):
        encoded = token.removeprefix("rai_live_").partition(".")[0]
        header = base64.urlsafe_b64decode(encoded + "==").decode()
        key_id = json.loads(header)["kid"]
        changed = base64.urlsafe_b64encode(header.replace(key_id, _scramble(key_id)).encode())
        yield post(VERIFY, {"token": token.replace(encoded, changed.decode().rstrip("="))})


def _calls(tenant: Tenant) -> Iterator[bytes]:
    for token in tenant.tokens(TOKENS):
        yield post("/v1/calls", calls.refund(tenant), token)


def _plans(tenant: Tenant) -> Iterator[bytes]:
    agents = [{"name": f"planned-{number}", "owner": "search"} for number in range(PLANNED_AGENTS)]
    yield post("/v1/configuration/plan", {"configuration": {"agents": agents}}, tenant.api.key)


def _wrong_keys(tenant: Tenant) -> Iterator[bytes]:
    """Yields a request with an unknown API key. Its checksum is valid, so the node has to look it up."""
    assert tenant.api.key
    body = _scramble(tenant.api.key[:-CHECKSUM_CHARS])
    checksum = zlib.crc32(body.encode())
    digits = (BASE62[checksum // 62**place % 62] for place in reversed(range(CHECKSUM_CHARS)))
    yield get("/v1/agents", body + "".join(digits))


def _wrong_secrets(tenant: Tenant) -> Iterator[bytes]:
    """Yields token requests with another agent's secret, which passes every check of its format."""
    first, *others = tenant.agents
    for agent in others:
        yield post_form(f"{tenant.server}/oauth/token", GRANT, (agent, tenant.agents[first]))


def _scramble(value: str) -> str:
    """Returns a different string with the same prefix, length and alphabet."""
    return value[:-13] + value[-13:-1][::-1] + value[-1]


LOADS = {
    "verify": Load(lambda tenant: tenant.verifications(TOKENS).read(), 200, b'"valid":true'),
    "batch": Load(_batches, 200, b'"valid":true'),
    "introspect": Load(lambda tenant: tenant.introspections(TOKENS).read(), 200, b'"active":true'),
    "forged": Load(_forged_tokens, 200, b'"valid":false'),
    "unknown": Load(_unknown_tokens, 200, b'"valid":false'),
    "issue": Load(lambda tenant: tenant.issue.read(), 201, b'"token"'),
    "oauth": Load(lambda tenant: tenant.client_credentials().read(), 200, b'"access_token"'),
    "calls": Load(_calls, 200, b'"decision":"allowed"'),
    "list": Load(lambda tenant: [get("/v1/agents?limit=100", tenant.api.key)], 200, b'"data"'),
    "audit": Load(lambda tenant: [get("/v1/audit?limit=100", tenant.api.key)], 200, b'"data"'),
    "plan": Load(_plans, 200, b'"changes"'),
    "wrong-key": Load(_wrong_keys, 401, b""),
    "wrong-secret": Load(_wrong_secrets, 401, b"invalid_client"),
}
