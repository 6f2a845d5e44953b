"""An MCP server without authentication, with the tools, resources and prompts that the conformance suite calls."""

import asyncio
import json
import sys
from typing import Annotated

from mcp import types
from mcp.server.mcpserver import Audio, Context, Image, MCPServer
from mcp.server.mcpserver.prompts.base import UserMessage
from mcp.server.streamable_http import EventMessage, EventStore
from mcp.shared.exceptions import MCPError
from pydantic import BaseModel, Field

mcp = MCPServer("conformance", version="1")
IMAGE = Image(data=b"image", format="png").to_image_content()


def embedded(uri):
    resource = types.TextResourceContents(uri=uri, mime_type="text/plain", text="Embedded")
    return types.EmbeddedResource(type="resource", resource=resource)


def constant(value):
    return lambda: value


for name, content in {
    "test_simple_text": "Text",
    "test_streaming_elicitation": "Text",
    "test_image_content": IMAGE,
    "test_audio_content": Audio(data=b"audio", format="wav"),
    "test_embedded_resource": embedded("test://embedded"),
    "test_multiple_content_types": ["Text", IMAGE, embedded("test://embedded")],
}.items():
    mcp.add_tool(constant(content), name, description="Returns a constant.")
for uri, content in {"static-text": "Text", "static-binary": b"binary", "watched-resource": "Watched"}.items():
    mcp.resource(f"test://{uri}", name=uri, description="A constant.")(constant(content))
for name, content in {"test_simple_prompt": ["Text"], "test_prompt_with_image": [IMAGE, "Text"]}.items():
    mcp.prompt(name, description="A constant.")(constant([UserMessage(it) for it in content]))


@mcp.tool(description="Responds like the tool of server-everything.")
def echo(message: str) -> str:
    return f"Echo: {message}"


@mcp.tool(description="Has an argument that clients mirror in a header.")
def locate(region: Annotated[str, Field(json_schema_extra={"x-mcp-header": "Region"})], replicas: int = 1) -> str:
    return f"{replicas} in {region}"


@mcp.tool(description="Fails.")
def test_error_handling() -> str:
    raise RuntimeError("on purpose")


@mcp.tool("test_logging_tool", description="Logs three messages.")
@mcp.tool(description="Logs three messages.")
async def test_tool_with_logging(ctx: Context) -> str:
    for step in range(3):
        await ctx.info(f"Step {step}")
    return "Done"


@mcp.tool(description="Reports progress three times.")
async def test_tool_with_progress(ctx: Context) -> str:
    for progress in (0, 50, 100):
        await ctx.report_progress(progress, 100)
        # The suite's client drops notifications that arrive together with the result.
        await asyncio.sleep(0.05)
    return "Done"


@mcp.tool(description="Closes its stream, so that the client must resume it.")
async def test_reconnection(ctx: Context) -> str:
    await ctx.close_sse_stream()
    return "Done"


@mcp.tool(description="Announces new tools.")
async def test_trigger_tool_change(ctx: Context) -> str:
    await ctx.notify_tools_changed()
    return "Done"


@mcp.tool(description="Announces new prompts.")
async def test_trigger_prompt_change(ctx: Context) -> str:
    await ctx.notify_prompts_changed()
    return "Done"


@mcp.tool(description="Needs a capability that the suite does not declare.")
def test_missing_capability() -> str:
    data = {"requiredCapabilities": {"sampling": {}}}
    raise MCPError(types.MISSING_REQUIRED_CLIENT_CAPABILITY, "Sampling is required", data)


@mcp.tool(description="Asks the client's model, even if the client has not offered it.")
async def test_sampling(prompt: str, ctx: Context) -> str:
    message = types.SamplingMessage(role="user", content=types.TextContent(type="text", text=prompt))
    result = await ctx.session.create_message([message], max_tokens=100, related_request_id=ctx.request_id)
    return f"LLM response: {result.content.text}"


class Name(BaseModel):
    name: str = ""


@mcp.tool(description="Asks the user, even if the client has not offered it.")
async def test_elicitation(message: str, ctx: Context) -> str:
    return f"User response: {(await ctx.elicit(message, Name)).action}"


@mcp.tool(description="Asks the user, as version 2026-07-28 does.")
def test_input_required_result_elicitation(ctx: Context) -> str | types.InputRequiredResult:
    if "user_name" in (ctx.input_responses or {}):
        return "Hello"
    form = types.ElicitRequestFormParams(message="Name?", requested_schema=Name.model_json_schema())
    return types.InputRequiredResult(input_requests={"user_name": types.ElicitRequest(params=form)})


@mcp.resource("test://template/{id}/data", description="Has a parameter.")
def template(id: str) -> str:
    return json.dumps({"id": id})


@mcp.prompt(description="Has arguments.")
def test_prompt_with_arguments(arg1: str, arg2: str) -> str:
    return f"{arg1} and {arg2}"


@mcp.prompt(description="Embeds a resource.")
def test_prompt_with_embedded_resource(resourceUri: str) -> UserMessage:
    return UserMessage(embedded(resourceUri))


@mcp.completion()
async def complete(ref, argument, context):
    return types.Completion(values=["paris"])


async def acknowledge(context, params):
    return types.EmptyResult()


for method in ("logging/setLevel", "resources/subscribe", "resources/unsubscribe"):
    mcp._lowlevel_server.add_request_handler(method, types.RequestParams, acknowledge)


class Events(EventStore):
    """An event's ID is its index."""

    def __init__(self):
        self.events = []

    async def store_event(self, stream_id, message):
        self.events.append((stream_id, message))
        return str(len(self.events) - 1)

    async def replay_events_after(self, last_event_id, send_callback):
        stream_id, _ = self.events[int(last_event_id)]
        for index, (stream, message) in enumerate(self.events):
            if index > int(last_event_id) and stream == stream_id and message:
                await send_callback(EventMessage(message, str(index)))
        return stream_id


if sys.argv[1] == "stdio":
    mcp.run("stdio")
else:
    mcp.run("streamable-http", port=int(sys.argv[1]), event_store=Events(), retry_interval=100)
