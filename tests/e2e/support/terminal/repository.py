"""A folder of configuration files, and the environment that `authrai plan`, `apply` and `export` compare it with."""

import contextlib
import copy
import json
import os
import subprocess

import yaml
from jsonschema import Draft202012Validator

from support.harness import ROOT, TIMEOUT_S

SCHEMA = ROOT / "docs/reference/authrai.schema.json"
GITHUB = "https://token.actions.githubusercontent.com"
MAIL = "https://mail.example.com"
SLACK_URL = "https://hooks.slack.com/services/T0/B0/hush"
READ = [f"{it}:read" for it in ("agents", "resources", "policies", "webhooks", "trusted_issuers")]
# The fields that differ between two environments with the same configuration.
GENERATED = {"id", "created_at", "updated_at", "disabled_at", "revision", "environment", "last_token_at", "public_key"}


def company():
    """Returns a document with all six sections, whose objects refer to each other by name."""
    rule = {"effect": "require_approval", "agents": ["mailer"], "resources": ["Mail"]}
    identity = {"agent": "mailer", "claims": {"repository": "acme/mail"}}
    return {
        "settings": {"default_effect": "deny"},
        "agents": [
            {"name": "mailer", "owner": "sales", "allowed_scope": ["mail.send"]},
            {"name": "postmaster", "owner": "platform", "description": "Runs Mail"},
        ],
        "resources": [{"name": "Mail", "identifier": MAIL, "agent": "postmaster", "scopes": [{"name": "mail.send"}]}],
        "policies": [{"name": "Mail needs a person", "rules": [rule]}],
        "webhooks": [{"name": "approvals", "format": "slack", "url_env": "SLACK_URL"}],
        "trusted_issuers": [{"name": "GitHub", "kind": "workload", "issuer": GITHUB, "identities": [identity]}],
    }


def load(text):
    return yaml.load(text, yaml.CSafeLoader)


def schema_errors(document):
    return [it.message for it in Draft202012Validator(json.loads(SCHEMA.read_text())).iter_errors(document)]


class Repository:
    """Runs the CLI in `folder`. It observes the effects through the API's lists, which do not depend on `export`."""

    def __init__(self, node, folder):
        self.node, self.folder, self.env = node, folder, {"SLACK_URL": SLACK_URL}

    def write(self, content, name="authrai.yaml"):
        """Writes a string as it is, and a document as YAML or JSON."""
        if not isinstance(content, str):
            content = json.dumps(content, indent=2) if name.endswith(".json") else yaml.safe_dump(content)
        (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / name).write_text(content)
        return self

    def with_key(self, permissions):
        """Returns the same repository, with a new key that has only these permissions."""
        key = self.node.post("/v1/api-keys", {"name": "ci", "environment": "live", "permissions": permissions}, 201)
        other = copy.copy(self)
        other.env = self.env | {"AUTHRAI_KEY": key["key"]}
        return other

    def start(self, *arguments):
        env = {"HOME": str(self.folder), "AUTHRAI_URL": self.node.url, "AUTHRAI_KEY": self.node.api_key, **self.env}
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        return subprocess.Popen([os.environ["AUTHRAI_BIN"], *arguments], cwd=self.folder, env=env, text=True, **pipes)

    def run(self, *arguments, code=0, stdin=""):
        """Asserts a command's exit code, and returns all that it printed."""
        with self.start(*arguments) as process:
            printed = "".join(process.communicate(stdin, timeout=4 * TIMEOUT_S))
        assert process.returncode == code, printed
        return printed

    def plan(self, *flags, code=0):
        return self.run("plan", "-f", ".", *flags, code=code)

    def apply(self, *flags, code=0):
        return self.run("apply", "-f", ".", *flags, code=code)

    def rejects(self, *flags, code=65):
        """Asserts that `apply` fails and changes nothing, and returns the error."""
        with self.unchanged():
            return self.apply(*flags, code=code)

    def set_up(self, document):
        """Writes a document, and applies it through the API, which is faster than starting the CLI."""
        self.write(document)
        document = copy.deepcopy(document)
        for webhook in document.get("webhooks", []):
            webhook["url"] = webhook.get("url") or self.env[webhook.pop("url_env")]
        self.node.post("/v1/configuration/apply", {"configuration": document}, 200)

    def get(self, path, **query):
        return self.node.get(f"/v1/{path}", **query)

    def all(self, path):
        page = self.get(path, limit=100)
        found = page["data"]
        while page["has_more"]:
            page = self.get(path, limit=100, starting_after=found[-1]["id"])
            found += page["data"]
        return found

    def one(self, path, name):
        [found] = [it for it in self.all(path) if it["name"] == name]
        return found

    def patch(self, path, name, **fields):
        self.node.patch(f"/v1/{path}/{self.one(path, name)['id']}", **fields)

    def identities(self, agent):
        return self.get(f"agents/{agent['id']}/identities")["data"]

    def state(self):
        """Returns all that the six sections manage, with names instead of IDs, in an order that ignores age."""
        lists = {it: self.all(it) for it in ("agents", "resources", "policies", "webhooks", "trusted-issuers")}
        lists["agents"] = [it for it in lists["agents"] if it["status"] != "revoked" and not it["is_host"]]
        lists["identities"] = [it for agent in lists["agents"] for it in self.identities(agent)]
        names = {it["id"]: it.get("name") for objects in lists.values() for it in objects}
        lists["settings"] = [settings := self.get("settings")]
        own_issuer = settings.pop("issuer")
        for it in lists["trusted-issuers"]:
            it["audiences"] = [audience.replace(own_issuer, "(own issuer)") for audience in it["audiences"]]
        ignored = GENERATED | {"warnings", "failing_since", "last_error", "missed_events", "upstream_redirect_uri"}

        def comparable(found):
            return {k: names.get(v) if k.endswith("_id") else v for k, v in found.items() if k not in ignored}

        return {kind: sorted(map(comparable, objects), key=json.dumps) for kind, objects in lists.items()}

    def last_seq(self):
        return max((it["seq"] for it in self.get("audit", order="desc", limit=1)["data"]), default=0)

    @contextlib.contextmanager
    def recording(self):
        """Yields a list, and fills it with the block's audit events."""
        before, events = self.last_seq(), []
        yield events
        events += self.get("audit", after_seq=before, order="asc", limit=100)["data"]

    @contextlib.contextmanager
    def unchanged(self):
        before = self.state()
        with self.recording() as events:
            yield
        assert (events, self.state()) == ([], before), events

    def decision(self, agent, scope, target=None):
        """Requests a token for an agent, and returns 201 (allowed), 202 (needs approval) or an error status."""
        body = {"agent_id": agent["id"], "scope": [scope], "target_service": target}
        return self.node.call("POST", "/v1/tokens", json=body).status_code
