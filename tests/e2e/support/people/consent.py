"""Gets people's tokens through the authorization code flow, without a browser."""

import base64
import hashlib
import re
from urllib.parse import parse_qs, urlparse

import requests

from support.harness import TIMEOUT_S

CALLBACK = "http://127.0.0.1:9/callback"
VERIFIER = "v" * 43


def oauth(node, **form):
    response = requests.post(f"{node.url}/oauth/token", form, timeout=TIMEOUT_S)
    assert response.ok, response.text
    return response.json()


def new_host(node):
    metadata = {"redirect_uris": [CALLBACK], "grant_types": ["authorization_code", "refresh_token"]}
    return requests.post(f"{node.url}/oauth/register", json=metadata, timeout=TIMEOUT_S).json()["client_id"]


def connect(node, host, resource, scope=None):
    """Has a new person consent to a host's request for `scope` or the default, and returns the token response."""
    link = node.post("/v1/people", {"name": "Ada", "roles": ["member"]}, 201)["sign_in_url"]
    browser, options = requests.Session(), {"allow_redirects": False, "timeout": TIMEOUT_S}
    browser.post(f"{node.url}/sign-in/link", {"secret": link}, headers={"Origin": node.url}, **options)
    challenge = base64.urlsafe_b64encode(hashlib.sha256(VERIFIER.encode()).digest()).rstrip(b"=")
    client = {"client_id": host, "redirect_uri": CALLBACK, "resource": resource}
    query = client | {"response_type": "code", "code_challenge": challenge, "code_challenge_method": "S256"}
    page = browser.get(f"{node.url}/oauth/authorize", params=query | {"scope": scope}, **options)
    form = dict(re.findall(r'name="([^"]+)" value="([^"]*)"', page.text))
    allowed = browser.post(page.url, form | {"decision": "allow"}, headers={"Origin": node.url}, **options)
    (code,) = parse_qs(urlparse(allowed.headers["Location"]).query)["code"]
    return oauth(node, grant_type="authorization_code", code=code, code_verifier=VERIFIER, **client)
