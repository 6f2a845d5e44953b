"""Failover, retries and headers, against a real node."""

import pickle
import subprocess
import sys
import traceback
from concurrent.futures import ThreadPoolExecutor

import pytest
from authrai import (
    AuthenticationError,
    ConfigurationError,
    InvalidRequest,
    NotFound,
    RateLimited,
    Unavailable,
    _transport,
)
from authrai._transport import Call, Transport
from authrai.testing import DevNode
from opentelemetry import trace
from relay import NOBODY, PATIENCE, Relay, serving, until

HEALTH = Call("GET", "/healthz")


def creation(name: str) -> Call:
    return Call("POST", "/v1/agents", json={"name": name, "owner": name}, creates=True)


def test_a_dead_node_or_a_503_fails_over_and_the_new_node_is_remembered(authrai: DevNode, relay: Relay) -> None:
    relay.faults = [lambda _: (503, {}, b"")]
    transport = Transport([NOBODY, relay.url, authrai.url])
    assert [transport.send(HEALTH).status_code for _ in range(3)] == [200] * 3
    assert len(relay.seen) == 1


def test_a_hung_node_does_not_exhaust_the_deadline(authrai: DevNode, relay: Relay) -> None:
    relay.faults = [relay.hold_response]
    assert Transport([relay.url, authrai.url], timeout=6).send(HEALTH).status_code == 200


def test_new_calls_avoid_a_slow_node(authrai: DevNode, relay: Relay, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_transport, "SLOW_SHARE", 0)
    transport, relay.faults = Transport([relay.url, authrai.url], timeout=4 * PATIENCE), [relay.hold_response]
    with ThreadPoolExecutor() as pool:
        pool.submit(transport.send, HEALTH)
        until(lambda: relay.seen)
        transport.send(HEALTH)
        relay.released.set()
    assert len(relay.seen) == 1


def test_a_lost_response_creates_no_duplicate(authrai: DevNode, relay: Relay) -> None:
    relay.faults = [relay.drop_response, relay.drop_response]
    transport = Transport(relay.url, api_key=authrai.api_key)
    created = transport.send(creation("once")).json()
    listed = transport.send(Call("GET", "/v1/agents", query={"owner": "once", "name": None})).json()
    assert [agent["id"] for agent in listed["data"]] == [created["id"]]
    assert transport.send(creation("twice")).json()["id"] != created["id"]


def test_a_read_sends_the_index_of_the_last_write(authrai: DevNode, relay: Relay) -> None:
    transport = Transport(relay.url, api_key=authrai.api_key)
    index = transport.send(creation("indexed")).headers["AuthRAI-Log-Index"]
    transport.send(Call("GET", "/v1/agents"))
    assert [request.headers["AuthRAI-Min-Index"] for request in relay.seen] == [None, index]


def test_the_index_is_reset_when_the_cluster_is_recreated(authrai: DevNode, relay: Relay) -> None:
    relay.faults = [lambda _: (200, {"AuthRAI-Log-Index": str(2**50)}, b"")]
    transport = Transport(relay.url, api_key=authrai.api_key)
    transport.send(HEALTH)
    assert transport.send(Call("GET", "/v1/agents")).status_code == 200


@pytest.mark.parametrize("status", [429, 503])
def test_retry_after_is_honored(relay: Relay, status: int) -> None:
    relay.faults = [lambda _: (status, {"Retry-After": "1"}, b"")]
    Transport(relay.url).send(HEALTH)
    assert relay.seen[1].at - relay.seen[0].at >= 1


def test_a_rate_limit_that_outlasts_the_deadline_is_raised_immediately(relay: Relay) -> None:
    relay.faults = [lambda _: (429, {"Retry-After": "3600"}, b"")]
    with pytest.raises(RateLimited) as raised:
        Transport(relay.url).send(HEALTH)
    assert (raised.value.retry_after, len(relay.seen)) == (3600, 1)


def test_a_limit_that_waiting_does_not_lift_is_not_retried(relay: Relay) -> None:
    problem = b'{"code": "limit_reached", "detail": "Delete one.", "request_id": "req_1"}'
    relay.faults = [lambda _: (429, {"Content-Type": "application/problem+json"}, problem)]
    with pytest.raises(RateLimited):
        Transport(relay.url).send(HEALTH)
    assert len(relay.seen) == 1


def test_an_outage_names_the_node_and_no_secret(authrai: DevNode) -> None:
    with pytest.raises(Unavailable, match=NOBODY) as raised:
        Transport(NOBODY, api_key=authrai.api_key, timeout=0.3).send(HEALTH)
    assert authrai.api_key not in "".join(traceback.format_exception(raised.value))


def test_a_redirect_is_never_followed(relay: Relay) -> None:
    with serving(lambda _: (307, {"Location": relay.url}, b"")) as url:
        with pytest.raises(ConfigurationError, match="redirect"):
            Transport(url).send(HEALTH)
    assert relay.seen == []


def test_an_error_has_its_type_code_request_id_and_invalid_fields(authrai: DevNode) -> None:
    with pytest.raises(InvalidRequest, match="owner") as raised:
        authrai.request("POST", "/v1/agents", {"name": "ownerless"})
    error = pickle.loads(pickle.dumps(raised.value))
    assert (error.status, error.code, str(error)) == (422, "validation_failed", str(raised.value))
    assert error.request_id in str(error)
    with pytest.raises(NotFound):
        authrai.request("GET", "/v1/nothing")
    with pytest.raises(AuthenticationError):
        Transport(authrai.url, api_key="rai_pk_live_wrong").send(Call("GET", "/v1/agents"))


@pytest.mark.parametrize(
    "url", ["", ",", [], "auth.example", "http://auth.example", "http://127.0.0.1.example", "https://me:sk_1@a.example"]
)
def test_a_url_that_is_missing_or_unsafe_is_rejected(url: str) -> None:
    with pytest.raises(ConfigurationError) as raised:
        Transport(url)
    assert "sk_1" not in str(raised.value)


def test_plain_http_can_be_allowed() -> None:
    assert Transport("http://a.example/, http://b.example", allow_http=True).urls == (
        "http://a.example",
        "http://b.example",
    )


def test_only_a_trusted_certificate_is_accepted(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_transport, "INITIAL_BACKOFF", 100)
    with DevNode(["--tls"]) as node:
        with pytest.raises(Unavailable, match="AUTHRAI_CA_FILE"):
            Transport(node.url).send(HEALTH)
        monkeypatch.setenv("AUTHRAI_CA_FILE", node.env["AUTHRAI_CA_FILE"])
        assert Transport(node.url).send(HEALTH).status_code == 200


def test_the_current_span_is_propagated(relay: Relay) -> None:
    span = trace.NonRecordingSpan(trace.SpanContext(0xABC, 0xDEF, False, trace.TraceFlags(1)))
    with trace.use_span(span):
        Transport(relay.url).send(HEALTH)
    assert relay.seen[0].headers["traceparent"] == f"00-{0xABC:032x}-{0xDEF:016x}-01"


def test_a_host_name_is_resolved_after_the_main_thread_exits(authrai: DevNode) -> None:
    program = f"""
import threading
from authrai._transport import Call, Transport
transport = Transport({authrai.url.replace("127.0.0.1", "localhost")!r})
def work():
    threading.main_thread().join()
    print(transport.send(Call("GET", "/healthz")).status_code)
threading.Thread(target=work).start()
"""
    assert subprocess.check_output([sys.executable, "-c", program], text=True) == "200\n"


def test_importing_the_package_loads_no_heavy_dependency() -> None:
    program = "import authrai, sys; assert not {'httpx2', 'pydantic', 'jwt', 'fastapi'} & set(sys.modules)"
    subprocess.run([sys.executable, "-c", program], check=True)
