"""People who connect their own upstream accounts, and the gateways that use them. No browser is needed.

notes = Resource.create(node, upstream)         # or `add_oauth`, for a real gateway
ada = notes.connect("ada")                      # or step by step, with `Flow`
notes.release(ada.token).json()["access_token"]
"""

import contextlib
import html
import re
import sys
import uuid
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlencode, urlsplit

import requests
import yaml

from support.gateway.gateways import Client, tool_text
from support.harness import ROOT, TIMEOUT_S, Node, run_shell
from support.people.session import NO_REDIRECTS, REDIRECT, VERIFIER
from support.servers.oauth_upstreams import challenge_of, log_in, query_of

RELEASED = "grant.upstream_token_released"
OPERATOR_BROWSER = f"""#!{sys.executable}
import sys
sys.path.append({str(ROOT / "tests/e2e")!r})
import requests
from support.servers.oauth_upstreams import log_in
requests.get(log_in(sys.argv[1], "operator"))
"""


class Browser(requests.Session):
    """A signed-in person's browser, which follows no redirects. Without `person_id`, the person is new."""

    def __init__(self, node, person_id=None):
        super().__init__()
        self.person_id = person_id or node.post("/v1/people", {"name": "Ada", "roles": ["member"]}, 201)["id"]
        link = node.call("POST", f"/v1/people/{self.person_id}/sign-in-link").json()["sign_in_url"]
        self.post(f"{node.url}/sign-in/link", {"secret": link})

    def request(self, method, url, **options):
        return super().request(method, url, **options | NO_REDIRECTS)


def next_url(response):
    """Returns where a response sends the browser without a click, or `None`."""
    if refresh := re.search(r'http-equiv="refresh" content="0; ?url=([^"]+)"', response.text):
        return html.unescape(refresh[1])
    return response.headers.get("Location")


def gives_code(response):
    return bool(re.search(rf"{REDIRECT}\S*[?&;]code=", f"{next_url(response)} {response.text}"))


class Flow:
    """A host's authorization request, stopped at our consent `page`."""

    def __init__(self, resource, browser=None, client_id=None):
        self.resource = resource
        self.browser = browser or Browser(resource.node)
        self.oauth = resource.node.get("/v1/settings")["issuer"] + "/oauth"
        metadata = {"redirect_uris": [REDIRECT], "grant_types": ["authorization_code", "refresh_token"]}
        self.client_id = client_id or self.browser.post(f"{self.oauth}/register", json=metadata).json()["client_id"]
        self.client = {"client_id": self.client_id, "redirect_uri": REDIRECT, "resource": resource.url}

        query = self.client | {"response_type": "code", "state": "of-the-host"}
        query |= {"code_challenge": challenge_of(VERIFIER), "code_challenge_method": "S256"}
        self.url = f"{self.oauth}/authorize?{urlencode(query)}"
        self.page = self.browser.get(self.url)
        assert self.page.status_code == 200, self.page.text

    def submit(self, decision="allow", **fields):
        """Submits the consent form with every scope, and returns the response."""
        form = dict.fromkeys(re.findall(r'type="checkbox" name="([^"]+)', self.page.text), "on")
        form["form_token"] = re.search(r'name="form_token" value="([^"]+)', self.page.text)[1]
        return self.browser.post(self.url, form | {"decision": decision} | fields)

    def allow(self):
        """Allows the request, and returns the upstream's authorization URL."""
        response = self.submit()
        assert next_url(response), response.text
        return next_url(response)

    def callback(self, login):
        """Allows the request and logs in at the upstream. Returns our callback's URL, without opening it."""
        return log_in(self.allow(), login)

    def finish(self, login):
        return self.redeem(self.browser.get(self.callback(login)))

    def redeem(self, response):
        """Redeems the code that `response` sends to the host."""
        assert gives_code(response), (response.headers, response.text)
        query = query_of(next_url(response))
        assert query["state"] == "of-the-host"

        tokens = self.request_token(grant_type="authorization_code", code=query["code"], code_verifier=VERIFIER).json()
        verdict = self.resource.node.verdict(tokens["access_token"])
        return Connection(self, tokens["access_token"], tokens["refresh_token"], verdict["grant_id"])

    def request_token(self, **form):
        return requests.post(f"{self.oauth}/token", self.client | form, timeout=TIMEOUT_S)


@dataclass
class Connection:
    """What a host holds after a flow. Its tokens are AuthRAI's."""

    flow: Flow
    token: str
    refresh_token: str
    grant_id: str

    def is_live(self):
        return self.flow.resource.node.verdict(self.token)["valid"]

    def revoke(self):
        self.flow.resource.node.delete(f"/v1/grants/{self.grant_id}")

    def client(self, replica=None):
        """Returns an MCP client for the gateway, or for one of its replicas."""
        url = self.flow.resource.url
        return Client(replica.url + urlsplit(url).path if replica else url, self.token)

    def read_notes(self, replica=None):
        return tool_text(self.client(replica).call("read_notes"))


@dataclass
class Resource:
    """A resource with personal accounts, and its gateway `secret`. `path` is its path in the API."""

    node: Node
    path: str
    url: str
    upstream: dict
    secret: str | None = None

    @classmethod
    def create(cls, node, server, **settings):
        """Registers a `ScriptedUpstream` without a gateway. `settings` override those in `upstream`."""
        defaults = {} if settings.get("type") == "api_key" else server.settings()
        upstream = defaults | {"url": f"{server.url}/mcp"} | settings
        name = f"notes-{uuid.uuid4().hex[:8]}"
        url = f"https://gateway.example/{name}/mcp"
        access = {"allowed_people": "everyone", "default_scope": ["notes.read"]}
        created = node.resource(url, name, ["notes.read"], upstream=upstream, **access)

        resource = cls(node, f"/v1/resources/{created['id']}", url, upstream)
        resource.replace_secret()
        return resource

    @classmethod
    def behind(cls, gateway, url):
        """Returns a resource that a gateway's file has registered, without its secret."""
        found = gateway.resource(url)
        return cls(gateway.node, f"/v1/resources/{found['id']}", url, found["upstream"])

    def replace_secret(self, caller=None):
        self.secret = (caller or self.node).post(f"{self.path}/gateway-secret", None, 201)["secret"]

    def connect(self, login):
        """Has a new person connect the upstream account `login`."""
        return Flow(self).finish(login)

    def connect_key(self, key):
        """Has a new person enter a personal API key."""
        flow = Flow(self)
        return flow.redeem(flow.submit(upstream_key=key))

    def release(self, token, secret=None, node=None, **fields):
        """Asks for a caller's upstream token as the gateway does, and returns the response."""
        body = {"token": token, "upstream_url": self.upstream["url"]} | fields
        return (node or self.node).call("POST", "/v1/upstream-tokens", secret or self.secret, json=body)

    def released(self, token, **options):
        """Like `release`, but asserts success and returns the body."""
        response = self.release(token, **options)
        assert response.status_code == 200, response.text
        return response.json()


def operator_browser(folder):
    """Returns a program for $BROWSER that logs in at an upstream as `operator`."""
    program = folder / "browser"
    program.write_text(OPERATOR_BROWSER)
    program.chmod(0o755)
    return str(program)


def add_oauth(gateway, name, server, *flags):
    """Runs `gateway add` for an OAuth-only server, and returns its resource."""
    gateway.env["BROWSER"] = operator_browser(gateway.folder)
    resource = Resource.behind(gateway, gateway.add(name, f"{server.url}/mcp", "--allow-everyone", *flags))
    config = yaml.safe_load((gateway.folder / "gateway.yaml").read_text())
    resource.secret = (gateway.folder / config["upstreams"][name]["gateway_secret_file"]).read_text().strip()
    return resource


def add_http_api(gateway, name, server, accounts):
    """Adds a `ScriptedUpstream`'s HTTP API by editing the files, and returns its resource."""
    operations = {"read_notes": {"route": "GET /notes", "scope": "notes.read"}}
    (gateway.folder / f"{name}.tools.yaml").write_text(yaml.safe_dump({"operations": operations}))
    with gateway.editing() as config:
        config["upstreams"][name] = {
            "url": f"{server.url}/api",
            "protocol": "http",
            "accounts": accounts,
            "gateway_secret_file": f"{name}.secret",
            "allowed_people": "everyone",
            "default_scope": ["notes.read"],
        }
    gateway.apply()

    resource = Resource.behind(gateway, f"{gateway.url}/{name}")
    resource.replace_secret()
    (gateway.folder / f"{name}.secret").write_text(resource.secret)
    return resource


def outcome(response):
    """Returns a response's status and problem code."""
    return response.status_code, response.json().get("code")


def operate(node, script, folder):
    """Runs commands with the API key and the operator key, asserts success, and returns their output."""
    done = run_shell(node, script, folder, AUTHRAI_OPERATOR_KEY=node.operator_key)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def assert_stored_nowhere(node, secrets, folder):
    """Exports what the node shows into `folder`, and asserts that no file under it contains one of `secrets`."""
    script = "authrai audit export audit.jsonl; authrai export --out config\n"
    script += 'for kind in "person grant" resource token; do authrai $kind list -o json > "$kind.json"; done'
    exports = folder / f"exports-{uuid.uuid4().hex}"
    exports.mkdir()
    operate(node, script, exports)

    assert secrets
    for file in filter(Path.is_file, folder.rglob("*")):
        # A running node may remove a file.
        with contextlib.suppress(FileNotFoundError):
            content = file.read_bytes()
            assert not [secret for secret in secrets if secret.encode() in content], file
