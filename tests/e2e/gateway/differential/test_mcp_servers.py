"""Real MCP servers, behind a recording proxy, get each call directly and through the gateway.

differences.py lists what may differ. Set DIFFERENTIAL_SEED to generate other arguments.
"""

import contextlib
import json
import os
import random
import re
import uuid
from dataclasses import dataclass

import jsonschema
import pytest
import requests
from differences import comparable
from generated_arguments import Generator

from support.gateway.gateways import (
    SECRET,
    Client,
    Gateway,
    approval_id,
    events,
    eventually,
    message,
    review,
    tool_text,
)
from support.harness import TIMEOUT_S
from support.servers import real_upstreams
from support.servers.recording_upstream import RecordingUpstream

pytestmark = pytest.mark.nightly

SEED = os.environ.get("DIFFERENTIAL_SEED", "1")
CALLS_PER_TOOL = 10
# MongoDB's server gives this ID to the connection in its environment.
COLLECTION = {"connectionId": "preconfigured", "database": "shop", "collection": "tickets"}
TICKETS = [
    {"_id": "oldest", "priority": 1, "created": 1, "size": {"w": 2, "h": 1}},
    {"_id": "urgent", "priority": 9, "created": 2, "size": {"w": 5, "h": 5}},
]
#: UUIDs and ObjectIds, which servers generate anew for each call.
RANDOM_IDS = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|\b[0-9a-f]{24}\b")


def relay_to(url):
    """Returns a handler that forwards each request unchanged, and streams the response."""

    def relay(request):
        headers = {name: value for name, value in request.headers.items() if name.lower() != "host"}
        options = {"headers": headers, "data": request.body, "stream": True, "timeout": TIMEOUT_S}
        with requests.request(request.command, url, **options) as response:
            names = [name for name in ("Content-Type", "Mcp-Session-Id") if name in response.headers]
            relayed = {name: response.headers[name] for name in names}
            request.head(response.status_code, relayed | {"Transfer-Encoding": "chunked"})
            for chunk in response.iter_content(chunk_size=None):
                request.chunk(chunk)
            request.chunk()

    return relay


def connect(url, token):
    client = Client(url, token)
    assert "result" in message(client.initialize())
    assert client.request("notifications/initialized").status_code == 202
    return client


@dataclass
class Server:
    """An MCP server's recording proxy, its gateway, and one session for each route."""

    proxy: RecordingUpstream
    gateway: Gateway
    direct: Client
    proxied: Client

    def observe(self, client, tool, arguments):
        """Calls a tool with JSON text. Returns the response, and the one call that the server received."""
        self.proxy.reset()
        params = f'{{"name": "{tool}", "arguments": {arguments}}}'
        body = f'{{"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {params}}}'
        # The gateway writes the envelope, so only its own member order may differ.
        response = json.dumps(sorted(message(client.send(data=body.encode())).items()))

        calls = [request for request in self.proxy.requests if request.json.get("method") == "tools/call"]
        assert len(calls) == 1, f"{params} returned {response}"
        return RANDOM_IDS.sub("ID", response), comparable(calls[0])

    def assert_same(self, tool, arguments, reset=lambda server: None):
        """Compares both routes, calling `reset` before each. Returns the response."""
        reset(self)
        expected_response, expected_request = self.observe(self.direct, tool, arguments)

        reset(self)
        response, request = self.observe(self.proxied, tool, arguments)
        assert request == expected_request
        assert response == expected_response, arguments
        return response

    def schemas(self):
        tools = message(self.direct.request("tools/list"))["result"]["tools"]
        return {tool["name"]: tool["inputSchema"] for tool in tools}

    def generate(self, tool, **fixed):
        """Yields arguments that the tool's schema allows."""
        schema = self.schemas()[tool]
        generator = Generator(random.Random(f"{SEED} {tool}"))
        for _ in range(CALLS_PER_TOOL):
            arguments = generator.arguments(schema, fixed)
            jsonschema.validate(json.loads(arguments), schema)
            yield arguments


@contextlib.contextmanager
def serving(node, folders, start, *arguments):
    """Runs a server from real_upstreams.py, with a proxy and a gateway."""
    gateway = Gateway(node.organization(uuid.uuid4().hex), folders.mktemp("gateway"))
    with start(folders.mktemp("server"), *arguments) as url, RecordingUpstream(handler=relay_to(url)) as proxy:
        resource = gateway.add("server", f"{proxy.url}/mcp", "--secret-env", "UPSTREAM_SECRET")
        with gateway.running():
            direct = connect(f"{proxy.url}/mcp", SECRET)
            yield Server(proxy, gateway, direct, connect(resource, gateway.token(resource)))


@pytest.fixture
def mongodb(node, tmp_path_factory):
    with serving(node, tmp_path_factory, real_upstreams.mongodb) as server:
        yield server


@pytest.fixture
def everything(node, tmp_path_factory):
    with serving(node, tmp_path_factory, real_upstreams.everything) as server:
        yield server


@pytest.fixture
def grafana(node, tmp_path_factory):
    with (
        RecordingUpstream(handler=lambda request: request.reply({}, 404)) as api,
        serving(node, tmp_path_factory, real_upstreams.grafana, api.url) as server,
    ):
        yield server


@pytest.fixture
def playwright(node, tmp_path_factory):
    with serving(node, tmp_path_factory, real_upstreams.playwright) as server:
        yield server


def reset_tickets(server):
    tool_text(server.direct.call("delete-many", COLLECTION))
    tool_text(server.direct.call("insert-many", COLLECTION | {"documents": TICKETS}))


def tickets_in(text):
    return [ticket["_id"] for ticket in TICKETS if ticket["_id"] in text]


def test_mongodb_sorts_by_fields_in_the_callers_order(mongodb):
    arguments = COLLECTION | {"sort": {"priority": -1, "created": 1}, "limit": 1}
    assert tickets_in(mongodb.assert_same("find", json.dumps(arguments), reset_tickets)) == ["urgent"]


def test_mongodb_keeps_a_document_that_the_filter_excludes_with_or_without_an_approval(mongodb):
    arguments = COLLECTION | {"filter": {"size": {"$ne": {"w": 2, "h": 1}}}}
    mongodb.assert_same("delete-many", json.dumps(arguments), reset_tickets)
    assert tickets_in(tool_text(mongodb.direct.call("find", COLLECTION))) == ["oldest"]

    reset_tickets(mongodb)
    node = mongodb.gateway.node
    rule = {"effect": "require_approval", "tools": ["delete-many"]}
    node.post("/v1/policies", {"name": "review", "rules": [rule]}, 201)
    approval = approval_id(tool_text(mongodb.proxied.call("delete-many", arguments), is_error=True))
    review(node, approval)

    tool_text(mongodb.proxied.call("authrai_resume", {"approval_id": approval}))
    assert tickets_in(tool_text(mongodb.direct.call("find", COLLECTION))) == ["oldest"]


def test_generated_arguments_reach_mongodb_unchanged(mongodb):
    for tool in ("find", "count", "aggregate", "insert-many", "update-many", "delete-many"):
        for arguments in mongodb.generate(tool, **COLLECTION):
            mongodb.assert_same(tool, arguments, reset_tickets)


def test_generated_arguments_reach_the_reference_server_unchanged(everything):
    for tool in ("echo", "get-sum", "get-annotated-message", "get-structured-content", "get-resource-links"):
        for arguments in everything.generate(tool):
            everything.assert_same(tool, arguments)


def test_generated_arguments_reach_grafana_unchanged(grafana):
    for tool in ("search_dashboards", "update_dashboard", "query_prometheus", "query_loki_logs", "create_annotation"):
        for arguments in grafana.generate(tool):
            grafana.assert_same(tool, arguments)


@pytest.mark.parametrize("name", ["mongodb", "everything", "grafana", "playwright"])
def test_listed_schemas_keep_their_member_order(name, request):
    server = request.getfixturevalue(name)
    tools = message(server.proxied.request("tools/list"))["result"]["tools"]
    listed = {tool["name"]: tool["inputSchema"] for tool in tools}
    schemas = server.schemas()

    # MongoDB's server renames this tool once it has connected, which races with pinning.
    for tool in schemas.keys() - {"connect", "switch-connection"}:
        assert json.dumps(listed[tool]) == json.dumps(schemas[tool])


def test_playwright_keeps_its_browser_while_a_streams_token_expires(playwright):
    gateway = playwright.gateway
    url = playwright.proxied.url
    agent = gateway.node.agent()["id"]
    client = connect(url, gateway.token(url, agent_id=agent))
    tool_text(client.call("browser_evaluate", {"function": "() => { window.draft = 'unsaved work' }"}))

    expiring = Client(url, gateway.token(url, agent_id=agent, ttl=5), session=client.session)
    with expiring.send("GET", stream=True) as stream:
        assert stream.status_code == 200
        for event in events(stream):
            if event.get("method") == "ping":
                client.send(json={"jsonrpc": "2.0", "id": event["id"], "result": {}})

    def pongs():
        return [request for request in playwright.proxy.requests if "result" in request.json]

    # Three pings take longer than the server waits for a response to one.
    playwright.proxy.reset()
    eventually(lambda: len(pongs()) >= 3, lambda: f"without a stream, the server got only these responses: {pongs()}")
    assert expiring.request("ping").status_code == 401

    with client.send("GET", stream=True) as stream:
        assert stream.status_code == 200
        assert "unsaved work" in tool_text(client.call("browser_evaluate", {"function": "() => window.draft"}))
