"""`Verifier`'s verdicts, batching and safe defaults."""

import asyncio
import dataclasses
import json
import os
import pickle
import signal
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from authrai import (
    NO_SCOPE,
    Caller,
    ConfigurationError,
    InsufficientScope,
    InvalidToken,
    Token,
    Unavailable,
    Verifier,
)
from authrai.testing import DevNode
from relay import NOBODY, PATIENCE, SERVICE, Relay, Reply, Seen, until


@pytest.fixture(scope="module")
def token(authrai: DevNode) -> Token:
    return authrai.agent("db.read").token("db.read", resource=SERVICE, ttl=3000)


def reason_of(verify: Any, *arguments: Any) -> str:
    with pytest.raises(InvalidToken) as raised:
        verify(*arguments)
    return raised.value.reason


@pytest.mark.parametrize(
    ("name", "values"),
    [
        ("service", [None, "", " ", "any", "ANY", " any", "*", "None", ["reports"], "x" * 201, "a\nb"]),
        ("organization", [None, "", "any", "org_", "None", ["org_01j1qz4zk8e6m2v7x9c3b5n0ah"]]),
        ("environment", [None, "", "any", "Live"]),
        ("max_staleness", [True, -1, 3601, "300", 1.5]),
        ("timeout", [None, 0, float("nan")]),
        ("url", [None, "", "http://auth.example"]),
    ],
)
def test_an_unsafe_verifier_cannot_be_built(authrai: DevNode, name: str, values: list[Any]) -> None:
    for value in values:
        arguments: Any = {"url": authrai.url, "service": SERVICE, "organization": authrai.organization, name: value}
        with pytest.raises(ConfigurationError):
            Verifier(**arguments)


def test_from_env_requires_the_organization(authrai: DevNode, token: Token, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("AUTHRAI_URL", f"{NOBODY},{authrai.url}")
    monkeypatch.setenv("AUTHRAI_ORGANIZATION", "")
    with pytest.raises(ConfigurationError, match="AUTHRAI_ORGANIZATION"):
        Verifier.from_env(service=SERVICE)
    monkeypatch.setenv("AUTHRAI_ORGANIZATION", authrai.organization)
    assert Verifier.from_env(service=SERVICE).verify(token, "db.read").token_id == token.id


def test_requiring_no_scope_must_be_explicit(authrai: DevNode, token: Token) -> None:
    verifier = authrai.verifier(SERVICE)
    scopes: list[Any] = [None, "", " ", [], [""], ["db.read", None], "a,b", token.text, {"db.read": False}]
    for scope in scopes:
        with pytest.raises(ConfigurationError) as raised:
            verifier.verify(token, scope)
        assert token.text not in str(raised.value)
    assert verifier.verify(token, NO_SCOPE).scope == ("db.read",)


def test_a_token_is_valid_only_for_its_service_organization_environment_and_scope(
    authrai: DevNode, token: Token
) -> None:
    other = "org_01j1qz4zk8e6m2v7x9c3b5n0ah"
    for reason, verifier in {
        "wrong_target": authrai.verifier("https://other.example"),
        "wrong_organization": Verifier(authrai.url, service=SERVICE, organization=other),
        "wrong_environment": Verifier(
            authrai.url, service=SERVICE, organization=authrai.organization, environment="test"
        ),
    }.items():
        assert reason_of(verifier.verify, token, "db.read") == reason
    with pytest.raises(InsufficientScope) as raised:
        authrai.verifier(SERVICE).verify(token, "db.read db.write")
    assert raised.value.scope == ("db.read", "db.write")


def test_a_caller_can_be_logged_and_stored_without_its_token(authrai: DevNode, token: Token) -> None:
    caller = authrai.verifier(SERVICE).verify(token, "db.read")
    assert caller.token.text == token.text
    assert token.text not in f"{caller} {dataclasses.asdict(caller)} {pickle.dumps(caller)!r}"


def test_staleness_is_sent_only_if_the_service_sets_it(relay: Relay, token: Token) -> None:
    relay.verifier().verify(token, "db.read")
    relay.verifier(max_staleness=300).verify(token, "db.read")
    assert b"max_staleness" not in relay.seen[0].body
    assert relay.seen[1].json["max_staleness"] == 300


def test_concurrent_verifications_share_requests_and_each_gets_its_own_verdict(relay: Relay, token: Token) -> None:
    verifier = relay.verifier()
    bad: list[Any] = [None, "x" * 8192, "x" * 8193, "a b", "\ud800", '"', b"bytes", "nonsense"]
    texts = [token.text] * 250 + bad * 20

    async def main() -> list[Any]:
        return await asyncio.gather(*(verifier.averify(text, "db.read") for text in texts), return_exceptions=True)

    assert [type(result) for result in asyncio.run(main())] == [Caller] * 250 + [InvalidToken] * 160
    assert len(relay.seen) < 100
    assert all(len(request.json["tokens"]) <= 100 and len(request.body) <= 128 * 1024 for request in relay.seen)


def test_a_verification_neither_joins_nor_waits_for_an_in_flight_request(authrai: DevNode, relay: Relay) -> None:
    agent, verifier, answered = authrai.agent("db.read"), relay.verifier(), []
    token = agent.token("db.read")

    def hold(request: Seen) -> Reply:
        answered.append(relay.forward(request))
        relay.released.wait(PATIENCE)
        return answered[0]

    relay.faults = [hold]
    with ThreadPoolExecutor() as pool:
        earlier = pool.submit(verifier.verify, token, "db.read")
        until(lambda: answered)
        agent.revoke(token)
        assert reason_of(verifier.verify, token, "db.read") == "revoked"
        assert not earlier.done()
        relay.released.set()
    assert earlier.result().token_id == token.id


def test_a_canceled_caller_does_not_fail_its_batch(relay: Relay, token: Token) -> None:
    verifier = relay.verifier()

    async def main() -> list[Caller]:
        tasks = [asyncio.create_task(verifier.averify(token, "db.read")) for _ in range(20)]
        await asyncio.sleep(0)
        for task in tasks[::2]:
            task.cancel()
        return await asyncio.gather(*tasks[1::2])

    assert len(asyncio.run(main())) == 10


@pytest.mark.parametrize(
    "change",
    [
        lambda valid: [valid],
        lambda valid: {"results": []},
        lambda valid: {"results": [valid, valid]},
        lambda valid: {"results": [None]},
        lambda valid: {"results": [{"valid": True}]},
        lambda valid: {"results": [{**valid, "valid": "false"}]},
        lambda valid: {"results": [{**valid, "organization_id": "org_of_others"}]},
        lambda valid: {"results": [{"valid": False, "reason": '"\r\n'}]},
    ],
)
def test_a_malformed_response_is_not_a_verdict(relay: Relay, token: Token, change: Any) -> None:
    def garble(request: Seen) -> Reply:
        response = relay.forward(request)
        return response and (200, {}, json.dumps(change(json.loads(response[2])["results"][0])).encode())

    relay.faults = [garble]
    with pytest.raises(Unavailable):
        relay.verifier().verify(token, "db.read")


@pytest.mark.parametrize("status", [302, 401, 404, 429, 503])
def test_every_transport_failure_raises_unavailable(relay: Relay, token: Token, status: int) -> None:
    relay.faults = [lambda _: (status, {"Retry-After": "3600"}, b"")]
    with pytest.raises(Unavailable):
        relay.verifier().verify(token, "db.read")


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_clients_work_on_both_sides_of_a_fork(authrai: DevNode) -> None:
    agent, verifier = authrai.agent("db.read"), authrai.verifier(SERVICE)
    verifier.verify(agent.token("db.read"), "db.read")
    if (child := os.fork()) == 0:
        status = 1
        try:
            signal.alarm(int(PATIENCE))
            verifier.verify(agent.token("db.read"), "db.read")
            status = 0
        finally:
            os._exit(status)
    assert os.waitpid(child, 0)[1] == 0
    verifier.verify(agent.token("db.read", ttl=60), "db.read")


def test_a_token_that_a_stale_node_cannot_verify_fails_alone(relay: Relay, token: Token) -> None:
    def without_lease(request: Seen) -> Reply:
        problem = json.dumps({"code": "verification_unavailable", "request_id": "req_1", "detail": "No lease."})
        return (503, {"Retry-After": "3600"}, problem.encode()) if b"forged" in request.body else relay.forward(request)

    verifier, relay.faults = relay.verifier(max_staleness=300), [without_lease] * 3

    async def main() -> Any:
        texts = (token.text, "forged")
        return await asyncio.gather(*(verifier.averify(text, "db.read") for text in texts), return_exceptions=True)

    assert [type(result) for result in asyncio.run(main())] == [Caller, Unavailable]
