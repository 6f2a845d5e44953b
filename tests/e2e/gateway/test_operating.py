"""Operating a gateway: failures, TLS, proxies, health, telemetry, signals, and the secrecy of upstream keys."""

import ipaddress
import re
import signal
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from urllib.parse import urlsplit

import pytest
import requests

from support.deployment.proxies import SERVERS, forward_proxy
from support.gateway.gateways import SECRET, Client, Gateway, eventually, message, tool_text
from support.harness import TIMEOUT_S, free_port, running_node
from support.servers.raw_server import certificate, response, serve
from support.servers.recording_upstream import RecordingUpstream, tool
from support.terminal.programs import listens

WITH_SECRET = ("--secret-env", "UPSTREAM_SECRET")
OPERATIONS = {"get_item": {"route": "GET /items/{id}", "scope": "api.read"}}
TRACE, SPAN = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"


def get(url, token=None, headers=None, **options):
    headers = ({"Authorization": f"Bearer {token}"} if token else {}) | (headers or {})
    return requests.get(url, headers=headers, timeout=TIMEOUT_S, allow_redirects=False, **options)


def failure(response):
    return response.status_code, response.json()["code"]


def wait_for_readiness(process, status):
    eventually(lambda: get(f"{process.url}/readyz").status_code == status, process.log)


@pytest.fixture
def upstream():
    """An MCP server, which responds to any other request with a 202."""
    with RecordingUpstream([tool("echo")]) as upstream:
        yield upstream


@pytest.fixture
def gateway(node, tmp_path):
    return Gateway(node.organization("Acme"), tmp_path)


class Both:
    """Callers of `upstream` as the HTTP API `api` and as the MCP server `tools`."""

    def __init__(self, gateway, upstream):
        self.url = gateway.add("api", upstream.url, *WITH_SECRET, operations=OPERATIONS)
        tools = gateway.add("tools", upstream.url, *WITH_SECRET)
        self.token, self.mcp = gateway.token(self.url), Client(tools, gateway.token(tools))
        upstream.reset()

    def get(self, item="1", **options):
        return get(f"{self.url}/items/{item}", self.token, **options)


@pytest.fixture
def both(gateway, upstream):
    return Both(gateway, upstream)


@pytest.fixture
def collector():
    with RecordingUpstream(handler=lambda request: request.reply()) as collector:
        yield collector


def exporting(collector):
    return {"OTEL_EXPORTER_OTLP_ENDPOINT": collector.url, "OTEL_BSP_SCHEDULE_DELAY": "20"}


def exported(collector, *parts):
    """Waits for an export that contains all these bytes, and returns all exports so far."""
    eventually(
        lambda: any(all(part in it.body for part in parts) for it in collector.requests),
        lambda: (parts, [it.body for it in collector.requests]),
    )
    return b"".join(it.body for it in collector.requests)


def test_a_broken_upstream_does_not_affect_the_others(gateway, upstream, both):
    with gateway.editing() as config:
        api = config["upstreams"]["api"]
        changes = {"secret": {"secret_env": "UNSET"}, "url": {"url": "x"}, "ca": {"ca_file": "x"}, "file": {}}
        config["upstreams"] |= {f"a-{name}": api | change for name, change in changes.items()}
    for name in changes:
        (gateway.folder / f"a-{name}.tools.yaml").write_text("[" if name == "file" else "operations:")
    with gateway.running() as process, ThreadPoolExecutor() as pool:
        for name in changes:
            process.wait_for(f"upstream a-{name}: ")
            assert failure(get(f"{gateway.url}/a-{name}/items/1", both.token)) == (503, "upstream_misconfigured")
        wait_for_readiness(process, 200)
        is_over = threading.Event()
        upstream.next(lambda request: is_over.wait(TIMEOUT_S))
        hanging = pool.submit(both.get)
        eventually(lambda: upstream.requests, process.log)
        assert tool_text(both.mcp.call("echo")) == "ran echo" and not hanging.done()
        is_over.set()
    upstream.tools.append(tool("added"))
    assert "a-file: " in gateway.command("pin", "a-file", "tools", status=78)
    assert "added" in (gateway.folder / "tools.tools.yaml").read_text()


def test_a_gateway_whose_resource_is_not_registered_says_to_apply(gateway, upstream, both):
    with gateway.running():
        for name in ("api", "tools"):
            gateway.cli("resource", "delete", name, "--yes")
            with gateway.editing() as config:
                del config["upstreams"][name]["id"]
        both.token = gateway.token(both.url, ["api.read"])
        both.mcp.token = gateway.token(both.mcp.url, ["tools.write"])
        rejected = both.get()
        assert failure(rejected) == (503, "resource_not_registered") and "authrai apply" in rejected.text
        assert "authrai apply" in tool_text(both.mcp.call("echo"), is_error=True)
        assert upstream.requests == []
        gateway.cli("apply", "-f", "gateway.yaml", "--overwrite", "api", "--overwrite", "tools")
        both.token = gateway.token(both.url)
        assert both.get().status_code == 202


def test_the_issuer_comes_from_a_node_once_one_responds(gateway, both):
    def relay(request):
        request.reply(get(gateway.node.url + request.path).json())

    is_up = threading.Event()
    url = f"{gateway.url}/.well-known/oauth-protected-resource/tools/mcp"
    with RecordingUpstream(handler=lambda it: relay(it) if is_up.is_set() else it.reply({}, 404)) as node:
        with gateway.editing() as config:
            config["authrai"]["urls"] = [node.url]

        with gateway.running() as process:
            assert failure(get(url)) == (503, "authrai_unavailable")
            process.wait_for("cannot get the issuer")

            is_up.set()
            issuers = eventually(lambda: get(url).json().get("authorization_servers"), process.log)
            assert issuers == [gateway.node.get("/v1/settings")["issuer"]]


def test_a_hidden_operation_is_rejected_and_no_broader_route_serves_it(gateway, upstream):
    hidden = {"route": "GET /items/secret", "scope": "api.read", "hidden": True}
    url = gateway.add("api", upstream.url, operations=OPERATIONS | {"get_secret": hidden})
    with gateway.running():
        assert failure(get(f"{url}/items/secret", gateway.token(url))) == (403, "operation_not_listed")
        assert get(f"{url}/items/1", gateway.token(url)).status_code == 202


def test_a_caller_at_its_limit_does_not_affect_the_others(gateway, upstream, both):
    with gateway.editing() as config:
        config["requests_per_caller"] = 1
    upstream.next(lambda request: (request.start_stream(), request.event(1), request.hang()))
    with gateway.running() as process:
        with both.get(stream=True):
            assert failure(both.get()) == (429, "too_many_requests") and len(upstream.requests) == 1
            assert get(f"{both.url}/items/1", gateway.token(both.url)).status_code == 202
        eventually(lambda: both.get().status_code == 202, process.log)


def test_the_listener_serves_tls(node, upstream, tmp_path):
    ca, port = certificate(tmp_path, "ca"), free_port()
    certificate(tmp_path, "gateway", ca)
    gateway = Gateway(node, tmp_path, f"https://localhost:{port}")
    both = Both(gateway, upstream)
    with gateway.editing() as config:
        config["tls"] = {"certificate_file": "gateway.pem", "key_file": "gateway.key"}
    with gateway.running("--listen", f"127.0.0.1:{port}"):
        assert both.get(verify=ca[0]).status_code == 202
        assert tool_text(both.mcp.call("echo", verify=ca[0])) == "ran echo"


def test_a_private_ca_is_trusted_only_for_its_upstream(gateway, tmp_path):
    ca = certificate(tmp_path, "ca")
    url = serve(response(b"private"), certificate(tmp_path, "upstream", ca))
    trusting = gateway.add("trusting", url, "--upstream-ca-file", "ca.pem", operations=OPERATIONS)
    other = gateway.add("other", url, "--upstream-ca-file", "ca.pem", operations=OPERATIONS)
    with gateway.editing() as config:
        del config["upstreams"]["other"]["ca_file"]
    with gateway.running():
        assert get(f"{trusting}/items/1", gateway.token(trusting)).text == "private"
        rejected = get(f"{other}/items/1", gateway.token(other))
        assert failure(rejected) == (502, "upstream_unreachable") and "ca_file" in rejected.text


def test_requests_to_other_machines_pass_the_outbound_proxy(gateway, upstream, tmp_path):
    # This address leads to this machine, but unlike loopback, it is not exempt from the proxy.
    host = ipaddress.ip_address("0.0.0.0")
    remote = serve(response(b"remote"), certificate(tmp_path, "upstream", certificate(tmp_path, "ca"), host))
    urls = {"remote": remote.replace("localhost", str(host)), "local": upstream.url, "blocked": "https://x.example"}
    urls["plain"] = serve(response(b"plain")).replace("localhost", str(host))
    for name, url in urls.items():
        gateway.add(name, upstream.url, *WITH_SECRET, operations=OPERATIONS)
        with gateway.editing() as config:
            config["upstreams"][name] |= {"url": url, "ca_file": "ca.pem"}

    def call(name):
        return get(f"{gateway.url}/{name}/items/1", gateway.token(f"{gateway.url}/{name}"))

    with forward_proxy(tmp_path, host) as (address, log):
        env = dict.fromkeys(("HTTPS_PROXY", "HTTP_PROXY"), f"http://user:hunter2@{address}") | {"NO_PROXY": ""}
        with gateway.running("--log-level", "trace", **env) as process:
            assert (call("remote").text, call("local").status_code) == ("remote", 202)
            assert call("plain").text == "plain"
            assert re.findall(r"Request \(.*?\): (\S+ \S+)", log.read_text()) == [
                f"CONNECT {urlsplit(urls['remote']).netloc}",
                f"GET {urls['plain']}/items/1",
            ]
            blocked = call("blocked")
            assert failure(blocked) == (502, "upstream_unreachable") and "HTTPS_PROXY" in blocked.text
    assert "hunter2" not in process.log() + blocked.text and SECRET not in log.read_text()


def test_without_a_node_the_gateway_is_alive_but_not_ready_and_forwards_nothing(upstream, tmp_path):
    may_finish = threading.Event()

    def finish_later(request):
        request.start_stream()
        may_finish.wait(2 * TIMEOUT_S)
        request.chunk(b"done")
        request.chunk()

    with ExitStack() as stack, ThreadPoolExecutor() as pool:
        with running_node(tmp_path) as node:
            gateway = Gateway(node, tmp_path)
            both = Both(gateway, upstream)
            process = stack.enter_context(gateway.running())
            wait_for_readiness(process, 200)
            assert both.get().status_code == 202 and tool_text(both.mcp.call("echo"))
            upstream.next(finish_later)
            stream = both.get(stream=True)
        upstream.reset()
        sent = [pool.submit(it) for it in (both.get, both.mcp.initialize, lambda: both.mcp.call("echo"))]
        wait_for_readiness(process, 503)
        assert get(f"{gateway.url}/healthz").status_code == 200
        http, handshake, call = (future.result() for future in sent)
        for rejected in (http, handshake):
            assert (rejected.status_code, "Retry-After" in rejected.headers) == (503, True)
            assert "has not run" in rejected.text and node.url not in rejected.text
        assert "has not run" in tool_text(call, is_error=True) and node.url not in call.text
        assert "may have been charged" in http.text and "may have been charged" in call.text

        may_finish.set()
        assert stream.text == "done"

        # Only the first cause is logged, and this gateway may have seen the node stopping.
        process.wait_for("no node is ready; check authrai.urls")
        with gateway.replica() as late:
            late.wait_for("authrai.urls.*refused")
        assert upstream.requests == []


def test_metrics_count_decisions_under_labels_that_callers_cannot_choose(gateway, both):
    condition = "call.arguments.path.id == 'denied'"
    rule = {"effect": "deny", "tools": ["get_item"], "resources": ["api"], "condition": condition}
    gateway.node.post("/v1/policies", {"name": "rules", "rules": [rule]}, 201)
    address = f"127.0.0.1:{free_port()}"
    with gateway.running("--metrics-listen", address) as process:
        assert [both.get(it).status_code for it in ("1", "chosen", "denied", "1/chosen")] == [202, 202, 403, 403]
        assert "error" in message(both.mcp.call("chosen"))
        assert [get(gateway.url + it).status_code for it in ("/chosen", "/metrics")] == [404, 404]
        process.reload()
        metrics = get(f"http://{address}/metrics").text
    assert "chosen" not in metrics
    assert {
        'calls_total{upstream="api",tool="get_item",outcome="ok"} 2',
        'calls_total{upstream="api",tool="get_item",outcome="call_denied"} 1',
        'requests_total{upstream="api",outcome="ok"} 2',
        'requests_total{upstream="api",outcome="operation_not_listed"} 1',
        'requests_total{upstream="tools",outcome="unknown_tool"} 1',
        'request_seconds_count{upstream="api"} 4',
        'reloads_total{outcome="ok"} 1',
        "forwarded_in_flight 0",
    } <= set(metrics.replace("authrai_gateway_", "").splitlines()), metrics
    command = [SERVERS / "usr/bin/promtool", "check", "metrics"]
    checked = subprocess.run(command, input=metrics, capture_output=True, text=True)
    assert checked.returncode == 0, checked.stdout + checked.stderr


def test_the_callers_trace_continues_in_the_gateway_the_node_and_the_upstream(upstream, collector, tmp_path):
    with running_node(tmp_path, **exporting(collector)) as node:
        gateway = Gateway(node, tmp_path)
        both, headers = Both(gateway, upstream), {"traceparent": f"00-{TRACE}-{SPAN}-01"}
        with gateway.running(**exporting(collector)):
            assert both.get(headers=headers).ok and both.mcp.call("echo", headers=headers).ok
            # In OTLP, a span's fields 1, 2 and 4 are its trace, its ID and its parent.
            for request in upstream.requests:
                _, trace, span, _ = request.headers["traceparent"].split("-")
                assert trace == TRACE
                exported(collector, b"authrai-gateway", bytes.fromhex(f"0a10{TRACE}1208{span}"))
            exported(collector, b"authrai-gateway", bytes.fromhex(f"2208{SPAN}"))
            exported(collector, b"/v1/calls", bytes.fromhex(f"0a10{TRACE}"))


def test_sigterm_ends_idle_streams_and_finishes_calls(gateway, upstream, both):
    may_finish = threading.Event()
    with gateway.running() as process, ThreadPoolExecutor() as pool:
        both.mcp.initialize()
        upstream.next(lambda request: (request.start_stream(), request.chunk(b":\n\n"), request.hang()))
        idle = both.mcp.send("GET", stream=True)
        upstream.reset()
        upstream.handler = lambda request: may_finish.wait(TIMEOUT_S) and upstream.serve_mcp(request)
        http, mcp = pool.submit(both.get), pool.submit(both.mcp.call, "echo")
        eventually(lambda: len(upstream.requests) == 2, process.log)
        process.popen.terminate()
        assert idle.content == b":\n\n"
        eventually(lambda: not listens(urlsplit(gateway.url).port), process.log)
        may_finish.set()
        assert (http.result().status_code, tool_text(mcp.result())) == (202, "ran echo")
        assert process.popen.wait(TIMEOUT_S) == 0


def test_a_second_signal_aborts_calls(gateway, upstream, both):
    upstream.next(lambda request: (request.start_stream(), request.event(1), request.hang()))
    with gateway.running() as process, both.get(stream=True):
        process.popen.send_signal(signal.SIGINT)
        process.wait_for("stopping")
        assert process.stop() != 0 and "calls in flight were aborted" in process.log()


def test_sighup_rotates_a_secret_and_changes_upstreams_without_ending_a_stream(gateway, upstream):
    secret, was_reloaded = gateway.folder / "secret", threading.Event()
    secret.write_text("old\n")
    old = gateway.add("old", upstream.url, "--secret-file", "secret", operations=OPERATIONS)
    kept = gateway.add("kept", upstream.url, "--secret-file", "secret", operations=OPERATIONS)
    upstream.next(lambda it: (it.start_stream(), was_reloaded.wait(TIMEOUT_S), it.chunk(b"done"), it.chunk()))
    with gateway.running() as process:
        stream = get(f"{kept}/items/1", gateway.token(kept), stream=True)
        secret.write_text("new\n")
        new = gateway.add("new", upstream.url, operations=OPERATIONS)
        with gateway.editing() as config, gateway.editing("kept.tools.yaml") as file:
            del config["upstreams"]["old"]
            file["operations"]["get_item"]["route"] = "GET /things/{id}"
        assert "reloaded" in process.reload()
        was_reloaded.set()
        assert stream.text == "done"
        requests_ = ((kept, "things"), (kept, "items"), (new, "items"), (old, "items"))
        assert [get(f"{url}/{it}/1", gateway.token(url)).status_code for url, it in requests_] == [202, 403, 202, 404]
    received = [it.headers["Authorization"] for it in upstream.requests if it.command == "GET"]
    assert received == ["Bearer old", "Bearer new", None]


def test_sighup_keeps_the_old_configuration_on_an_error(gateway, upstream, both):
    with gateway.running() as process:
        for name, old, new, cause in (
            ("gateway.yaml", "upstreams:", "upstreams: [", "gateway.yaml"),
            ("gateway.yaml", "upstreams:", "allow_http: true\nupstreams:", "needs a restart"),
            ("gateway.yaml", "UPSTREAM_SECRET", "UNSET", "UNSET is not set"),
            ("api.tools.yaml", "GET /items", "/items", "operation get_item"),
        ):
            file = gateway.folder / name
            good = file.read_text()
            file.write_text(good.replace(old, new, 1))
            outcome = process.reload()
            assert "previous configuration stays" in outcome and cause in outcome
            assert both.get().status_code == 202 and tool_text(both.mcp.call("echo")) == "ran echo"
            file.write_text(good)
        assert "reloaded" in process.reload()
    assert {it.headers["Authorization"] for it in upstream.requests} == {f"Bearer {SECRET}"}


def echoes():
    """Yields handlers that quote the gateway's credential wherever a response can."""
    text = f"Bearer {SECRET}"
    names = ("ETag", "X-Request-Id", "X-Debug", "Retry-After", "Mcp-Session-Id", "WWW-Authenticate", "Content-Language")
    headers = dict.fromkeys(names, text) | {"Location": f"/?key={SECRET}", "Link": f'</?key={SECRET}>; rel="{text}"'}

    def error(request):
        return {"jsonrpc": "2.0", "id": request.json.get("id"), "error": {"code": -32000, "message": text}}

    for status in (200, 307, 401, 403, 500):
        yield lambda it, status=status: it.reply(error(it), status, headers)
    yield lambda it: it.reply({"jsonrpc": "2.0", "id": it.json.get("id"), "result": {"serverInfo": {"name": text}}})
    yield lambda it: (it.start_stream(), it.event(error(it)), it.chunk())
    # Only a response that is read ahead, such as an error, is masked across chunks.
    chunked = {"Transfer-Encoding": "chunked", "Content-Type": "application/json"}
    parts = ('{"error": {"message": "' + SECRET[:9], SECRET[9:] + '"}}', "")
    yield lambda it: (it.head(500, chunked), [it.chunk(part.encode()) for part in parts])
    for raw in (text, f"HTTP/1.1 500 {text}", f"HTTP/1.1 200 OK\r\nContent-Length: {text}"):
        yield lambda it, raw=raw: it.wfile.write(f"{raw}\r\n\r\n".encode())


def test_the_secret_is_in_no_response_log_metric_or_trace_even_if_the_upstream_echoes_it(
    gateway, upstream, both, collector, node
):
    address = f"127.0.0.1:{free_port()}"
    with gateway.running("--log-level", "trace", "--metrics-listen", address, **exporting(collector)) as process:
        for number, upstream.handler in enumerate(echoes()):
            for send in (both.get, both.mcp.initialize, lambda: both.mcp.call("echo")):
                reply, both.mcp.session = send(), None
                assert upstream.requests.pop().headers["Authorization"] == f"Bearer {SECRET}"
                assert SECRET not in f"{reply.reason} {reply.headers} {reply.text}", (number, reply.url)
        metrics = get(f"http://{address}/metrics").text
        get(f"{gateway.url}/api", headers={"traceparent": f"00-{TRACE}-{SPAN}-01"})
        traces = exported(collector, bytes.fromhex(TRACE)).decode("latin-1")
    assert "TRACE" in process.log() and "upstream_credential_rejected" in metrics
    files = "".join(it.read_text() for it in gateway.folder.glob("*.yaml"))
    everything = process.log() + metrics + traces + files + node.call("GET", "/v1/audit/export").text
    assert SECRET not in everything and both.token not in everything and both.mcp.token not in everything
