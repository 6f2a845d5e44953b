"""Records the reference's example responses, by sending its example requests to a temporary demo node.

An operation that the demo cannot serve, such as one that needs a second node, gets no example response.
"""

import json
import re
import subprocess
import sys
import tempfile
from contextlib import closing, contextmanager, nullcontext
from http.client import HTTPConnection
from urllib.parse import urlencode

from api_examples import FORM, request_body

# These never end, would contact another host, or would change the node too much for the other examples.
SKIPPED = {
    "admitNode",
    "backUpCluster",
    "checkIdentityProvider",
    "checkTrustedIssuer",
    "containActor",
    "containApiKey",
    "retryDelivery",
    "revokeSigningKey",
    "streamAuditLog",
    "testWebhook",
    "verifyDomain",
}
# The demo has its own rules and tools for the examples' payment service, so the examples run against a stand-in.
PAYMENTS = "https://payments.example.com"
STAND_IN = {
    "identifier": "https://refunds.example.com",
    "name": "Refunds",
    "scopes": [{"name": "db.write"}],
    "tools": [{"name": "refund", "scope": "db.write"}],
}
# The demo holds tokens for `db.delete` until they are approved, and the example requests `db.*`.
ALLOW_TOKENS = {"name": "Examples", "priority": 10_000, "rules": [{"effect": "allow"}]}
SECRET = re.compile(r"\b(rai_(?:pk_)?[a-z]+_|sk_[a-z]+_|whsec_|eyJ)[\w.+/=-]{20,}")


@contextmanager
def demo_node(binary):
    """Yields the node's startup message."""
    # The examples name hosts such as example.com. A proxy that does not exist keeps the node from reaching them.
    settings = {"AUTHRAI_OUTBOUND__PROXY": "http://127.0.0.1:1", "AUTHRAI_DNS__SERVERS": "127.0.0.1:1"}
    with tempfile.TemporaryDirectory() as folder, tempfile.TemporaryFile("w+") as log:
        command = [binary, "dev", "--demo", "--listen", "127.0.0.1:0", "--data-dir", folder]
        with subprocess.Popen(command, env=settings, stdout=subprocess.PIPE, stderr=log, encoding="utf-8") as node:
            try:
                yield read_startup_message(node, log)
            finally:
                node.kill()


def read_startup_message(node, log):
    message = ""
    for line in node.stdout:
        message += line
        if "The demo is running." in line:
            return message

    log.seek(0)
    sys.exit(f"cannot record the API examples, because `authrai dev --demo` exited:\n{log.read()}")


def shorten(value):
    """Keeps only the first two items of every list of objects."""
    if isinstance(value, dict):
        return {name: shorten(field) for name, field in value.items()}
    if isinstance(value, list) and any(isinstance(item, dict) for item in value):
        return [shorten(item) for item in value[:2]]
    return value


class Recorder:
    def __init__(self, startup_message):
        self.address = re.search(r"http://([\d.:]+)", startup_message)[1]
        self.organization_id = re.search(r"org_\w+", startup_message)[0]
        self.keys = {
            "api_key": re.search(r"rai_pk_\S+", startup_message)[0],
            "operator_key": re.search(r"rai_op_\S+", startup_message)[0],
        }
        # The objects that examples have created, by the path of their collection.
        self.created = {}

    def send(self, method, path, key, body=None, is_form=False):
        """Returns the status, and the body if it is JSON."""
        headers = {"Authorization": f"Bearer {key}"} if key else {}
        if body is not None:
            headers["Content-Type"] = FORM if is_form else "application/json"
            body = urlencode(body) if is_form else json.dumps(body)

        with closing(HTTPConnection(self.address, timeout=60)) as connection:
            connection.request(method, path, body, headers)
            response = connection.getresponse()
            return response.status, json.load(response) if "json" in response.getheader("Content-Type", "") else {}

    def fill_path(self, operation, key):
        """Replaces each parameter with the ID of the object that an example created, or else of the demo's newest."""
        path = operation["path"]
        while parameter := re.search(r"/\{(\w+)\}", path):
            collection = path[: parameter.start()]
            target = self.created.get(collection) or self.newest(collection, key)
            path = path.replace(parameter[0], f"/{target.get(parameter[1]) or target.get('id')}")

        query = {
            parameter["name"]: 1
            for parameter in operation["parameters"]
            if parameter["in"] == "query" and (parameter.get("required") or parameter["name"] == "limit")
        }
        return f"{path}?{urlencode(query)}" if query else path

    def newest(self, collection, key):
        query = "?status=pending" if collection == "/v1/approvals" else ""
        _, page = self.send("GET", collection + query, key)
        return next(iter(page.get("data", [])), {})

    def issue_token(self, operation, body):
        """Issues the token that an example request expects."""
        example = body["calls"][0]["call"] if "calls" in body else body
        request = {"target_service": example["target_service"]} if "target_service" in example else {}
        request["agent_id"] = self.created["/v1/agents"]["id"]
        request["scope"] = ["db.write"]

        status, response = self.send("POST", "/v1/tokens", self.keys["api_key"], request)
        if status != 201:
            sys.exit(f"cannot issue a token for the example of {operation['operationId']}: {response}")
        return response["token"]

    @contextmanager
    def allowing_tokens(self):
        """Temporarily overrides the demo's rules for tokens, which the other examples still show."""
        key = self.keys["api_key"]
        _, policy = self.send("POST", "/v1/policies", key, ALLOW_TOKENS)
        yield
        self.send("DELETE", f"/v1/policies/{policy['id']}", key)

    def fill_body(self, operation):
        """Replaces the example's IDs and tokens with real ones."""
        text = json.dumps(request_body(operation)).replace(PAYMENTS, STAND_IN["identifier"])
        body = json.loads(text)
        text = re.sub(r'rai_live_[^"]+|\$TOKEN', lambda _: self.issue_token(operation, body), text)

        created_ids = [str(created.get("id")) for created in self.created.values()]
        ids = {real.partition("_")[0]: real for real in [*created_ids, self.organization_id]}
        return json.loads(re.sub(r'(?<=")([a-z]+)_0\w{25}', lambda found: ids.get(found[1], found[0]), text))

    def record(self, operation):
        """Returns the status and body of the example's response, or None if it is an error or not JSON."""
        scheme = next(iter(operation["credentials"]), None)
        key = self.keys.get(scheme)
        body = self.fill_body(operation)
        if scheme == "access_token":
            key = self.issue_token(operation, body or {})
        if scheme == "oauth_client":
            agent = self.created["/v1/agents"]
            body |= {"client_id": agent["id"], "client_secret": agent["secret_key"]}

        path = self.fill_path(operation, key)
        with self.allowing_tokens() if operation["operationId"] == "issueToken" else nullcontext():
            status, response = self.send(operation["method"], path, key, body, is_form=scheme == "oauth_client")
        if status >= 300 or not response:
            return None
        if status == 201:
            self.created[path] = response
        if operation["operationId"] == "createAgent":
            # An agent needs this to request the OAuth example's token.
            self.send("PATCH", f"{path}/{response['id']}", key, {"allowed_scope": ["secrets.read", "db.*"]})

        text = SECRET.sub(r"\1…", json.dumps(shorten(response))).replace(self.address, "127.0.0.1:8080")
        return status, json.loads(text.replace(STAND_IN["identifier"], PAYMENTS))


def recording_order(operation):
    """Creates objects, uses them, and then revokes and deletes them, children first."""
    name = operation["operationId"]
    depth = operation["path"].count("/")
    if name == "createAgent":
        return 0, depth
    if name.startswith(("add", "create", "issue")):
        return 1, depth
    if operation["method"] == "DELETE":
        return 4, -depth
    if name.startswith(("offboard", "revoke", "rotate")):
        return 3, depth
    return 2, depth


def record_responses(binary, operations):
    """Returns what `Recorder.record` does, by operation ID."""
    with demo_node(binary) as startup_message:
        recorder = Recorder(startup_message)
        recorder.send("POST", "/v1/resources", recorder.keys["api_key"], STAND_IN)
        return {
            operation["operationId"]: recorder.record(operation)
            for operation in sorted(operations, key=recording_order)
            if operation["operationId"] not in SKIPPED
        }
