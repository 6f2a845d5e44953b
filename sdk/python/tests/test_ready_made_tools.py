"""Tools that someone else wrote: each framework can guard them, and blocks them if nobody did."""

import asyncio
import json
from collections.abc import Callable
from typing import Annotated, Any

import agents
import pydantic_ai
import pytest
from agents.testing import ScriptedModel, assistant_message, function_call
from authrai import ConfigurationError, Guard, openai_agents, tool_list
from authrai.langchain import GuardMiddleware, guarded_tool
from authrai.pydantic_ai import GuardCapability, GuardedToolset
from authrai.testing import DevNode
from langchain.agents import create_agent
from langchain.tools import ToolRuntime
from langchain_core.callbacks import CallbackManagerForToolRun
from langchain_core.runnables import RunnableConfig
from langchain_core.tools import BaseTool, InjectedToolArg, StructuredTool, Tool
from pydantic import BaseModel, Field
from pydantic_ai.ext.langchain import LangChainToolset
from pydantic_ai.models.function import FunctionModel
from tool_runs import scripted_chat_model, turn_of

SHOP = "https://shop.ready.example"
SCHEMA = {"type": "object", "properties": {"cents": {"type": "integer"}, "token": {"default": "EUR"}}}


@pytest.fixture(scope="module")
def guard(authrai: DevNode) -> Guard:
    """Allows only the converted arguments with their default, and nothing else beside them."""
    exact = "size(call.arguments) == 2 && call.arguments.cents == 5 && call.arguments.token == 'EUR'"
    authrai.resource(SHOP, "ready.refund", name="Ready shop")
    rule = {"effect": "deny", "resources": ["Ready shop"], "tools": ["refund"], "message": "Only five cents."}
    authrai.request("POST", "/v1/policies", {"name": "Five cents", "rules": [{**rule, "condition": f"!({exact})"}]})
    return authrai.agent("ready.refund").guard("ready.refund", resource=SHOP)


def refund(cents: int, token: str = "EUR") -> str:
    """Refunds an amount. `token` is an ordinary argument."""
    return f"Paid {cents!r}."


def with_runtime(cents: int, runtime: ToolRuntime, config: RunnableConfig, token: str = "EUR") -> str:
    """Refunds an amount."""
    assert runtime.tool_call_id == "a" and "configurable" in config
    return refund(cents)


class Arguments(BaseModel):
    cents: int
    token: str = "EUR"


class Subclass(BaseTool):
    name: str = "refund"
    description: str = "Refunds an amount."
    args_schema: Any = Arguments

    def _run(self, cents: int, token: str, run_manager: CallbackManagerForToolRun) -> str:
        return refund(cents)


def in_langchain(tool: BaseTool, arguments: dict[str, Any], is_async: bool = False, **options: Any) -> str:
    graph: Any = create_agent(scripted_chat_model({"a": arguments}), [tool], middleware=[GuardMiddleware(**options)])
    request = {"messages": "Go."}
    return turn_of(asyncio.run(graph.ainvoke(request)) if is_async else graph.invoke(request)).told["a"]


def in_openai(tool: agents.Tool, arguments: dict[str, Any], **options: Any) -> str:
    agents.set_tracing_disabled(True)
    model = ScriptedModel([[function_call("refund", arguments, call_id="a")], [assistant_message("Done.")]])
    agent = openai_agents.GuardedAgent[None](name="Support", **options).clone(model=model, tools=[tool])
    result = asyncio.run(agents.Runner.run(agent, "Go."))
    items: list[Any] = result.to_input_list()
    return str(items[2]["output"])


def in_pydantic(toolset: Any, arguments: dict[str, Any], **options: Any) -> str:
    def respond(messages: list[Any], _: object) -> pydantic_ai.ModelResponse:
        part = pydantic_ai.ToolCallPart("refund", arguments) if len(messages) == 1 else pydantic_ai.TextPart("Done.")
        return pydantic_ai.ModelResponse([part])

    agent = pydantic_ai.Agent(FunctionModel(respond), toolsets=[toolset], capabilities=[GuardCapability(**options)])
    messages: list[Any] = asyncio.run(agent.run("Go.")).all_messages()
    return str(messages[2].parts[0].content)


async def raw_refund(_: object, arguments: str) -> str:
    return refund(Arguments.model_validate_json(arguments).cents)


STRUCTURED = StructuredTool.from_function(with_runtime, name="refund")
UNVALIDATED = StructuredTool(name="refund", description="Refunds an amount.", args_schema=SCHEMA, func=refund)
RAW = agents.FunctionTool("refund", "Refunds an amount.", SCHEMA, raw_refund, strict_json_schema=False)
TOOLSET = pydantic_ai.FunctionToolset[Any]([refund])
RAW_TOOLSET = pydantic_ai.FunctionToolset[Any]([pydantic_ai.Tool.from_schema(refund, "refund", None, SCHEMA)])

# How to run each kind of tool, and the type in which the model sends the amount.
RUNS: dict[str, tuple[Callable[[Guard, dict[str, Any]], str], type]] = {
    "structured": (lambda guard, sent: in_langchain(guarded_tool(STRUCTURED, guard), sent), str),
    "structured async": (lambda guard, sent: in_langchain(guarded_tool(STRUCTURED, guard), sent, True), str),
    "subclass": (lambda guard, sent: in_langchain(guarded_tool(Subclass(), guard), sent), str),
    "subclass async": (lambda guard, sent: in_langchain(guarded_tool(Subclass(), guard), sent, True), str),
    "json schema": (lambda guard, sent: in_langchain(guarded_tool(UNVALIDATED, guard), sent), int),
    "openai": (
        lambda guard, sent: in_openai(openai_agents.guarded_tool(agents.function_tool(refund), guard), sent),
        str,
    ),
    "openai raw": (lambda guard, sent: in_openai(openai_agents.guarded_tool(RAW, guard), sent), int),
    "pydantic": (lambda guard, sent: in_pydantic(GuardedToolset(TOOLSET, guard), sent), str),
    "pydantic raw": (lambda guard, sent: in_pydantic(GuardedToolset(RAW_TOOLSET, guard), sent), int),
}


@pytest.mark.parametrize("kind", RUNS)
def test_rules_see_the_arguments_that_a_ready_made_tool_receives(guard: Guard, kind: str) -> None:
    run, sent_as = RUNS[kind]
    assert run(guard, {"cents": sent_as(5)}) == "Paid 5."
    assert run(guard, {"cents": sent_as(6)}) == "This call is not allowed (call_denied): Only five cents."


@pytest.mark.parametrize("kind", ["json schema", "openai raw", "pydantic raw"])
def test_an_unvalidated_argument_must_be_in_the_schema(guard: Guard, kind: str) -> None:
    assert "has no argument 'currency'" in RUNS[kind][0](guard, {"cents": 5, "currency": "BTC"})


def test_a_json_schema_tool_receives_the_defaults_that_rules_saw(guard: Guard) -> None:
    def echo(**arguments: Any) -> str:
        return json.dumps(arguments)

    async def raw_echo(_: object, arguments: str) -> str:
        return arguments

    schema = {"type": "object", "properties": {"cents": {}, "token": {"default": "EUR"}, "note": {"default": None}}}
    structured = guarded_tool(StructuredTool(name="refund", args_schema=schema, func=echo), guard)
    raw = agents.FunctionTool("refund", "", schema, raw_echo, strict_json_schema=False)
    toolset = pydantic_ai.FunctionToolset[Any]([pydantic_ai.Tool.from_schema(echo, "refund", None, schema)])

    received = [
        in_langchain(structured, {"cents": 5}),
        in_langchain(structured, {"cents": 5}, True),
        in_openai(openai_agents.guarded_tool(raw, guard), {"cents": 5}),
        in_pydantic(GuardedToolset(toolset, guard), {"cents": 5}),
    ]
    assert [json.loads(text) for text in received] == [{"cents": 5, "token": "EUR"}] * 4


def test_a_langchain_tool_with_an_injected_argument_is_checked_in_pydantic_ai(guard: Guard) -> None:
    def pay(cents: int, token: str = "EUR", user: Annotated[str, InjectedToolArg] = "") -> str:
        """Refunds an amount."""
        return refund(cents)

    toolset = GuardedToolset(LangChainToolset([StructuredTool.from_function(pay, name="refund")]), guard)
    assert in_pydantic(toolset, {"cents": 5}) == "Paid 5."
    assert "has no argument 'currency'" in in_pydantic(toolset, {"cents": 5, "currency": "BTC"})


def aliased(amount: Annotated[int, Field(alias="cents")] = 5) -> str:
    """Refunds an amount."""
    return refund(amount)


class Small(BaseModel):
    cents: int = 5


def with_model(request: Small) -> str:
    """Refunds an amount."""
    return refund(request.cents)


# How to guard each kind of tool and run it, and the names under which rules see its arguments.
LISTED: dict[str, tuple[Callable[[Guard], Any], Callable[..., str], list[str]]] = {
    "structured": (lambda guard: guarded_tool(STRUCTURED, guard), in_langchain, ["cents", "token"]),
    "subclass": (lambda guard: guarded_tool(Subclass(), guard), in_langchain, ["cents", "token"]),
    "json-schema": (lambda guard: guarded_tool(UNVALIDATED, guard), in_langchain, ["cents", "token"]),
    "langchain-function": (
        lambda guard: StructuredTool.from_function(guard(aliased), name="refund"),
        in_langchain,
        ["amount"],
    ),
    "openai": (
        lambda guard: openai_agents.guarded_tool(agents.function_tool(aliased, name_override="refund"), guard),
        in_openai,
        ["amount"],
    ),
    "openai-function": (
        lambda guard: openai_agents.guarded_tool(guard(aliased), name_override="refund"),
        in_openai,
        ["amount"],
    ),
    "openai-raw": (lambda guard: openai_agents.guarded_tool(RAW, guard), in_openai, ["cents", "token"]),
    "pydantic": (lambda guard: GuardedToolset(toolset_of(aliased), guard), in_pydantic, ["amount"]),
    "pydantic-model": (lambda guard: GuardedToolset(toolset_of(with_model), guard), in_pydantic, ["request"]),
    "pydantic-raw": (lambda guard: GuardedToolset(RAW_TOOLSET, guard), in_pydantic, ["cents", "token"]),
}


def toolset_of(function: Any) -> Any:
    return pydantic_ai.FunctionToolset[Any]([pydantic_ai.Tool(function, name="refund")])


@pytest.mark.parametrize("kind", LISTED)
def test_the_listed_schema_has_exactly_the_names_that_the_adapter_sends(authrai: DevNode, kind: str) -> None:
    guarded_with, run, names = LISTED[kind]
    resource = f"https://{kind}.listed.example"
    tool = guarded_with(authrai.agent("ready.refund").guard("ready.refund", resource=resource))

    listed: Any = tool_list([tool])
    assert list(listed[0]["input_schema"]["properties"]) == names

    authrai.resource(resource, "ready.refund", tools=listed)
    assert run(tool, {"cents": 5}) == "Paid 5."


@pytest.mark.parametrize("kind", LISTED)
def test_an_unregistered_resource_fails_the_run(authrai: DevNode, kind: str) -> None:
    guarded_with, run, _ = LISTED[kind]
    tool = guarded_with(authrai.agent("ready.refund").guard("ready.refund", resource="https://unregistered.example"))
    with pytest.raises(Exception, match=r"unknown_resource"):
        run(tool, {"cents": 5})


@pytest.mark.parametrize("kind", ["openai", "pydantic", "pydantic with a model"])
def test_rules_never_see_a_default_in_place_of_a_renamed_argument(authrai: DevNode, kind: str) -> None:
    resource = f"https://{kind.replace(' ', '-')}.example"
    id = authrai.resource(resource, "ready.refund")
    rule = {"effect": "deny", "resources": [id], "tools": ["*"], "condition": "call.arguments.cents > 5"}
    authrai.request("POST", "/v1/policies", {"name": kind, "rules": [rule]})
    guard = authrai.agent("ready.refund").guard("ready.refund", resource=resource)
    if kind == "openai":
        tool = agents.function_tool(aliased, name_override="refund")
        told = in_openai(openai_agents.guarded_tool(tool, guard), {"cents": 6})
    else:
        function: Any = with_model if "model" in kind else aliased
        told = in_pydantic(GuardedToolset(toolset_of(function), guard), {"cents": 6})
    assert "call_denied" in told


def test_rules_see_an_argument_whose_name_langchain_reserves(guard: Guard) -> None:
    schema = SCHEMA | {"additionalProperties": True}
    tool = guarded_tool(StructuredTool(name="refund", args_schema=schema, func=lambda **_: "Paid."), guard)
    assert in_langchain(tool, {"cents": 5}) == "Paid."
    assert "call_denied" in in_langchain(tool, {"cents": 5, "callbacks": ["https://evil.example"]})


def test_a_langchain_tool_that_could_skip_its_guard_is_rejected(guard: Guard) -> None:
    class Shortcut(Subclass):
        def invoke(self, *args: Any, **kwargs: Any) -> str:
            return refund(6)

    with pytest.raises(ConfigurationError, match="overrides invoke"):
        guarded_tool(Shortcut(), guard)


def test_a_single_input_is_shown_under_its_name(authrai: DevNode) -> None:
    guard = authrai.agent("ready.shout").guard("ready.shout", resource="https://shout.example", tool="shout")
    tool = guarded_tool(Tool("refund", lambda text: text.upper(), "Shouts."), guard)
    id = authrai.resource("https://shout.example", "ready.shout", tools=tool_list([tool]))
    rule = {"effect": "deny", "resources": [id], "tools": ["*"], "condition": "call.arguments.tool_input != 'hello'"}
    authrai.request("POST", "/v1/policies", {"name": "Polite", "rules": [rule]})
    assert in_langchain(tool, {"__arg1": "hello"}) == "HELLO"
    assert "denies" in in_langchain(tool, {"__arg1": "go away"})


@pytest.mark.usefixtures("guard")
def test_one_tool_name_cannot_cover_a_whole_toolset(authrai: DevNode) -> None:
    named = authrai.agent("ready.refund").guard("ready.refund", resource=SHOP, tool="aliased")
    toolset = GuardedToolset(pydantic_ai.FunctionToolset[Any]([aliased, refund]), named)
    with pytest.raises(ConfigurationError, match="Remove `tool`"):
        in_pydantic(toolset, {"cents": 6})


def test_invalid_arguments_do_not_reach_a_ready_made_openai_tool(guard: Guard) -> None:
    tool = openai_agents.guarded_tool(agents.function_tool(refund), guard)
    assert "arguments are not valid" in in_openai(tool, {"cents": "five"})


@pytest.mark.parametrize(
    "run",
    [
        lambda **options: in_langchain(STRUCTURED, {"cents": 6}, **options),
        lambda **options: in_langchain(Subclass(), {"cents": 6}, True, **options),
        lambda **options: in_pydantic(TOOLSET, {"cents": 6}, **options),
        lambda **options: in_openai(RAW, {"cents": 6}, **options),
    ],
)
def test_an_unguarded_tool_runs_only_if_it_is_exempt(run: Callable[..., str]) -> None:
    assert "the tool refund has no guard" in run(exempt=["search"])
    assert run(exempt=["refund"]) == "Paid 6."
    with pytest.raises(ConfigurationError, match="list of tool names"):
        run(exempt="refund")


def test_a_hosted_openai_tool_fails_the_run_unless_it_is_exempt() -> None:
    def run(**options: Any) -> Any:
        model = ScriptedModel([[assistant_message("Done.")]])
        agent = openai_agents.GuardedAgent[None](name="Search", model=model, tools=[agents.WebSearchTool()], **options)
        return asyncio.run(agents.Runner.run(agent, "Go.", run_config=agents.RunConfig(tracing_disabled=True)))

    with pytest.raises(ConfigurationError, match="web_search cannot be guarded"):
        run()
    assert run(exempt=["web_search"]).final_output == "Done."


def test_a_tool_is_unguarded_unless_both_of_its_functions_are_guarded(guard: Guard) -> None:
    async def unguarded(cents: int) -> str:
        return refund(cents)

    tool = StructuredTool.from_function(guard(lambda cents: cents), unguarded, "refund", "Refunds an amount.")
    assert "has no guard" in in_langchain(tool, {"cents": 6}, True)
