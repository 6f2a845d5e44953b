"""A signed-in person, for tests that need no browser."""

import base64
import hashlib
import re
from urllib.parse import parse_qs, urlparse

import requests

from support.harness import TIMEOUT_S, Node
from support.servers.fake_platform import Platform

REDIRECT, VERIFIER = "http://127.0.0.1:1/callback", "v" * 43
NO_REDIRECTS = {"allow_redirects": False, "timeout": TIMEOUT_S}


class Provider(Platform):
    """An identity provider, added by `creator`, that makes everyone an administrator."""

    def __init__(self, creator):
        super().__init__()
        settings = {"name": "SSO", "issuer": self.url, "client_id": "a", "client_secret": "b", "default_role": "admin"}
        self.settings = creator.post("/v1/identity-providers", settings, 201)
        self.organization = creator.get("/v1/settings")["issuer"].split("/")[-2]

    def answer(self, path, query):
        if path == "/token":
            return {"id_token": self.sign("a"), "access_token": "c", "token_type": "Bearer"}
        endpoints = {"authorization_endpoint": f"{self.url}/authorize", "token_endpoint": f"{self.url}/token"}
        return super().answer(path, query) | endpoints

    def sign_in(self, node):
        """Returns the response that starts a new person's session."""
        with requests.Session() as browser:
            page = f"{node.url}/sign-in/{self.organization}"
            begun = browser.post(page, {"provider": self.settings["id"]}, **NO_REDIRECTS)
            query = parse_qs(urlparse(begun.headers["Location"]).query)
            self.claims = {"sub": query["nonce"][0], "nonce": query["nonce"][0]}
            return browser.get(
                self.settings["redirect_uri"], params={"code": "d", "state": query["state"]}, **NO_REDIRECTS
            )


class Session(Node):
    """Calls the API as a person. `proof` is their sign-in link, or a `Provider` that vouches for them."""

    def __init__(self, node, proof):
        super().__init__(node.url, "", node.operator_key)
        if isinstance(proof, Provider):
            used = proof.sign_in(node)
        else:
            used = requests.post(f"{node.url}/sign-in/link", {"secret": proof}, **NO_REDIRECTS)
        cookies = "; ".join(f"{name}={value}" for name, value in used.cookies.get_dict().items())
        self.headers = {"Cookie": cookies, "AuthRAI-Session": "1"}

    def call(self, method, path, **options):
        options |= NO_REDIRECTS | {"headers": self.headers}
        return requests.request(method, self.url + path, **options)

    def connect(self, resource, scope, client_name="Host"):
        """Registers an MCP host, grants it `scope`, and returns its access token."""
        oauth = urlparse(self.get("/v1/settings")["issuer"]).path + "/oauth"
        client = self.post(f"{oauth}/register", {"client_name": client_name, "redirect_uris": [REDIRECT]}, 201)
        challenge = base64.urlsafe_b64encode(hashlib.sha256(VERIFIER.encode()).digest()).rstrip(b"=")
        both = {"client_id": client["client_id"], "redirect_uri": REDIRECT, "resource": resource}
        query = both | {"response_type": "code", "scope": scope}
        query |= {"code_challenge": challenge, "code_challenge_method": "S256"}
        page = self.call("GET", f"{oauth}/authorize", params=query).text
        form = dict.fromkeys(re.findall(r'type="checkbox" name="([^"]+)', page), "on")
        form |= {"form_token": re.search(r'name="form_token" value="([^"]+)', page)[1], "decision": "allow"}
        allowed = self.call("POST", f"{oauth}/authorize", params=query, data=form)
        form = both | {"grant_type": "authorization_code", "code_verifier": VERIFIER}
        form |= parse_qs(urlparse(allowed.headers["Location"]).query)
        return requests.post(f"{self.url}{oauth}/token", form, timeout=TIMEOUT_S).json()["access_token"]
