"""A recording MCP server behind a gateway: as `pay` with one hidden tool, and as `docs` with resources and prompts."""

import contextlib
import threading

import requests
import yaml

from support.gateway.gateways import LEGACY, Client, Gateway
from support.harness import TIMEOUT_S
from support.servers.recording_upstream import RecordingUpstream, tool

STRING, INTEGER = {"type": "string"}, {"type": "integer"}
LOOKUP = {
    "uid": STRING,
    "kind": STRING,
    "filter": {"type": "object", "properties": {"owner": STRING}},
    "rows": {"type": "array", "items": {"$ref": "#/$defs/row"}},
}
TOOLS = [
    tool("lookup", LOOKUP, read_only=True, **{"$defs": {"row": {"type": "object", "properties": {"id": INTEGER}}}}),
    tool("query", {"region": STRING | {"x-mcp-header": "Region"}, "limit": INTEGER | {"x-mcp-header": "Limit"}}, True),
    tool("refund", {"cents": INTEGER, "notify": {"type": "boolean"}, "note": STRING}, required=["cents"]),
    tool("tag", {"uid": STRING}, additionalProperties=STRING),
    tool("wipe"),
]
INSTRUCTIONS = "Look an order up before you refund it."
RULES = [
    {
        "effect": "deny",
        "tools": ["lookup"],
        "condition": "has(call.arguments.uid) && call.arguments.uid == 'secret'",
        "message": "That record is private.",
    },
    {"effect": "require_approval", "tools": ["refund"], "condition": "call.arguments.cents > 10000"},
]


class Payments:
    def __init__(self, gateway, upstream):
        self.gateway, self.node, self.upstream = gateway, gateway.node, upstream
        flags = (f"{upstream.url}/mcp", "--secret-env", "UPSTREAM_SECRET", "--allow-everyone")
        self.url, self.docs_url = gateway.add("pay", *flags), gateway.add("docs", *flags)
        with gateway.editing("pay.tools.yaml") as pins:
            pins["tools"]["wipe"]["hidden"] = True
        with gateway.editing("docs.tools.yaml") as pins:
            pins |= {"resources": {"scope": "docs.resources"}, "prompts": {"scope": "docs.prompts"}}
        with gateway.editing() as config:
            config |= {"session_key_env": "SESSION_KEY", "allowed_origins": ["https://app.example"]}
        gateway.apply()
        self.node.post("/v1/policies", {"name": "Payments", "rules": RULES}, 201)

    def client(self, version=LEGACY, url=None, **token):
        """Returns a client with a new token: by default a new agent's, for `pay`."""
        return Client(url or self.url, self.gateway.token(url or self.url, **token), version)

    def in_session(self, client):
        """Starts a session for a client, and forgets the upstream's requests so far."""
        assert client.initialize().ok and client.session
        self.upstream.reset()
        return client

    @contextlib.contextmanager
    def replica(self, edit=None, **env):
        """Runs another gateway with an edited configuration. Yields a function that copies a client over to it."""
        config = yaml.safe_load((self.gateway.folder / "gateway.yaml").read_text())
        if edit:
            edit(config)
        (self.gateway.folder / "replica.yaml").write_text(yaml.safe_dump(config))
        with self.gateway.replica("--config", "replica.yaml", **env) as process:
            yield lambda it: Client(it.url.replace(self.gateway.url, process.url), it.token, it.version, it.session)

    @contextlib.contextmanager
    def replica_behind_relay(self):
        """Like `replica`, but it reaches the node through a recording relay, which is yielded too."""
        with RecordingUpstream(handler=self.relay) as relay:
            with self.replica(lambda config: config["authrai"].update(urls=[relay.url])) as move:
                yield move, relay

    def relay(self, request):
        """Passes a request on to the node."""
        options = {"headers": dict(request.headers), "data": request.body, "timeout": TIMEOUT_S}
        response = requests.request(request.command, self.node.url + request.path, **options)
        request.reply(response.content, response.status_code)

    def hold_stream(self):
        """Scripts a stream with one notification. Returns an event that is set once the gateway has closed it."""
        closed = threading.Event()

        def hold(request):
            request.start_stream()
            request.event(notification())
            if request.hang():
                closed.set()

        self.upstream.next(hold)
        return closed


def notification(level="info"):
    return {"jsonrpc": "2.0", "method": "notifications/message", "params": {"level": level, "data": "Working"}}


@contextlib.contextmanager
def protected(node, folder):
    with RecordingUpstream(TOOLS, INSTRUCTIONS) as upstream:
        payments = Payments(Gateway(node, folder), upstream)
        with payments.gateway.running():
            yield payments
