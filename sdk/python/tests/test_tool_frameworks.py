"""Runs guarded tools in the real frameworks, with a scripted model."""

from __future__ import annotations

import asyncio
import json
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Any

import agents
import pydantic_ai
import pytest
import tool_runs
from authrai import Agent, ConfigurationError, HeldCall, Unavailable
from authrai.langchain import GuardMiddleware
from authrai.openai_agents import guarded_tool, wake
from authrai.testing import DevNode
from clocked import ClockedNode
from langchain.agents import create_agent
from langchain.tools import InjectedState, InjectedToolCallId, ToolRuntime
from langchain_core.runnables import RunnableConfig
from langchain_core.tracers.context import collect_runs
from langgraph.checkpoint.memory import InMemorySaver
from langgraph.graph import START, MessagesState, StateGraph
from langgraph.prebuilt import tools_condition
from pydantic import BaseModel
from relay import Relay
from tool_runs import BANK, FRAMEWORKS, SCOPE, TOOLS, Calls, Turn, refund_tool, scripted_chat_model, turn_of

SMALL, LARGE, HUGE = ({"order": order, "cents": cents} for order, cents in [(1, 50), (2, 500), (3, 500_000)])
THREAD: Any = {"configurable": {"thread_id": "1"}}


@pytest.fixture(scope="module", autouse=True)
def policy(authrai: DevNode) -> None:
    authrai.resource(BANK, SCOPE, name="Bank")
    rules = [
        {"effect": effect, "resources": ["Bank"], "tools": ["refund"], "condition": f"call.arguments.cents > {cents}"}
        for effect, cents in [("deny", 100_000), ("require_approval", 100)]
    ]
    authrai.request("POST", "/v1/policies", {"name": "Limits of refunds", "rules": rules})


@pytest.fixture(autouse=True)
def env(authrai: DevNode, monkeypatch: pytest.MonkeyPatch) -> dict[str, str]:
    env = {**authrai.env, **authrai.agent_env(SCOPE)}
    for name, value in env.items():
        monkeypatch.setenv(name, value)
    return env


@dataclass
class Run:
    framework: str
    tool: str
    folder: Path

    def start(self, calls: Calls) -> Turn:
        return FRAMEWORKS[self.framework](TOOLS[self.tool], self.folder, calls, False)

    def resume(self) -> Turn:
        return FRAMEWORKS[self.framework](TOOLS[self.tool], self.folder, {}, True)


@pytest.fixture(params=TOOLS)
def tool(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture(params=FRAMEWORKS)
def run(request: pytest.FixtureRequest, tool: str, tmp_path: Path) -> Run:
    return Run(request.param, tool, tmp_path)


def paid(folder: Path) -> list[int]:
    """Returns the order number of each payment."""
    (folder / "paid").touch()
    return sorted(int(line.split()[0]) for line in (folder / "paid").read_text().splitlines())


def approvals(authrai: DevNode, env: dict[str, str]) -> list[dict[str, Any]]:
    listed: list[dict[str, Any]] = authrai.request("GET", "/v1/approvals?limit=100")["data"]
    return [it for it in listed if it["request"]["agent_id"] == env["AUTHRAI_CLIENT_ID"]]


def held(authrai: DevNode, approval_id: str) -> HeldCall:
    return authrai.verifier(BANK).held_call(Agent.from_env().token(SCOPE, resource=BANK), approval_id)


def admitted(authrai: DevNode, env: dict[str, str]) -> int:
    return len(authrai.request("GET", f"/v1/audit?agent_id={env['AUTHRAI_CLIENT_ID']}&event=call.allowed")["data"])


def test_an_allowed_call_is_decided_once_and_a_denial_reaches_the_model(
    run: Run, authrai: DevNode, env: dict[str, str]
) -> None:
    turn = run.start({"a": SMALL, "b": HUGE})
    assert (turn.pending, turn.told["a"], paid(run.folder)) == ({}, "Refunded order 1.", [1])
    assert "A policy denies this call." in turn.told["b"]
    assert len(authrai.request("GET", f"/v1/tokens?agent_id={env['AUTHRAI_CLIENT_ID']}")["data"]) == 1
    assert admitted(authrai, env) == 1


@pytest.mark.parametrize("run", ["langchain", "openai_agents", "pydantic_ai"], indirect=True)
def test_an_approval_survives_a_restart_and_the_saved_state_has_no_secret(
    run: Run, authrai: DevNode, env: dict[str, str]
) -> None:
    ((id, url),) = run.start({"a": SMALL, "b": LARGE}).pending.items()
    (approval,) = approvals(authrai, env)
    assert (approval["id"], approval["approval_url"]) == (id, url)
    assert held(authrai, id).arguments == {**LARGE, "currency": "EUR"}
    authrai.approve(id)
    command = [sys.executable, tool_runs.__file__, run.framework, run.tool, str(run.folder)]
    told = json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True, timeout=120).stdout)
    assert (told["b"], paid(run.folder)) == ("Refunded order 2.", [1, 2])
    assert admitted(authrai, env) == 2
    state = b"".join(path.read_bytes() for path in run.folder.glob("state*"))
    secrets = [*(run.folder / "paid").read_text().split()[1::2], env["AUTHRAI_CLIENT_SECRET"]]
    assert b"Refunded order 2." in state and not any(secret.encode() in state for secret in secrets)


def test_parallel_calls_run_once_each_and_only_after_their_own_approval(
    run: Run, authrai: DevNode, env: dict[str, str]
) -> None:
    pending = run.start({"a": SMALL, "b": LARGE, "c": {**LARGE, "order": 4}}).pending
    for _ in range(2):
        assert (run.resume().pending, paid(run.folder)) == (pending, [1])
    by_order = {held(authrai, id).arguments["order"]: id for id in pending}
    authrai.approve(by_order[2])
    assert (list(run.resume().pending), paid(run.folder)) == ([by_order[4]], [1, 2])
    authrai.deny(by_order[4], "Order 4 was never paid")
    turn = run.resume()
    assert (turn.pending, paid(run.folder), len(approvals(authrai, env))) == ({}, [1, 2], 2)
    assert "Order 4 was never paid" in turn.told["c"]


def test_a_replay_of_the_paused_state_does_not_pay_again(run: Run, authrai: DevNode, tmp_path_factory: Any) -> None:
    (id,) = run.start({"b": LARGE}).pending
    paused = shutil.copytree(run.folder, tmp_path_factory.mktemp("replay") / "run")
    authrai.approve(id)
    run.resume()
    replayed = Run(run.framework, run.tool, paused).resume()
    assert (paid(run.folder), paid(paused)) == ([2], [])
    # A `RunState` cannot store the approval id, so a person is asked again in that case.
    assert replayed.pending if run.framework == "openai_agents" else "already used" in replayed.told["b"]


def test_an_agent_that_is_revoked_while_it_waits_tells_the_model(
    run: Run, authrai: DevNode, env: dict[str, str]
) -> None:
    (id,) = run.start({"b": LARGE}).pending
    authrai.approve(id)
    authrai.request("DELETE", f"/v1/agents/{env['AUTHRAI_CLIENT_ID']}")
    assert "no agent with this ID" in run.resume().told["b"]
    assert paid(run.folder) == []


def test_an_expired_approval_and_a_throttle_reach_the_model(
    tool: str, tmp_path: Path, clocked: ClockedNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    clocked.resource(BANK, SCOPE, name="Bank")
    for name, value in {**clocked.env, **clocked.agent_env(SCOPE)}.items():
        monkeypatch.setenv(name, value)
    own = {"resources": ["Bank"], "tools": ["refund"]}
    rules = [
        {**own, "effect": "require_approval", "approval_ttl": 120, "condition": "call.arguments.order == 9"},
        {**own, "effect": "throttle", "name": "few", "per": "agent", "limit": 1, "window_seconds": 3600},
    ]
    clocked.request("POST", "/v1/policies", {"name": "Short and few", "rules": rules})
    run = Run("langchain", tool, tmp_path)
    assert run.start({"c": {**SMALL, "order": 9}}).pending
    clocked.advance(121)
    assert "has expired" in run.resume().told["c"]
    turn = run.start({"a": SMALL, "b": SMALL})
    assert "few has 0 left" in turn.told["a"] + turn.told["b"]
    assert paid(tmp_path) == [1]


@pytest.mark.parametrize("run", ["langchain", "pydantic_ai"], indirect=True)
def test_the_approval_of_an_access_token_is_not_mistaken_for_the_calls(
    run: Run, authrai: DevNode, env: dict[str, str]
) -> None:
    rule = {"effect": "require_approval", "agents": [env["AUTHRAI_CLIENT_ID"]]}
    authrai.request("POST", "/v1/policies", {"name": f"Tokens: {run.framework}", "rules": [rule]})
    (id,) = run.start({"a": SMALL}).pending
    authrai.approve(id)
    assert run.resume().told == {"a": "Refunded order 1."}


def test_the_model_cannot_supply_the_auth(run: Run) -> None:
    run.start({"a": {**SMALL, "auth": "forged"}})
    # A framework either rejects the call or drops the argument.
    assert paid(run.folder) in ([], [1]) and "forged" not in (run.folder / "paid").read_text()


@pytest.mark.parametrize("run", ["langchain", "openai_agents", "pydantic_ai"], indirect=True)
def test_a_run_that_fails_in_an_outage_can_be_resumed(
    run: Run, authrai: DevNode, env: dict[str, str], monkeypatch: pytest.MonkeyPatch
) -> None:
    (id,) = run.start({"b": LARGE}).pending
    authrai.approve(id)
    secret = env["AUTHRAI_CLIENT_SECRET"]
    cut_off = Agent("http://127.0.0.1:1", client_id=env["AUTHRAI_CLIENT_ID"], client_secret=secret, timeout=0.05)
    with monkeypatch.context() as patch, pytest.raises(Unavailable):
        patch.setattr(Agent, "from_env", lambda: cut_off)
        run.resume()
    assert (run.resume().told["b"], paid(run.folder)) == ("Refunded order 2.", [2])


def test_a_call_waits_if_resuming_is_impossible_or_would_rerun_another_call(
    tmp_path: Path, authrai: DevNode, env: dict[str, str]
) -> None:
    tool = refund_tool(tmp_path)
    unsaved = tool_runs.plain_graph(tool, {"c": {**LARGE, "order": 4}}, tools_condition, None)
    shared = tool_runs.plain_graph(tool, {"a": SMALL, "b": LARGE}, tools_condition, InMemorySaver())
    with ThreadPoolExecutor() as threads:
        runs = [threads.submit(graph.invoke, {"messages": "Go."}, THREAD) for graph in (unsaved, shared)]
        while len(approvals(authrai, env)) < sum(not it.done() for it in runs):
            time.sleep(0.02)
        for approval in approvals(authrai, env):
            authrai.approve(approval["id"])
    assert ([turn_of(it.result()).pending for it in runs], paid(tmp_path)) == ([{}, {}], [1, 2, 4])


def test_a_single_call_pauses_a_plain_tool_node_in_a_subgraph(tmp_path: Path, authrai: DevNode) -> None:
    inner = tool_runs.plain_graph(refund_tool(tmp_path), {"b": LARGE}, tools_condition, None)
    graph: Any = StateGraph(MessagesState).add_node("inner", inner).add_edge(START, "inner").compile(InMemorySaver())
    (id,) = turn_of(graph.invoke({"messages": "Go."}, THREAD)).pending
    authrai.approve(id)
    assert turn_of(graph.invoke(None, THREAD)).told == {"b": "Refunded order 2."}


def test_a_langchain_trace_contains_no_token(tmp_path: Path) -> None:
    graph = create_agent(scripted_chat_model({"a": SMALL}), [refund_tool(tmp_path)], middleware=[GuardMiddleware()])
    with collect_runs() as collected:
        graph.invoke({"messages": [{"role": "user", "content": "Go."}]})
    runs = list(collected.traced_runs)
    for each in runs:
        runs += each.child_runs
    trace = str([(it.inputs, it.outputs, it.extra, it.events, it.serialized) for it in runs])
    assert "Refunded order 1." in trace and (tmp_path / "paid").read_text().split()[1] not in trace


def test_approving_in_the_openai_agents_sdk_does_not_replace_a_reviewer(tmp_path: Path) -> None:
    async def run() -> Any:
        agent = tool_runs.openai_agent(refund_tool(tmp_path), {"b": LARGE}, False)
        state = (await agents.Runner.run(agent, "Go.")).to_state()
        state.approve(state.get_interruptions()[0], always_approve=True)
        return await agents.Runner.run(agent, state)

    assert "A person must approve" in str(asyncio.run(run()).to_input_list())
    assert paid(tmp_path) == []


def test_concurrent_openai_agents_runs_with_equal_call_ids_are_admitted_separately(
    tool: str, tmp_path: Path, authrai: DevNode, env: dict[str, str]
) -> None:
    first = tool_runs.openai_agent(TOOLS[tool](tmp_path), {"a": SMALL}, False)
    second = tool_runs.openai_agent(refund_tool(tmp_path), {"a": SMALL}, False).clone(tools=first.tools)

    async def run() -> None:
        await asyncio.gather(*(agents.Runner.run(agent, "Go.") for agent in (first, second)))

    asyncio.run(run())
    assert paid(tmp_path) == [1, 1] and admitted(authrai, env) >= 2


def test_an_openai_agents_run_that_resumes_in_its_process_sends_the_approved_request_once(
    tmp_path: Path, authrai: DevNode
) -> None:
    async def run() -> Any:
        agent = tool_runs.openai_agent(refund_tool(tmp_path), {"b": LARGE}, False)
        state = (await agents.Runner.run(agent, "Go.")).to_state()
        authrai.approve((await wake(state))[0].approval_id)
        assert (await wake(state), paid(tmp_path)) == ([], [])
        return await agents.Runner.run(agent, state)

    assert "Refunded order 2." in str(asyncio.run(run()).to_input_list())
    assert paid(tmp_path) == [2]


def test_a_tool_that_would_run_before_its_input_guardrails_is_rejected(tmp_path: Path) -> None:
    agent = tool_runs.openai_agent(refund_tool(tmp_path), {"a": SMALL}, False)
    agent.tools[0].tool_input_guardrails = [agents.ToolInputGuardrail(lambda _: pytest.fail("It ran too late."))]
    with pytest.raises(Exception, match="before its input guardrails"):
        asyncio.run(agents.Runner.run(agent, "Go."))
    assert paid(tmp_path) == []


def test_a_call_that_was_decided_early_is_charged_once_and_stopped_by_a_revocation(
    tmp_path: Path, authrai: DevNode, env: dict[str, str]
) -> None:
    async def run(is_revoked: bool) -> None:
        agent = tool_runs.openai_agent(TOOLS["local"](tmp_path), {"b": LARGE}, False)
        state = (await agents.Runner.run(agent, "Go.")).to_state()
        authrai.approve((await wake(state))[0].approval_id)
        assert await wake(state) == []
        if is_revoked:
            authrai.request("DELETE", f"/v1/agents/{env['AUTHRAI_CLIENT_ID']}")
        await agents.Runner.run(agent, state)

    for is_revoked in (False, True):
        asyncio.run(run(is_revoked))
    assert (paid(tmp_path), admitted(authrai, env)) == ([2], 2)


def test_an_unguarded_tool_is_not_mistaken_for_a_guarded_one() -> None:
    with pytest.raises(ConfigurationError, match="@agent.guard"):
        guarded_tool(lambda: None)


class Parcel(BaseModel):
    weight: float = 1.5


def for_langchain(
    cents: int,
    parcel: Parcel,
    runtime: ToolRuntime,
    config: RunnableConfig,
    state: Annotated[dict[str, Any], InjectedState],
    id: Annotated[str, InjectedToolCallId],
) -> str:
    return "Ran."


def for_openai(context: agents.RunContextWrapper[None], cents: int, parcel: Parcel) -> str:
    return "Ran."


def for_pydantic(context: pydantic_ai.RunContext[None], cents: int, parcel: Parcel) -> str:
    return "Ran."


def in_langchain(tool: Any, calls: Calls) -> tuple[Any, str]:
    graph: Any = create_agent(scripted_chat_model(calls), [tool], middleware=[GuardMiddleware()])
    schema = graph.nodes["tools"].bound.tools_by_name["refund"].tool_call_schema.model_json_schema()
    return schema, turn_of(graph.invoke({"messages": "Go."})).told["a"]


def in_openai(tool: Any, calls: Calls) -> tuple[Any, str]:
    agent = tool_runs.openai_agent(tool, calls, False)
    items: list[Any] = asyncio.run(agents.Runner.run(agent, "Go.")).to_input_list()
    return agent.tools[0].params_json_schema, items[2]["output"]


def in_pydantic(tool: Any, calls: Calls) -> tuple[Any, str]:
    messages = asyncio.run(tool_runs.pydantic_agent(tool, calls).run("Go.")).all_messages()
    return pydantic_ai.Tool(tool).tool_def.parameters_json_schema, messages[2].parts[0].content


@pytest.mark.parametrize(
    ("function", "call"), [(for_langchain, in_langchain), (for_openai, in_openai), (for_pydantic, in_pydantic)]
)
def test_the_model_and_the_reviewer_see_the_arguments_and_nothing_else(
    function: Callable[..., str], call: Callable[[Any, Calls], tuple[Any, str]], relay: Relay
) -> None:
    tool = relay.agent(SCOPE).guard(SCOPE, resource=BANK, tool="refund")(function)
    tool.__name__, tool.__doc__ = "refund", "Refunds a parcel."
    schema, told = call(tool, {"a": {"cents": "5", "parcel": {}}})
    assert list(schema["properties"]) == ["cents", "parcel"]
    decided = relay.seen[-1].json
    assert (told, decided["tool"], decided["call_id"]) == ("Ran.", "refund", "a")
    assert decided["arguments"] == {"cents": 5, "parcel": {"weight": 1.5}}
