"""Identities, the cache, approvals and delegation of `Agent`."""

import asyncio
import copy
import json
import pickle
import time
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from urllib.parse import parse_qs, urlsplit

import jwt
import pytest
from authrai import (
    Agent,
    ApprovalRequired,
    AuthenticationError,
    ConfigurationError,
    Denied,
    InvalidToken,
    Token,
    Unavailable,
    _tokens,
)
from authrai.testing import DevNode
from clocked import ClockedNode
from cryptography.hazmat.primitives.asymmetric import ec
from relay import NOBODY, PATIENCE, SERVICE, Relay, Reply, Seen, serving, until


@pytest.fixture
def environment(monkeypatch: pytest.MonkeyPatch) -> Any:
    """Returns a function that replaces the agent's environment variables with its arguments."""

    def set_only(**variables: str) -> None:
        for name in ("URL", "ISSUER", "CLIENT_ID", "CLIENT_SECRET", "ASSERTION_FILE"):
            monkeypatch.delenv(f"AUTHRAI_{name}", raising=False)
        monkeypatch.delenv("ACTIONS_ID_TOKEN_REQUEST_URL", raising=False)
        for name, value in variables.items():
            monkeypatch.setenv(name, value)

    return set_only


@pytest.fixture
def age(monkeypatch: pytest.MonkeyPatch) -> Any:
    """Returns a function that advances the cache's clock by some seconds."""
    return lambda seconds: monkeypatch.setattr(_tokens, "time", SimpleNamespace(time=lambda: time.time() + seconds))


@pytest.fixture(scope="module")
def guarded(authrai: DevNode) -> str:
    """A scope that needs an approval."""
    authrai.require_approval("wire.send")
    return "wire.send"


def hurry(approval: ApprovalRequired) -> None:
    approval.retry_after = 0.01


def workload(authrai: DevNode) -> Any:
    """Trusts a new platform for a new agent, and returns a function that signs the platform's tokens."""
    key, issuer = ec.generate_private_key(ec.SECP256R1()), f"https://{uuid.uuid4().hex}.example"
    jwk = {**jwt.algorithms.ECAlgorithm.to_jwk(key.public_key(), as_dict=True), "kid": "one"}
    platform = {"name": issuer, "kind": "workload", "issuer": issuer, "jwks": {"keys": [jwk]}}
    trusted = authrai.request("POST", "/v1/trusted-issuers", platform)["id"]
    identity = {"trusted_issuer_id": trusted, "claims": {"sub": "job"}}
    authrai.request("POST", f"/v1/agents/{authrai.agent('db.*').id}/identities", identity)

    def sign(audience: str) -> str:
        now = int(time.time())
        claims = {"iss": issuer, "sub": "job", "aud": audience, "iat": now, "exp": now + 300, "jti": uuid.uuid4().hex}
        return jwt.encode(claims, key, "ES256", {"kid": "one"})

    return sign


def test_the_key_is_never_sent_and_each_attempt_has_a_new_assertion(
    authrai: DevNode, relay: Relay, environment: Any
) -> None:
    variables = authrai.agent_env("db.read", require_signature=True)
    environment(**{**variables, "AUTHRAI_URL": relay.url, "AUTHRAI_ISSUER": authrai.url})
    relay.faults = [relay.drop_response]
    token = Agent.from_env().token("db.read", resource=SERVICE)
    assert authrai.verifier(SERVICE).verify(token, "db.read").agent_id == variables["AUTHRAI_CLIENT_ID"]
    assert len({request.form["client_assertion"] for request in relay.seen}) == 2
    assert all("sk_live" not in f"{request.headers}{request.form}" for request in relay.seen)


def test_the_workload_token_file_is_reread_for_each_request(authrai: DevNode, environment: Any, tmp_path: Path) -> None:
    sign, file = workload(authrai), tmp_path / "token"
    environment(AUTHRAI_ISSUER=authrai.url, AUTHRAI_ASSERTION_FILE=str(file))
    agent = Agent.from_env()
    with pytest.raises(ConfigurationError, match="AUTHRAI_ASSERTION_FILE"):
        agent.token("db.read")
    file.write_text(sign("https://another.example"))
    with pytest.raises(AuthenticationError):
        agent.token("db.read")
    file.write_text(sign(authrai.url), "utf-16")
    with pytest.raises(ConfigurationError, match="UTF-8"):
        agent.token("db.read")
    file.write_text(sign(authrai.url) + "\r\n", "utf-8-sig")
    assert agent.token("db.read").scope == ("db.read",)


def test_a_github_actions_job_needs_no_secret(authrai: DevNode, environment: Any) -> None:
    sign = workload(authrai)

    def github(request: Seen) -> Reply:
        query = parse_qs(urlsplit(request.path).query)
        if (request.headers["Authorization"], query["api-version"]) != ("Bearer of-the-job", ["2.0"]):
            return 403, {}, b""
        return 200, {}, json.dumps({"value": sign(query["audience"][0])}).encode()

    with serving(github) as url:
        job = {
            "ACTIONS_ID_TOKEN_REQUEST_URL": f"{url}/?api-version=2.0",
            "ACTIONS_ID_TOKEN_REQUEST_TOKEN": "of-the-job",
        }
        environment(AUTHRAI_URL=authrai.url, **job)
        assert Agent.from_env().token("db.read").scope == ("db.read",)


def test_invalid_credentials_are_explained_without_revealing_the_secret(authrai: DevNode, environment: Any) -> None:
    good = authrai.agent_env()
    secret = good["AUTHRAI_CLIENT_SECRET"]
    typo = secret[:20] + ("A" if secret[20] != "A" else "B") + secret[21:]
    for name, value, cause in [
        ("AUTHRAI_URL", "", "AUTHRAI_URL"),
        ("AUTHRAI_CLIENT_ID", "", "AUTHRAI_CLIENT_ID"),
        ("AUTHRAI_CLIENT_SECRET", "", "AUTHRAI_ASSERTION_FILE"),
        ("AUTHRAI_CLIENT_SECRET", authrai.api_key, "not an agent secret key"),
        ("AUTHRAI_CLIENT_SECRET", typo, "invalid checksum"),
    ]:
        environment(**{**good, name: value})
        with pytest.raises(ConfigurationError, match=cause) as raised:
            Agent.from_env()
        assert not value or value not in str(raised.value)


def test_a_thousand_callers_in_threads_and_loops_cause_one_request(relay: Relay) -> None:
    agent = relay.agent("db.read", timeout=4 * PATIENCE)

    async def tasks() -> list[Token]:
        return await asyncio.gather(*(agent.atoken("db.read") for _ in range(245)))

    with ThreadPoolExecutor(24) as pool:
        loops = [pool.submit(asyncio.run, tasks()) for _ in range(4)]
        threads = [pool.submit(agent.token, "db.read") for _ in range(20)]
    tokens = [token for loop in loops for token in loop.result()] + [thread.result() for thread in threads]
    assert (len(tokens), len({token.id for token in tokens}), len(relay.seen)) == (1000, 1, 1)


def test_a_canceled_caller_does_not_fail_the_others(relay: Relay) -> None:
    agent, relay.faults = relay.agent("db.read", timeout=4 * PATIENCE), [relay.hold_response]

    async def main() -> None:
        first, second = (asyncio.create_task(agent.atoken("db.read")) for _ in range(2))
        await asyncio.to_thread(until, lambda: relay.seen)
        first.cancel()
        await asyncio.wait([first])
        relay.released.set()
        await second

    asyncio.run(main())
    assert len(relay.seen) == 1


def test_only_identical_requests_share_a_token(authrai: DevNode) -> None:
    agent = authrai.agent("a b")
    assert agent.token("a b") is agent.token(["b", "a"])
    different: list[Any] = [{}, {"resource": SERVICE}, {"resource": "name"}, {"ttl": 60}, {"intent": "Why not."}]
    assert len({agent.token("a", **options).id for options in different}) == len(different)


def test_the_cache_evicts_the_least_recently_used_token(authrai: DevNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_tokens, "CAPACITY", 2)
    agent = authrai.agent("a b c")
    a, b, _, _ = (agent.token(scope) for scope in "abac")
    assert agent.token("a") is a
    assert agent.token("b") is not b


def test_a_token_is_renewed_early_and_once_without_blocking_callers(relay: Relay, age: Any) -> None:
    agent = relay.agent("db.read", timeout=4 * PATIENCE)
    old, relay.faults = agent.token("db.read", ttl=3000), [relay.hold_response]
    age(2100)
    assert {agent.token("db.read", ttl=3000) for _ in range(20)} == {old}
    relay.released.set()
    until(lambda: agent.token("db.read", ttl=3000) is not old)
    assert len(relay.seen) == 2


def test_a_token_stays_in_use_through_an_outage_until_it_expires(
    relay: Relay, age: Any, caplog: pytest.LogCaptureFixture
) -> None:
    agent = relay.agent("db.read")
    old = agent.token("db.read", ttl=3000)
    relay.faults = [lambda _: (503, {"Retry-After": "100"}, b"")] * 2
    age(2100)
    until(lambda: agent.token("db.read", ttl=3000) is old and "Could not renew" in caplog.text)
    assert (agent.token("db.read", ttl=3000), len(relay.seen)) == (old, 2)
    assert old.text not in caplog.text
    age(2999)
    with pytest.raises(Unavailable):
        agent.token("db.read", ttl=3000)


def test_a_scope_that_is_not_granted_is_a_denial(authrai: DevNode) -> None:
    agent = authrai.agent("db.read")
    with pytest.raises(Denied, match="not db.write"):
        agent.token("db.read db.write")
    with pytest.raises(Denied):
        agent.token("db.write")


def test_an_empty_or_misspelled_option_does_not_widen_a_token(authrai: DevNode) -> None:
    agent: Any = authrai.agent("db.read")
    calls: list[Any] = [
        lambda: agent.token(""),
        lambda: agent.token("db.read", resource=""),
        lambda: agent.token("db.read", audience=SERVICE),
        lambda: agent.auth("db.read", resource=None, base_url=SERVICE),
        lambda: agent.delegate("db.read", to=None),
        lambda: agent.acting_for(None),
    ]
    for call in calls:
        with pytest.raises((ConfigurationError, TypeError)):
            call()


def test_neither_a_token_nor_an_agent_shows_or_pickles_a_secret(authrai: DevNode) -> None:
    agent = authrai.agent("db.read")
    token = agent.token("db.read")
    for holder in (token, agent, agent.acting_for(token)):
        assert token.text not in f"{holder} {holder!r}"
        assert copy.deepcopy(holder) is holder
        with pytest.raises(TypeError):
            pickle.dumps(holder)


def test_all_callers_wait_for_one_approval_and_get_one_token(authrai: DevNode, relay: Relay, guarded: str) -> None:
    told: list[str] = []

    def tell(approval: ApprovalRequired) -> None:
        told.append(approval.approval_id)
        hurry(approval)
        authrai.approve(approval.approval_id)

    agent, relay.faults = relay.agent(guarded, on_approval=tell), [relay.hold_response]

    async def main() -> list[Token]:
        callers = asyncio.gather(*(agent.atoken(guarded) for _ in range(50)))
        await asyncio.sleep(0)
        relay.released.set()
        return await callers

    tokens = set(asyncio.run(main()))
    assert (len(tokens), len(told)) == (1, 1)
    authrai.verifier(SERVICE).verify(tokens.pop(), guarded)


def test_waiting_for_approval_survives_an_outage_longer_than_the_deadline(
    authrai: DevNode, relay: Relay, guarded: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    agent = relay.agent(guarded)
    transport, warnings = agent._issuer._transport, []

    def begin_outage(approval: ApprovalRequired) -> None:
        hurry(approval)
        transport.urls, transport.timeout = (NOBODY,), 0.1
        authrai.approve(approval.approval_id)

    def end_outage(warning: str, *_: object) -> None:
        """Runs between two polls. One with the short deadline could use the approval up and miss the token."""
        warnings.append(warning)
        if len(warnings) == 2:
            transport.urls, transport.timeout = (relay.url,), PATIENCE

    monkeypatch.setattr(_tokens.log, "warning", end_outage)
    assert agent.token(guarded, on_approval=begin_outage).scope == (guarded,)
    assert ["Still waiting" in it for it in warnings] == [True, True]


def test_another_process_can_redeem_an_approval(authrai: DevNode, environment: Any, guarded: str) -> None:
    environment(**authrai.agent_env(guarded))
    with pytest.raises(ApprovalRequired) as raised:
        Agent.from_env().token(guarded, wait=False)
    approval = pickle.loads(pickle.dumps(raised.value))
    assert approval.approval_url.endswith(approval.approval_id)
    assert approval.expires_at.timestamp() > time.time() + 600
    authrai.approve(approval.approval_id)
    assert Agent.from_env().token(guarded, wait=False, approval_id=approval.approval_id).scope == (guarded,)


def test_a_denial_ends_the_wait(authrai: DevNode, guarded: str) -> None:
    async def deny(approval: ApprovalRequired) -> None:
        hurry(approval)
        await asyncio.to_thread(authrai.deny, approval.approval_id)

    with pytest.raises(Denied) as raised:
        asyncio.run(authrai.agent(guarded).atoken(guarded, on_approval=deny))
    assert raised.value.code == "approval_denied"


def test_an_expired_approval_ends_the_wait_and_its_url_is_logged(
    clocked: ClockedNode, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    def expire(_record: object) -> bool:
        """Runs when the agent logs that it is waiting."""
        clocked.advance(3601)
        return True

    clocked.require_approval("wire")
    monkeypatch.setattr(_tokens.log, "filters", [expire])
    with pytest.raises(Denied) as raised:
        clocked.agent("wire").token("wire")
    assert (raised.value.code, caplog.text.count("/approvals/apr_")) == ("approval_expired", 1)


def test_a_helper_is_limited_to_the_delegated_token_and_revoked_with_it(authrai: DevNode) -> None:
    planner, helper, thief = authrai.agent("db.*"), authrai.agent(), authrai.agent()
    verifier, delegated = authrai.verifier(SERVICE), planner.delegate("db.read", to=str(helper.id))
    token = helper.acting_for(delegated.text).token("db.read", resource=SERVICE)
    caller = verifier.verify(token, "db.read")
    assert (caller.agent_id, caller.subject) == (helper.id, planner.id)
    assert caller.delegation and caller.delegation.root_token_id == delegated.id
    for agent, scope in (
        (helper.acting_for(delegated), "db.write"),
        (thief.acting_for(delegated), "db.read"),
        (helper, "db.read"),
    ):
        with pytest.raises(Denied):
            agent.token(scope, resource=SERVICE)
    planner.revoke(delegated)
    with pytest.raises(InvalidToken, match="origin_revoked"):
        verifier.verify(token, "db.read")
    with pytest.raises(Denied):
        helper.acting_for(delegated).token("db.read")


def test_a_revoked_token_is_evicted_from_the_cache(authrai: DevNode) -> None:
    agent = authrai.agent("db.read")
    token = agent.token("db.read")
    asyncio.run(agent.arevoke(token.text))
    assert agent.token("db.read") is not token
