"""The same agent in each framework: a scripted model calls a guarded tool, and stops once it has the results.

A run keeps all its state in a folder, so `python tool_runs.py FRAMEWORK TOOL FOLDER` resumes it in another process.
"""

from __future__ import annotations

import asyncio
import functools
import json
import sys
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Any

import httpx2
from authrai import Agent, Verifier
from authrai.auth import Auth
from fastapi import Header
from fastapi.testclient import TestClient
from services import service_app

BANK = "https://bank.tools.example"
SCOPE = "tools.refund"

Calls = dict[str, dict[str, Any]]
"""The arguments of the model's parallel calls, by call id."""


@dataclass
class Turn:
    """How a run ended: the pending approval links by approval id, or what the model was told by call id."""

    pending: dict[str, str]
    told: dict[str, str]


def refund_tool(folder: Path, is_async: bool = False) -> Callable[..., Any]:
    """Returns a tool whose service decides each call, and records each payment in the folder."""

    def pay(order: int, cents: int, currency: str, authorization: Annotated[str, Header()]) -> str:
        with (folder / "paid").open("a") as paid:
            paid.write(f"{order} {authorization.split()[1]}\n")
        return f"Refunded order {order}."

    app = service_app(Verifier.from_env(service=BANK), SCOPE, "refund", pay)
    guard = Agent.from_env().guard(SCOPE, resource=BANK, tool="refund", decided_by="service")

    @guard
    def refund(order: int, cents: int, currency: str = "EUR", *, auth: Auth) -> str:
        """Refunds an order."""
        return TestClient(app).post(BANK, params={"order": order, "cents": cents, "currency": currency}, auth=auth).text

    @guard
    async def arefund(order: int, cents: int, currency: str = "EUR", *, auth: Auth) -> str:
        """Refunds an order."""
        async with httpx2.AsyncClient(transport=httpx2.ASGITransport(app), auth=auth) as client:
            return (await client.post(BANK, params={"order": order, "cents": cents, "currency": currency})).text

    arefund.__name__ = "refund"
    return arefund if is_async else refund


def local_tool(folder: Path, is_async: bool = False) -> Callable[..., Any]:
    """Like `refund_tool`, but its guard decides. It records the agent's cached token."""
    agent = Agent.from_env()

    def refund(order: int, cents: int, currency: str = "EUR") -> str:
        """Refunds an order."""
        with (folder / "paid").open("a") as paid:
            paid.write(f"{order} {agent.token(SCOPE, resource=BANK).text}\n")
        return f"Refunded order {order}."

    @functools.wraps(refund)
    async def arefund(order: int, cents: int, currency: str = "EUR") -> str:
        return refund(order, cents, currency)

    return agent.guard(SCOPE, resource=BANK)(arefund if is_async else refund)


TOOLS = {"service": refund_tool, "local": local_tool}
Maker = Callable[..., Callable[..., Any]]


def scripted_chat_model(calls: Calls) -> Any:
    """Returns a model for LangChain."""
    from langchain_core.language_models import BaseChatModel
    from langchain_core.messages import AIMessage
    from langchain_core.outputs import ChatGeneration, ChatResult

    class Scripted(BaseChatModel):
        _llm_type = property(lambda _: "scripted")

        def bind_tools(self, *_: Any, **__: Any) -> Any:
            return self

        def _generate(self, messages: Any, *_: Any, **__: Any) -> ChatResult:
            wanted = [{"id": id, "name": "refund", "args": args} for id, args in calls.items()]
            response = AIMessage("Done.") if messages[-1].type == "tool" else AIMessage("", tool_calls=wanted)
            return ChatResult(generations=[ChatGeneration(message=response)])

    return Scripted()


def plain_graph(tool: Any, calls: Calls, router: Any, saver: Any, **options: Any) -> Any:
    """Returns a LangGraph graph with a plain `ToolNode`."""
    from authrai.langchain import GuardMiddleware
    from langgraph.graph import START, MessagesState, StateGraph
    from langgraph.prebuilt import ToolNode

    guards, model = GuardMiddleware(), scripted_chat_model(calls)
    tools = ToolNode([tool], wrap_tool_call=guards.wrap_tool_call, awrap_tool_call=guards.awrap_tool_call, **options)
    graph = StateGraph(MessagesState)
    graph.add_node("model", lambda state: {"messages": [model.invoke(state["messages"])]})
    graph.add_node("tools", tools)
    graph.add_edge(START, "model").add_conditional_edges("model", router).add_edge("tools", "model")
    return graph.compile(checkpointer=saver)


def turn_of(state: dict[str, Any]) -> Turn:
    """Reads the result of a graph."""
    pending = {it.value["approval_id"]: it.value["approval_url"] for it in state.get("__interrupt__", ())}
    return Turn(pending, {it.tool_call_id: it.content for it in state["messages"] if it.type == "tool"})


def run_langchain(tool: Maker, folder: Path, calls: Calls, is_resumed: bool) -> Turn:
    from authrai.langchain import GuardMiddleware
    from langchain.agents import create_agent
    from langgraph.checkpoint.sqlite import SqliteSaver

    with SqliteSaver.from_conn_string(str(folder / "state")) as saver:
        tools = [tool(folder)]
        graph: Any = create_agent(scripted_chat_model(calls), tools, middleware=[GuardMiddleware()], checkpointer=saver)
        return turn_of(graph.invoke(None if is_resumed else {"messages": "Go."}, {"configurable": {"thread_id": "1"}}))


def run_langgraph(tool: Maker, folder: Path, calls: Calls, is_resumed: bool) -> Turn:
    """Runs asynchronously, lets the node turn every exception into a message, and resumes by claiming an approval."""
    from authrai.langchain import each_tool_call
    from langgraph.checkpoint.sqlite.aio import AsyncSqliteSaver
    from langgraph.types import Command

    async def run() -> Turn:
        async with AsyncSqliteSaver.from_conn_string(str(folder / "state")) as saver:
            graph = plain_graph(tool(folder, True), calls, each_tool_call, saver, handle_tool_errors=True)
            config = {"configurable": {"thread_id": "1"}}
            approved = dict.fromkeys((it.id for it in (await graph.aget_state(config)).interrupts), "approved")
            return turn_of(await graph.ainvoke(Command(resume=approved) if is_resumed else {"messages": "Go."}, config))

    return asyncio.run(run())


def openai_agent(tool: Any, calls: Calls, is_resumed: bool) -> Any:
    """Returns an OpenAI Agents SDK agent."""
    import agents
    from agents.testing import ScriptedModel, assistant_message, function_call
    from authrai.openai_agents import GuardedAgent, guarded_tool

    agents.set_tracing_disabled(True)
    steps = [[function_call("refund", args, call_id=id) for id, args in calls.items()], [assistant_message("Done.")]]
    return GuardedAgent(name="Support", model=ScriptedModel(steps[is_resumed:]), tools=[guarded_tool(tool)])


def run_openai_agents(tool: Maker, folder: Path, calls: Calls, is_resumed: bool) -> Turn:
    from agents import Runner, RunState
    from authrai.openai_agents import approval_of, wake

    async def run() -> Turn:
        agent = openai_agent(tool(folder), calls, is_resumed)
        state: Any = "Go."
        if is_resumed:
            state = await RunState.from_string(agent, (folder / "state").read_text())
            await wake(state)
        result = await Runner.run(agent, state)
        (folder / "state").write_text(result.to_state().to_string())
        pending = {it.approval_id: it.approval_url for it in map(approval_of, result.interruptions) if it}
        items: list[Any] = result.to_input_list()
        return Turn(pending, {it["call_id"]: it["output"] for it in items if "output" in it})

    return asyncio.run(run())


def pydantic_agent(tool: Any, calls: Calls) -> Any:
    """Returns a Pydantic AI agent."""
    import pydantic_ai as ai
    from authrai.pydantic_ai import GuardCapability
    from pydantic_ai.models.function import FunctionModel

    def respond(messages: list[Any], _: object) -> ai.ModelResponse:
        wanted = [ai.ToolCallPart("refund", args, id) for id, args in calls.items()]
        return ai.ModelResponse(wanted if len(messages) == 1 else [ai.TextPart("Done.")])

    output = [str, ai.DeferredToolRequests]
    return ai.Agent(FunctionModel(respond), tools=[tool], capabilities=[GuardCapability()], output_type=output)


def run_pydantic_ai(tool: Maker, folder: Path, calls: Calls, is_resumed: bool) -> Turn:
    from pydantic import TypeAdapter
    from pydantic_ai import DeferredToolRequests, ModelMessage, ToolReturnPart

    saved = TypeAdapter(tuple[list[ModelMessage], DeferredToolRequests])
    agent = pydantic_agent(tool(folder), calls)
    if is_resumed:
        history, requests = saved.validate_json((folder / "state").read_bytes())
        results = requests.build_results(approve_all=True, metadata=requests.metadata)
        result = asyncio.run(agent.run(message_history=history, deferred_tool_results=results))
    else:
        result = asyncio.run(agent.run("Go."))
    requests = result.output if isinstance(result.output, DeferredToolRequests) else DeferredToolRequests()
    (folder / "state").write_bytes(saved.dump_json((result.all_messages(), requests)))
    returned = [part for it in result.all_messages() for part in it.parts if isinstance(part, ToolReturnPart)]
    pending = {it["approval_id"]: it["approval_url"] for it in requests.metadata.values()}
    return Turn(pending, {it.tool_call_id: str(it.content) for it in returned})


FRAMEWORKS = {
    "langchain": run_langchain,
    "langgraph": run_langgraph,
    "openai_agents": run_openai_agents,
    "pydantic_ai": run_pydantic_ai,
}

if __name__ == "__main__":
    print(json.dumps(FRAMEWORKS[sys.argv[1]](TOOLS[sys.argv[2]], Path(sys.argv[3]), {}, True).told))
