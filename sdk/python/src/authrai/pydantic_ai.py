"""Guarded tools for Pydantic AI. Requires the `authrai[pydantic-ai]` extra.

    Agent(model, tools=tools, capabilities=[GuardCapability()], output_type=[str, DeferredToolRequests])

A pending approval ends the run with `DeferredToolRequests`, whose `metadata` has the `approval_id`, `approval_url` and
`expires_at` of each call. Resume with `requests.build_results(approve_all=True, metadata=requests.metadata)`.
This only wakes the run: the guard checks with AuthRAI, and keeps deferring the call until a person has decided.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass, field, replace
from typing import Any

from pydantic_ai import ApprovalRequired, FunctionToolset, RunContext, Tool, ToolCallPart, ToolDefinition, ToolFailed
from pydantic_ai.capabilities import AbstractCapability
from pydantic_ai.toolsets import ToolsetTool, WrapperToolset

from ._arguments import schema_of_function
from ._json_form import as_declared
from .errors import ConfigurationError
from .guard import MARK, Guard, GuardedCall, Invocation, Outcome, names_of, unguarded
from .tools import Declaration

__all__ = ["GuardCapability", "GuardedToolset"]


@dataclass
class GuardCapability(AbstractCapability[Any]):
    """Returns a denial to the model as a failed tool call, and defers a call while its approval is pending.

    Args:
        exempt: The names of the tools that may run without a guard. **All other unguarded tools are blocked.**
    """

    exempt: Collection[str] = field(default=(), kw_only=True)

    def __post_init__(self) -> None:
        self.exempt = names_of(self.exempt)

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

        return {
            name: replace(
                tool, tool_def=replace(tool.tool_def, metadata={**(tool.tool_def.metadata or {}), MARK: True})
            )
            for name, tool in tools.items()
        }

    async def call_tool(
        self, name: str, tool_args: dict[str, Any], ctx: RunContext[Any], tool: ToolsetTool[Any]
    ) -> Any:
        """Runs one tool call."""
        schema = tool.tool_def.parameters_json_schema if _is_raw(tool.args_validator) else {}
        arguments = as_declared(schema, tool_args)
        await Invocation(self.guard, name, lambda: arguments).aadmit()
        return await super().call_tool(name, arguments, ctx, tool)

    def _authrai_declare(self) -> list[Declaration]:
        """Describes the tools for `tool_list`. Other toolsets know their tools only during a run."""
        if not isinstance(self.wrapped, FunctionToolset):
            raise ConfigurationError(
                "Only a FunctionToolset can be listed. For an MCP server, run `authrai resource tools URL`."
            )
        tools = self.wrapped.tools.items()
        return [self.guard._declaration(name, tool.description, _received_schema(tool)) for name, tool in tools]


def _is_raw(validator: object) -> bool:
    """MCP tools and those from `Tool.from_schema` accept anything. All others apply their own defaults."""
    return getattr(validator, "title", None) in ("any", "dict[str,any]")


def _received_schema(tool: Tool[Any]) -> dict[str, Any]:
    if _is_raw(tool.function_schema.validator):
        return tool.function_schema.json_schema
    return schema_of_function(tool.function)


def _is_guarded(ctx: RunContext[Any], tool_def: ToolDefinition) -> bool:
    """Pydantic AI has no public way from a call to its function. If its internals change, the tool is blocked."""
    tool = (ctx.tool_manager.tools or {}).get(tool_def.name) if ctx.tool_manager else None
    while hasattr(tool, "source_tool"):
        tool = getattr(tool, "source_tool", None)
    schema = getattr(getattr(tool, "call_func", None), "__self__", None)
    return MARK in (tool_def.metadata or {}) or hasattr(getattr(schema, "function", None), MARK)
