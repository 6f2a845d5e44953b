"""MCP servers that others wrote, unmodified, behind the gateway."""

import contextlib
import json
import subprocess
from types import SimpleNamespace

import pytest

from support.gateway.gateways import (
    LEGACY,
    MODERN,
    SECRET,
    Client,
    Gateway,
    approval_id,
    events,
    message,
    review,
    tool_text,
)
from support.harness import TIMEOUT_S
from support.servers import real_upstreams
from support.servers.recording_upstream import RecordingUpstream

NAMES = ["grafana", "everything", "files", "python"]
RULES = [
    {"effect": "deny", "tools": ["get_dashboard_by_uid"], "condition": "call.arguments.uid == 'secret'"},
    {"effect": "require_approval", "tools": ["write_file"]},
]


def serve_dashboard(request):
    """Stands in for Grafana. A dashboard's title is the path that fetched it."""
    if "/api/dashboards/uid/" not in request.path:
        return request.reply({}, status=404)
    request.reply({"dashboard": {"title": request.path}, "meta": {}})


@pytest.fixture(scope="module")
def world(node, tmp_path_factory):
    """One gateway in front of all the servers, their own URLs, and the folder that `files` serves."""
    gateway, folders = Gateway(node, tmp_path_factory.mktemp("gateway")), map(tmp_path_factory.mktemp, NAMES)
    folders = dict(zip(NAMES, folders, strict=True))
    with contextlib.ExitStack() as stack:
        grafana = stack.enter_context(RecordingUpstream(handler=serve_dashboard))
        direct = {
            "grafana": stack.enter_context(real_upstreams.grafana(folders["grafana"], grafana.url)),
            "everything": stack.enter_context(real_upstreams.everything(folders["everything"])),
            "python": stack.enter_context(real_upstreams.python_sdk(folders["python"])),
        }
        gateway.add("grafana", direct["grafana"], "--secret-env", "UPSTREAM_SECRET")
        gateway.add("everything", direct["everything"])
        gateway.add("python", direct["python"])
        real_upstreams.add_filesystem(gateway, folders["files"])
        real_upstreams.open_resources_and_prompts(gateway, "everything")
        node.post("/v1/policies", {"name": "Upstreams", "rules": RULES}, 201)
        stack.enter_context(gateway.running())
        yield SimpleNamespace(gateway=gateway, direct=direct, grafana=grafana, folder=folders["files"])


def connected(client, **params):
    if client.version != MODERN:
        assert "result" in message(client.initialize(**params))
        assert client.request("notifications/initialized").status_code == 202
    return client


def through(world, name, version=LEGACY, scope=None, **params):
    """Returns a new agent's client of an upstream, through the gateway."""
    url = f"{world.gateway.url}/{name}/mcp"
    return connected(Client(url, world.gateway.token(url, scope), version), **params)


def directly(world, name, version=LEGACY, **params):
    return connected(Client(world.direct[name], SECRET, version), **params)


def tools(client):
    return {tool["name"]: tool for tool in message(client.request("tools/list"))["result"]["tools"]}


@pytest.mark.parametrize("name", ["grafana", "everything", "python"])
def test_every_tool_is_listed_as_its_server_defines_it(world, name):
    listed = tools(through(world, name))
    assert listed.pop("authrai_resume") and len(listed) > 10
    assert listed == tools(directly(world, name, capabilities={"elicitation": {"form": {}}}))


def test_every_tool_is_listed_as_its_stdio_server_defines_it(world):
    request = b'{"jsonrpc": "2.0", "id": 1, "method": "tools/list"}\n'
    output = subprocess.check_output([*real_upstreams.STDIO["files"], world.folder], input=request, timeout=TIMEOUT_S)

    listed = tools(through(world, "files"))
    assert listed.pop("authrai_resume")
    assert list(listed.values()) == json.loads(output)["result"]["tools"]


def test_the_pins_of_unchanged_servers_pass_the_check(world):
    world.gateway.command("pin", "--check")


@pytest.mark.parametrize("version", ["2025-03-26", "2025-06-18", LEGACY, MODERN, None])
def test_grafana_is_called_with_a_secret_that_the_caller_lacks(world, version):
    client = through(world, "grafana", version)
    assert "/uid/public" in tool_text(client.call("get_dashboard_by_uid", {"uid": "public"}))
    assert Client(world.direct["grafana"], client.token).initialize().status_code == 401


@pytest.mark.parametrize("arguments", [{"uid": "secret"}, {"UID": "secret"}, {"uid": "public", "UID": "secret"}])
def test_no_spelling_of_a_denied_uid_reaches_grafana(world, arguments):
    client = through(world, "grafana")
    world.grafana.reset()
    assert "has not run" in tool_text(client.call("get_dashboard_by_uid", arguments), is_error=True)
    assert [it for it in world.grafana.requests if "dashboards" in it.path] == []


def test_grafanas_own_server_falls_for_another_spelling(world):
    response = directly(world, "grafana").call("get_dashboard_by_uid", {"uid": "public", "UID": "secret"})
    assert "/uid/secret" in tool_text(response)


def test_a_reader_of_files_neither_sees_nor_calls_the_tools_that_write(world):
    (world.folder / "notes.txt").write_text("notes")
    client, path = through(world, "files", scope=["files.read"]), str(world.folder / "notes.txt")
    assert tool_text(client.call("read_text_file", {"path": path})) == "notes"
    assert not {"write_file", "edit_file", "move_file", "create_directory"} & set(tools(client))
    assert client.call("move_file", {"source": path, "destination": f"{path}.old"}).status_code == 403
    assert (world.folder / "notes.txt").exists()


def test_a_file_is_written_only_after_approval_and_only_once(node, world):
    client = through(world, "files")
    file = world.folder / "approved.txt"
    content = "A long line, with ünïcode.\n" * 1000
    approval = approval_id(tool_text(client.call("write_file", {"path": str(file), "content": content}), is_error=True))
    review(node, approval)
    assert not file.exists()
    tool_text(client.call("authrai_resume", {"approval_id": approval}))
    assert file.read_text() == content
    file.unlink()
    tool_text(client.call("authrai_resume", {"approval_id": approval}), is_error=True)
    assert not file.exists()


def test_progress_is_relayed_before_the_result(world):
    params = {"name": "trigger-long-running-operation", "arguments": {"duration": 0.1, "steps": 2}}
    response = through(world, "everything").request("tools/call", params | {"_meta": {"progressToken": "p"}})
    *progress, last = events(response)
    assert [it["params"]["progress"] for it in progress] == [1, 2] and "result" in last


def test_resources_and_prompts_are_served_only_where_they_have_a_scope(world):
    opened, closed = through(world, "everything"), through(world, "python")
    uri = message(opened.request("resources/list"))["result"]["resources"][0]["uri"]
    assert message(opened.request("resources/read", {"uri": uri}))["result"]["contents"][0]["text"]
    assert message(opened.request("prompts/get", {"name": "simple-prompt"}))["result"]["messages"]
    assert message(closed.request("resources/read", {"uri": "test://static-text"}))["error"]["code"] == -32601
    assert message(closed.request("prompts/get", {"name": "test_simple_prompt"}))["error"]["code"] == -32601


def test_a_deleted_session_is_gone_upstream(world):
    client = through(world, "python")
    assert client.send("DELETE").status_code == 200
    assert client.request("ping").status_code == 404


@pytest.mark.parametrize(("region", "header"), [("eu", "eu"), ("zürich", "=?base64?esO8cmljaA==?=")])
def test_a_modern_server_accepts_the_headers_that_the_gateway_mirrors(world, region, header):
    response = through(world, "python", MODERN).call("locate", {"region": region}, headers={"Mcp-Param-Region": header})
    assert tool_text(response) == f"1 in {region}"


def test_a_string_that_a_python_server_would_coerce_is_rejected(world):
    arguments = {"region": "eu", "replicas": "999"}
    assert tool_text(directly(world, "python").call("locate", arguments)) == "999 in eu"
    assert "has not run" in tool_text(through(world, "python").call("locate", arguments), is_error=True)
