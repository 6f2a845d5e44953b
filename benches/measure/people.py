"""A person's tokens that have been exchanged through three services."""

from __future__ import annotations

import base64
import hashlib
import html
import http.client
import itertools
import json
import re
from urllib.parse import parse_qs, urlencode, urlsplit

from client import Client
from node import Api, Node
from progress import say
from tenant import SCOPE, TARGET, Tenant
from wrk import RequestFile, post_form

DEPTH = 3
REDIRECT = "http://127.0.0.1/callback"
VERIFIER = "v" * 43
EXCHANGE = {
    "grant_type": "urn:ietf:params:oauth:grant-type:token-exchange",
    "subject_token_type": "urn:ietf:params:oauth:token-type:access_token",
    "scope": " ".join(SCOPE),
}


def delegated_tokens(node: Node, tenant: Tenant, client: Client, count: int) -> list[str]:
    """Returns tokens for `TARGET`. Their chains have only the first token in common."""
    say(f"exchanging a person's token for {count:,} tokens at depth {DEPTH}")
    services = list(itertools.islice(tenant.agents.items(), 1, 1 + DEPTH))
    urls = [f"https://service-{number}.example/mcp" for number in range(DEPTH)]
    for url, (agent, _) in zip(urls, services, strict=True):
        tenant.register(url, agent)
    rule = {"effect": "allow", "target_services": [*urls[1:], TARGET]}
    policy = tenant.api.call("POST", "/v1/policies", {"name": "exchanges", "rules": [rule]})["id"]
    tokens = [consented_token(node, tenant.id, tenant.api, urls[0], SCOPE)] * count
    for service, url in zip(services, [*urls[1:], TARGET], strict=True):
        forms = ({**EXCHANGE, "subject_token": token, "resource": url} for token in tokens)
        requests = (post_form(f"{tenant.server}/oauth/token", form, service) for form in forms)
        file = RequestFile.write(node.directory / "exchanges", requests)
        responses = client.responses(node.port, file, count, node.directory / "responses")
        tokens = [json.loads(response)["access_token"] for response in responses[:count]]
    tenant.api.call("DELETE", f"/v1/policies/{policy}")
    return tokens


def administrator(node: Node, organization: str, api: Api) -> Api:
    """Returns a client whose key has every permission."""
    every = sorted({*api.call("GET", "/v1/api-keys")["data"][-1]["permissions"], "billing:write"})
    body = {"name": "admin", "environment": "live", "permissions": every}
    return Api(node.port, node.operator.call("POST", f"/v1/organizations/{organization}/api-keys", body)["key"])


def consented_token(node: Node, organization: str, api: Api, resource: str, scope: list[str], **fields: str) -> str:
    """Has a new person connect a new host to `resource`, entering `fields` on the consent page. Returns the token."""
    server = f"/o/{organization}/live"
    admin = administrator(node, organization, api)
    link = admin.call("POST", "/v1/people", {"name": "Ada", "roles": ["member"]})["sign_in_url"]
    headers, _ = _browse(node, "/sign-in/link", {"secret": urlsplit(link).fragment})
    cookie = headers["Set-Cookie"].partition(";")[0]
    host = {"name": "host", "owner": "search", "public_client": True, "redirect_uris": [REDIRECT]}
    client = {"client_id": api.call("POST", "/v1/agents", host)["id"], "redirect_uri": REDIRECT}
    challenge = base64.urlsafe_b64encode(hashlib.sha256(VERIFIER.encode()).digest()).rstrip(b"=").decode()
    wish = {"response_type": "code", "resource": resource, "scope": " ".join(scope)}
    query = urlencode({**client, **wish, "code_challenge": challenge, "code_challenge_method": "S256"})
    path = f"{server}/oauth/authorize?{query}"
    _, page = _browse(node, path, None, cookie)
    inputs = re.findall(r'<input[^>]* name="([^"]*)"[^>]* value="([^"]*)"', page)
    form = {name: html.unescape(value) for name, value in inputs}
    headers, _ = _browse(node, path, {**form, **fields, "decision": "allow"}, cookie)
    code = parse_qs(urlsplit(headers["Location"]).query)["code"][0]
    grant = {**client, "grant_type": "authorization_code", "code": code, "code_verifier": VERIFIER}
    return str(json.loads(_browse(node, f"{server}/oauth/token", grant)[1])["access_token"])


def _browse(
    node: Node, path: str, form: dict[str, str] | None, cookie: str = ""
) -> tuple[http.client.HTTPMessage, str]:
    """Opens a page or submits its form, and returns the response headers and body."""
    connection = http.client.HTTPConnection("127.0.0.1", node.port, timeout=10)
    headers = {"Origin": f"http://127.0.0.1:{node.port}", "Content-Type": "application/x-www-form-urlencoded"}
    connection.request("POST" if form else "GET", path, form and urlencode(form), {**headers, "Cookie": cookie})
    response = connection.getresponse()
    text = response.read().decode()
    connection.close()
    if response.status >= 400:
        raise RuntimeError(f"{path}: {response.status} {text}")
    return response.headers, text
