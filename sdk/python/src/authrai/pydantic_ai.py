"""Guarded tools for Pydantic AI. Requires the `authrai[pydantic-ai]` extra.

    Agent(model, tools=tools, capabilities=[GuardCapability()], output_type=[str, DeferredToolRequests])

A pending approval ends the run with `DeferredToolRequests`, whose `metadata` has the `approval_id`, `approval_url` and
`expires_at` of each call. Resume with `requests.build_results(approve_all=True, metadata=requests.metadata)`.
This only wakes the run: the guard checks with AuthRAI, and keeps deferring the call until a person has decided.
"""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass, field, replace
from typing import Any
from weakref import WeakValueDictionary

from pydantic import ValidationError
from pydantic_ai import (
    ApprovalRequired,
    FunctionToolset,
    ModelResponse,
    ModelRetry,
    RunContext,
    Tool,
    ToolCallPart,
    ToolDefinition,
    ToolFailed,
)
from pydantic_ai.capabilities import AbstractCapability
from pydantic_ai.toolsets import ToolsetTool, WrapperToolset

from ._arguments import schema_of_function
from ._json_form import as_declared
from .errors import ConfigurationError
from .guard import MARK, OWNER, Guard, GuardedCall, Invocation, Outcome, names_of, reject_tool, unguarded
from .tools import Declaration

__all__ = ["GuardCapability", "GuardedToolset"]

# A tool's metadata refers to its guard by id, because durable runs serialize it.
_guards: WeakValueDictionary[int, Guard] = WeakValueDictionary()


@dataclass
class GuardCapability(AbstractCapability[Any]):
    """Returns a denial to the model as a failed tool call, and defers a call while its approval is pending.

    Args:
        exempt: The names of the tools that may run without a guard. **All other unguarded tools are blocked.**
    """

    exempt: Collection[str] = field(default=(), kw_only=True)

    def __post_init__(self) -> None:
        self.exempt = names_of(self.exempt)

    async def after_model_request(self, ctx: RunContext[Any], *, response: ModelResponse, **_: Any) -> ModelResponse:
        """Records calls of unknown tools, which reach no other hook."""
        for call in response.tool_calls:
            if call.tool_name not in _tools_of(ctx):
                _reject_tool(ctx, call)
        return response

    async def wrap_tool_validate(
        self, ctx: RunContext[Any], *, call: ToolCallPart, args: Any, handler: Callable[[Any], Awaitable[Any]], **_: Any
    ) -> Any:
        """Records a call that fails validation."""
        try:
            return await handler(args)
        except (ModelRetry, ToolFailed, ValidationError):
            guard, name = _guard_of(ctx, call.tool_name)
            if guard:
                guard._reject_arguments(name, call.args_as_dict())
            elif call.tool_name not in self.exempt:
                _reject_tool(ctx, call)
            raise

    async def wrap_tool_execute(
        self,
        ctx: RunContext[Any],
        *,
        call: ToolCallPart,
        tool_def: ToolDefinition,
        args: dict[str, Any],
        handler: Callable[[dict[str, Any]], Awaitable[Any]],
    ) -> Any:
        """Runs one tool call."""
        if tool_def.name not in self.exempt and not _is_guarded(ctx, tool_def):
            _reject_tool(ctx, call)
            raise ToolFailed(unguarded(tool_def.name))

        paused = ctx.tool_call_metadata or {}
        approval_id = paused.get("approval_id") if "call_id" in paused else None
        with Outcome(GuardedCall(call.tool_call_id, wait=False, approval_id=approval_id)) as outcome:
            result = await handler(args)

        if outcome.pending:
            raise ApprovalRequired(outcome.pending)
        if outcome.rejection:
            raise ToolFailed(outcome.rejection)
        return result


@dataclass
class GuardedToolset(WrapperToolset[Any]):
    """Runs the tools of a ready-made toolset, such as an MCP server, only if your policies allow the call.

    GuardedToolset(FunctionToolset([search_tool]), agent.guard("web.search", resource="https://search.example"))
    """

    guard: Guard

    async def get_tools(self, ctx: RunContext[Any]) -> dict[str, ToolsetTool[Any]]:
        """Returns the wrapped tools, marked as guarded."""
        tools = await super().get_tools(ctx)
        if self.guard._tool and len(tools) > 1:
            raise ConfigurationError(
                f"Rules would see every tool in this toolset as {self.guard._tool}. Remove `tool` from its guard."
            )

        _guards[id(self.guard)] = self.guard
        marked = {}
        for name, tool in tools.items():
            metadata = {**(tool.tool_def.metadata or {}), MARK: (id(self.guard), name)}
            marked[name] = replace(tool, tool_def=replace(tool.tool_def, metadata=metadata))
        return marked

    async def call_tool(
        self, name: str, tool_args: dict[str, Any], ctx: RunContext[Any], tool: ToolsetTool[Any]
    ) -> Any:
        """Runs one tool call."""
        schema = tool.tool_def.parameters_json_schema if _is_raw(tool.args_validator) else {}
        with await Invocation(
            self.guard, name, lambda: as_declared(schema, tool_args), tool_args
        ).aadmit() as execution:
            return execution.returned(await super().call_tool(name, as_declared(schema, tool_args), ctx, tool))

    def _authrai_declare(self) -> list[Declaration]:
        """Describes the tools for `tool_list`. Other toolsets know their tools only during a run."""
        if not isinstance(self.wrapped, FunctionToolset):
            raise ConfigurationError(
                "Only a FunctionToolset can be listed. For an MCP server, run `authrai resource tools URL`."
            )
        tools = self.wrapped.tools.items()
        return [self.guard._declaration(name, tool.description, _received_schema(tool)) for name, tool in tools]


def _is_raw(validator: object) -> bool:
    """Tools from MCP, LangChain and `Tool.from_schema` accept any values. All others apply their own defaults."""
    title = getattr(validator, "title", "")
    # The LangChain adapter may add a check of the arguments' names.
    return bool(re.fullmatch(r"(function-after\[\w+\(\), )?(any|dict\[(any|str),any\])\]?", title))


def _received_schema(tool: Tool[Any]) -> dict[str, Any]:
    if _is_raw(tool.function_schema.validator):
        return tool.function_schema.json_schema
    return schema_of_function(tool.function)


def _is_guarded(ctx: RunContext[Any], tool_def: ToolDefinition) -> bool:
    return MARK in (tool_def.metadata or {}) or _guard_of(ctx, tool_def.name)[0] is not None


def _guard_of(ctx: RunContext[Any], name: str) -> tuple[Guard | None, str]:
    """Returns a tool's guard, and the name by which that knows the tool.

    Pydantic AI has no public way from a call to its function. If its internals change, the tool is blocked.
    """
    tool: Any = _tools_of(ctx).get(name)
    if tool and (mark := (tool.tool_def.metadata or {}).get(MARK)):
        guard_id, own_name = mark
        return _guards.get(guard_id), own_name

    while hasattr(tool, "source_tool"):
        tool = tool.source_tool
    schema = getattr(getattr(tool, "call_func", None), "__self__", None)
    function = getattr(schema, "function", None)
    return getattr(function, OWNER, None), getattr(function, "__name__", name)


def _tools_of(ctx: RunContext[Any]) -> dict[str, ToolsetTool[Any]]:
    return (ctx.tool_manager and ctx.tool_manager.tools) or {}


def _reject_tool(ctx: RunContext[Any], call: ToolCallPart) -> None:
    reject_tool(call.tool_name, call.args_as_dict(), (_guard_of(ctx, name)[0] for name in _tools_of(ctx)))
