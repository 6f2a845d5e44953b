"""A node behind nginx and load balancers, all with their default settings."""

import html
import re
import secrets
from urllib.parse import urlencode

import pytest
import requests

from support.deployment.proxies import nginx_with
from support.harness import TIMEOUT_S, running_node


@pytest.fixture
def proxy(node, tmp_path):
    with nginx_with(tmp_path, f"location / {{ proxy_pass {node.url}; }}") as url:
        yield url


def test_nginx_does_not_buffer_the_audit_stream(node, proxy):
    headers = {"Authorization": f"Bearer {node.api_key}"}
    with requests.get(f"{proxy}/v1/audit/stream", headers=headers, stream=True, timeout=TIMEOUT_S) as stream:
        agent = node.agent()["id"]
        assert any(agent.encode() in line for line in stream.iter_lines(chunk_size=1))


def test_a_long_redirect_fits_the_nginx_header_buffer(node, proxy):
    label = secrets.token_hex(4)
    resource = node.resource(f"https://{label}.example", f"Service {label}", ["a"])["identifier"]
    client = node.agent(redirect_uris=["https://host.example/back"], public_client=True)["id"]
    query = {"response_type": "code", "client_id": client, "redirect_uri": "https://host.example/back", "scope": "a"}
    query |= {"resource": resource, "code_challenge": "A" * 43, "code_challenge_method": "S256", "state": '{"' * 450}
    page = requests.get(f"{proxy}/oauth/authorize?{urlencode(query)}", allow_redirects=False, timeout=TIMEOUT_S)
    assert page.status_code == 200
    target = html.unescape(re.search(r'content="0;url=([^"]+)"', page.text)[1])
    assert target.startswith("/sign-in") and requests.get(proxy + target, timeout=TIMEOUT_S).ok


def test_the_default_load_balancer_health_check_passes(node):
    assert requests.get(node.url, allow_redirects=False, timeout=TIMEOUT_S).status_code == 200
    assert requests.get(node.url, headers={"Accept": "text/html,*/*"}, timeout=TIMEOUT_S).url.endswith("/docs/")


def test_no_forwarded_address_escapes_the_limit_on_failed_authentications(tmp_path):
    settings = {"AUTHRAI_SERVER__TRUSTED_PROXIES": "127.0.0.1", "AUTHRAI_RATE_LIMITS__OAUTH_PER_ADDRESS": "1"}
    with running_node(tmp_path, **settings) as node:
        form = {"grant_type": "client_credentials", "client_id": node.agent()["id"], "client_secret": "wrong"}

        def attempt(address):
            headers = {"X-Forwarded-For": address}
            return requests.post(f"{node.url}/oauth/token", form, headers=headers, timeout=TIMEOUT_S).status_code

        for pattern in ("0:0:0:1::", "0:0:7:7::{}", "::", "0.0.0.0", "unknown{}", "2002:c000:207:{}::1"):
            assert any(attempt(pattern.format(n)) == 429 for n in range(50)), pattern
