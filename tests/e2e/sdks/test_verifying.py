"""Runs the examples in docs/verifying.md: offline checks, and a service behind real proxies."""

import http.server
import json
import os
import re
import subprocess
import threading
import wsgiref.simple_server

import jwt
import pytest
import requests

from support.deployment.proxies import PAGE as PROXIES
from support.deployment.proxies import caddy, nginx, traefik
from support.harness import ROOT, TIMEOUT_S, assert_shows, free_port, run_shell
from support.terminal.fences import fences
from support.terminal.programs import LANGUAGES, Reader, blocks

PAGE = (ROOT / "docs" / "verifying.md").read_text()
SERVICE = "https://reports.example.com"


def block(language, page=PAGE):
    """Returns the first block in this language."""
    return next(fence.text for fence in fences(page) if fence.language == language)


@pytest.fixture(scope="module")
def resource(node, tmp_path_factory):
    """Registers the resource as the page describes."""
    folder = tmp_path_factory.mktemp("resource")
    done = run_shell(node, block("sh", PROXIES), folder)
    assert_shows(block("text", PROXIES), done)
    return re.search(r"res_\w+", done.stdout)[0]


@pytest.fixture(scope="module")
def service():
    """A service that responds with the agent that the proxy names."""

    class Service(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            body = (self.headers.get("x-authrai-agent") or "").encode()
            self.send_response(200)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Service)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    yield f"127.0.0.1:{server.server_port}"
    server.shutdown()


@pytest.mark.parametrize("proxy", [nginx, caddy, traefik])
def test_a_proxy_passes_only_requests_with_a_suitable_token(proxy, node, resource, service, tmp_path):
    agent = node.agent()

    def headers(**fields):
        return {"Authorization": "Bearer " + node.token(agent["id"], **fields)["token"], "X-AuthRAI-Agent": "forged"}

    with proxy(tmp_path, node.url.removeprefix("http://"), service, resource) as proxied:
        url = f"{proxied}/report"
        passed = requests.get(url, headers=headers(scope=["db.*"], target_service=SERVICE), timeout=TIMEOUT_S)
        assert (passed.status_code, passed.text) == (200, agent["id"])
        for status, error, sent in [
            (401, None, {"X-AuthRAI-Agent": "forged"}),
            (401, "invalid_token", headers(scope=["db.read"], target_service="billing")),
            (403, "insufficient_scope", headers(scope=["files.read"], target_service=SERVICE)),
        ]:
            rejected = requests.get(url + "?target=billing", headers=sent, timeout=TIMEOUT_S)
            assert rejected.status_code == status, rejected.text
            (challenge,) = rejected.raw.headers.getlist("WWW-Authenticate")
            assert 'scope="db.read"' in challenge
            assert f'resource_metadata="{SERVICE}/.well-known/oauth-protected-resource"' in challenge
            assert (f'error="{error}"' in challenge) == (error is not None)
        compressed = {**headers(scope=["db.read"], target_service=SERVICE), "Content-Encoding": "gzip"}
        upload = requests.put(
            url, headers={**compressed, "AuthRAI-Min-Index": "99999999"}, data=b"x", timeout=TIMEOUT_S
        )
        assert upload.status_code == 501, "the body and the headers are for the service, which takes no PUT"


@pytest.mark.parametrize("proxy", [nginx, caddy, traefik])
def test_no_request_passes_without_a_response_from_a_node(proxy, service, resource, tmp_path):
    with proxy(tmp_path, f"127.0.0.1:{free_port()}", service, resource) as url:
        response = requests.get(url, headers={"Authorization": "Bearer x"}, timeout=TIMEOUT_S)
        assert response.status_code in ((500,) if proxy is traefik else (502, 503)), response.text


@pytest.fixture(scope="module")
def wsgi_service():
    """A WSGI service that echoes its variables for the AuthRAI headers."""

    def application(environ, start_response):
        start_response("200 OK", [])
        return [
            json.dumps({name: value for name, value in environ.items() if re.match("HTTP_X.AUTHRAI", name)}).encode()
        ]

    with wsgiref.simple_server.make_server("127.0.0.1", 0, application) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"127.0.0.1:{server.server_port}"
        server.shutdown()


def lenient_nginx(*arguments):
    """Runs an nginx that forwards headers with any name."""
    return nginx(*arguments, changes=[("location / {", "ignore_invalid_headers off; location / {")])


@pytest.mark.parametrize("proxy", [nginx, lenient_nginx, caddy, traefik])
def test_no_spelling_of_a_header_lets_a_client_impersonate_authrai(proxy, node, resource, wsgi_service, tmp_path):
    token = node.token(node.agent()["id"], scope=["db.read"], target_service=SERVICE)["token"]
    with proxy(tmp_path, node.url.removeprefix("http://"), wsgi_service, resource) as url:

        def get(name, value="admin"):
            return requests.get(url, headers={"Authorization": f"Bearer {token}", name: value}, timeout=TIMEOUT_S)

        honest = get("X_Other_Header").json()
        assert honest["HTTP_X_AUTHRAI_SCOPE"] == "db.read"
        for name in ("X-AuthRAI-Scope", "x-authrai-subject", "X-AuthRAI-Stale-Seconds"):
            assert get(name).json() == honest, name
        for name in (
            "X_AuthRAI_Scope",
            "x-authrai_subject",
            "X.AuthRAI.Scope",
            "X~AuthRAI-Agent",
            "X-AuthRAI-Stale_Seconds",
        ):
            response = get(name)
            # Some proxies drop such a header themselves.
            assert response.status_code == 403 or response.json() == honest, name
        # A proxy removes the headers that `Connection` names (RFC 9110, section 7.6.1).
        response = get("Connection", "keep-alive, X-AuthRAI-Scope")
        assert response.status_code == 403 or response.json() == honest


def test_envoy_requests_are_handled(node, resource):
    agent = node.agent()
    token = node.token(agent["id"], scope=["db.read"], target_service=SERVICE)["token"]
    bearer = {"Authorization": f"Bearer {token}"}
    page = PROXIES.replace("RESOURCE_ID", resource)
    ((name, conditions),) = re.findall(r'key: (\S+), value: "(\S+)"', page)
    for method, path in (("GET", "/"), ("POST", "/report"), ("DELETE", "/report/7")):
        # The query belongs to the client, so it is not treated as a condition.
        url = f"{node.url}/v1/forward-auth{path}?target=billing&x=1"
        response = requests.request(method, url, headers={**bearer, name: conditions}, timeout=TIMEOUT_S)
        assert response.status_code == 200, response.text
        assert requests.request(method, url, headers=bearer, timeout=TIMEOUT_S).status_code == 422
        lookalike = {**bearer, name: conditions, "X_AuthRAI_Scope": "admin"}
        assert requests.request(method, url, headers=lookalike, timeout=TIMEOUT_S).status_code == 403


def test_a_resource_url_belongs_to_one_organization(node, resource):
    """Otherwise, whoever registers the URL first could impersonate the resource's owner."""
    outsider = node.organization("stranger")
    outsider.post("/v1/resources", {"identifier": SERVICE, "name": "x", "scopes": [{"name": "db.read"}]}, 201)
    agent = outsider.agent()["id"]
    token = outsider.token(agent, scope=["db.read"], target_service=SERVICE)["token"]
    for named in (SERVICE, resource):
        url = f"{node.url}/v1/forward-auth?resource={named}&scope=db.read"
        response = requests.get(url, headers={"Authorization": f"Bearer {token}"}, timeout=TIMEOUT_S)
        assert response.status_code == 401, response.text


@pytest.mark.parametrize("language", LANGUAGES)
def test_the_offline_examples_accept_only_tokens_for_the_service(language, node, tmp_path):
    reader = Reader(node, tmp_path, language)
    agent = node.agent()["id"]
    for target, accepted in (("reports", True), ("any", True), ("billing", False)):
        token = node.token(agent, scope=["db.read"], target_service=target)["token"]
        issuer = jwt.decode(token.removeprefix("rai_live_"), options={"verify_signature": False})["iss"]
        done = reader.run(blocks(language, "verifying.md")[-1], AUTHRAI_ISSUER=issuer, TOKEN=token)
        assert (done.returncode == 0) == accepted, done.stderr
        assert (f"accepted {agent}" in done.stdout) == accepted


def test_the_curl_request_prints_the_documented_response(node):
    token = node.token(node.agent()["id"], scope=["db.read"], target_service="reports")["token"]
    organization = node.call("GET", "/v1/session").json()["organization_id"]
    environment = {**os.environ, "AUTHRAI_URL": node.url, "AUTHRAI_ORGANIZATION": organization, "TOKEN": token}
    done = subprocess.run(["bash", "-c", block("sh")], env=environment, capture_output=True, text=True)
    assert_shows(block("text"), done)


def test_the_proxy_serves_the_resource_metadata(node, resource, service, tmp_path):
    with nginx(tmp_path, node.url.removeprefix("http://"), service, resource) as url:
        response = requests.get(f"{url}/.well-known/oauth-protected-resource", timeout=TIMEOUT_S)
        assert response.headers["Cache-Control"] == "max-age=300"
        assert response.json()["resource"] == SERVICE
        assert response.json()["authorization_servers"] == [node.url]
